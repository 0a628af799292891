"""Nodes, what runs on them and what is stored where, as one decision about a pod's next place sees them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.kube.objects import Node, PersistentVolume, Pod, Taint
from zktui.maintenance.snapshot.cluster_snapshot import Ask, Facts

UNSCHEDULABLE = Taint("node.kubernetes.io/unschedulable", "NoSchedule")
NOT_READ = "its pods were not looked at"


class Terrain(Struct, frozen=True):
    nodes: Mapping[str, Node]
    pods: tuple[Pod, ...]
    """Bound pods that take up room; the ones on the drained node and the finished are left out."""
    known: frozenset[str]
    """Nodes whose pods were all read."""
    unread: Mapping[str, str] = {}
    """Why not, where it was tried."""
    listed: tuple[Ask, ...] = ()
    """Of which all pods were read."""
    unlisted: Mapping[Ask, str] = {}
    """Why not, where it was tried."""
    volumes: Mapping[tuple[str, str], PersistentVolume | None] = {}
    """(namespace, claim) to its volume; None when the claim is not bound yet and can be bound anywhere."""
    held: Mapping[tuple[str, str], PersistentVolume] = {}
    """The same by what the volumes say, for claims of namespaces that were not read."""
    limits: Mapping[str, Mapping[str, int]] | None = None
    """Node to CSI driver to the number of volumes that can be attached; None when that is not known."""
    limits_why: str = ""
    drained: str = ""
    uncordoned: frozenset[str] = frozenset()
    """Nodes taken as if they had been uncordoned."""

    def cordoned(self, node: Node) -> bool:
        """As it will be when the pod looks for a place."""
        return node.name == self.drained or (node.unschedulable and node.name not in self.uncordoned)

    def by_node(self) -> Mapping[str, list[Pod]]:
        found: defaultdict[str, list[Pod]] = defaultdict(list)
        for pod in self.pods:
            found[pod.node].append(pod)
        return found


def terrain_of(facts: Facts, *, drained: str = "", uncordoned: frozenset[str] = frozenset()) -> Terrain:
    """The node `drained` counts as gone with all its pods."""
    by_name = {volume.name: volume for volume in facts.volumes.value or ()}
    volumes: dict[tuple[str, str], PersistentVolume | None] = {}
    for namespace, claims in facts.claims.items():
        for claim in claims.value or ():
            if not claim.volume or claim.volume in by_name:
                volumes[namespace, claim.name] = by_name.get(claim.volume)
    attach = facts.attach
    limits = {each.node: each.drivers for each in attach.value or ()}
    return Terrain(
        nodes={node.name: node for node in facts.nodes.value or ()},
        pods=tuple(p for p in facts.bound_pods() if not p.is_finished and p.node != drained),
        known=frozenset(name for name, listed in facts.on_node.items() if listed.value is not None),
        unread={name: listed.why for name, listed in facts.on_node.items() if listed.value is None},
        listed=tuple(ask for ask, found in facts.labelled.items() if found.value is not None),
        unlisted={ask: found.why for ask, found in facts.labelled.items() if found.value is None},
        volumes=volumes,
        held={volume.claim: volume for volume in by_name.values() if volume.claim[1]},
        # A server that knows no CSINodes limits nothing by them.
        limits=limits if attach.value is not None or attach.absent else None,
        limits_why=attach.why,
        drained=drained,
        uncordoned=uncordoned,
    )
