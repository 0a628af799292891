"""Tests that throttled and interrupted requests are retried as in client-go."""

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    FakeApiServer,
    Handler,
    in_sequence,
    make_error_response,
    make_node,
    make_page,
    reset_connection,
    respond_with,
    stream_chunks,
)
from tests.unit.clients.kube.conftest import ConnectionFactory
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.rest.transport import MAX_RETRIES
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.util.errors import ConnectionFailedError

NODES = ApiResource("/api/v1", "nodes", namespaced=False)
ACCESS_REVIEWS_PATH = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def throttle(code: int = 429, retry_after: str = "0") -> Handler:
    async def handler(_: object) -> object:
        return make_error_response(
            code, "", "Too many requests", headers={"Retry-After": retry_after} if retry_after else None
        )

    return handler  # type: ignore[return-value]


REQUESTS: dict[str, tuple[str, str, object, Callable[[ClusterConnection], Awaitable[Reply[object]]]]] = {
    "typed get": ("GET", "/api/v1/nodes/a", make_node("a"), lambda connection: connection.cluster.get_node("a")),
    "typed list": (
        "GET",
        "/api/v1/nodes",
        make_page(make_node("a")),
        lambda connection: connection.cluster.list_nodes(),
    ),
    "access review": (
        "POST",
        ACCESS_REVIEWS_PATH,
        {"status": {"allowed": True}},
        lambda connection: connection.cluster.check_access("list", "nodes"),
    ),
    "dynamic get": (
        "GET",
        "/api/v1/nodes/a",
        make_node("a"),
        lambda connection: connection.objects.read(NODES, "", "a"),
    ),
    "dynamic list": (
        "GET",
        "/api/v1/nodes",
        make_page(make_node("a")),
        lambda connection: connection.objects.list(NODES),
    ),
    "apply": (
        "PATCH",
        "/api/v1/nodes/a",
        make_node("a"),
        lambda connection: connection.objects.apply(NODES, make_node("a")),
    ),
}


@pytest.mark.parametrize("name", REQUESTS)
async def test_throttled_request_is_retried(
    server: FakeApiServer, make_connection: ConnectionFactory, name: str
) -> None:
    method, path, body, send = REQUESTS[name]
    server.on(method, path, in_sequence(throttle(), throttle(), respond_with(body)))
    assert isinstance(await send(make_connection()), Success)
    assert len(server.get_requests(path)) == 3


@pytest.mark.parametrize(
    ("code", "retry_after", "attempts"),
    [
        (429, "0", 1 + MAX_RETRIES),
        (503, "0", 1 + MAX_RETRIES),
        (429, "", 1),
        (500, "", 1),
        (404, "0", 1),
        (429, "3600", 1),
    ],
)
async def test_retry_count_depends_on_status_and_retry_after(
    server: FakeApiServer, make_connection: ConnectionFactory, code: int, retry_after: str, attempts: int
) -> None:
    """A retry needs a Retry-After header, and is skipped if the wait would be pointless."""
    server.on("GET", "/api/v1/nodes/a", throttle(code, retry_after))
    reply = await make_connection().cluster.get_node("a")
    assert isinstance(reply, Rejection)
    assert reply.code == code
    assert len(server.received) == attempts


async def test_retry_honors_retry_after_and_reply_time_is_fresh(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", "/api/v1/nodes", in_sequence(throttle(retry_after="1"), respond_with(make_page(make_node("a")))))
    started = time.monotonic()
    reply = await make_connection().cluster.list_nodes()
    assert isinstance(reply, Success)
    assert reply.at - started >= 0.99


async def test_read_is_retried_after_connection_reset(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    """This includes a partial response, as from a proxy that restarts."""
    server.on("GET", "/api/v1/nodes/a", in_sequence(reset_connection, reset_connection, respond_with(make_node("a"))))
    server.on("GET", "/api/v1/nodes/b", in_sequence(stream_chunks(b'{"meta', then="cut"), respond_with(make_node("b"))))
    cluster = make_connection().cluster
    replies = await asyncio.gather(cluster.get_node("a"), cluster.get_node("b"))
    assert [reply.value.name for reply in replies if isinstance(reply, Success)] == ["a", "b"]


async def test_retry_wait_ends_when_caller_is_cancelled(
    server: FakeApiServer, make_connection: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("zktui.clients.kube.rest.transport.RETRY_TIMEOUT", 20 * DEADLINE)
    server.on("GET", "/api/v1/nodes", throttle(retry_after=f"{10 * DEADLINE:.0f}"))
    connection = make_connection()
    task = asyncio.ensure_future(connection.cluster.list_nodes())
    async with asyncio.timeout(DEADLINE):
        while not server.received:  # noqa: ASYNC110 - a thread sets no event
            await asyncio.sleep(0.005)
        task.cancel()
        connection.cluster.close()
        while any(thread.name.startswith("zktui-read") for thread in threading.enumerate()):  # noqa: ASYNC110
            await asyncio.sleep(0.005)
    assert len(server.received) == 1


def test_prepare_retries_when_throttled(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", "/version", in_sequence(throttle(), respond_with({"gitVersion": "v1.37.2"})))
    connection = make_connection()
    connection.prepare()
    assert connection.version == "v1.37.2"
    server.on("GET", "/version", throttle(retry_after="3600"))
    with pytest.raises(ConnectionFailedError, match=r"overloaded .*429"):
        connection.prepare()
