"""A Link to a tree that is kept in memory, and judges as ZooKeeper does."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from zktui.core.interfaces.znodes import (
    ANY,
    Acl,
    Acls,
    Change,
    Check,
    Create,
    Delete,
    Done,
    LinkLost,
    Listener,
    Mode,
    Value,
    Why,
    Write,
    ZnodeError,
)
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN
from zktui.znodes.paths import name_of, parent_of, problem

SESSION = 0x1000_0000_0001
READ = 1


@dataclass
class Node:
    data: bytes | None
    acl: tuple[Acl, ...]
    stat: Stat


class Reply(NamedTuple):
    """One reply to `read`."""

    values: int
    lists: int
    size: int


class Memory:
    """`before` is called ahead of every transaction: another client may come between, or the connection break."""

    def __init__(self, place: str = "memory") -> None:
        self.place = place
        self.through = "zk-0"
        self.chroot = ""
        self.read_only = False
        self.session = SESSION
        self.alive = True
        self.nodes = {"/": Node(b"", OPEN, Stat())}
        self.below: dict[str, set[str]] = {"/": set()}
        self.zxid = 0
        self.requests = 0
        self.replies: list[Reply] = []
        self.commits: list[Sequence[Change]] = []
        self.before: Callable[[Sequence[Change]], None] = lambda _: None
        self.lose_answer = False
        """The next change is made, and its answer is lost."""

    def make(self, **values: bytes | None) -> Memory:
        """`a__b=b"x"` is /a/b; parents come by themselves."""
        for path, data in values.items():
            self.put("/" + path.replace("__", "/"), data)
        return self

    def put(self, path: str, data: bytes | None, mode: Mode = Mode.PERSISTENT, acl: tuple[Acl, ...] = OPEN) -> None:
        if parent_of(path) not in self.nodes:
            self.put(parent_of(path), None)
        self.zxid += 1
        self._create(Create(path, data, acl, mode))

    def reopen(self, *_: object) -> Memory:
        self.alive = True
        return self

    def tree(self) -> dict[str, tuple[bytes | None, frozenset[Acl]]]:
        return {path: (node.data, frozenset(node.acl)) for path, node in self.nodes.items()}

    def read(
        self, values: Sequence[str], lists: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[Value | ZnodeError], list[list[str] | ZnodeError]]:
        self._ask()
        found = [self._readable(path) for path in values]
        names = [self._readable(path) for path in lists]
        size = sum(len(node.data or b"") for node in found if isinstance(node, Node))
        size += sum(len(name) for path in lists for name in self.below.get(path, ()))
        self.replies.append(Reply(len(values), len(lists), size))
        return (
            [one if isinstance(one, ZnodeError) else Value(one.data, one.stat) for one in found],
            [
                one if isinstance(one, ZnodeError) else list(self.below[path])
                for path, one in zip(lists, names, strict=True)
            ],
        )

    def stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        self._ask()
        return [self.nodes[path].stat if path in self.nodes else ZnodeError(path, Why.GONE) for path in paths]

    def acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Acls | ZnodeError]:
        self._ask()
        nodes = [self.nodes.get(path) for path in paths]
        return [
            Acls(node.acl, node.stat) if node else ZnodeError(path, Why.GONE)
            for path, node in zip(paths, nodes, strict=True)
        ]

    def sync(self, path: str = "/") -> None:
        self._ask()

    def commit(self, changes: Sequence[Change]) -> list[Done]:
        self._ask()
        self.before(changes)
        self.commits.append(changes)
        done = self._apply(changes)
        self._answered()
        return done

    def set_acl(self, path: str, acl: Sequence[Acl], version: int) -> Stat:
        self._ask()
        node = self._there(path)
        if version not in (ANY, node.stat.aversion):
            raise ZnodeError(path, Why.CHANGED)
        node.acl = tuple(acl)
        node.stat = node.stat._replace(aversion=node.stat.aversion + 1)
        self._answered()
        return node.stat

    def watch(self, path: str, listener: Listener) -> None:
        raise NotImplementedError

    def who(self) -> list[tuple[str, str]]:
        return [("ip", "127.0.0.1")]

    def acl_ids(self) -> list[tuple[str, str]]:
        return self.who()

    def clients(self) -> dict[str, str]:
        return {f"0x{SESSION:x}": "10.0.0.7:40000"}

    def close(self) -> None:
        self.alive = False

    def _ask(self) -> None:
        self.requests += 1
        if not self.alive:
            raise LinkLost("zk-0: the session is closed")

    def _answered(self) -> None:
        if self.lose_answer:
            self.alive = False
            raise LinkLost("zk-0: the connection was lost", sent=True)

    def _readable(self, path: str) -> Node | ZnodeError:
        node = self.nodes.get(path)
        if node is None:
            return ZnodeError(path, Why.GONE)
        return node if any(entry.perms & READ for entry in node.acl) else ZnodeError(path, Why.DENIED)

    def _there(self, path: str) -> Node:
        if path not in self.nodes:
            raise ZnodeError(path, Why.GONE)
        return self.nodes[path]

    def _apply(self, changes: Sequence[Change]) -> list[Done]:
        kept = {path: replace(node) for path, node in self.nodes.items()}, {k: set(v) for k, v in self.below.items()}
        self.zxid += 1
        try:
            return [self._one(change) for change in changes]
        except ZnodeError:
            self.nodes, self.below = kept
            raise

    def _one(self, change: Change) -> Done:
        if isinstance(change, Create):
            return self._create(change)
        node = self._there(change.path)
        if change.version not in (ANY, node.stat.version):
            raise ZnodeError(change.path, Why.CHANGED)
        if isinstance(change, Write):
            node.data = change.data
            stat = node.stat._replace(version=node.stat.version + 1, mzxid=self.zxid)
            node.stat = stat._replace(data_length=len(change.data or b""))
            return Done(change.path, node.stat)
        if isinstance(change, Check):
            return Done(change.path, None)
        assert isinstance(change, Delete)
        if self.below[change.path]:
            raise ZnodeError(change.path, Why.CHILDREN)
        del self.nodes[change.path], self.below[change.path]
        self._children(parent_of(change.path), name_of(change.path), there=False)
        return Done(change.path, None)

    def _create(self, change: Create) -> Done:
        above, path = self._there(parent_of(change.path)), change.path
        if change.mode.is_sequential:
            path = f"{path}{(above.stat.cversion + above.stat.children) // 2:010}"
        if problem(path):
            raise ZnodeError(path, Why.ARGUMENTS)
        if path in self.nodes:
            raise ZnodeError(path, Why.EXISTS)
        owner = SESSION if change.mode.is_ephemeral else 0
        stat = Stat(self.zxid, self.zxid, ephemeral_owner=owner, data_length=len(change.data or b""), pzxid=self.zxid)
        self.nodes[path], self.below[path] = Node(change.data, change.acl, stat), set()
        self._children(parent_of(path), name_of(path), there=True)
        return Done(path, stat)

    def _children(self, path: str, name: str, *, there: bool) -> None:
        (self.below[path].add if there else self.below[path].remove)(name)
        node = self.nodes[path]
        node.stat = node.stat._replace(children=len(self.below[path]), cversion=node.stat.cversion + 1, pzxid=self.zxid)
