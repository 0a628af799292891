"""Tests for checking an unreachable leader through a follower, on three real ZooKeeper servers."""

import asyncio
import time
from collections.abc import Iterator
from unittest.mock import Mock

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.admin.parsers import parse_srvr
from zktui.clients.zookeeper.protocol.types import SessionLostError
from zktui.clients.zookeeper.status.leader_check import LeaderLivenessCheck
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import DialError
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, evaluate_quorum
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, EnsembleConfig, Server, ServerMode

pytestmark = pytest.mark.cluster

ENSEMBLE = make_ensemble()


@pytest.fixture
def leader_check(local_ensemble: LocalEnsemble) -> Iterator[LeaderLivenessCheck]:
    leader_check = LeaderLivenessCheck(LoopbackDialer(local_ensemble.addresses), RealClock(), resumer=Mock())
    yield leader_check
    for session in leader_check.take_sessions():
        session.close(1.0)


def wait_for_roles(servers: LocalEnsemble) -> dict[ServerMode, str]:
    """Wait until one server leads and all others follow, and return a server's name for each role."""
    dialer = LoopbackDialer(servers.addresses)
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while True:
        roles: dict[ServerMode, str] = {}
        for name in servers.hosts:
            try:
                roles[parse_srvr(send_word(dialer, make_pod(name).key, 2181, "srvr", 2.0)).mode] = name
            except NoReplyError, OSError:
                roles[ServerMode.UNREACHABLE] = name
        if roles.keys() == {ServerMode.LEADER, ServerMode.FOLLOWER}:
            return roles
        assert time.monotonic() < deadline, roles
        time.sleep(0.1)


def test_check_through_follower_detects_frozen_leader(
    leader_check: LeaderLivenessCheck, local_ensemble: LocalEnsemble
) -> None:
    roles = wait_for_roles(local_ensemble)
    follower = make_pod(roles[ServerMode.FOLLOWER]).key
    started = time.monotonic()
    assert leader_check.check(ENSEMBLE, follower, 5.0) >= started
    local_ensemble.freeze(roles[ServerMode.LEADER])
    try:
        with pytest.raises(SessionLostError):
            leader_check.check(ENSEMBLE, follower, 1.0)
    finally:
        local_ensemble.thaw(roles[ServerMode.LEADER])


async def test_leader_behind_slow_tunnel_does_not_mean_lost_quorum(local_ensemble: LocalEnsemble) -> None:
    """A frozen leader does mean a lost quorum, although its followers still report that they follow."""
    roles = wait_for_roles(local_ensemble)
    dialer = LoopbackDialer(local_ensemble.addresses)
    pods = [make_pod(name) for name in local_ensemble.hosts]
    servers = tuple(Server(myid, pod.name) for myid, pod in enumerate(pods, 1))
    members = PodMemberClient(dialer, RealClock())

    # A frozen leader takes a second to poll. It goes first, so that the followers' reports do not expire meanwhile.
    leader_first = sorted(pods, key=lambda pod: pod.name != roles[ServerMode.LEADER])

    async def read_health() -> QuorumHealth:
        reports = [await members.poll(ENSEMBLE, pod, 0.5, detail=False) for pod in leader_first]
        by_uid = {report.pod.uid: report for report in reports}
        config = EnsembleConfig(servers)
        return evaluate_quorum(assemble_members(pods, by_uid, config), config, time.monotonic()).health

    try:
        dialer.errors[roles[ServerMode.LEADER]] = DialError("no connection to it in 1.5 s")
        deadline = time.monotonic() + DEADLINE
        while await read_health() is not QuorumHealth.QUORUM:
            assert time.monotonic() < deadline
            await asyncio.sleep(0.1)
        local_ensemble.freeze(roles[ServerMode.LEADER])
        await asyncio.sleep(EVIDENCE_MAX_AGE)
        assert await read_health() is QuorumHealth.UNKNOWN
        dialer.errors.clear()
        assert await read_health() is QuorumHealth.NO_QUORUM
    finally:
        local_ensemble.thaw(roles[ServerMode.LEADER])
        members.close(1.0)
