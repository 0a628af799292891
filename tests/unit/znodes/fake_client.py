"""A fake znode client that keeps its tree in memory and applies ZooKeeper's rules to each operation."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from zktui.core.interfaces.znodes import (
    ANY_VERSION,
    AclEntry,
    CheckOp,
    ConnectionLostError,
    CreateMode,
    CreateOp,
    DeleteOp,
    OpResult,
    SetDataOp,
    WatchListener,
    ZnodeAcl,
    ZnodeError,
    ZnodeErrorReason,
    ZnodeOp,
    ZnodeValue,
)
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.paths import find_path_error, get_basename, get_parent_path

SESSION_ID = 0x1000_0000_0001
READ_PERMISSION = 1


@dataclass
class StoredZnode:
    data: bytes | None
    acl: tuple[AclEntry, ...]
    stat: Stat


class ReadRecord(NamedTuple):
    """The number of values, the number of child lists and the size of one reply to `read`."""

    values: int
    lists: int
    size: int


class FakeZnodeClient:
    """A znode client over an in-memory tree.

    `before_commit` is called before every transaction, so that a test can act as another client or break the
    connection.
    """

    def __init__(self, ensemble_id: str = "memory") -> None:
        self.ensemble_id = ensemble_id
        self.member_name = "zk-0"
        self.chroot = ""
        self.is_read_only = False
        self.is_alive = True
        self.nodes = {"/": StoredZnode(b"", OPEN_ACL, Stat())}
        self.children: dict[str, set[str]] = {"/": set()}
        self.zxid = 0
        self.requests = 0
        self.replies: list[ReadRecord] = []
        self.commits: list[Sequence[ZnodeOp]] = []
        self.before_commit: Callable[[Sequence[ZnodeOp]], None] = lambda _: None
        self.lose_reply = False
        """Whether the next change is applied and its reply is then lost."""

    def populate(self, **values: bytes | None) -> FakeZnodeClient:
        """Create one znode for each keyword, and any missing parents. `a__b=b"x"` creates /a/b."""
        for path, data in values.items():
            self.put("/" + path.replace("__", "/"), data)
        return self

    def put(
        self,
        path: str,
        data: bytes | None,
        mode: CreateMode = CreateMode.PERSISTENT,
        acl: tuple[AclEntry, ...] = OPEN_ACL,
    ) -> None:
        if get_parent_path(path) not in self.nodes:
            self.put(get_parent_path(path), None)
        self.zxid += 1
        self._create(CreateOp(path, data, acl, mode))

    def reopen(self, *_: object) -> FakeZnodeClient:
        self.is_alive = True
        return self

    def dump(self) -> dict[str, tuple[bytes | None, frozenset[AclEntry]]]:
        return {path: (node.data, frozenset(node.acl)) for path, node in self.nodes.items()}

    def read(
        self, data_paths: Sequence[str], parent_paths: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[ZnodeValue | ZnodeError], list[list[str] | ZnodeError]]:
        self._begin_request()
        nodes = [self._find_readable(path) for path in data_paths]
        parents = [self._find_readable(path) for path in parent_paths]
        size = sum(len(node.data or b"") for node in nodes if isinstance(node, StoredZnode))
        size += sum(len(name) for path in parent_paths for name in self.children.get(path, ()))
        self.replies.append(ReadRecord(len(data_paths), len(parent_paths), size))
        return (
            [node if isinstance(node, ZnodeError) else ZnodeValue(node.data, node.stat) for node in nodes],
            [
                node if isinstance(node, ZnodeError) else list(self.children[path])
                for path, node in zip(parent_paths, parents, strict=True)
            ],
        )

    def get_stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        self._begin_request()
        return [
            self.nodes[path].stat if path in self.nodes else ZnodeError(path, ZnodeErrorReason.NO_NODE)
            for path in paths
        ]

    def get_acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[ZnodeAcl | ZnodeError]:
        self._begin_request()
        nodes = [self.nodes.get(path) for path in paths]
        return [
            ZnodeAcl(node.acl, node.stat) if node else ZnodeError(path, ZnodeErrorReason.NO_NODE)
            for path, node in zip(paths, nodes, strict=True)
        ]

    def sync(self) -> None:
        self._begin_request()

    def commit(self, ops: Sequence[ZnodeOp]) -> list[OpResult]:
        self._begin_request()
        self.before_commit(ops)
        self.commits.append(ops)
        results = self._apply(ops)
        self._maybe_lose_reply()
        return results

    def set_acl(self, path: str, acl: Sequence[AclEntry], version: int) -> Stat:
        self._begin_request()
        node = self._get_node(path)
        if version not in (ANY_VERSION, node.stat.aversion):
            raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
        node.acl = tuple(acl)
        node.stat = node.stat._replace(aversion=node.stat.aversion + 1)
        self._maybe_lose_reply()
        return node.stat

    def watch(self, path: str, listener: WatchListener) -> None:
        raise NotImplementedError

    def who_am_i(self) -> list[tuple[str, str]]:
        return [("ip", "127.0.0.1")]

    def get_acl_ids(self) -> list[tuple[str, str]]:
        return self.who_am_i()

    def get_client_addresses(self) -> dict[str, str]:
        return {f"0x{SESSION_ID:x}": "10.0.0.7:40000"}

    def close(self) -> None:
        self.is_alive = False

    def _begin_request(self) -> None:
        self.requests += 1
        if not self.is_alive:
            raise ConnectionLostError("zk-0: the session is closed")

    def _maybe_lose_reply(self) -> None:
        if self.lose_reply:
            self.is_alive = False
            raise ConnectionLostError("zk-0: the connection was lost", sent=True)

    def _find_readable(self, path: str) -> StoredZnode | ZnodeError:
        node = self.nodes.get(path)
        if node is None:
            return ZnodeError(path, ZnodeErrorReason.NO_NODE)
        is_readable = any(entry.perms & READ_PERMISSION for entry in node.acl)
        return node if is_readable else ZnodeError(path, ZnodeErrorReason.NO_AUTH)

    def _get_node(self, path: str) -> StoredZnode:
        if path not in self.nodes:
            raise ZnodeError(path, ZnodeErrorReason.NO_NODE)
        return self.nodes[path]

    def _apply(self, ops: Sequence[ZnodeOp]) -> list[OpResult]:
        saved = (
            {path: replace(node) for path, node in self.nodes.items()},
            {k: set(v) for k, v in self.children.items()},
        )
        self.zxid += 1
        try:
            return [self._apply_op(op) for op in ops]
        except ZnodeError:
            self.nodes, self.children = saved
            raise

    def _apply_op(self, op: ZnodeOp) -> OpResult:
        if isinstance(op, CreateOp):
            return self._create(op)
        node = self._get_node(op.path)
        if op.version not in (ANY_VERSION, node.stat.version):
            raise ZnodeError(op.path, ZnodeErrorReason.BAD_VERSION)
        if isinstance(op, SetDataOp):
            node.data = op.data
            stat = node.stat._replace(version=node.stat.version + 1, mzxid=self.zxid)
            node.stat = stat._replace(data_length=len(op.data or b""))
            return OpResult(op.path, node.stat)
        if isinstance(op, CheckOp):
            return OpResult(op.path, None)
        assert isinstance(op, DeleteOp)
        if self.children[op.path]:
            raise ZnodeError(op.path, ZnodeErrorReason.NOT_EMPTY)
        del self.nodes[op.path], self.children[op.path]
        self._update_children(get_parent_path(op.path), get_basename(op.path), present=False)
        return OpResult(op.path, None)

    def _create(self, op: CreateOp) -> OpResult:
        parent, path = self._get_node(get_parent_path(op.path)), op.path
        if op.mode.is_sequential:
            path = f"{path}{(parent.stat.cversion + parent.stat.num_children) // 2:010}"
        if find_path_error(path):
            raise ZnodeError(path, ZnodeErrorReason.BAD_ARGUMENTS)
        if path in self.nodes:
            raise ZnodeError(path, ZnodeErrorReason.NODE_EXISTS)
        owner = SESSION_ID if op.mode.is_ephemeral else 0
        stat = Stat(self.zxid, self.zxid, ephemeral_owner=owner, data_length=len(op.data or b""), pzxid=self.zxid)
        self.nodes[path], self.children[path] = StoredZnode(op.data, op.acl, stat), set()
        self._update_children(get_parent_path(path), get_basename(path), present=True)
        return OpResult(path, stat)

    def _update_children(self, path: str, name: str, *, present: bool) -> None:
        (self.children[path].add if present else self.children[path].remove)(name)
        node = self.nodes[path]
        node.stat = node.stat._replace(
            num_children=len(self.children[path]), cversion=node.stat.cversion + 1, pzxid=self.zxid
        )
