"""Tests that the demo serves logs like the kubelet (validateContainerLogStatus, GetContainerLogs, ReadLogs in 1.37)."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.demo.kubelet.node_harness import NodeHarness, container_status
from zktui.demo.kubelet.container_log import ContainerLog
from zktui.demo.kubelet.runtime import PodLogOptions

FAILING_COMMAND = ["start-zookeeper", "--nonsense=1"]


@pytest.fixture
async def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[NodeHarness]:
    monkeypatch.setattr("zktui.demo.kubelet.container_runner.INITIAL_BACKOFF", 300.0)
    node = NodeHarness(tmp_path)
    yield node
    await node.stop()


async def read_log(node: NodeHarness, *, previous: bool) -> bytes:
    options = PodLogOptions(previous=previous, timestamps=True)
    return b"".join([chunk async for chunk in node.kubelet.stream_logs("default", "zk-0", options)])


async def test_previous_and_current_logs_are_equal_during_backoff(node: NodeHarness) -> None:
    node.create_pod("zk-0", command=FAILING_COMMAND)
    await node.wait_for_pod(
        lambda pod: container_status(pod)["state"].get("waiting", {}).get("reason") == "CrashLoopBackOff", "zk-0"
    )
    current = await read_log(node, previous=False)
    assert b"unknown flag" in current
    assert await read_log(node, previous=True) == current


async def test_removed_container_returns_kubelet_error_as_log(node: NodeHarness, tmp_path: Path) -> None:
    node.create_pod("zk-0", command=FAILING_COMMAND, restartPolicy="Never")
    pod = await node.wait_for_pod(lambda pod: "terminated" in container_status(pod)["state"], "zk-0")
    (tmp_path / "logs" / pod["metadata"]["uid"] / "c" / "0.log").unlink()
    expected = f"unable to retrieve container logs for {container_status(pod)['containerID']}"
    assert await read_log(node, previous=False) == expected.encode()


async def test_rotated_file_is_not_served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.demo.kubelet.container_log.MAX_LOG_BYTES", 10)
    log = ContainerLog(tmp_path / "0.log")
    log.append(b"rotated")
    log.append(b"current")
    log.close()
    assert [chunk async for chunk in log.read(PodLogOptions())] == [b"current\n"]
