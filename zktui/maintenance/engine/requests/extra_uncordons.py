"""Uncordons nodes other than the current one: those that the user names, and those whose turn was postponed."""

from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.state.effects import CordonNode
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.node_annotations import build_uncordon_annotations
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.journal.event import JournalKind


def add(ctx: StepContext, name: str, *, is_confirmed: bool = False) -> None:
    """Queue the node. With `is_confirmed`, its cordon is lifted even if it is someone else's."""
    remove(ctx, name)
    ctx.update_requests(extra_uncordons=(*ctx.state.requests.extra_uncordons, name))
    if is_confirmed:
        ctx.update_requests(confirmed_uncordons=ctx.state.requests.confirmed_uncordons | {name})


def remove(ctx: StepContext, name: str) -> None:
    requests = ctx.state.requests
    others = tuple(other for other in requests.extra_uncordons if other != name)
    ctx.update_requests(extra_uncordons=others, confirmed_uncordons=requests.confirmed_uncordons - {name})


def advance(ctx: StepContext, *, has_leases: bool) -> bool:
    """Uncordon the first queued node. Return True while the run must wait, which it does not for an unreadable node."""
    if ctx.run.node is not None:
        remove(ctx, ctx.node.name)  # Its turn has come, so its own steps decide on the cordon.
    if not ctx.state.requests.extra_uncordons or not has_leases:
        return False

    name = ctx.state.requests.extra_uncordons[0]
    read = ctx.snapshot.target_nodes.get(name)
    if read is None:
        return True  # the next snapshot reads it
    if read.has_failed:
        return False

    node = read.value
    if node is not None and node.unschedulable:
        is_planned_node = any(planned.uid == node.uid for planned in ctx.run.nodes)
        if name in ctx.state.requests.confirmed_uncordons or (is_planned_node and ctx.has_own_cordon(node)):
            is_due = ctx.now >= ctx.state.cordon.retry_at
            if is_due and lease_renewal.announce_intent(ctx, IntentVerb.UNCORDON, name):
                change = CordonNode(node, unschedulable=False, annotations=build_uncordon_annotations(node))
                ctx.send(change, JournalKind.UNCORDON, f"Uncordoning {name}")
            return True
        ctx.note("cordon-kept", f"{name} stays cordoned: its cordon is now someone else's")

    remove(ctx, name)  # A confirmation must not pass to a new node of the same name either.
    return bool(ctx.state.requests.extra_uncordons)
