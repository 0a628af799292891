"""A sync over a slow link is named: as one in progress under a quorum, and as one that exceeds initLimit without."""

import json
import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

from kazoo.client import KazooClient

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.own_namespace import own_namespace
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.faults import find_server_pid
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import wait_for_member_names

NAMESPACE = "slow-sync"
MANIFEST = Path(__file__).parents[2] / "manifests" / "zookeeper.yaml"
MANIFEST_EDITS = {
    "init_limit=10 ": "init_limit=5 ",
    "-Dsun.net.inetaddr.ttl=1": "-Dzookeeper.forceSnapshotSync=true -Dsun.net.inetaddr.ttl=1",
}
SLOW_LINK = ("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "4mbit", "burst", "64kb", "latency", "100ms")
"""The 30 MB of the test take a minute over this link, and initLimit is 10 s."""


def apply_manifest(cluster, folder):
    text = MANIFEST.read_text()
    for old, new in MANIFEST_EDITS.items():
        assert old in text
        text = text.replace(old, new)
    path = folder / "zookeeper.yaml"
    path.write_text(text)
    run_kubectl(cluster, "-n", NAMESPACE, "apply", "-f", str(path))
    run_kubectl(cluster, "-n", NAMESPACE, "rollout", "status", "statefulset/zk")
    wait_for_member_names(cluster, NAMESPACE)


def fill(pod):
    client = KazooClient(pod["status"]["podIP"])
    try:
        client.start()
        for _ in range(60):
            client.create("/item-", os.urandom(500_000), sequence=True)
    finally:
        client.stop()
        client.close()


def test_slow_sync_is_named_with_and_without_a_quorum(live_cluster, short_tmp_path):
    def read_ensemble():
        (ensemble,) = live_cluster.zktui("-n", NAMESPACE, "status", "-o", "json").json()["ensembles"]
        return ensemble

    def list_members_with(reason):
        problems = (problem for problem in read_ensemble()["problems"] if problem["code"] == "member-down")
        return {problem["subject"] for problem in problems if problem["reason"] == reason}

    with own_namespace(live_cluster, NAMESPACE, short_tmp_path):
        apply_manifest(live_cluster, short_tmp_path)
        wait_for("three serving members", lambda: read_ensemble()["quorum"]["serving"] == 3)
        leader = read_ensemble()["leader"]
        items = json.loads(run_kubectl(live_cluster, "-n", NAMESPACE, "get", "pods", "-o", "json"))["items"]
        pods = {pod["metadata"]["name"]: pod for pod in items}
        follower = min(pods.keys() - {leader})
        fill(pods[leader])
        pids = {name: find_server_pid(pod) for name, pod in pods.items()}
        for pid in pids.values():
            subprocess.run(["nsenter", "--target", str(pid), "--net", *SLOW_LINK], check=True)

        command = [sys.executable, "-m", "zktui", "-n", NAMESPACE]
        with closing(Terminal(command, live_cluster.build_env(), short_tmp_path)) as ui:
            os.kill(pids[follower], signal.SIGKILL)
            ui.wait_for_text("still syncing", deadline=CLUSTER_DEADLINE)
            assert list_members_with("Syncing") == {follower}
            assert "DNS" not in live_cluster.zktui("-n", NAMESPACE, "status").out

            os.kill(pids[leader], signal.SIGKILL)
            ui.wait_for_text("within initLimit", deadline=CLUSTER_DEADLINE)
            wait_for("every member to share the cause", lambda: list_members_with("SyncTimeout") == pods.keys())
