"""An ensemble whose maxClientCnxns leaves zktui one connection, verified by restart counts and server logs."""

import sys
from pathlib import Path

import pytest

from tests.scenarios import shapes
from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, deploy_shape, find_pod_node, list_pods, run_kubectl
from tests.scenarios.terminal import Terminal

NAMESPACE = "limited"
LIMIT_NOTE = "maxClientCnxns is 2: client probe and background sessions are off"


def make_shape() -> shapes.Shape:
    labels = {"app": "zk"}
    servers = {n + 1: f"zk-{n}.zk-hs.{NAMESPACE}.svc.cluster.local:{shapes.PEER_PORTS}" for n in range(3)}
    settings = {"clientPort": "2181", "maxClientCnxns": "2", "4lw.commands.whitelist": "srvr,ruok,mntr,conf"}
    script = "printf ruok | nc -w 5 127.0.0.1 2181 | grep -q imok"
    probe = {"exec": {"command": ["sh", "-c", script]}, "periodSeconds": 1, "timeoutSeconds": 10}
    startup = {**probe, "failureThreshold": 300}
    server = shapes.make_container(
        "zookeeper", "zookeeper:3.9", {"client": 2181}, startupProbe=startup, livenessProbe=probe
    )
    pod = shapes.make_pod_template(labels, shapes.make_zoo_cfg(servers, **settings), [server], labels)
    objects = [
        shapes.make_service("zk-hs", labels),
        shapes.make_pdb("zk", labels, maxUnavailable=1),
        shapes.make_stateful_set("zk", "zk-hs", 3, pod),
    ]
    return shapes.Shape(NAMESPACE, objects, "app=zk", ["zk-hs"])


def count_rejections(cluster: ScenarioCluster, *names: str) -> list[int]:
    return [run_kubectl(cluster, "-n", NAMESPACE, "logs", name).count("Too many connections") for name in names]


def test_maintenance_and_tui_stay_within_connection_limit(empty_cluster: ScenarioCluster, folder: Path) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    shape = make_shape()
    with deploy_shape(empty_cluster, shape, folder):
        run_kubectl(empty_cluster, "-n", NAMESPACE, "rollout", "status", "statefulset/zk")
        wait_for(
            "status to report the connection limit",
            lambda: f"! {LIMIT_NOTE}" in empty_cluster.zktui("-n", NAMESPACE, "status").out,
        )
        rejections = count_rejections(empty_cluster, "zk-1", "zk-2")

        command = [sys.executable, "-m", "zktui", "-n", NAMESPACE, "--read-only"]
        terminal = Terminal(command, empty_cluster.build_env(), folder)
        try:
            terminal.wait_for_text("quorum 3/3", LIMIT_NOTE, "zookeeper (2)")
        finally:
            terminal.close()

        probe_result = empty_cluster.zktui("-n", NAMESPACE, "probe")
        assert probe_result.code == EXIT_NO_GO and "maxClientCnxns is 2" in probe_result.err, probe_result

        node = find_pod_node(empty_cluster, shape, "zk-0")
        result = empty_cluster.zktui("-n", NAMESPACE, "maintain", node, "--yes", "--dwell", "2s", "--hold", "5s")
        assert result.code == 0, result
        assert "The client probe is off on zk-0, zk-1 and zk-2, where maxClientCnxns is 2." in result.out
        restarts = [pod["status"]["containerStatuses"][0]["restartCount"] for pod in list_pods(empty_cluster, shape)]
        assert restarts == [0, 0, 0]
        assert count_rejections(empty_cluster, "zk-1", "zk-2") == rejections
