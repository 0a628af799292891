"""The command that zktui suggests for a known cause works as printed, and brings the ensemble back."""

import re
import shlex

import pytest

from tests.scenarios.cluster import FAST_HEARTBEAT, ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import run_kubectl


@pytest.fixture
def own_cluster(tmp_path):
    cluster = ScenarioCluster(tmp_path, 4, 3, *FAST_HEARTBEAT)
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


def wait_for_problem(cluster, message):
    def find():
        (ensemble,) = cluster.zktui("status", "-o", "json").json()["ensembles"]
        return next((problem for problem in ensemble["problems"] if message in problem["message"]), None)

    return wait_for(f"a problem with {message!r}", find, interval=1.0)


def run_printed(cluster, command):
    program, *arguments = shlex.split(command)
    assert program == "kubectl"
    run_kubectl(cluster, *arguments)


def test_scale_down_that_has_cost_the_quorum_is_undone(own_cluster):
    run_kubectl(own_cluster, "scale", "statefulset/zk", "--replicas=1")

    problem = wait_for_problem(own_cluster, "statefulset/zk was scaled down to 1")
    text = own_cluster.zktui("status").out
    run_printed(own_cluster, problem["command"])

    assert problem["code"] == "no-quorum"
    assert text.count("Next:") == 1
    own_cluster.wait_for_quorum()


def test_pod_that_is_terminating_on_a_dead_node_is_released(own_cluster):
    member = own_cluster.find_member("follower")
    assert own_cluster.zktui("demo", "--break", f"stop-node={member['node']}").code == 0
    run_kubectl(own_cluster, "delete", "pod", member["pod"], "--wait=false")

    problem = wait_for_problem(own_cluster, f"{member['pod']} is stuck in Terminating")
    report = own_cluster.zktui(*shlex.split(problem["command"])[1:]).out
    (taint_command,) = re.findall(r"`(kubectl .*taint .*?)`", report)
    run_printed(own_cluster, taint_command)

    own_cluster.wait_for_quorum()
