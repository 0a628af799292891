"""The run screen's PDB pane: the allowed disruptions, and a step chart of them in box-drawing characters."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.run import BudgetSample
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.panels.status_banner import build_badge
from zktui.tui.support.text import Span, fit_spans, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.short_names import ShortNames
from zktui.util.text import format_time

MIN_CHART_SECONDS = 60.0
"""The minimum time that the chart spans, so that the first dip does not fill its whole width."""
MAX_CHART_LEVELS = 4
AXIS_WIDTH = 6


def compute_column_minima(samples: Sequence[BudgetSample], start: float, end: float, columns: int) -> list[int | None]:
    """Return the fewest allowed disruptions within each column's time, so that a short dip stays visible.

    A column before the first sample is None.
    """
    if columns <= 0 or not samples:
        return []
    column_seconds = max(end - start, MIN_CHART_SECONDS) / columns
    minima: list[int | None] = []
    current: int | None = None
    index = 0
    for column in range(columns):
        column_start = start + column * column_seconds
        if column_start > end:
            break
        minimum = current
        while index < len(samples) and samples[index].at < column_start + column_seconds:
            current = samples[index].allowed
            minimum = current if minimum is None else min(minimum, current)
            index += 1
        minima.append(minimum)
    return minima


def build_chart_rows(
    samples: Sequence[BudgetSample],
    marks: Sequence[tuple[float, str]],
    *,
    start: float,
    end: float,
    start_timestamp: float,
    width: int,
    levels: int = MAX_CHART_LEVELS,
) -> list[PageRow]:
    """Build the chart in `width` cells: a line for 0 and up to `levels` above it, a line of marks, and the time axis.

    Each mark is a monotonic time and a one-cell symbol.
    """
    columns = width - AXIS_WIDTH
    minima = compute_column_minima(samples, start, end, columns)
    if not minima:
        return []
    top = max(1, *(value for value in minima if value is not None)) if any(v is not None for v in minima) else 1
    heights = [None if value is None else _scale_to_level(value, top, levels) for value in minima]
    tallest = _scale_to_level(top, top, levels)
    lines: list[PageRow] = []
    for level in range(tallest, -1, -1):
        label = str(top if level == tallest else level if top == tallest or level == 0 else "")
        tone = Tone.SAFE if level else Tone.WAITING
        lines.append(
            build_row([Span(f" {label:>2} {'┤' if label else '│'}", Tone.DIM), Span(_draw_level(heights, level), tone)])
        )
    lines.append(_build_marks_row(marks, start, end, columns))
    left, right = format_time(start_timestamp, seconds=False), format_time(start_timestamp + end - start, seconds=False)
    gap = max(1, min(len(minima), columns) - len(left) - len(right))
    times = f"{left}{' ' * gap}{right}" if len(minima) >= len(left) + len(right) + 1 else left
    return [*lines, build_row([Span(f"{'':{AXIS_WIDTH - 1}}{times}", Tone.DIM)])]


def _scale_to_level(value: int, top: int, levels: int) -> int:
    """Return the chart line on which a value is drawn. Only 0 is drawn on line 0."""
    if top == 1:
        return min(2, levels) * value  # two lines apart, so that a step is easy to see
    if top <= levels:
        return value
    return 0 if value <= 0 else max(1, round(value * levels / top))


def _draw_level(heights: Sequence[int | None], level: int) -> str:
    return "".join(_draw_cell(heights, column, level) for column in range(len(heights)))


def _draw_cell(heights: Sequence[int | None], column: int, level: int) -> str:
    """Return the character for one column on one line. It includes the step to the next column."""
    current = heights[column]
    following = heights[column + 1] if column + 1 < len(heights) else current
    if current is None or following is None:
        return " "
    if current == following:
        return "─" if current == level else " "
    if level == current:
        return "╮" if current > following else "╯"
    if level == following:
        return "╰" if current > following else "╭"
    return "│" if min(current, following) < level < max(current, following) else " "


def _build_marks_row(marks: Sequence[tuple[float, str]], start: float, end: float, columns: int) -> PageRow:
    column_seconds = max(end - start, MIN_CHART_SECONDS) / columns
    signs = [" "] * columns
    for at, sign in marks:
        column = int((at - start) / column_seconds)
        if 0 <= column < columns:
            signs[column] = sign
    return build_row([Span(" " * (AXIS_WIDTH - 1)), Span("".join(signs), Tone.STRONG)])


def list_chart_marks(view: RunView) -> list[tuple[float, str]]:
    """Return the times at which members of the displayed ensemble were evicted (▼) and rejoined (▲)."""
    pods = [move.pod for move in view.moves if move.pod.ensemble == view.ensemble_key]
    marks = ((at, sign) for pod in pods for at, sign in ((pod.evicted_at, "▼"), (pod.rejoined_at, "▲")))
    return [(at, sign) for at, sign in marks if at is not None]


def format_title(view: RunView, width: int) -> str:
    """Return the title, with the PDB's name if it fits into `width` cells."""
    status = view.budget.status
    title = f"PDB {status.budget.rpartition('/')[2]}" if status is not None else "PDB"
    return title if len(title) <= width else "PDB"


def format_summary(view: RunView) -> list[Span]:
    """Format the allowed disruptions in a few cells, for when the pane is hidden."""
    status = view.budget.status
    if status is None:
        return [Span("No PDB" if view.budget.is_known else "PDB unknown", Tone.WAITING)] if view.ensembles else []
    return [Span(f"PDB allows {status.allowed}", Tone.SAFE if status.allowed else Tone.WAITING)]


def build_rows(view: RunView, width: int, height: int) -> list[PageRow]:
    """Build the pane in at most `height` lines. The time axis is dropped first, and then the marks."""
    status = view.budget.status
    if status is None:
        return [build_row(" ", [Span(_explain_missing_budget(view), Tone.WAITING if view.ensembles else Tone.DIM)])]
    noun = "disruption" if status.allowed == 1 else "disruptions"
    badge = build_badge(str(status.allowed), Severity.SAFE if status.allowed else Severity.WAITING)
    caption = f" {noun} allowed" if badge.cell_length + len(f" {noun} allowed") <= width else " allowed"
    margin = to_content(" " if badge.cell_length + len(caption) < width else "")
    minimum = f", {'minimum' if width > 24 else 'min'} {status.desired}" if width > 20 else ""
    healthy = f" {status.current}/{status.expected} healthy{minimum}"
    rows = [
        PageRow(margin + badge + to_content(Span(caption, Tone.STRONG))),
        build_row(fit_spans([Span(healthy, Tone.DIM)], width, ShortNames())),
    ]
    if (start := view.run.started_at) is not None:
        rows += build_chart_rows(
            view.budget.samples,
            list_chart_marks(view),
            start=start,
            end=start + view.elapsed,
            start_timestamp=view.start_timestamp,
            width=width,
            levels=max(1, min(MAX_CHART_LEVELS, height - 3)),
        )
    return rows[: max(1, height)]


def _explain_missing_budget(view: RunView) -> str:
    if not view.ensembles:
        return "No members are affected."
    if not view.budget.is_known:
        return "PDB status unknown."
    return "No PDB. Only the pre-eviction checks protect the quorum."
