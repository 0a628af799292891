"""Cordoning of nodes ahead of their turn, and resolution of cordon requests that got no response."""

from __future__ import annotations

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Node
from zktui.maintenance.engine import lease_renewal
from zktui.maintenance.model.run import JournalKind, NodeRun, NodeStep
from zktui.maintenance.state.effects import CordonNode
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.maintenance.state.node_annotations import build_cordon_annotations, get_cordon_run_id, get_unproven_run_id
from zktui.maintenance.state.run_state import StepContext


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


def cordon_ahead(ctx: StepContext) -> bool:
    """Cordon the nodes that the plan wants cordoned before the current one. Return True while any is unresolved.

    The drain does not depend on this. A node that was deleted, replaced or cordoned by others is left as it is.
    """
    for name in _list_planned_cordons(ctx):
        later_node = next((node for node in ctx.run.nodes if node.name == name), None)
        if later_node is None or later_node.step is not NodeStep.PENDING or name in ctx.state.cordon.ahead_done:
            continue
        if not ctx.snapshot.nodes.is_fresh(ctx.now):
            reason = ctx.snapshot.nodes.reason or "node data is stale"
            ctx.set_message(f"Waiting to cordon {name} early: {reason}")
            return True

        listed = ctx.snapshot.nodes.value or ()
        observed = next((node for node in listed if node.name == name and node.uid == later_node.uid), None)
        if observed is None:
            _mark_done(ctx, name, f"{name} no longer exists; early cordon skipped")
        elif observed.unschedulable:
            resolve_unconfirmed_cordon(ctx, observed)
            _mark_done(ctx, name)
        else:
            _send_cordon(ctx, observed)
            return True
    return False


def _list_planned_cordons(ctx: StepContext) -> tuple[str, ...]:
    if not ctx.run.plan.options.cordon_ahead:
        return ()
    return next((plan.cordon_ahead for plan in ctx.run.plan.nodes if plan.name == ctx.node.name), ())


def _mark_done(ctx: StepContext, name: str, text: str = "") -> None:
    ctx.update_cordon(ahead_done=ctx.state.cordon.ahead_done | {name})
    if text:
        ctx.note("early-cordon-skipped", text)


def _send_cordon(ctx: StepContext, observed: Node) -> None:
    if ctx.now < ctx.state.cordon.retry_at or not lease_renewal.announce_intent(ctx, IntentVerb.CORDON, observed.name):
        return

    ctx.set_message(f"Cordoning {observed.name} early")
    patch = build_cordon_annotations(observed, ctx.run.id, keep_node=ctx.run.plan.options.protects_nodes)
    change = CordonNode(observed, unschedulable=True, annotations=patch)
    ctx.send(change, JournalKind.CORDON, f"Cordoning {observed.name} early, so that no member moves twice")


def track_other_cordons(ctx: StepContext) -> None:
    """Disown the early cordons, and those left on request, that someone else has removed or replaced."""
    if not ctx.snapshot.nodes.is_fresh(ctx.now):
        return

    by_name = {node.name: node for node in ctx.snapshot.nodes.value or ()}
    for node in ctx.run.nodes:
        observed = by_name.get(node.name)
        is_cordoned = observed is not None and observed.unschedulable
        is_confirmed = node.name in ctx.state.cordon.ahead_done or node.step.is_finished
        if node is not ctx.run.node and node.cordoned_by_us and is_confirmed:
            _check_other_cordon(ctx, node, observed)
        elif node.has_unknown_cordon and not is_cordoned:
            ctx.update_named_node(node.name, has_unknown_cordon=False)


def _check_other_cordon(ctx: StepContext, node: NodeRun, observed: Node | None) -> None:
    if observed is None or observed.uid != node.uid:
        ctx.update_named_node(node.name, cordoned_by_us=False)
        ctx.note("early-cordon-node-deleted", f"{node.name} was deleted while it was cordoned; nothing to uncordon")
    elif not ctx.has_own_cordon(observed):
        state = "It now has their cordon" if observed.unschedulable else "It stays schedulable for now"
        disown_cordon(ctx, observed, "early-cordon-removed", f"{node.name} was uncordoned by someone else. {state}")
