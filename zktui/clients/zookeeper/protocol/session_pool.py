"""Sessions that stay open between questions: to open one is a write to the whole ensemble."""

from __future__ import annotations

import threading
from collections.abc import Hashable
from typing import Generic, TypeVar

from zktui.clients.zookeeper.protocol.session import Session

K = TypeVar("K", bound=Hashable)


class KeptSessions(Generic[K]):
    """One for each key. Thread-safe."""

    def __init__(self) -> None:
        self._open: dict[K, Session] = {}
        self._over = False
        self._lock = threading.Lock()

    def take(self, key: K) -> Session | None:
        """Who takes one keeps it again, or closes it. One that was lost meanwhile is closed here."""
        with self._lock:
            session = self._open.pop(key, None)
        if session is None or session.alive:
            return session
        session.close()  # kazoo still holds threads and sockets for it
        return None

    def keep(self, key: K, session: Session) -> None:
        """Replace the kept session. It is closed instead after `end`, or if the connection limit has no room."""
        if not session.make_lasting():
            session.close()
            return
        with self._lock:
            unwanted = session if self._over else self._open.pop(key, None)
            if not self._over:
                self._open[key] = session
        if unwanted is not None:
            unwanted.close()

    def end(self) -> list[Session]:
        """Those that are open, to be closed by the caller. None is kept from now on."""
        with self._lock:
            self._over = True
            found = list(self._open.values())
            self._open.clear()
        return found
