"""The summary of an ended run: what is left to do, and what became of each member and node."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zktui.core import command_hints
from zktui.maintenance.model.client_sessions import SessionCount
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.run import NodeStep, PodRun, Run
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.tui.maintenance.panels.gates import build_key_row
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus
from zktui.tui.maintenance.panels.node_health import SEPARATOR, format_versions, has_new_versions
from zktui.tui.maintenance.panels.node_state import NodeState
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.work import format_outcome
from zktui.tui.support.format import OK_MARK, STOP_MARK
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.document import Hint
from zktui.util.structs import replace
from zktui.util.text import format_count


def build_final_rows(view: RunView) -> list[PageRow]:
    """Build the rows for an ended run, with what needs the user first."""
    run, names = view.run, [node.name for node in view.cordoned]
    rows: list[PageRow] = []
    outcome = replace(run.outcome or RunOutcome(""), cordoned=tuple(names))  # the user can uncordon on this screen
    steps = list_next_steps(run.id, outcome, command_hints.get_connection_flags(), keep_node=run.plan.options.keep_node)
    if "reopen" in view.offers.actions:
        rows.append(build_key_row("R", "Resume the run"))
    if "uncordon" in view.offers.actions:
        rows.append(build_key_row("u", f"Uncordon {format_count(len(names), 'node') if names[1:] else names[0]}"))
    rows += build_unplanned_rows(run)
    rows += [build_row([Span(" ! ", Tone.WAITING)], text, shorten=True) for text in outcome.not_back]
    rows += [build_row([Span(" ! ", Tone.WAITING)], f"{node.describe()}.", shorten=True) for node in outcome.crowded]
    rows += _iter_command_rows(run)
    rows += map(_build_session_row, outcome.sessions, outcome.describe_sessions())
    rows += [build_move_row(move) for move in sorted(view.moves, key=lambda move: not move.is_missing)]
    rows += [row for node in view.nodes for row in build_outcome_rows(node, run)]
    rows += build_rows(run)
    return [*rows, *_iter_step_rows(steps)]


def _iter_step_rows(steps: Sequence[Hint]) -> Iterator[PageRow]:
    for step in steps:
        yield build_row(" ", [Span(f"To {step.action}:", Tone.DIM)])
        yield build_row("   ", step.command)


def build_unplanned_rows(run: Run) -> list[PageRow]:
    return [build_row([Span(" ! ", Tone.WAITING)], f"{event.describe()}.", shorten=True) for event in run.unplanned]


def _build_session_row(count: SessionCount, text: str) -> PageRow:
    return build_row([Span(" ! ", Tone.WAITING)] if count.expired else " ", text, shorten=True)


def _iter_command_rows(run: Run) -> Iterator[PageRow]:
    node = run.node
    work = node.work if node is not None else None
    if node is None or work is None or work.outcome is not None:
        return
    if work.result.status in (ExecStatus.RUNNING, ExecStatus.UNKNOWN):
        text = f"The outcome of the command for {node.name} is unknown. Remote work may continue."
        yield build_row([Span(" ! ", Tone.WAITING)], text, shorten=True)


def build_move_row(move: Move) -> PageRow:
    """Build a row on where an evicted member stands now."""
    pod, location = move.pod, f" on {move.destination}" if move.destination else ""
    match move.status:
        case MoveStatus.REJOINED:
            mark, tone, text = OK_MARK, Tone.SAFE, f"{move.label} rejoined{location}, in sync{pod.describe_downtime()}"
        case MoveStatus.UP:
            mark, tone, text = "●", Tone.SAFE, f"{move.label} is up{location}. The run ended before it was verified."
        case MoveStatus.DOWN:
            cause = f": {pod.cause}" if pod.cause else ""
            mark, tone, text = STOP_MARK, Tone.BLOCKED, f"{move.label} was evicted and has not rejoined{cause}"
        case MoveStatus.UNKNOWN:
            mark, tone, text = "?", Tone.WAITING, f"{move.label} was evicted. Its current state is unknown."
        case MoveStatus.EVICTING:
            mark, tone, text = "?", Tone.WAITING, f"The eviction of {move.label} was sent. Its outcome is unknown."
    return build_row([Span(f" {mark} ", tone)], text, shorten=True)


def build_outcome_rows(state: NodeState, run: Run) -> list[PageRow]:
    """Build a row on how the node's --exec or --until ended, with its versions if they have changed."""
    outcome, health = format_outcome(state.node, run.plan.options), state.node.health
    if outcome is None and run.plan.options.has_work and state.node.step is NodeStep.VERIFIED:
        outcome = Span("finished before the resume", Tone.SAFE)  # on another machine, which has the journal
    if outcome is None:
        return []
    spans = [Span(f"{state.name}: "), outcome]
    if health is not None and not health.gone and has_new_versions(health):
        spans += [SEPARATOR, *format_versions(health)]
    return [build_row([Span(f" {OK_MARK if outcome.tone is Tone.SAFE else '!'} ", outcome.tone)], spans, shorten=True)]


def _was_evicted(pod: PodRun) -> bool:
    """Return whether this run evicted the pod. An eviction made on another machine has no recorded time."""
    return pod.evicted_at is not None or (pod.attempts > 0 and pod.step.is_deleted)


def build_rows(run: Run) -> list[PageRow]:
    """Build the row that counts the run's evictions, unless each of them has a row of its own."""
    evicted = [pod for node in run.nodes for pod in node.pods if _was_evicted(pod)]
    members = sum(pod.member for pod in evicted)
    if evicted and members == len(evicted):
        return []
    counts = ((members, "member"), (len(evicted) - members, "other pod"))
    subject = " and ".join(format_count(count, noun) for count, noun in counts if count) or "No pods"
    return [build_row(" ", [Span(f"{subject} evicted.", Tone.DIM)])]
