"""Tests for the typed client: the requests that it sends, and how it classifies replies."""

import asyncio
import re

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    EVICTION_PATH,
    POD_KEY,
    FakeApiServer,
    in_sequence,
    make_error_response,
    make_node,
    make_page,
    reset_connection,
    respond_with,
    stall,
)
from tests.unit.clients.kube.conftest import WITH_TLS, ConnectionFactory
from zktui.clients.kube.api.taints import build_taint_patch
from zktui.clients.kube.rest.transport import Timeouts, Transport
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import DisruptionBudget, Lease, Node, Taint, VolumeClaim
from zktui.core.kube.overrides import Override, OverrideRule, OverrideValue


@WITH_TLS
async def test_list_follows_continue_tokens(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        if request.query.get("continue") == "token":
            return web.json_response(make_page(make_node("c"), version="7"))
        return web.json_response(make_page(make_node("a"), make_node("b"), version="7", continue_token="token"))

    server.on("GET", "/api/v1/nodes", handler)
    reply = await make_connection().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [item.name for item in reply.value] == ["a", "b", "c"]
    assert {request.query["limit"] for request in server.received} == {"500"}
    assert server.received[0].headers["Authorization"] == "Bearer secret"


async def test_list_restarts_when_continue_token_expires(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def expired(_: web.Request) -> web.StreamResponse:
        return make_error_response(410, "Expired", "the provided continue parameter is too old")

    first_page = respond_with(make_page(make_node("a"), continue_token="old"))
    full_list = respond_with(make_page(make_node("a"), make_node("b")))
    server.on("GET", "/api/v1/nodes", in_sequence(first_page, expired, full_list))
    reply = await make_connection().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [item.name for item in reply.value] == ["a", "b"]


async def test_list_is_rejected_when_continue_token_always_expires(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        if "continue" in request.query:
            return make_error_response(410, "Expired", "too old")
        return web.json_response(make_page(make_node("a"), continue_token="old"))

    server.on("GET", "/api/v1/nodes", handler)
    reply = await make_connection().cluster.list_nodes()
    assert isinstance(reply, Rejection)
    assert reply.code == 410


async def test_read_is_retried_after_connection_reset(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", "/api/v1/nodes/a", in_sequence(reset_connection, respond_with(make_node("a"))))
    reply = await make_connection().cluster.get_node("a")
    assert isinstance(reply, Success)
    assert len(server.received) == 2


async def test_eviction_sends_uid_and_rejection_keeps_details(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    cause = {"reason": "DisruptionBudget", "message": "The disruption budget zk-pdb needs 2 healthy pods"}

    async def handler(_: web.Request) -> web.StreamResponse:
        headers = {"Retry-After": "10"}
        return make_error_response(429, "TooManyRequests", "Cannot evict pod", headers=headers, causes=[cause])

    server.on("POST", EVICTION_PATH, handler)
    reply = await make_connection().cluster.evict(POD_KEY, grace=5)
    assert isinstance(reply, Rejection)
    assert (reply.code, reply.retry_after) == (429, 10.0)
    assert reply.has_cause("DisruptionBudget")
    assert server.bodies[0]["deleteOptions"] == {"preconditions": {"uid": "uid-0"}, "gracePeriodSeconds": 5}


async def test_successful_eviction_returns_server_warnings(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    headers = {"Warning": '299 - "the \\"zk\\" policy is old", 299 - "second"'}
    server.on("POST", EVICTION_PATH, respond_with({"status": "Success", "message": "done"}, 201, headers))
    reply = await make_connection().cluster.evict(POD_KEY)
    assert isinstance(reply, Success)
    assert reply.value == EvictionReceipt("done")
    assert reply.warnings == ('the "zk" policy is old', "second")


async def test_eviction_is_not_resent_after_connection_reset(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("POST", EVICTION_PATH, reset_connection)
    connection = make_connection()
    await asyncio.to_thread(connection.prepare)  # leaves a keep-alive connection in the pool
    reply = await connection.cluster.evict(POD_KEY)
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert len(server.get_requests(EVICTION_PATH)) == 1


async def test_eviction_is_not_resent_after_timeout(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("POST", EVICTION_PATH, stall)
    reply = await make_connection(timeouts=Timeouts(DEADLINE, DEADLINE, write=1.0)).cluster.evict(POD_KEY)
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert "timed out" in reply.error
    assert len(server.get_requests(EVICTION_PATH)) == 1


async def test_gateway_error_or_server_timeout_leaves_eviction_outcome_unknown(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    for code, reason, message in (
        (502, "", "<html>"),
        (504, "Timeout", "t"),
        (500, "", "etcdserver: request timed out"),
    ):

        async def handler(_: web.Request, code: int = code, reason: str = reason, text: str = message) -> web.Response:
            return make_error_response(code, reason, text)

        server.on("POST", EVICTION_PATH, handler)
        reply = await make_connection().cluster.evict(POD_KEY)
        assert isinstance(reply, NoResponse), code
        assert reply.sent


async def test_multiple_pdbs_error_is_rejection(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(_: web.Request) -> web.Response:
        return make_error_response(500, "InternalError", "This pod has more than one PodDisruptionBudget")

    server.on("POST", EVICTION_PATH, handler)
    reply = await make_connection().cluster.evict(POD_KEY)
    assert isinstance(reply, Rejection)
    assert reply.code == 500


async def test_eviction_is_marked_unsent_when_connection_is_refused(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    connection = make_connection()
    server.stop()
    reply = await connection.cluster.evict(POD_KEY)
    assert isinstance(reply, NoResponse)
    assert not reply.sent
    assert "refused" in reply.error


async def test_cancellation_does_not_abort_write(
    server: FakeApiServer, make_connection: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    arrived, release = asyncio.Event(), asyncio.Event()
    loop = asyncio.get_running_loop()
    replies = asyncio.Queue()
    real_write = Transport.write

    def record_write(*args, **kwargs):
        reply = real_write(*args, **kwargs)
        loop.call_soon_threadsafe(replies.put_nowait, reply)
        return reply

    async def handler(_: web.Request) -> web.StreamResponse:
        loop.call_soon_threadsafe(arrived.set)
        await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(release.wait(), loop))
        return web.json_response({"status": "Success"}, status=201)

    monkeypatch.setattr(Transport, "write", record_write)
    server.on("POST", EVICTION_PATH, handler)
    task = asyncio.create_task(make_connection().cluster.evict(POD_KEY))
    await arrived.wait()
    task.cancel()
    assert isinstance((await asyncio.gather(task, return_exceptions=True))[0], asyncio.CancelledError)
    release.set()
    assert isinstance(await asyncio.wait_for(replies.get(), DEADLINE), Success)


async def test_cordon_sends_uid_and_resource_version_preconditions(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("PATCH", "/api/v1/nodes/a", respond_with(make_node("a", "9", unschedulable=True)))
    reply = await make_connection().cluster.cordon(Node("a", "uid-a", "8"), True)
    assert isinstance(reply, Success)
    assert reply.value.unschedulable
    assert server.bodies[0] == {"metadata": {"uid": "uid-a", "resourceVersion": "8"}, "spec": {"unschedulable": True}}
    assert server.received[0].query["fieldManager"] == "zktui"
    assert server.received[0].content_type == "application/merge-patch+json"


async def test_lease_times_keep_microseconds(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def echo(request: web.Request) -> web.StreamResponse:
        return web.json_response(await request.json())

    server.on("PUT", "/apis/coordination.k8s.io/v1/namespaces/zoo/leases/l", echo)
    lease = Lease("zoo", "l", "u", "3", "me", 15, 1_700_000_000.25, 1_700_000_001.5, 2, {"a": "b"})
    reply = await make_connection().cluster.update_lease(lease)
    assert isinstance(reply, Success)
    assert reply.value == lease
    assert server.bodies[0]["spec"]["renewTime"] == "2023-11-14T22:13:21.500000Z"


async def test_owner_is_looked_up_through_discovery(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    resources = [{"name": "widgets", "kind": "Widget", "namespaced": True}, {"name": "widgets/scale", "kind": "Widget"}]
    server.on("GET", "/apis/example.org/v1", respond_with({"resources": resources}))
    server.on("GET", "/apis/example.org/v1/namespaces/zoo/widgets/w", respond_with({"metadata": {"name": "w"}}))
    cluster = make_connection().cluster
    existing = await cluster.object_exists("zoo", "Widget", "example.org/v1", "w")
    missing = await cluster.object_exists("zoo", "Widget", "example.org/v1", "x")
    unknown = await cluster.object_exists("zoo", "Gadget", "example.org/v1", "g")
    assert isinstance(existing, Success)
    assert existing.value
    (request,) = server.get_requests("/apis/example.org/v1/namespaces/zoo/widgets/w")
    assert request.headers["Accept"] == "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    assert isinstance(missing, Success)
    assert not missing.value
    assert isinstance(unknown, NoResponse)
    assert len(server.get_requests("/apis/example.org/v1")) == 1


async def test_object_name_is_escaped_in_path(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    await make_connection().cluster.get_node("../pods?x=1")
    assert server.received[0].raw_path == "/api/v1/nodes/..%2Fpods%3Fx%3D1"


@pytest.mark.parametrize(
    "body",
    [b'{"message": "ung\xfcltig", "metadata": {"name": "\xfc"}}', b'{"x":' + b"[" * 200_000],
    ids=["Latin-1", "deep nesting"],
)
@pytest.mark.parametrize(("code", "reply_type"), [(200, NoResponse), (403, Rejection)])
async def test_undecodable_json_returns_reply_instead_of_raising(server, make_connection, body, code, reply_type):
    async def handler(_):
        return web.Response(status=code, body=body)

    server.on("GET", "/api/v1/nodes/a", handler)
    server.on("POST", EVICTION_PATH, handler)
    cluster = make_connection().cluster
    assert isinstance(await cluster.get_node("a"), reply_type)
    if reply_type is Rejection:
        assert isinstance(await cluster.evict(POD_KEY), Rejection)


async def test_redirect_is_reported_and_not_followed(server, make_connection):
    async def handler(_):
        return web.Response(status=307, headers={"Location": "/login?ticket=PLANTED"})

    server.on("GET", "/api/v1/nodes/a", handler)
    reply = await make_connection().cluster.get_node("a")
    assert re.findall(r"/[^\s,]*", reply.message) == ["/login"]
    assert not server.get_requests("/login")


async def test_non_json_body_counts_as_no_response(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(_: web.Request) -> web.Response:
        return web.Response(text="<html>login</html>")

    server.on("GET", "/api/v1/nodes/a", handler)
    reply = await make_connection().cluster.get_node("a")
    assert isinstance(reply, NoResponse)


async def test_cordon_and_annotations_are_sent_in_one_request(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("PATCH", "/api/v1/nodes/a", respond_with(make_node("a")))
    await make_connection().cluster.cordon(Node("a", "u", "7"), True, {"zktui/run": "r-1", "old": None})
    assert server.bodies[0] == {
        "metadata": {"uid": "u", "resourceVersion": "7", "annotations": {"zktui/run": "r-1", "old": None}},
        "spec": {"unschedulable": True},
    }


OWN_TAINT = Taint("k/out", "NoExecute", "v")
OTHER_TAINT = Taint("team", "NoSchedule", "blue")
VERSION_PRECONDITION = {"op": "replace", "path": "/metadata/resourceVersion", "value": "7"}
OWN_TAINT_JSON = {"key": "k/out", "value": "v", "effect": "NoExecute"}


async def test_taint_is_appended_by_json_patch_with_version_precondition(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    """`spec.taints` is an atomic list, so any merge patch would replace the other taints."""
    server.on("PATCH", "/api/v1/nodes/a", respond_with(make_node("a")))
    reply = await make_connection().cluster.taint_node(
        Node("a", "u", "7", taints=(OTHER_TAINT,)), OWN_TAINT, annotations={"z/by": "me"}
    )
    assert isinstance(reply, Success)
    assert server.received[0].headers["Content-Type"] == "application/json-patch+json"
    assert server.bodies[0] == [
        VERSION_PRECONDITION,
        {"op": "add", "path": "/spec/taints/-", "value": OWN_TAINT_JSON},
        {"op": "add", "path": "/metadata/annotations", "value": {"z/by": "me"}},
    ]


def test_first_taint_creates_taints_list() -> None:
    assert build_taint_patch(Node("a", "u", "7"), OWN_TAINT) == [
        VERSION_PRECONDITION,
        {"op": "add", "path": "/spec/taints", "value": [OWN_TAINT_JSON]},
    ]


def test_taint_is_removed_by_key_and_effect() -> None:
    """The current value is ignored. The same key with a different effect is a different taint."""
    taints = (OTHER_TAINT, Taint("k/out", "NoSchedule"), Taint("k/out", "NoExecute", "other"))
    node = Node("a", "u", "7", taints=taints, annotations={"z/by": "me", "x": "y"})
    assert build_taint_patch(node, OWN_TAINT, present=False, annotations={"z/by": None, "never/there": None}) == [
        {"op": "test", "path": "/metadata/uid", "value": "u"},
        {"op": "test", "path": "/spec/taints/2/key", "value": "k/out"},
        {"op": "test", "path": "/spec/taints/2/effect", "value": "NoExecute"},
        {"op": "remove", "path": "/spec/taints/2"},
        {"op": "remove", "path": "/metadata/annotations/z~1by"},
    ]


async def test_pdb_is_created_with_ensemble_selector(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    path = "/apis/policy/v1/namespaces/zoo/poddisruptionbudgets"
    server.on("POST", path, respond_with({"metadata": {"namespace": "zoo", "name": "zk-pdb", "uid": "b"}}, 201))
    budget = DisruptionBudget("zoo", "zk-pdb", "", selector=Selector.from_labels({"app": "zk"}), max_unavailable="1")
    reply = await make_connection().cluster.create_budget(budget)
    assert isinstance(reply, Success) and reply.value.uid == "b"
    assert server.bodies[0]["spec"] == {
        "selector": {"matchExpressions": [{"key": "app", "operator": "In", "values": ["zk"]}]},
        "maxUnavailable": 1,
    }


async def test_delete_sends_uid_precondition(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    pvc_path = "/api/v1/namespaces/zoo/persistentvolumeclaims/data-zk-0"
    server.on("DELETE", pvc_path, respond_with({"metadata": {"name": "data-zk-0", "uid": "c"}}))
    server.on("DELETE", "/api/v1/namespaces/zoo/pods/zk-0", respond_with({"kind": "Status", "status": "Success"}))
    cluster = make_connection().cluster
    assert isinstance(await cluster.delete_claim(VolumeClaim("zoo", "data-zk-0", "c")), Success)
    assert isinstance(await cluster.delete_pod(POD_KEY), Success)
    assert [body["preconditions"] for body in server.bodies] == [{"uid": "c"}, {"uid": "uid-0"}]


async def test_overrides_are_applied_to_pods_and_statefulsets(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    template = {"metadata": {"annotations": {"zktui/zookeeper": "false", "zktui/client-port": "2282"}}}
    meta = {"namespace": "zoo", "name": "zk", "uid": "u"}
    server.on(
        "GET",
        "/apis/apps/v1/namespaces/zoo/statefulsets",
        respond_with({"items": [{"metadata": meta, "spec": {"template": template}}]}),
    )
    owner = [{"controller": True, "kind": "ReplicaSet", "name": "zk-5d", "uid": "r"}]
    labels = {"pod-template-hash": "5d"}
    pod = {"metadata": {**meta, **template["metadata"], "labels": labels, "ownerReferences": owner}}
    server.on("GET", "/api/v1/namespaces/zoo/pods", respond_with({"items": [pod]}))

    def make_rule(name: str, context: str = "*") -> OverrideRule:
        return OverrideRule((name,), Override(zookeeper=OverrideValue(True, f"said of {name}")), context=context)

    async def get_override_sources(*rules: OverrideRule) -> list[str]:
        cluster = make_connection(rules=rules).cluster
        pods, statefulsets = await cluster.list_pods("zoo"), await cluster.list_statefulsets("zoo")
        assert isinstance(pods, Success) and isinstance(statefulsets, Success)
        overrides = (pods.value[0].override, statefulsets.value[0].override)
        assert all(
            override.client_port == OverrideValue(2282, "annotation zktui/client-port=2282") for override in overrides
        )
        return [override.zookeeper.source for override in overrides if override.zookeeper is not None]

    annotation = "annotation zktui/zookeeper=false"
    assert await get_override_sources() == [annotation, annotation]
    assert await get_override_sources(make_rule("deployment/zk")) == [
        f"said of deployment/zk, over {annotation}",
        annotation,
    ]
    assert await get_override_sources(make_rule("sts/zk")) == [annotation, f"said of sts/zk, over {annotation}"]
    assert await get_override_sources(make_rule("zk", context="another")) == [annotation, annotation]
