"""Walks a subtree in sorted order, parents first, with few round trips and little memory."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.util.natsort import sort_lexically
from zktui.znodes.acl import is_world_readable
from zktui.znodes.fetch import MAX_BATCH, REPLY_BUDGET, ChildLister, ZnodeState, fetch_acls, fetch_stats, fetch_values
from zktui.znodes.progress import Pace

_FIRST_BATCH = 32
"""Znodes in the first round. Each round doubles it, so that the first results come at once."""
_MAX_READ_AHEAD = 4 * MAX_BATCH
"""Znodes that have been read and wait for earlier ones."""


def walk(
    link: ZnodeClient,
    top: str = "/",
    pace: Pace | None = None,
    *,
    values: bool = False,
    acls: bool = False,
    depth: int | None = None,
    without: Collection[str] = (),
) -> Iterator[ZnodeState]:
    """Yield `top` and its descendants, down to `depth` levels and except for the subtrees in `without`.

    Only stats are read unless `values` or `acls` is set. With either, every unreadable znode is marked as such. The
    order is that of `paths.steps`, and znodes that are deleted during the walk are left out.

    Raises ZnodeError if `top` does not exist, LinkLost, and Stopped.
    """
    pace = pace or Pace()
    for batch in _Walker(link, pace, depth, frozenset(without), acls=acls, probe=acls and not values).run(top):
        size = 0
        for znode in fetch_values(link, batch) if values else batch:
            if znode is None:
                continue
            pace.denied += bool(znode.problem)
            size += len(znode.data or b"")
            if size >= REPLY_BUDGET // 4:
                pace.spend(0, size)
                size = 0
            yield znode
        if size:
            pace.spend(0, size)


@dataclass(slots=True)
class _Siblings:
    """Children whose stats have not been read yet, from `position` on."""

    prefix: str
    names: list[str]
    depth: int
    position: int = 0


@dataclass(slots=True)
class _Parent:
    """A znode whose children have not been listed yet."""

    znode: ZnodeState
    depth: int


@dataclass(slots=True)
class _StatRange:
    """The position of some siblings among the stats of one round."""

    start: int
    end: int
    depth: int


class _Walker:
    """Keeps the remaining work on a stack, next item on top. Each round reads as much of the top as fits."""

    def __init__(
        self, link: ZnodeClient, pace: Pace, depth: int | None, without: frozenset[str], *, acls: bool, probe: bool
    ) -> None:
        """With `probe`, leaves are listed too, which shows whether they are readable without fetching their data."""
        self._link = link
        self._pace = pace
        self._max_depth = depth
        self._without = without
        self._fetch = fetch_acls if acls else fetch_stats
        self._probe = probe
        self._lister = ChildLister(link)
        self._batch_size = _FIRST_BATCH
        self._stack: list[ZnodeState | _Siblings | _Parent] = []

    def run(self, top: str) -> Iterator[list[ZnodeState]]:
        self._pace.check()
        roots = self._fetch(self._link, [top])
        if roots[0] is None:
            raise ZnodeError(top, ZnodeErrorReason.NO_NODE)
        self._push(roots, 0)
        stack = self._stack
        while stack:
            ready: list[ZnodeState] = []
            while stack and isinstance(znode := stack[-1], ZnodeState):
                ready.append(znode)
                stack.pop()
            yield ready
            if stack:
                self._read_round()

    def _read_round(self) -> None:
        taken, paths, parents = self._take()
        znodes = self._fetch(self._link, paths)
        child_lists = list(self._lister.fetch(parents))
        for item in reversed(taken):
            if isinstance(item, _StatRange):
                self._push(znodes[item.start : item.end], item.depth)
            elif isinstance(item, _Parent):
                self._push_children(item, child_lists.pop())
            else:
                self._stack.append(item)
        self._batch_size = min(MAX_BATCH, 2 * self._batch_size)
        self._pace.spend(len(paths), at=paths[-1] if paths else "")

    def _take(self) -> tuple[list[ZnodeState | _Parent | _StatRange], list[str], list[ZnodeState]]:
        """Pop one round of work. Return it, the paths to stat, and the znodes to list."""
        taken: list[ZnodeState | _Parent | _StatRange] = []
        paths: list[str] = []
        parents: list[ZnodeState] = []
        list_size = 0
        stack = self._stack
        while stack and (capacity := self._batch_size - len(paths) - len(parents)) and len(taken) < _MAX_READ_AHEAD:
            item = stack[-1]
            if isinstance(item, _Siblings):
                names = item.names[item.position : item.position + capacity]
                taken.append(_StatRange(len(paths), len(paths) + len(names), item.depth))
                paths += [item.prefix + name for name in names]
                item.position += len(names)
                if item.position < len(item.names):
                    break
            elif isinstance(item, _Parent):
                list_size += self._lister.estimate_size(item.znode)
                if taken and list_size > REPLY_BUDGET:
                    break
                taken.append(item)
                parents.append(item.znode)
            else:
                taken.append(item)
            stack.pop()
        return taken, paths, parents

    def _push(self, znodes: list[ZnodeState | None], depth: int) -> None:
        descend = self._max_depth is None or depth < self._max_depth
        for znode in reversed(znodes):
            if znode is None or znode.path in self._without:
                continue
            must_list = znode.stat.num_children or (self._probe and not is_world_readable(znode.acl or ()))
            self._stack.append(_Parent(znode, depth) if descend and must_list and not znode.problem else znode)

    def _push_children(self, parent: _Parent, names: list[str] | ZnodeError) -> None:
        znode = parent.znode
        if isinstance(names, ZnodeError):
            if names.denied:
                self._stack.append(znode.as_denied())
            elif not names.not_found:
                raise names
            return
        if names:
            self._stack.append(_Siblings(znode.path.rstrip("/") + "/", list(sort_lexically(names)), parent.depth + 1))
        self._stack.append(znode)
