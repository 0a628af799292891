from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, always
from zktui.clients.kube.api.heartbeat import HeartbeatIntervals
from zktui.clients.kube.api.watch import WatchIntervals
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.rest.transport import Timeouts
from zktui.demo.certificates import KeyPair

QUICK = WatchIntervals(
    heartbeat=HeartbeatIntervals(0.05, DEADLINE),
    idle_timeout=10 * DEADLINE,
    initial_backoff=0.01,
    max_backoff=0.05,
    denied_backoff=0.05,
)


SECURE = pytest.mark.parametrize("server", ["tls"], indirect=True)
"""For a test of who asks: the server speaks TLS."""


@pytest.fixture
def server(request: pytest.FixtureRequest) -> Iterator[ApiServer]:
    api = ApiServer(KeyPair.create_self_signed("127.0.0.1") if getattr(request, "param", "") == "tls" else None)
    api.start()
    api.on("GET", "/livez", always("ok"))
    api.on("GET", "/version", always({"gitVersion": "v1.37.2"}))
    yield api
    api.stop()


@pytest.fixture
def open_to(server: ApiServer, tmp_path: Path) -> Iterator[Callable[..., ClusterConnection]]:
    """A connection to the server, with quick retries and generous timeouts, which a test can replace."""
    made: list[ClusterConnection] = []

    def make(**changes: Any) -> ClusterConnection:
        arguments: dict[str, Any] = {"timeouts": Timeouts(DEADLINE, DEADLINE, DEADLINE), "intervals": QUICK, **changes}
        connection = connect(server.kubeconfig(tmp_path), **arguments)
        made.append(connection)
        return connection

    yield make
    for connection in made:
        connection.close()
