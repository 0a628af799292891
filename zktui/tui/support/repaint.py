"""When to paint: at once for the first change, then at most about ten times a second, and never per event."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext

from zktui.core.cache.store import Store
from zktui.core.cache.view import ClusterView

EVERY = 0.1
"""Seconds between two paints while changes keep coming."""
REJUDGE = 1.0
"""Seconds after which the same facts are judged again: evidence grows old by itself."""


class Painter:
    """Hands the store's newest view to its watchers; what came in between is never seen.

    A change after a quiet time is painted at once; those that follow within `EVERY` are painted together.
    """

    def __init__(self, store: Store, within: Callable[[], AbstractContextManager[None]] = nullcontext) -> None:
        """Each painting is done `within` that, which may take what fails: the next one is then tried all the same."""
        self._store = store
        self._within = within
        self._watchers: list[Callable[[ClusterView], None]] = []
        self._painted = asyncio.Event()
        self.view = store.get_view()
        """What was painted last."""
        self.revision = -1
        """The store's revision that was painted last; -1 before the first paint."""

    def watch(self, paint: Callable[[ClusterView], None]) -> Callable[[], None]:
        """Call `paint` with each view, beginning with the one that stands now. Returns the way to stop it."""
        self._watchers.append(paint)
        paint(self.view)

        def leave() -> None:
            self._watchers.remove(paint)

        return leave

    async def run(self) -> None:
        """Paint until cancelled. An error that nobody takes ends it, so that it is seen."""
        async with self._store.subscribe() as changed:
            self._paint(self._store.get_view)
            while True:
                try:
                    async with asyncio.timeout(REJUDGE):
                        await changed.wait()
                except TimeoutError:
                    self._paint(self._store.rebuild_view)
                    continue
                changed.clear()
                self._paint(self._store.get_view)
                await asyncio.sleep(EVERY)

    def _paint(self, judge: Callable[[], ClusterView]) -> None:
        with self._within():
            self.paint(judge())

    def paint(self, view: ClusterView) -> None:
        self.view = view
        for watcher in tuple(self._watchers):
            watcher(view)
        self.revision = view.revision
        self._painted.set()
        self._painted = asyncio.Event()

    async def reached(self, revision: int) -> None:
        """Return once that revision, or a later one, has been painted."""
        while self.revision < revision:
            await self._painted.wait()
