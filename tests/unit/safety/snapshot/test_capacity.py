"""Tests for which pods are read to place a member.

Few nodes are read if there is capacity, and all of them before a review reports that there is none.
"""

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from typing import cast

import pytest
from msgspec.structs import replace

from tests.unit.safety.snapshot.builders import DRIVER, SELECTOR, ZONE_LABEL, make_node, make_scheduled_pod
from zktui.core.interfaces import KubeClient, Rejection, Reply, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import AffinityTerm, AttachLimits, PersistentVolume, Pod, PodSpec, VolumeClaim
from zktui.safety.snapshot.capacity import MAX_BATCHES, NODE_BATCH_SIZE, CapacitySearch, read_capacity
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scheduling.placement import find_placement
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state

NODE_COUNT = 200
MEMBER_POD = make_scheduled_pod("zk-0", "a", PodSpec(cpu=600))


@dataclass
class FakeLargeCluster:
    """A cluster of 200 nodes, all full except those in `free`, that counts the requests it receives."""

    free: frozenset[int]
    denied: bool = False
    requests: Counter[str] = field(default_factory=Counter[str])

    def _make_node_pods(self, number: int) -> tuple[Pod, ...]:
        return () if number in self.free else (make_scheduled_pod(f"w{number}", f"n{number}", PodSpec(cpu=500)),)

    async def list_pods_on_node(self, name: str) -> Reply[tuple[Pod, ...]]:
        self.requests["node"] += 1
        return Success(self._make_node_pods(int(name[1:])), 0.0)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        self.requests[f"pods {namespace or 'everywhere'} {selector}".strip()] += 1
        if self.denied:
            return Rejection(403, "Forbidden", "not allowed", 0.0)
        return Success(tuple(p for n in range(NODE_COUNT) for p in self._make_node_pods(n)), 0.0)

    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        self.requests["limits"] += 1
        return Success((), 0.0)


def search_capacity(
    cluster: FakeLargeCluster,
    member: Pod = MEMBER_POD,
    *,
    preferred_nodes: tuple[str, ...] = (),
    exhaustive: bool = False,
) -> ClusterSnapshot:
    snapshot = ClusterSnapshot(
        0,
        0,
        nodes=Observation(0, (make_node("a"), *(make_node(f"n{n}") for n in range(NODE_COUNT))), ""),
        pods_by_node={"a": Observation(0, (member,), "")},
        claims={"default": Observation(0, (VolumeClaim("default", "data-zk-0", "c", volume="pv-0"),), "")},
        volumes=Observation(0, (PersistentVolume("pv-0", "v", driver=DRIVER),), ""),
        pods_by_query={("default", SELECTOR): Observation(0, (member,), "")},
    )
    search = CapacitySearch(cast("KubeClient", cluster), {"a": (member,)}, {}, preferred_nodes, exhaustive=exhaustive)
    return asyncio.run(read_capacity(search, snapshot))


def find_target_nodes(snapshot: ClusterSnapshot, member: Pod = MEMBER_POD) -> tuple[str, ...]:
    return find_placement(member, build_scheduling_state(snapshot).drain("a")).nodes


@pytest.mark.parametrize("exhaustive", [False, True])
def test_only_one_batch_is_read_when_it_has_capacity(exhaustive: bool) -> None:
    cluster = FakeLargeCluster(frozenset({3}))
    assert find_target_nodes(search_capacity(cluster, exhaustive=exhaustive)) == ("n3",)
    assert cluster.requests == {"node": NODE_BATCH_SIZE}


def test_review_finds_only_free_node_with_one_cluster_wide_list() -> None:
    cluster = FakeLargeCluster(frozenset({NODE_COUNT - 1}))
    assert find_target_nodes(search_capacity(cluster, exhaustive=True)) == (f"n{NODE_COUNT - 1}",)
    assert cluster.requests == {"node": NODE_BATCH_SIZE, "pods everywhere": 1}


def test_review_reports_denied_pod_list() -> None:
    snapshot = search_capacity(FakeLargeCluster(frozenset(), denied=True), exhaustive=True)
    placement = find_placement(MEMBER_POD, build_scheduling_state(snapshot).drain("a"))
    assert placement.needs_uncordon and "not allowed" in dict(placement.rejections)[f"n{NODE_COUNT - 1}"]


def test_gate_reads_planned_nodes_first_and_limits_batches() -> None:
    cluster = FakeLargeCluster(frozenset({NODE_COUNT - 1}))
    snapshot = search_capacity(cluster, preferred_nodes=(f"n{NODE_COUNT - 1}",))
    assert find_target_nodes(snapshot) == (f"n{NODE_COUNT - 1}",)
    assert cluster.requests == {"node": NODE_BATCH_SIZE}
    cluster = FakeLargeCluster(frozenset({NODE_COUNT - 1}))
    assert find_target_nodes(search_capacity(cluster)) == ()
    assert cluster.requests == {"node": NODE_BATCH_SIZE * MAX_BATCHES}


def test_extra_reads_happen_only_for_rules_that_need_them() -> None:
    web_selector = Selector.from_labels({"app": "web"})
    by_zone = replace(
        MEMBER_POD,
        spec=PodSpec(anti_affinity=(AffinityTerm(ZONE_LABEL, SELECTOR), AffinityTerm(ZONE_LABEL, web_selector))),
    )
    cluster = FakeLargeCluster(frozenset(range(NODE_COUNT)))
    search_capacity(cluster, by_zone)
    assert cluster.requests == {"node": NODE_BATCH_SIZE, "pods default app=web": 1}, "the ensemble's own pods are known"
    cluster = FakeLargeCluster(frozenset(range(NODE_COUNT)))
    search_capacity(cluster, replace(MEMBER_POD, spec=PodSpec(claims=("data-zk-0",))))
    assert cluster.requests == {"node": NODE_BATCH_SIZE, "limits": 1}
