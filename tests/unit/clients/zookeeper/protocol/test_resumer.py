"""A lost session is resumed through another member. The real servers' own `dump` and counters are the witness."""

import asyncio
import contextlib
import threading
from types import SimpleNamespace

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import wait_for
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble
from tests.unit.clocks import RealClock
from tests.unit.core.builders import make_pod
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.protocol import resumer
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import SessionExpiredError, SessionLostError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.znode_connect import PodConnector
from zktui.core.interfaces import Success
from zktui.core.interfaces.znodes import AclEntry, ClientCredentials, CreateMode, CreateOp, Login

ENSEMBLE = make_ensemble()
PODS = [make_pod(f"zk-{ordinal}") for ordinal in range(3)]


def ask(dialer, pod, word):
    with contextlib.suppress(NoReplyError, OSError):
        return send_word(dialer, pod.key, 2181, word, 5.0)
    return ""


def wait_for_member(dialer, mode):
    return wait_for(mode, lambda: next((pod for pod in PODS if f"Mode: {mode}" in ask(dialer, pod, "srvr")), None))


@pytest.fixture
def servers(distribution, tmp_path):
    servers = LocalEnsemble(distribution, tmp_path, 3, "srvr,mntr,conf,dump")
    yield servers
    servers.stop()


@pytest.mark.cluster
@pytest.mark.parametrize("role", ["follower", pytest.param("leader", marks=pytest.mark.smoke)])
async def test_no_session_expires_when_its_member_stops(servers, role):
    dialer = LoopbackDialer(servers.addresses)
    wait_for("all members", lambda: all("Mode:" in ask(dialer, pod, "srvr") for pod in PODS))
    victim = wait_for_member(dialer, role)
    pods = sorted(PODS, key=lambda pod: pod != victim)
    members = PodMemberClient(dialer, RealClock())
    connector = PodConnector(members.session_dialer, members.limiter, "test", members.limits, members.resumer)

    def lose_sessions():
        holder = connector.open(ENSEMBLE, pods, ClientCredentials(login=Login("digest", "ann", "pw"), writable=True))
        holder.commit([CreateOp("/held", b"", acl=(AclEntry(31, "world", "anyone"),), mode=CreateMode.EPHEMERAL)])
        watcher = connector.open(ENSEMBLE, pods)
        watcher.watch("/", lambda *_: None)
        single = connector.open(ENSEMBLE, [victim])
        session_id = holder._session.current.id[0]

        servers.kill(victim.name)
        wait_for("another member", lambda: holder.member_name != victim.name)
        assert holder._session.current.id[0] == session_id
        assert ("digest", "ann") in holder.who_am_i()

        leader = wait_for_member(dialer, "leader")
        wait_for("one session", lambda: "zk_global_sessions\t1\n" in ask(dialer, leader, "mntr"))
        assert "zk_stale_sessions_expired\t0\n" in ask(dialer, leader, "mntr")
        assert "/held" in ask(dialer, leader, "dump")
        assert holder.is_alive and not watcher.is_alive and not single.is_alive
        for client in (holder, watcher, single):
            client.close()

    with contextlib.closing(members):
        await members.limits.look_up(ENSEMBLE, PODS, CLUSTER_DEADLINE)
        assert isinstance(await members.check_leader(ENSEMBLE, victim, CLUSTER_DEADLINE), Success)
        await asyncio.to_thread(lose_sessions)


@pytest.mark.cluster
def test_lost_connection_does_not_take_its_session_back(servers):
    dialer = LoopbackDialer(servers.addresses)
    leader = wait_for_member(dialer, "leader")
    first, second, third = (ZooKeeperSession(dialer, leader.key, 2181) for _ in range(3))
    try:
        # Each resume makes the server drop the previous connection.
        first.open(CLUSTER_DEADLINE)
        second.open(CLUSTER_DEADLINE, first.id)
        third.open(CLUSTER_DEADLINE, first.id)
        wait_for("kazoo's retry", lambda: third.is_lost or second._client.state == "LOST")
        assert not third.is_lost
    finally:
        for session in (first, second, third):
            session.close(CLUSTER_DEADLINE)


def list_attempts(monkeypatch, list_serving, error):
    """Return when a member was tried, on a clock that advances by a second in each round."""
    clock = [0]
    attempts = []
    monkeypatch.setattr(resumer, "time", SimpleNamespace(monotonic=lambda: clock[0]))
    monkeypatch.setattr(resumer, "RETRY_INTERVAL", 0)

    def start_round():
        clock[0] += 1
        return list_serving(clock[0])

    def fail(_member):
        attempts.append(clock[0])
        raise error

    ended = threading.Event()
    resumer.SessionResumer().start(start_round, fail, ended.set)
    assert ended.wait(CLUSTER_DEADLINE)
    return attempts


@pytest.mark.parametrize(
    ("serving_from", "error", "attempts"),
    [
        (0, SessionLostError(), range(1, 16)),
        (100, SessionLostError(), range(100, 115)),
        (0, SessionExpiredError(), [1]),
        (601, SessionLostError(), []),
    ],
)
def test_attempts_end_with_the_session(monkeypatch, serving_from, error, attempts):
    assert list_attempts(monkeypatch, lambda now: ["zk-0"] if now >= serving_from else [], error) == list(attempts)
