"""Benchmarks the drain of a member's node with 100 other pods, on the real cluster."""

import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from tests.bench import resource_usage, tools
from tests.bench.tools import BITS_PER_SECOND, DELAY_SECONDS
from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.busy_cluster import make_workload, run_workloads
from tests.e2e.drain_methods import DrainHarness
from tests.scenarios.api import RawApiClient
from tests.scenarios.latency_proxy import LatencyProxy

SECTION = "Drain of a node with 100 other pods, on real Kubernetes"
ROUNDS = 3
NAMESPACES = 10
PODS_PER_NAMESPACE = 10
LINKS = {
    "From the cordon until they are gone": {},
    "The same on the slow link": {"round_trip": 2 * DELAY_SECONDS, "bits_per_second": BITS_PER_SECOND},
}


def wait_for_cordon(api, node, version):
    for event in api.watch("/api/v1/nodes", version, int(CLUSTER_DEADLINE)):
        if event["object"]["metadata"]["name"] == node and event["object"]["spec"].get("unschedulable"):
            return time.monotonic()
    raise AssertionError(f"{node} was not cordoned")


def wait_for_deletions(api, pods):
    remaining = {pod["metadata"]["uid"] for pod in pods["items"]}
    for event in api.watch("/api/v1/pods", pods["metadata"]["resourceVersion"], int(CLUSTER_DEADLINE)):
        if event["type"] == "DELETED":
            remaining.discard(event["object"]["metadata"]["uid"])
        if not remaining:
            return time.monotonic()
    raise AssertionError(f"{len(remaining)} pods were not deleted")


def time_drain(cluster, node, command, env):
    """Return the seconds from the cordon until the other pods are deleted, as the API server's watches report them."""
    with closing(RawApiClient(cluster.kubeconfig)) as api, ThreadPoolExecutor(2) as watches:
        pods = api.get("/api/v1/pods?labelSelector=app%3Dfiller")
        assert len(pods["items"]) == NAMESPACES * PODS_PER_NAMESPACE
        cordoned_at = watches.submit(wait_for_cordon, api, node, pods["metadata"]["resourceVersion"])
        deleted_at = watches.submit(wait_for_deletions, api, pods)
        resource_usage.measure_command([*command, node, "--ignore-daemonsets"], env)
        return deleted_at.result() - cordoned_at.result()


@pytest.mark.parametrize("label", LINKS, ids=["direct", "slow"])
def test_drain_of_a_busy_node(real_nodes, page, tmp_path, label):
    harness = DrainHarness(real_nodes)
    commands = {
        "zktui": [*tools.ZKTUI_COMMAND, "maintain", "--yes", "--hold", "leave", "--dwell", "0s"],
        "kubectl drain": [harness.kubectl_path, "drain"],
    }
    seconds = defaultdict(list)
    for _ in range(page.get_rounds(ROUNDS)):
        for name, command in commands.items():
            node = real_nodes.find_member("follower")["node"]
            # The replacements stay Pending, so that their start does not compete for the machine.
            selector = {"kubernetes.io/hostname": node}
            fillers = [
                make_workload(f"team-{number}", "filler", PODS_PER_NAMESPACE, nodeSelector=selector)
                for number in range(NAMESPACES)
            ]
            proxy = LatencyProxy(real_nodes.kubeconfig, tmp_path / "proxy", **LINKS[label])
            with run_workloads(harness, fillers), proxy:
                env = tools.build_env(real_nodes, proxy.kubeconfig)
                seconds[name].append(time_drain(real_nodes, node, command, env))
            harness.uncordon(node)
            real_nodes.wait_for_quorum()
    page.add(SECTION, label, "s", seconds.pop("zktui"), seconds)
