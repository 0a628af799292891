"""Rotated logs and the kubelet's own errors are reported, not taken for a complete log."""

from __future__ import annotations

from typing import Any

import pytest

from tests.unit.clients.kube.api.test_pod_logs import KEY, POD, RUNNING, Open, follow, pod, read, stamped, texts
from tests.unit.clients.kube.apiserver import ApiServer, always, by_query, streaming
from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.log_buffer import LogCursor
from zktui.logs.history import LogHistoryReader

ERROR = "unable to retrieve container logs for containerd://4f2a"
SINCE = "2026-01-01T00:00:20Z"
BEFORE_START = "2025-12-31T23:00:00Z"


def serve_log(server: ApiServer, head: bytes, body: bytes) -> None:
    server.on("GET", POD + "/log", by_query("limitBytes", streaming(head, then="end"), streaming(body, then="end")))


async def read_failures(open_to: Open, past: LogRange) -> dict[str, str]:
    history = LogHistoryReader(open_to().logs)
    async for _ in history.read([(Pod(KEY.namespace, KEY.name, KEY.uid), "zk")], past):
        pass
    return history.errors


@pytest.mark.parametrize(
    ("since", "head", "expected"),
    [
        pytest.param(SINCE, stamped(40, 5, "a"), "it begins at 2026-01-01T00:00:40Z", id="rotated"),
        pytest.param(BEFORE_START, stamped(40, 5, "a"), "it begins at 2026-01-01T00:00:40Z", id="rotated since start"),
        pytest.param(SINCE, b"", "it is empty", id="just rotated"),
        pytest.param(SINCE, stamped(15, 0, "a"), "", id="rotated before the requested time"),
        pytest.param(BEFORE_START, stamped(2, 0, "a"), "", id="started after the requested time"),
        pytest.param(SINCE, stamped(40, 0, "Reading configuration from: zoo.cfg"), "", id="slow start"),
        pytest.param("", stamped(40, 0, "a"), "", id="no time requested"),
    ],
)
async def test_rotation(server: ApiServer, open_to: Open, since: str, head: bytes, expected: str) -> None:
    server.on("GET", POD, always(pod(RUNNING)))
    serve_log(server, head, head and stamped(40, 5, "a"))
    reason = (await read_failures(open_to, LogRange(since=since))).get("zk-0", "")
    assert reason.partition(",")[0] == expected


@pytest.mark.parametrize(("tail", "incomplete"), [(1, False), (2, True)])
async def test_rotation_matters_only_if_the_tail_is_short(
    server: ApiServer, open_to: Open, tail: int, incomplete: bool
) -> None:
    server.on("GET", POD, always(pod(RUNNING)))
    serve_log(server, stamped(40, 0, "a"), stamped(40, 0, "a"))
    assert bool(await read_failures(open_to, LogRange(tail, SINCE))) is incomplete


@pytest.mark.parametrize(("state", "previous"), [({"waiting": {"reason": "CrashLoopBackOff"}}, False), (RUNNING, True)])
@pytest.mark.parametrize(("started", "incomplete"), [("00", True), ("39", False)])
async def test_an_exited_container_is_compared_with_its_own_start(
    server: ApiServer, open_to: Open, state: dict[str, Any], previous: bool, started: str, incomplete: bool
) -> None:
    body = pod(state)
    exited = {"startedAt": f"2026-01-01T00:00:{started}Z", "finishedAt": "2026-01-01T00:00:50Z"}
    body["status"]["containerStatuses"][0]["lastState"] = {"terminated": exited}
    server.on("GET", POD, always(body))
    serve_log(server, stamped(40, 0, "a"), stamped(40, 0, "a"))
    assert bool(await read_failures(open_to, LogRange(since=SINCE, previous=previous))) is incomplete


@pytest.mark.parametrize("since", ["", SINCE])
@pytest.mark.parametrize("body", [ERROR.encode(), f"{ERROR}\n".encode(), stamped(1, 0, "a") + ERROR.encode()])
async def test_the_kubelets_error_fails_the_read(server: ApiServer, open_to: Open, since: str, body: bytes) -> None:
    server.on("GET", POD, always(pod(RUNNING)))
    serve_log(server, body, body)
    assert await read_failures(open_to, LogRange(since=since)) == {"zk-0": f"the kubelet reports an error: {ERROR}"}


async def test_the_kubelets_error_ends_a_followed_log(server: ApiServer, open_to: Open) -> None:
    server.on("GET", POD, always(pod(RUNNING)))
    serve_log(server, b"", b"failed to create fsnotify watcher: too many open files")
    assert "too many open files" in (await follow(open_to(), LogCursor(SINCE)))[-1].end_reason


async def test_leading_lines_without_a_timestamp_are_kept(server: ApiServer, open_to: Open) -> None:
    server.on("GET", POD, always(pod(RUNNING)))
    body = b"leading\n" + stamped(20, 1, "too early") + b"its continuation\n" + stamped(21, 0, "a")
    serve_log(server, stamped(1, 0, "first"), body)
    batches = await read(open_to(), LogRange(since="2026-01-01T00:00:20.5Z"))
    assert texts(batches) == ["leading", "a"]
    assert batches[-1].complete
