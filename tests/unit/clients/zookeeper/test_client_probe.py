"""Tests for the client probe on three real ZooKeeper servers: its measurements, its cost and its cleanup."""

import asyncio
import errno
import threading
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any
from unittest.mock import Mock

import pytest
from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_acl  # pyright: ignore[reportUnknownVariableType] - untyped
from msgspec.structs import replace

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.client_probe import SessionProbe
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import TunnelUnavailableError
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.own_sessions import get_abandoned_sessions
from zktui.core.zookeeper.types import ServerMode
from zktui.util.concurrency import run_in_daemon_thread
from zktui.util.system_clock import SystemClock

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()


class Harness:
    """The real servers, and the probes that were started on them."""

    def __init__(self, servers: LocalEnsemble) -> None:
        self.servers = servers
        self.dialer = LoopbackDialer(servers.addresses)
        self.pods = [make_pod(name) for name in servers.hosts]
        self.probes: list[SessionProbe] = []

    def start_probe(self, *, writes: bool = False) -> SessionProbe:
        self.probes.append(SessionProbe(self.dialer, RealClock(), writes=writes))
        self.probes[-1].start(ENSEMBLE, self.pods)
        return self.probes[-1]

    def set_phases(self, probe: SessionProbe, **phases: str) -> None:
        """Pass the probe its pods with these phases. The keywords are pod names with underscores for hyphens."""
        pods: list[Pod] = [replace(p, phase=phases.get(p.name.replace("-", "_"), p.phase)) for p in self.pods]
        probe.start(ENSEMBLE, pods)

    async def wait_for_leader(self) -> str:
        """Wait until all three servers are serving, and return the leader's name."""
        members = PodMemberClient(LoopbackDialer(self.servers.addresses), RealClock())
        deadline = time.monotonic() + CLUSTER_DEADLINE
        try:
            while True:
                reports = await asyncio.gather(*(members.poll(ENSEMBLE, pod, 1.0) for pod in self.pods))
                if sorted(r.mode for r in reports) == [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]:
                    return next(r.pod.name for r in reports if r.mode is ServerMode.LEADER)
                assert time.monotonic() < deadline, reports
                await asyncio.sleep(0.1)
        finally:
            members.close(1.0)

    async def wait_for_follower(self) -> str:
        leader = await self.wait_for_leader()
        return next(name for name in self.servers.hosts if name != leader)

    def count_log_lines(self) -> int:
        """Return the number of lines that the servers have logged at the default levels, INFO and above."""
        levels = (b" INFO ", b" WARN ", b" ERROR ")
        lines = [line for log in self.servers.log_files for line in log.read_bytes().splitlines()]
        return sum(any(level in line[:80] for level in levels) for line in lines)


@pytest.fixture
async def harness(local_ensemble: LocalEnsemble) -> AsyncIterator[Harness]:
    harness = Harness(local_ensemble)
    await harness.wait_for_leader()
    yield harness
    for probe in harness.probes:
        await probe.stop()
    for name, process in local_ensemble.processes.items():
        if process.poll() is not None:
            local_ensemble.start(name)


@pytest.fixture
def client(local_ensemble: LocalEnsemble) -> Iterator[Any]:
    """An ordinary client of all three servers. It is typed as Any, because kazoo has no type hints."""
    client: Any = KazooClient(",".join(f"{host}:2181" for host in local_ensemble.hosts.values()))
    client.start(20)
    yield client
    client.stop()
    client.close()


async def wait_for_reads(probe: SessionProbe, reads: int = 30) -> None:
    """Wait until every session has completed `reads` more operations successfully."""
    before = {s.home: s.operations - s.failures for s in probe.summarize().sessions}

    def all_succeeded() -> bool:
        sessions = probe.summarize().sessions
        return len(sessions) == 3 and all(
            s.through and s.operations - s.failures >= before[s.home] + reads for s in sessions
        )

    await wait_until(all_succeeded, "successful reads in every session")


async def test_probe_holds_one_session_per_member_without_server_log_noise(harness: Harness) -> None:
    probe = harness.start_probe()
    await wait_for_reads(probe)
    logged = harness.count_log_lines()
    await wait_for_reads(probe, 20)
    assert logged > 0
    assert harness.count_log_lines() == logged
    summary = probe.summarize()
    assert [(s.home, s.through) for s in summary.sessions] == [(name, name) for name in sorted(harness.servers.hosts)]
    assert summary.failures == 0


async def test_session_fails_over_when_its_member_dies(harness: Harness) -> None:
    victim = await harness.wait_for_follower()
    probe = harness.start_probe()
    await wait_for_reads(probe)
    harness.servers.kill(victim)
    harness.set_phases(probe, **{victim.replace("-", "_"): "Pending"})
    await wait_until(lambda: probe.summarize().failures > 0, "a failed operation")
    await wait_for_reads(probe)
    sessions = {s.home: s for s in (await probe.stop()).sessions}
    assert sessions[victim].through not in ("", victim)
    assert sessions[victim].expired == 0, "the session survives the failover"
    assert sessions[victim].failures >= 1
    assert all(sessions[name].failures == 0 for name in sessions.keys() - {victim})


async def test_election_causes_gap_in_every_session(harness: Harness) -> None:
    leader = await harness.wait_for_leader()
    started = time.time()
    probe = harness.start_probe(writes=True)
    await wait_for_reads(probe)
    dial_count = len(harness.dialer.dialed)
    harness.servers.kill(leader)
    harness.set_phases(probe, **{leader.replace("-", "_"): "Pending"})
    await wait_until(lambda: all(s.failures for s in probe.summarize().sessions), "a failure in every session")
    await wait_for_reads(probe)
    summary = await probe.stop()
    assert all(session.failures for session in summary.sessions)
    assert summary.longest_gap == max(summary.by_member.values())
    assert summary.gaps, "the election is recorded as a gap"
    longest = max(summary.gaps, key=lambda gap: gap.seconds)
    assert abs(longest.seconds - summary.longest_gap) < 0.001
    assert longest.next_member not in ("", leader)
    assert started <= longest.timestamp <= time.time()
    assert {s.lost_writes for s in summary.sessions} == {0}
    # The backoff grows during the outage, so 1.5 s takes at most about six attempts, not fifteen.
    assert len(harness.dialer.dialed) - dial_count <= 3 * (4 + 4 * summary.longest_gap)


async def test_writes_survive_failover_and_are_cleaned_up(harness: Harness, client: Any) -> None:
    victim = await harness.wait_for_follower()
    probe = harness.start_probe(writes=True)
    await wait_until(lambda: all(s.writes > 3 for s in probe.summarize().sessions), "writes")
    probe_znodes = [name for name in client.get_children("/") if name.startswith("zktui-probe-")]
    assert sorted(name.rpartition("-zk-")[2] for name in probe_znodes) == ["0", "1", "2"]
    before = {s.home: s.writes for s in probe.summarize().sessions}
    harness.servers.kill(victim)
    harness.set_phases(probe, **{victim.replace("-", "_"): "Pending"})
    await wait_until(lambda: all(s.writes > before[s.home] + 3 for s in probe.summarize().sessions), "more writes")
    assert sorted(name for name in client.get_children("/") if name.startswith("zktui-probe-")) == sorted(probe_znodes)
    summary = await probe.stop()
    assert {(s.expired, s.lost_writes, s.refused) for s in summary.sessions} == {(0, 0, "")}

    def is_cleaned_up() -> bool:
        return not [name for name in client.get_children("/") if name.startswith("zktui-probe-")]

    await wait_until(is_cleaned_up, "deletion of the probe's znodes")


async def test_sessions_are_closed_when_stop_returns(harness: Harness, client: Any) -> None:
    """Process exit would abort pending close requests, leaving the sessions and their znodes until they expire."""
    probe = harness.start_probe(writes=True)
    await wait_until(lambda: all(s.writes > 1 for s in probe.summarize().sessions), "writes")
    summary = await probe.stop()
    closing_threads = [thread.name for thread in threading.enumerate() if thread.name.endswith("-end")]
    assert closing_threads == []
    client.sync("/")
    assert not [name for name in client.get_children("/") if name.startswith("zktui-probe-")]
    assert probe.summarize() == summary, "no gap grows after the probe stops"


async def test_denied_write_is_reported_and_reads_continue(harness: Harness, client: Any) -> None:
    client.set_acls("/", [make_acl("world", "anyone", read=True, admin=True)])
    try:
        probe = harness.start_probe(writes=True)
        await wait_for_reads(probe)
        summary = await probe.stop()
        assert {(s.writes, "ACL" in s.refused) for s in summary.sessions} == {(0, True)}
        assert summary.failures == 0
    finally:
        client.set_acls("/", OPEN_ACL_UNSAFE)


async def test_lost_write_is_detected(harness: Harness, client: Any, monkeypatch) -> None:
    victim = await harness.wait_for_follower()
    probe = harness.start_probe(writes=True)
    await wait_until(lambda: all(s.writes > 3 for s in probe.summarize().sessions), "writes")
    (probe_znode,) = [n for n in client.get_children("/") if n.startswith("zktui-probe-") and n.endswith(victim)]

    def refuse(*_):
        raise DialError("not yet")

    with monkeypatch.context() as patch:
        patch.setattr(harness.dialer, "dial", refuse)  # the probe compares only once, on reconnect
        harness.servers.kill(victim)
        # Simulate an ensemble that lost acknowledged writes.
        client.retry(client.set, f"/{probe_znode}", b"1")  # the client may have been connected to the victim
    harness.set_phases(probe, **{victim.replace("-", "_"): "Pending"})
    await wait_until(lambda: any(s.lost_writes for s in probe.summarize().sessions), "a lost write")
    (session,) = [s for s in (await probe.stop()).sessions if s.lost_writes]
    assert session.home == victim
    assert session.lost_writes >= 2


async def test_session_on_frozen_member_fails_over_after_one_second(harness: Harness) -> None:
    victim = await harness.wait_for_follower()
    started = time.monotonic()
    probe = harness.start_probe()
    await wait_for_reads(probe)
    harness.servers.freeze(victim)
    try:
        await wait_until(lambda: probe.summarize().by_member[victim] > 1.0, "a gap over 1 s")
        await wait_for_reads(probe, 10)
        sessions = {s.home: s for s in probe.summarize().sessions}
        assert sessions[victim].through not in ("", victim)
        assert sessions[victim].expired == 0
        assert 1.0 <= sessions[victim].longest_gap <= time.monotonic() - started
    finally:
        harness.servers.thaw(victim)
    await harness.wait_for_leader()
    await wait_for_reads(probe, 10)
    assert {s.expired for s in probe.summarize().sessions} == {0}, "the thawed member expires no session"


async def test_expired_session_is_reported(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.clients.zookeeper.protocol.session.SESSION_TIMEOUT", 1.0)
    victim = await harness.wait_for_follower()
    probe = harness.start_probe(writes=True)
    await wait_until(lambda: all(s.writes > 1 for s in probe.summarize().sessions), "writes")
    for name in harness.servers.hosts:
        harness.dialer.errors[name] = DialError(errno.ECONNREFUSED, "connection refused")
    harness.servers.kill(victim)
    await wait_until(lambda: probe.summarize().by_member[victim] > 4.0, "a gap over 4 s")
    (ongoing,) = [gap for gap in probe.summarize().gaps if not gap.next_member]
    assert (ongoing.session, ongoing.lost_member) == (victim, victim), "an ongoing gap is reported"
    harness.dialer.errors.clear()
    harness.set_phases(probe, **{victim.replace("-", "_"): "Pending"})
    await wait_for_reads(probe, 10)
    sessions = {s.home: s for s in (await probe.stop()).sessions}
    assert sessions[victim].expired == 1
    assert {s.lost_writes for s in sessions.values()} == {0}, "an expired ephemeral is not a lost write"


async def test_time_without_any_tunnel_is_no_gap(harness: Harness) -> None:
    victim = await harness.wait_for_follower()
    probe = harness.start_probe()
    await wait_for_reads(probe, 5)
    for name in harness.servers.hosts:
        harness.dialer.errors[name] = TunnelUnavailableError("connection refused")
    harness.servers.kill(victim)
    await wait_until(lambda: probe.summarize().unmeasured > 1.0, "an interruption over 1 s")
    assert probe.summarize().failures == 0


async def test_session_is_silent_only_from_its_last_answered_request_until_it_is_closed(harness: Harness) -> None:
    clock = SystemClock()
    session = ZooKeeperSession(harness.dialer, harness.pods[0].key, ENSEMBLE.client_port)
    session.open(DEADLINE)
    try:
        assert session.id is not None
        session.call(lambda client: client.exists_async("/"), DEADLINE)
        between_requests = clock.now()
        assert session.id[0] in get_abandoned_sessions(silent_since=between_requests)
        session.call(lambda client: client.exists_async("/"), DEADLINE)
        assert session.id[0] not in get_abandoned_sessions(silent_since=between_requests)
    finally:
        session.close(DEADLINE)
    assert session.id[0] not in get_abandoned_sessions(silent_since=clock.now())


async def test_unexpected_error_counts_as_failure_and_probe_continues(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the probe would stop measuring, and the results would look better than they are."""
    crashes: list[type[BaseException]] = []
    monkeypatch.setattr(threading, "excepthook", lambda args: crashes.append(args.exc_type))
    probe = harness.start_probe()
    await wait_for_reads(probe, 5)

    def call(*_: object) -> None:
        raise IndexError("broken for this test")

    with monkeypatch.context() as patch:
        patch.setattr(ZooKeeperSession, "call", call)
        await wait_until(lambda: all(s.failures for s in probe.summarize().sessions), "failures")
    await wait_for_reads(probe, 5)
    assert IndexError in crashes
    assert all(s.operations > s.failures > 0 for s in (await probe.stop()).sessions)


async def test_start_after_stop_does_nothing(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    join_in_thread = Mock(wraps=run_in_daemon_thread)
    monkeypatch.setattr("zktui.clients.zookeeper.client_probe.run_in_daemon_thread", join_in_thread)
    probe = harness.start_probe()
    await wait_for_reads(probe, 5)
    summary = await asyncio.wait_for(probe.stop(), DEADLINE)
    assert join_in_thread.call_args.args[1] <= 1.0, "stop waits at most 1 s for the sessions"
    probe.start(ENSEMBLE, harness.pods)
    await asyncio.sleep(0.3)
    assert probe.summarize().operations <= summary.operations + 3
