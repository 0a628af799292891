"""The protection from autoscalers that `--until rebooted` implies, which lasts only while the node has to come back.

The cordon sets it and the uncordon removes it, each in the same request. This module handles the other cases: a node
that stays cordoned after its reboot or after the run's end, and a resumed run that needs the protection again.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.interfaces import Reply, Success, failure_reason
from zktui.core.kube.objects import Node
from zktui.maintenance.model.object_names import SAVED_AUTOSCALER_ANNOTATION
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import JournalKind, NodeRun, NodeStep
from zktui.maintenance.state.effects import AnnotateNode
from zktui.maintenance.state.next_steps import format_protection_removal
from zktui.maintenance.state.node_annotations import build_protection, build_protection_removal
from zktui.maintenance.state.run_state import PauseReason, StepContext, find_node


class ProtectionChange(NamedTuple):
    request: AnnotateNode
    mark: PauseReason
    """Marked as reported when the request is sent, so that it is not tried twice."""


def is_temporary(options: Options) -> bool:
    return options.protects_nodes and not options.keep_node


def _is_needed(ctx: StepContext, node: NodeRun) -> bool:
    is_work_over = node.work is not None and node.work.outcome is not None
    is_back = node.step.is_finished or node.step.is_releasing or is_work_over
    return is_temporary(ctx.run.plan.options) and ctx.state.closing is None and not is_back


def find_change(ctx: StepContext) -> ProtectionChange | None:
    """Return the next change of a node's protection that has not been tried yet."""
    tried = ctx.state.pause.reported_reasons
    return next((change for change in _iter_changes(ctx) if change.mark not in tried), None)


def _iter_changes(ctx: StepContext) -> Iterator[ProtectionChange]:
    options = ctx.run.plan.options
    if options.keep_node or options.until is None:  # a resume can change "rebooted" to "replaced"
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
        if is_needed != is_protected:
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
