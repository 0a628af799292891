"""Which voters real servers count, where `srvr` alone is open as by default."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, ZooKeepers, make_ensemble, make_pod
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT
from zktui.core.interfaces import Success
from zktui.core.zookeeper.quorum import assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, ServerMode
from zktui.demo.kubelet import zk_distribution

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()


Reading = tuple[tuple[Member, ...], EnsembleConfig, float]


@pytest.fixture(scope="module")
def servers(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ZooKeepers]:
    """Three that were started anew at once."""
    folder = tmp_path_factory.mktemp("counting")
    servers = ZooKeepers(distribution, folder, 3, "srvr", admin=True)
    try:
        asyncio.run(_serving(servers))
        _start_anew(servers)
        yield servers
    finally:
        servers.stop()


def _start_anew(servers: ZooKeepers) -> None:
    for name in servers.hosts:
        servers.kill(name)
    for name in servers.hosts:
        servers.start(name)


async def _led_by_one_that_never_followed(servers: ZooKeepers) -> Reading:
    """What each counts then, without AdminServer. On a busy machine the one that leads may have followed another."""
    for _ in range(8):
        members, config, at = await _read(servers, admin=False)
        leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
        if not (config.voter_views or {})[leader.pod.uid].servers:
            return members, config, at
        _start_anew(servers)
    raise AssertionError("whoever led had followed before")


async def _serving(servers: ZooKeepers) -> dict[str, MemberReport]:
    """Once one leads and two follow, by answers that are evidence at one and the same moment."""
    members = PodMemberClient(LoopbackDialer(servers.addresses), RealClock())
    deadline = time.monotonic() + CLUSTER_DEADLINE
    try:
        while True:
            polls = (members.poll(ENSEMBLE, make_pod(name), 4.0) for name in servers.hosts)
            reports = {report.pod.uid: report for report in await asyncio.gather(*polls)}
            at = max(report.at for report in reports.values())
            if sorted(r.mode for r in reports.values() if r.is_fresh(at)) == [
                ServerMode.FOLLOWER,
                ServerMode.FOLLOWER,
                ServerMode.LEADER,
            ]:
                return reports
            assert time.monotonic() < deadline, reports
            await asyncio.sleep(0.1)
    finally:
        members.close(1.0)


async def _read(servers: ZooKeepers, *, admin: bool) -> Reading:
    """What each counts, once all have told or said why they can't; then who serves: old answers are no evidence."""
    await _serving(servers)
    dialer = LoopbackDialer(servers.addresses)
    if admin:
        dialer.admin = {name: (host, DEFAULT_ADMIN_PORT) for name, host in servers.hosts.items()}
    members = PodMemberClient(dialer, RealClock())
    # Kubernetes tells it in whole seconds.
    pods = [make_pod(name, started=float(int(servers.started[name]))) for name in servers.hosts]
    deadline = time.monotonic() + CLUSTER_DEADLINE
    try:
        while not (
            isinstance(reply := await members.read_config(ENSEMBLE, pods), Success) and _told(reply.value, admin)
        ):
            assert time.monotonic() < deadline, reply
            await asyncio.sleep(0.1)
    finally:
        members.close(1.0)
    reports = await _serving(servers)
    at = max(report.at for report in reports.values())
    assert not any(reply.value.find_ids_naming(pod) for pod in pods), "the lines name addresses that no pod has"
    return assemble_members(pods, reports, reply.value), reply.value, at


def _told(config: EnsembleConfig, admin: bool) -> bool:
    """One reading does not wait for who is late: it may tell less than this."""
    counts = (config.voter_views or {}).values()
    return len(config.server_ids) == len(counts) and all(
        count.servers or (not admin and "is older than its server" in count.error) for count in counts
    )


async def test_a_leader_that_never_followed_is_asked_elsewhere(servers: ZooKeepers) -> None:
    """Its /zookeeper/config is what its snapshot held; AdminServer has what it counts."""
    await _led_by_one_that_never_followed(servers)
    members, config, now = await _read(servers, admin=True)
    counts = config.voter_views or {}
    leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
    sources = {m.pod.name: counts[m.pod.uid].source or counts[m.pod.uid].error for m in members}
    assert sources.pop(leader.pod.name) == "AdminServer"
    assert set(sources.values()) == {"/zookeeper/config"}
    assert [counts[m.pod.uid].voters for m in members] == [{1, 2, 3}] * 3
    assert [(m.pod.name, m.myid) for m in members] == [("zk-0", 1), ("zk-1", 2), ("zk-2", 3)]
    assert evaluate_quorum(members, config, now).failure_tolerance == 1
    assert all(check_removal(members, config, m.pod.uid, now).ok for m in members)


async def test_without_its_word_only_its_own_move_is_open(servers: ZooKeepers) -> None:
    members, config, now = await _led_by_one_that_never_followed(servers)
    leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
    judged = {m.pod.name: check_removal(members, config, m.pod.uid, now) for m in members}
    assert [name for name, parting in judged.items() if parting.ok] == [leader.pod.name], (judged, members)
