"""Three real ZooKeeper servers on loopback: what each port says of them while they are frozen, killed and back."""

from __future__ import annotations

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
    LoopbackDialer,
    RealClock,
    ZooKeepers,
    left_behind,
    make_ensemble,
    make_pod,
)
from zktui.clients.zookeeper.client_probe import SessionProbe
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.clients.zookeeper.znode_connect import PodConnector
from zktui.core.deltas import PollResult
from zktui.core.interfaces import BrowserError, BrowserSession, NoResponse, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, MemberReport, ServerMode
from zktui.util.concurrency import run_in_daemon_thread
from zktui.znodes.tree_client import AnonymousConnector

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()
Modes = dict[str, ServerMode]


class Live:
    """The servers with a PodMembers on them."""

    def __init__(self, servers: ZooKeepers) -> None:
        self.servers = servers
        self.dialer = LoopbackDialer(servers.addresses)
        self.members = PodMemberClient(self.dialer, RealClock())
        self.pods = [make_pod(name) for name in servers.hosts]
        self.trees = AnonymousConnector(lambda: PodConnector(self.dialer, self.dialer, ""))

    def pod(self, name: str) -> Pod:
        return next(pod for pod in self.pods if pod.name == name)

    async def poll(self, timeout: float = 1.0) -> dict[str, MemberReport]:
        polls = (self.members.poll(ENSEMBLE, pod, timeout) for pod in self.pods)
        return {report.pod.name: report for report in await asyncio.gather(*polls)}

    async def until(self, wanted: Callable[[Modes], bool]) -> dict[str, MemberReport]:
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            reports = await self.poll()
            if wanted({name: report.mode for name, report in reports.items()}):
                return reports
            assert time.monotonic() < deadline, reports
            await asyncio.sleep(0.1)

    async def counted(self) -> Success[EnsembleConfig]:
        """The configuration once all have told which voters they count: one reading does not wait for the last."""
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            reply = await self.members.read_config(ENSEMBLE, self.pods)
            if isinstance(reply, Success) and all(count.servers for count in (reply.value.voter_views or {}).values()):
                return reply
            assert time.monotonic() < deadline, reply
            await asyncio.sleep(0.1)

    async def all_serving(self) -> str:
        """Wait for one leader and two followers; the leader's name."""
        whole = [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]
        reports = await self.until(lambda modes: sorted(modes.values()) == whole)
        return next(name for name, report in reports.items() if report.mode is ServerMode.LEADER)


@pytest.fixture
async def live(zookeepers: ZooKeepers) -> AsyncIterator[Live]:
    before = set(threading.enumerate())
    live = Live(zookeepers)
    await live.all_serving()
    yield live
    live.members.close(1.0)
    assert [name for name in left_behind(before) if name.startswith("zk-")] == []


@pytest.fixture
def written(zookeepers: ZooKeepers) -> Iterator[Any]:
    """A client that writes, through zk-0; kazoo has no types."""
    client: Any = KazooClient(f"{zookeepers.hosts['zk-0']}:2181")
    client.start(20)
    yield client
    client.stop()
    client.close()


async def test_which_voters_each_counts_is_asked_once(live: Live) -> None:
    first = await live.counted()
    assert (first.value.source, first.value.at) == ("conf", first.at)
    assert [server.host for server in first.value.voters] == list(live.servers.hosts.values())
    counts = first.value.voter_views or {}
    assert [counts[pod.uid].voters for pod in live.pods] == [{1, 2, 3}] * 3
    dialled = len(live.dialer.dialled)
    again = await live.members.read_config(ENSEMBLE, live.pods)
    assert isinstance(again, Success)
    assert again.value.servers == first.value.servers
    assert len(live.dialer.dialled) == dialled


async def test_a_synced_read_succeeds_through_every_member(live: Live) -> None:
    for pod in live.pods:
        reply = await live.members.check_synced_read(ENSEMBLE, pod)
        assert isinstance(reply, Success)
        assert reply.value is True


async def test_a_root_that_may_not_be_read_is_no_reason_to_doubt_a_member(live: Live, written: Any) -> None:
    written.add_auth("digest", "u:p")
    written.set_acls("/", [make_digest_acl("u", "p", all=True)])
    try:
        assert isinstance(await live.members.check_synced_read(ENSEMBLE, live.pods[1]), Success)
    finally:
        written.set_acls("/", OPEN_ACL_UNSAFE)


async def test_a_frozen_leader_is_silent_while_followers_still_follow(live: Live) -> None:
    leader = await live.all_serving()
    config = await live.counted()
    live.servers.freeze(leader)
    try:
        reports = await live.until(
            lambda modes: sorted(modes.values()) == [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.UNREACHABLE]
        )
        frozen = reports[leader]
        assert (frozen.mode, frozen.error) == (ServerMode.UNREACHABLE, "no answer in 1 s")
        by_uid = {report.pod.uid: report for report in reports.values()}
        pods = [_at(pod, live.servers.hosts[pod.name]) for pod in live.pods]
        verdict = evaluate_quorum(
            assemble_members(pods, by_uid, config.value), config.value, max(r.at for r in by_uid.values())
        )
        assert (verdict.health, verdict.reason) == (QuorumHealth.NO_QUORUM, "no member leads")
        silent = await live.members.check_synced_read(ENSEMBLE, live.pod(leader), timeout=1.0)
        assert isinstance(silent, NoResponse)
        requested_at = time.monotonic()
        moved = await asyncio.wait_for(live.members.read_config(ENSEMBLE, [live.pod(leader), *live.pods]), DEADLINE)
        assert moved.at >= requested_at
    finally:
        live.servers.thaw(leader)
    await live.all_serving()


def _at(pod: Pod, ip: str) -> Pod:
    return replace(pod, ip=ip)


async def test_a_killed_member_is_refused_and_comes_back(live: Live) -> None:
    leader = await live.all_serving()
    victim = next(name for name in ("zk-1", "zk-2") if name != leader)
    live.servers.kill(victim)
    report = (await live.poll())[victim]
    assert (report.mode, report.error) == (ServerMode.UNREACHABLE, "connection refused")
    refused = await live.members.check_synced_read(ENSEMBLE, live.pod(victim))
    assert isinstance(refused, NoResponse)
    assert refused.error == "connection refused"
    live.servers.start(victim)
    await live.all_serving()
    assert isinstance(await live.members.check_synced_read(ENSEMBLE, live.pod(victim)), Success)


@pytest.mark.sample
async def test_the_watcher_follows_an_election(live: Live) -> None:
    leader = await live.all_serving()
    watcher = MemberWatcher(live.members, RealClock(), lambda: [(ENSEMBLE, live.pods)], interval=0.3)
    seen = set[tuple[str, ServerMode]]()
    killed = False
    batches = watcher.open()
    deadline = time.monotonic() + CLUSTER_DEADLINE
    async for batch in batches:
        for delta in batch:
            if isinstance(delta, PollResult):
                seen.update((report.pod.name, report.mode) for report in delta.reports)
        if not killed and (leader, ServerMode.LEADER) in seen:
            live.servers.kill(leader)
            killed = True
            seen.clear()
        if killed and (leader, ServerMode.UNREACHABLE) in seen and any(mode is ServerMode.LEADER for _, mode in seen):
            break
        assert time.monotonic() < deadline, seen
    await batches.aclose()
    live.servers.start(leader)
    await live.all_serving()


@pytest.fixture
async def tree(live: Live) -> AsyncIterator[BrowserSession]:
    tree = live.trees.open(ENSEMBLE, live.pods)
    yield tree
    await tree.close()


async def test_the_tree_reads_data_stat_and_acl(live: Live, tree: BrowserSession, written: Any) -> None:
    base = f"/reads-{time.monotonic_ns()}"
    written.create(f"{base}/b", b"0123456789", makepath=True)
    written.create(f"{base}/a", b"x", ephemeral=True)
    written.create(f"{base}/secret", b"s", acl=[make_digest_acl("nobody", "x", all=True)])
    assert tree.member_name == ""
    children = await tree.get_children(base)
    assert (children.names, children.stat.num_children) == (("a", "b", "secret"), 3)
    assert tree.member_name == "zk-0"
    znode = await tree.get(f"{base}/b", limit=4)
    assert (znode.data, znode.truncated, znode.stat.data_length) == (b"0123", True, 10)
    assert znode.acl == ("world:anyone:cdrwa",)
    assert (await tree.get(f"{base}/b", limit=10)).truncated is False
    ephemeral = await tree.stat(f"{base}/a")
    assert (ephemeral.data, ephemeral.stat.ephemeral_owner) == (b"", written.client_id[0])
    assert ephemeral.acl == ("world:anyone:cdrwa",)
    with pytest.raises(BrowserError, match="not permitted by its ACL") as refused:
        await tree.get(f"{base}/secret")
    assert refused.value.not_found is False
    with pytest.raises(BrowserError, match="not permitted"):
        await tree.get_children(f"{base}/secret")
    for read in (tree.get, tree.stat, tree.get_children):
        with pytest.raises(BrowserError, match="it does not exist") as gone:
            await read(f"{base}/none")
        assert gone.value.not_found is True


async def test_the_tree_goes_on_through_another_member(live: Live) -> None:
    leader = await live.all_serving()
    first, second = [name for name in live.servers.hosts if name != leader][::-1]
    tree = live.trees.open(ENSEMBLE, [live.pod(first), live.pod(second)])
    assert "zookeeper" in (await tree.get_children("/")).names
    assert tree.member_name == first
    live.servers.kill(first)
    assert "zookeeper" in (await tree.get_children("/")).names
    assert tree.member_name == second
    await tree.close()
    assert tree.member_name == ""
    with pytest.raises(BrowserError, match="closed"):
        await tree.get_children("/")
    none = live.trees.open(ENSEMBLE, [live.pod(first)])
    with pytest.raises(BrowserError, match=f"no member serves \\({first}: connection refused\\)"):
        await none.get_children("/")
    await none.close()
    live.servers.start(first)
    await live.all_serving()


async def test_a_frozen_member_holds_up_neither_the_tree_nor_its_end(
    live: Live, monkeypatch: pytest.MonkeyPatch
) -> None:
    close_in_thread = Mock(wraps=run_in_daemon_thread)
    monkeypatch.setattr("zktui.znodes.tree_client.run_in_daemon_thread", close_in_thread)
    leader = await live.all_serving()
    first, second = [name for name in live.servers.hosts if name != leader][::-1]
    tree = live.trees.open(ENSEMBLE, [live.pod(first), live.pod(second)])
    stuck = live.trees.open(ENSEMBLE, [live.pod(first)])
    await tree.get_children("/")
    await stuck.get_children("/")
    live.servers.freeze(first)
    try:
        await asyncio.wait_for(tree.stat("/"), DEADLINE)
        assert tree.member_name == second
        async with asyncio.timeout(DEADLINE):
            await stuck.close()
            await tree.close()
        assert [call.args[1] < 1.0 for call in close_in_thread.call_args_list] == [True, True], "each waits under 1 s"
    finally:
        live.servers.thaw(first)
    await live.all_serving()


async def test_a_hundred_thousand_children(live: Live, tree: BrowserSession, written: Any) -> None:
    base = f"/many-{time.monotonic_ns()}"
    written.create(base, b"")
    count = 100_000
    names = [f"n{(i * 7919) % count:06d}" for i in range(count)]
    for start in range(0, count, 2000):
        transaction = written.transaction()
        for name in names[start : start + 2000]:
            transaction.create(f"{base}/{name}", b"")
        assert len(transaction.commit()) == 2000
    children = await tree.get_children(base)
    assert len(children.names) == children.stat.num_children == count
    assert list(children.names) == sorted(names)


async def test_the_probe_feels_a_member_going_away_and_nothing_else(live: Live) -> None:
    leader = await live.all_serving()
    victim = next(name for name in ("zk-1", "zk-2") if name != leader)
    started = time.monotonic()
    probe = SessionProbe(live.dialer, RealClock())
    probe.start(ENSEMBLE, live.pods)
    await _until(lambda: probe.summarize().operations > 30)
    calm = probe.summarize()
    assert (calm.failures, set(calm.by_member)) == (0, set(live.servers.hosts))
    live.servers.kill(victim)
    try:
        await _until(lambda: probe.summarize().failures > 0)
        at = probe.summarize().operations
        await _until(lambda: probe.summarize().operations > at + 30)
        felt = await asyncio.wait_for(probe.stop(), DEADLINE)
        probed_for = time.monotonic() - started
    finally:
        live.servers.start(victim)
        await live.all_serving()
    # By failures: on a busy machine another session may wait as long for an answer as this one to find a new member.
    assert {session.home: session.failures for session in felt.sessions if session.failures}.keys() == {victim}
    assert 1 <= felt.failures <= 5
    assert 0 < felt.by_member[victim] <= felt.longest_gap <= probed_for


async def _until(true: Callable[[], bool]) -> None:
    deadline = time.monotonic() + DEADLINE
    while not true():
        assert time.monotonic() < deadline
        await asyncio.sleep(0.05)


async def test_nothing_is_left_behind_and_nothing_printed(live: Live, capfd: pytest.CaptureFixture[str]) -> None:
    before = set(threading.enumerate())
    files = _open_files()
    tree = live.trees.open(ENSEMBLE, live.pods)
    probe = SessionProbe(live.dialer, RealClock())
    members = PodMemberClient(live.dialer, RealClock())
    probe.start(ENSEMBLE, live.pods)
    await tree.get_children("/")
    await members.read_config(ENSEMBLE, live.pods)
    for pod in live.pods:
        await members.check_synced_read(ENSEMBLE, pod)
    logging.getLogger("kazoo.client").warning("a connection is lost, says kazoo")
    assert len(set(threading.enumerate()) - before) > 5
    await tree.close()
    await probe.stop()
    members.close(1.0)
    assert left_behind(before) == []
    assert _open_files() <= files
    printed = capfd.readouterr()
    assert (printed.out, printed.err) == ("", "")


def _open_files() -> int:
    folder = Path("/proc/self/fd")
    return len(list(folder.iterdir())) if folder.exists() else 0


async def test_sessions_are_told_with_their_timeouts_and_their_ephemerals(live: Live) -> None:
    """By real servers' own words: conf, cons and dump."""
    client: Any = KazooClient(f"{live.servers.hosts['zk-1']}:2181", timeout=7.0)
    client.start(timeout=DEADLINE)
    try:
        for number in range(3):
            client.create(f"/temporary-{number}", b"", ephemeral=True)
        told = await live.members.read_sessions(ENSEMBLE, live.pod("zk-1"), 5.0)
        assert told.min_timeout == 1000, "2 x tickTime of 500 ms"
        assert told.shortest_timeout == client._session_timeout  # what was negotiated, in milliseconds
        assert told.ephemerals == 3
        other = await live.members.read_sessions(ENSEMBLE, live.pod("zk-2"), 5.0)
        assert other.ephemerals == 0, "those are of sessions through another member"
    finally:
        client.stop()
        client.close()
