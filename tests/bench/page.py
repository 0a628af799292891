"""The benchmark's results: medians, their ranges, and ratios to other tools. docs/benchmarks.md has a selection."""

from __future__ import annotations

import re
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

Samples = Sequence[float]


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

    def render(self) -> str:
        """Return every row, and what was not measured."""
        parts = [f"## {section}\n\n{format_table(rows)}\n" for section, rows in self.rows.items()]
        if self.omitted:
            parts.append("## Not measured\n\n" + "\n".join(f"- {reason}" for reason in self.omitted) + "\n")
        return "\n".join(parts)

    def update(self, old: str, origin: str) -> str:
        """Return the page with new figures in the rows that it has. `origin` names the version and the date.

        A section changes only if all its rows were measured, because it has one line of origin.
        """
        head, *sections = old.split("\n## ")
        return "\n## ".join([head, *(self._update_section(section, origin) for section in sections)])

    def _update_section(self, section: str, origin: str) -> str:
        lines = section.split("\n")
        measured = {_get_key(line): line for line in format_table(self.rows.get(lines[0], ())).splitlines()}
        if any(line.startswith("| ") and _get_key(line) not in measured for line in lines):
            return section
        lines = [measured[_get_key(line)] if line.startswith("| ") else line for line in lines]
        return re.sub(r"(?m)^Measured with .*", f"Measured with {origin}.", "\n".join(lines))


def _get_key(line: str) -> tuple[str, str]:
    """Return the metric and the other tool of a table's line."""
    _, metric, _, theirs, *_ = line.split("|")
    return metric.strip(), theirs.partition(":")[0].strip()


def format_table(rows: Sequence[ResultRow]) -> str:
    """Return a Markdown table with one line for each metric and tool."""
    lines = ["| Metric | zktui | Compared with | Ratio |", "|---|---|---|---|"]
    for row in rows:
        start = f"| {row.label} | {format_spread(row.ours, row.unit)} |"
        if not row.baselines:
            lines.append(f"{start} | |")
        for tool, theirs in row.baselines.items():
            if isinstance(theirs, str):
                lines.append(f"{start} {tool}: {theirs} | |")
            else:
                lines.append(f"{start} {tool}: {format_spread(theirs, row.unit)} | {format_ratio(row.ours, theirs)} |")
    return "\n".join(lines)


def format_spread(samples: Samples, unit: str) -> str:
    """Format the median, followed by the minimum and maximum if they differ after rounding."""
    median, minimum, maximum = (
        format_number(value) for value in (statistics.median(samples), min(samples), max(samples))
    )
    return f"{median} {unit}".rstrip() + (f" ({minimum} to {maximum})" if minimum != maximum else "")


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
    return f"Other programs used {median} of the CPU during a test ({minimum} to {maximum})."
