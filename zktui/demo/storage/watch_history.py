"""The store's change history, which serves watches and consistent lists and notifies listeners."""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable
from typing import NamedTuple

from zktui.demo.storage import errors
from zktui.demo.storage.unstructured import JsonObject, get_name, get_namespace

HISTORY_SIZE = 4096
"""The number of changes that are retained. Older ones are dropped, as after an etcd compaction."""


class StoreChange(NamedTuple):
    """One change, whose `type` is ADDED, MODIFIED or DELETED. `previous` is None for ADDED.

    The object of a DELETED change is its last state, with the resourceVersion of the deletion.
    """

    type: str
    obj: JsonObject
    previous: JsonObject | None
    resource: str
    version: int


ChangeCallback = Callable[[str, str, JsonObject], None]


class WatchHistory:
    """The recent changes. Their resourceVersions are consecutive integers, so a change can be found by position."""

    def __init__(self) -> None:
        self._changes: deque[StoreChange] = deque(maxlen=HISTORY_SIZE)
        self._version = 1
        self._callbacks: list[ChangeCallback] = []
        self._waiters: set[asyncio.Event] = set()

    @property
    def version(self) -> int:
        """The resourceVersion of the latest change."""
        return self._version

    @property
    def oldest_version(self) -> int:
        """The resourceVersion just before the oldest retained change."""
        return self._changes[0].version - 1 if self._changes else self._version

    def compact(self) -> None:
        """Drop all changes, so that watches and lists from an earlier version get a 410."""
        self._changes.clear()

    def allocate_version(self) -> int:
        """Allocate the version for the change that `record` is about to store."""
        self._version += 1
        return self._version

    def record(self, event_type: str, resource: str, obj: JsonObject, previous: JsonObject | None) -> None:
        """Store the change under the version that was just allocated, and notify all waiters and listeners."""
        self._changes.append(StoreChange(event_type, obj, previous=previous, resource=resource, version=self._version))
        for waiter in self._waiters:
            waiter.set()
        for callback in list(self._callbacks):
            callback(event_type, resource, obj)

    def add_listener(self, callback: ChangeCallback) -> Callable[[], None]:
        """Register a callback as described in `ObjectStore.add_listener`."""
        self._callbacks.append(callback)
        return lambda: self._callbacks.remove(callback)

    def list_changes_after(self, version: int) -> list[StoreChange]:
        """Return the changes after `version`, oldest first. Raise a watch's 410 if they have been dropped."""
        if version < self.oldest_version:
            raise errors.new_resource_expired(f"too old resource version: {version} ({self.oldest_version})")
        size = len(self._changes)
        count = max(self._version - version, 0)
        return [self._changes[index] for index in range(size - count, size)]

    async def wait_for_changes(self, version: int, timeout: float | None = None) -> list[StoreChange]:
        """Return the changes after `version`, waiting up to `timeout` seconds (None for no limit) for the first."""
        changes = self.list_changes_after(version)
        if changes:
            return changes
        waiter = asyncio.Event()
        self._waiters.add(waiter)
        try:
            async with asyncio.timeout(timeout):
                await waiter.wait()
        except TimeoutError:
            return []
        finally:
            self._waiters.discard(waiter)
        return self.list_changes_after(version)

    async def subscribe(self, version: int) -> AsyncGenerator[StoreChange]:
        """Yield every change after `version`, indefinitely. Raise a 410 as `list_changes_after` does."""
        while True:
            for change in await self.wait_for_changes(version):
                version = change.version
                yield change

    def rewind(
        self, resource: str, objects: dict[tuple[str, str], JsonObject], version: int
    ) -> dict[tuple[str, str], JsonObject]:
        """Return the resource's `objects` as they were at `version`, by undoing every later change.

        Raise a list's 410 if the version has been compacted, or a 504 if it is in the future.
        """
        if version > self._version:
            raise errors.new_too_large_resource_version(version, self._version)
        if version < self.oldest_version:
            raise errors.new_resource_expired("The resourceVersion for the provided list is too old.")
        past = dict(objects)
        for change in reversed(self._changes):
            if change.version <= version:
                break
            if change.resource != resource:
                continue
            key = (get_namespace(change.obj), get_name(change.obj))
            if change.previous is None:
                past.pop(key, None)
            else:
                past[key] = change.previous
        return past
