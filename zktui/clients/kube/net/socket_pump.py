"""A single thread that moves bytes between any number of socket pairs."""

import contextlib
import selectors
import socket
import threading
import time
from collections import deque
from collections.abc import Iterable
from typing import Protocol

CHUNK_SIZE = 65536
HIGH_WATER_MARK = 4 * CHUNK_SIZE
"""How many bytes may be buffered for a slow side before the other side is no longer read."""


class SocketRelay(Protocol):
    """A relay between two non-blocking sockets. It is hashed by identity."""

    finished: bool
    """Whether the relay is done and can be closed."""
    deadline: float | None
    """The `time.monotonic` time at which `transfer` must be called even if neither socket is ready."""

    def transfer(self) -> None:
        """Move as many bytes as possible without blocking."""
        ...

    def get_interests(self) -> Iterable[tuple[socket.socket, int]]:
        """Return both sockets, each with the selector events to wait for."""
        ...

    def close(self) -> None: ...


class SocketPump:
    """Drives all relays from one selector thread, which starts when the first relay is added."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._lock = threading.Lock()
        self._pending: deque[SocketRelay] = deque()
        self._wake_writer: socket.socket | None = None
        self._closed = False

    def add(self, relay: SocketRelay) -> bool:
        """Add a relay. If the pump is closed, close the relay and return False."""
        with self._lock:
            if self._closed:
                relay.close()
                return False
            self._pending.append(relay)
            if self._wake_writer is None:
                self._wake_writer, wake_reader = socket.socketpair()
                self._wake_writer.setblocking(False)
                wake_reader.setblocking(False)
                threading.Thread(target=self._run, args=(wake_reader,), name=self._name, daemon=True).start()
            self._wake()
        return True

    def close(self) -> None:
        """Close all relays and stop the thread."""
        with self._lock:
            self._closed = True
            self._wake()

    def _wake(self) -> None:
        if self._wake_writer is not None:
            with contextlib.suppress(OSError):  # if the buffer is full, a wake-up is already pending
                self._wake_writer.send(b"\0")

    def _run(self, wake_reader: socket.socket) -> None:
        selector = selectors.DefaultSelector()
        selector.register(wake_reader, selectors.EVENT_READ)
        relays: set[SocketRelay] = set()
        while not self._closed:
            ready = _wait_for_relays(selector, wake_reader, relays)
            while self._pending:
                relay = self._pending.popleft()
                relays.add(relay)
                ready.add(relay)
            for relay in ready:
                relay.transfer()
                _update_selector(selector, relay)
                if relay.finished:
                    relays.discard(relay)
                    relay.close()

        for relay in (*relays, *self._pending):
            relay.close()
        selector.close()
        wake_reader.close()
        with self._lock:
            if self._wake_writer is not None:
                self._wake_writer.close()


def _wait_for_relays(
    selector: selectors.BaseSelector, wake_reader: socket.socket, relays: set[SocketRelay]
) -> set[SocketRelay]:
    """Wait for a socket, a deadline or a wake-up, and return the relays that have work to do."""
    deadlines = {relay: relay.deadline for relay in relays if relay.deadline is not None}
    timeout = min(deadlines.values()) - time.monotonic() if deadlines else None

    ready: set[SocketRelay] = set()
    for key, _ in selector.select(timeout):
        if key.fileobj is wake_reader:
            with contextlib.suppress(BlockingIOError):
                wake_reader.recv(4096)
        else:
            ready.add(key.data)
    ready.update(relay for relay, deadline in deadlines.items() if deadline <= time.monotonic())
    return ready


def _update_selector(selector: selectors.BaseSelector, relay: SocketRelay) -> None:
    for sock, events in relay.get_interests():
        mask = 0 if relay.finished else events
        key = selector.get_map().get(sock)
        if key is None and mask:
            selector.register(sock, mask, relay)
        elif key is not None and not mask:
            selector.unregister(sock)
        elif key is not None and key.events != mask:
            selector.modify(sock, mask, relay)
