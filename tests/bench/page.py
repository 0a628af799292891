"""The results page of the benchmark: medians, their ranges, and ratios to other tools."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

Samples = Sequence[float]

INTRODUCTION = """\
# What zktui costs beside other tools

Written by `make bench`; not edited by hand. Each figure is the median of several rounds after one that does not count,
with the least and the most in brackets. The programs took turns on one machine, so the ratios say more than the
seconds. Processor time is that of the program itself, memory its largest resident set.
"""


@dataclass(frozen=True)
class ResultRow:
    label: str
    unit: str
    ours: Samples
    baselines: Mapping[str, Samples | str]
    """The samples of each other tool, or the reason why there are none."""


@dataclass
class ResultsPage:
    rows: dict[str, list[ResultRow]] = field(default_factory=dict[str, list[ResultRow]])
    """The rows of each section."""
    omitted: list[str] = field(default_factory=list[str])
    background_loads: list[float] = field(default_factory=list[float])
    """The share of the machine's CPUs that other programs used during each test."""

    quick: bool = False

    def get_rounds(self, full_rounds: int) -> int:
        """Return the number of rounds to measure: `full_rounds`, or 1 in a quick run."""
        return 1 if self.quick else full_rounds

    def add(
        self, section: str, label: str, unit: str, ours: Samples, baselines: Mapping[str, Samples | str] | None = None
    ) -> ResultRow:
        row = ResultRow(label, unit, tuple(ours), baselines or {})
        self.rows.setdefault(section, []).append(row)
        return row

    def render(self, machine: str) -> str:
        parts = [INTRODUCTION, f"{machine} {describe_background_load(self.background_loads)}\n"]
        for section, rows in self.rows.items():
            parts.append(f"## {section}\n\n{format_table(rows)}\n")
        if self.omitted:
            parts.append("## Left out\n\n" + "\n".join(f"- {reason}" for reason in self.omitted) + "\n")
        return "\n".join(parts)

    def merge_into(self, old: str, machine: str, passed: Sequence[str]) -> str:
        """Return an earlier page with the sections of this run replaced, each with its own date."""
        head, *blocks = old.split("\n## ")
        sections = dict(block.split("\n", 1) for block in blocks)
        omitted = sections.pop("Left out", "")
        for name in passed:
            omitted = omitted.replace(f"- {name} failed\n", "")
        sections |= {
            section: f"\n{format_table(rows)}\n\n{machine} {describe_background_load(self.background_loads)}\n"
            for section, rows in self.rows.items()
        }
        sections |= {"Left out": omitted} if omitted.strip() else {}
        return "\n## ".join([head, *(f"{section}\n{text}" for section, text in sections.items())])


def format_table(rows: Sequence[ResultRow]) -> str:
    """Return a Markdown table with one line for each metric and tool."""
    lines = ["| | zktui | beside it | ratio |", "|---|---|---|---|"]
    for row in rows:
        ours = format_spread(row.ours, row.unit)
        if not row.baselines:
            lines.append(f"| {row.label} | {ours} | | |")
        for number, (tool, theirs) in enumerate(row.baselines.items()):
            label = row.label if number == 0 else ""
            our_cell = ours if number == 0 else ""
            if isinstance(theirs, str):
                lines.append(f"| {label} | {our_cell} | {tool}: {theirs} | |")
            else:
                their_cell = f"{tool}: {format_spread(theirs, row.unit)}"
                lines.append(f"| {label} | {our_cell} | {their_cell} | {format_ratio(row.ours, theirs)} |")
    return "\n".join(lines)


def format_spread(samples: Samples, unit: str) -> str:
    """Format the median, followed by the minimum and maximum if they differ after rounding."""
    median, minimum, maximum = (
        format_number(value) for value in (statistics.median(samples), min(samples), max(samples))
    )
    return f"{median} {unit}" + (f" ({minimum} to {maximum})" if minimum != maximum else "")


def format_number(value: float) -> str:
    """Format a number with about three significant digits and at most two decimals."""
    if abs(value) >= 99.95:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 9.995 else f"{value:.2f}"


def format_ratio(ours: Samples, theirs: Samples) -> str:
    """Format the ratio of the medians, or a dash if the divisor is close to zero."""
    their_median = statistics.median(theirs)
    return format_number(statistics.median(ours) / their_median) if their_median >= 0.005 else "–"


def describe_background_load(loads: Samples) -> str:
    if not loads:
        return ""
    median, minimum, maximum = (f"{value:.0%}" for value in (statistics.median(loads), min(loads), max(loads)))
    return f"Other programs took {median} of its processors meanwhile ({minimum} to {maximum}, by part)."
