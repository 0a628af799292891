"""The rules of the node checks that a simulated run does not reach, and the size of what they store."""

import random
import uuid

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run
from tests.unit.maintenance.engine.work_helpers import REPLACE, make_work_harness
from zktui.core.kube.objects import Node, OwnerReference, PersistentVolume, Pod, PodSpec, ReplicaCounts, VolumeClaim
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, PoolRecord
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.rules.node_checks import check_volumes
from zktui.maintenance.rules.workload_check import Cordons, check_workloads
from zktui.maintenance.state.lease_record import MAX_RECORD_BYTES, decode_record, encode_record
from zktui.safety.model.workload import Census, Workload
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scope import UNSCHEDULED

PASSED, UNMET = CheckStatus.PASSED, CheckStatus.UNMET
EMPTY = ClusterSnapshot(0.0, 0.0)
STAYING = Pod("logs", "shipper", "u1", node="a", phase="Running", spec=PodSpec(claims=("buffer",)))
OWN, OTHER = "kubernetes.io/csi/disk^vol-1", "kubernetes.io/csi/disk^vol-10"


def read(value):
    return Observation(0.0, value, "")


def make_volume_snapshot(handle="vol-1"):
    claims = {"logs": read((VolumeClaim("logs", "buffer", "c", volume="pv"),))}
    return replace(EMPTY, claims=claims, volumes=read((PersistentVolume("pv", "v", driver="disk", handle=handle),)))


@pytest.mark.parametrize(
    ("in_use", "handle", "pod", "status"),
    [
        ((OWN,), "vol-1", STAYING, PASSED),
        ((OTHER,), "vol-1", STAYING, UNMET),
        ((OWN, OTHER), "vol-1", STAYING, UNMET),
        ((OWN,), "", STAYING, PASSED),
        ((OWN, OTHER), "", STAYING, UNMET),
        ((OWN,), "vol-1", replace(STAYING, deleting_since=1.0), UNMET),
        ((OWN,), "vol-1", replace(STAYING, phase="Succeeded"), UNMET),
    ],
)
def test_only_a_pod_that_stays_explains_its_own_volume(in_use, handle, pod, status):
    node = Node("a", "n", volumes_in_use=in_use)
    assert check_volumes(make_volume_snapshot(handle), node, (pod,)).status is status


@pytest.mark.parametrize(("denied", "status"), [(True, CheckStatus.NOT_CHECKED), (False, UNMET)])
def test_unreadable_volumes_never_pass(denied, status):
    snapshot = replace(make_volume_snapshot(), volumes=Observation(0.0, None, "no", denied=denied))
    assert check_volumes(snapshot, Node("a", "n", volumes_in_use=(OWN,)), (STAYING,)).status is status


@pytest.mark.parametrize("seed", range(30))
def test_census_tells_exactly_the_later_objects(seed):
    rng = random.Random(seed)
    old = [
        Node("n", f"old-{i}", created_at=rng.choice((1000.0, rng.uniform(0, 1000)))) for i in range(rng.randrange(40))
    ]
    # Timestamps have whole seconds, and come from API servers whose clocks differ.
    new = [Node("n", f"new-{i}", created_at=1000.0 + rng.choice((0, -60, 5000))) for i in range(5)]
    census = Census.take(old)
    assert [node for node in (*old, *new) if census.is_new(node)] == new


@pytest.mark.parametrize(
    ("counts", "cpu", "other_node", "is_settled", "status"),
    [
        (ReplicaCounts(3, 3, 2), 100, False, False, PASSED),
        (ReplicaCounts(3, 2, 1), 100, False, False, PASSED),  # OrderedReady has not created the next pod
        (ReplicaCounts(3, 3, 1), 100, False, True, UNMET),  # another pod is down too
        (ReplicaCounts(3, 3, 2), 9000, False, True, UNMET),  # it would not fit without the cordon either
        (ReplicaCounts(3, 3, 2), 100, True, False, UNMET),  # the scheduler may still place it
        (ReplicaCounts(3, 3, 2), 100, True, True, PASSED),
    ],
)
def test_pending_pod_is_exempt_only_if_the_cordon_is_the_whole_cause(counts, cpu, other_node, is_settled, status):
    workload = Workload("apps", "StatefulSet", "db", is_replicated=True, ready=3)
    owner = OwnerReference("StatefulSet", "db", "s")
    pending = Pod("apps", "db-1", "p", phase="Pending", reason="Unschedulable", owner=owner, spec=PodSpec(cpu=cpu))
    nodes = (Node("a", "a", unschedulable=True, ready=True, cpu=4000), Node("b", "b", ready=other_node, cpu=4000))
    snapshot = replace(
        EMPTY,
        nodes=read(nodes),
        replica_counts={workload.key: read(counts)},
        pods_by_node={UNSCHEDULED: read((pending,))},
    )
    result = check_workloads(snapshot, Baseline(workloads=(workload,)), Cordons(frozenset("a"), is_settled))
    assert result.status is status


async def test_record_of_500_nodes_fits_in_the_lease_and_reads_back(tmp_path):
    harness = make_work_harness(tmp_path)
    plan = (await start_run(harness, ("node-4",), REPLACE)).run.plan
    await harness.run_until_complete(harness.service.detach())
    rng = random.Random(1)
    uids = [str(uuid.UUID(int=rng.getrandbits(128))) for _ in range(5000)]
    baseline = Baseline(
        tuple(
            Agent("kube-system", f"agent-{i}", False, f"containerd://{'f' * 64}", uids[0], 2e9, 2e9) for i in range(20)
        ),
        workloads=tuple(Workload("a-teams-namespace", "ReplicaSet", f"{'w' * 40}-{i}", True, 3) for i in range(250)),
        pool="eks.amazonaws.com/nodegroup=general",
    )
    name = "ip-10-100-200-{}.eu-central-1.compute.internal"
    nodes = [NodeRun(name.format(i), uids[i], NodeStep.VERIFIED, since=1.0) for i in range(500)]
    nodes[-2] = replace(nodes[-2], baseline=baseline)
    # Of 5,000 nodes, the 500 replacements of an earlier run are minutes old.
    census = Census.take([Node("n", uid, created_at=86400.0 * (index < 500)) for index, uid in enumerate(uids)])
    state = create_state("run", plan, [harness.world.get_ensemble()], "ann").with_nodes(tuple(nodes))
    state = replace(
        state, observed=replace(state.observed, pools=PoolRecord(census, {baseline.pool: 499}, accepted=census.recent))
    )
    text = encode_record(state)
    assert len(text) < MAX_RECORD_BYTES * 0.6
    record = decode_record(text)
    assert (record.pools, record.nodes[-2].baseline) == (state.observed.pools, baseline)
