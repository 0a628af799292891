"""Tests of a member's numbers about its clients: their connections, and their expired sessions."""

import asyncio
import json
import threading

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.fake_admin import make_admin_handler
from tests.unit.clients.zookeeper.servers import REPLIES_DIR, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.member_poller import MemberPoller
from zktui.clients.zookeeper.admin.mntr import parse_mntr, parse_monitor
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.zookeeper.types import Member
from zktui.readers.load.client_count import recount_clients

ENSEMBLE, POD = make_ensemble(), make_pod("zk-0")
SRVR = (REPLIES_DIR / "srvr-3.9.4-follower.txt").read_bytes().replace(b"Connections: 1", b"Connections: 6")
DISABLED = b"mntr is not executed because it is not in the whitelist.\n"


def read_mntr(version: str) -> bytes:
    return (
        (REPLIES_DIR / f"mntr-{version}-leader.txt")
        .read_bytes()
        .replace(b"sessions_expired\t0", b"sessions_expired\t17")
    )


async def test_count_is_unknown_while_an_own_request_overlaps_and_is_then_repeated(make_server) -> None:
    arrived, may_answer = threading.Event(), threading.Event()

    def reply(word: bytes, _) -> bytes:
        if word == b"ruok":
            arrived.set()
            may_answer.wait(DEADLINE)
        return SRVR if word == b"srvr" else b"imok"

    members = PodMemberClient(LoopbackDialer({POD.name: make_server(reply).address}), RealClock())
    members.limits.track(ENSEMBLE, POD).record_conf("maxClientCnxns=60\n")
    try:
        other = asyncio.ensure_future(members.send_command(ENSEMBLE, POD, "ruok", DEADLINE))
        await asyncio.to_thread(arrived.wait, DEADLINE)
        report = await members.poll(ENSEMBLE, POD, DEADLINE, detail=False)
        assert (report.connections, report.has_ambiguous_connections) == (None, True)
        may_answer.set()
        await other
        recounted = await recount_clients(members, RealClock(), ENSEMBLE, Member(POD, report))
    finally:
        may_answer.set()
        members.close(1.0)
    assert (recounted.connections, recounted.has_ambiguous_connections, recounted.at) == (5, False, report.at)


@pytest.mark.parametrize(
    ("mntr", "admin", "expected"),
    [
        (read_mntr("3.9.4"), None, (17, 0)),
        (read_mntr("3.6.4"), None, (17, 0)),
        (read_mntr("3.5.10"), None, (None, 0)),
        (DISABLED, {"monitor": {"stale_sessions_expired": 4.0, "ephemerals_count": 9}}, (4, 9)),
        (DISABLED, {}, (None, None)),
        (DISABLED, None, (None, None)),
    ],
    ids=["3.9", "3.6", "3.5", "AdminServer", "unknown command", "neither"],
)
async def test_metrics_come_from_mntr_or_the_admin_server(make_server, mntr, admin, expected) -> None:
    dialer = LoopbackDialer({POD.name: make_server(lambda *_: mntr).address})
    if admin is not None:
        dialer.admin_addresses[POD.name] = make_server(make_admin_handler(admin, [])).address
    members = PodMemberClient(dialer, RealClock())
    try:
        metrics = await members.read_metrics(ENSEMBLE, POD, DEADLINE)
    finally:
        members.close(1.0)
    assert (metrics.expired_sessions, metrics.ephemerals) == expected


def test_reply_that_is_cut_off_anywhere_never_gives_a_smaller_counter() -> None:
    text = read_mntr("3.9.4").decode()
    replies = (parse_mntr(text[:end]) for end in range(2200, 2400))
    assert {reply.detail.expired_sessions for reply in replies} == {None, 17}


@pytest.mark.parametrize("value", [-1, 1.5, True, "3", None, float("inf"), [1]])
def test_admin_server_value_that_is_no_count_is_unknown(value) -> None:
    assert parse_monitor(json.dumps({"stale_sessions_expired": value}).encode()).expired_sessions is None


def test_metrics_never_come_from_an_admin_server_that_may_be_another_servers(make_server) -> None:
    """With hostNetwork, a reply would also make later polls trust that AdminServer."""
    dialer, commands = LoopbackDialer({}), []
    dialer.admin_addresses[POD.name] = make_server(make_admin_handler({"monitor": {}}, commands)).address
    endpoint, pool = Endpoint(2181, bound=True), PredialPool(dialer, RealClock(), max_spares=0)
    assert MemberPoller(pool, RealClock()).read_metrics(endpoint, POD.key, DEADLINE).expired_sessions is None
    assert (commands, endpoint.admin_responded) == ([], False)
