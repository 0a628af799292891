"""Lists that are asked for again and again, as by a run: listed once, then watched.

No server is asked for them several times a second so. API servers up to 1.30 even read every pod of the cluster for a
list of one node's; for a watch of them none does.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import aclosing
from typing import NamedTuple, cast

from zktui.core.deltas import Batch, Delta, Remove, Reset, SourceFailure, Upsert, WatchedObject
from zktui.core.interfaces import Clock, DeltaSource
from zktui.core.kube.objects import Node, Pod
from zktui.util.concurrency import spawn_task

IDLE = 60.0
"""Seconds after which a list that nobody asks for is not watched any more."""
MOST = 32
"""Lists watched at once: each takes a connection and a thread."""
YOUNG = 2.0
"""Seconds for which a list can begin a watch. After that, the watch might have much to catch up on."""
LAG = 0.3
"""Seconds for a watch to tell what has been read beside it."""


class Listed(NamedTuple):
    items: tuple[WatchedObject, ...]
    version: str
    at: float


class KeptLists:
    """One event loop at a time. Watches end with it, or by `close`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._asked = set[str]()
        self._listed: dict[str, Listed] = {}
        self._kept: dict[str, tuple[KeptList, asyncio.Task[None]]] = {}
        self._shared: dict[str, KeptList] = {}

    def share(self, path: str, source: DeltaSource) -> DeltaSource:
        """The same source. While it is open, `shared` has what it delivers."""
        return _Shared(source, path, self._shared, self._clock)

    def shared(self, path: str) -> KeptList | None:
        return self._shared.get(path)

    def note(self, path: str, listed: Listed) -> None:
        """A watch that begins soon continues from this list."""
        now = self._clock.now()
        self._listed = {known: each for known, each in self._listed.items() if now - each.at <= YOUNG}
        self._listed[path] = listed

    def watch(self, path: str, source: Callable[[str], DeltaSource]) -> KeptList | None:
        """None at the first time: who asks only once gets a list. `source` takes the version to begin at, or ""."""
        if path not in self._kept:
            listed = self._listed.pop(path, None)
            if listed is not None and self._clock.now() - listed.at > YOUNG:
                listed = None
            if (listed is None and path not in self._asked) or len(self._kept) >= MOST:
                self._asked.add(path)
                return None
            kept = KeptList(self._clock, listed)
            task = spawn_task(kept.follow(source(listed.version if listed else "")), "a list that is watched")
            task.add_done_callback(lambda _: self._kept.pop(path, None))
            self._kept[path] = kept, task
        return self._kept[path][0]

    def close(self) -> None:
        for _, task in self._kept.values():
            task.cancel()


class _Shared:
    def __init__(self, source: DeltaSource, path: str, shared: dict[str, KeptList], clock: Clock) -> None:
        self.kinds = source.kinds
        self._source = source
        self._path = path
        self._shared = shared
        self._clock = clock

    async def open(self) -> AsyncGenerator[Batch]:
        kept = self._shared[self._path] = KeptList(self._clock)
        try:
            async with aclosing(kept.batches(self._source)) as batches:
                async for batch in batches:
                    yield batch
        finally:
            self._shared.pop(self._path, None)


class KeptList:
    def __init__(self, clock: Clock, listed: Listed | None = None) -> None:
        self._clock = clock
        self._asked = clock.now()
        self._items = {item.uid: item for item in listed.items} if listed else {}
        self._gone = set[str]()
        self._listed = listed.at if listed else 0.0
        self._live = False
        self._spoken = False
        self._changed = asyncio.Condition()

    async def spoken(self) -> None:
        self._asked = self._clock.now()
        async with self._changed:
            await self._changed.wait_for(lambda: self._spoken)

    async def tell(self, read: Callable[[float], Iterable[Pod | Node]]) -> tuple[WatchedObject, ...] | None:
        """At least as new as what has been `read` since it was listed. None where the watch is cut, behind or not
        permitted."""
        async with self._changed:
            try:
                async with asyncio.timeout(LAG):
                    await self._changed.wait_for(lambda: not self._live or all(map(self._knows, read(self._listed))))
            except TimeoutError:
                return None
            return tuple(self._items.values()) if self._live else None

    def _knows(self, item: Pod | Node) -> bool:
        known = self._items.get(item.uid)
        return item.uid in self._gone if known is None else _version(known) >= _version(item)

    async def follow(self, source: DeltaSource) -> None:
        """Until nobody asks any more."""
        async with aclosing(self.batches(source)) as batches:
            async for _ in batches:
                if self._clock.now() - self._asked > IDLE:
                    return

    async def batches(self, source: DeltaSource) -> AsyncGenerator[Batch]:
        """Those of the source, each after it was applied here."""
        try:
            async with aclosing(cast("AsyncGenerator[Batch]", source.open())) as batches:
                async for batch in batches:
                    async with self._changed:
                        for delta in batch:
                            self._apply(delta)
                        self._changed.notify_all()
                    yield batch
        finally:
            async with self._changed:
                self._spoken, self._live = True, False
                self._changed.notify_all()

    def _apply(self, delta: Delta) -> None:
        match delta:
            case Reset(_, items):
                self._listed = delta.seen_at
                self._gone |= self._items.keys() - {item.uid for item in items}
                self._items = {item.uid: item for item in items}
            case Upsert(_, item):
                self._items[item.uid] = item
            case Remove(_, uid):
                if isinstance(self._items.pop(uid, None), (Pod, Node)):
                    self._gone.add(uid)
            case _:
                pass
        self._spoken = True
        self._live = not isinstance(delta, SourceFailure)


def _version(item: WatchedObject) -> int:
    """Kubernetes compares them so, too. Claims and volumes are not read beside their list."""
    version = item.resource_version if isinstance(item, (Pod, Node)) else ""
    return int(version) if version.isdecimal() else 0
