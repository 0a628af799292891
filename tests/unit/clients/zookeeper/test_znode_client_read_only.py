"""Tests for a member that has no quorum and serves clients in read-only mode."""

import time
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.servers import LocalEnsemble
from tests.unit.znodes.editing import ConfirmingUser
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, ZnodeError, ZnodeErrorReason
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.errors import ChangeRefusedError

SETTINGS = "srvr\nlocalSessionsEnabled=true"
"""Without local sessions, a server that cannot write opens no session, regardless of `readonlymode.enabled`."""


class MinorityEnsemble(LocalEnsemble):
    """An ensemble of which only zk-0 is ever started."""

    def start(self, name: str) -> None:
        if name == "zk-0":
            super().start(name)


def test_read_only_member_serves_reads_and_rejects_writes(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-Dreadonlymode.enabled=true")
    servers = MinorityEnsemble(distribution, tmp_path, 3, SETTINGS)
    hosts = ",".join(f"{host}:{port}" for host, port in servers.addresses.values())
    deadline, client = time.monotonic() + CLUSTER_DEADLINE, None
    try:
        while client is None:
            try:
                client = connect(hosts, ClientCredentials(writable=True))
            except ConnectionLostError:
                assert time.monotonic() < deadline
                time.sleep(0.2)
        assert client.is_read_only
        (value,), _ = client.read(["/zookeeper"])
        assert not isinstance(value, ZnodeError)
        with pytest.raises(ZnodeError) as exc_info:
            client.commit([CreateOp("/b", b"", OPEN_ACL)])
        assert exc_info.value.code is ZnodeErrorReason.READ_ONLY
        with pytest.raises(ChangeRefusedError, match="quorum"):
            execute_edit(build_delete_edit("/b"), client, ConfirmingUser(), WriteAccess(lambda: client, tmp_path))
        assert not client.is_alive
    finally:
        servers.stop()
