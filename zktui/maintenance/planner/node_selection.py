"""Which nodes a maintenance is about: by label, or those that carry an ensemble, at its beginning or in its course."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from zktui.core import command_hints
from zktui.core.cache.store import natural_sort_key
from zktui.core.interfaces import Clock, KubeClient, MemberClient, Success, failure_reason
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import NoNodes
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.collect import pods_of, survey
from zktui.maintenance.snapshot.placement import landing, unfit_nodes
from zktui.maintenance.snapshot.scheduling_state import terrain_of
from zktui.maintenance.snapshot.scope import Scope


async def choose_nodes(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    ensembles: Iterable[Ensemble],
    selector: str,
    *,
    ensemble_nodes: bool,
) -> tuple[str, ...]:
    """The union of both, by name, as read now. Raises NoNodes when there is none, or when it is not known.

    `selector` is in kubectl's grammar; empty chooses none.
    """
    known = tuple(ensembles)
    found: set[str] = set()
    if selector:
        found |= await _labelled(cluster, selector)
    if ensemble_nodes:
        carrying = frozenset(await _carrying(cluster, known))
        facts = await survey(cluster, members, clock, Scope(known, tuple(carrying), decide=True))
        if facts.nodes.value is None:
            # An empty node that will have to take a member would be left out unseen.
            raise NoNodes(f"Which nodes have to take a member is not known: {facts.nodes.why}.", "Name the nodes.")
        found |= carrying | _to_carry(facts, known, carrying)
    return tuple(sorted(found, key=natural_sort_key))


def _to_carry(facts: Facts, ensembles: Iterable[Ensemble], carrying: frozenset[str]) -> set[str]:
    """Nodes that have to take a member once those that carry one now are drained: no other node can.

    Left out of the maintenance such a node would carry a member after it, and have had none itself. Where a member has
    a choice of nodes, which of them the scheduler takes is not known, and none of them is meant: that the ensemble
    could run somewhere is no reason to take that node down.
    """
    found: set[str] = set()
    for pod in (p for e in ensembles for p in facts.members_pods(e)):
        if pod.node in carrying and not pod.is_finished:
            found |= _only_place(pod, facts, carrying)
    return found


def _only_place(pod: Pod, facts: Facts, carrying: frozenset[str]) -> set[str]:
    terrain = terrain_of(facts, drained=pod.node)
    others = terrain.nodes.keys() - unfit_nodes(pod, terrain) - carrying
    return others & set(landing(pod, terrain).nodes) if len(others) == 1 else set()


async def _labelled(cluster: KubeClient, selector: str) -> set[str]:
    try:
        wanted = parse_selector(selector)
    except ValueError as error:
        raise NoNodes(
            f"--selector: {error}.", f"See {command_hints.format_kubectl('get', 'nodes', '--show-labels')}"
        ) from error
    reply = await cluster.list_nodes()
    if not isinstance(reply, Success):
        raise NoNodes(f"The nodes can't be read: {failure_reason(reply)}.")
    found = {node.name for node in reply.value if wanted.matches(node.labels)}
    if not found:
        raise NoNodes(
            f"No node has the labels {selector}.",
            f"See {command_hints.format_kubectl('get', 'nodes', '--show-labels')}",
        )
    return found


async def _carrying(cluster: KubeClient, ensembles: tuple[Ensemble, ...]) -> set[str]:
    readings = await asyncio.gather(*(pods_of(cluster, ensemble) for ensemble in ensembles))
    found: set[str] = set()
    for ensemble, reading in zip(ensembles, readings, strict=True):
        if reading.value is None:
            raise NoNodes(f"The pods of {ensemble.namespace}/{ensemble.name} are not known: {reading.why}.")
        found |= {pod.node for pod in reading.value if ensemble.owns(pod) and pod.node and not pod.is_finished}
    if not found:
        raise NoNodes("No node carries a member of the ensemble.", f"See {command_hints.format_zktui('status')}")
    return found
