"""Watches the open branches of the znode tree for changes, so that they need not be polled."""

import asyncio
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import WatchEventType, ZnodeClient
from zktui.util.concurrency import DaemonThreadPool, spawn_task
from zktui.znodes.paths import get_parent_path
from zktui.znodes.reader import rank_pods
from zktui.znodes.routing import SessionRouter

BATCH_DELAY = 0.1
"""Seconds for which changes are batched before they are delivered to the UI."""
MAX_EVENTS_PER_SECOND = 300
"""The event rate above which a branch is polled every few seconds instead, because watching would cost more."""
RETRY_DELAY = 30.0
"""Seconds before a lost or rejected session is tried again."""


class BranchWatcher:
    """Holds one session with a persistent recursive watch on each open top-level branch (ZooKeeper 3.6 and later).

    `on_change` is called on the event loop with the paths that were changed, created or deleted. Where no watch is set,
    `is_watched` returns False and the caller must poll.
    """

    def __init__(
        self,
        router: SessionRouter,
        on_change: Callable[[set[str]], None],
        on_error: Callable[[Exception], object],
    ) -> None:
        self._router = router
        self._on_change = on_change
        self._on_error = on_error
        self._threads = DaemonThreadPool("znode-watch", 1)
        self._view: EnsembleView | None = None
        self._client: ZnodeClient | None = None
        self._watched: set[str] = set()
        """The top-level branches that are watched."""
        self._unwatchable: set[str] = set()
        """The top-level branches that cannot be watched, or that change too often."""
        self._changed: set[str] = set()
        self._event_count = 0
        self._window_start = 0.0
        self._retry_at = 0.0
        self._task: asyncio.Task[None] | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._flush_scheduled = False
        self._closed = False

    def set_ensemble(self, view: EnsembleView | None) -> None:
        if view is None or (self._view is not None and view.key != self._view.key):
            self._disconnect()
        self._view = view

    def is_watched(self, path: str) -> bool:
        """Return whether every change to this znode is reported."""
        return self._client is not None and self._client.is_alive and _get_top_branch(path) in self._watched

    def ensure_watched(self, paths: Collection[str]) -> None:
        """Start watching, in the background, the top-level branches that contain these paths."""
        if self._client is not None and not self._client.is_alive:
            self._disconnect()

        branches = {_get_top_branch(path) for path in paths} - {"/"}
        missing = branches - self._watched - self._unwatchable
        idle = self._task is None or self._task.done()
        if missing and idle and self._view is not None and time.monotonic() >= self._retry_at:
            self._task = spawn_task(self._add_watches(missing), "watch znodes", self._on_error)

    async def close(self) -> None:
        self._closed = True
        if self._task is not None:
            self._task.cancel()
            with suppress(asyncio.CancelledError):
                await asyncio.wait({self._task})
        self._disconnect()
        self._threads.close()

    def _disconnect(self) -> None:
        client = self._client
        self._client = None
        self._watched = set()
        self._unwatchable = set()
        if client is not None:
            with suppress(RuntimeError):  # the thread pool is closed, and the session with it
                self._threads.submit(client.close)

    async def _add_watches(self, branches: set[str]) -> None:
        self._loop = asyncio.get_running_loop()
        view = self._view
        route = self._router.route
        if view is None:
            return

        try:
            if self._client is None:
                opener = self._router.make_opener(view.ensemble, rank_pods(view))
                client = await self._threads.run(partial(self._connect, opener))
                is_outdated = self._view is None or self._view.key != view.key or route != self._router.route
                if is_outdated:
                    self._threads.submit(client.close)
                    return
                self._client = client

            client = self._client
            for branch in sorted(branches):
                await self._threads.run(partial(client.watch, branch, partial(self._on_event, client)))
                if self._client is not client:
                    return  # the session was lost in the meantime, and its watches with it
                self._watched.add(branch)
                # Check the branch once more, for changes made before the watch was set.
                self._on_change({branch})
        except BrowserError:
            # Older servers do not support this watch, and a branch's ACL may forbid it.
            self._unwatchable |= branches - self._watched
            self._retry_at = time.monotonic() + RETRY_DELAY
            if self._client is not None and not self._client.is_alive:
                self._disconnect()

    def _connect(self, opener: Callable[[], ZnodeClient]) -> ZnodeClient:
        """Open the session, in a worker thread. Close it again if `close` was called in the meantime."""
        client = opener()
        if self._closed:
            client.close()
        return client

    def _on_event(self, client: ZnodeClient, event_type: WatchEventType, path: str) -> None:
        """Pass a watch event from the session's thread to the event loop."""
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop is closed because the program is exiting
                self._loop.call_soon_threadsafe(self._record_event, client, event_type, path)

    def _record_event(self, client: ZnodeClient, event_type: WatchEventType, path: str) -> None:
        if client is not self._client:
            return
        if event_type is WatchEventType.SESSION_LOST:
            self._retry_at = time.monotonic() + RETRY_DELAY / 10
            self._disconnect()
            return

        now = time.monotonic()
        if now - self._window_start > 1.0:
            self._window_start = now
            self._event_count = 0
        self._event_count += 1
        if self._event_count > MAX_EVENTS_PER_SECOND:  # a single watch cannot be removed
            unwatchable = self._unwatchable | {_get_top_branch(path)}
            self._disconnect()
            self._unwatchable = unwatchable
            self._retry_at = now + RETRY_DELAY
            return

        self._changed.add(path)
        if event_type in (WatchEventType.CREATED, WatchEventType.DELETED):
            self._changed.add(get_parent_path(path))
        if not self._flush_scheduled:
            self._flush_scheduled = True
            asyncio.get_running_loop().call_later(BATCH_DELAY, self._flush)

    def _flush(self) -> None:
        self._flush_scheduled = False
        changed = self._changed
        self._changed = set()
        self._on_change(changed)


def _get_top_branch(path: str) -> str:
    """Return the top-level branch of the path. The root is never watched, because it would report every change."""
    return "/" + path.split("/", 2)[1]
