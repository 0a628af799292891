"""Tests for following and reading container logs."""

import asyncio
import threading
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.api.log_helpers import (
    POD_PATH,
    RUNNING,
    follow_log,
    get_texts,
    make_log_line,
    make_pod,
    read_log,
)
from tests.unit.clients.kube.apiserver import (
    POD_KEY,
    FakeApiServer,
    in_sequence,
    make_error_response,
    reset_connection,
    respond_with,
    stream_chunks,
)
from tests.unit.clients.kube.conftest import ConnectionFactory
from zktui.clients.kube.api.log_lines import LogLineDecoder, to_since_time
from zktui.clients.kube.api.pod_logs import LogIntervals
from zktui.core.interfaces import LogRange
from zktui.core.logs.log_buffer import LogCursor, LogLine

TERMINATED = {"terminated": {"exitCode": 143, "reason": "Error"}}


async def test_interrupted_log_resumes_without_lost_or_repeated_lines(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    a, b, twin, c, d = (
        make_log_line(1, 1, "a"),
        make_log_line(2, 5, "b"),
        make_log_line(2, 5, "twin"),
        make_log_line(2, 6, "c"),
        make_log_line(3, 0, "d"),
    )
    first = stream_chunks(a + b, twin + c[:12], then="cut")
    second = stream_chunks(b + twin + c, d[:-1], then="end")
    server.on(
        "GET",
        POD_PATH,
        in_sequence(
            respond_with(make_pod(RUNNING)), respond_with(make_pod(RUNNING)), respond_with(make_pod(TERMINATED))
        ),
    )
    server.on("GET", POD_PATH + "/log", in_sequence(first, second))
    batches = await follow_log(make_connection())
    assert get_texts(batches) == ["a", "b", "twin", "c", "d"]
    assert batches[-1].end_reason.endswith("(Error, code 143)")
    assert batches[-1].cursor == LogCursor("2026-01-01T00:00:03.000000000Z", 1)
    queries = [request.query for request in server.get_requests(POD_PATH + "/log")]
    assert (queries[0]["tailLines"], queries[0]["timestamps"]) == ("500", "true")
    assert queries[1]["sinceTime"] == "2026-01-01T00:00:02Z"
    assert "tailLines" not in queries[1]


async def test_log_resumes_after_clean_end_while_container_runs(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    unfinished = stream_chunks(make_log_line(1, 0, "a"), make_log_line(2, 0, "whole")[:-3], then="end")
    server.on(
        "GET",
        POD_PATH + "/log",
        in_sequence(unfinished, stream_chunks(make_log_line(1, 0, "a"), make_log_line(2, 0, "whole"))),
    )
    assert get_texts(await follow_log(make_connection(), max_lines=2)) == ["a", "whole"]


async def test_log_ends_when_pod_is_deleted_or_replaced(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", POD_PATH + "/log", stream_chunks(make_log_line(1, 0, "a"), then="end"))
    server.on("GET", POD_PATH, in_sequence(respond_with(make_pod(RUNNING)), respond_with(make_pod(RUNNING, "uid-1"))))
    batches = await follow_log(make_connection())
    assert get_texts(batches) == ["a"]
    assert "recreated" in batches[-1].end_reason
    del server.routes["GET", POD_PATH]
    assert (await follow_log(make_connection()))[-1].end_reason.endswith("deleted")


async def test_follow_waits_for_container_to_start(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def reject_while_waiting(_: object) -> Any:
        return make_error_response(
            400, "BadRequest", 'container "zk" in pod "zk-0" is waiting to start: ContainerCreating'
        )

    creating = {"waiting": {"reason": "ContainerCreating"}}
    server.on(
        "GET",
        POD_PATH,
        in_sequence(
            respond_with(make_pod(creating)), respond_with(make_pod(creating)), respond_with(make_pod(RUNNING))
        ),
    )
    server.on(
        "GET",
        POD_PATH + "/log",
        in_sequence(
            reject_while_waiting,
            reject_while_waiting,
            reset_connection,
            reset_connection,
            stream_chunks(make_log_line(1, 0, "up")),
        ),
    )
    assert get_texts(await follow_log(make_connection(), max_lines=1)) == ["up"]


async def test_follow_ends_when_forbidden(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def forbidden(_: object) -> Any:
        return make_error_response(403, "Forbidden", "pods/log is forbidden")

    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", forbidden)
    last_batch = (await follow_log(make_connection()))[-1]
    assert last_batch.denied and last_batch.end_reason.endswith("pods/log is forbidden")


async def test_long_lines_and_invalid_utf8_are_delivered(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    long_text, invalid_line = "x" * 300_000, b"2026-01-01T00:00:02.000000001Z \xff\xfe ok\xc3\n"
    body = (
        make_log_line(1, 0, long_text)
        + invalid_line
        + b"unable to retrieve container logs\n"
        + make_log_line(3, 0, "\u2028a\x0bb\r")
    )
    server.on("GET", POD_PATH + "/log", stream_chunks(body))
    lines = [line for batch in await follow_log(make_connection(), max_lines=4) for line in batch.lines]
    assert [line.text for line in lines] == [
        long_text,
        "\ufffd\ufffd ok\ufffd",
        "unable to retrieve container logs",
        "\u2028a\x0bb\r",
    ]
    assert lines[2].stamp == ""


async def test_slow_reader_applies_backpressure(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    block = b"".join(make_log_line(1, 0, "y" * 100) for _ in range(500))
    server.on("GET", POD_PATH + "/log", stream_chunks(*[block] * 400))
    assert len(get_texts(await follow_log(make_connection(), max_lines=200_000))) == 200_000


def test_cursor_counts_lines_with_same_timestamp_across_chunks() -> None:
    decoder = LogLineDecoder(POD_KEY, None)
    decoder.feed(make_log_line(1, 7, "a") + make_log_line(1, 7, "b"))
    decoder.feed(make_log_line(1, 7, "c"))
    assert decoder.cursor == LogCursor("2026-01-01T00:00:01.000000007Z", 3)
    resumed = LogLineDecoder(POD_KEY, decoder.cursor)
    lines = resumed.feed(make_log_line(1, 6, "z") + b"".join(make_log_line(1, 7, text) for text in "abcd"))
    assert lines == (LogLine("zk-0", "uid-0", "2026-01-01T00:00:01.000000007Z", "d"),)
    assert resumed.cursor == LogCursor("2026-01-01T00:00:01.000000007Z", 4)


def test_since_time_drops_fraction_and_keeps_time_zone() -> None:
    assert to_since_time("2026-01-01T00:00:01.123456789+02:00") == "2026-01-01T00:00:01+02:00"
    assert to_since_time("2026-01-01T00:00:01Z") == "2026-01-01T00:00:01Z"


async def test_internal_error_ends_log_and_is_reported(
    server: FakeApiServer, make_connection: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the caller that follows the log would wait forever."""
    crashes: list[threading.ExceptHookArgs] = []
    monkeypatch.setattr(threading, "excepthook", crashes.append)

    def feed(*_: object) -> None:
        raise LookupError("a line like no other")

    monkeypatch.setattr(LogLineDecoder, "feed", feed)
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", stream_chunks(make_log_line(1, 1, "a")))
    batches = await follow_log(make_connection())
    assert batches[-1].end_reason.endswith("(LookupError)")
    assert [crash.exc_type for crash in crashes] == [LookupError]


async def test_read_completes_across_connection_reset(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    first, last = make_log_line(1, 1, "a"), make_log_line(2, 5, "b")
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on(
        "GET",
        POD_PATH + "/log",
        in_sequence(stream_chunks(first, last[:9], then="cut"), stream_chunks(first + last, then="end")),
    )
    batches = await read_log(make_connection(), LogRange(tail=5, since="2026-01-01T00:00:01.000000001Z"))
    assert get_texts(batches) == ["a", "b"]
    assert batches[-1].complete
    queries = [request.query for request in server.get_requests(POD_PATH + "/log")]
    assert "follow" not in queries[0]
    assert (queries[0]["tailLines"], queries[0]["sinceTime"]) == ("5", "2026-01-01T00:00:01Z")
    assert "tailLines" not in queries[1], "the tail may have moved since the first request"


async def test_previous_log_fails_for_container_that_never_restarted(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def not_found(_: object) -> Any:
        return make_error_response(400, "BadRequest", 'previous terminated container "zk" in pod "zk-0" not found')

    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", not_found)
    (last_batch,) = await read_log(make_connection(), LogRange(previous=True))
    assert not last_batch.complete
    assert "previous terminated container" in last_batch.end_reason
    assert server.get_requests(POD_PATH + "/log")[0].query["previous"] == "true"


async def refuse_connection(_request):
    return make_error_response(500, "InternalError", "dial tcp: connect: no route to host")


async def never_respond(_request):
    await asyncio.sleep(DEADLINE)


def with_short_timeouts(connection, **timeouts):
    connection.logs._intervals = LogIntervals(initial_backoff=0.01, **timeouts)
    return connection


@pytest.mark.parametrize("kubelet", [refuse_connection, never_respond, stream_chunks()])
async def test_read_from_a_dead_node_ends_with_a_reason(server, make_connection, kubelet):
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", kubelet)
    (batch,) = await read_log(with_short_timeouts(make_connection(), response_timeout=0.2), LogRange())
    assert batch.end_reason
    assert not batch.complete


async def test_read_that_has_delivered_outlasts_the_response_timeout(server, make_connection):
    first = make_log_line(1, 1, "a")

    async def respond_late(request):
        await asyncio.sleep(2)
        return await stream_chunks(first + make_log_line(2, 5, "b"), then="end")(request)

    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", in_sequence(stream_chunks(first), respond_late))
    batches = await read_log(with_short_timeouts(make_connection(), response_timeout=1), LogRange())
    assert get_texts(batches) == ["a", "b"]
    assert batches[-1].complete


async def test_read_that_always_breaks_at_the_same_line_ends(server, make_connection):
    server.on("GET", POD_PATH, respond_with(make_pod(RUNNING)))
    server.on("GET", POD_PATH + "/log", stream_chunks(make_log_line(1, 1, "a"), then="cut"))
    batches = await read_log(with_short_timeouts(make_connection(), stall_timeout=0.2), LogRange())
    assert get_texts(batches) == ["a"]
    assert not batches[-1].complete
