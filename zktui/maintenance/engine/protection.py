"""The protection from autoscalers that lasts only while the node is needed, unlike that of `--keep-node`.

A node is needed until it has rebooted with `--until rebooted`, and while one of its members waits for a new node. The
cordon sets the protection and the uncordon removes it, each in the same request. This module handles the other cases: a
need that begins or ends under the cordon, a node that stays cordoned after the run's end, and a resumed run.
"""

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.interfaces import Reply, Success, failure_reason
from zktui.core.kube.objects import Node
from zktui.maintenance.model.object_names import SAVED_AUTOSCALER_ANNOTATION
from zktui.maintenance.model.options import TWO_WAITING_CODE, Until
from zktui.maintenance.model.run import JournalKind, NodeRun, NodeStep, Run
from zktui.maintenance.state.effects import AnnotateNode
from zktui.maintenance.state.next_steps import format_protection_removal
from zktui.maintenance.state.node_annotations import build_protection, build_protection_removal
from zktui.maintenance.state.run_state import PauseReason, StepContext, find_node

_DRAINING_STEPS = (NodeStep.ACQUIRE, NodeStep.CORDON, NodeStep.DRAIN, NodeStep.DRAINED)


class ProtectionChange(NamedTuple):
    request: AnnotateNode
    mark: PauseReason
    """Marked as reported when the request is sent, so that it is not tried twice."""


def is_temporary(run: Run) -> bool:
    """Return whether the run may protect a node in a way that must not outlast it."""
    options = run.plan.options
    may_await_new_node = options.until is Until.REPLACED or TWO_WAITING_CODE in options.acknowledged
    return not options.keep_node and (options.protects_nodes or may_await_new_node)


def is_in_effect(run: Run) -> bool:
    """Return whether a node that the run has cordoned has the temporary protection."""
    is_kept = run.plan.options.protects_nodes or any(map(_is_kept_for_member, run.nodes))
    return is_temporary(run) and is_kept and bool(run.cordoned)


def is_needed_at_cordon(ctx: StepContext) -> bool:
    return ctx.run.plan.options.protects_nodes or _is_kept_for_member(ctx.node)


def _is_kept_for_member(node: NodeRun) -> bool:
    return node.step in _DRAINING_STEPS and any(pod.awaits_new_node for pod in node.pods)


def _is_needed(ctx: StepContext, node: NodeRun) -> bool:
    is_work_over = node.work is not None and node.work.outcome is not None
    is_back = node.step.is_finished or node.step.is_releasing or is_work_over
    awaits_reboot = ctx.run.plan.options.protects_nodes and not is_back
    return ctx.state.closing is None and (awaits_reboot or _is_kept_for_member(node))


def find_change(ctx: StepContext) -> ProtectionChange | None:
    """Return the next change of a node's protection that has not been tried yet."""
    tried = ctx.state.pause.reported_reasons
    return next((change for change in _iter_changes(ctx) if change.mark not in tried), None)


def _iter_changes(ctx: StepContext) -> Iterator[ProtectionChange]:
    if not is_temporary(ctx.run):
        return

    listed = {node.name: node for node in ctx.snapshot.nodes.value or ()}
    for node in ctx.run.nodes:
        if not node.cordoned_by_us or _is_uncordon_imminent(ctx, node):
            continue
        observed = find_node(ctx.snapshot, node.name) or listed.get(node.name)
        if observed is None or not ctx.has_own_cordon(observed):
            continue

        is_needed = _is_needed(ctx, node)
        is_protected = SAVED_AUTOSCALER_ANNOTATION in observed.annotations
        # A check that closes for a moment must not end the protection, because each change is tried only once.
        may_be_needed = node.step is NodeStep.DRAIN and ctx.state.closing is None
        if is_needed != is_protected and (is_needed or not may_be_needed):
            patch = build_protection(observed) if is_needed else build_protection_removal(observed)
            mark = PauseReason("protection", f"{node.uid} {is_needed} {ctx.state.closing}", text="")
            yield ProtectionChange(AnnotateNode(observed, patch), mark)


def _is_uncordon_imminent(ctx: StepContext, node: NodeRun) -> bool:
    run = ctx.run
    is_overdue = run.check_wait is not None and run.check_wait.is_overdue
    is_held_up = is_overdue or bool(run.awaiting_node) or ctx.state.closing is not None
    return node.step is NodeStep.UNCORDON and not is_held_up


def send_change(ctx: StepContext, change: ProtectionChange) -> None:
    ctx.mark_reported(change.mark)
    name = change.request.node.name
    if _is_adding(change.request):
        text = f"Protecting {name} from autoscalers"
    else:
        text = f"Ending the protection of {name} from autoscalers"
    ctx.send(change.request, JournalKind.NOTE, text, data={"code": "protection"}, routine=True)


def _is_adding(change: AnnotateNode) -> bool:
    return change.annotations[SAVED_AUTOSCALER_ANNOTATION] is not None


def on_reply(ctx: StepContext, change: AnnotateNode, reply: Reply[Node]) -> None:
    if not isinstance(reply, Success):
        command = format_protection_removal(change.node, command_hints.get_connection_flags())
        state = "An autoscaler may delete it" if _is_adding(change) else f"To end its protection: {command}"
        text = (
            f"Warning: cannot change the autoscaler annotations of {change.node.name}: {failure_reason(reply)}. {state}"
        )
        ctx.note("protection-failed", text)
