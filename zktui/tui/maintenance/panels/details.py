"""The run screen's main pane: the headline, the selected node's steps, and what the run is waiting for."""

from __future__ import annotations

from collections.abc import Iterator

from textual.content import Content

from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep, RunStatus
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
    if selected is not None and selected is not view.current:
        body = list(_iter_other_node_rows(view, selected))
    elif view.run.status.has_ended:
        body = summary.build_final_rows(view)
    else:
        body = list(_iter_current_rows(view, selected, compact=compact)) if selected is not None else []
    body += [gates.build_note_row(view.run.note)] if view.run.note else []
    return [*rows, *gap, *body] if body else rows


def _build_headline_row(headline: Headline) -> PageRow:
    badge = build_badge(headline.label, headline.severity)
    message = (Span(headline.message, Tone.STRONG),)
    return PageRow(Content(" ") + badge + Content(" "), to_content(*message), source=message)


def _iter_other_node_rows(view: RunView, state: NodeState) -> Iterator[PageRow]:
    yield from map(summary.build_move_row, state.moves)
    if staying := [name for name in state.members if all(move.name != name for move in state.moves)]:
        yield node_health.build_field("Members", Span(", ".join(staying)))
    yield from summary.build_outcome_rows(state, view.run)
    if state.node.step is NodeStep.SKIPPED and state.node.note:
        yield build_row(" ", [Span(state.node.note, Tone.DIM)], shorten=True)


def _iter_current_rows(view: RunView, state: NodeState, *, compact: bool) -> Iterator[PageRow]:
    run, node = view.run, state.node
    yield from gates.build_gate_rows(view, compact=compact)
    yield from summary.build_unplanned_rows(run)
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
    for move in state.moves:
        if not (compact and view.shows_output and move.status is MoveStatus.REJOINED):  # the output needs the line
            yield from _iter_move_rows(move, node, view.headline, view.now)
    if node.step is NodeStep.DRAIN:
        yield from _iter_other_pod_rows(node)
    if node.is_held and not run.plan.options.keep_node and not (node.health is not None and node.health.gone):
        text = "The cluster autoscaler may delete this node (--keep-node prevents that)."
        yield build_row(" ", [Span(text, Tone.DIM)])
    if _is_message_useful(view, state):
        yield build_row(" ", [Span(run.message, Tone.DIM)], shorten=True)


def _is_message_useful(view: RunView, state: NodeState) -> bool:
    """Return whether only the engine's message can explain a delay, such as a failed read or a rejected request."""
    run, node = view.run, state.node
    is_slow = node.since is not None and view.now - node.since >= SLOW_STEP_SECONDS
    others = node.remaining_ordinary_pods
    is_explained = (
        node.step is NodeStep.HOLD
        or bool(run.awaiting_node)
        or run.check_wait is not None
        or any(not gate.is_open for gate in run.gates)
        or (bool(others) and all(pod.step is not PodStep.PENDING for pod in others))
        or (node.step is not NodeStep.UNCORDON and any(m.status is not MoveStatus.REJOINED for m in state.moves))
    )
    is_halted = run.status is RunStatus.PAUSED or run.pausing or run.aborting
    return bool(run.message) and run.message != view.notice and is_slow and not is_explained and not is_halted


def _iter_hold_rows(view: RunView, node: NodeRun) -> Iterator[PageRow]:
    run, hold = view.run, view.run.plan.options.hold
    if not view.headline.offers_uncordon and not run.aborting:
        yield gates.build_key_row("space, then u" if run.status is RunStatus.PAUSED else "u", f"Uncordon {node.name}")
    if hold.seconds and node.since is not None and run.status is RunStatus.RUNNING:
        elapsed = view.now - node.since
        bar = Span(format_progress_bar(elapsed, hold.seconds, 16), Tone.WAITING)
        yield node_health.build_field("Uncordon", bar, Span(f" in {format_elapsed(max(0.0, hold.seconds - elapsed))}"))
    yield from node_health.build_rows(node, view.now)


def _iter_move_rows(move: Move, node: NodeRun, headline: Headline, now: float) -> Iterator[PageRow]:
    pod = move.pod
    if move.status is MoveStatus.REJOINED:
        yield summary.build_move_row(move)
        return
    # A run that was resumed on another machine does not have the time.
    ago = f" {format_elapsed(now - pod.evicted_at)} ago" if pod.evicted_at is not None else ""
    if pod.step is PodStep.UNSCHEDULABLE and move.is_missing and not move.destination and node.cordoned_by_us:
        text = f"{move.label} was evicted{ago} and stays Pending until this node is uncordoned."
        yield build_row(WAIT_HEAD, text, shorten=True)
        return
    if move.status is MoveStatus.EVICTING:
        attempt = f" (attempt {pod.attempts})" if pod.attempts > 1 else ""
        reply = f". Last response: {pod.last_reply}" if pod.last_reply else ""
        yield build_row(WAIT_HEAD, f"Eviction of {move.label} sent{attempt}{reply}", shorten=True)
        return
    spans = [Span(f"{move.label} evicted{ago}")]
    spans += [Span(", deleted")] if move.is_deleted else []
    spans += [Span(f", scheduled on {move.destination}")] if move.destination else []
    yield build_row([Span(f" {OK_MARK} ", Tone.SAFE)], spans, shorten=True)
    # The run's note is older than the chips, so it is dropped once the member has overtaken it.
    has_overtaken = bool(move.destination) and pod.step is not PodStep.SCHEDULED
    if pod.note and pod.step.is_deleted and not has_overtaken and not pod.gates and not pod.cause:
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
    remaining.sort(key=lambda pod: pod.step is PodStep.TERMINATING)
    for pod in [pod for pod in remaining if pod.step is not PodStep.PENDING][:MAX_OTHER_PODS]:
        status = Span(f"  {pod.note or pod.last_reply}", Tone.DIM)
        yield build_row("   ", [Span(f"{pod.pod.namespace}/{pod.pod.name}"), status])
