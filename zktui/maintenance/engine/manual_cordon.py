"""Cordoning or uncordoning of one node on a key press, outside a run."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

from zktui.core import command_hints
from zktui.core.interfaces import Clock, KubeClient, Rejection, Reply, Success
from zktui.core.kube.objects import Node
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import LEASE_NAME, JournalEvent
from zktui.maintenance.state.journal import Journal
from zktui.maintenance.state.lease import describe_holder
from zktui.maintenance.state.node_annotations import build_uncordon_annotations, get_cordon_run_id

T = TypeVar("T")


async def set_cordon(
    cluster: KubeClient, clock: Clock, journal: Journal, node: Node, namespaces: Iterable[str], *, unschedulable: bool
) -> str:
    """Cordon or uncordon the node, and return a one-sentence summary. Raise `RunStartError` on failure.

    A cordon is rejected while anyone moves members of these namespaces, because it might remove capacity that a member
    needs. An uncordon removes no capacity, so it is always allowed.
    """
    if unschedulable:
        await _require_leases_free(cluster, namespaces)
    current = _unwrap(await cluster.get_node(node.name), f"{node.name} could not be read")
    if current.uid != node.uid:
        raise RunStartError(f"{node.name} is another node of the same name now. Nothing was changed.")
    if current.unschedulable is unschedulable:
        return f"{node.name} is {'cordoned' if unschedulable else 'open'} already."
    description = f"{'cordon' if unschedulable else 'uncordon'} {node.name}"
    data = {"node": current.name, "uid": current.uid, "unschedulable": unschedulable}
    kind = description.partition(" ")[0]
    journal.append(JournalEvent(0, clock.timestamp(), kind, description, current.name, data=data))
    reply = await cluster.cordon(current, unschedulable, None if unschedulable else build_uncordon_annotations(current))
    result = "done" if isinstance(reply, Success) else reply.message if isinstance(reply, Rejection) else reply.error
    journal.append(JournalEvent(0, clock.timestamp(), "reply", f"{description}: {result}", current.name))
    if isinstance(reply, Rejection):
        raise RunStartError(
            f"{description}: {result}. Nothing was changed.", "Read the node again before you repeat it."
        )
    if not isinstance(reply, Success):
        raise RunStartError(
            f"{description}: no answer ({result}). Whether it was done is not known.", "Read the node again."
        )
    if unschedulable:
        return f"{node.name} is cordoned: no new pod goes there, and those that run there stay."
    run_id = get_cordon_run_id(current)
    return f"{node.name} is open again{f', which maintenance {run_id} had cordoned' if run_id else ''}."


async def _require_leases_free(cluster: KubeClient, namespaces: Iterable[str]) -> None:
    for namespace in sorted(set(namespaces)):
        reply = await cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Rejection) and reply.code == 404:
            continue
        lease = _unwrap(reply, f"Whether a maintenance is under way in {namespace} is not known")
        if held_by := describe_holder(lease):
            raise RunStartError(
                f"{held_by}. Nothing was changed.", f"Wait for its end, or look: {command_hints.format_zktui('where')}"
            )


def _unwrap(reply: Reply[T], failure_message: str) -> T:
    if isinstance(reply, Success):
        return reply.value
    reason = reply.message if isinstance(reply, Rejection) else reply.error
    raise RunStartError(f"{failure_message}: {reason}. Nothing was changed.", "Try again.")
