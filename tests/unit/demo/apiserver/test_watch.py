"""Tests of watches over HTTPS: ordering, selectors, bookmarks, initial events, tables and termination."""

import asyncio
import json
import logging
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing

import aiohttp
import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import Object
from zktui.demo.storage.store import ObjectStore

PODS = "/api/v1/namespaces/default/pods"
EventStream = AsyncGenerator[Object]
OpenWatch = Callable[..., EventStream]


@pytest.fixture
def open_watch(http: aiohttp.ClientSession) -> OpenWatch:
    """Provide a function that yields a watch's decoded events until the stream ends.

    Each read times out after `DEADLINE`.
    """

    async def iter_events(path: str, query: str = "", accept: str = "application/json") -> EventStream:
        async with http.get(f"{path}?watch=true{query}", headers={"Accept": accept}) as reply:
            assert reply.status == 200
            while line := await asyncio.wait_for(reply.content.readline(), DEADLINE):
                yield json.loads(line)

    return iter_events


def set_labels(store: ObjectStore, name: str, **labels: str) -> None:
    store.modify("pods", "default", name, lambda pod: pod["metadata"]["labels"].update(labels))


def type_and_name(event: Object) -> tuple[str, str]:
    return event["type"], event["object"]["metadata"]["name"]


async def test_watch_starts_after_resource_version(open_watch: OpenWatch, store: ObjectStore) -> None:
    since = store.version
    set_labels(store, "zk-0", a="1")
    async with aclosing(open_watch(PODS, f"&resourceVersion={since}")) as stream:
        assert type_and_name(await anext(stream)) == ("MODIFIED", "zk-0")
        store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
        store.delete("pods", "default", "zk-1", grace_seconds=0)
        terminating, deleted = await anext(stream), await anext(stream)
        assert type_and_name(terminating) == ("MODIFIED", "zk-1")
        assert terminating["object"]["metadata"]["deletionGracePeriodSeconds"] == 0
        assert type_and_name(deleted) == ("DELETED", "zk-1")
        assert deleted["object"]["metadata"]["resourceVersion"] == str(store.version)


async def test_watch_without_version_starts_with_current_state(open_watch: OpenWatch, store: ObjectStore) -> None:
    async with aclosing(open_watch(PODS)) as stream:
        initial_events = [type_and_name(await anext(stream)) for _ in range(3)]
        assert initial_events == [("ADDED", f"zk-{number}") for number in range(3)]
        set_labels(store, "zk-2", a="1")
        assert type_and_name(await anext(stream)) == ("MODIFIED", "zk-2")


async def test_entering_and_leaving_selector_yields_added_and_deleted(
    open_watch: OpenWatch, store: ObjectStore
) -> None:
    async with aclosing(open_watch(PODS, f"&resourceVersion={store.version}&labelSelector=a%3D1")) as stream:
        set_labels(store, "zk-0", b="1")
        set_labels(store, "zk-0", a="1")
        assert type_and_name(await anext(stream)) == ("ADDED", "zk-0")
        set_labels(store, "zk-0", b="2")
        assert type_and_name(await anext(stream)) == ("MODIFIED", "zk-0")
        set_labels(store, "zk-0", a="2")
        removed = await anext(stream)
        assert type_and_name(removed) == ("DELETED", "zk-0")
        assert removed["object"]["metadata"]["labels"]["a"] == "1"
        assert removed["object"]["metadata"]["resourceVersion"] == str(store.version)


async def test_field_selector_watches_single_object(open_watch: OpenWatch, store: ObjectStore) -> None:
    query = f"&resourceVersion={store.version}&fieldSelector=metadata.name%3Dzk-1"
    async with aclosing(open_watch(PODS, query)) as stream:
        set_labels(store, "zk-0", a="1")
        set_labels(store, "zk-1", a="1")
        assert type_and_name(await anext(stream)) == ("MODIFIED", "zk-1")


async def test_bookmarks_are_sent_only_on_request(open_watch: OpenWatch, store: ObjectStore) -> None:
    async with aclosing(open_watch(PODS, f"&resourceVersion={store.version}&allowWatchBookmarks=true")) as stream:
        store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
        bookmark = await anext(stream)
        assert bookmark["type"] == "BOOKMARK"
        assert bookmark["object"]["metadata"]["resourceVersion"] == str(store.version)
    without_bookmarks = open_watch(PODS, f"&resourceVersion={store.version}&timeoutSeconds=1")
    assert [event async for event in without_bookmarks] == []


async def test_watch_list_ends_initial_events_with_bookmark(open_watch: OpenWatch, store: ObjectStore) -> None:
    query = "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
    async with aclosing(open_watch(PODS, query)) as stream:
        assert [(await anext(stream))["type"] for _ in range(3)] == ["ADDED"] * 3
        bookmark = await anext(stream)
        assert bookmark["type"] == "BOOKMARK"
        assert bookmark["object"]["metadata"]["annotations"] == {"k8s.io/initial-events-end": "true"}
        assert bookmark["object"]["metadata"]["resourceVersion"] == str(store.version)


async def test_expired_version_yields_error_event(open_watch: OpenWatch, store: ObjectStore) -> None:
    set_labels(store, "zk-0", a="1")
    store.history.compact()
    (event,) = [event async for event in open_watch(PODS, "&resourceVersion=2")]
    assert event["type"] == "ERROR"
    assert (event["object"]["code"], event["object"]["reason"]) == (410, "Expired")
    assert event["object"]["message"] == f"too old resource version: 2 ({store.version})"


async def test_table_watch_sends_column_definitions_once(open_watch: OpenWatch, store: ObjectStore) -> None:
    accept = "application/json;as=Table;v=v1;g=meta.k8s.io"
    async with aclosing(open_watch(PODS, "", accept)) as stream:
        first, second = await anext(stream), await anext(stream)
        assert first["object"]["columnDefinitions"][0]["name"] == "Name"
        assert second["object"]["columnDefinitions"] is None
        assert second["object"]["rows"][0]["cells"][0] == "zk-1"


async def test_timeout_ends_stream(open_watch: OpenWatch, store: ObjectStore) -> None:
    async def count_events() -> int:
        return len([event async for event in open_watch(PODS, "&timeoutSeconds=1")])

    assert await asyncio.wait_for(count_events(), DEADLINE) == 3


async def test_client_disconnect_logs_no_error(
    open_watch: OpenWatch, store: ObjectStore, http: aiohttp.ClientSession, caplog: pytest.LogCaptureFixture
) -> None:
    with caplog.at_level(logging.ERROR):
        async with aclosing(open_watch(PODS)) as stream:
            await anext(stream)
        for number in range(20):
            set_labels(store, "zk-0", a=str(number))
        async with http.get("/readyz") as reply:
            assert reply.status == 200
    assert caplog.records == []


async def test_invalid_selector_is_rejected_before_streaming(http: aiohttp.ClientSession) -> None:
    async with http.get(f"{PODS}?watch=true&fieldSelector=nonsense%3D1") as reply:
        assert reply.status == 400
