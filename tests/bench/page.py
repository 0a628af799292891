"""The benchmark's results: medians, their ranges, and ratios to other tools. docs/benchmarks.md has a selection."""

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

Samples = Sequence[float]

ORIGINS_TITLE = "Versions and dates"
"""The title of the page's last section, which says with which version and on which date the others were measured."""
ALL_SECTIONS = "All"
TITLE_SEPARATOR = "; "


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

        A section changes only if all its rows were measured, because the page gives one origin for each section.
        """
        head, *sections, origins_section = old.split("\n## ")
        titles = [section.partition("\n")[0] for section in sections]
        origins = _parse_origins(origins_section, titles)
        for index, title in enumerate(titles):
            if updated := self._update_section(sections[index]):
                sections[index] = updated
                origins[title] = origin
        return "\n## ".join([head, *sections, _format_origins(origins)])

    def _update_section(self, section: str) -> str | None:
        """Return the section with new figures, or None unless all its rows were measured."""
        lines = section.split("\n")
        measured = {_get_key(line): line for line in format_table(self.rows.get(lines[0], ())).splitlines()}
        if any(line.startswith("| ") and _get_key(line) not in measured for line in lines):
            return None
        return "\n".join(measured[_get_key(line)] if line.startswith("| ") else line for line in lines)


def _parse_origins(section: str, titles: Sequence[str]) -> dict[str, str]:
    """Return the origin of each title, according to the table in the page's last section."""
    if not section.startswith(ORIGINS_TITLE):
        raise ValueError(f"the last section of the page must be {ORIGINS_TITLE!r}")

    origins: dict[str, str] = {}
    _, *rows = (line for line in section.splitlines() if line.startswith("| "))
    for row in rows:
        origin, listed = row.strip("| ").split(" | ")
        for title in titles if listed == ALL_SECTIONS else listed.split(TITLE_SEPARATOR):
            origins[title] = origin
    return {title: origins.get(title, "Not recorded") for title in titles}


def _format_origins(origins: Mapping[str, str]) -> str:
    """Return the page's last section, which names each origin once."""
    lines = [ORIGINS_TITLE, "", "| Measured with | Sections |", "|---|---|"]
    for origin in sorted(set(origins.values())):
        titles = [title for title in origins if origins[title] == origin]
        listed = ALL_SECTIONS if len(titles) == len(origins) else TITLE_SEPARATOR.join(titles)
        lines.append(f"| {origin} | {listed} |")
    return "\n".join(lines) + "\n"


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
