"""Tests of the generated clusters, and of the stand-ins that act on them."""

import signal
import subprocess
import time
from dataclasses import replace
from unittest import mock

import pytest

from tests.deadline import DEADLINE
from tests.e2e.quorum_monitor import Pod
from tests.e2e.quorum_stats import Sample, SrvrReply
from tests.scenarios.nodes import ZONE_LABEL
from tests.seeds import autoscaler
from tests.seeds.background import repeat_in_background
from tests.seeds.context import SeedContext
from tests.seeds.generate import generate, restrict_to_real
from tests.seeds.manifests import make_ensemble
from tests.seeds.spec import AntiAffinity, Autoscaler, LateChange, Operation, Owner, Storage, Work, Workload, sum_sizes
from tests.seeds.witness import index_replies
from tests.waiting import block_until

SPECS = [generate(seed) for seed in range(500)]


def test_seed_always_gives_same_cluster():
    assert generate(7) == generate(7)
    assert generate(7).apps != generate(8).apps


def test_every_cluster_is_valid():
    for spec in SPECS:
        workloads = [spec.ensemble, *spec.apps]
        used = sum_sizes(workloads)
        assert all(30 <= used[node] <= 85 for node in spec.nodes), spec
        assert spec.down_member != spec.leader, spec
        assert spec.operation in spec.owner.operations, spec
        assert not spec.names_role or spec.target == spec.leader, spec
        if spec.operation is not Operation.DRAIN:
            assert spec.work is Work.NONE, spec
        if spec.work is Work.LEAVE:
            assert len(spec.drained_nodes) == 1, spec
        for workload in workloads:
            if workload.anti_affinity is AntiAffinity.REQUIRED or workload.storage is Storage.HOST_PATH:
                assert len(set(workload.nodes)) == len(workload.nodes), spec


def test_seeds_vary_every_subject():
    ensembles = [spec.ensemble for spec in SPECS]
    assert {len(spec.nodes) for spec in SPECS} == {2, 3, 4, 5, 6, 7}
    assert {len(ensemble.nodes) for ensemble in ensembles} == {1, 3, 5}
    assert {ensemble.anti_affinity for ensemble in ensembles} == set(AntiAffinity)
    assert {ensemble.storage for ensemble in ensembles} == set(Storage) - {Storage.NONE, Storage.EMPTY_DIR}
    assert {change for spec in SPECS for change in spec.late_changes.values()} == set(LateChange)
    assert {spec.autoscaler for spec in SPECS} == {None, *Autoscaler}
    assert {spec.work for spec in SPECS} == set(Work)
    assert {spec.room_change.appears for spec in SPECS if spec.room_change} == {True, False}
    for field in ("spread", "budget", "selects_host"):
        assert {bool(getattr(ensemble, field)) for ensemble in ensembles} == {True, False}, field
    for field in ("round_trip", "uses_ensemble_nodes", "down_member"):
        assert {bool(getattr(spec, field)) for spec in SPECS} == {True, False}, field


@pytest.mark.parametrize("operation", [Operation.RESTART, Operation.ROLLOUT, Operation.DRILL])
def test_seeds_vary_the_doubts_about_a_return(operation):
    specs = [spec for spec in SPECS if spec.operation is operation]
    budgets = [spec.ensemble.budget for spec in specs]
    assert None in budgets
    assert {"maxUnavailable": 0} in budgets
    assert {spec.owner for spec in specs} == {owner for owner in Owner if operation in owner.operations}
    assert {spec.names_role for spec in specs} == {False, operation is Operation.RESTART}
    assert {spec.target == spec.down_member for spec in specs} == {True, False}
    for field in ("is_ordered", "updates_on_delete"):
        assert {getattr(spec, field) for spec in specs} == {True, False}, field

    pinned = [spec for spec in specs if spec.ensemble.storage is Storage.LOCAL]
    changes = {spec.late_changes.get(spec.members[spec.target_member]) for spec in pinned}
    assert {None, LateChange.CORDON, LateChange.TAINT} <= changes


def test_kept_drain_has_its_cluster():
    spec = generate(11, Operation.DRAIN, Owner.STATEFULSET)
    assert (spec.drained_nodes, spec.ensemble.nodes, spec.down_member) == (
        ("node-3",),
        ("node-5", "node-2", "node-3"),
        2,
    )


def test_forced_owner_gets_only_its_operations():
    operations = {generate(seed, owner=Owner.DEPLOYMENTS).operation for seed in range(12)}
    assert operations == set(Operation) - {Operation.ROLLOUT}


def test_deployments_have_the_names_and_volumes_of_a_statefulset():
    objects = make_ensemble("ns", generate(11, Operation.DRAIN, Owner.DEPLOYMENTS), 2**30, start_dir=None)
    pods = [obj["spec"]["template"]["spec"] for obj in objects if obj["kind"] in ("Deployment", "StatefulSet")]
    claims = [obj["metadata"]["name"] for obj in objects if obj["kind"] == "PersistentVolumeClaim"]
    assert [pod.get("hostname") for pod in pods] == ["zk-0", "zk-1", "zk-2"]
    assert [pod["volumes"][-1]["persistentVolumeClaim"]["claimName"] for pod in pods] == claims
    assert claims == ["datadir-zk-0", "datadir-zk-1", "datadir-zk-2"]


@pytest.mark.parametrize(
    ("old_mode", "new_mode", "serving", "leaders"),
    [("leader", "", 1, 1), ("", "leader", 1, 1), ("follower", "follower", 1, 0), ("standalone", "standalone", 2, 2)],
)
def test_two_pods_of_one_member(old_mode, new_mode, serving, leaders):
    replies = [(Pod("zk-0", uid, ""), SrvrReply(uid, mode)) for uid, mode in (("old", old_mode), ("new", new_mode))]
    sample = Sample(0.0, index_replies(replies))
    assert (sample.serving, len(sample.leaders)) == (serving, leaders)


def test_real_cluster_reboots_no_host_path():
    choices = {(spec.work, spec.ensemble.storage) for spec in map(restrict_to_real, SPECS)}
    assert (Work.REBOOT, Storage.HOST_PATH) not in choices
    assert (Work.REBOOT, Storage.LOCAL) in choices


def make_pod(app, node=None, message="0/2 nodes are available: 2 Insufficient memory."):
    conditions = [] if node else [{"reason": "Unschedulable", "message": message}]
    metadata = {"uid": f"{app}-{node}", "labels": {"app": app}}
    return {"metadata": metadata, "spec": {"nodeName": node}, "status": {"conditions": conditions}}


NEW_ZONES = {
    "no pod waits": ([make_pod("zk", "node-1")], []),
    "a pod waits, and its fellow is in the first zone": ([make_pod("zk", "node-1"), make_pod("zk")], ["zone-2"]),
    "the pod selects its host": ([make_pod("bound")], []),
    "the pod waits for its PVC": ([make_pod("zk", message="pod has unbound immediate PersistentVolumeClaims")], []),
}


@pytest.mark.parametrize(("pods", "expected"), NEW_ZONES.values(), ids=NEW_ZONES)
def test_autoscaler_adds_one_node_for_a_pod_that_can_use_it(monkeypatch, pods, expected):
    monkeypatch.setattr(autoscaler, "PATIENCE", 0.0)
    spec = replace(
        generate(1),
        zones={"node-1": "zone-1", "node-2": "zone-2"},
        ensemble=Workload("zk", 10, ("node-1", "node-2")),
        apps=(Workload("bound", 10, ("node-1",), selects_host=True),),
    )
    machines = mock.Mock()
    machines.list_nodes.return_value = {"node-1": {"metadata": {"labels": {ZONE_LABEL: "zone-1"}}}}
    machines.has_started.return_value = False

    stand_in = autoscaler.AutoscalerStandIn(machines, spec)
    stand_in.step(pods)
    stand_in.step(pods)
    assert [call.args[0][ZONE_LABEL] for call in machines.join.call_args_list] == expected


def test_error_in_background_is_raised():
    step = mock.Mock(side_effect=KeyError)
    with pytest.raises(KeyError), repeat_in_background(step, 0.0):
        block_until(lambda: step.called)


def make_context(folder):
    return SeedContext(deployed=mock.Mock(), surroundings=mock.Mock(), environment={}, timeout=1, folder=folder)


def test_command_is_killed_at_hard_limit(tmp_path):
    log = tmp_path / "log"
    assert make_context(tmp_path).run(["sleep", "3600"], stdout=log, stderr=log, deadline=time.monotonic()) is None


def test_command_can_be_interrupted_instead(tmp_path):
    log = tmp_path / "log"
    process = mock.Mock()
    process.wait.side_effect = [subprocess.TimeoutExpired("zktui", 0), 130, 130]
    with mock.patch.object(subprocess, "Popen", return_value=process):
        exit_code = make_context(tmp_path).run(["zktui"], stdout=log, stderr=log, deadline=0.0, interrupts=True)
    assert exit_code is None
    assert process.mock_calls[1:3] == [mock.call.send_signal(signal.SIGINT), mock.call.wait(DEADLINE)]
