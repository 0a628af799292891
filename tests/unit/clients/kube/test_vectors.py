"""Tests that zktui decodes the replies recorded from a real API server in tests/vectors."""

import asyncio
import json
from collections.abc import Callable
from typing import Any, cast

import aiohttp
import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    EVICTION_PATH,
    POD_KEY,
    FakeApiServer,
    Handler,
    in_sequence,
    route_by_query,
)
from tests.unit.clients.kube.conftest import FAST_INTERVALS, ConnectionFactory, collect_deltas, until_count
from tests.vectors import catalogue
from zktui.clients.kube.api.resources import BUDGETS, CLAIMS, LEASES, NODES, PODS, STATEFULSETS, Resource
from zktui.clients.kube.api.watch import WatchEventDecoder
from zktui.clients.kube.connect import ClusterConnection
from zktui.core.interfaces import DialError, EvictionReceipt, Rejection, Reply, StatusCause, Success
from zktui.core.interfaces.deltas import Delta, Remove, Reset, SourceFailure, SourceHeartbeat, SourceKind, Upsert
from zktui.core.kube.objects import Lease, Node

LEASE = Lease("zoo", "zktui", "uid", "1", "a", 30, 0.0, 0.0, 0)
NODE = Node(name="cordon-node", uid="uid", resource_version="1")


def list_exchanges(prefix: str) -> list[tuple[str, str]]:
    return [
        (case, exchange["name"])
        for case in catalogue.CASES
        if case.startswith(prefix)
        for exchange in catalogue.load_exchanges(case)
    ]


def replay(case: str, exchange: str) -> Handler:
    """Return a handler that replays the recorded reply."""
    reply = catalogue.load_reply(case, exchange)

    async def handler(_: web.Request) -> web.StreamResponse:
        body = json.dumps(reply["body"]).encode()
        return web.Response(status=reply["status"], headers=reply["headers"], body=body)

    return handler


def replay_watch(case: str, exchange: str) -> Handler:
    """Return a handler that replays the recorded events, and keeps the stream open unless the last one is an ERROR."""
    reply = catalogue.load_reply(case, exchange)

    async def handler(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse(status=reply["status"], headers=reply["headers"])
        await response.prepare(request)
        await response.write(encode_events(reply["events"]))
        if reply["events"][-1]["type"] != "ERROR":
            await asyncio.sleep(3600)
        return response

    return handler


def encode_events(events: list[Any]) -> bytes:
    return b"".join(json.dumps(event).encode() + b"\n" for event in events)


def list_eviction_exchanges() -> list[tuple[str, str]]:
    return [
        (case, exchange["name"])
        for case in catalogue.CASES
        if case.startswith("eviction-")
        for exchange in catalogue.load_exchanges(case)
        if exchange["request"]["method"] == "POST" and "/eviction" in exchange["request"]["path"]
    ]


@pytest.mark.parametrize(("case", "exchange"), list_eviction_exchanges())
async def test_recorded_eviction_reply_is_decoded(
    server: FakeApiServer, make_connection: ConnectionFactory, case: str, exchange: str
) -> None:
    server.on("POST", EVICTION_PATH, replay(case, exchange))
    recorded = catalogue.load_reply(case, exchange)
    reply = await make_connection().cluster.evict(POD_KEY)
    if recorded["status"] == 201:
        assert isinstance(reply, Success)
        assert reply.value == EvictionReceipt()
        return
    assert isinstance(reply, Rejection), reply
    body = recorded["body"]
    assert (reply.code, reply.reason, reply.message) == (recorded["status"], body.get("reason", ""), body["message"])
    causes = body.get("details", {}).get("causes", [])
    assert reply.causes == tuple(
        StatusCause(cause.get("reason", ""), cause["message"], cause.get("field", "")) for cause in causes
    )
    retry_after = recorded["headers"].get("Retry-After")
    assert reply.retry_after == (float(retry_after) if retry_after else None)


async def get_eviction_rejection(
    server: FakeApiServer, make_connection: ConnectionFactory, case: str, exchange: str
) -> Rejection:
    server.on("POST", EVICTION_PATH, replay(case, exchange))
    reply = await make_connection().cluster.evict(POD_KEY)
    assert isinstance(reply, Rejection)
    return reply


async def test_pdb_rejection_has_disruption_budget_cause(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    for case, exchange in (
        ("eviction-closed", "too few healthy"),
        ("eviction-closed", "with another uid"),
        ("eviction-behind", "status is behind"),
        ("eviction-unready", "others too few"),
    ):
        reply = await get_eviction_rejection(server, make_connection, case, exchange)
        assert reply.code == 429
        assert reply.has_cause("DisruptionBudget"), exchange


async def test_only_stale_pdb_status_sets_retry_after(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    behind = await get_eviction_rejection(server, make_connection, "eviction-behind", "status is behind")
    assert behind.retry_after == 10.0
    closed = await get_eviction_rejection(server, make_connection, "eviction-closed", "too few healthy")
    assert closed.retry_after is None


async def test_other_eviction_rejections_have_no_causes(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    codes: list[int] = []
    for case, exchange in (
        ("eviction-absent", "no such pod"),
        ("eviction-another-uid", "another uid"),
        ("eviction-two-budgets", "two budgets"),
        ("eviction-not-permitted", "no rights"),
    ):
        reply = await get_eviction_rejection(server, make_connection, case, exchange)
        codes.append(reply.code)
        assert not reply.causes
    assert codes == [404, 409, 500, 403]


# -- 410, in its three forms -------------------------------------------------------------------------------


async def test_expired_continue_token_restarts_list(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    """The fresh token in the 410 is ignored, because it would mix pages from two points in time."""
    first = replay("reading-pages", "the first two")
    expired = replay("reading-gone", "an old continue token")
    server.on(
        "GET", "/api/v1/namespaces/zoo/pods", in_sequence(first, expired, first, replay("reading-pages", "the rest"))
    )
    reply = await make_connection().cluster.list_pods("zoo")
    assert isinstance(reply, Success)
    assert [pod.key.name for pod in reply.value] == ["zk-0", "zk-1", "zk-2"]
    assert [request.query.get("continue") for request in server.received] == [None, "token", None, "token"]


async def collect_pod_deltas(connection: ClusterConnection, is_done: Callable[[list[Delta]], bool]) -> list[Delta]:
    """Collect the pod source's deltas until `is_done`, and return them without heartbeats."""
    deltas = await collect_deltas(connection, is_done, SourceKind.PODS)
    return [delta for delta in deltas if not isinstance(delta, SourceHeartbeat)]


@pytest.mark.parametrize("exchange", ["a watch from long ago", "a watch from long ago, with bookmarks"])
async def test_410_event_in_watch_triggers_relist_without_failure(
    server: FakeApiServer, make_connection: ConnectionFactory, exchange: str
) -> None:
    list_handler = replay("reading-pages", "the rest")
    server.on("GET", "/api/v1/pods", route_by_query("watch", replay_watch("reading-gone", exchange), list_handler))
    deltas = await collect_pod_deltas(make_connection(intervals=FAST_INTERVALS), until_count(Reset, 2))
    assert [type(delta) for delta in deltas] == [Reset, Reset]


async def test_410_response_to_watch_triggers_relist_without_failure(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    list_handler, expired = replay("reading-pages", "the rest"), replay("reading-gone", "of a moment long ago")
    server.on("GET", "/api/v1/pods", route_by_query("watch", expired, list_handler))
    deltas = await collect_pod_deltas(make_connection(intervals=FAST_INTERVALS), until_count(Reset, 2))
    assert not any(isinstance(delta, SourceFailure) for delta in deltas)


# -- watches -----------------------------------------------------------------------------------------------

WATCHED_RESOURCES: dict[str, tuple[SourceKind, Resource[Any, Any]]] = {
    "pods": (SourceKind.PODS, PODS),
    "nodes": (SourceKind.NODES, NODES),
    "statefulsets": (SourceKind.STATEFULSETS, STATEFULSETS),
    "poddisruptionbudgets": (SourceKind.BUDGETS, BUDGETS),
    "persistentvolumeclaims": (SourceKind.CLAIMS, CLAIMS),
}


def list_watch_exchanges() -> list[tuple[str, str, str]]:
    exchanges: list[tuple[str, str, str]] = []
    for case in catalogue.CASES:
        for exchange in catalogue.load_exchanges(case):
            plural = exchange["request"]["path"].partition("?")[0].rpartition("/")[2]
            default_headers = "headers" not in exchange["request"]
            if "events" in exchange["reply"] and default_headers and plural in WATCHED_RESOURCES:
                exchanges.append((case, exchange["name"], plural))
    return exchanges


@pytest.mark.parametrize(("case", "exchange", "plural"), list_watch_exchanges())
def test_recorded_watch_is_decoded(case: str, exchange: str, plural: str) -> None:
    kind, resource = WATCHED_RESOURCES[plural]
    events = catalogue.load_reply(case, exchange)["events"]
    decoder = WatchEventDecoder(kind, resource, "1")
    deltas = decoder.feed(encode_events(events), 0.0)
    delta_types = {"ADDED": Upsert, "MODIFIED": Upsert, "DELETED": Remove, "BOOKMARK": SourceHeartbeat}
    assert [type(delta) for delta in deltas] == [
        delta_types[event["type"]] for event in events if event["type"] != "ERROR"
    ]
    if deltas:
        assert decoder.version == "1000", "every event and bookmark advances the resourceVersion"
    assert (decoder.error is not None) == any(event["type"] == "ERROR" for event in events)
    if decoder.error is not None:
        assert (decoder.error.code, decoder.error.reason) == (410, "Expired")


async def test_graceful_deletion_yields_two_updates_then_removal(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    events = replay_watch("watch-graceful", "a deletion with grace")
    server.on("GET", "/api/v1/pods", route_by_query("watch", events, replay("reading-pages", "the rest")))
    deltas = await collect_pod_deltas(
        make_connection(intervals=FAST_INTERVALS), lambda received: any(isinstance(delta, Remove) for delta in received)
    )
    terminating = [delta.item for delta in deltas if isinstance(delta, Upsert)]
    assert len(terminating) == 2
    assert all(cast("Any", pod).deleting_since is not None for pod in terminating)


# -- other changes -----------------------------------------------------------------------------------------


def get_code_and_reason(reply: Reply[Any]) -> tuple[int, str]:
    assert isinstance(reply, Rejection), reply
    return reply.code, reply.reason


async def test_lease_conflicts_are_rejections(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    path = LEASES.build_path("zoo")
    cluster = make_connection().cluster
    server.on("POST", path, replay("leases", "created"))
    created = await cluster.create_lease(LEASE)
    assert isinstance(created, Success)
    assert (created.value.holder, created.value.resource_version) == ("a", "1000")
    server.on("POST", path, replay("leases", "created again"))
    assert get_code_and_reason(await cluster.create_lease(LEASE)) == (409, "AlreadyExists")
    for exchange, expected in (
        ("renewed with an old version", (409, "Conflict")),
        ("renewed with another uid", (409, "Conflict")),
        ("renewed without a version", (422, "Invalid")),
    ):
        server.on("PUT", f"{path}/zktui", replay("leases", exchange))
        assert get_code_and_reason(await cluster.update_lease(LEASE)) == expected
    server.on("GET", f"{path}/zktui", replay("leases", "not there"))
    absent = await cluster.get_lease("zoo", "zktui")
    assert isinstance(absent, Rejection)
    assert absent.is_not_found


async def test_cordon_is_rejected_for_stale_version_or_other_uid(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    cluster, path = make_connection().cluster, NODES.build_path(name="cordon-node")
    server.on("PATCH", path, replay("cordons", "cordoned"))
    cordoned = await cluster.cordon(NODE, True)
    assert isinstance(cordoned, Success)
    assert cordoned.value.unschedulable
    server.on("PATCH", path, replay("cordons", "uncordoned"))
    uncordoned = await cluster.cordon(NODE, False)
    assert isinstance(uncordoned, Success)
    assert not uncordoned.value.unschedulable
    server.on("PATCH", path, replay("cordons", "an old version"))
    assert get_code_and_reason(await cluster.cordon(NODE, True)) == (409, "Conflict")
    server.on("PATCH", path, replay("cordons", "another uid"))
    wrong_uid = await cluster.cordon(NODE, True)
    assert get_code_and_reason(wrong_uid) == (422, "Invalid")
    assert isinstance(wrong_uid, Rejection)
    assert wrong_uid.causes[0].field == "metadata.uid"


async def test_access_review_result_is_decoded(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    for exchange, expected in (("may", True), ("may not", False)):
        server.on("POST", path, replay("access-reviews", exchange))
        reply = await make_connection().cluster.check_access("create", "pods", "zoo", "eviction")
        assert isinstance(reply, Success)
        assert reply.value is expected


@pytest.mark.parametrize(("case", "exchange"), list_exchanges("permissions"))
async def test_permission_error_keeps_server_message(
    server: FakeApiServer, make_connection: ConnectionFactory, case: str, exchange: str
) -> None:
    recorded = catalogue.load_reply(case, exchange)
    server.on("GET", "/api/v1/nodes", replay(case, exchange))
    reply = await make_connection().cluster.list_nodes()
    assert isinstance(reply, Rejection)
    assert (reply.code, reply.message) == (recorded["status"], recorded["body"]["message"])
    assert reply.is_forbidden == (recorded["status"] == 403)


@pytest.mark.parametrize(
    "exchange", ["a pod whose name is no label", "a pod with a variable twice", "a pod with an old label"]
)
async def test_warning_header_is_unescaped(
    server: FakeApiServer, make_connection: ConnectionFactory, exchange: str
) -> None:
    """Quotes inside a warning must not be confused with the header's own quotes."""
    header = catalogue.load_reply("warned", exchange)["headers"]["Warning"]
    recorded = catalogue.load_reply("eviction-allowed", "with its uid")

    async def respond_with_warning(_: web.Request) -> web.StreamResponse:
        return web.json_response(recorded["body"], status=201, headers={"Warning": header})

    server.on("POST", EVICTION_PATH, respond_with_warning)
    reply = await make_connection().cluster.evict(POD_KEY)
    assert isinstance(reply, Success)
    assert reply.warnings == (header.removeprefix('299 - "')[:-1].replace('\\"', '"'),)


async def test_terminating_namespace_cause_is_decoded(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("POST", LEASES.build_path("zoo"), replay("terminating-namespace", "a pod in it"))
    reply = await make_connection().cluster.create_lease(LEASE)
    assert isinstance(reply, Rejection)
    assert reply.has_cause("NamespaceTerminating")


async def test_port_forward_to_closed_port_raises_dial_error(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    """The kubelet opens the channels, announces the port on each, and reports the failure on the error channel."""
    messages = catalogue.load_reply("kubelet-started", "a closed port")["messages"]

    async def forward(request: web.Request) -> web.StreamResponse:
        ws = web.WebSocketResponse(protocols=("v4.channel.k8s.io",))
        await ws.prepare(request)
        for channel, text in messages:
            await ws.send_bytes(bytes([channel]) + str(text).encode("latin-1"))
        async for message in ws:
            assert message.type is aiohttp.WSMsgType.BINARY
        return ws

    server.on("GET", f"{PODS.build_path('zoo', 'zk-0')}/portforward", forward)
    connection = make_connection()

    def dial_and_recv() -> bytes:
        with connection.dialer.dial(POD_KEY, 9, 2.0) as sock:
            return sock.recv(10)

    with pytest.raises(DialError, match="connection refused"):
        await asyncio.wait_for(asyncio.to_thread(dial_and_recv), DEADLINE)
