"""Tests for reading groups and weights from each membership source."""

import json
import socket
from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.clients.zookeeper.fake_executor import FakeExecutor
from tests.unit.clients.zookeeper.servers import LoopbackDialer, ServerFactory, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.parsers import ConfigParseError, parse_config
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success
from zktui.core.zookeeper.quorum_verifier import format_voters, is_quorum
from zktui.core.zookeeper.types import VoterView

SERVER_LINES = "".join(f"server.{n}=zk-{n - 1}:2888:3888\n" for n in (1, 2, 3))


def test_weights_apply_with_groups() -> None:
    config = parse_config(f"{SERVER_LINES}group.1=1:2:3\nweight.1=10\nweight.2=1\nversion=100000000")
    view = VoterView(config.servers)
    assert format_voters(view) == "1 (weight 10), 2, 3"
    assert is_quorum(view, {1}) and not is_quorum(view, {2, 3})


def test_weights_without_groups_are_ignored() -> None:
    config = parse_config(f"{SERVER_LINES}weight.1=10\n")
    assert not config.is_hierarchical and not is_quorum(VoterView(config.servers), {1})


def test_observer_needs_no_group() -> None:
    config = parse_config(f"{SERVER_LINES}server.4=zk-3:2888:3888:observer\ngroup.1=1:2:3\n")
    assert is_quorum(VoterView(config.servers), {1, 2})


@pytest.mark.parametrize(
    ("groups", "message"),
    [
        ("group.1=1:2", "server 3 .* any group"),
        ("group.1=1:2:3\ngroup.2=3", "server 3 is in several groups"),
        ("group.1=1:2:3:4", "server 4 .* server line"),
        ("group.1=1:2:3\nweight.1=-1", "-1 is not a number"),
    ],
)
def test_invalid_groups_are_rejected(groups: str, message: str) -> None:
    with pytest.raises(ConfigParseError, match=message):
        parse_config(f"{SERVER_LINES}{groups}\n")


STALE_MTIME, FRESH_MTIME = 1.0, 2e9
"""Modification times of the config znode in wall-clock seconds: before and after the container started."""
WEIGHTED_CONFIG = f"{SERVER_LINES}group.1=1:2:3\nweight.1=10\nversion=0"
VOTING_VIEW = {"current_config": {str(n): {"server_addresses": [f"zk-{n - 1}:2888"]} for n in (1, 2, 3)}}


@pytest.mark.parametrize(
    ("znode_text", "zoo_cfg", "source", "expected_voters"),
    [
        (f"{SERVER_LINES}version=0", None, "", ""),
        (WEIGHTED_CONFIG, None, "", ""),
        (WEIGHTED_CONFIG, WEIGHTED_CONFIG, "zoo.cfg", "1 (weight 10), 2, 3"),
    ],
)
async def test_adminserver_voting_view_is_not_used_for_weighted_ensemble(
    make_server: ServerFactory,
    monkeypatch: pytest.MonkeyPatch,
    znode_text: str,
    zoo_cfg: str | None,
    source: str,
    expected_voters: str,
) -> None:
    """zk-0 has led since it started, so its config znode is stale, and AdminServer reports no weights."""
    znodes = {
        "zk-0": (znode_text, STALE_MTIME),
        "zk-1": (WEIGHTED_CONFIG, FRESH_MTIME),
        "zk-2": (WEIGHTED_CONFIG, FRESH_MTIME),
    }

    def make_session(_: object, pod: Any, port: int) -> Any:
        text, mtime = znodes[pod.name]
        return Mock(
            is_alive=True,
            id=(int(pod.name[-1]) + 1 << 56, b""),
            call=Mock(return_value=(text.encode(), Mock(mtime=mtime * 1000))),
        )

    monkeypatch.setattr(voters, "ZooKeeperSession", make_session)
    conf_disabled_server = make_server(lambda word, sock: b"conf is not executed because it is not in the whitelist.\n")

    def serve_voting_view(_: bytes, sock: socket.socket) -> bytes:
        with sock.makefile("rb") as lines:
            assert all(line.strip() for line in iter(lines.readline, b"\r\n"))
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(VOTING_VIEW).encode()

    admin_server = make_server(serve_voting_view)
    dialer = LoopbackDialer(dict.fromkeys(znodes, conf_disabled_server.address))
    dialer.admin_addresses = {"zk-0": admin_server.address}
    executor = FakeExecutor()
    executor.files = {"zk-0": zoo_cfg} if zoo_cfg is not None else {}
    pods = [make_pod(name, started=1000.0) for name in znodes]
    members = PodMemberClient(dialer, RealClock(), executor=executor)
    try:
        reply = await members.read_config(make_ensemble(), pods)
    finally:
        members.close(2.0)
    assert isinstance(reply, Success) and reply.value.is_hierarchical
    views = reply.value.voter_views or {}
    assert [format_voters(views[pod.uid]) for pod in pods] == [expected_voters, *["1 (weight 10), 2, 3"] * 2]
    assert views[pods[0].uid].source == source
    assert source or "weights" in views[pods[0].uid].error
