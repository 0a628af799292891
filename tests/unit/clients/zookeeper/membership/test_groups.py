"""Groups and weights as each source tells them, or does not."""

from __future__ import annotations

import json
import socket
from collections.abc import Callable
from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.clients.zookeeper.admin.test_zoo_cfg import Containers
from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, Scripted, make_ensemble, make_pod
from zktui.clients.zookeeper.admin.parsers import ConfigParseError, parse_config
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success
from zktui.core.zookeeper.quorum_verifier import format_voters, is_quorum
from zktui.core.zookeeper.types import VoterView

LINES = "".join(f"server.{n}=zk-{n - 1}:2888:3888\n" for n in (1, 2, 3))


def test_weights_are_read_with_their_groups() -> None:
    config = parse_config(f"{LINES}group.1=1:2:3\nweight.1=10\nweight.2=1\nversion=100000000")
    count = VoterView(config.servers)
    assert format_voters(count) == "1 (weight 10), 2, 3"
    assert is_quorum(count, {1}) and not is_quorum(count, {2, 3})


def test_weights_alone_are_no_groups() -> None:
    config = parse_config(f"{LINES}weight.1=10\n")
    assert not config.is_hierarchical and not is_quorum(VoterView(config.servers), {1})


def test_an_observer_needs_no_group() -> None:
    config = parse_config(f"{LINES}server.4=zk-3:2888:3888:observer\ngroup.1=1:2:3\n")
    assert is_quorum(VoterView(config.servers), {1, 2})


@pytest.mark.parametrize(
    ("groups", "why"),
    [
        ("group.1=1:2", "server 3 is in no group, and others are"),
        ("group.1=1:2:3\ngroup.2=3", "server 3 is in several groups"),
        ("group.1=1:2:3:4", "server 4 is in a group, and no line names it"),
        ("group.1=1:2:3\nweight.1=-1", "-1 is not a number"),
    ],
)
def test_groups_with_which_no_server_starts_are_not_guessed_at(groups: str, why: str) -> None:
    with pytest.raises(ConfigParseError, match=why):
        parse_config(f"{LINES}{groups}\n")


OLD, FRESH = 1.0, 2e9
"""Wall seconds at which a server's znode was written: before its container began, and after."""
HEAVY = f"{LINES}group.1=1:2:3\nweight.1=10\nversion=0"
VIEW = {"current_config": {str(n): {"server_addresses": [f"zk-{n - 1}:2888"]} for n in (1, 2, 3)}}


@pytest.mark.parametrize(
    ("shown", "written", "source", "words"),
    [
        (f"{LINES}version=0", None, "", ""),
        (HEAVY, None, "", ""),
        (HEAVY, HEAVY, "zoo.cfg", "1 (weight 10), 2, 3"),
    ],
)
async def test_who_votes_is_no_count_where_weights_are_in_use(
    scripted: Callable[..., Scripted],
    monkeypatch: pytest.MonkeyPatch,
    shown: str,
    written: str | None,
    source: str,
    words: str,
) -> None:
    """zk-0 led straight from its start: its znode is old, and AdminServer knows no weights."""
    told = {"zk-0": (shown, OLD), "zk-1": (HEAVY, FRESH), "zk-2": (HEAVY, FRESH)}

    def session(_: object, pod: Any, port: int) -> Any:
        text, at = told[pod.name]
        return Mock(
            alive=True,
            id=(int(pod.name[-1]) + 1 << 56, b""),
            call=Mock(return_value=(text.encode(), Mock(mtime=at * 1000))),
        )

    monkeypatch.setattr(voters, "ZooKeeperSession", session)
    closed = scripted(lambda word, sock: b"conf is not executed because it is not in the whitelist.\n")

    def view(_: bytes, sock: socket.socket) -> bytes:
        with sock.makefile("rb") as lines:
            assert all(line.strip() for line in iter(lines.readline, b"\r\n"))
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(VIEW).encode()

    admin = scripted(view)
    dialer = LoopbackDialer(dict.fromkeys(told, closed.address))
    dialer.admin = {"zk-0": admin.address}
    containers = Containers()
    containers.files = {"zk-0": written} if written is not None else {}
    pods = [make_pod(name, started=1000.0) for name in told]
    members = PodMemberClient(dialer, RealClock(), executor=containers)
    try:
        reply = await members.read_config(make_ensemble(), pods)
    finally:
        members.close(2.0)
    assert isinstance(reply, Success) and reply.value.is_hierarchical
    counts = reply.value.voter_views or {}
    assert [format_voters(counts[pod.uid]) for pod in pods] == [words, *["1 (weight 10), 2, 3"] * 2]
    assert counts[pods[0].uid].source == source
    assert source or "AdminServer reports no groups and weights" in counts[pods[0].uid].error
