"""The browser's reads: failover between members, and timeouts that grow with the reply."""

from unittest.mock import Mock

import pytest

from tests.unit.znodes.memory_client import Memory
from zktui.core.interfaces.znodes import ConnectionLostError
from zktui.znodes.tree_client import READ_TIMEOUT, FailoverSession


async def test_timeouts_grow_with_the_size_of_the_reply():
    memory = Memory().make(a=b"x" * 500_000)
    memory.nodes["/"].stat = memory.nodes["/"].stat._replace(num_children=1_000_000)
    memory.read = Mock(wraps=memory.read)
    tree = FailoverSession(memory.reopen)
    await tree.get("/a")
    await tree.get_children("/")
    await tree.close()
    assert [call.kwargs["timeout"] - READ_TIMEOUT for call in memory.read.call_args_list] == pytest.approx([2, 20])


async def test_a_read_gives_up_when_a_member_fails_for_the_second_time():
    avoided = []

    def open_dead_link(failed):
        avoided.append(set(failed))
        memory = Memory()
        memory.member_name, memory.is_alive = "zk-1" if "zk-0" in failed and "zk-1" not in failed else "zk-0", False
        return memory

    tree = FailoverSession(open_dead_link)
    with pytest.raises(ConnectionLostError):
        await tree.stat("/")
    await tree.close()
    assert avoided == [set(), {"zk-0"}, {"zk-0", "zk-1"}]
