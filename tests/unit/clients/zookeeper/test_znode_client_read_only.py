"""A member without a quorum, whose server lets clients read all the same."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.servers import ZooKeepers
from tests.unit.znodes.editing import AgreeingUser
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, ZnodeError, ZnodeErrorReason
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.errors import ChangeRefusedError

SETTINGS = "srvr\nlocalSessionsEnabled=true"
"""Without local sessions a server that can't write opens none, whatever `readonlymode.enabled` says."""


class Lone(ZooKeepers):
    """One of three: the others never come."""

    def start(self, name: str) -> None:
        if name == "zk-0":
            super().start(name)


def test_it_is_read_and_not_changed(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-Dreadonlymode.enabled=true")
    servers = Lone(distribution, tmp_path, 3, SETTINGS)
    hosts = ",".join(f"{host}:{port}" for host, port in servers.addresses.values())
    deadline, link = time.monotonic() + CLUSTER_DEADLINE, None
    try:
        while link is None:
            try:
                link = connect(hosts, ClientCredentials(writable=True))
            except ConnectionLostError:
                assert time.monotonic() < deadline
                time.sleep(0.2)
        assert link.is_read_only
        (value,), _ = link.read(["/zookeeper"])
        assert not isinstance(value, ZnodeError)
        with pytest.raises(ZnodeError) as refused:
            link.commit([CreateOp("/b", b"", OPEN_ACL)])
        assert refused.value.code is ZnodeErrorReason.READ_ONLY
        with pytest.raises(ChangeRefusedError, match="has no quorum and is read-only"):
            execute_edit(build_delete_edit("/b"), link, AgreeingUser(), WriteAccess(lambda: link, tmp_path))
        assert not link.is_alive
    finally:
        servers.stop()
