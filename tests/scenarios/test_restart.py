"""`zktui restart` on real servers. Each member's `srvr` is the witness."""

import shlex
import signal
import subprocess
import sys

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import (
    EXIT_NO_GO,
    assert_no_outage_except_elections,
    build_monitor_args,
    deploy_shape,
    run_kubectl,
)
from tests.scenarios.shapes import MOVABLE_SHAPES
from tests.scenarios.small_ensembles import deploy_any_size, list_uids, make_shape, run_zktui, wait_for_serving


def list_replaced(before, after):
    return sorted(name for name, uid in before.items() if after.get(name) != uid)


def make_shape_that_stays_ready(replicas):
    """A frozen server fails a TCP probe once its backlog is full, and its PDB would then refuse the eviction."""
    shape = make_shape("default", replicas)
    _, budget, statefulset = shape.objects
    budget["spec"]["maxUnavailable"] = 1
    del statefulset["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]
    return shape


def break_members(cluster, fault, *names):
    for name in names:
        assert cluster.zktui("demo", "--break", f"{fault}={name}").code == 0


@pytest.mark.parametrize(
    "shape_name", [pytest.param("deployments-with-claims", marks=pytest.mark.real), "strimzi", "stackable"]
)
def test_restart_of_the_leader_causes_one_election_and_no_outage(empty_cluster, folder, shape_name):
    shape = MOVABLE_SHAPES[shape_name]()
    with deploy_shape(empty_cluster, shape, folder):
        monitor_args = build_monitor_args(empty_cluster, shape, folder)
        with monitor_ensemble(DrainHarness(empty_cluster), folder / "client.log", *monitor_args) as monitoring:
            arguments = ("restart", "leader", "--yes", "--acknowledge", "no-budget", "-o", "json")
            restarted = run_zktui(empty_cluster, shape, *arguments)
        assert restarted.code == 0, restarted
        result = restarted.json()
        assert result["replacement"] in list_uids(empty_cluster, shape)
        reasons = run_kubectl(empty_cluster, "-n", shape.name, "get", "events", "-o", "jsonpath={.items[*].reason}")
        assert {"ZktuiEvicted", "ZktuiVerified"} <= set(reasons.split())

    stats = monitoring.stats
    (evicted,) = stats.evictions
    assert result["pod"].startswith(evicted), "the monitor names a Deployment's member without the pod's suffix"
    assert stats.elections == result["elections"] == 1
    assert_no_outage_except_elections(stats)
    assert stats.writes.is_durable, stats.writes
    assert run_kubectl(empty_cluster, "get", "nodes", "--field-selector=spec.unschedulable=true", "-o", "name") == ""


@pytest.mark.sample
def test_frozen_member_is_restarted_and_no_other_meanwhile(empty_cluster, folder):
    shape = make_shape("default")
    with deploy_any_size(empty_cluster, shape, folder):
        before = list_uids(empty_cluster, shape)
        break_members(empty_cluster, "freeze-member", "zk-0")
        wait_for_serving(empty_cluster, shape, 2)

        refused = run_zktui(empty_cluster, shape, "restart", "zk-1", "--yes")
        assert refused.code == EXIT_NO_GO, refused
        assert "zk-0" in refused.out
        assert list_uids(empty_cluster, shape) == before

        (problem,) = run_zktui(empty_cluster, shape, "status", "-o", "json").json()["ensembles"][0]["problems"]
        _, *advised = shlex.split(problem["command"])
        restarted = empty_cluster.zktui(*advised, "--yes")
        assert restarted.code == 0, restarted
        wait_for_serving(empty_cluster, shape, 3)
        assert list_replaced(before, list_uids(empty_cluster, shape)) == ["zk-0"]


def test_two_frozen_members_need_an_acknowledgment_that_yes_does_not_imply(empty_cluster, folder):
    shape = make_shape_that_stays_ready(3)
    with deploy_any_size(empty_cluster, shape, folder):
        before = list_uids(empty_cluster, shape)
        break_members(empty_cluster, "freeze-member", "zk-0", "zk-1")
        codes = ["silent-member:default/zk-0", "data-loss:default/zk-0"]  # The shape has no volumes.

        def read_refusal():
            refused = run_zktui(empty_cluster, shape, "restart", "zk-0", "--yes", "--timeout", "5s", "-o", "json")
            assert refused.code == EXIT_NO_GO, refused
            return refused.json().get("unacknowledged") == codes

        wait_for("the refusal to name the codes", read_refusal)
        assert list_uids(empty_cluster, shape) == before

        acknowledgments = [f"--acknowledge={code}" for code in codes]
        restarted = run_zktui(empty_cluster, shape, "restart", "zk-0", "--yes", *acknowledgments)
        assert restarted.code == 0, restarted
        wait_for_serving(empty_cluster, shape, 2)
        assert list_replaced(before, list_uids(empty_cluster, shape)) == ["zk-0"]


def test_frozen_single_server_is_restarted_once_the_outage_is_accepted(empty_cluster, folder):
    shape = make_shape_that_stays_ready(1)
    with deploy_any_size(empty_cluster, shape, folder):
        break_members(empty_cluster, "freeze-member", "zk-0")
        refused = run_zktui(empty_cluster, shape, "restart", "zk-0", "--yes")
        assert refused.code == EXIT_NO_GO, refused
        assert "--accept-outage" in refused.err

        accepted = ("restart", "zk-0", "--yes", "--accept-outage")
        refused = run_zktui(empty_cluster, shape, *accepted)
        assert refused.code == EXIT_NO_GO, "the checks for data always apply"

        restarted = run_zktui(empty_cluster, shape, *accepted, "--acknowledge", "data-loss:default/zk-0")
        assert restarted.code == 0, restarted
        wait_for_serving(empty_cluster, shape, 1)


def test_interrupt_after_the_eviction_says_what_it_leaves(empty_cluster, folder):
    shape = make_shape("default")
    with deploy_any_size(empty_cluster, shape, folder):
        before = list_uids(empty_cluster, shape)
        command = [sys.executable, "-m", "zktui", "restart", "zk-1", "--yes"]
        with subprocess.Popen(command, env=empty_cluster.build_env(), stdout=subprocess.PIPE, text=True) as process:
            wait_for("the eviction", lambda: list_uids(empty_cluster, shape).get("zk-1") != before["zk-1"])
            process.send_signal(signal.SIGINT)
            output, _ = process.communicate(timeout=CLUSTER_DEADLINE)

        assert process.returncode == 130
        assert "zk-1 was evicted and has not rejoined yet" in output
        holder_path = "jsonpath={.spec.holderIdentity}"
        assert run_kubectl(empty_cluster, "get", "lease", "zktui-maintenance", "-o", holder_path) == ""
        wait_for_serving(empty_cluster, shape, 3)
