"""Pods of ClickHouse Keeper leave one at a time, need no acknowledgment, and do not make a run wait in vain."""

import math
from dataclasses import dataclass, field

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.custom_workloads import (
    RECREATION_DELAY,
    WORKLOAD_NAMESPACE,
    CustomWorkload,
    FakeWorkloadKubeClient,
    make_service,
)
from tests.unit.maintenance.sim.fakes import FakeMemberClient, make_harness
from tests.unit.maintenance.sim.journals import find_events
from zktui.core.interfaces import EvictionReceipt, Success
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec
from zktui.core.kube.overrides import parse_override_annotations
from zktui.maintenance.engine.drain.give_back import GIVEN_BACK_CODE
from zktui.maintenance.model.keeper import is_keeper, list_peers
from zktui.safety.lease.run_header import RunStatus

SPEC = PodSpec(containers=(Container("keeper", "clickhouse/clickhouse-keeper:25.8"),))
CHK_LABEL = "clickhouse-keeper.altinity.com/chk"
START_SECONDS = 25.0


def make_keeper(name, node="node-1", owner=None, kind="KeeperSet", **fields):
    owner = owner or name.rpartition("-")[0]
    reference = OwnerReference(kind, owner, f"uid-{owner}", "example.com/v1")
    return Pod(WORKLOAD_NAMESPACE, name, name, node=node, phase="Running", owner=reference, spec=SPEC, **fields)


@dataclass
class Keepers(CustomWorkload):
    """Each pod fits only on its first node, as with a local volume, unless `movable` is set."""

    join_delay: float = 0.0
    movable: bool = False
    broken: frozenset = frozenset()
    homes: dict = field(default_factory=dict)
    down_at_eviction: list = field(default_factory=list)
    """For each eviction, the other pods that were not Ready."""

    def add(self, *pods):
        for pod in pods:
            self.pods[pod.uid] = pod
            self.homes[pod.name] = pod.node
            self.serves_at[pod.uid] = math.inf if pod.name in self.broken else -99.0

    def list_pods(self):
        super().list_pods()
        for pod in [pod for pod in self.pods.values() if not pod.node]:
            nodes = [node for node in self.list_schedulable_nodes() if self.movable or node == self.homes[pod.name]]
            if nodes:
                self.pods[pod.uid] = replace(pod, node=nodes[-1], phase="Running", reason="")
                self.serves_at[pod.uid] = math.inf if pod.name in self.broken else self.now() + START_SECONDS
        return super().list_pods()

    def evict(self, key):
        pod = self.pods.get(key.uid)
        if pod is None:
            return None
        self.down_at_eviction.append(self.homes.keys() - {pod.name, *self.list_serving()})
        self.evicted.append(pod.name)
        self.pods[pod.uid] = replace(pod, deleting_since=self.now())
        self.pending_actions.append((self.now() + RECREATION_DELAY, lambda: self._remove_pod(pod)))
        return Success(EvictionReceipt(), self.now())

    def recreate_pod(self, pod):
        uid = f"{pod.uid}+"
        self.pods[uid] = replace(pod, uid=uid, node="", phase="Pending", reason="Unschedulable")
        self.serves_at[uid] = math.inf


class ZooKeeperOnlyClient(FakeMemberClient):
    async def poll(self, ensemble, pod, *args, **kwargs):
        assert pod.namespace != WORKLOAD_NAMESPACE, "Keeper is never queried"
        return await super().poll(ensemble, pod, *args, **kwargs)


def make_cluster(folder, *pods, **settings):
    harness = make_harness(folder)
    nodes = harness.world.nodes
    keepers = Keepers(harness.clock.now, lambda: [name for name in nodes if nodes[name].is_schedulable], **settings)
    keepers.add(*pods)
    harness.cluster = FakeWorkloadKubeClient(harness.world, harness.clock, keepers.evict, workload=keepers)
    harness.members = ZooKeeperOnlyClient(harness.world, harness.clock)
    harness.service = make_service(harness)
    return harness, keepers


async def run_to_end(harness, *nodes):
    await start_run(harness, nodes, FAST_OPTIONS)
    return await wait_for_run_end(harness)


SPREAD = [make_keeper(f"keeper-{n}", f"node-{n + 1}") for n in range(3)]
OWN_OWNERS = [make_keeper(f"chk-{n}-0", f"node-{n + 1}", labels={CHK_LABEL: "a"}) for n in range(3)]
CROWDED = [make_keeper("keeper-0", "node-4"), make_keeper("keeper-1", "node-4"), make_keeper("keeper-2")]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("pods", "movable"), [(SPREAD, False), (OWN_OWNERS, False), (CROWDED, True)])
async def test_one_is_down_at_a_time_across_nodes(tmp_path, pods, movable):
    harness, keepers = make_cluster(tmp_path, *pods, movable=movable)
    run = await run_to_end(harness, *ALL_NODES)
    assert run.status is RunStatus.DONE, run.message
    assert set(keepers.evicted) == {pod.name for pod in pods}
    assert not any(keepers.down_at_eviction)
    assert len(keepers.list_serving()) == 3


@pytest.mark.slow
async def test_resumed_run_waits_for_the_pod_that_left_before(tmp_path):
    harness, keepers = make_cluster(tmp_path, *CROWDED, movable=True)
    await start_run(harness, ("node-4",))
    await harness.clock.advance_until(lambda: "keeper-0+" in keepers.pods)
    await harness.run_until_complete(harness.service.detach())

    harness.service = make_service(harness)
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.resume(unfinished, unfinished.confirmation))
    run = await wait_for_run_end(harness)
    assert run.status is RunStatus.DONE, run.message
    assert keepers.down_at_eviction == [set(), set()]


@pytest.mark.slow
@pytest.mark.parametrize("pods", [SPREAD, OWN_OWNERS])
async def test_sibling_that_is_already_down_is_awaited(tmp_path, pods):
    harness, keepers = make_cluster(tmp_path, *pods)
    keepers.serves_at[pods[2].uid] = harness.clock.now() + 40
    run = await run_to_end(harness, "node-1")
    assert run.status is RunStatus.DONE, run.message
    assert keepers.down_at_eviction == [set()]


@pytest.mark.parametrize("broken", [frozenset(), frozenset({"a-0"})])
async def test_single_keeper_does_not_hold_the_run(tmp_path, broken):
    harness, keepers = make_cluster(tmp_path, make_keeper("a-0", "node-4"), broken=broken)
    run = await run_to_end(harness, "node-4")
    assert run.status is RunStatus.DONE, run.message
    assert keepers.evicted == ["a-0"]


@pytest.mark.slow
@pytest.mark.parametrize("broken", [frozenset(), frozenset({"a-0"})])
async def test_installations_that_share_a_node_do_not_wait_for_each_other_in_vain(tmp_path, broken):
    pods = [make_keeper(f"{name}-{n}", node) for name in "ab" for n, node in enumerate(("node-4", "node-1", "node-2"))]
    harness, keepers = make_cluster(tmp_path, *pods, broken=broken)
    run = await run_to_end(harness, "node-4")
    assert run.status is RunStatus.DONE, run.message
    assert keepers.evicted == ["a-0", "b-0"]


async def test_node_is_given_back_if_two_siblings_fit_only_there(tmp_path):
    harness, keepers = make_cluster(tmp_path, *CROWDED)
    run = await run_to_end(harness, "node-4")
    assert (run.status, run.reason_code) == (RunStatus.FAILED, GIVEN_BACK_CODE)
    assert keepers.evicted == ["keeper-0"]
    assert harness.world.nodes["node-4"].is_schedulable


async def test_run_ends_without_a_pod_whose_node_stays_cordoned(tmp_path):
    harness, keepers = make_cluster(tmp_path, make_keeper("a-0", "node-4"))
    harness.world.kubectl_cordon("node-4")
    run = await run_to_end(harness, "node-4")
    assert run.status is RunStatus.DONE, run.message
    assert keepers.evicted == ["a-0"]
    assert find_events(harness.service.engine.journal.events, "note", "left-pending")


@pytest.mark.slow
async def test_pod_that_stays_pending_still_holds_back_its_sibling(tmp_path):
    harness, keepers = make_cluster(tmp_path, make_keeper("a-0", "node-4"), make_keeper("a-1", "node-1"))
    harness.world.kubectl_cordon("node-4")
    run = await run_to_end(harness, "node-4", "node-1")
    assert run.reason_code == GIVEN_BACK_CODE
    assert keepers.evicted == ["a-0"]


def test_jobs_and_exempt_pods_are_ordinary():
    assert is_keeper(make_keeper("a-0"))
    assert not is_keeper(make_keeper("backup-x7k2p", kind="Job"))
    assert not is_keeper(make_keeper("a-0", override=parse_override_annotations({"zktui/zookeeper": "false"})))


def test_peers_are_those_of_the_same_installation():
    other_installation = make_keeper("other-0-0", labels={CHK_LABEL: "b"})
    pods = [*SPREAD, *OWN_OWNERS, other_installation]
    assert list_peers(SPREAD[0], pods) == SPREAD[1:]
    assert list_peers(OWN_OWNERS[0], pods) == OWN_OWNERS[1:]
    assert list_peers(other_installation, pods) == []
