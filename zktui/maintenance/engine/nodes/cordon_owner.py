"""Tracks which cordons are the run's own."""

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Node
from zktui.maintenance.model.run import NodeRun
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.maintenance.state.node_annotations import get_cordon_run_id, get_unproven_run_id
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.model.object_names import RUN_ANNOTATION


def resolve_unconfirmed_cordon(ctx: StepContext, observed: Node) -> None:
    """Decide whose cordon is on a node after a request got no response, by the run id in its annotation."""
    if observed.name not in ctx.state.cordon.unconfirmed or not observed.unschedulable:
        return
    ctx.update_cordon(unconfirmed=ctx.state.cordon.unconfirmed - {observed.name})
    is_own = get_cordon_run_id(observed) == ctx.run.id
    if is_own:
        ctx.update_named_node(observed.name, cordoned_by_us=True)
        ctx.note("own-cordon-confirmed", f"{observed.name} was cordoned by this run (the reply was lost)")
    else:
        disown_cordon(ctx, observed, "foreign-cordon-confirmed", f"{observed.name} was cordoned by someone else")


def disown_cordon(ctx: StepContext, observed: Node, code: str, text: str) -> None:
    """Stop counting the node's cordon as this run's. The note applies unless its owner is merely unknown."""
    ctx.update_named_node(observed.name, cordoned_by_us=False)
    if get_unproven_run_id(observed) == ctx.run.id:
        ctx.update_named_node(observed.name, has_unknown_cordon=True)
        note_unknown_cordon(ctx, observed.name)
    else:
        ctx.note(code, text)


def note_unknown_cordon(ctx: StepContext, name: str) -> None:
    text = f"The owner of the cordon of {name} is unknown, because the API server has merged its managedFields"
    advice = f"Uncordon it {UNCORDON_CONDITION}: {command_hints.format_kubectl('uncordon', name)}"
    ctx.note("cordon-owner-unknown", f"Warning: {text}. The run leaves that cordon in place. {advice}")


def track_other_cordons(ctx: StepContext) -> None:
    """Disown the cordons of nodes other than the current one that someone else has removed or replaced."""
    if not ctx.snapshot.nodes.is_fresh(ctx.now):
        return

    by_name = {node.name: node for node in ctx.snapshot.nodes.value or ()}
    for node in ctx.run.nodes:
        observed = by_name.get(node.name)
        is_cordoned = observed is not None and observed.unschedulable
        is_confirmed = node.name not in ctx.state.cordon.unconfirmed or node.step.is_finished
        if node is not ctx.run.node and node.cordoned_by_us and is_confirmed:
            _check_other_cordon(ctx, node, observed)
        elif node.has_unknown_cordon and not is_cordoned:
            ctx.update_named_node(node.name, has_unknown_cordon=False)


def _check_other_cordon(ctx: StepContext, node: NodeRun, observed: Node | None) -> None:
    if observed is None or observed.uid != node.uid:
        ctx.update_named_node(node.name, cordoned_by_us=False)
        ctx.note("cordoned-node-deleted", f"{node.name} was deleted while it was cordoned; nothing to uncordon")
    elif ctx.state.cordon.attempts and not observed.unschedulable and RUN_ANNOTATION not in observed.annotations:
        ctx.update_named_node(node.name, cordoned_by_us=False)
        ctx.note("uncordon-confirmed", f"{node.name} was uncordoned by this run (the reply was lost)")
    elif not ctx.has_own_cordon(observed):
        state = "It now has their cordon" if observed.unschedulable else "It stays schedulable for now"
        disown_cordon(ctx, observed, "other-cordon-removed", f"{node.name} was uncordoned by someone else. {state}")
