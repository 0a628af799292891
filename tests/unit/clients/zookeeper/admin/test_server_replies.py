"""A server's replies as lines, from a four-letter word or else from the AdminServer."""

import pytest

from tests.tables import for_each
from tests.unit.clients.zookeeper.fake_admin import FakePortDialer, make_admin_handler
from tests.unit.clients.zookeeper.servers import make_pod, reply_with
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.four_letter import MAX_REPLY_BYTES
from zktui.clients.zookeeper.admin.load_reader import LoadReader
from zktui.clients.zookeeper.admin.server_replies import build_reply_query
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply

CONS = " /10.2.0.7:51[1](queued=0,recved=1,sent=1,sid=0x1,lop=PING)\n\n"
CONNECTIONS = {"connections": [{"session_id": 1}], "secure_connections": [{"session_id": -2, "to": 6}], "error": None}


@pytest.fixture
def read(make_server):
    def read(word, text=None, admin=None, clients=0):
        text = text or f"{word} is not executed because it is not in the whitelist.\n"
        dialer = FakePortDialer()
        dialer.addresses["zk-0", 2181] = make_server(reply_with({word.encode(): text})).address
        if admin is not None:
            dialer.addresses["zk-0", 8080] = make_server(make_admin_handler(admin, [])).address
        endpoint = Endpoint(2181, last_client_count=(clients, 0))
        query = build_reply_query(ReplyWord(word))
        return LoadReader(dialer, dialer, RealClock()).read(query, endpoint, make_pod("zk-0").key, 5)

    return read


def test_reply_is_printable_and_has_no_secrets(read):
    reply = read("envi", "Environment:\nssl.keyStore.password=hunter2\nuser.name=\x1b[2J\nzk_a\t1\n")
    assert reply.value == ServerReply(("Environment:", "ssl.keyStore.password=[hidden]", "user.name=␛[2J", "zk_a    1"))


@for_each(
    {
        "mntr": ("mntr", "monitor"),
        "conf": ("conf", "configuration"),
        "envi": ("envi", "environment"),
        "cons": ("cons", "connections"),
    }
)
def test_admin_server_replies_for_a_disabled_word(read, case, expected):
    reply = read(case, admin={expected: {"port": 2181, "trustStorePassword": "hunter2", "a": "b\nc", "error": None}})
    assert reply.value == ServerReply(("port=2181", "trustStorePassword=[hidden]", "a=b␊c"), expected)


@for_each(
    {
        "cons lists every client": (1, (CONS.rstrip(),)),
        "cons lacks the TLS port": (
            2,
            ("connections: session_id=0x1", "secure_connections: session_id=0xfffffffffffffffe to=6"),
        ),
    }
)
def test_each_connection_gets_a_line(read, case, expected):
    assert read("cons", CONS, admin={"connections": CONNECTIONS}, clients=case).value.lines == expected


def test_server_without_either_source_is_a_rejection(read):
    assert isinstance(read("conf"), Rejection)


def test_oversized_reply_is_refused(read):
    assert isinstance(read("cons", "x" * (MAX_REPLY_BYTES + 1)), NoResponse)
