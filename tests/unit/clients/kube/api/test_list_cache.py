"""Tests for the list cache, which serves repeated lists from a watch but never lags behind other reads."""

import asyncio
from contextlib import aclosing
from typing import Any

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    FakeApiServer,
    Handler,
    in_sequence,
    make_error_response,
    make_node,
    make_page,
    make_watch_event,
    respond_with,
    stream_chunks,
)
from tests.unit.clients.kube.conftest import ConnectionFactory
from zktui.clients.kube.api import list_cache
from zktui.clients.kube.connect import ClusterConnection
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import SourceKind

ALL_PODS_PATH, ZOO_PODS_PATH = "/api/v1/pods", "/api/v1/namespaces/zoo/pods"


@pytest.fixture(autouse=True)
def long_max_list_age(monkeypatch):
    monkeypatch.setattr(list_cache, "MAX_LIST_AGE", 3600.0)


def make_pod(name: str, version: int) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "zoo", "uid": f"uid-{name}", "resourceVersion": str(version)},
        "spec": {"nodeName": "node-1"},
    }


def serve_pods(server: FakeApiServer, watch: Handler, *pods: dict[str, Any]) -> list[str]:
    """Serve the pods of all namespaces, and return a live list of the verbs received ("list" or "watch")."""
    verbs: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        assert request.query["fieldSelector"] == "spec.nodeName=node-1"
        verbs.append("watch" if "watch" in request.query else "list")
        return await (watch if "watch" in request.query else respond_with(make_page(*pods, version="10")))(request)

    server.on("GET", ALL_PODS_PATH, handler)
    return verbs


async def list_pod_names(connection: ClusterConnection) -> list[str]:
    reply = await connection.cluster.list_pods_on_node("node-1")
    assert isinstance(reply, Success)
    return sorted(pod.name for pod in reply.value)


async def test_repeated_list_is_served_from_watch(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    send_events = asyncio.Event()

    async def watch(request: web.Request) -> web.StreamResponse:
        assert request.query["resourceVersion"] == "10"
        response = web.StreamResponse()
        await response.prepare(request)
        while not send_events.is_set():  # noqa: ASYNC110 - it is set from another loop
            await asyncio.sleep(0.005)
        await response.write(
            make_watch_event("ADDED", make_pod("b", 11)) + make_watch_event("DELETED", make_pod("a", 12))
        )
        await asyncio.sleep(3600)
        return response

    verbs = serve_pods(server, watch, make_pod("a", 9))
    connection = make_connection()
    for _ in range(20):
        assert await list_pod_names(connection) == ["a"]
    assert verbs.count("list") == 1
    send_events.set()
    async with asyncio.timeout(DEADLINE):
        while await list_pod_names(connection) != ["b"]:
            pass
    assert verbs == ["list", "watch"]


async def test_watch_behind_other_reads_is_bypassed(
    server: FakeApiServer, make_connection: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(list_cache, "CATCH_UP_TIMEOUT", 0.02)
    verbs = serve_pods(server, stream_chunks(), make_pod("a", 9))
    connection = make_connection()
    for _ in range(3):
        await list_pod_names(connection)
    assert verbs.count("list") == 1
    server.on("GET", ZOO_PODS_PATH, respond_with(make_page(make_pod("a", 15), version="15")))
    await connection.cluster.list_pods("zoo")
    await list_pod_names(connection)
    assert verbs.count("list") == 2


async def test_list_includes_own_write(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    """The write must be visible even if the watch has not delivered it yet."""
    verbs: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        verbs.append("watch" if "watch" in request.query else "list")
        page = make_page(make_node("a", "9"), version="10")
        return await (stream_chunks() if "watch" in request.query else respond_with(page))(request)

    server.on("GET", "/api/v1/nodes", handler)
    cluster = make_connection().cluster
    for _ in range(3):
        reply = await cluster.list_nodes()
    assert verbs == ["list", "watch"]
    assert isinstance(reply, Success)
    server.on("PATCH", "/api/v1/nodes/a", respond_with(make_node("a", "11", unschedulable=True)))
    server.on("GET", "/api/v1/nodes", respond_with(make_page(make_node("a", "11", unschedulable=True), version="11")))
    await cluster.cordon(reply.value[0], True)
    reply = await cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [node.unschedulable for node in reply.value] == [True]


async def test_cache_does_not_wait_for_node_deleted_since_it_was_read(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    verbs: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        verbs.append("watch" if "watch" in request.query else "list")
        return await (stream_chunks() if "watch" in request.query else respond_with(make_page(make_node("a"))))(request)

    server.on("GET", "/api/v1/nodes", handler)
    server.on("GET", "/api/v1/nodes/b", respond_with(make_node("b")))
    cluster = make_connection().cluster
    await cluster.get_node("b")
    for _ in range(5):
        await cluster.list_nodes()
    assert verbs == ["list", "watch"]


@pytest.mark.parametrize("code", [403, 500])
async def test_every_call_lists_when_watch_is_rejected(
    server: FakeApiServer, make_connection: ConnectionFactory, code: int
) -> None:
    async def reject(_: web.Request) -> web.StreamResponse:
        return make_error_response(code, "", "pods can't be watched")

    verbs = serve_pods(server, reject, make_pod("a", 9))
    connection = make_connection()
    async with asyncio.timeout(DEADLINE):
        while verbs.count("list") < 5:
            assert await list_pod_names(connection) == ["a"]


async def test_watch_is_not_used_while_server_is_failing(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    verbs = serve_pods(server, stream_chunks(), make_pod("a", 9))
    connection = make_connection()
    for _ in range(3):
        await list_pod_names(connection)
    server.on("GET", "/version", in_sequence(respond_with({}, 500)))
    server.on("GET", ALL_PODS_PATH, respond_with({}, 500))
    assert not isinstance(await connection.cluster.list_pods_on_node("node-1"), Success)
    assert verbs.count("list") == 1


async def test_pods_come_from_watch_only_when_cache_is_allowed(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    """A pod that a fresh list omits is deleted, even though the watch still has it."""
    verbs: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        verbs.append("watch" if "watch" in request.query else "list")
        pods = [make_pod("b", 9)] if len(verbs) > 2 else [make_pod("a", 9), make_pod("b", 9)]
        page = make_page(*pods, version="10")
        return await (stream_chunks() if "watch" in request.query else respond_with(page))(request)

    server.on("GET", ZOO_PODS_PATH, handler)
    cluster = make_connection().cluster

    async def list_names(*, allow_cached: bool) -> list[str]:
        reply = await cluster.list_pods("zoo", allow_cached=allow_cached)
        assert isinstance(reply, Success)
        return [pod.name for pod in reply.value]

    assert await list_names(allow_cached=False) == ["a", "b"]
    for _ in range(10):
        assert await list_names(allow_cached=True) == ["a", "b"]
    assert verbs == ["list", "watch"]
    assert await list_names(allow_cached=False) == ["b"]
    assert await list_names(allow_cached=True) == ["b"]
    assert verbs.count("watch") == 1


async def test_expired_list_does_not_start_watch(server, make_connection, monkeypatch):
    monkeypatch.setattr(list_cache, "MAX_LIST_AGE", 0.0)
    serve_pods(server, stream_chunks(), make_pod("a", 9))
    connection = make_connection()
    assert await list_pod_names(connection) == ["a"]
    serve_pods(server, stream_chunks(), make_pod("b", 9))
    assert await list_pod_names(connection) == ["b"]


async def test_store_watch_serves_cached_reads_only_while_open(server, make_connection):
    def make_budget(name, namespace):
        return {"metadata": {"name": name, "namespace": namespace, "uid": name}, "spec": {}}

    async def serve_all_namespaces(request):
        list_handler = respond_with(make_page(make_budget("watched", "zoo"), make_budget("foreign", "other")))
        return await (stream_chunks() if "watch" in request.query else list_handler)(request)

    async def list_names(allow_cached):
        reply = await connection.cluster.list_budgets("zoo", allow_cached=allow_cached)
        return [budget.name for budget in reply.value]

    server.on("GET", "/apis/policy/v1/poddisruptionbudgets", serve_all_namespaces)
    server.on(
        "GET",
        "/apis/policy/v1/namespaces/zoo/poddisruptionbudgets",
        respond_with(make_page(make_budget("listed", "zoo"))),
    )
    connection = make_connection()
    (source,) = (candidate for candidate in connection.create_sources(None) if candidate.kinds == (SourceKind.BUDGETS,))
    async with aclosing(source.open()) as batches:
        await anext(batches)
        assert await list_names(allow_cached=True) == ["watched"]
        assert await list_names(allow_cached=False) == ["listed"]
    assert await list_names(allow_cached=True) == ["listed"]


async def test_uncached_list_of_a_node_bypasses_the_watch_and_no_later_list_is_older(
    server, make_connection, monkeypatch
):
    monkeypatch.setattr(list_cache, "CATCH_UP_TIMEOUT", 0.02)
    serve_pods(server, stream_chunks(), make_pod("a", 9))
    connection = make_connection()
    for _ in range(3):
        await list_pod_names(connection)
    serve_pods(server, stream_chunks(), make_pod("a", 9), make_pod("new", 12))
    assert await list_pod_names(connection) == ["a"]
    assert len((await connection.cluster.list_pods_on_node("node-1", allow_cached=False)).value) == 2
    assert await list_pod_names(connection) == ["a", "new"]
