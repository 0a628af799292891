"""Tests for the znode browser's reads: failover between members, and timeouts that grow with the reply."""

from unittest.mock import Mock

import pytest

from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.core.interfaces.znodes import ConnectionLostError
from zktui.znodes.browser_session import READ_TIMEOUT, FailoverSession


async def test_timeouts_grow_with_reply_size():
    client = FakeZnodeClient().populate(a=b"x" * 500_000)
    client.nodes["/"].stat = client.nodes["/"].stat._replace(num_children=1_000_000)
    client.read = Mock(wraps=client.read)
    session = FailoverSession(client.reopen)
    await session.get("/a")
    await session.get_children("/")
    await session.close()
    assert [call.kwargs["timeout"] - READ_TIMEOUT for call in client.read.call_args_list] == pytest.approx([2, 20])


async def test_read_gives_up_when_member_fails_second_time():
    avoided = []

    def open_dead_client(failed):
        avoided.append(set(failed))
        client = FakeZnodeClient()
        client.member_name, client.is_alive = "zk-1" if "zk-0" in failed and "zk-1" not in failed else "zk-0", False
        return client

    session = FailoverSession(open_dead_client)
    with pytest.raises(ConnectionLostError):
        await session.stat("/")
    await session.close()
    assert avoided == [set(), {"zk-0"}, {"zk-0", "zk-1"}]
