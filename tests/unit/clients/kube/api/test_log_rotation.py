"""Tests that rotated logs and kubelet errors are reported instead of being treated as a complete log."""

from typing import Any

import pytest

from tests.unit.clients.kube.api.log_helpers import (
    POD_PATH,
    RUNNING,
    follow_log,
    get_texts,
    make_log_line,
    make_pod,
    read_log,
)
from tests.unit.clients.kube.apiserver import POD_KEY, FakeApiServer, respond_with, route_by_query, stream_chunks
from tests.unit.clients.kube.conftest import ConnectionFactory
from zktui.core.interfaces import LogRange
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogCursor
from zktui.logs.history import LogHistoryReader

KUBELET_ERROR = "unable to retrieve container logs for containerd://4f2a"
SINCE = "2026-01-01T00:00:20Z"
BEFORE_START = "2025-12-31T23:00:00Z"


def serve_log(server: FakeApiServer, head: bytes, body: bytes) -> None:
    server.on(
        "GET",
        POD_PATH + "/log",
        route_by_query("limitBytes", stream_chunks(head, then="end"), stream_chunks(body, then="end")),
    )


async def read_errors(make_connection: ConnectionFactory, log_range: LogRange) -> dict[str, str]:
    reader = LogHistoryReader(make_connection().logs)
    async for _ in reader.read([(Pod(POD_KEY.namespace, POD_KEY.name, POD_KEY.uid), "zk")], log_range):
        pass
    return reader.errors


@pytest.mark.parametrize(
    ("since", "head", "expected"),
    [
        pytest.param(SINCE, make_log_line(40, 5, "a"), "2026-01-01T00:00:40Z", id="rotated"),
        pytest.param(BEFORE_START, make_log_line(40, 5, "a"), "2026-01-01T00:00:40Z", id="rotated since start"),
        pytest.param(SINCE, b"", "empty", id="just rotated"),
        pytest.param(SINCE, make_log_line(15, 0, "a"), "", id="rotated before the requested time"),
        pytest.param(BEFORE_START, make_log_line(2, 0, "a"), "", id="started after the requested time"),
        pytest.param(SINCE, make_log_line(40, 0, "Reading configuration from: zoo.cfg"), "", id="slow start"),
        pytest.param("", make_log_line(40, 0, "a"), "", id="no time requested"),
    ],
)
async def test_rotation_after_requested_time_is_reported(
    server: FakeApiServer, make_connection: ConnectionFactory, since: str, head: bytes, expected: str
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    serve_log(server, head, head and make_log_line(40, 5, "a"))
    reason = (await read_errors(make_connection, LogRange(since=since))).get("zk-0", "")
    assert expected in reason and bool(reason) == bool(expected)


@pytest.mark.parametrize(("tail", "incomplete"), [(1, False), (2, True)])
async def test_rotation_is_reported_only_if_tail_is_short(
    server: FakeApiServer, make_connection: ConnectionFactory, tail: int, incomplete: bool
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    serve_log(server, make_log_line(40, 0, "a"), make_log_line(40, 0, "a"))
    assert bool(await read_errors(make_connection, LogRange(tail, SINCE))) is incomplete


@pytest.mark.parametrize(("state", "previous"), [({"waiting": {"reason": "CrashLoopBackOff"}}, False), (RUNNING, True)])
@pytest.mark.parametrize(("started", "incomplete"), [("00", True), ("39", False)])
async def test_exited_container_is_compared_with_its_own_start_time(
    server: FakeApiServer,
    make_connection: ConnectionFactory,
    state: dict[str, Any],
    previous: bool,
    started: str,
    incomplete: bool,
) -> None:
    body = make_pod(state)
    exited = {"startedAt": f"2026-01-01T00:00:{started}Z", "finishedAt": "2026-01-01T00:00:50Z"}
    body["status"]["containerStatuses"][0]["lastState"] = {"terminated": exited}
    server.on("GET", POD_PATH, respond_with(body))
    serve_log(server, make_log_line(40, 0, "a"), make_log_line(40, 0, "a"))
    assert bool(await read_errors(make_connection, LogRange(since=SINCE, previous=previous))) is incomplete


@pytest.mark.parametrize("since", ["", SINCE])
@pytest.mark.parametrize(
    "body", [KUBELET_ERROR.encode(), f"{KUBELET_ERROR}\n".encode(), make_log_line(1, 0, "a") + KUBELET_ERROR.encode()]
)
async def test_kubelet_error_fails_read(
    server: FakeApiServer, make_connection: ConnectionFactory, since: str, body: bytes
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    serve_log(server, body, body)
    assert await read_errors(make_connection, LogRange(since=since)) == {"zk-0": f"kubelet error: {KUBELET_ERROR}"}


async def test_kubelet_error_ends_followed_log(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    serve_log(server, b"", b"failed to create fsnotify watcher: too many open files")
    assert "too many open files" in (await follow_log(make_connection(), LogCursor(SINCE)))[-1].end_reason


async def test_leading_lines_without_timestamp_are_kept(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    body = b"leading\n" + make_log_line(20, 1, "too early") + b"its continuation\n" + make_log_line(21, 0, "a")
    serve_log(server, make_log_line(1, 0, "first"), body)
    batches = await read_log(make_connection(), LogRange(since="2026-01-01T00:00:20.5Z"))
    assert get_texts(batches) == ["leading", "a"]
    assert batches[-1].complete
