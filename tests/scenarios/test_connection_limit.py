"""An ensemble whose maxClientCnxns leaves zktui one connection, judged by its restart counts and its servers' logs."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.scenarios import shapes
from tests.scenarios.cluster import Stage, eventually, has
from tests.scenarios.extra_ensembles import NO_GO, playing, pods, typed
from tests.scenarios.terminal import Terminal

NAMESPACE = "limited"
NOTE = "maxClientCnxns is 2: client probe and background sessions are off"


def make_shape() -> shapes.Shape:
    labels = {"app": "zk"}
    servers = {n + 1: f"zk-{n}.zk-hs.{NAMESPACE}.svc.cluster.local:{shapes.PEERS}" for n in range(3)}
    settings = {"clientPort": "2181", "maxClientCnxns": "2", "4lw.commands.whitelist": "srvr,ruok,mntr,conf"}
    script = "printf ruok | nc -w 5 127.0.0.1 2181 | grep -q imok"
    probe = {"exec": {"command": ["sh", "-c", script]}, "periodSeconds": 1, "timeoutSeconds": 10}
    startup = {**probe, "failureThreshold": 300}
    server = shapes.container("zookeeper", "zookeeper:3.9", {"client": 2181}, startupProbe=startup, livenessProbe=probe)
    pod = shapes.template(labels, shapes.zoo_cfg(servers, **settings), [server], labels)
    objects = [
        shapes.service("zk-hs", labels),
        shapes.budget("zk", labels, maxUnavailable=1),
        shapes.stateful_set("zk", "zk-hs", 3, pod),
    ]
    return shapes.Shape(NAMESPACE, objects, "app=zk", ["zk-hs"])


def count_rejections(stage: Stage, *names: str) -> list[int]:
    return [typed(stage, "-n", NAMESPACE, "logs", name).count("Too many connections") for name in names]


def test_a_maintenance_and_the_screen_get_no_member_killed(theatre: Stage, folder: Path) -> None:
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    shape = make_shape()
    with playing(theatre, shape, folder):
        typed(theatre, "-n", NAMESPACE, "rollout", "status", "statefulset/zk")
        eventually("all members up", lambda: f"! {NOTE}" in theatre.zktui("-n", NAMESPACE, "status").out)
        rejections = count_rejections(theatre, "zk-1", "zk-2")

        command = [sys.executable, "-m", "zktui", "-n", NAMESPACE, "--read-only"]
        terminal = Terminal(command, theatre.environment(), folder)
        try:
            terminal.wait("quorum 3/3", NOTE, "zookeeper (2)")
        finally:
            terminal.close()

        probed = theatre.zktui("-n", NAMESPACE, "probe")
        assert probed.code == NO_GO and "maxClientCnxns is 2" in probed.err, probed

        node = next(pod["spec"]["nodeName"] for pod in pods(theatre, shape) if pod["metadata"]["name"] == "zk-0")
        ended = theatre.zktui("-n", NAMESPACE, "maintain", node, "--yes", "--dwell", "2s", "--hold", "5s")
        assert ended.code == 0, ended
        assert "The client probe is off on zk-0, zk-1 and zk-2, where maxClientCnxns is 2." in ended.out
        assert [pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods(theatre, shape)] == [0, 0, 0]
        assert count_rejections(theatre, "zk-1", "zk-2") == rejections
