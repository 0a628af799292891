"""Tests for the sources that list and then watch a resource, and for their recovery from failures."""

import asyncio
import threading
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any, cast

import pytest
from aiohttp import web
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    FakeApiServer,
    in_sequence,
    make_error_response,
    make_node,
    make_page,
    make_status,
    make_watch_event,
    respond_with,
    route_by_query,
    stall,
    stream_chunks,
    unauthorized,
)
from tests.unit.clients.kube.conftest import FAST_INTERVALS, ConnectionFactory, collect_deltas, until_count
from zktui.clients.kube.api.heartbeat import HeartbeatIntervals
from zktui.clients.kube.api.watch import WatchEventDecoder
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces.deltas import Batch, Delta, Remove, Reset, SourceFailure, SourceHeartbeat, SourceKind, Upsert

NODES_PATH = "/api/v1/nodes"
HOLD_OPEN = stream_chunks()


def get_delta_types(deltas: list[Delta]) -> list[str]:
    return [type(delta).__name__ for delta in deltas if not isinstance(delta, SourceHeartbeat)]


def get_watch_versions(server: FakeApiServer) -> list[str]:
    return [request.query["resourceVersion"] for request in server.get_requests(NODES_PATH) if "watch" in request.query]


async def test_list_is_followed_by_watch_events(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    chunks = (
        make_watch_event("ADDED", make_node("b", "11"))
        + make_watch_event("MODIFIED", make_node("a", "12", unschedulable=True)),
        make_watch_event("DELETED", make_node("b", "13"))[:-20],
        make_watch_event("DELETED", make_node("b", "13"))[-20:],
    )
    server.on(
        "GET",
        NODES_PATH,
        route_by_query("watch", stream_chunks(*chunks), respond_with(make_page(make_node("a"), version="10"))),
    )
    deltas = await collect_deltas(make_connection(), until_count(Remove, 1))
    assert get_delta_types(deltas) == ["Reset", "Upsert", "Upsert", "Remove"]
    reset, added, changed, removed = (delta for delta in deltas if not isinstance(delta, SourceHeartbeat))
    assert isinstance(reset, Reset)
    assert [item.uid for item in reset.items] == ["uid-a"]
    assert isinstance(added, Upsert)
    assert added.item.uid == "uid-b"
    assert isinstance(changed, Upsert)
    assert cast("Any", changed.item).unschedulable
    assert removed == Remove(SourceKind.NODES, "uid-b", removed.seen_at)
    assert get_watch_versions(server) == ["10"]
    assert server.get_requests(NODES_PATH)[-1].query["allowWatchBookmarks"] == "true"


async def test_pod_source_selects_only_statefulset_pods(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    member = {"metadata": {"name": "zk-0", "uid": "uid-0", "resourceVersion": "11"}}
    watch = stream_chunks(make_watch_event("ADDED", member))
    server.on("GET", "/api/v1/pods", route_by_query("watch", watch, respond_with(make_page(version="10"))))
    await collect_deltas(make_connection(), until_count(Upsert, 1), SourceKind.PODS)
    selectors = [request.query.get("labelSelector") for request in server.get_requests("/api/v1/pods")]
    assert selectors == ["statefulset.kubernetes.io/pod-name"] * 2, "both the list and the watch use the selector"


async def test_ended_watch_resumes_from_last_bookmark(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    bookmark = make_watch_event("BOOKMARK", {"metadata": {"resourceVersion": "50"}})
    watch = in_sequence(
        stream_chunks(bookmark, then="end"), stream_chunks(make_watch_event("ADDED", make_node("b", "51")))
    )
    server.on("GET", NODES_PATH, route_by_query("watch", watch, respond_with(make_page(make_node("a"), version="10"))))
    deltas = await collect_deltas(make_connection(), until_count(Upsert, 1))
    assert get_delta_types(deltas) == ["Reset", "Upsert"]
    assert get_watch_versions(server) == ["10", "50"]


async def test_connection_reset_reports_failure_and_resumes_without_relist(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    watch = in_sequence(
        stream_chunks(
            make_watch_event("ADDED", make_node("b", "20")),
            make_watch_event("ADDED", make_node("half", "21"))[:30],
            then="cut",
        ),
        stream_chunks(make_watch_event("ADDED", make_node("c", "22"))),
    )
    server.on("GET", NODES_PATH, route_by_query("watch", watch, respond_with(make_page(make_node("a"), version="10"))))
    deltas = await collect_deltas(make_connection(), until_count(Upsert, 2))
    assert get_delta_types(deltas) == ["Reset", "Upsert", "SourceFailure", "Upsert"]
    assert get_watch_versions(server) == ["10", "20"]
    failure_index = next(index for index, delta in enumerate(deltas) if isinstance(delta, SourceFailure))
    assert isinstance(deltas[failure_index + 1], SourceHeartbeat)


async def test_all_three_forms_of_410_trigger_relist(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def expired(_: web.Request) -> web.StreamResponse:
        return make_error_response(410, "Expired", "too old resource version")

    expired_in_stream = stream_chunks(
        make_watch_event("ERROR", make_status(410, "Expired", "too old resource version")), then="end"
    )
    lists = in_sequence(
        respond_with(make_page(make_node("a"), version="10")),
        respond_with(make_page(make_node("a"), make_node("b"), version="20")),
        respond_with(make_page(make_node("a"), version="30", continue_token="token")),
        expired,
        respond_with(make_page(make_node("c"), version="40")),
    )
    server.on("GET", NODES_PATH, route_by_query("watch", in_sequence(expired, expired_in_stream, HOLD_OPEN), lists))
    deltas = await collect_deltas(make_connection(), until_count(Reset, 3))
    assert get_delta_types(deltas) == ["Reset", "Reset", "Reset"]
    last = deltas[-1]
    assert isinstance(last, Reset)
    assert [item.uid for item in last.items] == ["uid-c"]


async def test_other_error_event_reports_transient_failure(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    broken = stream_chunks(
        make_watch_event("ERROR", make_status(500, "InternalError", "etcd has no leader")), then="end"
    )
    server.on(
        "GET",
        NODES_PATH,
        route_by_query("watch", in_sequence(broken, HOLD_OPEN), respond_with(make_page(make_node("a"), version="10"))),
    )
    deltas = await collect_deltas(make_connection(), until_count(SourceFailure, 1))
    failure = next(delta for delta in deltas if isinstance(delta, SourceFailure))
    assert failure.error == "etcd has no leader (500)"
    assert not failure.permanent


async def test_forbidden_list_is_permanent_failure_but_is_retried(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def forbidden(_: web.Request) -> web.StreamResponse:
        return make_error_response(403, "Forbidden", 'nodes is forbidden: User "u" cannot list resource "nodes"')

    server.on(
        "GET",
        NODES_PATH,
        route_by_query("watch", HOLD_OPEN, in_sequence(forbidden, respond_with(make_page(make_node("a"))))),
    )
    deltas = await collect_deltas(make_connection(), until_count(Reset, 1))
    assert get_delta_types(deltas) == ["SourceFailure", "Reset"]
    failure = deltas[0]
    assert isinstance(failure, SourceFailure)
    assert failure.permanent
    assert "cannot list" in failure.error


async def test_throttled_list_honors_retry_after(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    times: list[float] = []

    async def throttled(_: web.Request) -> web.StreamResponse:
        times.append(asyncio.get_running_loop().time())
        return make_error_response(429, "TooManyRequests", "slow down", headers={"Retry-After": "1"})

    async def granted(_: web.Request) -> web.StreamResponse:
        times.append(asyncio.get_running_loop().time())
        return web.json_response(make_page(make_node("a")))

    server.on("GET", NODES_PATH, route_by_query("watch", HOLD_OPEN, in_sequence(throttled, granted)))
    deltas = await collect_deltas(make_connection(), until_count(Reset, 1))
    assert get_delta_types(deltas) == ["SourceFailure", "Reset"]
    assert times[1] - times[0] >= 0.99


async def test_heartbeat_detects_frozen_server_while_watch_is_open(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    frozen = threading.Event()

    async def health(_: web.Request) -> web.StreamResponse:
        if frozen.is_set():
            await asyncio.sleep(3600)
        return web.Response(text="ok")

    server.on("GET", "/livez", health)
    server.on("GET", NODES_PATH, route_by_query("watch", HOLD_OPEN, respond_with(make_page(make_node("a")))))

    def has_failed(deltas: list[Delta]) -> bool:
        if any(isinstance(delta, SourceHeartbeat) for delta in deltas):
            frozen.set()
        return until_count(SourceFailure, 1)(deltas)

    deltas = await collect_deltas(
        make_connection(intervals=replace(FAST_INTERVALS, heartbeat=HeartbeatIntervals(0.05, 0.5))), has_failed
    )
    failure = deltas[-1]
    assert isinstance(failure, SourceFailure)
    assert "timed out" in failure.error
    assert len(get_watch_versions(server)) == 1


async def test_frozen_server_is_detected_before_watch_opens(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    frozen = threading.Event()

    async def health(_: web.Request) -> web.StreamResponse:
        return await stall(_) if frozen.is_set() else web.Response(text="ok")

    async def never_opens(_: web.Request) -> web.StreamResponse:
        frozen.set()
        return await stall(_)

    server.on("GET", "/livez", health)
    server.on("GET", NODES_PATH, route_by_query("watch", never_opens, respond_with(make_page(make_node("a")))))
    deltas = await collect_deltas(make_connection(timeouts=Timeouts(DEADLINE, read=2.0)), until_count(SourceFailure, 1))
    failure = deltas[-1]
    assert isinstance(failure, SourceFailure)
    assert "timed out" in failure.error


async def test_expired_credentials_are_detected_while_watch_is_open(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", "/livez", unauthorized)
    server.on("GET", "/version", unauthorized)
    server.on("GET", NODES_PATH, route_by_query("watch", HOLD_OPEN, respond_with(make_page(make_node("a")))))
    failure = (await collect_deltas(make_connection(), until_count(SourceFailure, 1)))[-1]
    assert isinstance(failure, SourceFailure)
    assert "(401)" in failure.error


async def test_401_on_livez_alone_does_not_fail_watch(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", "/livez", unauthorized)
    server.on("GET", NODES_PATH, route_by_query("watch", HOLD_OPEN, respond_with(make_page(make_node("a")))))
    assert get_delta_types(await collect_deltas(make_connection(), until_count(SourceHeartbeat, 3))) == ["Reset"]


async def test_idle_source_emits_heartbeats(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", NODES_PATH, route_by_query("watch", HOLD_OPEN, respond_with(make_page(make_node("a")))))
    deltas = await collect_deltas(make_connection(), until_count(SourceHeartbeat, 3))
    assert get_delta_types(deltas) == ["Reset"]


async def test_idle_watch_is_reopened_without_failure(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    watch = in_sequence(HOLD_OPEN, stream_chunks(make_watch_event("ADDED", make_node("b", "11"))))
    server.on("GET", NODES_PATH, route_by_query("watch", watch, respond_with(make_page(make_node("a"), version="10"))))
    deltas = await collect_deltas(
        make_connection(intervals=replace(FAST_INTERVALS, idle_timeout=0.2)), until_count(Upsert, 1)
    )
    assert get_delta_types(deltas) == ["Reset", "Upsert"]
    assert get_watch_versions(server) == ["10", "10"]


async def test_watches_that_end_immediately_do_not_spin(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on(
        "GET",
        NODES_PATH,
        route_by_query("watch", stream_chunks(then="end"), respond_with(make_page(make_node("a"), version="10"))),
    )
    await collect_deltas(make_connection(), until_count(SourceHeartbeat, 10))  # heartbeats are 0.05 s apart
    assert 1 < len(get_watch_versions(server)) < 30


async def test_undecodable_object_triggers_relist(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    malformed = make_watch_event(
        "MODIFIED", {"metadata": {"name": "a", "uid": "uid-a"}, "spec": {"unschedulable": "perhaps"}}
    )
    watch = in_sequence(stream_chunks(malformed), HOLD_OPEN)
    server.on("GET", NODES_PATH, route_by_query("watch", watch, respond_with(make_page(make_node("a"), version="10"))))
    deltas = await collect_deltas(make_connection(), until_count(Reset, 2))
    assert get_delta_types(deltas) == ["Reset", "SourceFailure", "Reset"]


async def test_internal_error_is_reported_and_watch_recovers(
    server: FakeApiServer, make_connection: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the thread would exit, and stale nodes would still look live."""
    crashes: list[threading.ExceptHookArgs] = []
    monkeypatch.setattr(threading, "excepthook", crashes.append)
    real_feed = WatchEventDecoder.feed

    def feed(self: WatchEventDecoder, data: bytes, at: float) -> list[Delta]:
        if not crashes:
            raise LookupError("token='hunter2'")
        return real_feed(self, data, at)

    monkeypatch.setattr(WatchEventDecoder, "feed", feed)
    changes = stream_chunks(make_watch_event("MODIFIED", make_node("a", "11")))
    server.on(
        "GET", NODES_PATH, route_by_query("watch", changes, respond_with(make_page(make_node("a"), version="10")))
    )
    deltas = await collect_deltas(make_connection(), until_count(Upsert, 1))
    assert get_delta_types(deltas)[:4] == ["Reset", "SourceFailure", "Reset", "Upsert"]
    assert [delta.error for delta in deltas if isinstance(delta, SourceFailure)] == ["internal error (LookupError)"]
    assert [crash.exc_type for crash in crashes] == [LookupError]


async def test_namespace_limits_watched_paths(make_connection: ConnectionFactory, server: FakeApiServer) -> None:
    sources = make_connection().create_sources("zoo")
    assert {kind for source in sources for kind in source.kinds} == set(SourceKind) - {
        SourceKind.MEMBERS,
        SourceKind.CONFIG,
    }
    for source in sources:
        async with asyncio.timeout(DEADLINE), aclosing(cast("AsyncGenerator[Batch]", source.open())) as batches:
            batch = await anext(batches)
            assert isinstance(batch[0], SourceFailure)  # 404, because the server has no such routes
    paths = {request.path for request in server.received if request.path != "/livez"}
    assert paths == {
        "/api/v1/nodes",
        "/api/v1/persistentvolumes",
        "/api/v1/namespaces/zoo/pods",
        "/api/v1/namespaces/zoo/persistentvolumeclaims",
        "/apis/apps/v1/namespaces/zoo/statefulsets",
        "/apis/policy/v1/namespaces/zoo/poddisruptionbudgets",
    }
