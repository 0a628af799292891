"""The protection from autoscalers of the nodes that a run has cordoned.

The cordon sets the protection and the uncordon removes it, each in the same request. This module handles the other
cases: a need that begins or ends under the cordon, a resumed run, and the nodes that a run leaves behind. Those stay
protected only if a member is bound to them, or with --keep-node.
"""

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.interfaces import Reply, Success, failure_reason
from zktui.core.kube.objects import Node
from zktui.maintenance.model.run import NodeRun, NodeStep, Run
from zktui.maintenance.rules.bound_members import bound_member_reason
from zktui.maintenance.state.effects import AnnotateNode
from zktui.maintenance.state.node_annotations import build_protection, build_protection_removal, find_restored_values
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.object_names import RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION
from zktui.safety.model.pause_reason import PauseReason

_DRAINING_STEPS = (NodeStep.ACQUIRE, NodeStep.CORDON, NodeStep.DRAIN, NodeStep.DRAINED)


class ProtectionChange(NamedTuple):
    request: AnnotateNode
    mark: PauseReason
    """Marked as reported when the request is sent, so that it is not tried twice."""


def is_needed_at_cordon(ctx: StepContext) -> bool:
    return _is_needed_during_run(ctx, ctx.node)


def _is_needed_during_run(ctx: StepContext, node: NodeRun) -> bool:
    """Whatever the options say, a member that waits for a new node must be able to return to its old one."""
    is_awaiting_new_node = node.step in _DRAINING_STEPS and any(pod.awaits_new_node for pod in node.pods)
    return ctx.run.plan.options.protects_nodes or is_awaiting_new_node


def _is_needed_after_run(ctx: StepContext, node: NodeRun, observed: Node) -> bool:
    options = ctx.run.plan.options
    if not observed.unschedulable or not options.protects_nodes:
        return False
    return options.keep_node is True or bound_member_reason(ctx, node, observed) is not None


def has_nodes_to_settle(run: Run) -> bool:
    """Return whether a closing run has to decide on the protection of any node."""
    is_any_protected = any(node.protection is not None for node in run.nodes)
    return is_any_protected or (run.plan.options.protects_nodes and bool(run.cordoned))


def track_protection(ctx: StepContext) -> None:
    """Record which nodes the snapshot shows with this run's protection."""
    for node in ctx.run.nodes:
        if node.protection is None and not node.cordoned_by_us and node is not ctx.run.node:
            continue
        if (observed := _find_observed(ctx, node)) is not None:
            record_protection(ctx, observed)
        elif node.protection is not None and _is_deleted(ctx, node):
            ctx.update_named_node(node.name, protection=None)


def record_protection(ctx: StepContext, observed: Node) -> None:
    """Record the protection of a node that was just read or changed."""
    is_own = observed.annotations.get(RUN_ANNOTATION) == ctx.run.id
    protection = find_restored_values(observed) if is_own else None
    if any(node.uid == observed.uid and node.protection != protection for node in ctx.run.nodes):
        ctx.update_named_node(observed.name, protection=protection)


def _find_observed(ctx: StepContext, node: NodeRun) -> Node | None:
    observed = ctx.snapshot.find_any_node(node.name).value
    return observed if observed is not None and observed.uid == node.uid else None


def _is_deleted(ctx: StepContext, node: NodeRun) -> bool:
    """Return whether a node that the snapshot lacks is known not to exist."""
    own_read = ctx.snapshot.target_nodes.get(node.name)
    return ctx.snapshot.nodes.value is not None or (own_read is not None and not own_read.has_failed)


def find_change(ctx: StepContext) -> ProtectionChange | None:
    """Return the next change of a node's protection that has not been tried yet."""
    tried = ctx.state.pause.reported_reasons
    return next((change for change in _iter_changes(ctx) if change.mark not in tried), None)


def _iter_changes(ctx: StepContext) -> Iterator[ProtectionChange]:
    for node, observed in _iter_marked_nodes(ctx):
        is_needed = _decide(ctx, node, observed)
        is_protected = SAVED_AUTOSCALER_ANNOTATION in observed.annotations
        if is_needed is not None and is_needed != is_protected:
            patch = build_protection(observed) if is_needed else build_protection_removal(observed)
            mark = PauseReason("protection", f"{node.uid} {is_needed} {ctx.state.closing}", text="")
            yield ProtectionChange(AnnotateNode(observed, patch), mark)


def _iter_marked_nodes(ctx: StepContext) -> Iterator[tuple[NodeRun, Node]]:
    """Yield the nodes that have the run's cordon or its protection, which outlasts `kubectl uncordon`."""
    for node in ctx.run.nodes:
        if not node.cordoned_by_us and node.protection is None:
            continue
        observed = _find_observed(ctx, node)
        if observed is not None and (node.protection is not None or ctx.has_own_cordon(observed)):
            yield node, observed


def _decide(ctx: StepContext, node: NodeRun, observed: Node) -> bool | None:
    """Return whether the node must be protected, or None if it can stay as it is for now."""
    if ctx.state.closing is not None:
        return _is_needed_after_run(ctx, node, observed)

    is_own_cordon = node.cordoned_by_us and ctx.has_own_cordon(observed)
    if not is_own_cordon or node.step.is_finished or _is_uncordon_imminent(ctx, node):
        return None
    if _is_needed_during_run(ctx, node):
        return True
    # A check that closes for a moment must not end the protection, because each change is tried only once.
    return None if node.step is NodeStep.DRAIN else False


def _is_uncordon_imminent(ctx: StepContext, node: NodeRun) -> bool:
    run = ctx.run
    is_overdue = run.check_wait is not None and run.check_wait.is_overdue
    return node.step is NodeStep.UNCORDON and not is_overdue and not run.awaiting_node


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
        state = "An autoscaler may delete it" if _is_adding(change) else "It stays protected"
        text = (
            f"Warning: cannot change the autoscaler annotations of {change.node.name}: {failure_reason(reply)}. {state}"
        )
        ctx.note("protection-failed", text)


def explain_kept_nodes(ctx: StepContext) -> None:
    """Say once why a closing run leaves a node protected, unless the user asked for that."""
    options = ctx.run.plan.options
    if options.keep_node is not None or not options.protects_nodes:
        return

    for node, observed in _iter_marked_nodes(ctx):
        is_kept = node.protection is not None and observed.unschedulable
        reason = bound_member_reason(ctx, node, observed) if is_kept else None
        if reason is not None and ctx.mark_reported(PauseReason("protection-kept", node.uid, text="")):
            text = f"{node.name} stays protected from autoscalers, because {reason}"
            ctx.record(JournalKind.NOTE, text, data={"code": "protection-kept"}, node=node.name)
