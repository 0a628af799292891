"""A list that is asked for again: listed once, then watched, and never older than what was read beside it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import aclosing
from typing import Any

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, Handler, always, event, in_turn, node, page, refusal, streaming
from zktui.clients.kube.api import list_cache
from zktui.clients.kube.connect import ClusterConnection
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import Success

Open = Callable[..., ClusterConnection]
ALL, ZOO = "/api/v1/pods", "/api/v1/namespaces/zoo/pods"


@pytest.fixture(autouse=True)
def lists_stay_young(monkeypatch):
    monkeypatch.setattr(list_cache, "MAX_LIST_AGE", 3600.0)


def pod(name: str, version: int) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "zoo", "uid": f"uid-{name}", "resourceVersion": str(version)},
        "spec": {"nodeName": "node-1"},
    }


def serve(server: ApiServer, watch: Handler, *pods: dict[str, Any]) -> list[str]:
    """What is asked of all namespaces' pods: lists and watches."""
    asked: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        assert request.query["fieldSelector"] == "spec.nodeName=node-1"
        asked.append("watch" if "watch" in request.query else "list")
        return await (watch if "watch" in request.query else always(page(*pods, version="10")))(request)

    server.on("GET", ALL, handler)
    return asked


async def names(connection: ClusterConnection) -> list[str]:
    reply = await connection.cluster.list_pods_on_node("node-1")
    assert isinstance(reply, Success)
    return sorted(found.name for found in reply.value)


async def test_a_node_is_watched_once_it_is_asked_for_again(server: ApiServer, open_to: Open) -> None:
    more = asyncio.Event()

    async def watch(request: web.Request) -> web.StreamResponse:
        assert request.query["resourceVersion"] == "10"
        response = web.StreamResponse()
        await response.prepare(request)
        while not more.is_set():  # noqa: ASYNC110 - it is set from another loop
            await asyncio.sleep(0.005)
        await response.write(event("ADDED", pod("b", 11)) + event("DELETED", pod("a", 12)))
        await asyncio.sleep(3600)
        return response

    asked = serve(server, watch, pod("a", 9))
    connection = open_to()
    for _ in range(20):
        assert await names(connection) == ["a"]
    assert asked.count("list") == 1
    more.set()
    async with asyncio.timeout(DEADLINE):
        while await names(connection) != ["b"]:
            pass
    assert asked == ["list", "watch"]


async def test_a_watch_that_is_behind_what_was_read_is_not_believed(
    server: ApiServer, open_to: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(list_cache, "CATCH_UP_TIMEOUT", 0.02)
    asked = serve(server, streaming(), pod("a", 9))
    connection = open_to()
    for _ in range(3):
        await names(connection)
    assert asked.count("list") == 1
    server.on("GET", ZOO, always(page(pod("a", 15), version="15")))
    await connection.cluster.list_pods("zoo")
    await names(connection)
    assert asked.count("list") == 2


async def test_what_it_has_changed_itself_is_in_the_next_answer(server: ApiServer, open_to: Open) -> None:
    """Whatever the watch has told by then."""
    asked: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        asked.append("watch" if "watch" in request.query else "list")
        return await (streaming() if "watch" in request.query else always(page(node("a", "9"), version="10")))(request)

    server.on("GET", "/api/v1/nodes", handler)
    cluster = open_to().cluster
    for _ in range(3):
        reply = await cluster.list_nodes()
    assert asked == ["list", "watch"]
    assert isinstance(reply, Success)
    server.on("PATCH", "/api/v1/nodes/a", always(node("a", "11", unschedulable=True)))
    server.on("GET", "/api/v1/nodes", always(page(node("a", "11", unschedulable=True), version="11")))
    await cluster.cordon(reply.value[0], True)
    reply = await cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [each.unschedulable for each in reply.value] == [True]


async def test_a_node_that_was_read_and_has_gone_is_not_waited_for(server: ApiServer, open_to: Open) -> None:
    asked: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        asked.append("watch" if "watch" in request.query else "list")
        return await (streaming() if "watch" in request.query else always(page(node("a"))))(request)

    server.on("GET", "/api/v1/nodes", handler)
    server.on("GET", "/api/v1/nodes/b", always(node("b")))
    cluster = open_to().cluster
    await cluster.get_node("b")
    for _ in range(5):
        await cluster.list_nodes()
    assert asked == ["list", "watch"]


@pytest.mark.parametrize("code", [403, 500])
async def test_without_a_watch_each_answer_is_a_list(server: ApiServer, open_to: Open, code: int) -> None:
    async def refused(_: web.Request) -> web.StreamResponse:
        return refusal(code, "", "pods can't be watched")

    asked = serve(server, refused, pod("a", 9))
    connection = open_to()
    async with asyncio.timeout(DEADLINE):
        while asked.count("list") < 5:
            assert await names(connection) == ["a"]


async def test_a_watch_is_no_answer_of_a_server_that_is_silent(server: ApiServer, open_to: Open) -> None:
    asked = serve(server, streaming(), pod("a", 9))
    connection = open_to()
    for _ in range(3):
        await names(connection)
    server.on("GET", "/version", in_turn(always({}, 500)))
    server.on("GET", ALL, always({}, 500))
    assert not isinstance(await connection.cluster.list_pods_on_node("node-1"), Success)
    assert asked.count("list") == 1


async def test_pods_are_listed_for_a_decision_and_watched_while_it_is_waited(server: ApiServer, open_to: Open) -> None:
    """The watch still has the pod that a list did without: it has gone."""
    asked: list[str] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        asked.append("watch" if "watch" in request.query else "list")
        there = [pod("b", 9)] if len(asked) > 2 else [pod("a", 9), pod("b", 9)]
        return await (streaming() if "watch" in request.query else always(page(*there, version="10")))(request)

    server.on("GET", ZOO, handler)
    cluster = open_to().cluster

    async def seen(*, waiting: bool) -> list[str]:
        reply = await cluster.list_pods("zoo", allow_cached=waiting)
        assert isinstance(reply, Success)
        return [each.name for each in reply.value]

    assert await seen(waiting=False) == ["a", "b"]
    for _ in range(10):
        assert await seen(waiting=True) == ["a", "b"]
    assert asked == ["list", "watch"]
    assert await seen(waiting=False) == ["b"]
    assert await seen(waiting=True) == ["b"]
    assert asked.count("watch") == 1


async def test_an_old_list_begins_no_watch(server, open_to, monkeypatch):
    monkeypatch.setattr(list_cache, "MAX_LIST_AGE", 0.0)
    serve(server, streaming(), pod("a", 9))
    connection = open_to()
    assert await names(connection) == ["a"]
    serve(server, streaming(), pod("b", 9))
    assert await names(connection) == ["b"]


async def test_the_watch_behind_the_screen_answers_while_it_is_open_and_never_for_a_decision(server, open_to):
    def budget(name, namespace):
        return {"metadata": {"name": name, "namespace": namespace, "uid": name}, "spec": {}}

    async def everywhere(request):
        listed = always(page(budget("watched", "zoo"), budget("foreign", "other")))
        return await (streaming() if "watch" in request.query else listed)(request)

    async def seen(waiting):
        return [each.name for each in (await connection.cluster.list_budgets("zoo", allow_cached=waiting)).value]

    server.on("GET", "/apis/policy/v1/poddisruptionbudgets", everywhere)
    server.on("GET", "/apis/policy/v1/namespaces/zoo/poddisruptionbudgets", always(page(budget("listed", "zoo"))))
    connection = open_to()
    (source,) = (each for each in connection.create_sources(None) if each.kinds == (SourceKind.BUDGETS,))
    async with aclosing(source.open()) as batches:
        await anext(batches)
        assert await seen(waiting=True) == ["watched"]
        assert await seen(waiting=False) == ["listed"]
    assert await seen(waiting=True) == ["listed"]
