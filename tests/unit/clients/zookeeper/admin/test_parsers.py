"""Tests for sending four-letter words and parsing their replies.

The replies are recorded from ZooKeeper 3.4.14, 3.5.10, 3.6.4 and 3.9.4 (three voters, one observer), or malformed.
"""

import json
import queue
import socket
import time
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.servers import (
    REPLIES_DIR,
    LoopbackDialer,
    ServerFactory,
    load_reply,
    make_pod,
)
from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.cons import parse_cons
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.admin.mntr import has_all_mntr_keys, parse_mntr, parse_monitor
from zktui.clients.zookeeper.admin.parsers import (
    ConfigParseError,
    disabled_reason,
    format_excerpt,
    parse_conf,
    parse_config,
    parse_dump,
    parse_server,
    parse_srvr,
)
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import PodSideError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import MemberDetail, Server, ServerMode, ServerRole

RELEASES = ("3.4.14", "3.5.10", "3.6.4", "3.9.4")


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("mode", [ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.OBSERVER])
def test_parse_srvr_for_each_release_and_role(release: str, mode: ServerMode) -> None:
    status = parse_srvr(load_reply(f"srvr-{release}-{mode}"))
    assert (status.mode, status.version, status.error) == (mode, release, "")
    assert (status.connections, status.outstanding, status.latency) == (1, 0, (0.0, 0.0, 0.0))
    assert status.znodes == (4 if release == "3.4.14" else 5)
    assert status.zxid is not None
    assert status.zxid.epoch == (1 if mode is ServerMode.LEADER else 0)


def test_parse_srvr_of_standalone_server() -> None:
    assert parse_srvr(load_reply("srvr-3.9.4-standalone")).mode is ServerMode.STANDALONE


def test_parse_srvr_with_fractional_latency_and_read_only_mode() -> None:
    text = (
        load_reply("srvr-3.9.4-follower").replace("0/0.0/0", "0/1.2345/67").replace("Mode: follower", "Mode: read-only")
    )
    status = parse_srvr(text)
    assert status.latency == (0.0, 1.2345, 67.0)
    assert status.mode is ServerMode.READ_ONLY
    assert not status.mode.is_serving


def test_server_without_quorum_is_looking() -> None:
    status = parse_srvr("This ZooKeeper instance is not currently serving requests\n")
    assert (status.mode, status.error) == (ServerMode.LOOKING, "")


def test_disabled_srvr_is_unknown_with_server_reason() -> None:
    message = "srvr is not executed because it is not in the whitelist."
    status = parse_srvr(message + "\n")
    assert (status.mode, status.error) == (ServerMode.UNKNOWN, message)
    assert disabled_reason(message)
    assert not disabled_reason(load_reply("srvr-3.9.4-follower"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("HTTP/1.1 400 Bad Request\r\n\r\n", "HTTP/1.1 400 Bad Request"),
        ("\x1b[2Jhello", "\N{REPLACEMENT CHARACTER}[2Jhello"),
        ("Zookeeper version: 4.0.0\nMode: emperor\n", "mode emperor"),
        ("Zxid: 0xzz\nLatency min/avg/max: a/b\nConnections: many", "Zxid: 0xzz"),
    ],
)
def test_unrecognized_srvr_reply_is_unknown_and_quoted(text: str, message: str) -> None:
    status = parse_srvr(text)
    assert status.mode is ServerMode.UNKNOWN
    assert message in status.error
    assert (status.zxid, status.latency, status.connections) == (None, None, None)


@pytest.mark.parametrize("release", ["3.4.14", "3.5.10", "3.6.4", "3.9.4"])
def test_parse_mntr_of_leader_for_each_release(release: str) -> None:
    monitor = parse_mntr(load_reply(f"mntr-{release}-leader"))
    assert monitor is not None
    assert (monitor.mode, monitor.version) == (ServerMode.LEADER, release)
    assert monitor.detail.synced_followers == 2
    assert monitor.detail.data_bytes is not None


def test_parse_mntr_with_floats_and_of_follower() -> None:
    text = load_reply("mntr-3.9.4-leader").replace("zk_synced_followers\t2", "zk_synced_followers\t2.0")
    assert "2.0" in text
    monitor = parse_mntr(text)
    assert monitor is not None
    assert monitor.detail.synced_followers == 2
    follower = parse_mntr(load_reply("mntr-3.9.4-follower"))
    assert follower is not None
    assert replace(follower.detail, metrics=None) == MemberDetail(
        watches=0,
        ephemerals=0,
        data_bytes=218,
        local_sessions=0,
        quorum_size=3,
        znodes=5,
        expired_sessions=0,
    )


def test_parse_mntr_returns_none_when_disabled_or_not_serving() -> None:
    assert parse_mntr("mntr is not executed because it is not in the whitelist.\n") is None
    assert parse_mntr("This ZooKeeper instance is not currently serving requests\n") is None


@pytest.mark.parametrize("release", ["3.5.10", "3.6.4", "3.9.4"])
def test_parse_conf_reads_membership(release: str) -> None:
    conf = parse_conf(load_reply(f"conf-{release}"))
    assert conf is not None
    assert conf.config is not None
    assert (conf.server_id, conf.min_session_timeout, conf.config.version) == (1, 4000, "0")
    assert [server.myid for server in conf.config.voters] == [1, 2, 3]
    assert conf.config.servers[3].role is ServerRole.OBSERVER


@pytest.mark.parametrize(("name", "myid"), [("conf-3.4.14", 1), ("conf-3.9.4-standalone", 0)])
def test_parse_conf_without_membership(name: str, myid: int) -> None:
    conf = parse_conf(load_reply(name))
    assert conf is not None
    assert (conf.server_id, conf.config) == (myid, None)


def test_parse_conf_rejects_truncated_reply() -> None:
    text = load_reply("conf-3.9.4")
    with pytest.raises(ConfigParseError, match="truncated"):
        parse_conf(text[: text.index("server.3")])
    assert parse_conf("conf is not executed because it is not in the whitelist.") is None


def test_parse_config_znode() -> None:
    config = parse_config(load_reply("config-3.9.4"))
    assert len(config.servers) == 4
    assert len(config.voters) == 3
    assert not config.is_hierarchical
    assert parse_config("").servers == ()


@pytest.mark.parametrize(
    ("line", "server"),
    [
        ("zk-0.zk-hs:2888:3888", Server(1, "zk-0.zk-hs")),
        ("zk-0:2888:3888;2181", Server(1, "zk-0", client_port=2181)),
        ("zk-0:2888:3888:observer;0.0.0.0:2182", Server(1, "zk-0", ServerRole.OBSERVER, 2182)),
        ("[fd00::1]:2888:3888:participant;[::]:2181", Server(1, "fd00::1", client_port=2181)),
        (
            "net1:2888:3888|net2:2889:3889:observer;2181",
            Server(1, "net1", ServerRole.OBSERVER, 2181, extra_hosts=("net2",)),
        ),
        ("zk-0:2888", Server(1, "zk-0")),
    ],
)
def test_parse_server_accepts_all_line_formats(line: str, server: Server) -> None:
    assert replace(parse_server(1, line), addresses=()) == server


@pytest.mark.parametrize(
    ("line", "addresses"),
    [
        ("zk-0:2888:3888:participant;2181", [("zk-0", 2888, 3888)]),
        ("[fd00::1]:1:2|net2:3:4", [("fd00::1", 1, 2), ("net2", 3, 4)]),
        ("0.0.0.0:2888:3888", []),
        ("zk-0:2888", []),
    ],
)
def test_server_has_the_addresses_that_its_peers_can_use(line, addresses):
    assert list(parse_server(1, line).addresses) == addresses


@pytest.mark.parametrize("line", ["", "zk-0", "fd00::1:2888:3888", "zk-0:2888:3888:king", "zk-0:x:y", "a:1:2|b"])
def test_parse_config_rejects_malformed_server_line(line: str) -> None:
    with pytest.raises(ConfigParseError, match=r"server\.7"):
        parse_config(f"server.1=zk-0:2888:3888\nserver.7={line}\nversion=0")


def test_parse_config_reads_groups_and_weights() -> None:
    text = (
        "".join(f"server.{n}=zk-{n}:2888:3888\n" for n in (1, 2, 3)) + "group.1=1:2\ngroup.2=3\nweight.2=0\nversion=1f"
    )
    config = parse_config(text)
    assert [(s.group, s.weight) for s in config.servers] == [(1, 1), (1, 0), (2, 1)]
    assert config.is_hierarchical
    assert config.version == "1f"
    with pytest.raises(ConfigParseError):
        parse_config("server.x=zk-0:2888:3888")
    with pytest.raises(ConfigParseError):
        parse_config("weight.1=heavy")


def test_format_excerpt_returns_one_short_printable_line() -> None:
    assert format_excerpt("a\n\tb \x1b]0;x\x07") == "a b \N{REPLACEMENT CHARACTER}]0;x\N{REPLACEMENT CHARACTER}"
    assert format_excerpt("x" * 100) == "x" * 79 + "…"


def test_reply_longer_than_one_read_is_complete(make_server: ServerFactory) -> None:
    text = load_reply("mntr-3.9.4-leader")
    assert len(text) > 8192

    def send_in_chunks(word: bytes, sock: socket.socket) -> bytes | None:
        for start in range(0, len(text), 700):
            sock.sendall(text[start : start + 700].encode())
        return None

    server = make_server(send_in_chunks)
    dialer = LoopbackDialer({"zk-0": server.address})
    assert send_word(dialer, make_pod("zk-0").key, 2181, "mntr", 5) == text
    assert server.received == [b"mntr"]


@pytest.mark.parametrize(
    "reply",
    [
        *(path.read_text() for path in sorted(REPLIES_DIR.glob("srvr-*.txt"))),
        "This ZooKeeper instance is not currently serving requests\n",
        "srvr is not executed because it is not in the whitelist.\n",
    ],
)
def test_complete_srvr_reply_returns_without_waiting_for_eof(make_server: ServerFactory, reply: str) -> None:
    """Through the kubelet, EOF on a port-forward arrives a second late, by which time the reply is stale."""

    def send_and_hold(word: bytes, sock: socket.socket) -> bytes | None:
        head, tail = reply[: len(reply) // 2], reply[len(reply) // 2 :]
        sock.sendall(head.encode())
        sock.sendall(tail.encode())
        return _hold_open(word, sock)

    dialer = LoopbackDialer({"zk-0": make_server(send_and_hold).address})
    assert send_word(dialer, make_pod("zk-0").key, 2181, "srvr", 5) in (reply, reply[: len(reply) // 2])


@pytest.mark.parametrize(("word", "reply_name"), [("mntr", "mntr-3.9.4-leader.txt"), ("conf", "conf-3.9.4.txt")])
def test_reply_without_terminator_ends_after_quiet_period(
    make_server: ServerFactory, socket_timeouts: list[float], word: str, reply_name: str
) -> None:
    # More digits could follow a non-zero version.
    text = (REPLIES_DIR / reply_name).read_text().replace("version=0", "version=100000000")

    def send_and_hold(word: bytes, sock: socket.socket) -> bytes | None:
        sock.sendall(text.encode())
        return _hold_open(word, sock)

    dialer = LoopbackDialer({"zk-0": make_server(send_and_hold).address})
    assert send_word(dialer, make_pod("zk-0").key, 2181, word, 3600) == text
    assert socket_timeouts[-1] < 10, "the last read waits for the quiet period, not the whole timeout"


def test_conf_reply_ends_at_version_zero(make_server: ServerFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.clients.zookeeper.admin.four_letter._QUIET_PERIOD", 1000.0)
    text = (REPLIES_DIR / "conf-3.9.4.txt").read_text()

    def send_and_hold(word: bytes, sock: socket.socket) -> bytes | None:
        sock.sendall(text.encode())
        return _hold_open(word, sock)

    dialer = LoopbackDialer({"zk-0": make_server(send_and_hold).address})
    assert send_word(dialer, make_pod("zk-0").key, 2181, "conf", 5) == text


@pytest.mark.parametrize("reply_name", ["mntr-3.6.4-leader", "mntr-3.9.4-leader", "mntr-3.9.4-follower"])
def test_mntr_reply_ends_once_all_needed_keys_arrive(make_server: ServerFactory, reply_name: str) -> None:
    """Otherwise every `mntr` request would have to wait for the quiet period."""
    text = load_reply(reply_name)

    def send_and_hold(word: bytes, sock: socket.socket) -> bytes | None:
        for start in range(0, len(text), 300):  # chunks end in the middle of a line
            sock.sendall(text[start : start + 300].encode())
        return _hold_open(word, sock)

    dialer = LoopbackDialer({"zk-0": make_server(send_and_hold).address})
    received = send_word(dialer, make_pod("zk-0").key, 2181, "mntr", 20, has_all_mntr_keys)
    assert text.startswith(received) and received.endswith("\n")
    assert parse_mntr(received) == parse_mntr(text)


@pytest.mark.parametrize("is_complete", [has_all_mntr_keys, None])
def test_server_can_finish_sending_after_client_returns(
    make_server: ServerFactory, is_complete: Callable[[str], bool] | None
) -> None:
    """If the client closed while the server is sending, the server would log a stack trace for every request."""
    text = load_reply("mntr-3.9.4-leader")
    send_errors: queue.Queue[OSError | None] = queue.Queue()

    def keep_sending(word: bytes, sock: socket.socket) -> bytes | None:
        sock.sendall(text.encode())
        time.sleep(0.5)  # by now the client has what it needs
        try:
            for _ in range(8):
                sock.sendall(text.encode())
                time.sleep(0.02)  # the next chunk would detect a reset
        except OSError as error:
            send_errors.put(error)
        else:
            send_errors.put(None)
        return None

    dialer = LoopbackDialer({"zk-0": make_server(keep_sending).address})
    assert parse_mntr(send_word(dialer, make_pod("zk-0").key, 2181, "mntr", 20, is_complete)) == parse_mntr(text)
    assert send_errors.get(timeout=DEADLINE) is None


def test_has_all_mntr_keys_requires_leader_only_keys() -> None:
    lines = load_reply("mntr-3.9.4-leader").splitlines()
    last = next(index for index, line in enumerate(lines) if line.startswith("zk_sum_fsynctime"))
    assert not has_all_mntr_keys("\n".join(lines[:last]))
    assert not has_all_mntr_keys("\n".join(line for line in lines if not line.startswith("zk_synced_followers")))
    assert has_all_mntr_keys("\n".join(lines[: last + 1]))
    assert not has_all_mntr_keys(load_reply("mntr-3.4.14-leader")), "older releases report fewer keys"


def _hold_open(word: bytes, sock: socket.socket) -> bytes | None:
    sock.recv(1)  # until the client gives up
    return None


def _send_partial_reply(word: bytes, sock: socket.socket) -> bytes | None:
    sock.sendall(b"Zookeeper version: 3.9")
    return _hold_open(word, sock)


@pytest.mark.parametrize(("handler", "message"), [(_hold_open, r"0\.2s$"), (_send_partial_reply, "22 bytes")])
def test_stalled_reply_times_out_at_deadline(
    make_server: ServerFactory,
    handler: Callable[[bytes, socket.socket], bytes | None],
    message: str,
    socket_timeouts: list[float],
) -> None:
    dialer = LoopbackDialer({"zk-0": make_server(handler).address})
    started = time.monotonic()
    with pytest.raises(NoReplyError, match=message):
        send_word(dialer, make_pod("zk-0").key, 2181, "srvr", 0.2)
    assert time.monotonic() - started > 0.19
    assert max(socket_timeouts) <= 0.2


def test_trickling_reply_does_not_extend_deadline(make_server: ServerFactory, socket_timeouts: list[float]) -> None:
    def trickle(word: bytes, sock: socket.socket) -> bytes | None:
        while True:
            sock.sendall(b".")  # raises once the connection closes
            time.sleep(0.01)

    dialer = LoopbackDialer({"zk-0": make_server(trickle).address})
    with pytest.raises(NoReplyError, match=r"0\.3s"):
        send_word(dialer, make_pod("zk-0").key, 2181, "srvr", 0.3)
    assert max(socket_timeouts) <= 0.3
    assert socket_timeouts[-1] < socket_timeouts[0], "each read gets only the time that remains"


def test_endless_and_empty_replies_raise_no_reply_error(make_server: ServerFactory) -> None:
    def flood(word: bytes, sock: socket.socket) -> bytes | None:
        while True:
            sock.sendall(b"x" * 65536)

    dialer = LoopbackDialer({"zk-0": make_server(flood).address, "zk-1": make_server(lambda word, sock: None).address})
    with pytest.raises(NoReplyError, match="exceeds the limit"):
        send_word(dialer, make_pod("zk-0").key, 2181, "srvr", 10)
    with pytest.raises(NoReplyError, match="closed"):
        send_word(dialer, make_pod("zk-1").key, 2181, "srvr", 5)


def test_refused_connection_raises_dial_error(make_server: ServerFactory) -> None:
    server = make_server(lambda word, sock: None)
    server.close()
    with pytest.raises(DialError, match="connection refused"):
        send_word(LoopbackDialer({"zk-0": server.address}), make_pod("zk-0").key, 2181, "srvr", 1)


@pytest.mark.parametrize(
    ("forward_error", "message"),
    [
        ("failed to connect to localhost:2181, IPv4: dial tcp4 127.0.0.1:2181: connect: connection refused", "refused"),
        ("the pod's sandbox is\ngone", "the pod's sandbox is gone"),
    ],
)
def test_port_forward_error_on_recv_is_summarized(forward_error: str, message: str) -> None:
    client_sock, server_sock = socket.socketpair()

    class FailingSocket(socket.socket):
        def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
            raise PodSideError(forward_error)

    class StubDialer:
        def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
            return FailingSocket(fileno=client_sock.detach())

    with server_sock, pytest.raises(NoReplyError, match=message) as error:
        send_word(StubDialer(), make_pod("zk-0").key, 2181, "srvr", 1)
    assert "localhost" not in str(error.value)


CONS = """\
 /10.0.0.7:51234[1](queued=0,recved=42,sent=42,sid=0x10000a2f4b30000,lop=PING,est=1700000000000,to=30000,lcxid=0x1)
 /10.0.0.8:40000[1](queued=0,recved=4,sent=4,sid=0x10000A2F4B30001,lop=SESS,est=1700000000000,to=4000)
 /127.0.0.1:37234[0](queued=0,recved=1,sent=0)

"""
DUMP = """\
SessionTracker dump:
Session Sets (1)/(1):
1 expire at Thu Jan 01 00:00:00 UTC 1970:
\t0x10000a2f4b30000
ephemeral nodes dump:
Sessions with Ephemerals (2):
0x10000a2f4b30000:
\t/a
\t/b
0x20000a2f4b30009:
\t/c
Connections dump:
Connections Sets (1)/(1):
1 expire at Thu Jan 01 00:00:00 UTC 1970:
\tip: /10.0.0.7:51234 sessionId: 0x10000a2f4b30000
"""


def test_parse_cons_returns_session_timeouts() -> None:
    timeouts = {hex(client.session): client.timeout for client in parse_cons(CONS) if client.session}
    assert timeouts == {"0x10000a2f4b30000": 30000, "0x10000a2f4b30001": 4000}
    assert parse_cons("cons is not executed because it is not in the whitelist.\n") is None


def test_parse_dump_counts_ephemerals_per_session() -> None:
    assert parse_dump(DUMP) == {"0x10000a2f4b30000": 2, "0x20000a2f4b30009": 1}
    assert parse_dump("") == {}


def test_admin_server_gives_the_size_of_the_tree_and_only_named_addresses():
    assert parse_monitor(b'{"approximate_data_size": 3.0e4}').data_bytes == 30_000
    view = {
        str(n): {"server_addresses": [f"{host}:2888"], "election_addresses": [f"{host}:3888"]}
        for n, host in enumerate(("zk-0.zk-hs", "10.0.0.7", "[fd00::1]"))
    }
    config = adminserver.parse_voting_view(json.dumps({"current_config": view}).encode())
    assert [server.addresses for server in config.servers] == [(("zk-0.zk-hs", 2888, 3888),), (), ()]
