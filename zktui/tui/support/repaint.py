"""Repaint throttling: the first change is painted at once, and later ones at most about ten times a second."""

import asyncio
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext

from zktui.core.cache.view import ClusterView
from zktui.readers.store import Store

PAINT_INTERVAL = 0.1
"""The time in seconds between two paints while changes keep arriving."""
REEVALUATE_INTERVAL = 1.0
"""The time in seconds after which unchanged data is evaluated again, because observations become stale."""


class Painter:
    """Passes the store's newest view to its subscribers, and skips the views in between.

    A change after a quiet period is painted at once. Changes that follow within `PAINT_INTERVAL` are painted together.
    """

    def __init__(self, store: Store, error_boundary: Callable[[], AbstractContextManager[None]] = nullcontext) -> None:
        """Each paint runs inside `error_boundary()`. If that suppresses an error, painting continues."""
        self._store = store
        self._error_boundary = error_boundary
        self._subscribers: list[Callable[[ClusterView], None]] = []
        self.view = store.get_view()
        """The view that was painted last."""

    def subscribe(self, paint: Callable[[ClusterView], None]) -> Callable[[], None]:
        """Call `paint` with the current view and with each later one. Return a function that unsubscribes."""
        self._subscribers.append(paint)
        paint(self.view)

        def unsubscribe() -> None:
            self._subscribers.remove(paint)

        return unsubscribe

    async def run(self) -> None:
        """Paint until cancelled. An error that the boundary does not suppress propagates, so that it is noticed."""
        async with self._store.subscribe() as changed:
            self._paint_guarded(self._store.get_view)
            while True:
                try:
                    async with asyncio.timeout(REEVALUATE_INTERVAL):
                        await changed.wait()
                except TimeoutError:
                    self._paint_guarded(self._store.rebuild_view)
                    continue
                changed.clear()
                self._paint_guarded(self._store.get_view)
                await asyncio.sleep(PAINT_INTERVAL)

    def _paint_guarded(self, get_view: Callable[[], ClusterView]) -> None:
        with self._error_boundary():
            self.paint(get_view())

    def paint(self, view: ClusterView) -> None:
        self.view = view
        for subscriber in tuple(self._subscribers):
            subscriber(view)
