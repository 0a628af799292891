"""The results page of the benchmark: medians, their ranges, and ratios to other tools."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

Samples = Sequence[float]

INTRODUCTION = """\
# Benchmarks

This page compares the time, CPU and memory that zktui needs with those of other tools. For the effect of a maintenance
on ZooKeeper and its clients, see [Measurements](measurements.md).

```sh
make bench                              # generates this page
make bench ARGS="-k test_idle --update" # replaces only the sections that it measures
```

A cell shows the median of several rounds, with the range in parentheses. Rows without a range were measured once, or
did not vary. The programs ran in turn on one machine, so the ratio (zktui divided by the other tool) is more
meaningful than the absolute value. CPU time is that of the program alone, and memory is its peak resident set. zktui
counts as showing the members when it shows their roles, and k9s when it shows their pods.

Startup is measured on the [real cluster](../tests/e2e/README.md), with a DaemonSet pod on each node. The other sections
use the [demo cluster](guides/demo.md), on which k9s starts more slowly than on a real one. `tests/e2e/go` pins the
versions of kubectl, k9s and stern. A commit ID stands for an earlier release. The idle UI shows pods so young that
their age changes every second.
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
            parts.append("## Not measured\n\n" + "\n".join(f"- {reason}" for reason in self.omitted) + "\n")
        return "\n".join(parts)

    def merge_into(self, old: str, machine: str, passed: Sequence[str]) -> str:
        """Return an earlier page with the sections of this run replaced, each with its own date."""
        head, *blocks = old.split("\n## ")
        sections = dict(block.split("\n", 1) for block in blocks)
        omitted = sections.pop("Not measured", "")
        for name in passed:
            omitted = omitted.replace(f"- {name} failed\n", "").replace(f"- {name} was skipped\n", "")
        sections |= {
            section: f"\n{format_table(rows)}\n\n{machine} {describe_background_load(self.background_loads)}\n"
            for section, rows in self.rows.items()
        }
        sections |= {"Not measured": omitted} if omitted.strip() else {}
        return "\n## ".join([head, *(f"{section}\n{text}" for section, text in sections.items())])


def format_table(rows: Sequence[ResultRow]) -> str:
    """Return a Markdown table with one line for each metric and tool."""
    lines = ["| Metric | zktui | Compared with | Ratio |", "|---|---|---|---|"]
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
