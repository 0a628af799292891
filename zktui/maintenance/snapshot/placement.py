"""Which nodes can take a pod: the scheduler's required rules, applied to what was read.

Source: the filters of kube-scheduler's default profile as of 1.31 and later. Preferences are left out: they choose
among these nodes and never add one. What is unknown counts as no, save for one thing that is told beside the nodes: how
many volumes they can still attach, where CSINodes can't be read.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from zktui.core.kube.objects import Node, Pod
from zktui.maintenance.model.run import Landing
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.node_filters import attachable, no_room, selected, state, stored, taints
from zktui.maintenance.snapshot.pod_affinity import Company, company_of
from zktui.maintenance.snapshot.scheduling_state import Terrain, terrain_of


def landing(pod: Pod, terrain: Terrain) -> Landing:
    """Where the pod's successor can go. The pod itself takes no room: it will be gone."""
    fits: list[str] = []
    why: list[tuple[str, str]] = []
    company, there = company_of(pod, terrain), terrain.by_node()
    for node in terrain.nodes.values():
        reason = _unfit(company, node, terrain) or no_room(pod, node, there.get(node.name, ()), terrain)
        reason = reason or company.gap(node)
        if reason:
            why.append((node.name, reason))
        else:
            fits.append(node.name)
    homes = [n.name for n in terrain.nodes.values() if not stored(pod, n, terrain)]
    tied = bool(terrain.drained) and homes == [terrain.drained]
    return Landing(tuple(fits), tuple(why), tied, _unsure(pod, terrain) if fits else "")


def _unsure(pod: Pod, terrain: Terrain) -> str:
    if terrain.limits is not None or not attachable(pod, terrain):
        return ""
    return f"how many volumes a node can still attach is not known ({terrain.limits_why})"


def candidates(pods: Iterable[Pod], terrain: Terrain) -> Iterator[str]:
    """Nodes that may take one of the pods by all rules but room: whose own pods are worth reading."""
    company = [company_of(pod, terrain) for pod in pods]
    return (n.name for n in terrain.nodes.values() if any(not _unfit(each, n, terrain) for each in company))


def unfit_nodes(pod: Pod, terrain: Terrain) -> frozenset[str]:
    """Nodes that can't take the pod however empty they are."""
    company = company_of(pod, terrain)
    return frozenset(node.name for node in terrain.nodes.values() if _unfit(company, node, terrain))


def openings(pod: Pod, facts: Facts) -> tuple[str, ...]:
    """Cordoned nodes on which a pod that waits could run if that one node were uncordoned."""
    found: list[str] = []
    for node in facts.nodes.value or ():
        if node.unschedulable:
            terrain = terrain_of(facts, uncordoned=frozenset({node.name}))
            if not _unfit(company_of(pod, terrain), node, terrain):
                found.append(node.name)
    return tuple(found)


def _unfit(company: Company, node: Node, terrain: Terrain) -> str:
    """Why the node can't take the pod however empty it is; empty when it can."""
    pod = company.pod
    return (
        state(pod, node, terrain)
        or taints(pod, node)
        or selected(pod, node)
        or company.objection(node)
        or stored(pod, node, terrain)
    )
