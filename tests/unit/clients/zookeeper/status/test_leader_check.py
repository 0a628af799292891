"""A leader that can't be asked itself, on three real ZooKeeper servers."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, ZooKeepers, make_ensemble, make_pod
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
def vouching(zookeepers: ZooKeepers) -> Iterator[LeaderLivenessCheck]:
    vouching = LeaderLivenessCheck(LoopbackDialer(zookeepers.addresses), RealClock())
    yield vouching
    for session in vouching.take_sessions():
        session.close(1.0)


def roles(servers: ZooKeepers) -> dict[ServerMode, str]:
    """Once one leads and all others follow."""
    dialer = LoopbackDialer(servers.addresses)
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while True:
        found: dict[ServerMode, str] = {}
        for name in servers.hosts:
            try:
                found[parse_srvr(send_word(dialer, make_pod(name).key, 2181, "srvr", 2.0)).mode] = name
            except (NoReplyError, OSError):
                found[ServerMode.UNREACHABLE] = name
        if found.keys() == {ServerMode.LEADER, ServerMode.FOLLOWER}:
            return found
        assert time.monotonic() < deadline, found
        time.sleep(0.1)


def test_a_follower_tells_a_leader_that_lives_from_a_frozen_one(
    vouching: LeaderLivenessCheck, zookeepers: ZooKeepers
) -> None:
    found = roles(zookeepers)
    follower = make_pod(found[ServerMode.FOLLOWER]).key
    began = time.monotonic()
    assert vouching.check(ENSEMBLE, follower, 5.0) >= began
    zookeepers.freeze(found[ServerMode.LEADER])
    try:
        with pytest.raises(SessionLostError):
            vouching.check(ENSEMBLE, follower, 1.0)
    finally:
        zookeepers.thaw(found[ServerMode.LEADER])


async def test_a_leader_behind_a_slow_way_is_no_lost_quorum(zookeepers: ZooKeepers) -> None:
    """And a frozen one is, although its followers go on saying that they follow."""
    found = roles(zookeepers)
    dialer = LoopbackDialer(zookeepers.addresses)
    pods = [make_pod(name) for name in zookeepers.hosts]
    servers = tuple(Server(number, pod.name) for number, pod in enumerate(pods, 1))
    members = PodMemberClient(dialer, RealClock())

    async def health() -> QuorumHealth:
        reports = [await members.poll(ENSEMBLE, pod, 0.5, detail=False) for pod in pods]
        known = {report.pod.uid: report for report in reports}
        config = EnsembleConfig(servers)
        return evaluate_quorum(assemble_members(pods, known, config), config, time.monotonic()).health

    try:
        dialer.refuse[found[ServerMode.LEADER]] = DialError("no connection to it in 1.5 s")
        deadline = time.monotonic() + DEADLINE
        while await health() is not QuorumHealth.QUORUM:
            assert time.monotonic() < deadline
            await asyncio.sleep(0.1)
        zookeepers.freeze(found[ServerMode.LEADER])
        await asyncio.sleep(EVIDENCE_MAX_AGE)
        assert await health() is QuorumHealth.UNKNOWN
        dialer.refuse.clear()
        assert await health() is QuorumHealth.NO_QUORUM
    finally:
        zookeepers.thaw(found[ServerMode.LEADER])
        members.close(1.0)
