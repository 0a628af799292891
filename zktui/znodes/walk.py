"""Walks a subtree in sorted order, parents first, with few round trips and little memory."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from zktui.core.interfaces.znodes import ZnodeClient, ZnodeError, ZnodeErrorReason
from zktui.util.natsort import sort_lexically
from zktui.znodes.acl import is_world_readable
from zktui.znodes.fetch import (
    MAX_BATCH_SIZE,
    TARGET_REPLY_BYTES,
    ChildLister,
    ZnodeState,
    fetch_acls,
    fetch_stats,
    fetch_values,
)
from zktui.znodes.progress import Progress

_FIRST_BATCH_SIZE = 32
"""The number of znodes in the first round. It is small so that results start at once, and doubles each round."""
_MAX_READ_AHEAD = 4 * MAX_BATCH_SIZE
"""The most znodes that may be read ahead while they wait for earlier ones."""


def walk(
    client: ZnodeClient,
    root: str = "/",
    progress: Progress | None = None,
    *,
    values: bool = False,
    acls: bool = False,
    depth: int | None = None,
    excluded: Collection[str] = (),
) -> Iterator[ZnodeState]:
    """Yield `root` and its descendants, down to `depth` levels and except for the subtrees in `excluded`.

    Only stats are read unless `values` or `acls` is set. With either, every unreadable znode is marked as such. The
    order is that of `paths.split_path`, and znodes that are deleted during the walk are left out.

    Raises `ZnodeError` if `root` does not exist, `ConnectionLostError` or `StoppedError`.
    """
    progress = progress or Progress()
    walker = _Walker(client, progress, depth, frozenset(excluded), acls=acls, probe=acls and not values)
    for batch in walker.run(root):
        znodes = fetch_values(client, batch) if values else batch
        size = 0
        for znode in znodes:
            if znode is None:
                continue
            if znode.read_error:
                progress.denied_count += 1

            size += len(znode.data or b"")
            if size >= TARGET_REPLY_BYTES // 4:
                progress.advance(0, size)
                size = 0
            yield znode
        if size:
            progress.advance(0, size)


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
        self,
        client: ZnodeClient,
        progress: Progress,
        depth: int | None,
        excluded: frozenset[str],
        *,
        acls: bool,
        probe: bool,
    ) -> None:
        """With `probe`, leaves are listed too, which shows whether they are readable without fetching their data."""
        self._client = client
        self._progress = progress
        self._max_depth = depth
        self._excluded = excluded
        self._fetch = fetch_acls if acls else fetch_stats
        self._probe = probe
        self._lister = ChildLister(client)
        self._batch_size = _FIRST_BATCH_SIZE
        self._stack: list[ZnodeState | _Siblings | _Parent] = []

    def run(self, root: str) -> Iterator[list[ZnodeState]]:
        self._progress.raise_if_stopped()
        roots = self._fetch(self._client, [root])
        if roots[0] is None:
            raise ZnodeError(root, ZnodeErrorReason.NO_NODE)
        self._push(roots, depth=0)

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
        taken, paths, parents = self._pop_round()
        znodes = self._fetch(self._client, paths)
        child_lists = list(self._lister.fetch(parents))

        for item in reversed(taken):
            if isinstance(item, _StatRange):
                self._push(znodes[item.start : item.end], item.depth)
            elif isinstance(item, _Parent):
                self._push_children(item, child_lists.pop())
            else:
                self._stack.append(item)

        self._batch_size = min(MAX_BATCH_SIZE, 2 * self._batch_size)
        self._progress.advance(len(paths), last_path=paths[-1] if paths else "")

    def _pop_round(self) -> tuple[list[ZnodeState | _Parent | _StatRange], list[str], list[ZnodeState]]:
        """Pop one round of work. Return it, the paths to stat, and the znodes to list."""
        taken: list[ZnodeState | _Parent | _StatRange] = []
        paths: list[str] = []
        parents: list[ZnodeState] = []
        list_size = 0
        stack = self._stack
        while stack and len(taken) < _MAX_READ_AHEAD:
            capacity = self._batch_size - len(paths) - len(parents)
            if not capacity:
                break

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
                if taken and list_size > TARGET_REPLY_BYTES:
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
            if znode is None or znode.path in self._excluded:
                continue

            must_list = znode.stat.num_children or (self._probe and not is_world_readable(znode.acl or ()))
            if descend and must_list and not znode.read_error:
                self._stack.append(_Parent(znode, depth))
            else:
                self._stack.append(znode)

    def _push_children(self, parent: _Parent, names: list[str] | ZnodeError) -> None:
        znode = parent.znode
        if isinstance(names, ZnodeError):
            if names.denied:
                self._stack.append(znode.as_denied())
            elif not names.not_found:
                raise names
            return
        if names:
            prefix = znode.path.rstrip("/") + "/"
            self._stack.append(_Siblings(prefix, list(sort_lexically(names)), parent.depth + 1))
        self._stack.append(znode)
