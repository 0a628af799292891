"""Fixtures and helpers for the Kubernetes client tests: a fake API server and connections to it."""

import asyncio
import threading
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import aclosing
from pathlib import Path
from typing import Any, cast

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import FakeApiServer, respond_with
from zktui.clients.kube.api.heartbeat import HeartbeatIntervals
from zktui.clients.kube.api.watch import WatchIntervals
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces.deltas import Batch, Delta, SourceKind
from zktui.demo.certificates import KeyPair

ConnectionFactory = Callable[..., ClusterConnection]
FAST_INTERVALS = WatchIntervals(
    heartbeat=HeartbeatIntervals(0.05, DEADLINE),
    idle_timeout=10 * DEADLINE,
    initial_backoff=0.01,
    max_backoff=0.05,
    denied_backoff=0.05,
)
WITH_TLS = pytest.mark.parametrize("server", ["tls"], indirect=True)
"""Makes the `server` fixture serve TLS, which tests of credentials need."""


@pytest.fixture
def server(request: pytest.FixtureRequest) -> Iterator[FakeApiServer]:
    api = FakeApiServer(KeyPair.create_self_signed("127.0.0.1") if getattr(request, "param", "") == "tls" else None)
    api.start()
    api.on("GET", "/livez", respond_with("ok"))
    api.on("GET", "/version", respond_with({"gitVersion": "v1.37.2"}))
    yield api
    api.stop()


@pytest.fixture
def make_connection(server: FakeApiServer, tmp_path: Path) -> Iterator[ConnectionFactory]:
    """A factory of connections to `server`, with fast retries and generous timeouts that a test can override."""
    connections: list[ClusterConnection] = []

    def make(**overrides: Any) -> ClusterConnection:
        options: dict[str, Any] = {
            "timeouts": Timeouts(DEADLINE, DEADLINE, DEADLINE),
            "intervals": FAST_INTERVALS,
            **overrides,
        }
        connection = connect(server.write_kubeconfig(tmp_path), **options)
        connections.append(connection)
        return connection

    yield make
    for connection in connections:
        connection.close()


async def collect_deltas(
    connection: ClusterConnection, is_done: Callable[[list[Delta]], bool], kind: SourceKind = SourceKind.NODES
) -> list[Delta]:
    """Collect a source's deltas until `is_done`, then close the source and check that its thread exits.

    The result ends with the delta that satisfied `is_done`. What follows it in the same batch depends on timing.
    """
    source = next(source for source in connection.create_sources(None) if source.kinds == (kind,))
    deltas: list[Delta] = []
    async with asyncio.timeout(DEADLINE), aclosing(cast("AsyncGenerator[Batch]", source.open())) as batches:
        pending: deque[Delta] = deque()
        while not is_done(deltas):
            if not pending:
                pending += await anext(batches)
            deltas.append(pending.popleft())
    async with asyncio.timeout(DEADLINE):
        while any(thread.name == f"zktui-watch-{kind}" for thread in threading.enumerate()):  # noqa: ASYNC110 - a thread sets no event
            await asyncio.sleep(0.001)
    return deltas


def until_count(delta_type: type[Any], count: int) -> Callable[[list[Delta]], bool]:
    return lambda deltas: sum(isinstance(delta, delta_type) for delta in deltas) >= count
