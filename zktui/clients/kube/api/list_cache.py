"""A cache for lists that are requested repeatedly, as during a run. Each is listed once and then watched.

This spares the API server several list requests per second. Up to Kubernetes 1.30, listing one node's pods even reads
every pod in the cluster. Watching them does not.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import aclosing
from typing import NamedTuple, cast

from zktui.core.interfaces import Clock, DeltaSource
from zktui.core.interfaces.deltas import Batch, Delta, Remove, Reset, SourceFailure, Upsert, WatchedObject
from zktui.core.kube.objects import Node, Pod
from zktui.util.concurrency import spawn_task

IDLE_TIMEOUT = 60.0
"""Seconds without a request after which a list is no longer watched."""
MAX_WATCHES = 32
"""The most lists that are watched at once. Each watch takes a connection and a thread."""
MAX_LIST_AGE = 2.0
"""Seconds for which a list can seed a watch. A watch from an older list might have a long backlog."""
CATCH_UP_TIMEOUT = 0.3
"""Seconds that a watch gets to catch up with objects that were read directly."""


class ListResult(NamedTuple):
    items: tuple[WatchedObject, ...]
    version: str
    at: float


class ListCache:
    """The watched lists, keyed by path.

    Use it from one event loop at a time. Watches end with the loop or on `close`.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._requested = set[str]()
        self._recent_lists: dict[str, ListResult] = {}
        self._watches: dict[str, tuple[WatchedList, asyncio.Task[None]]] = {}
        self._shared: dict[str, WatchedList] = {}

    def share(self, path: str, source: DeltaSource) -> DeltaSource:
        """Wrap a source so that `get_shared` returns its contents while it is open."""
        return _SharedSource(source, path, self._shared, self._clock)

    def get_shared(self, path: str) -> WatchedList | None:
        return self._shared.get(path)

    def record_list(self, path: str, result: ListResult) -> None:
        """Remember a list, so that a watch that starts soon can continue from it."""
        now = self._clock.now()
        self._recent_lists = {
            key: recent for key, recent in self._recent_lists.items() if now - recent.at <= MAX_LIST_AGE
        }
        self._recent_lists[path] = result

    def ensure_watch(self, path: str, make_source: Callable[[str], DeltaSource]) -> WatchedList | None:
        """Return the watched list for the path, starting a watch if needed.

        Return None on the first request, so that a one-time caller gets a plain list, and when `MAX_WATCHES` is
        reached. `make_source` takes the resourceVersion to start from, or "".
        """
        if path in self._watches:
            watched, _ = self._watches[path]
            return watched

        recent = self._recent_lists.pop(path, None)
        if recent is not None and self._clock.now() - recent.at > MAX_LIST_AGE:
            recent = None
        is_first_request = recent is None and path not in self._requested
        if is_first_request or len(self._watches) >= MAX_WATCHES:
            self._requested.add(path)
            return None

        watched = WatchedList(self._clock, recent)
        source = make_source(recent.version if recent else "")
        task = spawn_task(watched.follow(source), "list watch")
        task.add_done_callback(lambda _: self._watches.pop(path, None))
        self._watches[path] = watched, task
        return watched

    def close(self) -> None:
        for _, task in self._watches.values():
            task.cancel()


class _SharedSource:
    def __init__(self, source: DeltaSource, path: str, shared: dict[str, WatchedList], clock: Clock) -> None:
        self.kinds = source.kinds
        self._source = source
        self._path = path
        self._shared = shared
        self._clock = clock

    async def open(self) -> AsyncGenerator[Batch]:
        watched = WatchedList(self._clock)
        self._shared[self._path] = watched
        try:
            async with aclosing(watched.apply_batches(self._source)) as batches:
                async for batch in batches:
                    yield batch
        finally:
            self._shared.pop(self._path, None)


class WatchedList:
    """The current items of one list, kept up to date by a watch."""

    def __init__(self, clock: Clock, result: ListResult | None = None) -> None:
        self._clock = clock
        self._requested_at = clock.now()
        self._items = {item.uid: item for item in result.items} if result else {}
        self._deleted_uids = set[str]()
        self._listed_at = result.at if result else 0.0
        self._live = False
        self._started = False
        self._changed = asyncio.Condition()

    async def wait_started(self) -> None:
        """Wait until the watch has delivered its first delta or has ended. This also resets the idle timer."""
        self._requested_at = self._clock.now()
        async with self._changed:
            await self._changed.wait_for(lambda: self._started)

    async def get_items(self, read_since: Callable[[float], Iterable[Pod | Node]]) -> tuple[WatchedObject, ...] | None:
        """Return the items once they are at least as new as the objects that were read directly since the list.

        `read_since` takes the time of the list and returns those objects. Return None if the watch is disconnected,
        behind or forbidden.
        """

        def has_caught_up() -> bool:
            return all(self._has_seen(item) for item in read_since(self._listed_at))

        async with self._changed:
            try:
                async with asyncio.timeout(CATCH_UP_TIMEOUT):
                    await self._changed.wait_for(lambda: not self._live or has_caught_up())
            except TimeoutError:
                return None
            return tuple(self._items.values()) if self._live else None

    def _has_seen(self, item: Pod | Node) -> bool:
        cached = self._items.get(item.uid)
        if cached is None:
            return item.uid in self._deleted_uids
        return _parse_version(cached) >= _parse_version(item)

    async def follow(self, source: DeltaSource) -> None:
        """Apply the source's batches until the list has not been requested for `IDLE_TIMEOUT`."""
        async with aclosing(self.apply_batches(source)) as batches:
            async for _ in batches:
                if self._clock.now() - self._requested_at > IDLE_TIMEOUT:
                    return

    async def apply_batches(self, source: DeltaSource) -> AsyncGenerator[Batch]:
        """Apply each of the source's batches to this list, and then yield it."""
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
                self._started = True
                self._live = False
                self._changed.notify_all()

    def _apply(self, delta: Delta) -> None:
        match delta:
            case Reset(_, items):
                self._listed_at = delta.seen_at
                self._deleted_uids |= self._items.keys() - {item.uid for item in items}
                self._items = {item.uid: item for item in items}
            case Upsert(_, item):
                self._items[item.uid] = item
            case Remove(_, uid):
                if isinstance(self._items.pop(uid, None), (Pod, Node)):
                    self._deleted_uids.add(uid)
            case _:
                pass
        self._started = True
        self._live = not isinstance(delta, SourceFailure)


def _parse_version(item: WatchedObject) -> int:
    """Return the resourceVersion as an integer, which is how Kubernetes compares them too.

    Only pods and nodes have one here, because PVCs and PVs are never read outside their list.
    """
    version = item.resource_version if isinstance(item, (Pod, Node)) else ""
    return int(version) if version.isdecimal() else 0
