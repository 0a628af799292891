"""The demo serves logs as the kubelet does (validateContainerLogStatus, GetContainerLogs and ReadLogs in 1.37)."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.demo.kubelet.test_kubelet import Node, container
from zktui.demo.kubelet.container_log import ContainerLog
from zktui.demo.kubelet.runtime import PodLogOptions

FAILING = ["start-zookeeper", "--nonsense=1"]


@pytest.fixture
async def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Node]:
    monkeypatch.setattr("zktui.demo.kubelet.container_runner.INITIAL_BACKOFF", 300.0)
    result = Node(tmp_path)
    yield result
    await result.stop()


async def read_log(node: Node, *, previous: bool) -> bytes:
    options = PodLogOptions(previous=previous, timestamps=True)
    return b"".join([chunk async for chunk in node.kubelet.stream_logs("default", "zk-0", options)])


async def test_previous_and_current_are_the_same_during_back_off(node: Node) -> None:
    node.pod("zk-0", command=FAILING)
    await node.until(lambda pod: container(pod)["state"].get("waiting", {}).get("reason") == "CrashLoopBackOff", "zk-0")
    current = await read_log(node, previous=False)
    assert b"unknown flag" in current
    assert await read_log(node, previous=True) == current


async def test_a_removed_container_gives_the_kubelets_error_as_its_log(node: Node, tmp_path: Path) -> None:
    node.pod("zk-0", command=FAILING, restartPolicy="Never")
    pod = await node.until(lambda pod: "terminated" in container(pod)["state"], "zk-0")
    (tmp_path / "logs" / pod["metadata"]["uid"] / "c" / "0.log").unlink()
    expected = f"unable to retrieve container logs for {container(pod)['containerID']}"
    assert await read_log(node, previous=False) == expected.encode()


async def test_a_rotated_file_is_not_served(tmp_path: Path) -> None:
    log = ContainerLog(tmp_path / "0.log", max_bytes=10)
    log.append(b"rotated")
    log.append(b"current")
    log.close()
    assert [chunk async for chunk in log.read(PodLogOptions())] == [b"current\n"]
