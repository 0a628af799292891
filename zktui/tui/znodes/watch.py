"""Hears from the server what changes below the branches that are open, so that nobody has to ask again and again."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import WatchEventType, ZnodeClient
from zktui.util.concurrency import DaemonThreadPool, spawn_task
from zktui.znodes.connection import SessionRouter
from zktui.znodes.reader import rank_pods
from zktui.znodes.tree_model import get_parent_path

GATHER = 0.1
"""Seconds for which changes are gathered before the screen hears of them."""
BUSY = 300
"""Changes a second beyond which a branch is asked every few seconds instead: it would cost more to listen."""
AGAIN = 30.0
"""Seconds until a session is tried again after one was lost or refused."""


class Watching:
    """One session with a persistent, recursive watch on each top-level branch that is open (ZooKeeper 3.6 and later).

    `on_change` is called on the event loop with paths that were changed, made or deleted. Where there is no such watch
    `hears` says no, and whoever shows the znode has to ask.
    """

    def __init__(
        self,
        router: SessionRouter,
        on_change: Callable[[set[str]], None],
        on_fault: Callable[[Exception], object],
    ) -> None:
        self._router = router
        self._on_change = on_change
        self._on_fault = on_fault
        self._threads = DaemonThreadPool("znode-watch", 1)
        self._view: EnsembleView | None = None
        self._link: ZnodeClient | None = None
        self._tops: set[str] = set()
        """Branches that are listened to."""
        self._deaf: set[str] = set()
        """Branches that can't be, or in which too much happens."""
        self._changed: set[str] = set()
        self._heard = 0
        self._since = 0.0
        self._again = 0.0
        self._work: asyncio.Task[None] | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._gathering = False
        self._closed = False

    def aim(self, view: EnsembleView | None) -> None:
        if view is None or (self._view is not None and view.key != self._view.key):
            self._drop()
        self._view = view

    def hears(self, path: str) -> bool:
        """Whatever happens to this znode is told."""
        return self._link is not None and self._link.is_alive and _top(path) in self._tops

    def cover(self, paths: Collection[str]) -> None:
        """Listen to the top-level branches that these are in, from soon on."""
        if self._link is not None and not self._link.is_alive:
            self._drop()
        wanted = {top for path in paths if (top := _top(path)) != "/"} - self._tops - self._deaf
        idle = self._work is None or self._work.done()
        if wanted and idle and self._view is not None and time.monotonic() >= self._again:
            self._work = spawn_task(self._listen(wanted), "watch znodes", self._on_fault)

    async def close(self) -> None:
        self._closed = True
        if self._work is not None:
            self._work.cancel()
            with suppress(asyncio.CancelledError):
                await asyncio.wait({self._work})
        self._drop()
        self._threads.close()

    def _drop(self) -> None:
        link, self._link = self._link, None
        self._tops, self._deaf = set(), set()
        if link is not None:
            with suppress(RuntimeError):  # the threads are closed, and the session with them
                self._threads.submit(link.close)

    async def _listen(self, tops: set[str]) -> None:
        self._loop = asyncio.get_running_loop()
        view, route = self._view, self._router.route
        if view is None:
            return
        try:
            if self._link is None:
                opener = self._router.make_opener(view.ensemble, rank_pods(view))
                link = await self._threads.run(partial(self._opened, opener))
                if self._view is None or self._view.key != view.key or route != self._router.route:
                    self._threads.submit(link.close)
                    return
                self._link = link
            link = self._link
            for top in sorted(tops):
                await self._threads.run(partial(link.watch, top, partial(self._happened, link)))
                if self._link is not link:
                    return  # it was lost meanwhile, and what it listened to with it
                self._tops.add(top)
                # What happened before the watch stood is looked at once more.
                self._on_change({top})
        except BrowserError:
            # An older server knows no such watch; the ACL of a branch keeps others from it.
            self._deaf |= tops - self._tops
            self._again = time.monotonic() + AGAIN
            if self._link is not None and not self._link.is_alive:
                self._drop()

    def _opened(self, opener: Callable[[], ZnodeClient]) -> ZnodeClient:
        """In a thread. Nobody waits for a session that stands only after `close`."""
        link = opener()
        if self._closed:
            link.close()
        return link

    def _happened(self, link: ZnodeClient, what: WatchEventType, path: str) -> None:
        """In a thread of the session's."""
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop is closed: the program ends
                self._loop.call_soon_threadsafe(self._gather, link, what, path)

    def _gather(self, link: ZnodeClient, what: WatchEventType, path: str) -> None:
        if link is not self._link:
            return
        if what is WatchEventType.SESSION_LOST:
            self._again = time.monotonic() + AGAIN / 10
            self._drop()
            return
        now = time.monotonic()
        if now - self._since > 1.0:
            self._since, self._heard = now, 0
        self._heard += 1
        if self._heard > BUSY:  # there is no way to end one watch alone
            busy = _top(path)
            self._drop()
            self._deaf.add(busy)
            self._again = now + AGAIN
            return
        self._changed.add(path)
        if what in (WatchEventType.CREATED, WatchEventType.DELETED):
            self._changed.add(get_parent_path(path))
        if not self._gathering:
            self._gathering = True
            asyncio.get_running_loop().call_later(GATHER, self._tell)

    def _tell(self) -> None:
        self._gathering = False
        changed, self._changed = self._changed, set()
        self._on_change(changed)


def _top(path: str) -> str:
    """The root is not listened to: all that happens anywhere would be told."""
    return "/" + path.split("/", 2)[1]
