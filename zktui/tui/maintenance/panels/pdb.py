"""The run screen's PDB pane: the allowed disruptions, and a step chart of them in box-drawing characters."""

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
    return [
        *_build_level_rows(minima, levels),
        _build_marks_row(marks, start, end, columns),
        _build_time_axis_row(start_timestamp, start_timestamp + end - start, width=len(minima)),
    ]


def _build_level_rows(minima: Sequence[int | None], levels: int) -> list[PageRow]:
    """Build the chart's lines with their axis labels, from the top down."""
    known = [value for value in minima if value is not None]
    top = max([1, *known])
    heights = [None if value is None else _scale_to_level(value, top, levels) for value in minima]
    top_level = _scale_to_level(top, top, levels)
    is_to_scale = top == top_level

    rows: list[PageRow] = []
    for level in range(top_level, -1, -1):
        if level == top_level:
            axis = f" {top:>2} ┤"
        elif level == 0 or is_to_scale:
            axis = f" {level:>2} ┤"
        else:
            axis = "    │"
        tone = Tone.SAFE if level else Tone.WAITING
        rows.append(build_row([Span(axis, Tone.DIM), Span(_draw_level(heights, level), tone)]))
    return rows


def _build_time_axis_row(start_timestamp: float, end_timestamp: float, width: int) -> PageRow:
    left = format_time(start_timestamp, seconds=False)
    right = format_time(end_timestamp, seconds=False)
    gap = width - len(left) - len(right)
    times = left + " " * gap + right if gap > 0 else left
    return build_row([Span(" " * (AXIS_WIDTH - 1) + times, Tone.DIM)])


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
    marks: list[tuple[float, str]] = []
    for pod in pods:
        if pod.evicted_at is not None:
            marks.append((pod.evicted_at, "▼"))
        if pod.rejoined_at is not None:
            marks.append((pod.rejoined_at, "▲"))
    return marks


def format_title(view: RunView, width: int) -> str:
    """Return the title, with the PDB's name if it fits into `width` cells."""
    status = view.budget.status
    if status is None:
        return "PDB"
    _, _, name = status.budget.rpartition("/")
    title = f"PDB {name}"
    return title if len(title) <= width else "PDB"


def format_summary(view: RunView) -> list[Span]:
    """Format the allowed disruptions in a few cells, for when the pane is hidden."""
    status = view.budget.status
    if status is not None:
        return [Span(f"PDB allows {status.allowed}", Tone.SAFE if status.allowed else Tone.WAITING)]
    if not view.ensembles:
        return []
    return [Span("No PDB" if view.budget.is_known else "PDB unknown", Tone.WAITING)]


def build_rows(view: RunView, width: int, height: int) -> list[PageRow]:
    """Build the pane in at most `height` lines. The time axis is dropped first, and then the marks."""
    status = view.budget.status
    if status is None:
        return [build_row(" ", [Span(_explain_missing_budget(view), Tone.WAITING if view.ensembles else Tone.DIM)])]

    rows = [_build_allowed_row(status, width), _build_healthy_row(status, width)]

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


def _build_allowed_row(status: BudgetSample, width: int) -> PageRow:
    badge = build_badge(str(status.allowed), Severity.SAFE if status.allowed else Severity.WAITING)
    caption = " disruption allowed" if status.allowed == 1 else " disruptions allowed"
    if badge.cell_length + len(caption) > width:
        caption = " allowed"
    margin = " " if badge.cell_length + len(caption) < width else ""
    return PageRow(to_content(margin) + badge + to_content(Span(caption, Tone.STRONG)))


def _build_healthy_row(status: BudgetSample, width: int) -> PageRow:
    text = f" {status.current}/{status.expected} healthy"
    if width > 24:
        text += f", minimum {status.desired}"
    elif width > 20:
        text += f", min {status.desired}"
    return build_row(fit_spans([Span(text, Tone.DIM)], width, ShortNames()))


def _explain_missing_budget(view: RunView) -> str:
    if not view.ensembles:
        return "No members are affected."
    if not view.budget.is_known:
        return "PDB status unknown."
    return "No PDB. Only the pre-eviction checks protect the quorum."
