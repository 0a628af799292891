"""Tests for the znode client against real servers: batched reads, transactions and the choice of a server."""

import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, ScriptedServer, make_ensemble, make_pod
from tests.waiting import block_until
from zktui.clients.zookeeper.znode_connect import InvalidAddressError, PodConnector, connect, parse_connect_string
from zktui.core.interfaces import DialError
from zktui.core.interfaces.znodes import (
    AclEntry,
    CheckOp,
    ClientCredentials,
    ConnectionLostError,
    CreateMode,
    CreateOp,
    DeleteOp,
    Login,
    SetDataOp,
    WatchEventType,
    ZnodeClient,
    ZnodeError,
    ZnodeErrorReason,
    ZnodeValue,
)
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN_ACL


@pytest.fixture
def client(connect_string: str) -> Iterator[ZnodeClient]:
    client = connect(f"{connect_string}/links", ClientCredentials(Login("digest", "alice", "pass:word"), writable=True))
    yield client
    client.close()


@pytest.mark.smoke
def test_many_znodes_are_read_in_one_request(client: ZnodeClient) -> None:
    client.commit([CreateOp("/a", None, OPEN_ACL), *(CreateOp(f"/a/{n}", bytes([n]), OPEN_ACL) for n in range(50))])
    values, children = client.read(["/a", *(f"/a/{n}" for n in range(50)), "/b"], ["/a", "/b"])
    assert isinstance(values[0], ZnodeValue)
    assert (values[0].data, values[0].stat.num_children) == (None, 50)
    assert [value.data for value in values[1:51] if isinstance(value, ZnodeValue)] == [bytes([n]) for n in range(50)]
    assert isinstance(values[51], ZnodeError) and values[51].code is ZnodeErrorReason.NO_NODE
    assert isinstance(children[0], list) and sorted(children[0], key=int) == [str(n) for n in range(50)]
    assert isinstance(children[1], ZnodeError)
    stats = client.get_stats([f"/a/{n}" for n in range(60)])
    assert [isinstance(stat, Stat) for stat in stats] == [True] * 50 + [False] * 10
    acls = client.get_acls(["/a", "/b"])
    assert getattr(acls[0], "entries", None) == OPEN_ACL
    assert isinstance(acls[1], ZnodeError)


@pytest.mark.smoke
def test_commit_is_atomic(client: ZnodeClient) -> None:
    client.commit([CreateOp("/t", b"1", OPEN_ACL)])
    with pytest.raises(ZnodeError, match=r"^/t: ") as exc_info:
        client.commit([CreateOp("/t/new", b"", OPEN_ACL), SetDataOp("/t", b"2", 5)])
    assert exc_info.value.code is ZnodeErrorReason.BAD_VERSION
    first, second, third = client.commit(
        [SetDataOp("/t", b"2", 0), CheckOp("/t", 1), CreateOp("/t/s-", b"", OPEN_ACL, CreateMode.SEQUENTIAL)]
    )
    assert first.stat is not None and first.stat.version == 1
    assert (second.stat, third.path) == (None, "/t/s-0000000000")
    with pytest.raises(ZnodeError) as exc_info:
        client.commit([DeleteOp("/t", 1)])
    assert exc_info.value.code is ZnodeErrorReason.NOT_EMPTY
    (ephemeral,) = client.commit([CreateOp("/t/e", b"", OPEN_ACL, CreateMode.EPHEMERAL)])
    assert ephemeral.stat is not None and ephemeral.stat.ephemeral_owner == client._session.current.id[0]


@pytest.mark.smoke
def test_auth_acl_grants_access_only_to_logged_in_user(connect_string: str, client: ZnodeClient) -> None:
    client.commit([CreateOp("/mine", b"secret", OPEN_ACL)])
    assert client.set_acl("/mine", [AclEntry(31, "auth", "")], 0).aversion == 1
    with pytest.raises(ZnodeError) as exc_info:
        client.set_acl("/mine", OPEN_ACL, 0)
    assert exc_info.value.code is ZnodeErrorReason.BAD_VERSION
    anonymous = connect(f"{connect_string}/links", ClientCredentials())
    assert not hasattr(anonymous, "commit") and not hasattr(anonymous, "set_acl")
    (value,), _ = anonymous.read(["/mine"])
    assert isinstance(value, ZnodeError) and value.code is ZnodeErrorReason.NO_AUTH
    anonymous.close()
    (value,), _ = client.read(["/mine"])
    assert isinstance(value, ZnodeValue)


@pytest.mark.smoke
def test_recursive_watch_reports_changes_and_session_loss(connect_string: str, client: ZnodeClient) -> None:
    client.commit([CreateOp("/w", b"", OPEN_ACL)])
    events: list[tuple[WatchEventType, str]] = []
    watcher = connect(f"{connect_string}/links/w", ClientCredentials())
    watcher.watch("/", lambda event_type, path: events.append((event_type, path)))
    client.commit([CreateOp("/w/a", b"", OPEN_ACL)])
    client.commit([SetDataOp("/w/a", b"1", 0)])
    client.commit([DeleteOp("/w/a", 1)])
    expected = [(WatchEventType.CREATED, "/a"), (WatchEventType.CHANGED, "/a"), (WatchEventType.DELETED, "/a")]
    block_until(lambda: events == expected, events)
    watcher.close()
    block_until(lambda: events[3:4] == [(WatchEventType.SESSION_LOST, "/")], events)
    with pytest.raises(ConnectionLostError):
        watcher.read(["/"])


def test_connector_tries_next_pod_when_one_is_down(local_ensemble: LocalEnsemble, connect_string: str) -> None:
    dialer = LoopbackDialer(local_ensemble.addresses)
    dialer.errors["zk-0"] = DialError(111, "connection refused")
    connector = PodConnector(dialer, dialer, "https://here")
    client = connector.open(make_ensemble(), [make_pod("zk-0"), make_pod("zk-1")])
    assert (client.member_name, client.ensemble_id, client.is_read_only) == (
        "zk-1",
        "default/zk at https://here",
        False,
    )
    client.close()
    with pytest.raises(ConnectionLostError, match=r"\(zk-0: connection refused\)"):
        connector.open(make_ensemble(), [make_pod("zk-0")])


class LegacyServerProxy:
    """A proxy that acts like a server before 3.6, which closes the connection on a multiRead request."""

    def __init__(self, upstream: tuple[str, int]) -> None:
        self._upstream = upstream
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = "{}:{}".format(*self._listener.getsockname()[:2])
        self.rejections = 0
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                server = socket.create_connection(self._upstream)
                threading.Thread(target=self._forward, args=(client, server, True), daemon=True).start()
                threading.Thread(target=self._forward, args=(server, client, False), daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket, from_client: bool) -> None:
        with suppress(OSError), source, sink:
            while data := source.recv(1 << 20):
                if from_client and data[8:12] == b"\0\0\0\x16":
                    self.rejections += 1
                    break
                sink.sendall(data)
            for sock in (source, sink):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()


def test_reads_fall_back_to_single_requests_without_multi_read(
    local_ensemble: LocalEnsemble, connect_string: str
) -> None:
    proxy = LegacyServerProxy(local_ensemble.addresses["zk-0"])
    client = connect(f"{proxy.address}/links", ClientCredentials(writable=True))
    try:
        results = client.commit(
            [CreateOp("/old", None, OPEN_ACL), *(CreateOp(f"/old/{n}", b"x", OPEN_ACL) for n in range(500))]
        )
        assert [result.stat is not None and result.stat.czxid > 0 for result in results] == [True] * 501
        values, children = client.read([f"/old/{n}" for n in range(501)], ["/old"])
        assert [isinstance(value, ZnodeValue) for value in values] == [True] * 500 + [False]
        assert isinstance(children[0], list) and len(children[0]) == 500
        assert proxy.rejections == 1
    finally:
        client.close()
        proxy.close()


def test_parse_connect_string_accepts_standard_syntax() -> None:
    assert parse_connect_string("a:1,b,[::1]:3/x/y/") == ([("a", 1), ("b", 2181), ("[::1]", 3)], "/x/y")
    for invalid in ("", "a:1,", "a:99999", "http://a"):
        with pytest.raises(InvalidAddressError):
            parse_connect_string(invalid)


def test_connect_to_non_zookeeper_server_fails() -> None:
    server = ScriptedServer(lambda _word, _sock: None)
    try:
        with pytest.raises(ConnectionLostError, match="no member"):
            connect("{}:{}".format(*server.address), ClientCredentials())
    finally:
        server.close()


def test_threads_sharing_client_get_their_own_replies(client):
    client.commit([CreateOp(f"/shared-{size}", b"x" * size, OPEN_ACL) for size in (1, 2, 3)])

    def read_sizes(size):
        return {stat.data_length for _ in range(30) for stat in client.get_stats([f"/shared-{size}"] * size)}

    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(read_sizes, (1, 2, 3))) == [{1}, {2}, {3}]
