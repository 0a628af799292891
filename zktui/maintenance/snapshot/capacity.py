"""Looking for room: which pods of other nodes are read to tell where a member can land.

Most of a large cluster's pods say nothing about that. Nodes that rule themselves out are not looked at; of the others a
few at a time, until there is room for all who leave. Only a review that finds none reads all pods, in one list.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, islice

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.interfaces import KubeClient
from zktui.core.kube.objects import Pod
from zktui.maintenance.snapshot.cluster_snapshot import Ask, Facts, Pods, Reading, reading_of
from zktui.maintenance.snapshot.node_filters import attachable
from zktui.maintenance.snapshot.placement import candidates, landing
from zktui.maintenance.snapshot.pod_affinity import wanted_lists
from zktui.maintenance.snapshot.scheduling_state import terrain_of

AT_ONCE = 24
"""Nodes whose pods are read together, each by a question of its own."""
BATCHES = 3
"""How often a gate asks for as many more: its evidence is good for 2 s."""


class Rooms(Struct, frozen=True):
    """What is looked for."""

    cluster: KubeClient
    leaving: Mapping[str, Sequence[Pod]]
    """Members that go, by the node at work."""
    begun: Mapping[str, asyncio.Task[Reading[Pods]]]
    """Readings of nodes' pods that are under way."""
    hopeful: Sequence[str] = ()
    everywhere: bool = False


async def look_for_room(rooms: Rooms, facts: Facts) -> Facts:
    """The facts with the pods, by node and by label, and the attach limits that decide where members land."""
    facts = await _beside(rooms, facts)
    names = _promising(rooms, facts)
    batches = 0
    while more := tuple(islice(names, AT_ONCE)):
        batches += 1
        if batches > 1 and rooms.everywhere:
            return await _everywhere(rooms, facts)
        read = await asyncio.gather(*(_pods_on(rooms, name) for name in more))
        facts = replace(facts, on_node={**facts.on_node, **dict(zip(more, read, strict=True))})
        if batches == BATCHES or _enough(rooms, facts):
            break
    return facts


async def _beside(rooms: Rooms, facts: Facts) -> Facts:
    """Pods that the members' own rules are about, and how many volumes nodes can attach; each only where it matters."""
    asks: set[Ask] = set()
    attach = False
    for drained, pods in rooms.leaving.items():
        terrain = terrain_of(facts, drained=drained)
        asks.update(ask for pod in pods for ask in wanted_lists(pod, terrain))
        attach = attach or any(attachable(pod, terrain) for pod in pods)
    async with asyncio.TaskGroup() as group:
        limits = group.create_task(rooms.cluster.list_attach_limits()) if attach else None
        found = {ask: group.create_task(_labelled(rooms.cluster, ask)) for ask in asks - facts.labelled.keys()}
    if limits is not None:
        facts = replace(facts, attach=reading_of(limits.result(), "CSINodes"))
    return replace(facts, labelled={**facts.labelled, **{ask: task.result() for ask, task in found.items()}})


async def _labelled(cluster: KubeClient, ask: Ask) -> Reading[Pods]:
    namespace, selector = ask
    where = f"in {namespace}" if namespace else "of all namespaces"
    return reading_of(await cluster.list_pods(namespace, str(selector)), f"pods with {selector} {where}")


async def _pods_on(rooms: Rooms, name: str) -> Reading[Pods]:
    if name in rooms.begun:
        return await rooms.begun[name]
    return reading_of(await rooms.cluster.list_pods_on_node(name), f"pods on {name}")


def _promising(rooms: Rooms, facts: Facts) -> Iterator[str]:
    """Nodes that may take a member by all but room, and whose pods are not read yet; the hopeful ones first."""
    fit = (candidates(pods, terrain_of(facts, drained=drained)) for drained, pods in rooms.leaving.items() if pods)
    seen = set(facts.on_node)
    hopeful = [name for name in rooms.hopeful if name not in seen]
    for name in chain(hopeful, chain.from_iterable(fit)):
        if name not in seen:
            seen.add(name)
            yield name


def _enough(rooms: Rooms, facts: Facts) -> bool:
    """Each member that leaves has a place for itself on nodes that stay."""
    going = sum(map(len, rooms.leaving.values()))
    for drained, pods in rooms.leaving.items():
        terrain = terrain_of(facts, drained=drained)
        if any(len(set(landing(pod, terrain).nodes) - rooms.leaving.keys()) < going for pod in pods):
            return False
    return True


async def _everywhere(rooms: Rooms, facts: Facts) -> Facts:
    """All pods in one paged list, sorted by their node."""
    listed = reading_of(await rooms.cluster.list_pods(""), "pods of all namespaces")
    unread = [node.name for node in facts.nodes.value or () if node.name not in facts.on_node]
    if listed.value is None:
        return replace(facts, on_node={**dict.fromkeys(unread, listed), **facts.on_node})
    by_node: dict[str, list[Pod]] = {name: [] for name in unread}
    for pod in listed.value:
        if pod.node in by_node:
            by_node[pod.node].append(pod)
    found = {name: Reading(listed.at, tuple(pods), "") for name, pods in by_node.items()}
    return replace(facts, on_node={**found, **facts.on_node})
