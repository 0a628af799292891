"""One kazoo session through one pod. It never reconnects: who holds it decides where to go next.

kazoo retries by itself, looks names up, and takes seconds to close; here each session is one connection through the
Dialer, and closing one is a matter of the background.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from zktui.clients.zookeeper.connection.limiter import make_lasting
from zktui.clients.zookeeper.protocol.types import (
    Client,
    NotForUs,
    Pending,
    SessionExpired,
    SessionId,
    SessionLost,
)
from zktui.core.interfaces import Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper import own_sessions

if TYPE_CHECKING:
    from zktui.clients.zookeeper.protocol.kazoo_client import Handler
    from zktui.core.interfaces.znodes import WatchListener

SESSION_TIMEOUT = 15.0
"""Seconds asked for. kazoo sends no heartbeat while it reads a reply: 12 MB over a slow line must fit in."""


_TICK = 0.01
T = TypeVar("T")


class Session:
    """A session through `pod`. All of it blocks and is for worker threads; `close` returns within `patience`."""

    def __init__(
        self, dialer: Dialer, pod: PodKey, port: int, *, keep: bool = False, without_quorum: bool = False
    ) -> None:
        """`keep`: where the connection fails, no goodbye is said, so that the session can be taken up elsewhere.

        `without_quorum`: a member that has none will do, if it answers reads.
        """
        self.pod = pod
        self._dialer = dialer
        self._port = port
        self._keep = keep
        self._without_quorum = without_quorum
        self._handler: Handler | None = None
        self._client: Client | None = None
        self._closed = False
        self._ending: threading.Thread | None = None
        self._lock = threading.Lock()
        self.id: SessionId | None = None
        """Once it is open."""

    def open(self, timeout: float, resume: SessionId | None = None) -> None:
        """Connect, as a new session or as the one that is to be taken up again.

        The server has its `timeout` from when the connection stands; dialling has its own, the Dialer's. Raises
        SessionLost after that, and SessionExpired when there is nothing to take up.
        """
        from zktui.clients.zookeeper.protocol import kazoo_client  # noqa: PLC0415 - many a command opens no session

        handler = kazoo_client.Handler(self._dialer, self.pod, self._port, timeout)
        client = kazoo_client.make(
            handler, self._port, SESSION_TIMEOUT, resume, self._over, without_quorum=self._without_quorum
        )
        with self._lock:  # one that was closed before its start would be started for nobody to end it
            if self._closed:
                raise SessionLost("the session is closed")
            self._handler, self._client = handler, client
            live = client.start_async()
        while not live.wait(_TICK):
            if handler.over or time.monotonic() - handler.connected > timeout or self._closed:
                why = handler.failure or ("it takes no sessions" if handler.over else f"no session in {timeout:g} s")
                expired = kazoo_client.expired(client)
                # A new one whose server was slow to say so can't be taken up: nobody knows its id.
                self.close(goodbye=not self._keep or resume is None)
                if expired:
                    raise SessionExpired("the session has expired")
                raise (NotForUs if handler.refused else SessionLost)(why)
        self.id = client.client_id
        if self.id is not None:
            own_sessions.register_session(self.id[0])

    def _over(self) -> bool:
        return self._closed

    @property
    def alive(self) -> bool:
        return self._client is not None and not self._closed and self._client.connected

    def make_lasting(self) -> bool:
        """Return whether the member's connection limit lets the session stay open between requests."""
        return self._handler is not None and make_lasting(self._handler.sock)

    @property
    def past(self) -> bool:
        """Its member has no quorum: what it answers may be old."""
        return self._client is not None and self._client.past

    def listen(self, listener: WatchListener) -> None:
        """Raises SessionLost."""
        if self._client is None or self._closed:
            raise SessionLost("the session is closed")
        self._client.listen(listener)

    def call(self, request: Callable[[Client], Pending[T]], timeout: float) -> T:
        """Send one request and await its answer. Raises Refusal, and SessionLost (the session is then closed)."""
        return self.answer(self.send(request), timeout)

    def send(self, request: Callable[[Client], Pending[T]]) -> Pending[T]:
        """Send a request without waiting; requests of one session are answered in order. Raises SessionLost."""
        if self._client is None or self._closed:
            raise SessionLost("the session is closed")
        return request(self._client)

    def answer(self, pending: Pending[T], timeout: float) -> T:
        """Await the answer to what was sent. Raises as `call` does."""
        if self._handler is None:
            raise SessionLost("the session is closed")
        try:
            return self._handler.answer(pending, timeout)
        except SessionLost:
            self.close(goodbye=not self._keep)
            raise

    def close(self, patience: float = 0.0, *, goodbye: bool = True) -> None:
        """End the session in the background; wait for that at most `patience` seconds. Can be called twice.

        Without `goodbye` only the connection ends: the server keeps the session until it expires or is taken up again.
        """
        with self._lock:
            self._closed = True
            if self._ending is None and self._client is not None and self._handler is not None:
                what = (self._client, goodbye)
                self._ending = threading.Thread(
                    target=self._handler.end, args=what, name=f"zk-{self.pod.name}-end", daemon=True
                )
                self._ending.start()
            ending = self._ending
        if ending is not None and patience > 0:
            ending.join(patience)
