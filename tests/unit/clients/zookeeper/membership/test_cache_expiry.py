"""Tests that a deleted pod's cached membership expires and its session is closed."""

import time
from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.clients.zookeeper.servers import LoopbackDialer, ServerFactory, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success

CONF_DISABLED = b"conf is not executed because it is not in the whitelist.\n"
DYNAMIC_CONFIG = b"server.1=zk-0:2888:3888:participant;2181\nversion=100000000"
"""A membership that can change, so that the session is kept for later reads."""


async def test_deleted_pod_expires_and_its_session_is_closed(
    make_server: ServerFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    sessions: dict[str, list[Any]] = {"zk-0": [], "zk-1": []}

    def make_session(_: object, pod: Any, port: int) -> Any:
        session = Mock(is_alive=True, id=(1 << 56, b""), call=Mock(return_value=(DYNAMIC_CONFIG, Mock(mtime=2e12))))
        sessions[pod.name].append(session)
        return session

    monkeypatch.setattr(voters, "ZooKeeperSession", make_session)
    pods = [make_pod(name, started=1.0) for name in sessions]
    dialer = LoopbackDialer({pod.name: make_server(lambda word, sock: CONF_DISABLED).address for pod in pods})
    clock = Mock(wraps=RealClock())
    members = PodMemberClient(dialer, clock)
    try:
        for _ in range(2):
            assert isinstance(await members.read_config(make_ensemble(), pods), Success)
        assert [len(pod_sessions) for pod_sessions in sessions.values()] == [1, 1]
        clock.now.side_effect = lambda: time.monotonic() + 100
        await members.read_config(make_ensemble(), pods[1:])
        assert [pod_sessions[0].close.called for pod_sessions in sessions.values()] == [True, False]
        await members.read_config(make_ensemble(), pods)
        assert [len(pod_sessions) for pod_sessions in sessions.values()] == [2, 1]
    finally:
        members.close()
