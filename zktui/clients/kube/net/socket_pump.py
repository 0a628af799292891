"""One thread that moves bytes between pairs of sockets, however many there are."""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
import time
from collections import deque
from collections.abc import Iterable
from typing import Protocol

BLOCK = 65536
HIGH_WATER = 4 * BLOCK
"""Bytes that may wait for a slow side before the other is left unread."""


class Link(Protocol):
    """Two non-blocking sockets. Hashed by identity."""

    dead: bool
    """There is nothing left to do."""
    deadline: float | None
    """When (`time.monotonic`) the link must be served even if neither socket is ready."""

    def serve(self) -> None:
        """Move what can be moved now."""
        ...

    def wants(self) -> Iterable[tuple[socket.socket, int]]:
        """Both sockets, each with the selector's events to wait for."""
        ...

    def close(self) -> None: ...


class Pump:
    """The thread is started with the first link."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._lock = threading.Lock()
        self._new: deque[Link] = deque()
        self._waker: socket.socket | None = None
        self._closed = False

    def add(self, link: Link) -> bool:
        """False, and the link is closed, when the pump is."""
        with self._lock:
            if self._closed:
                link.close()
                return False
            self._new.append(link)
            if self._waker is None:
                self._waker, wakened = socket.socketpair()
                self._waker.setblocking(False)
                wakened.setblocking(False)
                threading.Thread(target=self._run, args=(wakened,), name=self._name, daemon=True).start()
            self._wake()
        return True

    def close(self) -> None:
        """End all links and the thread."""
        with self._lock:
            self._closed = True
            self._wake()

    def _wake(self) -> None:
        if self._waker is not None:
            with contextlib.suppress(OSError):  # full: it will wake anyway
                self._waker.send(b"\0")

    def _run(self, wakened: socket.socket) -> None:
        selector = selectors.DefaultSelector()
        selector.register(wakened, selectors.EVENT_READ)
        links: set[Link] = set()
        while not self._closed:
            ready: set[Link] = set()
            timed = {link: link.deadline for link in links if link.deadline is not None}
            for key, _ in selector.select(min(timed.values()) - time.monotonic() if timed else None):
                if key.data is None:
                    with contextlib.suppress(BlockingIOError):
                        wakened.recv(4096)
                else:
                    ready.add(key.data)
            ready.update(link for link, deadline in timed.items() if deadline <= time.monotonic())
            while self._new:
                link = self._new.popleft()
                links.add(link)
                ready.add(link)
            for link in ready:
                link.serve()
                _watch(selector, link)
                if link.dead:
                    links.discard(link)
                    link.close()
        for link in (*links, *self._new):
            link.close()
        selector.close()
        wakened.close()
        with self._lock:
            if self._waker is not None:
                self._waker.close()


def _watch(selector: selectors.BaseSelector, link: Link) -> None:
    for sock, events in link.wants():
        wanted = 0 if link.dead else events
        known = selector.get_map().get(sock)
        if known is None and wanted:
            selector.register(sock, wanted, link)
        elif known is not None and not wanted:
            selector.unregister(sock)
        elif known is not None and known.events != wanted:
            selector.modify(sock, wanted, link)
