"""The node checks with the cluster's own controllers and scheduler, judged by the API server."""

import shlex

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.node_work import NODES_PATH, is_cordoned, open_terminal, run_pinned_workload
from tests.scenarios.runs import find_newest_run
from tests.scenarios.waits import SHORT_DWELL, wait_for_healthy


@pytest.mark.parametrize("way_out", ["continue", "resume"])
def test_next_node_waits_for_a_workload_that_cannot_come_back(cluster, api, empty_node, folder, way_out):
    follower = next(m["node"] for m in wait_for_healthy(cluster)["members"] if m["role"] == "follower")
    calls = folder / "calls"
    command = f"echo {{node}} >> {shlex.quote(str(calls))}"
    arguments = ("maintain", empty_node.name, follower, "--yes", "--exec", command, *SHORT_DWELL)

    with run_pinned_workload(api, empty_node.name):
        api.patch(f"{NODES_PATH}/{empty_node.name}", {"metadata": {"labels": {"pinned": None}}})
        if way_out == "resume":
            result = cluster.zktui(*arguments, "--hold-timeout", "10s")
            assert result.code == 3 and "--no-wait-for workloads" in result.out, result
            assert calls.read_text().split() == [empty_node.name] and not is_cordoned(api, follower)
            result = cluster.zktui("resume", find_newest_run(cluster.folder), "--yes", "--no-wait-for", "workloads")
            assert result.code == 0, result
        else:
            with open_terminal(cluster, *arguments) as terminal:
                terminal.wait_for_text("ReplicaSet default/pinned", "type continue", deadline=CLUSTER_DEADLINE)
                assert calls.read_text().split() == [empty_node.name] and not is_cordoned(api, follower)
                terminal.press("continue", "Enter")
                assert terminal.wait_for_exit(2 * CLUSTER_DEADLINE) == 0
    assert calls.read_text().split() == [empty_node.name, follower]
    wait_for_healthy(cluster)
