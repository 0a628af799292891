"""A server that has too much to do: questions are put again as client-go does, and an eviction never is."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, Handler, always, cut, in_turn, node, page, refusal, streaming
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.rest.transport import MAX_RETRIES
from zktui.core.interfaces import ApiResource, Rejection, Reply, Success
from zktui.util.errors import ConnectionFailedError

Open = Callable[..., ClusterConnection]
ASK = ApiResource("/api/v1", "nodes", namespaced=False)
REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def busy(code: int = 429, seconds: str = "0") -> Handler:
    async def handler(_: object) -> object:
        return refusal(code, "", "Too many requests", headers={"Retry-After": seconds} if seconds else None)

    return handler  # type: ignore[return-value]


REQUESTS: dict[str, tuple[str, str, object, Callable[[ClusterConnection], Awaitable[Reply[object]]]]] = {
    "an object": ("GET", "/api/v1/nodes/a", node("a"), lambda to: to.cluster.get_node("a")),
    "a list": ("GET", "/api/v1/nodes", page(node("a")), lambda to: to.cluster.list_nodes()),
    "the version": ("GET", "/version", {"gitVersion": "v1.37.2"}, lambda to: to.cluster.version()),
    "a right": ("POST", REVIEWS, {"status": {"allowed": True}}, lambda to: to.cluster.check_access("list", "nodes")),
    "a document": ("GET", "/api/v1/nodes/a", node("a"), lambda to: to.objects.read(ASK, "", "a")),
    "documents": ("GET", "/api/v1/nodes", page(node("a")), lambda to: to.objects.list(ASK)),
    "a manifest": ("PATCH", "/api/v1/nodes/a", node("a"), lambda to: to.objects.apply(ASK, node("a"))),
}


@pytest.mark.parametrize("what", REQUESTS)
async def test_a_throttled_request_is_sent_again(server: ApiServer, open_to: Open, what: str) -> None:
    method, path, body, ask = REQUESTS[what]
    server.on(method, path, in_turn(busy(), busy(), always(body)))
    assert isinstance(await ask(open_to()), Success)
    assert len(server.requests(path)) == 3


@pytest.mark.parametrize(
    ("code", "seconds", "times"),
    [
        (429, "0", 1 + MAX_RETRIES),
        (503, "0", 1 + MAX_RETRIES),
        (429, "", 1),
        (500, "", 1),
        (404, "0", 1),
        (429, "3600", 1),
    ],
)
async def test_how_often_it_is_asked(server: ApiServer, open_to: Open, code: int, seconds: str, times: int) -> None:
    """As long as it is told to, and not where it would wait for nothing."""
    server.on("GET", "/api/v1/nodes/a", busy(code, seconds))
    reply = await open_to().cluster.get_node("a")
    assert isinstance(reply, Rejection)
    assert reply.code == code
    assert len(server.seen) == times


async def test_it_waits_for_as_long_as_it_is_told_and_its_evidence_is_new(server: ApiServer, open_to: Open) -> None:
    server.on("GET", "/api/v1/nodes", in_turn(busy(seconds="1"), always(page(node("a")))))
    asked = time.monotonic()
    reply = await open_to().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert reply.at - asked >= 0.99


async def test_a_question_is_put_again_where_its_connection_breaks(server: ApiServer, open_to: Open) -> None:
    """Also one that was answered in part, as by a proxy that is started anew."""
    server.on("GET", "/api/v1/nodes/a", in_turn(cut, cut, always(node("a"))))
    server.on("GET", "/api/v1/nodes/b", in_turn(streaming(b'{"meta', then="cut"), always(node("b"))))
    cluster = open_to().cluster
    replies = await asyncio.gather(cluster.get_node("a"), cluster.get_node("b"))
    assert [reply.value.name for reply in replies if isinstance(reply, Success)] == ["a", "b"]


async def test_a_wait_ends_with_its_asker(server: ApiServer, open_to: Open, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.clients.kube.rest.transport.RETRY_TIMEOUT", 20 * DEADLINE)
    server.on("GET", "/api/v1/nodes", busy(seconds=f"{10 * DEADLINE:.0f}"))
    connection = open_to()
    question = asyncio.ensure_future(connection.cluster.list_nodes())
    async with asyncio.timeout(DEADLINE):
        while not server.seen:  # noqa: ASYNC110 - a thread sets no event
            await asyncio.sleep(0.005)
        question.cancel()
        connection.cluster.close()
        while any(thread.name.startswith("zktui-read") for thread in threading.enumerate()):  # noqa: ASYNC110
            await asyncio.sleep(0.005)
    assert len(server.seen) == 1


def test_the_first_question_waits_too(server: ApiServer, open_to: Open) -> None:
    server.on("GET", "/version", in_turn(busy(), always({"gitVersion": "v1.37.2"})))
    connection = open_to()
    connection.prepare()
    assert connection.version == "v1.37.2"
    server.on("GET", "/version", busy(seconds="3600"))
    with pytest.raises(ConnectionFailedError, match=r"has too much to do .*429"):
        connection.prepare()
