"""Only the pod's own end of a connection can show that nothing listens on its port."""

import errno
from unittest.mock import MagicMock

import pytest

from tests.unit.clients.zookeeper.servers import make_pod
from tests.unit.clocks import FakeClock
from zktui.clients.zookeeper.admin.member_poller import MemberPoller
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.core.interfaces.zookeeper import (
    DialError,
    PodSideError,
    PortFailure,
    TunnelLostError,
    TunnelUnavailableError,
)
from zktui.core.zookeeper.types import ServerMode

KUBELET_DOWN = "error dialing backend: dial tcp 192.0.2.1:10250: connect: connection refused (500)"
SERVER_DOWN = "failed to connect to localhost:2181 inside namespace"


@pytest.mark.parametrize(
    ("error", "failure"),
    [
        (PodSideError(SERVER_DOWN), PortFailure.REFUSED),
        (PodSideError("read: connection reset by peer"), PortFailure.RESET),
        (PodSideError("sandbox not found"), PortFailure.OTHER),
        (DialError(errno.ECONNREFUSED, "Verbindungsaufbau abgelehnt"), PortFailure.REFUSED),
        (BrokenPipeError(errno.EPIPE, "Broken pipe"), PortFailure.RESET),
        (TunnelUnavailableError(KUBELET_DOWN), PortFailure.OTHER),
        (TunnelLostError("connection reset"), PortFailure.OTHER),
    ],
)
def test_failure_depends_on_where_the_error_arose(error, failure):
    assert get_port_failure(error) is failure


@pytest.mark.parametrize("tls_only", [False, True])
@pytest.mark.parametrize(
    ("error", "mode"),
    [(TunnelUnavailableError(KUBELET_DOWN), ServerMode.UNKNOWN), (PodSideError(SERVER_DOWN), ServerMode.UNREACHABLE)],
)
def test_only_its_own_refusal_makes_a_member_unreachable(tls_only, error, mode):
    pool = MagicMock()
    pool.dial.side_effect = error
    pool.query.side_effect = error
    pool.get_dial_time.return_value = 0.0
    endpoint = Endpoint(2181, None)
    endpoint.tls_only = tls_only

    outcome = MemberPoller(pool, FakeClock()).poll(endpoint, make_pod("zk-0").key, 1.0, detail=False)
    assert (outcome.report.mode, outcome.report.error) == (mode, str(error))
    assert outcome.is_refused is (mode is ServerMode.UNREACHABLE)
