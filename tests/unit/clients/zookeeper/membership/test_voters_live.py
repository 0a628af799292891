"""Tests for reading the voter views of real servers that allow only `srvr`, as by default."""

import asyncio
import time
from collections.abc import Iterator

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT
from zktui.core.interfaces import Success
from zktui.core.zookeeper.quorum import assemble_members, check_removal, evaluate_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, ServerMode
from zktui.demo.kubelet import zk_distribution

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()


Snapshot = tuple[tuple[Member, ...], EnsembleConfig, float]


@pytest.fixture(scope="module")
def servers(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[LocalEnsemble]:
    """Three servers that were restarted at the same time."""
    folder = tmp_path_factory.mktemp("voters")
    servers = LocalEnsemble(distribution, folder, 3, "srvr", admin=True)
    try:
        asyncio.run(_wait_for_all_serving(servers))
        _restart_all(servers)
        yield servers
    finally:
        servers.stop()


def _restart_all(servers: LocalEnsemble) -> None:
    for name in servers.hosts:
        servers.kill(name)
    for name in servers.hosts:
        servers.start(name)


async def _read_with_leader_that_never_followed(servers: LocalEnsemble) -> Snapshot:
    """Return a snapshot, read without AdminServer, in which the leader has never been a follower.

    On a busy machine the leader may have followed another server first, so restart until it has not.
    """
    for _ in range(8):
        members, config, at = await _read_snapshot(servers, admin=False)
        leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
        if not (config.voter_views or {})[leader.pod.uid].servers:
            return members, config, at
        _restart_all(servers)
    raise AssertionError("every elected leader had been a follower first")


async def _wait_for_all_serving(servers: LocalEnsemble) -> dict[str, MemberReport]:
    """Wait for one leader and two followers, whose reports are all fresh at the same moment."""
    members = PodMemberClient(LoopbackDialer(servers.addresses), RealClock())
    deadline = time.monotonic() + CLUSTER_DEADLINE
    try:
        while True:
            polls = (members.poll(ENSEMBLE, make_pod(name), 4.0) for name in servers.hosts)
            reports = {report.pod.uid: report for report in await asyncio.gather(*polls)}
            at = max(report.at for report in reports.values())
            modes = sorted(r.mode for r in reports.values() if r.is_fresh(at))
            if modes == [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]:
                return reports
            assert time.monotonic() < deadline, reports
            await asyncio.sleep(0.1)
    finally:
        members.close(1.0)


async def _read_snapshot(servers: LocalEnsemble, *, admin: bool) -> Snapshot:
    """Wait for every member's voter view or error, and only then poll the roles, so that the reports are fresh."""
    await _wait_for_all_serving(servers)
    dialer = LoopbackDialer(servers.addresses)
    if admin:
        dialer.admin_addresses = {name: (host, DEFAULT_ADMIN_PORT) for name, host in servers.hosts.items()}
    members = PodMemberClient(dialer, RealClock())
    # Kubernetes reports start times in whole seconds.
    pods = [make_pod(name, started=float(int(servers.start_times[name]))) for name in servers.hosts]
    deadline = time.monotonic() + CLUSTER_DEADLINE
    try:
        while not (
            isinstance(reply := await members.read_config(ENSEMBLE, pods), Success) and _is_complete(reply.value, admin)
        ):
            assert time.monotonic() < deadline, reply
            await asyncio.sleep(0.1)
    finally:
        members.close(1.0)
    reports = await _wait_for_all_serving(servers)
    at = max(report.at for report in reports.values())
    assert not any(reply.value.find_ids_naming(pod) for pod in pods), "no server line should match a pod by its address"
    return assemble_members(pods, reports, reply.value), reply.value, at


def _is_complete(config: EnsembleConfig, admin: bool) -> bool:
    """Return whether every member has reported. A single read does not wait for slow members."""
    views = (config.voter_views or {}).values()
    return len(config.server_ids) == len(views) and all(
        view.servers or (not admin and "stale" in view.error) for view in views
    )


async def test_voter_view_of_leader_that_never_followed_comes_from_adminserver(servers: LocalEnsemble) -> None:
    """Its /zookeeper/config is the one from its snapshot. AdminServer has its actual voter view."""
    await _read_with_leader_that_never_followed(servers)
    members, config, now = await _read_snapshot(servers, admin=True)
    views = config.voter_views or {}
    leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
    sources = {m.pod.name: views[m.pod.uid].source or views[m.pod.uid].error for m in members}
    assert sources.pop(leader.pod.name) == "AdminServer"
    assert set(sources.values()) == {"/zookeeper/config"}
    assert [views[m.pod.uid].voters for m in members] == [{1, 2, 3}] * 3
    assert [(m.pod.name, m.myid) for m in members] == [("zk-0", 1), ("zk-1", 2), ("zk-2", 3)]
    assert evaluate_quorum(members, config, now).failure_tolerance == 1
    assert all(check_removal(members, config, m.pod.uid, now).ok for m in members)


async def test_only_leader_can_be_removed_while_its_voter_view_is_unknown(servers: LocalEnsemble) -> None:
    members, config, now = await _read_with_leader_that_never_followed(servers)
    leader = next(m for m in members if m.report.mode is ServerMode.LEADER)
    verdicts = {m.pod.name: check_removal(members, config, m.pod.uid, now) for m in members}
    assert [name for name, verdict in verdicts.items() if verdict.ok] == [leader.pod.name], (verdicts, members)
