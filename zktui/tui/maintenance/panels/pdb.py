"""The right panes: the budget's figures as they change, and the shape of the ensemble.

A small step chart of a budget's allowed disruptions over the run, in box-drawing lines.
"""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumStatus, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.maintenance.model.run import BudgetSample, PodRun, PodStep, Run
from zktui.tui.support.format import LEADER_SIGN, Cell, cells, table
from zktui.tui.support.text import Piece, fit, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.text import format_time

LEAST_SPAN = 60.0
"""Seconds that the chart's width stands for at least, so that the first dip is not as wide as the run."""
MOST_LEVELS = 4
AXIS = 6


def levels(samples: Sequence[BudgetSample], start: float, end: float, columns: int) -> list[int | None]:
    """For each column the least allowed number within its time: a short dip must not vanish. None: not known yet."""
    if columns <= 0 or not samples:
        return []
    width = max(end - start, LEAST_SPAN) / columns
    found: list[int | None] = []
    held: int | None = None
    at = 0
    for column in range(columns):
        left = start + column * width
        if left > end:
            break
        least = held
        while at < len(samples) and samples[at].at < left + width:
            held = samples[at].allowed
            least = held if least is None else min(least, held)
            at += 1
        found.append(least)
    return found


def rows(
    samples: Sequence[BudgetSample],
    marks: Sequence[tuple[float, str]],
    *,
    start: float,
    end: float,
    start_wall: float,
    width: int,
) -> list[Row]:
    """The chart in `width` cells: one line a level, then the marks (monotonic time, one-cell sign), then the times."""
    columns = width - AXIS
    known = levels(samples, start, end, columns)
    if not known:
        return []
    top = max(1, *(value for value in known if value is not None)) if any(v is not None for v in known) else 1
    heights = [None if value is None else _height(value, top) for value in known]
    tallest = _height(top, top)
    lines: list[Row] = []
    for level in range(tallest, -1, -1):
        label = str(top if level == tallest else level if top == tallest or level == 0 else "")
        tone = Tone.SAFE if level else Tone.WAITING
        lines.append(row([Piece(f" {label:>2} {'┤' if label else '│'}", Tone.DIM), Piece(_line(heights, level), tone)]))
    lines.append(_marks(marks, start, end, columns))
    left, right = format_time(start_wall, seconds=False), format_time(start_wall + end - start, seconds=False)
    room = max(1, min(len(known), columns) - len(left) - len(right))
    times = f"{left}{' ' * room}{right}" if len(known) >= len(left) + len(right) + 1 else left
    return [*lines, row([Piece(f"{'':{AXIS - 1}}{times}", Tone.DIM)])]


def _height(value: int, top: int) -> int:
    """The line on which a value is drawn; only 0 is drawn on line 0."""
    if top == 1:
        return 2 * value  # two lines apart, so that a step is seen from afar
    if top <= MOST_LEVELS:
        return value
    return 0 if value <= 0 else max(1, round(value * MOST_LEVELS / top))


def _line(heights: Sequence[int | None], level: int) -> str:
    return "".join(_joint(heights, column, level) for column in range(len(heights)))


def _joint(heights: Sequence[int | None], column: int, level: int) -> str:
    """The character of one column on one line: the step to the next column is drawn here."""
    here = heights[column]
    following = heights[column + 1] if column + 1 < len(heights) else here
    if here is None or following is None:
        return " "
    if here == following:
        return "─" if here == level else " "
    if level == here:
        return "╮" if here > following else "╯"
    if level == following:
        return "╰" if here > following else "╭"
    return "│" if min(here, following) < level < max(here, following) else " "


def _marks(marks: Sequence[tuple[float, str]], start: float, end: float, columns: int) -> Row:
    width = max(end - start, LEAST_SPAN) / columns
    signs = [" "] * columns
    for at, sign in marks:
        column = int((at - start) / width)
        if 0 <= column < columns:
            signs[column] = sign
    return row([Piece(" " * (AXIS - 1)), Piece("".join(signs), Tone.STRONG)])


LEAST_NODE = 6
ROLE_AND_STATE = 26
"""Cells of an ensemble row without the names of pod and node."""
FAR_BEHIND = 1000
"""Transactions; members are asked one after another, so a busy ensemble always shows a few."""
GOING = {
    PodStep.GATE: "going next",
    PodStep.EVICT: "evicting",
    PodStep.TERMINATING: "leaving",
    PodStep.DELETED: "gone",
    PodStep.SCHEDULED: "starting",
    PodStep.UNSCHEDULABLE: "waits",
}


def newest(view: EnsembleView | None, read: Sequence[Member]) -> tuple[Member, ...]:
    """Members as watched, each with the younger of two answers: the poll's, and the engine's own."""
    if view is None:
        return tuple(read)
    reports = {member.pod.uid: member.report for member in view.members}
    for member in read:
        known = reports.get(member.pod.uid)
        if known is not None and member.report.at > known.at:
            reports[member.pod.uid] = member.report
    # Joined again: the engine does not read the configuration each time, and without it nobody is a voter.
    return assemble_members([member.pod for member in view.members], reports, view.config)


def quorum(view: EnsembleView | None, members: Sequence[Member], now: float) -> QuorumStatus | None:
    """The ensemble judged at this moment; None when there is no ensemble to judge."""
    if view is None:
        return None
    return (
        view.quorum if view.remote_voters else evaluate_quorum(members, view.config, now)
    )  # `members` lacks other namespaces' voters.


def ensemble(members: Sequence[Member], run: Run | None, now: float, width: int) -> list[Row]:
    """One line a member: role, node, and whether it is in sync, going, or coming back. Long node names are cut."""
    going: dict[str, PodRun] = {}
    for node in run.nodes if run else ():
        for pod in node.pods:
            if pod.member and pod.step in GOING:
                going[pod.pod.name] = pod
    names = max((cells(member.pod.name) for member in members), default=0)
    room = max(LEAST_NODE, width - names - ROLE_AND_STATE)
    lines: list[list[Cell]] = []
    for member in members:
        leads = member.role is ServerMode.LEADER and member.report.is_fresh(now)
        node_name = sanitize(member.pod.node or "–")
        lines.append(
            [
                Piece(f" {member.pod.name}"),
                Piece(LEADER_SIGN if leads else " ", Tone.LEADER),
                _role(member, now),
                Piece(fit(node_name, room) if cells(node_name) > room else node_name, Tone.DIM),
                _state(member, going.get(member.pod.name), now),
            ]
        )
    return [row(line) for line in table(lines, gap=1)] or [row(" ", [Piece("No member is known.", Tone.DIM)])]


def _role(member: Member, now: float) -> Piece:
    if not member.report.is_fresh(now):
        return Piece("not known", Tone.STALE)
    if member.role is ServerMode.LEADER:
        return Piece(member.role.value, Tone.LEADER)
    return Piece(member.role.value, Tone.PLAIN if member.role.is_serving else Tone.BLOCKED)


def _state(member: Member, pod: PodRun | None, now: float) -> Piece:
    if member.pod.is_terminating:
        return Piece("leaving", Tone.WAITING)
    if pod is not None:
        settling = pod.step is PodStep.SCHEDULED and member.report.is_serving(now)
        return Piece("settling" if settling else GOING[pod.step], Tone.WAITING)
    if not member.report.is_serving(now):
        return Piece("not serving", Tone.BLOCKED)
    if member.lag is None:
        return Piece("serving")
    if member.lag:
        return Piece(f"{member.lag} behind", Tone.PLAIN if member.lag < FAR_BEHIND else Tone.WAITING)
    return Piece("in sync", Tone.SAFE)


def samples_of(timeline: Sequence[BudgetSample]) -> list[BudgetSample]:
    """Samples of the budget that was read last."""
    return [sample for sample in timeline if sample.budget == timeline[-1].budget] if timeline else []


def marks(run: Run) -> list[tuple[float, str]]:
    """When members left (▼) and came back (▲)."""
    found: list[tuple[float, str]] = []
    for node in run.nodes:
        for pod in node.pods:
            if pod.member and pod.evicted_at is not None:
                found.append((pod.evicted_at, "▼"))
            if pod.member and pod.rejoined_at is not None:
                found.append((pod.rejoined_at, "▲"))
    return found


def budget_name(timeline: Sequence[BudgetSample], budgets: Sequence[DisruptionBudget]) -> str:
    """The name for the pane's title."""
    if timeline and timeline[-1].budget:
        return timeline[-1].budget.rpartition("/")[2]
    return budgets[0].name if budgets else "No budget"


def figures(timeline: Sequence[BudgetSample], budgets: Sequence[DisruptionBudget]) -> BudgetSample | None:
    """The figures of now: as watched, or as the run read them last. None where no budget covers the members."""
    last = timeline[-1] if timeline else None
    for live in budgets:
        name = f"{live.namespace}/{live.name}"
        if last is None or last.budget == name:
            return BudgetSample(
                0.0, live.disruptions_allowed, live.current_healthy, live.desired_healthy, live.expected_pods, name
            )
    return last


def budget(
    run: Run,
    timeline: Sequence[BudgetSample],
    budgets: Sequence[DisruptionBudget],
    now: float,
    begun: float,
    width: int,
) -> list[Row]:
    """Allowed disruptions first, then how they went, then the figures that they follow from.

    `begun` is when the run began, in seconds since the epoch.
    """
    known = figures(timeline, budgets)
    if known is None:
        none = "No budget covers these pods: the server says yes to every eviction, and only the gates hold."
        return [row(" ", [Piece(none, Tone.WAITING)])]
    tone = Tone.SAFE if known.allowed else Tone.WAITING
    noun = "allowed disruption" if known.allowed == 1 else "allowed disruptions"
    lines = [row([Piece(f" {known.allowed:>3} ", tone), Piece(noun, Tone.STRONG)])]
    if run.started_at is not None:
        end = run.ended_at if run.ended_at is not None else now
        samples = samples_of(timeline)
        lines += rows(samples, marks(run), start=run.started_at, end=end, start_wall=begun, width=width)
    healthy = Piece(f"{known.current:>2}", Tone.SAFE if known.current >= known.expected else Tone.WAITING)
    rest = [
        Piece("  needed ", Tone.DIM),
        Piece(f"{known.desired:>2}"),
        Piece("  of ", Tone.DIM),
        Piece(f"{known.expected:>2}"),
    ]
    return [*lines, row([Piece(" healthy ", Tone.DIM), healthy, *rest])]
