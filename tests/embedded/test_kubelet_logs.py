"""Tests of `incident` and `logs` against real servers that are crash-looping or whose logs are rotated or removed."""

import asyncio
import os
import time
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios import fork_server
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, wait_for
from tests.scenarios.waits import get_container_status, get_pod
from zktui.clients.kube.api.log_rotation import START_GRACE
from zktui.demo.cluster import DemoCluster
from zktui.demo.kubelet.container_log import ContainerLog

POD_NAMES = ("zk-0", "zk-1", "zk-2")


def get_log(cluster: DemoCluster, name: str) -> ContainerLog:
    log = cluster.kubelet._get_runner("default", name, "").log  # pyright: ignore[reportPrivateUsage]  # no public way
    assert log is not None
    return log


async def crash_until_backoff(cluster: DemoCluster, api: RawApiClient, name: str) -> None:
    """Kill the server twice. Its second container logs one slow fsync."""
    await cluster.faults.inject("kill-member", name)

    def has_restarted() -> bool:
        status = get_container_status(get_pod(api, name))
        return status["restartCount"] == 1 and "running" in status["state"]

    await asyncio.to_thread(wait_for, "a restart", has_restarted)
    get_log(cluster, name).append(b"fsync-ing the write ahead log in SyncThread:1 took 987654ms which will")
    await cluster.faults.inject("kill-member", name)
    await asyncio.to_thread(
        wait_for, "CrashLoopBackOff", lambda: "waiting" in get_container_status(get_pod(api, name))["state"]
    )


async def test_incident_and_logs_handle_backoff_rotation_and_removed_logs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("zktui.demo.kubelet.container_runner.INITIAL_BACKOFF", 300.0)
    kubeconfig = tmp_path / "kubeconfig"
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)}

    async def run(*argv: str) -> CommandResult:
        return CommandResult(*await asyncio.to_thread(fork_server.run_forked, argv, environment, CLUSTER_DEADLINE))

    async with DemoCluster() as cluster:
        await cluster.wait_ready(CLUSTER_DEADLINE)
        after_grace = time.time() + START_GRACE
        cluster.write_kubeconfig(kubeconfig)
        api = RawApiClient(kubeconfig)
        try:
            await crash_until_backoff(cluster, api, "zk-0")
        finally:
            api.close()
        result = await run("incident", "-o", "json")
        assert result.code == 0, result
        lines = [line["text"] for event in result.json()["events"] for line in event["lines"]]
        assert sum("987654ms" in line for line in lines) == 1

        await asyncio.to_thread(wait_for, "START_GRACE to pass", lambda: time.time() > after_grace)
        get_log(cluster, "zk-1").rotate()
        get_log(cluster, "zk-1").append(b"the first line of the new file")
        get_log(cluster, "zk-0").delete()
        for command in ("incident", "logs"):
            result = await run(command, "--since", "1h")
            assert result.code == 1, result
            errors = {
                name: [line for line in result.err.splitlines() if f"log of {name}" in line] for name in POD_NAMES
            }
            assert ["unable to retrieve container logs" in line for line in errors["zk-0"]] == [True]
            assert ["rotated logs" in line for line in errors["zk-1"]] == [True]
            assert errors["zk-2"] == []
