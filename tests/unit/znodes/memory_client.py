"""A Link to a tree that is kept in memory, and judges as ZooKeeper does."""

from __future__ import annotations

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

SESSION = 0x1000_0000_0001
READ = 1


@dataclass
class Node:
    data: bytes | None
    acl: tuple[AclEntry, ...]
    stat: Stat


class Reply(NamedTuple):
    """One reply to `read`."""

    values: int
    lists: int
    size: int


class Memory:
    """`before` is called ahead of every transaction: another client may come between, or the connection break."""

    def __init__(self, place: str = "memory") -> None:
        self.ensemble_id = place
        self.member_name = "zk-0"
        self.chroot = ""
        self.is_read_only = False
        self.session_id = SESSION
        self.is_alive = True
        self.nodes = {"/": Node(b"", OPEN_ACL, Stat())}
        self.below: dict[str, set[str]] = {"/": set()}
        self.zxid = 0
        self.requests = 0
        self.replies: list[Reply] = []
        self.commits: list[Sequence[ZnodeOp]] = []
        self.before: Callable[[Sequence[ZnodeOp]], None] = lambda _: None
        self.lose_answer = False
        """The next change is made, and its answer is lost."""

    def make(self, **values: bytes | None) -> Memory:
        """`a__b=b"x"` is /a/b; parents come by themselves."""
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

    def reopen(self, *_: object) -> Memory:
        self.is_alive = True
        return self

    def tree(self) -> dict[str, tuple[bytes | None, frozenset[AclEntry]]]:
        return {path: (node.data, frozenset(node.acl)) for path, node in self.nodes.items()}

    def read(
        self, data_paths: Sequence[str], parent_paths: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[ZnodeValue | ZnodeError], list[list[str] | ZnodeError]]:
        self._ask()
        found = [self._readable(path) for path in data_paths]
        names = [self._readable(path) for path in parent_paths]
        size = sum(len(node.data or b"") for node in found if isinstance(node, Node))
        size += sum(len(name) for path in parent_paths for name in self.below.get(path, ()))
        self.replies.append(Reply(len(data_paths), len(parent_paths), size))
        return (
            [one if isinstance(one, ZnodeError) else ZnodeValue(one.data, one.stat) for one in found],
            [
                one if isinstance(one, ZnodeError) else list(self.below[path])
                for path, one in zip(parent_paths, names, strict=True)
            ],
        )

    def get_stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        self._ask()
        return [
            self.nodes[path].stat if path in self.nodes else ZnodeError(path, ZnodeErrorReason.NO_NODE)
            for path in paths
        ]

    def get_acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[ZnodeAcl | ZnodeError]:
        self._ask()
        nodes = [self.nodes.get(path) for path in paths]
        return [
            ZnodeAcl(node.acl, node.stat) if node else ZnodeError(path, ZnodeErrorReason.NO_NODE)
            for path, node in zip(paths, nodes, strict=True)
        ]

    def sync(self, path: str = "/") -> None:
        self._ask()

    def commit(self, ops: Sequence[ZnodeOp]) -> list[OpResult]:
        self._ask()
        self.before(ops)
        self.commits.append(ops)
        done = self._apply(ops)
        self._answered()
        return done

    def set_acl(self, path: str, acl: Sequence[AclEntry], version: int) -> Stat:
        self._ask()
        node = self._there(path)
        if version not in (ANY_VERSION, node.stat.aversion):
            raise ZnodeError(path, ZnodeErrorReason.BAD_VERSION)
        node.acl = tuple(acl)
        node.stat = node.stat._replace(aversion=node.stat.aversion + 1)
        self._answered()
        return node.stat

    def watch(self, path: str, listener: WatchListener) -> None:
        raise NotImplementedError

    def who_am_i(self) -> list[tuple[str, str]]:
        return [("ip", "127.0.0.1")]

    def get_acl_ids(self) -> list[tuple[str, str]]:
        return self.who_am_i()

    def get_client_addresses(self) -> dict[str, str]:
        return {f"0x{SESSION:x}": "10.0.0.7:40000"}

    def close(self) -> None:
        self.is_alive = False

    def _ask(self) -> None:
        self.requests += 1
        if not self.is_alive:
            raise ConnectionLostError("zk-0: the session is closed")

    def _answered(self) -> None:
        if self.lose_answer:
            self.is_alive = False
            raise ConnectionLostError("zk-0: the connection was lost", sent=True)

    def _readable(self, path: str) -> Node | ZnodeError:
        node = self.nodes.get(path)
        if node is None:
            return ZnodeError(path, ZnodeErrorReason.NO_NODE)
        return node if any(entry.perms & READ for entry in node.acl) else ZnodeError(path, ZnodeErrorReason.NO_AUTH)

    def _there(self, path: str) -> Node:
        if path not in self.nodes:
            raise ZnodeError(path, ZnodeErrorReason.NO_NODE)
        return self.nodes[path]

    def _apply(self, changes: Sequence[ZnodeOp]) -> list[OpResult]:
        kept = {path: replace(node) for path, node in self.nodes.items()}, {k: set(v) for k, v in self.below.items()}
        self.zxid += 1
        try:
            return [self._one(change) for change in changes]
        except ZnodeError:
            self.nodes, self.below = kept
            raise

    def _one(self, change: ZnodeOp) -> OpResult:
        if isinstance(change, CreateOp):
            return self._create(change)
        node = self._there(change.path)
        if change.version not in (ANY_VERSION, node.stat.version):
            raise ZnodeError(change.path, ZnodeErrorReason.BAD_VERSION)
        if isinstance(change, SetDataOp):
            node.data = change.data
            stat = node.stat._replace(version=node.stat.version + 1, mzxid=self.zxid)
            node.stat = stat._replace(data_length=len(change.data or b""))
            return OpResult(change.path, node.stat)
        if isinstance(change, CheckOp):
            return OpResult(change.path, None)
        assert isinstance(change, DeleteOp)
        if self.below[change.path]:
            raise ZnodeError(change.path, ZnodeErrorReason.NOT_EMPTY)
        del self.nodes[change.path], self.below[change.path]
        self._children(get_parent_path(change.path), get_basename(change.path), there=False)
        return OpResult(change.path, None)

    def _create(self, change: CreateOp) -> OpResult:
        above, path = self._there(get_parent_path(change.path)), change.path
        if change.mode.is_sequential:
            path = f"{path}{(above.stat.cversion + above.stat.num_children) // 2:010}"
        if find_path_error(path):
            raise ZnodeError(path, ZnodeErrorReason.BAD_ARGUMENTS)
        if path in self.nodes:
            raise ZnodeError(path, ZnodeErrorReason.NODE_EXISTS)
        owner = SESSION if change.mode.is_ephemeral else 0
        stat = Stat(self.zxid, self.zxid, ephemeral_owner=owner, data_length=len(change.data or b""), pzxid=self.zxid)
        self.nodes[path], self.below[path] = Node(change.data, change.acl, stat), set()
        self._children(get_parent_path(path), get_basename(path), there=True)
        return OpResult(path, stat)

    def _children(self, path: str, name: str, *, there: bool) -> None:
        (self.below[path].add if there else self.below[path].remove)(name)
        node = self.nodes[path]
        node.stat = node.stat._replace(
            num_children=len(self.below[path]), cversion=node.stat.cversion + 1, pzxid=self.zxid
        )
