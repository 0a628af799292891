"""Tests that commands in a pod cannot affect the user's other processes, both with namespaces and with emulation."""

import asyncio
import subprocess
from collections.abc import AsyncGenerator
from pathlib import Path

import pytest
import pytest_asyncio

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.demo_processes import get_main_pid
from tests.embedded.schedule_env import wait_until
from zktui.demo.cluster import DemoCluster, IsolationError
from zktui.demo.kubelet.runtime import ExecProcess
from zktui.demo.storage.unstructured import JsonObject, is_ready

pytestmark = pytest.mark.asyncio(loop_scope="module")


@pytest_asyncio.fixture(params=["namespaces", "emulation"], scope="module", loop_scope="module")
async def cluster(request: pytest.FixtureRequest) -> AsyncGenerator[DemoCluster]:
    """Provide two serving members under each isolation mechanism, shared by all tests of this module."""
    cluster = DemoCluster(nodes=2, members=2, isolation=request.param)
    try:
        await cluster.__aenter__()
    except IsolationError as exc:
        pytest.skip(str(exc))
    try:
        await cluster.wait_ready()
        yield cluster
    finally:
        await cluster.stop()


async def exec_in_pod(cluster: DemoCluster, pod: str, *command: str) -> tuple[str, int]:
    """Return the stdout and exit code that `kubectl exec` would give."""
    process: ExecProcess = await cluster.kubelet.exec("default", pod, "", list(command))
    out = b"".join([chunk async for chunk in process.stdout])
    return out.decode(), await process.wait()


def get_restart_count(cluster: DemoCluster, name: str) -> int:
    return cluster.store.get("pods", "default", name)["status"]["containerStatuses"][0]["restartCount"]


async def wait_for_restart(cluster: DemoCluster, name: str, count: int) -> JsonObject:
    """Wait until the pod is Ready after at least `count` restarts, and return its container's status."""
    async with asyncio.timeout(CLUSTER_DEADLINE):
        while True:
            pod = cluster.store.get("pods", "default", name)
            status = pod["status"]["containerStatuses"][0]
            if status["restartCount"] >= count and is_ready(pod):
                return status
            await asyncio.sleep(0.05)


async def test_client_in_pod_reaches_its_server(cluster: DemoCluster) -> None:
    assert (await exec_in_pod(cluster, "zk-1", "zkCli.sh", "create", "/contained", "well"))[1] == 0
    out, code = await exec_in_pod(cluster, "zk-0", "zkCli.sh", "get", "/contained")
    assert code == 0 and "well" in out.splitlines()


async def test_freeze_and_kill_faults_reach_server(cluster: DemoCluster) -> None:
    pid, before = get_main_pid(cluster.kubelet, "zk-1"), get_restart_count(cluster, "zk-1")
    assert await cluster.faults.inject("freeze-member", "zk-1") == "zk-1 is frozen"
    await wait_until("the server to freeze", lambda: "\nState:\tT" in Path(f"/proc/{pid}/status").read_text(), DEADLINE)
    assert await cluster.faults.inject("thaw-member", "zk-1") == "zk-1 is resumed"
    await wait_until("the server to resume", lambda: "\nState:\tS" in Path(f"/proc/{pid}/status").read_text(), DEADLINE)
    assert await cluster.faults.inject("kill-member", "zk-1") == "zk-1 was killed"
    terminated = (await wait_for_restart(cluster, "zk-1", before + 1))["lastState"]["terminated"]
    assert terminated["exitCode"] == 137
    await wait_until("the server to exit", lambda: not Path(f"/proc/{pid}").exists(), DEADLINE)


@pytest.mark.sample
async def test_pod_can_kill_only_its_own_server(cluster: DemoCluster, host_jvm: subprocess.Popen[bytes]) -> None:
    other_pid = get_main_pid(cluster.kubelet, "zk-1")
    out, code = await exec_in_pod(cluster, "zk-0", "ps", "-efww")
    rows = [line.split(maxsplit=7) for line in out.splitlines()[1:]]
    assert code == 0
    assert [(row[0], row[1], row[2]) for row in rows[:1]] == [("zookeep+", "1", "0")]
    assert rows[0][7].startswith("bash /opt/scripts/start-zookeeper --servers=2 ")
    assert rows[1][2] == "1"
    assert rows[1][7].startswith("java -Xmx512m ") and "QuorumPeerMain /opt/zookeeper/conf/zoo.cfg" in rows[1][7]
    assert [row[7] for row in rows[2:]] == ["ps -efww"]

    assert await exec_in_pod(cluster, "zk-0", "pkill", "java") == ("", 0)
    terminated = (await wait_for_restart(cluster, "zk-0", 1))["lastState"]["terminated"]
    assert (terminated["exitCode"], terminated["reason"]) == (143, "Error")
    assert await exec_in_pod(cluster, "zk-0", "kill", str(host_jvm.pid)) == ("", 1), "a host PID must be unknown"
    assert await exec_in_pod(cluster, "zk-0", "kill", "1") == ("", 0)

    def has_exited_again() -> bool:
        status = cluster.store.get("pods", "default", "zk-0")["status"]["containerStatuses"][0]
        return "waiting" in status["state"] and status["lastState"]["terminated"]["exitCode"] == 143

    await wait_until("the server to exit again", has_exited_again, DEADLINE)
    assert host_jvm.poll() is None, "a JVM outside the cluster was killed"
    assert get_main_pid(cluster.kubelet, "zk-1") == other_pid, "another pod's server was killed"
