"""Which pods are read to tell where a member can land: few where there is room, all before a review finds none."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from typing import cast

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.snapshot.test_placement import DRIVER, SELECTOR, ZONE, node, pod
from zktui.core.interfaces import KubeClient, Rejection, Reply, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import AffinityTerm, AttachLimits, PersistentVolume, Pod, PodSpec, VolumeClaim
from zktui.maintenance.snapshot.capacity import MAX_BATCHES, NODE_BATCH_SIZE, CapacitySearch, read_capacity
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.snapshot.placement import find_placement
from zktui.maintenance.snapshot.scheduling_state import build_scheduling_state

NODES = 200
ME = pod("zk-0", "a", PodSpec(cpu=600))


@dataclass
class Counting:
    """Two hundred nodes that are full but for some, and what was asked."""

    free: frozenset[int]
    denied: bool = False
    asked: Counter[str] = field(default_factory=Counter[str])

    def _on(self, number: int) -> tuple[Pod, ...]:
        return () if number in self.free else (pod(f"w{number}", f"n{number}", PodSpec(cpu=500)),)

    async def list_pods_on_node(self, name: str) -> Reply[tuple[Pod, ...]]:
        self.asked["node"] += 1
        return Success(self._on(int(name[1:])), 0.0)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        self.asked[f"pods {namespace or 'everywhere'} {selector}".strip()] += 1
        if self.denied:
            return Rejection(403, "Forbidden", "not allowed", 0.0)
        return Success(tuple(p for n in range(NODES) for p in self._on(n)), 0.0)

    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        self.asked["limits"] += 1
        return Success((), 0.0)


def look(
    cluster: Counting, me: Pod = ME, *, hopeful: tuple[str, ...] = (), everywhere: bool = False
) -> ClusterSnapshot:
    facts = ClusterSnapshot(
        0,
        0,
        nodes=Observation(0, (node("a"), *(node(f"n{n}") for n in range(NODES))), ""),
        pods_by_node={"a": Observation(0, (me,), "")},
        claims={"default": Observation(0, (VolumeClaim("default", "data-zk-0", "c", volume="pv-0"),), "")},
        volumes=Observation(0, (PersistentVolume("pv-0", "v", driver=DRIVER),), ""),
        pods_by_query={("default", SELECTOR): Observation(0, (me,), "")},
    )
    rooms = CapacitySearch(cast("KubeClient", cluster), {"a": (me,)}, {}, hopeful, exhaustive=everywhere)
    return asyncio.run(read_capacity(rooms, facts))


def lands(facts: ClusterSnapshot, me: Pod = ME) -> tuple[str, ...]:
    return find_placement(me, build_scheduling_state(facts, drained="a")).nodes


@pytest.mark.parametrize("everywhere", [False, True])
def test_where_there_is_room_few_nodes_are_looked_at(everywhere: bool) -> None:
    cluster = Counting(frozenset({3}))
    assert lands(look(cluster, everywhere=everywhere)) == ("n3",)
    assert cluster.asked == {"node": NODE_BATCH_SIZE}


def test_a_review_finds_the_one_free_node_by_one_list() -> None:
    cluster = Counting(frozenset({NODES - 1}))
    assert lands(look(cluster, everywhere=True)) == (f"n{NODES - 1}",)
    assert cluster.asked == {"node": NODE_BATCH_SIZE, "pods everywhere": 1}


def test_a_review_says_what_it_may_not_read() -> None:
    found = find_placement(
        ME, build_scheduling_state(look(Counting(frozenset(), denied=True), everywhere=True), drained="a")
    )
    assert found.needs_uncordon and "not allowed" in dict(found.rejections)[f"n{NODES - 1}"]


def test_a_gate_looks_where_the_plan_found_room_and_does_not_look_for_ever() -> None:
    cluster = Counting(frozenset({NODES - 1}))
    assert lands(look(cluster, hopeful=(f"n{NODES - 1}",))) == (f"n{NODES - 1}",)
    assert cluster.asked == {"node": NODE_BATCH_SIZE}
    cluster = Counting(frozenset({NODES - 1}))
    assert lands(look(cluster)) == ()
    assert cluster.asked == {"node": NODE_BATCH_SIZE * MAX_BATCHES}


def test_what_only_some_rules_need_is_asked_for_them_alone() -> None:
    other = Selector.from_labels({"app": "web"})
    by_zone = replace(ME, spec=PodSpec(anti_affinity=(AffinityTerm(ZONE, SELECTOR), AffinityTerm(ZONE, other))))
    cluster = Counting(frozenset(range(NODES)))
    look(cluster, by_zone)
    assert cluster.asked == {"node": NODE_BATCH_SIZE, "pods default app=web": 1}, "the ensemble's own pods are known"
    cluster = Counting(frozenset(range(NODES)))
    look(cluster, replace(ME, spec=PodSpec(claims=("data-zk-0",))))
    assert cluster.asked == {"node": NODE_BATCH_SIZE, "limits": 1}
