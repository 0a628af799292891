"""Cordoning or uncordoning of one node on a key press, outside a run."""

from collections.abc import Iterable

from zktui.core.advice import command_hints
from zktui.core.interfaces import Clock, KubeClient, Rejection, Reply, Success
from zktui.core.kube.objects import Node
from zktui.maintenance.state.node_annotations import build_uncordon_annotations, get_cordon_run_id, may_have_run_cordon
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import Journal
from zktui.safety.lease.holder import describe_holder
from zktui.safety.model.errors import LeaseHeldError, RunStartError
from zktui.safety.model.object_names import LEASE_NAME


async def set_cordon(
    cluster: KubeClient,
    clock: Clock,
    journal: Journal,
    node: Node,
    namespaces: Iterable[str],
    *,
    unschedulable: bool,
    only_run_id: str = "",
) -> str:
    """Cordon or uncordon the node, and return a one-sentence summary. Raise `RunStartError` on failure.

    A cordon is rejected while anyone moves members of these namespaces, because it might remove capacity that a member
    needs. An uncordon removes no capacity, so it is always allowed. `only_run_id` limits it to that run's cordon.
    """
    if unschedulable:
        await _require_leases_free(cluster, namespaces)

    current = _unwrap(await cluster.get_node(node.name), f"Cannot read {node.name}")
    if current.uid != node.uid:
        raise RunStartError(f"{node.name} was replaced by a new node with the same name. Nothing was changed.")
    if current.unschedulable is unschedulable:
        state = "cordoned" if unschedulable else "schedulable"
        return f"{node.name} is already {state}."
    if only_run_id and not may_have_run_cordon(current, only_run_id):
        raise RunStartError(f"{node.name} has been cordoned by someone else. Nothing was changed.")

    await _send_cordon(cluster, clock, journal, current, unschedulable=unschedulable)
    if unschedulable:
        return f"{node.name} cordoned. Its running pods are not affected."
    if run_id := get_cordon_run_id(current):
        return f"{node.name} uncordoned. It was cordoned by run {run_id}."
    return f"{node.name} uncordoned."


async def _send_cordon(cluster: KubeClient, clock: Clock, journal: Journal, node: Node, *, unschedulable: bool) -> None:
    """Journal the request, send it, and journal its reply. Raise `RunStartError` unless it succeeds."""
    kind = JournalKind.CORDON if unschedulable else JournalKind.UNCORDON
    text = f"Cordoning {node.name}" if unschedulable else f"Uncordoning {node.name}"
    data = {"node": node.name, "uid": node.uid, "unschedulable": unschedulable}
    journal.append(JournalEvent(seq=0, timestamp=clock.timestamp(), kind=kind, text=text, node=node.name, data=data))

    # A cordon also removes an earlier run's id, with which it would look like that run's.
    reply = await cluster.cordon(node, unschedulable, build_uncordon_annotations(node))
    result = describe_cordon_reply(node.name, reply, unschedulable=unschedulable)
    journal.append(
        JournalEvent(seq=0, timestamp=clock.timestamp(), kind=JournalKind.REPLY, text=result, node=node.name)
    )

    if isinstance(reply, Rejection):
        raise RunStartError(f"{result}. Nothing was changed.", "Check the node, then try again.")
    if not isinstance(reply, Success):
        raise RunStartError(f"{result}. The request may have been applied.", "Check the node before you try again.")


def describe_cordon_reply(node: str, reply: Reply[Node], *, unschedulable: bool) -> str:
    """Describe the reply to a cordon or an uncordon in one line."""
    verb = "cordon" if unschedulable else "uncordon"
    if isinstance(reply, Success):
        return f"{node} {verb}ed"
    if isinstance(reply, Rejection):
        return f"Cannot {verb} {node}: {reply.message} (HTTP {reply.code})"
    return f"No response to the {verb} of {node} ({reply.error})"


async def _require_leases_free(cluster: KubeClient, namespaces: Iterable[str]) -> None:
    for namespace in sorted(set(namespaces)):
        reply = await cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Rejection) and reply.code == 404:
            continue
        lease = _unwrap(reply, f"Cannot check for another maintenance in {namespace}")
        if held_by := describe_holder(lease):
            raise LeaseHeldError(
                f"{held_by}. Nothing was changed.",
                f"Wait for that operation to finish. For details: {command_hints.format_zktui('where')}",
            )


def _unwrap[T](reply: Reply[T], failure_message: str) -> T:
    if isinstance(reply, Success):
        return reply.value
    reason = reply.message if isinstance(reply, Rejection) else reply.error
    raise RunStartError(f"{failure_message}: {reason}. Nothing was changed.", "Try again.")
