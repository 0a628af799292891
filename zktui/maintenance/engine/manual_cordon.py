"""One node cordoned or given back by a key, outside of any run."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

from zktui.core import command_hints
from zktui.core.interfaces import Clock, KubeClient, Rejection, Reply, Success
from zktui.core.kube.objects import Node
from zktui.maintenance.model.errors import CannotBegin
from zktui.maintenance.model.run import LEASE_NAME, Event
from zktui.maintenance.state.journal import Journal
from zktui.maintenance.state.lease import holds
from zktui.maintenance.state.node_annotations import on_uncordon, run_of

T = TypeVar("T")


async def set_cordon(
    cluster: KubeClient, clock: Clock, journal: Journal, node: Node, namespaces: Iterable[str], *, closed: bool
) -> str:
    """What was done, in one sentence. Raises CannotBegin when it was not.

    While somebody moves members of one of these namespaces, a cordon might take the place that one of them needs. To
    give a node back takes nothing from anybody.
    """
    if closed:
        await _nobody_is_at_it(cluster, namespaces)
    found = _value(await cluster.get_node(node.name), f"{node.name} could not be read")
    if found.uid != node.uid:
        raise CannotBegin(f"{node.name} is another node of the same name now. Nothing was changed.")
    if found.unschedulable is closed:
        return f"{node.name} is {'cordoned' if closed else 'open'} already."
    words = f"{'cordon' if closed else 'uncordon'} {node.name}"
    data = {"node": found.name, "uid": found.uid, "unschedulable": closed}
    journal.append(Event(0, clock.timestamp(), words.partition(" ")[0], words, found.name, data=data))
    reply = await cluster.cordon(found, closed, None if closed else on_uncordon(found))
    told = "done" if isinstance(reply, Success) else reply.message if isinstance(reply, Rejection) else reply.error
    journal.append(Event(0, clock.timestamp(), "reply", f"{words}: {told}", found.name))
    if isinstance(reply, Rejection):
        raise CannotBegin(f"{words}: {told}. Nothing was changed.", "Read the node again before you repeat it.")
    if not isinstance(reply, Success):
        raise CannotBegin(f"{words}: no answer ({told}). Whether it was done is not known.", "Read the node again.")
    if closed:
        return f"{node.name} is cordoned: no new pod goes there, and those that run there stay."
    whose = run_of(found)
    return f"{node.name} is open again{f', which maintenance {whose} had cordoned' if whose else ''}."


async def _nobody_is_at_it(cluster: KubeClient, namespaces: Iterable[str]) -> None:
    for namespace in sorted(set(namespaces)):
        reply = await cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Rejection) and reply.code == 404:
            continue
        lease = _value(reply, f"Whether a maintenance is under way in {namespace} is not known")
        if busy := holds(lease):
            raise CannotBegin(
                f"{busy}. Nothing was changed.", f"Wait for its end, or look: {command_hints.format_zktui('where')}"
            )


def _value(reply: Reply[T], what: str) -> T:
    if isinstance(reply, Success):
        return reply.value
    why = reply.message if isinstance(reply, Rejection) else reply.error
    raise CannotBegin(f"{what}: {why}. Nothing was changed.", "Try again.")
