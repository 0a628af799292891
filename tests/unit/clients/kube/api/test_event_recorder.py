"""Tests for the Kubernetes Events that the recorder sends."""

from datetime import datetime

from aiohttp import web

from tests.unit.clients.kube.apiserver import FakeApiServer, make_error_response, reset_connection, respond_with
from tests.unit.clients.kube.conftest import ConnectionFactory
from tests.unit.clients.kube.samples import NODE_EVENT
from zktui.core.interfaces import EventSpec, NoResponse, Rejection, Success

STATEFULSET_EVENT = EventSpec("apps/v1", "StatefulSet", "zoo", "zk", "uid-2", "ZktuiStopped", "x" * 3000, warning=True)


async def test_node_event_is_created_in_default_namespace(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("POST", "/api/v1/namespaces/default/events", respond_with({"metadata": {"name": "node-1.abc"}}, 201))
    reply = await make_connection().event_recorder.record(NODE_EVENT)
    assert isinstance(reply, Success)
    assert reply.value == "node-1.abc"
    (body,) = server.bodies
    assert body["involvedObject"] == {"apiVersion": "v1", "kind": "Node", "name": "node-1", "uid": "uid-1"}
    assert (body["reason"], body["message"], body["type"]) == ("ZktuiCordoned", NODE_EVENT.message, "Normal")
    assert body["source"] == {"component": "zktui"}
    assert body["metadata"]["name"].startswith("node-1.")
    assert body["firstTimestamp"] == body["lastTimestamp"]
    assert datetime.fromisoformat(body["firstTimestamp"]).utcoffset() is not None


async def test_statefulset_event_uses_its_namespace_and_truncates_message(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("POST", "/api/v1/namespaces/zoo/events", respond_with({"metadata": {"name": "zk.abc"}}, 201))
    assert isinstance(await make_connection().event_recorder.record(STATEFULSET_EVENT), Success)
    (body,) = server.bodies
    assert body["involvedObject"]["namespace"] == body["metadata"]["namespace"] == "zoo"
    assert (len(body["message"]), body["type"]) == (1024, "Warning")


async def test_event_names_are_unique(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("POST", "/api/v1/namespaces/default/events", respond_with({"metadata": {"name": "a"}}, 201))
    recorder = make_connection().event_recorder
    for _ in range(3):
        await recorder.record(NODE_EVENT)
    assert len({body["metadata"]["name"] for body in server.bodies}) == 3


async def test_rejected_or_interrupted_event_is_not_resent(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def forbidden(_: web.Request) -> web.StreamResponse:
        return make_error_response(403, "Forbidden", "events is forbidden")

    server.on("POST", "/api/v1/namespaces/default/events", forbidden)
    reply = await make_connection().event_recorder.record(NODE_EVENT)
    assert isinstance(reply, Rejection) and reply.is_forbidden
    server.on("POST", "/api/v1/namespaces/default/events", reset_connection)
    reply = await make_connection().event_recorder.record(NODE_EVENT)
    assert isinstance(reply, NoResponse)
    assert len(server.bodies) == 2
