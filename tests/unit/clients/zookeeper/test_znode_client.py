"""Links to real servers: many reads at once, changes as transactions, whoever serves."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import LoopbackDialer, Scripted, ZooKeepers, make_ensemble, make_pod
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


@pytest.fixture(scope="module")
def place(zookeepers: ZooKeepers) -> str:
    """Once they serve."""
    text = ",".join(f"{host}:{port}" for host, port in zookeepers.addresses.values())
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while True:
        try:
            link = connect(text, ClientCredentials(writable=True))
        except ConnectionLostError:
            assert time.monotonic() < deadline
            time.sleep(0.2)
            continue
        link.commit([CreateOp("/links", None, OPEN_ACL)])
        link.close()
        return text


@pytest.fixture
def link(place: str) -> Iterator[ZnodeClient]:
    link = connect(f"{place}/links", ClientCredentials(Login("digest", "alice", "pass:word"), writable=True))
    yield link
    link.close()


@pytest.mark.smoke
def test_many_znodes_are_read_in_one_request(link: ZnodeClient) -> None:
    link.commit([CreateOp("/a", None, OPEN_ACL), *(CreateOp(f"/a/{n}", bytes([n]), OPEN_ACL) for n in range(50))])
    values, lists = link.read(["/a", *(f"/a/{n}" for n in range(50)), "/b"], ["/a", "/b"])
    assert isinstance(values[0], ZnodeValue)
    assert (values[0].data, values[0].stat.num_children) == (None, 50)
    assert [each.data for each in values[1:51] if isinstance(each, ZnodeValue)] == [bytes([n]) for n in range(50)]
    assert isinstance(values[51], ZnodeError) and values[51].code is ZnodeErrorReason.NO_NODE
    assert isinstance(lists[0], list) and sorted(lists[0], key=int) == [str(n) for n in range(50)]
    assert isinstance(lists[1], ZnodeError)
    stats = link.get_stats([f"/a/{n}" for n in range(60)])
    assert [isinstance(each, Stat) for each in stats] == [True] * 50 + [False] * 10
    acls = link.get_acls(["/a", "/b"])
    assert getattr(acls[0], "entries", None) == OPEN_ACL
    assert isinstance(acls[1], ZnodeError)


@pytest.mark.smoke
def test_changes_are_made_all_or_none(link: ZnodeClient) -> None:
    link.commit([CreateOp("/t", b"1", OPEN_ACL)])
    with pytest.raises(ZnodeError, match="/t: it was changed in the meantime") as refused:
        link.commit([CreateOp("/t/new", b"", OPEN_ACL), SetDataOp("/t", b"2", 5)])
    assert refused.value.code is ZnodeErrorReason.BAD_VERSION
    first, second, third = link.commit(
        [SetDataOp("/t", b"2", 0), CheckOp("/t", 1), CreateOp("/t/s-", b"", OPEN_ACL, CreateMode.SEQUENTIAL)]
    )
    assert first.stat is not None and first.stat.version == 1
    assert (second.stat, third.path) == (None, "/t/s-0000000000")
    with pytest.raises(ZnodeError, match="it has children"):
        link.commit([DeleteOp("/t", 1)])
    (own,) = link.commit([CreateOp("/t/e", b"", OPEN_ACL, CreateMode.EPHEMERAL)])
    assert own.stat is not None and own.stat.ephemeral_owner == link.session_id


@pytest.mark.smoke
def test_acls_are_those_of_who_is_logged_in(place: str, link: ZnodeClient) -> None:
    link.commit([CreateOp("/mine", b"secret", OPEN_ACL)])
    assert link.set_acl("/mine", [AclEntry(31, "auth", "")], 0).aversion == 1
    with pytest.raises(ZnodeError, match="it was changed in the meantime"):
        link.set_acl("/mine", OPEN_ACL, 0)
    stranger = connect(f"{place}/links", ClientCredentials())
    assert not hasattr(stranger, "commit") and not hasattr(stranger, "set_acl")
    (value,), _ = stranger.read(["/mine"])
    assert isinstance(value, ZnodeError) and value.code is ZnodeErrorReason.NO_AUTH
    stranger.close()
    (value,), _ = link.read(["/mine"])
    assert isinstance(value, ZnodeValue)


@pytest.mark.smoke
def test_a_watch_tells_of_everything_below_and_of_the_end(place: str, link: ZnodeClient) -> None:
    link.commit([CreateOp("/w", b"", OPEN_ACL)])
    told: list[tuple[WatchEventType, str]] = []
    other = connect(f"{place}/links/w", ClientCredentials())
    other.watch("/", lambda what, path: told.append((what, path)))
    link.commit([CreateOp("/w/a", b"", OPEN_ACL)])
    link.commit([SetDataOp("/w/a", b"1", 0)])
    link.commit([DeleteOp("/w/a", 1)])
    wanted = [(WatchEventType.CREATED, "/a"), (WatchEventType.CHANGED, "/a"), (WatchEventType.DELETED, "/a")]
    _until(lambda: told == wanted, told)
    other.close()
    _until(lambda: told[3:4] == [(WatchEventType.SESSION_LOST, "/")], told)
    with pytest.raises(ConnectionLostError):
        other.read(["/"])


def test_the_next_pod_is_asked_where_one_is_down(zookeepers: ZooKeepers, place: str) -> None:
    dialer = LoopbackDialer(zookeepers.addresses)
    dialer.refuse["zk-0"] = DialError(111, "connection refused")
    links = PodConnector(dialer, dialer, "https://here")
    link = links.open(make_ensemble(), [make_pod("zk-0"), make_pod("zk-1")])
    assert (link.member_name, link.ensemble_id, link.is_read_only) == ("zk-1", "default/zk at https://here", False)
    link.close()
    with pytest.raises(ConnectionLostError, match=r"no member serves \(zk-0: connection refused\)"):
        links.open(make_ensemble(), [make_pod("zk-0")])


class Old:
    """In front of a server, as one before 3.6: whoever sends it a multiRead loses the connection."""

    def __init__(self, behind: tuple[str, int]) -> None:
        self._behind = behind
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = "{}:{}".format(*self._listener.getsockname()[:2])
        self.refused = 0
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                server = socket.create_connection(self._behind)
                threading.Thread(target=self._pass_on, args=(client, server, True), daemon=True).start()
                threading.Thread(target=self._pass_on, args=(server, client, False), daemon=True).start()

    def _pass_on(self, one: socket.socket, other: socket.socket, asking: bool) -> None:
        with suppress(OSError), one, other:
            while data := one.recv(1 << 20):
                if asking and data[8:12] == b"\0\0\0\x16":
                    self.refused += 1
                    break
                other.sendall(data)
            for each in (one, other):
                each.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()


def test_a_server_that_knows_no_multi_read_is_asked_one_by_one(zookeepers: ZooKeepers, place: str) -> None:
    old = Old(zookeepers.addresses["zk-0"])
    link = connect(f"{old.address}/links", ClientCredentials(writable=True))
    try:
        done = link.commit(
            [CreateOp("/old", None, OPEN_ACL), *(CreateOp(f"/old/{n}", b"x", OPEN_ACL) for n in range(500))]
        )
        assert [one.stat is not None and one.stat.czxid > 0 for one in done] == [True] * 501
        values, lists = link.read([f"/old/{n}" for n in range(501)], ["/old"])
        assert [isinstance(value, ZnodeValue) for value in values] == [True] * 500 + [False]
        assert isinstance(lists[0], list) and len(lists[0]) == 500
        assert old.refused == 1
    finally:
        link.close()
        old.close()


def test_connect_strings_are_those_of_every_client() -> None:
    assert parse_connect_string("a:1,b,[::1]:3/x/y/") == ([("a", 1), ("b", 2181), ("[::1]", 3)], "/x/y")
    for wrong in ("", "a:1,", "a:99999", "http://a"):
        with pytest.raises(InvalidAddressError):
            parse_connect_string(wrong)


def test_what_is_no_zookeeper_is_said_to_take_no_sessions() -> None:
    server = Scripted(lambda _word, _sock: None)
    try:
        with pytest.raises(ConnectionLostError, match="no member serves"):
            connect("{}:{}".format(*server.address), ClientCredentials())
    finally:
        server.close()


def _until(true: object, shown: object) -> None:
    deadline = time.monotonic() + DEADLINE
    while not true():  # type: ignore[operator]
        assert time.monotonic() < deadline, shown
        time.sleep(0.01)


def test_threads_that_share_a_link_each_get_their_own_answers(link):
    link.commit([CreateOp(f"/shared-{size}", b"x" * size, OPEN_ACL) for size in (1, 2, 3)])

    def sizes(size):
        return {stat.data_length for _ in range(30) for stat in link.get_stats([f"/shared-{size}"] * size)}

    with ThreadPoolExecutor(3) as threads:
        assert list(threads.map(sizes, (1, 2, 3))) == [{1}, {2}, {3}]
