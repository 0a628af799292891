"""Tests of the generated clusters, and of the stand-ins that act on them."""

import time
from dataclasses import replace
from unittest import mock

import pytest

from tests.scenarios.nodes import ZONE_LABEL
from tests.seeds import autoscaler
from tests.seeds.background import repeat_in_background
from tests.seeds.drains import DrainContext
from tests.seeds.generate import generate, restrict_to_real
from tests.seeds.spec import AntiAffinity, Autoscaler, LateChange, Storage, Work, Workload, sum_sizes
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


def test_command_is_killed_at_hard_limit(tmp_path):
    context = DrainContext(
        deployed=mock.Mock(),
        surroundings=mock.Mock(),
        environment={},
        timeout=1,
        deadline=time.monotonic(),
        folder=tmp_path,
    )
    assert context.run(["sleep", "3600"], stdout=tmp_path / "out", stderr=tmp_path / "err") is None
