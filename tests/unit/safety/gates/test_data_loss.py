"""Tests that discarding the only copy of the data needs its own acknowledgment, and that a loss is reported."""

import random
import re

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, edit_members, make_drain_plan, make_world
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.cluster import POD_SPEC, SimWorld
from tests.unit.maintenance.sim.fakes import FakeMemberClient, Harness
from tests.unit.maintenance.sim.journals import find_events
from tests.unit.maintenance.sim.snapshots import read_snapshot
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.kube.labels import Requirement
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, OwnerReference
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks
from zktui.core.zookeeper.types import DataDirs, MemberDetail, ServerMode, Zxid
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import PodStep
from zktui.safety.gates.data_loss import find_volatile_data, is_loss_accepted
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.scope import SnapshotScope

DATA_LOSS_CODE = "data-loss:default/zk-0"
OUTAGE_OPTIONS = replace(PLAN_OPTIONS, accept_outage=True)
ACKNOWLEDGED_OPTIONS = replace(OUTAGE_OPTIONS, acknowledged=frozenset({DATA_LOSS_CODE}))
PVC_SPEC = replace(POD_SPEC, mounts=(("data", "/data"),), durable_volumes=("data",))
HOST_PATH_SPEC = replace(PVC_SPEC, host_paths=("data",))
LOG_OFF_VOLUME = DataDirs("/data", "/txn")
ALL_ON_VOLUME = DataDirs("/data", "/data")


def make_plan_with_storage(world, spec, dirs, options=OUTAGE_OPTIONS, edit=lambda snapshot: snapshot):
    def apply_edits(snapshot):
        snapshot = edit_members(world, lambda pod: replace(pod, spec=spec))(snapshot)
        return edit(replace(snapshot, data_dirs=dict.fromkeys(snapshot.reports, dirs)))

    return make_drain_plan(world, ("node-1",), options, apply_edits)


def get_schedulable_gate(plan):
    return next(gate for gate in plan.nodes[0].members[0].gates if gate.name is GateName.SCHEDULABLE)


@pytest.mark.parametrize(
    ("spec", "dirs", "reason"), [(PVC_SPEC, LOG_OFF_VOLUME, "/txn"), (HOST_PATH_SPEC, ALL_ON_VOLUME, "hostPath")]
)
@pytest.mark.parametrize("observers", [0, 1])
def test_data_loss_on_only_voter_blocks_plan_until_acknowledged(spec, dirs, reason, observers):
    world = make_world(replicas=1 + observers, observers=observers)
    plan = make_plan_with_storage(world, spec, dirs)
    (stop,) = plan.stops
    assert (stop.code, stop.needs_acknowledgment) == (DATA_LOSS_CODE, True)
    assert reason in stop.text
    assert not get_schedulable_gate(plan).is_open
    assert get_schedulable_gate(plan).final
    plan = make_plan_with_storage(world, spec, dirs, ACKNOWLEDGED_OPTIONS)
    assert plan.can_start
    assert get_schedulable_gate(plan).is_open


@pytest.mark.parametrize("until", [*Until])
@pytest.mark.parametrize("storage", ["hostPath", HOSTNAME_TOPOLOGY, "topology.topolvm.io/node", "zone"])
def test_replacing_the_node_of_a_pinned_single_server_loses_its_data(storage, until):
    world = make_world(replicas=1, local_volumes=True)
    world.nodes["node-1"].labels = {"topology.topolvm.io/node": "node-1", "zone": "a"}
    spec = replace(PVC_SPEC, claims=("data-zk-0",), claim_volumes=(("data", "data-zk-0"),))
    if storage == "hostPath":
        spec = replace(HOST_PATH_SPEC, node_selector={HOSTNAME_TOPOLOGY: "node-1"})

    def bind_volume(snapshot):
        affinity = ((Requirement(storage, "In", ("a" if storage == "zone" else "node-1",)),),)
        volumes = tuple(replace(volume, node_affinity=affinity) for volume in snapshot.volumes.value)
        return replace(snapshot, volumes=replace(snapshot.volumes, value=volumes))

    plan = make_plan_with_storage(world, spec, ALL_ON_VOLUME, replace(OUTAGE_OPTIONS, until=until), bind_volume)
    is_lost = until is Until.REPLACED and storage != "zone"
    assert (DATA_LOSS_CODE in [stop.code for stop in plan.stops]) == is_lost
    assert plan.can_start != is_lost
    assert get_schedulable_gate(plan).is_open != is_lost


def test_data_that_follows_pod_does_not_block_plan():
    assert make_plan_with_storage(make_world(replicas=1), PVC_SPEC, ALL_ON_VOLUME).can_start


@pytest.mark.parametrize("options", [OUTAGE_OPTIONS, ACKNOWLEDGED_OPTIONS])
def test_no_advice_adds_a_node_for_the_only_copy_on_a_host_path(options):
    plan = make_plan_with_storage(make_world(replicas=1, spare_nodes=0), HOST_PATH_SPEC, ALL_ON_VOLUME, options)
    assert {DATA_LOSS_CODE, "no-landing"} <= {finding.code for finding in plan.list_findings()}
    assert not [finding for finding in plan.list_findings() if re.search("add|uncordon|free", finding.remedy)]


def test_finding_says_how_to_bind_the_only_copy_on_a_host_path():
    plan = make_plan_with_storage(make_world(replicas=1, spare_nodes=0), HOST_PATH_SPEC, ALL_ON_VOLUME)
    (stop,) = plan.stops
    assert "nodeSelector kubernetes.io/hostname: node-1" in stop.remedy


def test_unknown_data_dirs_of_only_voter_block_the_plan_and_the_gate_until_acknowledged():
    spec = replace(PVC_SPEC, mounts=(("data", "/zk"),))
    plan = make_plan_with_storage(make_world(replicas=1), spec, DataDirs())
    assert [stop.code for stop in plan.stops] == [DATA_LOSS_CODE]
    assert not get_schedulable_gate(plan).is_open

    plan = make_plan_with_storage(make_world(replicas=1), spec, DataDirs(), ACKNOWLEDGED_OPTIONS)
    assert plan.can_start
    assert get_schedulable_gate(plan).is_open


def test_losing_one_replica_requires_all_other_voters_up():
    assert get_schedulable_gate(make_plan_with_storage(make_world(), PVC_SPEC, LOG_OFF_VOLUME)).is_open
    world = make_world(replicas=5, ordered=False)
    world.remove_pod(world.find_pod("zk-4"))
    gate = get_schedulable_gate(make_plan_with_storage(world, PVC_SPEC, LOG_OFF_VOLUME))
    assert not gate.is_open
    assert "zk-4" in gate.remedy, "a voter without a pod must count as down"


def test_standalone_member_of_ensemble_blocks_plan():
    world = make_world()
    uid = world.find_pod("zk-0").uid
    world.leader = world.find_pod("zk-1").uid

    def make_standalone(snapshot):
        return replace(
            snapshot, reports={**snapshot.reports, uid: replace(snapshot.reports[uid], mode=ServerMode.STANDALONE)}
        )

    (stop,) = make_plan_with_storage(world, PVC_SPEC, ALL_ON_VOLUME, edit=make_standalone).stops
    assert stop.code == DATA_LOSS_CODE
    assert "standalone" in stop.text


def test_delete_emptydir_data_accepts_loss_only_outside_statefulsets():
    world = make_world(replicas=1, data_on_empty_dir=True)
    ensemble = world.get_ensemble()
    snapshot = read_snapshot(world, SnapshotScope((ensemble,)))
    (pod,) = snapshot.get_member_pods(ensemble)
    deployment = replace(ensemble, controller=OwnerReference("Deployment", "zk", "uid"))
    options = replace(OUTAGE_OPTIONS, delete_emptydir_data=True)
    assert is_loss_accepted(snapshot, deployment, pod, options)
    assert not is_loss_accepted(snapshot, deployment, pod, OUTAGE_OPTIONS)
    assert not is_loss_accepted(snapshot, ensemble, pod, options)

    spec = replace(pod.spec, empty_dirs=(), claim_volumes=(("data", "zk-0-data"),), durable_volumes=())
    on_ephemeral_volume = replace(pod, spec=spec)
    assert find_volatile_data(snapshot, deployment, on_ephemeral_volume, leaves_node=False)
    assert not is_loss_accepted(snapshot, deployment, on_ephemeral_volume, options)


@pytest.mark.parametrize(
    ("log_volume", "is_accepted"),
    [({"empty_dirs": ("data", "txn")}, True), ({"claim_volumes": (("txn", "zk-0-txn"),)}, False)],
    ids=["emptyDir", "ephemeral volume"],
)
def test_delete_emptydir_data_does_not_cover_a_transaction_log_on_a_claim(log_volume, is_accepted):
    world = make_world(replicas=1, data_on_empty_dir=True)
    ensemble = world.get_ensemble()
    snapshot = read_snapshot(world, SnapshotScope((ensemble,)))
    (pod,) = snapshot.get_member_pods(ensemble)
    snapshot = replace(snapshot, data_dirs={pod.uid: LOG_OFF_VOLUME})
    deployment = replace(ensemble, controller=OwnerReference("Deployment", "zk", "uid"))
    spec = replace(POD_SPEC, mounts=(("data", "/data"), ("txn", "/txn")), empty_dirs=("data",), durable_volumes=())
    pod = replace(pod, spec=replace(spec, **log_volume))

    assert len(find_volatile_data(snapshot, deployment, pod, leaves_node=False)) == 2
    options = replace(OUTAGE_OPTIONS, delete_emptydir_data=True)
    assert is_loss_accepted(snapshot, deployment, pod, options) is is_accepted


@pytest.mark.parametrize(
    ("before", "after", "loss", "warning"),
    [
        (Watermark(50, 55), Watermark(2, 5), True, False),
        (Watermark(50, 55), Watermark(51, 54), False, False),
        (Watermark(1 << 32 | 50, 55), Watermark(2 << 32, 5), True, False),
        (Watermark(1 << 32 | 50, 55), Watermark(2 << 32, 55), False, False),
        (Watermark(1 << 32 | 50), Watermark(2 << 32, 5), False, True),
    ],
)
def test_compare_watermarks(before, after, loss, warning):
    result = compare_watermarks(before, after)
    assert (bool(result.loss), bool(result.warning)) == (loss, warning)


def make_single_server_harness(state_dir, zxid, znodes):
    """Return a harness with one server that has 55 persistent and 3 ephemeral znodes.

    Its successor reports `zxid` and `znodes`.
    """
    harness = Harness(SimWorld(random.Random(1), 1), state_dir)
    original_uid = harness.world.find_pod("zk-0").uid

    class FakeWatermarkMemberClient(FakeMemberClient):
        async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
            report = await super().poll(ensemble, pod, timeout)
            if pod.uid == original_uid:
                current_zxid, counts = 1 << 32 | 50, MemberDetail(znodes=58, ephemerals=3)
            else:
                current_zxid, counts = zxid, MemberDetail(znodes=znodes, ephemerals=0)
            return replace(report, zxid=Zxid(current_zxid), detail=counts if detail else None)

    harness.service._members = harness.service._loader._members = FakeWatermarkMemberClient(
        harness.world, harness.clock
    )
    return harness


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("zxid", "znodes", "acknowledged", "exit_code", "expected"),
    [
        (1 << 32, 5, (), 1, [("data-loss", "zxid")]),
        (2 << 32, 5, (), 1, [("data-loss", "55")]),
        (2 << 32, 5, (DATA_LOSS_CODE,), 0, [("data-loss-accepted", "55")]),
        (2 << 32, None, (), 0, [("data-unchecked", "zk-0")]),
        (2 << 32, 55, (), 0, []),
    ],
)
async def test_successor_data_is_compared_with_evicted_member(
    tmp_path, zxid, znodes, acknowledged, exit_code, expected
):
    harness = make_single_server_harness(tmp_path, zxid, znodes)
    engine = await start_run(
        harness, ("node-1",), replace(FAST_OPTIONS, accept_outage=True, acknowledged=frozenset(acknowledged))
    )
    assert get_exit_code(await wait_for_run_end(harness)) == exit_code
    events = [event for event in engine.journal.events if event.code.startswith("data-")]
    assert all(
        event.code == code and detail in event.text for event, (code, detail) in zip(events, expected, strict=True)
    )
    assert bool(find_events(engine.journal.events, "rejoined")) == (exit_code == 0)


async def test_resumed_run_still_detects_data_loss(tmp_path):
    harness = make_single_server_harness(tmp_path, 1 << 32, 5)
    engine = await start_run(harness, ("node-1",), replace(FAST_OPTIONS, accept_outage=True))
    await harness.clock.advance_until(
        lambda: any(p.member and p.step is PodStep.TERMINATING for p in engine.run.node.pods)
    )
    await harness.run_until_complete(harness.service.detach())
    await harness.run_until_complete(harness.clock.sleep(30))
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    await harness.run_until_complete(harness.service.resume(unfinished))
    assert (await wait_for_run_end(harness)).reason_code == "data-loss"
