from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, always, cut, in_turn, node, page, refusal, stall
from tests.unit.clients.kube.conftest import SECURE
from zktui.clients.kube.api.taints import build_taint_patch
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.rest.transport import Timeouts, Transport
from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import DisruptionBudget, Lease, Node, PodKey, Taint, VolumeClaim
from zktui.core.kube.overrides import Override, OverrideRule, OverrideValue

Open = Callable[..., ClusterConnection]
POD = PodKey("zoo", "zk-0", "uid-0")
EVICTION = "/api/v1/namespaces/zoo/pods/zk-0/eviction"


@SECURE
async def test_a_list_is_read_page_by_page(server: ApiServer, open_to: Open) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        if request.query.get("continue") == "token":
            return web.json_response(page(node("c"), version="7"))
        return web.json_response(page(node("a"), node("b"), version="7", more="token"))

    server.on("GET", "/api/v1/nodes", handler)
    reply = await open_to().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [item.name for item in reply.value] == ["a", "b", "c"]
    assert {request.query["limit"] for request in server.seen} == {"500"}
    assert server.seen[0].headers["Authorization"] == "Bearer secret"


async def test_a_list_starts_anew_when_its_continue_token_has_expired(server: ApiServer, open_to: Open) -> None:
    async def expired(_: web.Request) -> web.StreamResponse:
        return refusal(410, "Expired", "the provided continue parameter is too old")

    first, again = always(page(node("a"), more="old")), always(page(node("a"), node("b")))
    server.on("GET", "/api/v1/nodes", in_turn(first, expired, again))
    reply = await open_to().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert [item.name for item in reply.value] == ["a", "b"]


async def test_a_list_that_never_gets_through_is_refused(server: ApiServer, open_to: Open) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        if "continue" in request.query:
            return refusal(410, "Expired", "too old")
        return web.json_response(page(node("a"), more="old"))

    server.on("GET", "/api/v1/nodes", handler)
    reply = await open_to().cluster.list_nodes()
    assert isinstance(reply, Rejection)
    assert reply.code == 410


async def test_a_read_is_repeated_when_its_connection_was_dead(server: ApiServer, open_to: Open) -> None:
    server.on("GET", "/api/v1/nodes/a", in_turn(cut, always(node("a"))))
    reply = await open_to().cluster.get_node("a")
    assert isinstance(reply, Success)
    assert len(server.seen) == 2


async def test_an_eviction_names_the_uid_and_its_refusal_is_told_whole(server: ApiServer, open_to: Open) -> None:
    cause = {"reason": "DisruptionBudget", "message": "The disruption budget zk-pdb needs 2 healthy pods"}

    async def handler(_: web.Request) -> web.StreamResponse:
        headers = {"Retry-After": "10"}
        return refusal(429, "TooManyRequests", "Cannot evict pod", headers=headers, causes=[cause])

    server.on("POST", EVICTION, handler)
    reply = await open_to().cluster.evict(POD, grace=5)
    assert isinstance(reply, Rejection)
    assert (reply.code, reply.retry_after) == (429, 10.0)
    assert reply.has_cause("DisruptionBudget")
    assert server.bodies[0]["deleteOptions"] == {"preconditions": {"uid": "uid-0"}, "gracePeriodSeconds": 5}


async def test_a_granted_eviction_carries_the_servers_warnings(server: ApiServer, open_to: Open) -> None:
    headers = {"Warning": '299 - "the \\"zk\\" policy is old", 299 - "second"'}
    server.on("POST", EVICTION, always({"status": "Success", "message": "done"}, 201, headers))
    reply = await open_to().cluster.evict(POD)
    assert isinstance(reply, Success)
    assert (reply.value, reply.code) == (EvictionReceipt("done"), 201)
    assert reply.warnings == ('the "zk" policy is old', "second")


async def test_a_change_that_was_cut_is_unanswered_and_was_sent_once(server: ApiServer, open_to: Open) -> None:
    server.on("POST", EVICTION, cut)
    connection = open_to()
    await connection.cluster.version()  # so that a kept connection is there to be used
    reply = await connection.cluster.evict(POD)
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert len(server.requests(EVICTION)) == 1


async def test_a_change_without_an_answer_in_time_is_unanswered_and_was_sent_once(
    server: ApiServer, open_to: Open
) -> None:
    server.on("POST", EVICTION, stall)
    reply = await open_to(timeouts=Timeouts(DEADLINE, DEADLINE, write=1.0)).cluster.evict(POD)
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert "in time" in reply.error
    assert len(server.requests(EVICTION)) == 1


async def test_a_gateways_verdict_on_a_change_is_no_refusal(server: ApiServer, open_to: Open) -> None:
    for code, reason, message in (
        (502, "", "<html>"),
        (504, "Timeout", "t"),
        (500, "", "etcdserver: request timed out"),
    ):

        async def handler(_: web.Request, code: int = code, reason: str = reason, said: str = message) -> web.Response:
            return refusal(code, reason, said)

        server.on("POST", EVICTION, handler)
        reply = await open_to().cluster.evict(POD)
        assert isinstance(reply, NoResponse), code
        assert reply.sent


async def test_two_budgets_are_a_refusal(server: ApiServer, open_to: Open) -> None:
    async def handler(_: web.Request) -> web.Response:
        return refusal(500, "InternalError", "This pod has more than one PodDisruptionBudget")

    server.on("POST", EVICTION, handler)
    reply = await open_to().cluster.evict(POD)
    assert isinstance(reply, Rejection)
    assert reply.code == 500


async def test_a_change_never_left_where_nobody_listens(server: ApiServer, open_to: Open) -> None:
    connection = open_to()
    server.stop()
    reply = await connection.cluster.evict(POD)
    assert isinstance(reply, NoResponse)
    assert not reply.sent
    assert "refuses connections" in reply.error


async def test_cancelling_does_not_stop_a_change(
    server: ApiServer, open_to: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    arrived, go = asyncio.Event(), asyncio.Event()
    here = asyncio.get_running_loop()
    replies = asyncio.Queue()
    change = Transport.write

    def record_change(*args, **kwargs):
        reply = change(*args, **kwargs)
        here.call_soon_threadsafe(replies.put_nowait, reply)
        return reply

    async def handler(_: web.Request) -> web.StreamResponse:
        here.call_soon_threadsafe(arrived.set)
        await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(go.wait(), here))
        return web.json_response({"status": "Success"}, status=201)

    monkeypatch.setattr(Transport, "write", record_change)
    server.on("POST", EVICTION, handler)
    task = asyncio.create_task(open_to().cluster.evict(POD))
    await arrived.wait()
    task.cancel()
    assert isinstance((await asyncio.gather(task, return_exceptions=True))[0], asyncio.CancelledError)
    go.set()
    assert isinstance(await asyncio.wait_for(replies.get(), DEADLINE), Success)


async def test_a_cordon_has_identity_and_version_as_preconditions(server: ApiServer, open_to: Open) -> None:
    server.on("PATCH", "/api/v1/nodes/a", always(node("a", "9", unschedulable=True)))
    reply = await open_to().cluster.cordon(Node("a", "uid-a", "8"), True)
    assert isinstance(reply, Success)
    assert reply.value.unschedulable
    assert server.bodies[0] == {"metadata": {"uid": "uid-a", "resourceVersion": "8"}, "spec": {"unschedulable": True}}
    assert server.seen[0].content_type == "application/merge-patch+json"


async def test_a_lease_keeps_its_microseconds(server: ApiServer, open_to: Open) -> None:
    async def echo(request: web.Request) -> web.StreamResponse:
        return web.json_response(await request.json())

    server.on("PUT", "/apis/coordination.k8s.io/v1/namespaces/zoo/leases/l", echo)
    lease = Lease("zoo", "l", "u", "3", "me", 15, 1_700_000_000.25, 1_700_000_001.5, 2, {"a": "b"})
    reply = await open_to().cluster.update_lease(lease)
    assert isinstance(reply, Success)
    assert reply.value == lease
    assert server.bodies[0]["spec"]["renewTime"] == "2023-11-14T22:13:21.500000Z"


async def test_an_owner_is_looked_up_by_discovery(server: ApiServer, open_to: Open) -> None:
    kinds = [{"name": "widgets", "kind": "Widget", "namespaced": True}, {"name": "widgets/scale", "kind": "Widget"}]
    server.on("GET", "/apis/example.org/v1", always({"resources": kinds}))
    server.on("GET", "/apis/example.org/v1/namespaces/zoo/widgets/w", always({"metadata": {"name": "w"}}))
    cluster = open_to().cluster
    there = await cluster.owner_exists("zoo", "Widget", "example.org/v1", "w")
    gone = await cluster.owner_exists("zoo", "Widget", "example.org/v1", "x")
    unknown = await cluster.owner_exists("zoo", "Gadget", "example.org/v1", "g")
    assert isinstance(there, Success)
    assert there.value
    assert isinstance(gone, Success)
    assert not gone.value
    assert isinstance(unknown, NoResponse)
    assert len(server.requests("/apis/example.org/v1")) == 1


async def test_a_name_never_changes_what_is_asked_for(server: ApiServer, open_to: Open) -> None:
    await open_to().cluster.get_node("../pods?x=1")
    assert server.seen[0].raw_path == "/api/v1/nodes/..%2Fpods%3Fx%3D1"


@pytest.mark.parametrize(
    "body",
    [b'{"message": "ung\xfcltig", "metadata": {"name": "\xfc"}}', b'{"x":' + b"[" * 200_000],
    ids=["Latin-1", "endless nesting"],
)
@pytest.mark.parametrize(("code", "outcome"), [(200, NoResponse), (403, Rejection)])
async def test_json_that_cannot_be_decoded_is_an_outcome(server, open_to, body, code, outcome):
    async def handler(_):
        return web.Response(status=code, body=body)

    server.on("GET", "/api/v1/nodes/a", handler)
    server.on("POST", EVICTION, handler)
    cluster = open_to().cluster
    assert isinstance(await cluster.get_node("a"), outcome)
    if outcome is Rejection:
        assert isinstance(await cluster.evict(POD), Rejection)


async def test_a_redirect_is_named_and_not_followed(server, open_to):
    async def handler(_):
        return web.Response(status=307, headers={"Location": "/login?ticket=PLANTED"})

    server.on("GET", "/api/v1/nodes/a", handler)
    reply = await open_to().cluster.get_node("a")
    assert reply.message == "it redirects to /login, and zktui follows no redirect"
    assert not server.requests("/login")


async def test_a_reply_that_is_no_json_is_no_answer(server: ApiServer, open_to: Open) -> None:
    async def handler(_: web.Request) -> web.Response:
        return web.Response(text="<html>login</html>")

    server.on("GET", "/api/v1/nodes/a", handler)
    reply = await open_to().cluster.get_node("a")
    assert isinstance(reply, NoResponse)


async def test_a_cordon_and_the_runs_id_are_one_request(server: ApiServer, open_to: Open) -> None:
    server.on("PATCH", "/api/v1/nodes/a", always(node("a")))
    await open_to().cluster.cordon(Node("a", "u", "7"), True, {"zktui/run": "r-1", "old": None})
    assert server.bodies[0] == {
        "metadata": {"uid": "u", "resourceVersion": "7", "annotations": {"zktui/run": "r-1", "old": None}},
        "spec": {"unschedulable": True},
    }


OUT = Taint("k/out", "NoExecute", "v")
THEIRS = Taint("team", "NoSchedule", "blue")
PINNED = {"op": "replace", "path": "/metadata/resourceVersion", "value": "7"}
WRITTEN = {"key": "k/out", "value": "v", "effect": "NoExecute"}


async def test_a_taint_is_changed_alone_and_only_on_the_node_as_it_was_read(server: ApiServer, open_to: Open) -> None:
    """`spec.taints` is an atomic list: any merge patch would replace what others have put there."""
    server.on("PATCH", "/api/v1/nodes/a", always(node("a")))
    reply = await open_to().cluster.taint_node(Node("a", "u", "7", taints=(THEIRS,)), OUT, annotations={"z/by": "me"})
    assert isinstance(reply, Success)
    assert server.seen[0].headers["Content-Type"] == "application/json-patch+json"
    assert server.bodies[0] == [
        PINNED,
        {"op": "add", "path": "/spec/taints/-", "value": WRITTEN},
        {"op": "add", "path": "/metadata/annotations", "value": {"z/by": "me"}},
    ]


def test_the_first_taint_of_a_node_makes_its_list() -> None:
    assert build_taint_patch(Node("a", "u", "7"), OUT) == [
        PINNED,
        {"op": "add", "path": "/spec/taints", "value": [WRITTEN]},
    ]


def test_a_taint_is_taken_off_by_its_key_and_effect() -> None:
    """Whatever value it has by now; the same key with another effect is another taint."""
    taints = (THEIRS, Taint("k/out", "NoSchedule"), Taint("k/out", "NoExecute", "other"))
    seen = Node("a", "u", "7", taints=taints, annotations={"z/by": "me", "x": "y"})
    assert build_taint_patch(seen, OUT, present=False, annotations={"z/by": None, "never/there": None}) == [
        {"op": "test", "path": "/metadata/uid", "value": "u"},
        {"op": "test", "path": "/spec/taints/2/key", "value": "k/out"},
        {"op": "test", "path": "/spec/taints/2/effect", "value": "NoExecute"},
        {"op": "remove", "path": "/spec/taints/2"},
        {"op": "remove", "path": "/metadata/annotations/z~1by"},
    ]


async def test_a_budget_is_created_with_the_ensembles_selector(server: ApiServer, open_to: Open) -> None:
    path = "/apis/policy/v1/namespaces/zoo/poddisruptionbudgets"
    server.on("POST", path, always({"metadata": {"namespace": "zoo", "name": "zk-pdb", "uid": "b"}}, 201))
    wanted = DisruptionBudget("zoo", "zk-pdb", "", selector=Selector.from_labels({"app": "zk"}), max_unavailable="1")
    reply = await open_to().cluster.create_budget(wanted)
    assert isinstance(reply, Success) and reply.value.uid == "b"
    assert server.bodies[0]["spec"] == {
        "selector": {"matchExpressions": [{"key": "app", "operator": "In", "values": ["zk"]}]},
        "maxUnavailable": 1,
    }


async def test_what_is_deleted_is_known_by_its_uid(server: ApiServer, open_to: Open) -> None:
    claim = "/api/v1/namespaces/zoo/persistentvolumeclaims/data-zk-0"
    server.on("DELETE", claim, always({"metadata": {"name": "data-zk-0", "uid": "c"}}))
    server.on("DELETE", "/api/v1/namespaces/zoo/pods/zk-0", always({"kind": "Status", "status": "Success"}))
    cluster = open_to().cluster
    assert isinstance(await cluster.delete_claim(VolumeClaim("zoo", "data-zk-0", "c")), Success)
    assert isinstance(await cluster.delete_pod(POD), Success)
    assert [body["preconditions"] for body in server.bodies] == [{"uid": "c"}, {"uid": "uid-0"}]


async def test_what_people_say_of_a_workload_is_part_of_it(server: ApiServer, open_to: Open) -> None:
    template = {"metadata": {"annotations": {"zktui/zookeeper": "false", "zktui/client-port": "2282"}}}
    meta = {"namespace": "zoo", "name": "zk", "uid": "u"}
    server.on(
        "GET",
        "/apis/apps/v1/namespaces/zoo/statefulsets",
        always({"items": [{"metadata": meta, "spec": {"template": template}}]}),
    )
    owner = [{"controller": True, "kind": "ReplicaSet", "name": "zk-5d", "uid": "r"}]
    labels = {"pod-template-hash": "5d"}
    pod = {"metadata": {**meta, **template["metadata"], "labels": labels, "ownerReferences": owner}}
    server.on("GET", "/api/v1/namespaces/zoo/pods", always({"items": [pod]}))

    def rule(name: str, context: str = "*") -> OverrideRule:
        return OverrideRule((name,), Override(zookeeper=OverrideValue(True, f"said of {name}")), context=context)

    async def said(*rules: OverrideRule) -> list[str]:
        cluster = open_to(rules=rules).cluster
        pods, sets = await cluster.list_pods("zoo"), await cluster.list_statefulsets("zoo")
        assert isinstance(pods, Success) and isinstance(sets, Success)
        both = (pods.value[0].override, sets.value[0].override)
        assert all(each.client_port == OverrideValue(2282, "annotation zktui/client-port=2282") for each in both)
        return [each.zookeeper.source for each in both if each.zookeeper is not None]

    annotation = "annotation zktui/zookeeper=false"
    assert await said() == [annotation, annotation]
    assert await said(rule("deployment/zk")) == [f"said of deployment/zk, over {annotation}", annotation]
    assert await said(rule("sts/zk")) == [annotation, f"said of sts/zk, over {annotation}"]
    assert await said(rule("zk", context="another")) == [annotation, annotation]
