"""What a pod has told about its membership is forgotten once the pod is gone, and the session to it ends."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, Scripted, make_ensemble, make_pod
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success

CLOSED = b"conf is not executed because it is not in the whitelist.\n"
CONFIG = b"server.1=zk-0:2888:3888:participant;2181\nversion=100000000"
"""Of a membership that can change: its session is kept, to ask again."""


async def test_a_pod_that_is_gone_is_forgotten_with_its_session(
    scripted: Callable[[Callable[..., bytes | None]], Scripted], monkeypatch: pytest.MonkeyPatch
) -> None:
    sessions: dict[str, list[Any]] = {"zk-0": [], "zk-1": []}

    def session(_: object, pod: Any, port: int) -> Any:
        made = Mock(alive=True, id=(1 << 56, b""), call=Mock(return_value=(CONFIG, Mock(mtime=2e12))))
        sessions[pod.name].append(made)
        return made

    monkeypatch.setattr(voters, "ZooKeeperSession", session)
    pods = [make_pod(name, started=1.0) for name in sessions]
    dialer = LoopbackDialer({pod.name: scripted(lambda word, sock: CLOSED).address for pod in pods})
    clock = Mock(wraps=RealClock())
    members = PodMemberClient(dialer, clock)
    try:
        for _ in range(2):
            assert isinstance(await members.read_config(make_ensemble(), pods), Success)
        assert [len(made) for made in sessions.values()] == [1, 1]
        clock.now.side_effect = lambda: time.monotonic() + 100
        await members.read_config(make_ensemble(), pods[1:])
        assert [made[0].close.called for made in sessions.values()] == [True, False]
        await members.read_config(make_ensemble(), pods)
        assert [len(made) for made in sessions.values()] == [2, 1]
    finally:
        members.close()
