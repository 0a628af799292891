"""Reads znodes through whichever member serves, in a session that outlives reborn pods. No Textual in here."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserConnector, BrowserError, BrowserSession, Znode
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import ServerMode, ZnodeChildren
from zktui.util.concurrency import spawn_task

T = TypeVar("T")


def preferred(view: EnsembleView) -> tuple[Pod, ...]:
    """Pods to read through, best first: those that serve, the leader after the others, then the rest that run."""

    def rank(mode: ServerMode) -> int:
        return 2 if not mode.is_serving else 1 if mode is ServerMode.LEADER else 0

    members = [m for m in view.members if not m.pod.is_terminating and m.pod.phase == "Running"]
    return tuple(member.pod for member in sorted(members, key=lambda member: rank(member.role)))


class Reader:
    """One session at a time, opened by the first read. A reborn pod means another session, by itself."""

    def __init__(self, trees: BrowserConnector, on_fault: Callable[[Exception], object]) -> None:
        """`on_fault` is told of errors that are none of the ensemble's; whoever reads is told that there was one."""
        self._trees = trees
        self._on_fault = on_fault
        self._view: EnsembleView | None = None
        self._tree: BrowserSession | None = None
        self._opened: frozenset[str] = frozenset()
        self._closing: set[asyncio.Task[None]] = set()

    def aim(self, view: EnsembleView | None) -> None:
        """Read this ensemble from now on."""
        if self._view is not None and (view is None or view.key != self._view.key):
            self._drop()
        self._view = view

    @property
    def member_name(self) -> str:
        """Name of the member the session talks to; empty while there is none."""
        return self._tree.member_name if self._tree is not None else ""

    async def stat(self, path: str) -> Znode:
        """Raises TreeError."""
        return await self._read(lambda tree: tree.stat(path))

    async def get(self, path: str) -> Znode:
        """Raises TreeError."""
        return await self._read(lambda tree: tree.get(path))

    async def get_children(self, path: str) -> ZnodeChildren:
        """Raises TreeError."""
        return await self._read(lambda tree: tree.get_children(path))

    async def close(self) -> None:
        self._drop()
        await asyncio.gather(*self._closing, return_exceptions=True)

    async def _read(self, read: Callable[[BrowserSession], Awaitable[T]]) -> T:
        try:
            return await self._through_any(read)
        except BrowserError:
            raise
        except Exception as error:
            self._on_fault(error)
            raise BrowserError(f"zktui failed to read it ({type(error).__name__})") from error

    async def _through_any(self, read: Callable[[BrowserSession], Awaitable[T]]) -> T:
        tree = self._current()
        try:
            return await read(tree)
        except BrowserError as error:
            # The session may have been closed under this read, or its pods may be none that still exist.
            if error.not_found or (self._pods_of(self._view) == self._opened and tree is self._tree):
                raise
            if tree is self._tree:
                self._drop()
        return await read(self._current())

    def _current(self) -> BrowserSession:
        if self._view is None:
            raise BrowserError("there is no ensemble to read")
        pods = preferred(self._view)
        if not pods:
            raise BrowserError("no member runs")
        if self._tree is None:
            self._tree = self._trees.open(self._view.ensemble, pods)
            self._opened = frozenset(pod.uid for pod in pods)
        return self._tree

    @staticmethod
    def _pods_of(view: EnsembleView | None) -> frozenset[str]:
        pods: Sequence[Pod] = preferred(view) if view is not None else ()
        return frozenset(pod.uid for pod in pods)

    def _drop(self) -> None:
        tree, self._tree = self._tree, None
        if tree is not None:
            task = spawn_task(tree.close(), "close znode session", self._on_fault)
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)
