"""A pool of sessions that stay open between requests, because opening one is a write to the whole ensemble."""

import threading
from collections.abc import Hashable

from zktui.clients.zookeeper.protocol.session import ZooKeeperSession


class SessionPool[K: Hashable]:
    """Holds one open session per key. Thread-safe."""

    def __init__(self) -> None:
        self._sessions: dict[K, ZooKeeperSession] = {}
        self._drained = False
        self._lock = threading.Lock()

    def take(self, key: K) -> ZooKeeperSession | None:
        """Remove and return the key's session, which the caller must `put` back or close.

        A session that was lost in the meantime is closed, and None is returned.
        """
        with self._lock:
            session = self._sessions.pop(key, None)
        if session is None or session.is_alive:
            return session
        session.close()  # kazoo still holds threads and sockets for it.
        return None

    def put(self, key: K, session: ZooKeeperSession) -> None:
        """Replace the key's session. After `drain`, or if the connection limit has no room, close it instead."""
        if not session.make_lasting():
            session.close()
            return
        with self._lock:
            if self._drained:
                discarded = session
            else:
                discarded = self._sessions.pop(key, None)
                self._sessions[key] = session
        if discarded is not None:
            discarded.close()

    def drain(self) -> list[ZooKeeperSession]:
        """Return the open sessions for the caller to close, and accept no more."""
        with self._lock:
            self._drained = True
            sessions = list(self._sessions.values())
            self._sessions.clear()
        return sessions
