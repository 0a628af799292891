"""The run screen's main pane: the headline, the selected node's steps, and what the run is waiting for."""

from collections.abc import Iterator

from textual.content import Content

from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.maintenance.panels import gates, node_health, summary, work
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus
from zktui.tui.maintenance.panels.node_state import NodeState
from zktui.tui.maintenance.panels.node_table import format_steps
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.safety import Headline
from zktui.tui.maintenance.panels.status_banner import build_badge
from zktui.tui.maintenance.panels.wording import WAIT_MARK, format_elapsed
from zktui.tui.support.format import OK_MARK, format_progress_bar
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count

MAX_OTHER_PODS = 3
"""The number of pods that are listed while they leave the node. Any more are only counted."""
SLOW_STEP_SECONDS = 3.0
WAIT_HEAD = (Span(f" {WAIT_MARK} ", Tone.WAITING),)


def build_rows(view: RunView, selected: NodeState | None, width: int, *, compact: bool) -> list[PageRow]:
    """Build the pane for `width` cells. The headline is about the run, whichever node is selected."""
    rows = [_build_headline_row(view.headline)]
    if view.notice:
        rows.append(build_row([Span(" › ", Tone.KEY)], [Span(view.notice, Tone.KEY)], shorten=True))
    gap = [] if compact else [build_row()]
    if selected is not None:
        rows += [*gap, build_row(" ", format_steps(selected.steps, width - 1))]

    body = _build_body_rows(view, selected, compact=compact)
    if view.run.note:
        body.append(gates.build_note_row(view.run.note))
    return [*rows, *gap, *body] if body else rows


def _build_body_rows(view: RunView, selected: NodeState | None, *, compact: bool) -> list[PageRow]:
    if selected is not None and selected is not view.current:
        return list(_iter_other_node_rows(view, selected))
    if view.run.status.has_ended:
        return summary.build_final_rows(view)
    if selected is None:
        return []
    return list(_iter_current_rows(view, selected, compact=compact))


def _build_headline_row(headline: Headline) -> PageRow:
    badge = build_badge(headline.label, headline.severity)
    message = (Span(headline.message, Tone.STRONG),)
    return PageRow(Content(" ") + badge + Content(" "), to_content(*message), source=message)


def _iter_other_node_rows(view: RunView, state: NodeState) -> Iterator[PageRow]:
    yield from map(summary.build_move_row, state.moves)
    moved = {move.name for move in state.moves}
    if staying := [name for name in state.members if name not in moved]:
        yield node_health.build_field("Members", Span(", ".join(staying)))
    yield from summary.build_outcome_rows(state, view.run)
    if state.node.step is NodeStep.SKIPPED and state.node.note:
        yield build_row(" ", [Span(state.node.note, Tone.DIM)], shorten=True)


def _iter_current_rows(view: RunView, state: NodeState, *, compact: bool) -> Iterator[PageRow]:
    run = view.run
    node = state.node
    yield from gates.build_gate_rows(view, compact=compact)
    yield from summary.build_unplanned_rows(run)
    yield from _iter_wait_rows(view, node, compact=compact)

    output_needs_room = compact and view.shows_output
    for move in state.moves:
        if output_needs_room and move.status is MoveStatus.REJOINED:
            continue
        yield from _iter_move_rows(move, node, view.headline, view.now)
    if node.step is NodeStep.DRAIN:
        yield from _iter_other_pod_rows(node)

    if _is_message_useful(view, state):
        yield build_row(" ", [Span(run.message, Tone.DIM)], shorten=True)


def _iter_wait_rows(view: RunView, node: NodeRun, *, compact: bool) -> Iterator[PageRow]:
    """Yield the rows for the node check, the work, the hold or the heartbeat that the run is waiting for."""
    run = view.run
    if run.check_wait is not None:
        yield from work.build_check_rows(view, run.check_wait)
    elif node.active_work is not None:
        yield from work.build_rows(view, node, node.active_work, compact=compact)
    elif node.is_held:
        yield from _iter_hold_rows(view, node)
    elif run.awaiting_node:
        if "override" in view.offers.actions and not view.offers.is_routine:
            yield gates.build_key_row("o", "Uncordon without waiting")
        yield from node_health.build_rows(node, view.now, awaits_heartbeat=True)


def _is_message_useful(view: RunView, state: NodeState) -> bool:
    """Return whether only the engine's message can explain a delay, such as a failed read or a rejected request."""
    run = view.run
    if not run.message or run.message == view.notice:
        return False
    if run.status is RunStatus.PAUSED or run.pausing or run.aborting or run.awaits_answer:
        return False

    since = state.node.since
    is_slow = since is not None and view.now - since >= SLOW_STEP_SECONDS
    return is_slow and not _is_delay_explained(view, state)


def _is_delay_explained(view: RunView, state: NodeState) -> bool:
    """Return whether the pane's other rows show what the run is waiting for."""
    run = view.run
    node = state.node
    if node.step is NodeStep.HOLD or run.awaiting_node or run.check_wait is not None:
        return True
    if any(not gate.is_open for gate in run.gates):
        return True

    others = node.remaining_ordinary_pods
    if others and all(pod.step is not PodStep.PENDING for pod in others):
        return True
    has_moving_member = any(move.status is not MoveStatus.REJOINED for move in state.moves)
    return has_moving_member and node.step is not NodeStep.UNCORDON


def _iter_hold_rows(view: RunView, node: NodeRun) -> Iterator[PageRow]:
    run = view.run
    hold = view.run.plan.options.hold
    if not view.headline.offers_uncordon and not run.aborting:
        action = "End the hold" if run.keeps_foreign_cordon else f"Uncordon {node.name}"
        yield gates.build_key_row("space, then u" if run.status is RunStatus.PAUSED else "u", action)

    if hold.seconds and node.since is not None and run.status is RunStatus.RUNNING:
        elapsed = view.now - node.since
        bar = Span(format_progress_bar(elapsed, hold.seconds, 16), Tone.WAITING)
        time_left = format_elapsed(max(0.0, hold.seconds - elapsed))
        yield node_health.build_field(
            "Hold ends" if run.keeps_foreign_cordon else "Uncordon", bar, Span(f" in {time_left}")
        )
    yield from node_health.build_rows(node, view.now)


def _iter_move_rows(move: Move, node: NodeRun, headline: Headline, now: float) -> Iterator[PageRow]:
    pod = move.pod
    if move.status is MoveStatus.REJOINED:
        yield summary.build_move_row(move)
        return

    # A run that was resumed on another machine does not have the time.
    ago = f" {format_elapsed(now - pod.evicted_at)} ago" if pod.evicted_at is not None else ""
    is_unschedulable = pod.step is PodStep.UNSCHEDULABLE and move.is_missing and not move.destination
    if is_unschedulable and node.cordoned_by_us:
        end = "a new node joins" if pod.awaits_new_node else "this node is uncordoned"
        text = f"{move.label} was evicted{ago} and stays Pending until {end}."
        yield build_row(WAIT_HEAD, text, shorten=True)
        return

    if move.status is MoveStatus.EVICTING:
        attempt = f" (attempt {pod.attempts})" if pod.attempts > 1 else ""
        reply = f". Last response: {pod.last_reply}" if pod.last_reply else ""
        yield build_row(WAIT_HEAD, f"Eviction of {move.label} sent{attempt}{reply}", shorten=True)
        return

    spans = [Span(f"{move.label} evicted{ago}")]
    if move.is_deleted:
        spans.append(Span(", deleted"))
    if move.destination:
        spans.append(Span(f", scheduled on {move.destination}"))
    yield build_row([Span(f" {OK_MARK} ", Tone.SAFE)], spans, shorten=True)
    yield from _iter_replacement_rows(move, headline)


def _iter_replacement_rows(move: Move, headline: Headline) -> Iterator[PageRow]:
    """Yield a row on why the evicted member has not rejoined yet, unless that is shown elsewhere."""
    pod = move.pod
    # The run's note is older than the chips, so it is dropped once the member has overtaken it.
    has_overtaken = bool(move.destination) and pod.step is not PodStep.SCHEDULED
    is_note_current = (pod.step.is_deleted or pod.is_held_by_finalizer) and not has_overtaken
    if pod.note and is_note_current and not pod.gates and not pod.cause:
        yield build_row(WAIT_HEAD, f"{move.label} is {pod.note}", shorten=True)
    elif move.problem and move.problem not in headline.message:
        yield build_row(WAIT_HEAD, [Span(f"{move.label} is {move.problem}", Tone.WAITING)], shorten=True)


def _iter_other_pod_rows(node: NodeRun) -> Iterator[PageRow]:
    """Yield the progress of the pods that are not members, until all of them are deleted."""
    pods = [pod for pod in node.pods if not pod.member and pod.step is not PodStep.IGNORED]
    remaining = [pod for pod in pods if not pod.step.is_finished]
    if not remaining:
        return
    text = f"{len(pods) - len(remaining)} of {format_count(len(pods), 'other pod')} deleted"
    yield build_row(WAIT_HEAD, text)

    remaining.sort(key=lambda pod: (pod.step is PodStep.TERMINATING, not pod.is_held_by_finalizer))
    leaving = [pod for pod in remaining if pod.step is not PodStep.PENDING]
    for pod in leaving[:MAX_OTHER_PODS]:
        note = pod.note or pod.last_reply
        status = Span(f"  {note}", Tone.DIM)
        yield build_row("   ", [Span(f"{pod.key.namespace}/{pod.key.name}"), status])
