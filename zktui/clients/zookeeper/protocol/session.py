"""One kazoo session through one pod. It never reconnects, so that its owner decides which member to use next.

On its own, kazoo retries, resolves names, and takes seconds to close. Here each session is a single connection through
the `Dialer`, and is closed in the background.
"""

import threading
import time
from collections.abc import Callable

from zktui.clients.zookeeper.connection.limiter import make_lasting
from zktui.clients.zookeeper.protocol.types import (
    KazooClientProtocol,
    NoTunnelError,
    PendingResult,
    SessionDeniedError,
    SessionExpiredError,
    SessionId,
    SessionLostError,
)
from zktui.core.interfaces import Dialer
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.own_sessions import (
    SESSION_TIMEOUT,
    abandon_session,
    confirm_session,
    record_request,
    register_session,
    release_session,
)
from zktui.util.debug_log import log_request, zookeeper_log
from zktui.util.system_clock import SystemClock
from zktui.util.text import format_duration
lazy from zktui.clients.zookeeper.protocol import kazoo_client
lazy from zktui.clients.zookeeper.protocol.kazoo_client import DialerHandler
lazy from zktui.core.interfaces.znodes import WatchListener

_CLOCK = SystemClock()
_POLL_INTERVAL = 0.01


class ZooKeeperSession:
    """A session through `pod`.

    The methods block, so call them from worker threads. `close` returns within its `timeout`.
    """

    def __init__(
        self, dialer: Dialer, pod: PodKey, port: int, *, resumable: bool = False, allow_read_only: bool = False
    ) -> None:
        """Create a session without opening it.

        With `resumable`, a failed connection does not close the session, so it can be resumed on another member. With
        `allow_read_only`, a member without quorum is accepted if it serves reads.
        """
        self.pod = pod
        self._dialer = dialer
        self._port = port
        self._resumable = resumable
        self._allow_read_only = allow_read_only
        self._handler: DialerHandler | None = None
        self._client: KazooClientProtocol | None = None
        self._closed = False
        self._close_thread: threading.Thread | None = None
        self._lock = threading.Lock()
        self._settle_request: Callable[[], object] = lambda: None
        self._on_lost: Callable[[], None] | None = None
        self.is_lost = False
        """Whether the connection has ended while the ensemble may still hold the session."""
        self.id: SessionId | None = None
        """The session's id and password, once it is open."""

    def open(self, timeout: float, resume: SessionId | None = None) -> None:
        """Connect as a new session, or resume the given one.

        `timeout` counts from when the connection is established. Dialing has the `Dialer`'s own timeout. Raises
        `SessionLostError` on a timeout, and `SessionExpiredError` if the session to resume has expired.
        """
        action = "resume" if resume else "open"
        with log_request(zookeeper_log, f"{action} session {self.pod.name}"):
            self._open(timeout, resume)

    def _open(self, timeout: float, resume: SessionId | None) -> None:
        handler = kazoo_client.DialerHandler(self._dialer, self.pod, self._port, timeout)
        client = kazoo_client.create_client(
            handler,
            self._port,
            timeout=SESSION_TIMEOUT,
            resume=resume,
            should_stop=self._is_closed,
            allow_read_only=self._allow_read_only,
        )
        client.track_connection(self._track)
        client.track_replies(_CLOCK.now, self._confirm)

        with self._lock:  # If the session was closed first, nothing would ever stop the started client.
            if self._closed:
                raise SessionLostError("the session is closed")
            self._handler = handler
            self._client = client
            if resume is None:
                self._settle_request = record_request(self.pod.uid, _CLOCK.now())
            connected = client.start_async()

        while not connected.wait(_POLL_INTERVAL):
            has_timed_out = time.monotonic() - handler.connected_at > timeout
            if handler.is_disconnected or has_timed_out or self._closed:
                reason = _describe_open_failure(handler, timeout)
                expired = kazoo_client.is_expired(client)
                if handler.is_disconnected or handler.sock is None:
                    self._settle_request()
                # A new session that was confirmed too late cannot be resumed, because its id is unknown.
                self.close(graceful=not self._resumable or resume is None)
                if expired:
                    raise SessionExpiredError("the session has expired")
                if handler.permanent_failure:
                    raise SessionDeniedError(reason)
                if handler.is_tunnel_unavailable:
                    raise NoTunnelError(reason)
                raise SessionLostError(reason)
        self._remember_id()

    def _track(self, session_id: int, is_connected: bool) -> None:
        if is_connected:
            register_session(session_id, self)
            self._remember_id()
            self._confirm(_CLOCK.now())
            self._settle_request()
        else:
            abandon_session(session_id, self, self.pod.uid, _CLOCK.now())
            self.is_lost = True
            self._report_loss()

    def _confirm(self, sent_at: float) -> None:
        if self.id is not None and not self._closed:
            confirm_session(self.id[0], self.pod.uid, sent_at)

    def _remember_id(self) -> None:
        """Keep the id, which kazoo reveals only while it is connected."""
        if self._client is not None:
            self.id = self._client.client_id or self.id

    def call_when_lost(self, callback: Callable[[], None]) -> None:
        """Call back once, on any thread, if the connection is lost or was lost already. The callback must not block."""
        self._on_lost = callback
        if self.is_lost:
            self._report_loss()

    def _report_loss(self) -> None:
        with self._lock:
            callback = self._on_lost
            self._on_lost = None
        if callback is not None and self.id is not None:
            callback()

    def _is_closed(self) -> bool:
        return self._closed

    @property
    def is_alive(self) -> bool:
        return self._client is not None and not self._closed and self._client.connected

    def make_lasting(self) -> bool:
        """Ask to keep the session open between requests, and return whether the member's connection limit allows it."""
        return self._handler is not None and make_lasting(self._handler.sock)

    @property
    def is_read_only(self) -> bool:
        """Whether the member has no quorum, so that its replies may be stale."""
        return self._client is not None and self._client.is_read_only

    def listen(self, listener: WatchListener) -> None:
        """Register a listener for watch events and the end of the session. Raises `SessionLostError`."""
        if self._client is None or self._closed:
            raise SessionLostError("the session is closed")
        self._client.listen(listener)

    def call[T](self, request: Callable[[KazooClientProtocol], PendingResult[T]], timeout: float) -> T:
        """Send one request and wait for its result.

        Raises `RequestRejectedError`, or `SessionLostError` after closing the session.
        """
        return self.get_result(self.send(request), timeout)

    def send[T](self, request: Callable[[KazooClientProtocol], PendingResult[T]]) -> PendingResult[T]:
        """Send a request without waiting. A session's replies arrive in order. Raises `SessionLostError`."""
        if self._client is None or self._closed:
            raise SessionLostError("the session is closed")
        return request(self._client)

    def get_result[T](self, pending: PendingResult[T], timeout: float) -> T:
        """Wait for the result of a request from `send`. Raises as `call` does."""
        if self._handler is None:
            raise SessionLostError("the session is closed")
        try:
            return self._handler.get_result(pending, timeout)
        except SessionLostError:
            self.close(graceful=not self._resumable)
            raise

    def close(self, timeout: float = 0.0, *, graceful: bool = True) -> None:
        """Close the session in the background, and wait for at most `timeout` seconds. Safe to call twice.

        Without `graceful`, only the connection is closed. The server keeps the session until it expires or is resumed.
        """
        with self._lock:
            self._closed = True
            if self._close_thread is None and self._client is not None and self._handler is not None:
                args = (self._handler, self._client, graceful)
                self._close_thread = threading.Thread(
                    target=self._close_client, args=args, name=f"zk-{self.pod.name}-end", daemon=True
                )
                self._close_thread.start()
            close_thread = self._close_thread
        if close_thread is not None and timeout > 0:
            close_thread.join(timeout)

    def _close_client(self, handler: DialerHandler, client: KazooClientProtocol, graceful: bool) -> None:
        handler.close_client(client, graceful)
        if self.id is not None:
            release_session(self.id[0], self)


def _describe_open_failure(handler: DialerHandler, timeout: float) -> str:
    if handler.dial_error:
        return handler.dial_error
    if handler.is_disconnected:
        return "not accepting sessions"
    return f"no session after {format_duration(timeout)}"
