"""Tests of the HTTPS API: authentication, discovery, lists, writes, deletions, access reviews and errors."""

import asyncio
import gc
import socket
import warnings
from typing import Any

import aiohttp
import pytest
from aiohttp import web

from tests.unit.demo.conftest import ApiCall, Object, create_client_context
from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore

PODS = "/api/v1/namespaces/default/pods"
STATEFUL_SETS = "/apis/apps/v1/namespaces/default/statefulsets"
ACCEPT_TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"


def item_names(body: Object) -> list[str]:
    return [item["metadata"]["name"] for item in body["items"]]


def make_stateful_set(name: str = "zk") -> Object:
    template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "a", "image": "b:1"}]}}
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": name},
        "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "zk"}}, "template": template},
    }


@pytest.mark.parametrize("headers", [{}, {"Authorization": "Basic eDp5"}])
async def test_anonymous_user_may_read_only_public_paths(server: ApiServer, headers: dict[str, str]) -> None:
    connector = aiohttp.TCPConnector(ssl=create_client_context(server.certificate))
    async with (
        aiohttp.ClientSession(server.url, connector=connector, headers=headers) as session,
        session.get(PODS) as reply,
        session.get("/readyz") as health,
    ):
        assert reply.status == 403
        assert 'User "system:anonymous" cannot list resource "pods"' in (await reply.json())["message"]
        assert health.status == 200


async def test_wrong_token_is_unauthorized(server: ApiServer) -> None:
    headers = {"Authorization": "Bearer wrong"}
    connector = aiohttp.TCPConnector(ssl=create_client_context(server.certificate))
    async with (
        aiohttp.ClientSession(server.url, connector=connector, headers=headers) as session,
        session.get(PODS) as reply,
        session.get("/readyz") as health,
    ):
        assert reply.status == 401
        assert await reply.json() == {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": "Unauthorized",
            "reason": "Unauthorized",
            "code": 401,
        }
        # Health endpoints are public, but a wrong token is still rejected.
        assert health.status == 401


async def test_certificate_is_valid_for_localhost_and_not_trusted_by_default(
    server: ApiServer, http: aiohttp.ClientSession
) -> None:
    async with http.get(server.url.replace("127.0.0.1", "localhost") + "/version") as reply:
        assert (await reply.json())["gitVersion"].startswith("v1.37")
    with pytest.raises(aiohttp.ClientConnectorCertificateError):
        async with aiohttp.ClientSession() as default_session, default_session.get(server.url + "/version"):
            pass


async def test_legacy_discovery(api_call: ApiCall) -> None:
    _, core = await api_call("GET", "/api/v1")
    eviction = next(entry for entry in core["resources"] if entry["name"] == "pods/eviction")
    assert (eviction["kind"], eviction["group"], eviction["version"]) == ("Eviction", "policy", "v1")
    _, groups = await api_call("GET", "/apis")
    assert {group["name"] for group in groups["groups"]} >= {"apps", "policy", "coordination.k8s.io"}
    _, policy = await api_call("GET", "/apis/policy/v1")
    assert policy["resources"][0]["shortNames"] == ["pdb"]


async def test_aggregated_discovery(http: aiohttp.ClientSession) -> None:
    accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"
    async with http.get("/apis", headers={"Accept": accept}) as reply:
        assert "as=APIGroupDiscoveryList" in reply.headers["Content-Type"]
        items = (await reply.json())["items"]
    apps = next(item for item in items if item["metadata"]["name"] == "apps")
    stateful_sets = next(entry for entry in apps["versions"][0]["resources"] if entry["resource"] == "statefulsets")
    assert stateful_sets["scope"] == "Namespaced"
    assert {sub["subresource"] for sub in stateful_sets["subresources"]} == {"scale", "status"}


async def test_openapi_lists_patch_parameters(api_call: ApiCall) -> None:
    _, index = await api_call("GET", "/openapi/v3")
    assert "apis/apps/v1" in index["paths"]
    _, document = await api_call("GET", "/openapi/v3/apis/apps/v1")
    patch = document["paths"]["/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}"]["patch"]
    assert "fieldValidation" in {parameter["name"] for parameter in patch["parameters"]}


async def test_unsupported_path_method_and_media_type_are_rejected(
    http: aiohttp.ClientSession, api_call: ApiCall
) -> None:
    async with http.get("/apis/batch/v1/jobs") as reply:
        assert (reply.status, await reply.text()) == (404, "404 page not found\n")
    code, body = await api_call("POST", "/api/v1/pods", {"kind": "Pod"})
    assert (code, body["reason"]) == (405, "MethodNotAllowed")
    code, body = await api_call("GET", f"{PODS}/zk-0", Accept="application/xml")
    assert (code, body["reason"]) == (406, "NotAcceptable")


async def test_paginated_list_is_consistent(api_call: ApiCall, store: ObjectStore) -> None:
    _, first = await api_call("GET", f"{PODS}?limit=2")
    assert item_names(first) == ["zk-0", "zk-1"]
    assert first["metadata"]["remainingItemCount"] == 1
    store.delete("pods", "default", "zk-2", grace_seconds=0)
    _, second = await api_call("GET", f"{PODS}?limit=2&continue={first['metadata']['continue']}")
    assert item_names(second) == ["zk-2"]
    assert second["metadata"]["resourceVersion"] == first["metadata"]["resourceVersion"]
    assert "continue" not in second["metadata"]


async def test_expired_continue_token_returns_fresh_token(api_call: ApiCall, store: ObjectStore) -> None:
    _, first = await api_call("GET", f"{PODS}?limit=2")
    store.delete("pods", "default", "zk-2", grace_seconds=0)
    store.history.compact()
    code, status = await api_call("GET", f"{PODS}?limit=2&continue={first['metadata']['continue']}")
    assert (code, status["reason"]) == (410, "Expired")
    assert status["message"].startswith("The provided continue parameter is too old")
    code, rest = await api_call("GET", f"{PODS}?limit=2&continue={status['metadata']['continue']}")
    assert (code, item_names(rest)) == (200, [])


async def test_exact_list_serves_old_version_until_compaction(api_call: ApiCall, store: ObjectStore) -> None:
    old_version = store.version
    store.delete("pods", "default", "zk-2", grace_seconds=0)
    exact = f"{PODS}?resourceVersionMatch=Exact&resourceVersion={old_version}"
    assert item_names((await api_call("GET", exact))[1]) == ["zk-0", "zk-1", "zk-2"]
    store.history.compact()
    code, body = await api_call("GET", exact)
    assert (code, body["reason"]) == (410, "Expired")


async def test_future_resource_version_returns_504(api_call: ApiCall, store: ObjectStore) -> None:
    code, body = await api_call("GET", f"{PODS}?resourceVersion={store.version + 10}")
    assert (code, body["reason"]) == (504, "Timeout")
    assert body["details"]["causes"][0]["reason"] == "ResourceVersionTooLarge"


async def test_selectors(api_call: ApiCall) -> None:
    path = "/api/v1/pods?labelSelector=app%3Dzk&fieldSelector=spec.nodeName%3Dnode-2"
    assert item_names((await api_call("GET", path))[1]) == ["zk-1"]
    code, body = await api_call("GET", f"{PODS}?fieldSelector=spec.hostIP%3D1")
    assert (code, body["message"]) == (400, "field label not supported: spec.hostIP")
    code, body = await api_call("GET", f"{PODS}?labelSelector=%3D%3D")
    assert (code, body["reason"]) == (400, "BadRequest")


async def test_table_response(api_call: ApiCall, store: ObjectStore) -> None:
    store.modify("nodes", "", "node-1", lambda node: node["spec"].update(unschedulable=True))
    _, table = await api_call("GET", "/api/v1/nodes", Accept=ACCEPT_TABLE)
    assert table["kind"] == "Table"
    assert [column["name"] for column in table["columnDefinitions"]][:2] == ["Name", "Status"]
    assert table["rows"][0]["cells"][:3] == ["node-1", "Ready,SchedulingDisabled", "<none>"]
    assert table["rows"][0]["object"]["kind"] == "PartialObjectMetadata"
    _, single = await api_call("GET", f"{PODS}/zk-0?includeObject=Object", Accept=ACCEPT_TABLE)
    assert single["rows"][0]["cells"][:4] == ["zk-0", "1/1", "Running", "0"]
    assert single["rows"][0]["object"]["kind"] == "Pod"


async def test_partial_object_metadata_list(api_call: ApiCall) -> None:
    accept = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
    _, body = await api_call("GET", PODS, Accept=accept)
    assert body["kind"] == "PartialObjectMetadataList"
    assert set(body["items"][0]) == {"kind", "apiVersion", "metadata"}


async def test_create_update_conflict_delete(api_call: ApiCall) -> None:
    code, created = await api_call("POST", STATEFUL_SETS, make_stateful_set() | {"status": {"replicas": 9}})
    assert (code, created["status"]["replicas"]) == (201, 0)
    code, duplicate = await api_call("POST", STATEFUL_SETS, make_stateful_set())
    assert (code, duplicate["reason"]) == (409, "AlreadyExists")
    assert duplicate["details"] == {"name": "zk", "group": "apps", "kind": "statefulsets"}
    changed = created | {"spec": created["spec"] | {"replicas": 5}}
    code, updated = await api_call("PUT", f"{STATEFUL_SETS}/zk", changed)
    assert (code, updated["metadata"]["generation"]) == (200, 2)
    code, stale = await api_call("PUT", f"{STATEFUL_SETS}/zk", changed | {"spec": created["spec"] | {"replicas": 6}})
    assert (code, stale["reason"]) == (409, "Conflict")
    code, deleted = await api_call("DELETE", f"{STATEFUL_SETS}/zk")
    assert (code, deleted["status"], deleted["details"]["uid"]) == (200, "Success", created["metadata"]["uid"])


async def test_body_must_match_kind_and_namespace_of_url(api_call: ApiCall) -> None:
    code, body = await api_call("POST", STATEFUL_SETS, make_stateful_set() | {"kind": "Deployment"})
    assert (code, body["reason"]) == (400, "BadRequest")
    other = make_stateful_set()
    other["metadata"]["namespace"] = "kube-system"
    code, body = await api_call("POST", STATEFUL_SETS, other)
    assert (code, body["message"]) == (
        400,
        "the namespace of the provided object does not match the namespace sent on the request",
    )


@pytest.mark.parametrize(("field", "value"), [("spec", "x"), ("metadata", []), ("status", 1)])
async def test_top_level_field_of_wrong_type_is_bad_request(
    http: aiohttp.ClientSession, api_call: ApiCall, store: ObjectStore, field: str, value: Any
) -> None:
    code, body = await api_call("POST", STATEFUL_SETS, make_stateful_set() | {field: value})
    assert (code, body["reason"]) == (400, "BadRequest")
    before = store.version
    headers = {"Content-Type": "application/merge-patch+json"}
    async with http.patch(f"{PODS}/zk-0", json={field: value}, headers=headers) as reply:
        assert reply.status == 400
    assert store.version == before


async def test_default_namespace_cannot_be_deleted(api_call: ApiCall) -> None:
    code, body = await api_call("DELETE", "/api/v1/namespaces/default")
    assert (code, body["message"]) == (403, 'namespaces "default" is forbidden: this namespace may not be deleted')


async def test_invalid_name_returns_422(api_call: ApiCall) -> None:
    code, body = await api_call("POST", STATEFUL_SETS, make_stateful_set("Not_A_Name"))
    assert (code, body["reason"]) == (422, "Invalid")
    assert body["message"].startswith('StatefulSet.apps "Not_A_Name" is invalid: metadata.name: Invalid value')
    assert body["details"]["causes"][0]["field"] == "metadata.name"


async def test_strategic_merge_patch_cordons_and_taints_node(http: aiohttp.ClientSession, store: ObjectStore) -> None:
    async def patch(body: str) -> Object:
        headers = {"Content-Type": STRATEGIC_MERGE_PATCH}
        async with http.patch("/api/v1/nodes/node-1", data=body, headers=headers) as reply:
            assert reply.status == 200
            return (await reply.json())["spec"]

    assert (await patch('{"spec":{"unschedulable":true}}'))["unschedulable"] is True
    assert "unschedulable" not in await patch('{"spec":{"unschedulable":null}}')
    taint = '{"spec":{"taints":[{"key":"a","effect":"NoSchedule"}]}}'
    await patch(taint)
    # The taints list has no merge key, so it is replaced as a whole.
    assert [entry["key"] for entry in (await patch(taint.replace('"a"', '"b"')))["taints"]] == ["b"]


async def test_merge_patch_json_patch_and_unsupported_patch_type(http: aiohttp.ClientSession) -> None:
    async def patch(content_type: str, body: str) -> tuple[int, Object]:
        async with http.patch(f"{PODS}/zk-0", data=body, headers={"Content-Type": content_type}) as reply:
            return reply.status, await reply.json()

    code, pod = await patch("application/merge-patch+json", '{"metadata":{"labels":{"app":null,"x":"y"}}}')
    assert (code, pod["metadata"]["labels"]) == (200, {"x": "y"})
    operation = '[{"op":"test","path":"/metadata/labels/x","value":"y"},{"op":"remove","path":"/metadata/labels/x"}]'
    code, pod = await patch("application/json-patch+json", operation)
    assert (code, pod["metadata"]["labels"]) == (200, {})
    code, status = await patch("application/json-patch+json", operation)
    assert (code, status["reason"]) == (422, "Invalid")
    code, status = await patch("text/plain", "{}")
    assert (code, status["reason"]) == (415, "UnsupportedMediaType")


async def test_apply_creates_or_merges(http: aiohttp.ClientSession) -> None:
    path = "/api/v1/namespaces/default/configmaps/cm?fieldManager=test"
    headers = {"Content-Type": "application/apply-patch+yaml"}
    body = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: cm}\ndata: {a: '1'}\n"
    async with http.patch(path, data=body, headers=headers) as reply:
        assert reply.status == 201
    async with http.patch(path, data=body.replace("'1'", "'2'"), headers=headers) as reply:
        assert (reply.status, (await reply.json())["data"]) == (200, {"a": "2"})


async def test_lease_update_with_stale_version_conflicts(api_call: ApiCall) -> None:
    path = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
    body = {"kind": "Lease", "metadata": {"name": "run"}, "spec": {"holderIdentity": "a"}}
    code, lease = await api_call("POST", path, body)
    assert code == 201
    renewal = lease | {"spec": {"holderIdentity": "a", "renewTime": "2026-01-01T00:00:00.000000Z"}}
    takeover = lease | {"spec": {"holderIdentity": "b"}}
    assert (await api_call("PUT", f"{path}/run", renewal))[0] == 200
    code, status = await api_call("PUT", f"{path}/run", takeover)
    assert (code, status["reason"]) == (409, "Conflict")


async def test_pod_deletion_checks_options_and_returns_pod(api_call: ApiCall, store: ObjectStore) -> None:
    uid = store.get("pods", "default", "zk-0")["metadata"]["uid"]
    code, status = await api_call("DELETE", f"{PODS}/zk-0", {"preconditions": {"uid": "other"}})
    assert (code, status["reason"]) == (409, "Conflict")
    code, pod = await api_call("DELETE", f"{PODS}/zk-0", {"preconditions": {"uid": uid}, "gracePeriodSeconds": 5})
    assert (code, pod["kind"], pod["metadata"]["deletionGracePeriodSeconds"]) == (200, "Pod", 5)
    code, status = await api_call("DELETE", f"{PODS}/zk-0?propagationPolicy=Sideways")
    assert (code, status["reason"]) == (422, "Invalid")


async def test_delete_collection(api_call: ApiCall, store: ObjectStore) -> None:
    code, body = await api_call("DELETE", f"{PODS}?fieldSelector=spec.nodeName%3Dnode-1&gracePeriodSeconds=0")
    assert (code, item_names(body)) == (200, ["zk-0"])
    assert len(store.list("pods")[0]) == 2


async def test_scale(api_call: ApiCall, http: aiohttp.ClientSession) -> None:
    await api_call("POST", STATEFUL_SETS, make_stateful_set())
    _, scale = await api_call("GET", f"{STATEFUL_SETS}/zk/scale")
    assert (scale["kind"], scale["spec"]["replicas"], scale["status"]["selector"]) == ("Scale", 3, "app=zk")
    code, scale = await api_call("PUT", f"{STATEFUL_SETS}/zk/scale", scale | {"spec": {"replicas": 5}})
    assert (code, scale["spec"]["replicas"]) == (200, 5)
    headers = {"Content-Type": "application/merge-patch+json"}
    async with http.patch(f"{STATEFUL_SETS}/zk/scale", data='{"spec":{"replicas":4}}', headers=headers) as reply:
        assert (await reply.json())["spec"]["replicas"] == 4
    assert (await api_call("GET", f"{STATEFUL_SETS}/zk"))[1]["spec"]["replicas"] == 4


async def test_access_reviews_reflect_denied_permissions(api_call: ApiCall, server: ApiServer) -> None:
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"

    async def is_allowed(verb: str, resource: str, subresource: str = "") -> bool:
        attributes = {"verb": verb, "resource": resource, "subresource": subresource, "namespace": "default"}
        code, body = await api_call("POST", path, {"spec": {"resourceAttributes": attributes}})
        assert code == 201
        return body["status"]["allowed"]

    assert await is_allowed("create", "pods", "eviction")
    server.deny("create", "pods/eviction")
    server.deny("*", "nodes")
    assert not await is_allowed("create", "pods", "eviction")
    assert not await is_allowed("patch", "nodes")
    assert await is_allowed("delete", "pods")
    code, body = await api_call("GET", "/api/v1/nodes/node-1")
    assert code == 403
    assert body["message"] == (
        'nodes "node-1" is forbidden: User "zktui-demo" cannot get resource "nodes" in API group "" at the '
        "cluster scope"
    )
    code, body = await api_call("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {})
    assert body["status"]["userInfo"]["username"] == "zktui-demo"


async def test_request_hook_can_fail_or_abort_request(api_call: ApiCall, server: ApiServer) -> None:
    async def inject_failure(info: RequestInfo, request: web.Request) -> None:
        if info.resource.plural == "nodes":
            raise ApiError(503, "ServiceUnavailable", "apiserver is shutting down")
        assert request.transport is not None
        request.transport.abort()

    server.request_hooks.append(inject_failure)
    assert (await api_call("GET", "/api/v1/nodes"))[0] == 503
    with pytest.raises(aiohttp.ClientConnectionError):
        await api_call("GET", PODS)
    server.request_hooks.clear()
    assert (await api_call("GET", PODS))[0] == 200


async def test_response_hook_sees_results_and_can_drop_response(api_call: ApiCall, server: ApiServer) -> None:
    responses: list[tuple[str, str, int]] = []

    async def record_and_drop_create(info: RequestInfo, request: web.Request, code: int) -> None:
        responses.append((info.verb, info.name, code))
        if info.verb == "create":
            assert request.transport is not None
            request.transport.abort()

    server.response_hooks.append(record_and_drop_create)
    with pytest.raises(aiohttp.ClientConnectionError):
        await api_call("POST", "/api/v1/namespaces", {"metadata": {"name": "lost"}})
    assert (await api_call("GET", "/api/v1/namespaces/lost"))[0] == 200, "the write must be applied anyway"
    assert (await api_call("GET", "/api/v1/namespaces/never"))[0] == 404
    assert responses == [("create", "", 201), ("get", "lost", 200), ("get", "never", 404)]


async def test_second_server_is_independent_and_stop_is_idempotent(
    server: ApiServer, store: ObjectStore, runtime: Any
) -> None:
    other = ApiServer(store, runtime)
    await other.start()
    assert other.url != server.url
    assert other.token != server.token
    url = other.url
    await other.stop()
    await other.stop()
    with pytest.raises(OSError, match="Connect call failed"):
        await asyncio.open_connection("127.0.0.1", int(url.rpartition(":")[2]))


async def test_stop_closes_connection_during_tls_handshake(server: ApiServer, api_call: ApiCall) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", int(server.url.rpartition(":")[2]))
    try:
        await api_call("GET", "/version")  # connections are accepted in order, so the first one is accepted by now
        await server.stop()
        assert await asyncio.wait_for(reader.read(), 5) == b""
    finally:
        writer.close()


@pytest.mark.parametrize("iterations", range(5))
async def test_stop_closes_connection_that_was_just_accepted(server: ApiServer, iterations: int) -> None:
    """asyncio accepts a connection in one iteration of its loop, and creates the transport in a later one."""
    with socket.create_connection(("127.0.0.1", int(server.url.rpartition(":")[2]))):
        for _ in range(iterations):
            await asyncio.sleep(0)
        await server.stop()

    with warnings.catch_warnings(record=True, action="always") as caught:
        gc.collect()
    assert [str(warning.message) for warning in caught] == []
