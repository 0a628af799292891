"""Tests for the dynamic client: the paths, patches and preconditions that it sends, and the replies it returns."""

import asyncio

import msgspec
import pytest
from aiohttp import web

from tests.unit.clients.kube.apiserver import (
    FakeApiServer,
    in_sequence,
    make_error_response,
    make_node,
    make_page,
    reset_connection,
    respond_with,
)
from tests.unit.clients.kube.conftest import ConnectionFactory
from zktui.clients.kube.api.dynamic_client import decode_document
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.api_resources import ApiResource

STATEFULSETS = ApiResource("/apis/apps/v1", "statefulsets")
NODES = ApiResource("/api/v1", "nodes", namespaced=False)
STATEFULSETS_PATH = "/apis/apps/v1/namespaces/zoo/statefulsets"
ZK_MANIFEST = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "zk", "namespace": "zoo"}}


async def test_read_preserves_unknown_fields(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", f"{STATEFULSETS_PATH}/zk", respond_with({**ZK_MANIFEST, "future": {"field": [1, None, True]}}))
    reply = await make_connection().objects.read(STATEFULSETS, "zoo", "zk")
    assert isinstance(reply, Success)
    assert reply.value == {**ZK_MANIFEST, "future": {"field": [1, None, True]}}


async def test_read_of_missing_object_returns_404(make_connection: ConnectionFactory) -> None:
    reply = await make_connection().objects.read(STATEFULSETS, "zoo", "zk")
    assert isinstance(reply, Rejection)
    assert reply.code == 404


async def test_read_fails_for_non_object_body(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", f"{STATEFULSETS_PATH}/zk", respond_with(["no", "object"]))
    assert not isinstance(await make_connection().objects.read(STATEFULSETS, "zoo", "zk"), Success)


async def test_list_follows_continue_tokens(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        if request.query.get("continue") == "next":
            return web.json_response(make_page(make_node("c")))
        return web.json_response(make_page(make_node("a"), make_node("b"), continue_token="next"))

    server.on("GET", STATEFULSETS_PATH, handler)
    reply = await make_connection().objects.list(STATEFULSETS, "zoo", "app=zk")
    assert isinstance(reply, Success)
    assert [item["metadata"] for item in reply.value] == [make_node(n)["metadata"] for n in "abc"]
    assert {request.query["labelSelector"] for request in server.received} == {"app=zk"}


async def test_list_fails_when_second_page_fails(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def expired(_: web.Request) -> web.StreamResponse:
        return make_error_response(410, "Expired", "too old")

    server.on(
        "GET", STATEFULSETS_PATH, in_sequence(respond_with(make_page(make_node("a"), continue_token="next")), expired)
    )
    reply = await make_connection().objects.list(STATEFULSETS, "zoo")
    assert isinstance(reply, Rejection)
    assert reply.code == 410


@pytest.mark.parametrize(
    ("resource", "namespace", "path"),
    [
        (STATEFULSETS, "", "/apis/apps/v1/statefulsets"),
        (NODES, "", "/api/v1/nodes"),
        (NODES, "zoo", "/api/v1/nodes"),
    ],
)
async def test_list_path_depends_on_scope_and_namespace(
    server: FakeApiServer, make_connection: ConnectionFactory, resource: ApiResource, namespace: str, path: str
) -> None:
    server.on("GET", path, respond_with(make_page()))
    reply = await make_connection().objects.list(resource, namespace)
    assert isinstance(reply, Success)
    assert reply.value == ()


async def test_apply_sends_field_manager(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("PATCH", f"{STATEFULSETS_PATH}/zk", respond_with(ZK_MANIFEST, 201))
    reply = await make_connection().objects.apply(STATEFULSETS, ZK_MANIFEST)
    assert isinstance(reply, Success)
    (request,) = server.received
    assert request.headers["Content-Type"] == "application/apply-patch+yaml"
    assert dict(request.query) == {"fieldManager": "zktui", "force": "false"}
    assert server.bodies == [ZK_MANIFEST]


async def test_apply_sends_force_and_dry_run(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("PATCH", f"{STATEFULSETS_PATH}/zk", respond_with(ZK_MANIFEST))
    await make_connection().objects.apply(STATEFULSETS, ZK_MANIFEST, force=True, dry_run=True)
    assert dict(server.received[0].query) == {"fieldManager": "zktui", "force": "true", "dryRun": "All"}


async def test_apply_conflict_reports_conflicting_fields(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    cause = {"reason": "FieldManagerConflict", "message": 'conflict with "kubectl"', "field": ".spec.replicas"}

    async def handler(_: web.Request) -> web.StreamResponse:
        return make_error_response(409, "Conflict", "Apply failed with 1 conflict", causes=[cause])

    server.on("PATCH", f"{STATEFULSETS_PATH}/zk", handler)
    reply = await make_connection().objects.apply(STATEFULSETS, ZK_MANIFEST)
    assert isinstance(reply, Rejection)
    assert [(c.reason, c.field) for c in reply.causes] == [("FieldManagerConflict", ".spec.replicas")]


async def test_patch_content_type_depends_on_patch_shape(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("PATCH", f"{STATEFULSETS_PATH}/zk", respond_with(ZK_MANIFEST))
    objects = make_connection().objects
    merge_patch = {"spec": {"replicas": 5}}
    json_patch = [{"op": "replace", "path": "/spec/replicas", "value": 5}]
    await objects.patch(STATEFULSETS, "zoo", "zk", merge_patch)
    await objects.patch(STATEFULSETS, "zoo", "zk", json_patch)
    assert [r.headers["Content-Type"] for r in server.received] == [
        "application/strategic-merge-patch+json",
        "application/json-patch+json",
    ]
    assert server.bodies == [merge_patch, json_patch]


async def test_create_posts_to_collection(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("POST", STATEFULSETS_PATH, respond_with(ZK_MANIFEST, 201))
    reply = await make_connection().objects.create(STATEFULSETS, ZK_MANIFEST)
    assert isinstance(reply, Success)
    assert server.bodies == [ZK_MANIFEST]


@pytest.mark.parametrize(("orphan", "policy"), [(False, "Background"), (True, "Orphan")])
async def test_delete_sends_uid_precondition_and_propagation_policy(
    server: FakeApiServer, make_connection: ConnectionFactory, orphan: bool, policy: str
) -> None:
    server.on("DELETE", f"{STATEFULSETS_PATH}/zk", respond_with({"status": "Success"}))
    await make_connection().objects.delete(STATEFULSETS, "zoo", "zk", uid="u-1", orphan=orphan)
    (body,) = server.bodies
    assert body["preconditions"] == {"uid": "u-1"}
    assert body["propagationPolicy"] == policy


async def test_patch_is_not_resent_after_connection_reset(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("PATCH", f"{STATEFULSETS_PATH}/zk", reset_connection)
    connection = make_connection()
    await asyncio.to_thread(connection.prepare)  # leaves a keep-alive connection in the pool
    reply = await connection.objects.patch(STATEFULSETS, "zoo", "zk", {"spec": {}})
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert len(server.get_requests(f"{STATEFULSETS_PATH}/zk")) == 1


async def test_object_name_is_escaped_in_path(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    reply = await make_connection().objects.read(STATEFULSETS, "zoo", "../../../nodes/a?x=y")
    assert isinstance(reply, Rejection)
    assert server.received[0].raw_path.startswith(f"{STATEFULSETS_PATH}/")
    assert dict(server.received[0].query) == {}


def test_object_that_is_too_deep_to_walk_is_refused():
    def nest(levels):
        return b'{"a":' * levels + b"1" + b"}" * levels

    assert decode_document(nest(50))
    with pytest.raises(msgspec.DecodeError, match="nesting"):
        decode_document(nest(500))
