"""The run screen's right panes: the PDB's status and the ensemble's members.

The PDB pane includes a step chart, in box-drawing characters, of the allowed disruptions during the run.
"""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.maintenance.model.run import BudgetSample, PodRun, PodStep, Run
from zktui.tui.support.format import LEADER_MARK, CellContent, format_table, measure_cell
from zktui.tui.support.text import Span, fit_to_width, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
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
) -> list[PageRow]:
    """Build the chart in `width` cells: a line for each level, a line of marks, and the time axis.

    Each mark is a monotonic time and a one-cell symbol.
    """
    columns = width - AXIS_WIDTH
    minima = compute_column_minima(samples, start, end, columns)
    if not minima:
        return []
    top = max(1, *(value for value in minima if value is not None)) if any(v is not None for v in minima) else 1
    heights = [None if value is None else _scale_to_level(value, top) for value in minima]
    tallest = _scale_to_level(top, top)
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


def _scale_to_level(value: int, top: int) -> int:
    """Return the chart line on which a value is drawn. Only 0 is drawn on line 0."""
    if top == 1:
        return 2 * value  # two lines apart, so that a step is easy to see
    if top <= MAX_CHART_LEVELS:
        return value
    return 0 if value <= 0 else max(1, round(value * MAX_CHART_LEVELS / top))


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


MIN_NODE_WIDTH = 6
ROLE_AND_STATE_WIDTH = 26
"""The width of a member's row without the names of its pod and node."""
LAG_WARNING_THRESHOLD = 1000
"""In transactions. Members are queried one after another, so a busy ensemble always shows a small lag."""
MOVE_LABELS = {
    PodStep.GATE: "going next",
    PodStep.EVICT: "evicting",
    PodStep.TERMINATING: "leaving",
    PodStep.DELETED: "gone",
    PodStep.SCHEDULED: "starting",
    PodStep.UNSCHEDULABLE: "waits",
}


def merge_member_reports(view: EnsembleView | None, engine_members: Sequence[Member]) -> tuple[Member, ...]:
    """Return the watched members, each with the newer of the poller's report and the engine's."""
    if view is None:
        return tuple(engine_members)
    reports = {member.pod.uid: member.report for member in view.members}
    for member in engine_members:
        polled = reports.get(member.pod.uid)
        if polled is not None and member.report.at > polled.at:
            reports[member.pod.uid] = member.report
    # Join again, because the engine does not read the configuration each time, and without it no member is a voter.
    return assemble_members([member.pod for member in view.members], reports, view.config)


def evaluate_current_quorum(view: EnsembleView | None, members: Sequence[Member], now: float) -> QuorumStatus | None:
    """Evaluate the ensemble's quorum at this moment, or return None if there is no ensemble."""
    if view is None:
        return None
    # `members` lacks the voters in other namespaces, so only the view can count those.
    return view.quorum if view.remote_voters else evaluate_quorum(members, view.config, now)


def build_member_rows(members: Sequence[Member], run: Run | None, now: float, width: int) -> list[PageRow]:
    """Build a row for each member with its role, its node, and its sync or move status. Long node names are cut."""
    moving: dict[str, PodRun] = {}
    for node in run.nodes if run else ():
        for pod in node.pods:
            if pod.member and pod.step in MOVE_LABELS:
                moving[pod.pod.name] = pod
    name_width = max((measure_cell(member.pod.name) for member in members), default=0)
    node_width = max(MIN_NODE_WIDTH, width - name_width - ROLE_AND_STATE_WIDTH)
    lines: list[list[CellContent]] = []
    for member in members:
        is_leader = member.role is ServerMode.LEADER and member.report.is_fresh(now)
        node_name = sanitize(member.pod.node or "–")
        node_label = fit_to_width(node_name, node_width) if measure_cell(node_name) > node_width else node_name
        lines.append(
            [
                Span(f" {member.pod.name}"),
                Span(LEADER_MARK if is_leader else " ", Tone.LEADER),
                _format_member_role(member, now),
                Span(node_label, Tone.DIM),
                _format_member_state(member, moving.get(member.pod.name), now),
            ]
        )
    rows = [build_row(line) for line in format_table(lines, gap=1)]
    return rows or [build_row(" ", [Span("No member is known.", Tone.DIM)])]


def _format_member_role(member: Member, now: float) -> Span:
    if not member.report.is_fresh(now):
        return Span("not known", Tone.STALE)
    if member.role is ServerMode.LEADER:
        return Span(member.role.value, Tone.LEADER)
    return Span(member.role.value, Tone.PLAIN if member.role.is_serving else Tone.BLOCKED)


def _format_member_state(member: Member, pod: PodRun | None, now: float) -> Span:
    if member.pod.is_terminating:
        return Span("leaving", Tone.WAITING)
    if pod is not None:
        settling = pod.step is PodStep.SCHEDULED and member.report.is_serving(now)
        return Span("settling" if settling else MOVE_LABELS[pod.step], Tone.WAITING)
    if not member.report.is_serving(now):
        return Span("not serving", Tone.BLOCKED)
    if member.lag is None:
        return Span("serving")
    if member.lag:
        return Span(f"{member.lag} behind", Tone.PLAIN if member.lag < LAG_WARNING_THRESHOLD else Tone.WAITING)
    return Span("in sync", Tone.SAFE)


def select_latest_budget_samples(timeline: Sequence[BudgetSample]) -> list[BudgetSample]:
    """Return the samples of the PDB that was read last."""
    return [sample for sample in timeline if sample.budget == timeline[-1].budget] if timeline else []


def list_chart_marks(run: Run) -> list[tuple[float, str]]:
    """Return the times at which members were evicted (▼) and rejoined (▲)."""
    marks: list[tuple[float, str]] = []
    for node in run.nodes:
        for pod in node.pods:
            if pod.member and pod.evicted_at is not None:
                marks.append((pod.evicted_at, "▼"))
            if pod.member and pod.rejoined_at is not None:
                marks.append((pod.rejoined_at, "▲"))
    return marks


def get_budget_name(timeline: Sequence[BudgetSample], budgets: Sequence[DisruptionBudget]) -> str:
    """Return the PDB's name for the pane's title."""
    if timeline and timeline[-1].budget:
        return timeline[-1].budget.rpartition("/")[2]
    return budgets[0].name if budgets else "No budget"


def get_budget_status(timeline: Sequence[BudgetSample], budgets: Sequence[DisruptionBudget]) -> BudgetSample | None:
    """Return the PDB's watched status, or else the last that the run read, or None if no PDB covers the members."""
    last = timeline[-1] if timeline else None
    for budget in budgets:
        name = f"{budget.namespace}/{budget.name}"
        if last is None or last.budget == name:
            return BudgetSample(
                0.0,
                budget.disruptions_allowed,
                budget.current_healthy,
                budget.desired_healthy,
                budget.expected_pods,
                name,
            )
    return last


def build_budget_rows(
    run: Run,
    timeline: Sequence[BudgetSample],
    budgets: Sequence[DisruptionBudget],
    now: float,
    start_timestamp: float,
    width: int,
) -> list[PageRow]:
    """Build the PDB pane: the allowed disruptions, their chart, and the pod counts that they follow from.

    `start_timestamp` is when the run began, in seconds since the epoch.
    """
    status = get_budget_status(timeline, budgets)
    if status is None:
        warning = "No budget covers these pods: the server says yes to every eviction, and only the gates hold."
        return [build_row(" ", [Span(warning, Tone.WAITING)])]
    tone = Tone.SAFE if status.allowed else Tone.WAITING
    noun = "allowed disruption" if status.allowed == 1 else "allowed disruptions"
    lines = [build_row([Span(f" {status.allowed:>3} ", tone), Span(noun, Tone.STRONG)])]
    if run.started_at is not None:
        end = run.ended_at if run.ended_at is not None else now
        samples = select_latest_budget_samples(timeline)
        lines += build_chart_rows(
            samples, list_chart_marks(run), start=run.started_at, end=end, start_timestamp=start_timestamp, width=width
        )
    healthy = Span(f"{status.current:>2}", Tone.SAFE if status.current >= status.expected else Tone.WAITING)
    rest = [
        Span("  needed ", Tone.DIM),
        Span(f"{status.desired:>2}"),
        Span("  of ", Tone.DIM),
        Span(f"{status.expected:>2}"),
    ]
    return [*lines, build_row([Span(" healthy ", Tone.DIM), healthy, *rest])]
