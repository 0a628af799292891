"""Tests for the clients against three real ZooKeeper servers that are frozen, killed and restarted."""

import asyncio
import logging
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl  # pyright: ignore[reportUnknownVariableType] - untyped
from msgspec.structs import replace

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import (
    LocalEnsemble,
    LoopbackDialer,
    find_leaked_threads,
    make_ensemble,
    make_pod,
)
from tests.unit.clocks import RealClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.client_probe import SessionProbe
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import SessionLostError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.clients.zookeeper.znode_connect import PodConnector
from zktui.core.interfaces import BrowserError, BrowserSession, NoResponse, Success
from zktui.core.interfaces.deltas import PollResult
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.own_sessions import get_abandoned_sessions, list_unconfirmed_sessions
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, MemberReport, ServerMode
from zktui.util.concurrency import run_in_daemon_thread
from zktui.znodes.browser_session import AnonymousConnector

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()
Modes = dict[str, ServerMode]


class Harness:
    """The real servers, with a `PodMemberClient` and a browser connector for them."""

    def __init__(self, servers: LocalEnsemble) -> None:
        self.servers = servers
        self.dialer = LoopbackDialer(servers.addresses)
        self.members = PodMemberClient(self.dialer, RealClock())
        self.pods = [make_pod(name) for name in servers.hosts]
        self.connector = AnonymousConnector(lambda: PodConnector(self.dialer, self.dialer, ""))

    def get_pod(self, name: str) -> Pod:
        return next(pod for pod in self.pods if pod.name == name)

    async def poll(self, timeout: float = 1.0) -> dict[str, MemberReport]:
        polls = (self.members.poll(ENSEMBLE, pod, timeout) for pod in self.pods)
        return {report.pod.name: report for report in await asyncio.gather(*polls)}

    async def wait_for_modes(self, condition: Callable[[Modes], bool]) -> dict[str, MemberReport]:
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            reports = await self.poll()
            if condition({name: report.mode for name, report in reports.items()}):
                return reports
            assert time.monotonic() < deadline, reports
            await asyncio.sleep(0.1)

    async def wait_for_voter_views(self) -> Success[EnsembleConfig]:
        """Return the configuration once every member has reported its voter view. One read does not wait for all."""
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            reply = await self.members.read_config(ENSEMBLE, self.pods)
            if isinstance(reply, Success) and all(view.servers for view in (reply.value.voter_views or {}).values()):
                return reply
            assert time.monotonic() < deadline, reply
            await asyncio.sleep(0.1)

    async def wait_for_all_serving(self) -> str:
        """Wait for one leader and two followers, and return the leader's name."""
        expected = [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]
        reports = await self.wait_for_modes(lambda modes: sorted(modes.values()) == expected)
        return next(name for name, report in reports.items() if report.mode is ServerMode.LEADER)


@pytest.fixture
async def harness(local_ensemble: LocalEnsemble) -> AsyncIterator[Harness]:
    before = set(threading.enumerate())
    harness = Harness(local_ensemble)
    await harness.wait_for_all_serving()
    yield harness
    harness.members.close(1.0)
    assert [name for name in find_leaked_threads(before) if name.startswith("zk-")] == []


@pytest.fixture
def kazoo_client(local_ensemble: LocalEnsemble) -> Iterator[Any]:
    """A client for writing through zk-0. It is typed as Any, because kazoo has no type hints."""
    client: Any = KazooClient(f"{local_ensemble.hosts['zk-0']}:2181")
    client.start(20)
    yield client
    client.stop()
    client.close()


async def test_voter_views_are_read_once(harness: Harness) -> None:
    first = await harness.wait_for_voter_views()
    assert (first.value.source, first.value.at) == ("conf", first.at)
    assert [server.host for server in first.value.voters] == list(harness.servers.hosts.values())
    views = first.value.voter_views or {}
    assert [views[pod.uid].voters for pod in harness.pods] == [{1, 2, 3}] * 3
    dial_count = len(harness.dialer.dialed)
    again = await harness.members.read_config(ENSEMBLE, harness.pods)
    assert isinstance(again, Success)
    assert again.value.servers == first.value.servers
    assert len(harness.dialer.dialed) == dial_count


async def test_synced_read_succeeds_through_every_member(harness: Harness) -> None:
    for pod in harness.pods:
        reply = await harness.members.check_synced_read(ENSEMBLE, pod)
        assert isinstance(reply, Success)
        assert reply.value is True


async def test_synced_read_succeeds_when_root_acl_denies_reads(harness: Harness, kazoo_client: Any) -> None:
    kazoo_client.add_auth("digest", "u:p")
    kazoo_client.set_acls("/", [make_digest_acl("u", "p", all=True)])
    try:
        assert isinstance(await harness.members.check_synced_read(ENSEMBLE, harness.pods[1]), Success)
    finally:
        kazoo_client.set_acls("/", OPEN_ACL_UNSAFE)


async def test_frozen_leader_means_no_quorum_while_followers_still_follow(harness: Harness) -> None:
    leader = await harness.wait_for_all_serving()
    config = await harness.wait_for_voter_views()
    harness.servers.freeze(leader)
    try:
        reports = await harness.wait_for_modes(
            lambda modes: sorted(modes.values()) == [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.UNREACHABLE]
        )
        frozen = reports[leader]
        assert frozen.mode is ServerMode.UNREACHABLE and frozen.error.endswith(" 1s")
        by_uid = {report.pod.uid: report for report in reports.values()}
        pods = [_with_ip(pod, harness.servers.hosts[pod.name]) for pod in harness.pods]
        verdict = evaluate_quorum(
            assemble_members(pods, by_uid, config.value), config.value, max(r.at for r in by_uid.values())
        )
        assert (verdict.health, verdict.reason) == (QuorumHealth.NO_QUORUM, "no leader")
        synced_read = await harness.members.check_synced_read(ENSEMBLE, harness.get_pod(leader), timeout=1.0)
        assert isinstance(synced_read, NoResponse)
        requested_at = time.monotonic()
        reread = await asyncio.wait_for(
            harness.members.read_config(ENSEMBLE, [harness.get_pod(leader), *harness.pods]), DEADLINE
        )
        assert reread.at >= requested_at
    finally:
        harness.servers.thaw(leader)
    await harness.wait_for_all_serving()


def _with_ip(pod: Pod, ip: str) -> Pod:
    return replace(pod, ip=ip)


async def test_killed_member_is_unreachable_and_rejoins(harness: Harness) -> None:
    leader = await harness.wait_for_all_serving()
    victim = next(name for name in ("zk-1", "zk-2") if name != leader)
    harness.servers.kill(victim)
    report = (await harness.poll())[victim]
    assert (report.mode, report.error) == (ServerMode.UNREACHABLE, "connection refused")
    refused = await harness.members.check_synced_read(ENSEMBLE, harness.get_pod(victim))
    assert isinstance(refused, NoResponse)
    assert refused.error == "connection refused"
    harness.servers.start(victim)
    await harness.wait_for_all_serving()
    assert isinstance(await harness.members.check_synced_read(ENSEMBLE, harness.get_pod(victim)), Success)


@pytest.mark.sample
async def test_watcher_observes_election(harness: Harness) -> None:
    leader = await harness.wait_for_all_serving()
    watcher = MemberWatcher(harness.members, RealClock(), lambda: [(ENSEMBLE, harness.pods)])
    watcher.interval = 0.3
    observed = set[tuple[str, ServerMode]]()
    killed = False
    batches = watcher.open()
    deadline = time.monotonic() + CLUSTER_DEADLINE
    async for batch in batches:
        for delta in batch:
            if isinstance(delta, PollResult):
                observed.update((report.pod.name, report.mode) for report in delta.reports)
        if not killed and (leader, ServerMode.LEADER) in observed:
            harness.servers.kill(leader)
            killed = True
            observed.clear()
        if (
            killed
            and (leader, ServerMode.UNREACHABLE) in observed
            and any(mode is ServerMode.LEADER for _, mode in observed)
        ):
            break
        assert time.monotonic() < deadline, observed
    await batches.aclose()
    harness.servers.start(leader)
    await harness.wait_for_all_serving()


@pytest.fixture
async def browser(harness: Harness) -> AsyncIterator[BrowserSession]:
    browser = harness.connector.open(ENSEMBLE, harness.pods)
    yield browser
    await browser.close()


async def test_browser_reads_data_stat_and_acl(harness: Harness, browser: BrowserSession, kazoo_client: Any) -> None:
    base = f"/reads-{time.monotonic_ns()}"
    kazoo_client.create(f"{base}/b", b"0123456789", makepath=True)
    kazoo_client.create(f"{base}/a", b"x", ephemeral=True)
    kazoo_client.create(f"{base}/secret", b"s", acl=[make_digest_acl("nobody", "x", all=True)])
    assert browser.member_name == ""
    children = await browser.get_children(base)
    assert (children.names, children.stat.num_children) == (("a", "b", "secret"), 3)
    assert browser.member_name == "zk-0"
    znode = await browser.get(f"{base}/b", limit=4)
    assert (znode.data, znode.truncated, znode.stat.data_length) == (b"0123", True, 10)
    assert znode.acl == ("world:anyone:cdrwa",)
    assert (await browser.get(f"{base}/b", limit=10)).truncated is False
    ephemeral = await browser.stat(f"{base}/a")
    assert (ephemeral.data, ephemeral.stat.ephemeral_owner) == (b"", kazoo_client.client_id[0])
    assert ephemeral.acl == ("world:anyone:cdrwa",)
    with pytest.raises(BrowserError) as denied:
        await browser.get(f"{base}/secret")
    assert (denied.value.denied, denied.value.not_found) == (True, False)
    with pytest.raises(BrowserError) as denied:
        await browser.get_children(f"{base}/secret")
    assert denied.value.denied
    for read in (browser.get, browser.stat, browser.get_children):
        with pytest.raises(BrowserError) as missing:
            await read(f"{base}/none")
        assert missing.value.not_found is True


async def test_browser_fails_over_to_another_member(harness: Harness) -> None:
    leader = await harness.wait_for_all_serving()
    first, second = [name for name in harness.servers.hosts if name != leader][::-1]
    browser = harness.connector.open(ENSEMBLE, [harness.get_pod(first), harness.get_pod(second)])
    assert "zookeeper" in (await browser.get_children("/")).names
    assert browser.member_name == first
    harness.servers.kill(first)
    assert "zookeeper" in (await browser.get_children("/")).names
    assert browser.member_name == second
    await browser.close()
    assert browser.member_name == ""
    with pytest.raises(BrowserError, match="closed"):
        await browser.get_children("/")
    unreachable = harness.connector.open(ENSEMBLE, [harness.get_pod(first)])
    with pytest.raises(BrowserError, match=f"\\({first}: connection refused\\)"):
        await unreachable.get_children("/")
    await unreachable.close()
    harness.servers.start(first)
    await harness.wait_for_all_serving()


async def test_frozen_member_blocks_neither_browser_reads_nor_close(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    close_in_thread = Mock(wraps=run_in_daemon_thread)
    monkeypatch.setattr("zktui.znodes.browser_session.run_in_daemon_thread", close_in_thread)
    leader = await harness.wait_for_all_serving()
    first, second = [name for name in harness.servers.hosts if name != leader][::-1]
    browser = harness.connector.open(ENSEMBLE, [harness.get_pod(first), harness.get_pod(second)])
    stuck = harness.connector.open(ENSEMBLE, [harness.get_pod(first)])
    await browser.get_children("/")
    await stuck.get_children("/")
    harness.servers.freeze(first)
    try:
        await asyncio.wait_for(browser.stat("/"), DEADLINE)
        assert browser.member_name == second
        async with asyncio.timeout(DEADLINE):
            await stuck.close()
            await browser.close()
        assert [call.args[1] < 1.0 for call in close_in_thread.call_args_list] == [True, True], (
            "each close waits under 1 s"
        )
    finally:
        harness.servers.thaw(first)
    await harness.wait_for_all_serving()


async def test_browser_lists_100k_children(harness: Harness, browser: BrowserSession, kazoo_client: Any) -> None:
    base = f"/many-{time.monotonic_ns()}"
    kazoo_client.create(base, b"")
    count = 100_000
    names = [f"n{(i * 7919) % count:06d}" for i in range(count)]
    for start in range(0, count, 2000):
        transaction = kazoo_client.transaction()
        for name in names[start : start + 2000]:
            transaction.create(f"{base}/{name}", b"")
        assert len(transaction.commit()) == 2000
    children = await browser.get_children(base)
    assert len(children.names) == children.stat.num_children == count
    assert list(children.names) == sorted(names)


async def test_probe_records_failures_only_for_killed_member(harness: Harness) -> None:
    leader = await harness.wait_for_all_serving()
    victim = next(name for name in ("zk-1", "zk-2") if name != leader)
    started = time.monotonic()
    probe = SessionProbe(harness.dialer, RealClock())
    probe.start(ENSEMBLE, harness.pods)
    await wait_until(lambda: probe.summarize().operations > 30)
    baseline = probe.summarize()
    assert (baseline.failures, set(baseline.by_member)) == (0, set(harness.servers.hosts))
    harness.servers.kill(victim)
    try:
        await wait_until(lambda: probe.summarize().failures > 0)
        operations = probe.summarize().operations
        await wait_until(lambda: probe.summarize().operations > operations + 30)
        summary = await asyncio.wait_for(probe.stop(), DEADLINE)
        duration = time.monotonic() - started
    finally:
        harness.servers.start(victim)
        await harness.wait_for_all_serving()
    # Compare failures, not gaps. On a busy machine another session may wait as long for a reply as this one takes to
    # fail over.
    assert {session.home: session.failures for session in summary.sessions if session.failures}.keys() == {victim}
    assert 1 <= summary.failures <= 5
    assert 0 < summary.by_member[victim] <= summary.longest_gap <= duration


async def test_close_leaks_no_threads_or_files_and_prints_nothing(
    harness: Harness, capfd: pytest.CaptureFixture[str]
) -> None:
    before = set(threading.enumerate())
    files_before = _count_open_files()
    browser = harness.connector.open(ENSEMBLE, harness.pods)
    probe = SessionProbe(harness.dialer, RealClock())
    members = PodMemberClient(harness.dialer, RealClock())
    probe.start(ENSEMBLE, harness.pods)
    await browser.get_children("/")
    await members.read_config(ENSEMBLE, harness.pods)
    for pod in harness.pods:
        await members.check_synced_read(ENSEMBLE, pod)
    logging.getLogger("kazoo.client").warning("a connection is lost, says kazoo")
    assert len(set(threading.enumerate()) - before) > 5
    await browser.close()
    await probe.stop()
    members.close(1.0)
    assert find_leaked_threads(before) == []
    assert _count_open_files() <= files_before
    printed = capfd.readouterr()
    assert (printed.out, printed.err) == ("", "")


def _count_open_files() -> int:
    folder = Path("/proc/self/fd")
    return len(list(folder.iterdir())) if folder.exists() else 0


async def test_read_sessions_reports_timeouts_and_ephemerals(harness: Harness) -> None:
    """The values come from the `conf`, `cons` and `dump` replies of real servers."""
    client: Any = KazooClient(f"{harness.servers.hosts['zk-1']}:2181", timeout=7.0)
    client.start(timeout=DEADLINE)
    try:
        for number in range(3):
            client.create(f"/temporary-{number}", b"", ephemeral=True)
        sessions = await harness.members.read_sessions(ENSEMBLE, harness.get_pod("zk-1"), 5.0)
        assert sessions.min_timeout == 1000, "2 x tickTime of 500 ms"
        assert sessions.shortest_timeout == client._session_timeout  # the negotiated timeout, in milliseconds
        assert sessions.ephemerals == 3
        other = await harness.members.read_sessions(ENSEMBLE, harness.get_pod("zk-2"), 5.0)
        assert other.ephemerals == 0, "the ephemerals belong to a session on another member"
    finally:
        client.stop()
        client.close()


async def test_counter_shows_the_expiry_of_a_session_that_zktui_abandoned(harness: Harness) -> None:
    leader = harness.get_pod(await harness.wait_for_all_serving())
    closed, resumed, abandoned, successor = (
        ZooKeeperSession(harness.dialer, leader.key, 2181, resumable=True) for _ in range(4)
    )
    before = (await harness.members.read_metrics(ENSEMBLE, leader, DEADLINE)).expired_sessions
    for session in (closed, resumed, abandoned):
        session.open(DEADLINE)
        session.close(DEADLINE, graceful=session is closed)
    successor.open(DEADLINE, resumed.id)
    successor.close(DEADLINE)
    lost = get_abandoned_sessions()
    assert [session.id[0] in lost for session in (closed, resumed, abandoned)] == [False, False, True]
    assert lost[abandoned.id[0]].pod_uid == leader.uid
    async with asyncio.timeout(DEADLINE):
        while (await harness.members.read_metrics(ENSEMBLE, leader, DEADLINE)).expired_sessions == before:  # noqa: ASYNC110
            await asyncio.sleep(0.2)


async def test_session_that_a_slow_server_grants_too_late_expires_and_is_known_as_unconfirmed(harness: Harness) -> None:
    leader = harness.get_pod(await harness.wait_for_all_serving())
    follower = harness.get_pod(next(name for name in ("zk-0", "zk-1") if name != leader.name))
    before = (await harness.members.read_metrics(ENSEMBLE, leader, DEADLINE)).expired_sessions
    known = set(list_unconfirmed_sessions())
    prompt, late = (ZooKeeperSession(harness.dialer, follower.key, 2181) for _ in range(2))
    prompt.open(DEADLINE)
    prompt.close(DEADLINE)
    harness.servers.freeze(leader.name)  # the follower takes the request, and the leader has to commit it
    with pytest.raises(SessionLostError):
        late.open(0.1)
    late.close(DEADLINE)
    harness.servers.thaw(leader.name)
    assert [request.pod_uid for request in set(list_unconfirmed_sessions()) - known] == [follower.uid]
    async with asyncio.timeout(DEADLINE):
        while (await harness.members.read_metrics(ENSEMBLE, leader, DEADLINE)).expired_sessions == before:  # noqa: ASYNC110
            await asyncio.sleep(0.2)
