"""kazoo's client over one connection that a `Dialer` opens.

This is the only module that may use private parts of kazoo. Check them against kazoo's source before raising its
version cap in pyproject.toml. It is imported with the first session, because many commands need none.
"""

import atexit
import contextlib
import itertools
import logging
import socket
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any, cast

from kazoo.client import KazooClient
from kazoo.exceptions import (
    AuthFailedError,
    ConnectionClosedError,
    ConnectionLoss,
    KazooException,
    NoAuthError,
    NoNodeError,
    SessionClosedRequireSaslError,
    SessionExpiredError,
)
from kazoo.handlers.threading import KazooTimeoutError, SequentialThreadingHandler
from kazoo.protocol.connection import WATCH_XID
from kazoo.protocol.serialization import Watch
from kazoo.protocol.states import KazooState, KeeperState
from kazoo.retry import KazooRetry

from zktui.clients.zookeeper.connection.endpoints import UnusablePortError
from zktui.clients.zookeeper.protocol.batching import Batch, ErrorCode
from zktui.clients.zookeeper.protocol.types import (
    MAX_DIAL_SECONDS,
    KazooClientProtocol,
    PendingResult,
    RequestRejectedError,
    SessionDeniedError,
    SessionId,
    SessionLostError,
)
from zktui.core.interfaces import Dialer
from zktui.core.interfaces.znodes import WatchEventType, WatchListener
from zktui.core.interfaces.zookeeper import TunnelUnavailableError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.own_requests import record_own_requests
from zktui.util import debug_log
from zktui.util.debug_log import TimedRecord, zookeeper_log
from zktui.util.text import format_duration

_log = logging.getLogger("kazoo")
# kazoo warns of each lost connection, and a logger without a handler prints warnings over the screen.
_log.addHandler(logging.NullHandler())
_log.propagate = False

_CONNECTION_ERRORS = (ConnectionLoss, ConnectionClosedError, SessionExpiredError, AuthFailedError)


_Select = Callable[..., tuple[list[Any], list[Any], list[Any]]]


class DialerHandler(SequentialThreadingHandler):
    """A kazoo handler that dials its one connection through a `Dialer`. Its threads never print or outlive zktui."""

    def __init__(self, dialer: Dialer, pod: PodKey, port: int, timeout: float) -> None:
        super().__init__()
        self._dial = dialer.dial
        self._pod = pod
        self._port = port
        self._timeout = timeout
        self.member_name = pod.name
        self.member_uid = pod.uid
        self.sock: socket.socket | None = None
        self.connected_at = time.monotonic() + MAX_DIAL_SECONDS
        """When the connection was established, by `time.monotonic`. Until then, it is the deadline for dialing."""
        self.dial_error = ""
        """The reason why dialing failed, or ""."""
        self.permanent_failure = False
        """Whether a retry would fail in the same way."""
        self.is_tunnel_unavailable = False

    def create_connection(self, *_args: object, **_options: object) -> socket.socket:
        # kazoo's own reconnect would compete with the resumer for the session, or open a new one that nobody closes.
        if self.sock is not None:
            raise ConnectionAbortedError("the session's connection has ended")

        try:
            self.sock = self._dial(self._pod, self._port, self._timeout)
        except OSError as error:
            self.dial_error = error.strerror or str(error) or "unreachable"
            self.permanent_failure = isinstance(error, UnusablePortError)
            has_timed_out = isinstance(error.__cause__, TimeoutError)
            self.is_tunnel_unavailable = has_timed_out or isinstance(error, TunnelUnavailableError)
            raise
        self.connected_at = time.monotonic()
        return self.sock

    def spawn(self, func: Callable[..., object], *args: object, **kwargs: object) -> threading.Thread:
        def run() -> None:
            try:
                func(*args, **kwargs)
            except Exception as error:  # noqa: BLE001 - an uncaught error would be printed over the screen
                debug_log.zookeeper_log.debug("session thread failed: %s", debug_log.describe_exception(error))

        thread = threading.Thread(target=run, name=f"zk-{self._pod.name}", daemon=True)
        thread.start()
        return thread

    def start(self) -> None:
        super().start()
        atexit.unregister(self.stop)  # It would join the threads at exit, and they are daemons on purpose.

    @property
    def is_disconnected(self) -> bool:
        """Whether dialing failed or the connection has been closed."""
        return bool(self.dial_error) or (self.sock is not None and self.sock.fileno() < 0)

    def select(self, *args: Any, **options: Any) -> tuple[list[Any], list[Any], list[Any]]:
        """Select as kazoo does, but also report data that is buffered by TLS or the batching socket."""
        sock: Any = self.sock
        base_select = cast("_Select", super().select)  # pyright: ignore[reportUnknownMemberType]  # kazoo has no types
        readers, writers, errors = args[:3]
        has_buffered_data = sock in readers and hasattr(sock, "pending") and sock.pending()
        if not has_buffered_data:
            return base_select(*args, **options)

        readable, writable, failed = base_select(readers, writers, errors, 0)
        others = [other for other in readable if other is not sock]
        return [sock, *others], writable, failed

    def get_result[T](self, pending: PendingResult[T], timeout: float) -> T:
        """Wait for the server's reply. Raises `RequestRejectedError`, or `SessionLostError` if no reply can arrive."""
        try:
            return pending.get(timeout=timeout)
        except NoNodeError:
            code = _get_error_code(NoNodeError)
            raise RequestRejectedError("znode does not exist", no_node=True, code=code) from None
        except NoAuthError:
            code = _get_error_code(NoAuthError)
            raise RequestRejectedError("denied by the znode's ACL", no_auth=True, code=code) from None
        except SessionClosedRequireSaslError:
            raise SessionDeniedError("the server requires authentication") from None
        except KazooTimeoutError:
            raise SessionLostError(f"no response in {format_duration(timeout)}") from None
        except _CONNECTION_ERRORS:
            raise SessionLostError("connection lost") from None
        except KazooException as error:
            code = _get_error_code(error)
            raise RequestRejectedError(f"ZooKeeper returned {type(error).__name__}", code=code) from error

    def close_client(self, client: KazooClientProtocol, graceful: bool) -> None:
        """Close the client and free kazoo's resources.

        A graceful close gets half a second before the socket is shut down.
        """
        if not graceful:
            self._shut_down_socket()
        timer = threading.Timer(0.5, self._shut_down_socket)
        timer.daemon = True
        timer.start()
        # Errors from a connection that is being discarded do not matter.
        with contextlib.suppress(KazooException, OSError, AttributeError):
            client.stop()
        timer.cancel()
        self._shut_down_socket()
        with contextlib.suppress(Exception):  # kazoo raises a bare Exception while its thread is still dialing.
            client.close()

    def _shut_down_socket(self) -> None:
        if self.sock is not None:
            with contextlib.suppress(OSError):
                self.sock.shutdown(socket.SHUT_RDWR)


_WATCH_EVENT_TYPES = {
    1: WatchEventType.CREATED,
    2: WatchEventType.DELETED,
    3: WatchEventType.CHANGED,
    4: WatchEventType.CHILDREN,
}


def _get_error_code(error: object) -> int:
    """Return the error's org.apache.zookeeper.KeeperException.Code, or 0 for an error that kazoo itself raised."""
    code: object = getattr(error, "code", 0)
    return code if isinstance(code, int) else 0


class _ExtendedClient(KazooClient):
    """A kazoo client that can send requests for which kazoo has no methods."""

    @property
    def is_read_only(self) -> bool:
        return cast("Any", self).client_state == KeeperState.CONNECTED_RO

    def _call(self, request: object, async_object: Any) -> Any:
        """Queue a request and log it. Every method of kazoo sends its request through here."""
        if debug_log.is_enabled():
            async_object.rawlink(_start_debug_record(request, cast("Any", self).handler.member_name))
        return cast("Any", super())._call(request, async_object)

    def request(self, record: object) -> object:
        result = cast("Any", self).handler.async_result()
        # kazoo has no public way to send a request type that it does not know.
        self._call(record, result)
        return result

    def listen(self, listener: WatchListener) -> None:
        deserialize: Any = Watch.deserialize  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]

        def on_watch_event(raw: bytes, offset: int) -> None:
            event = deserialize(raw, offset)[0]
            if (event_type := _WATCH_EVENT_TYPES.get(event.type)) is not None:
                listener(event_type, event.path)

        def on_state_change(state: str) -> None:
            if state != KazooState.CONNECTED:
                listener(WatchEventType.SESSION_LOST, "")

        # kazoo's public watchers fire only for their own path, so they would miss the events of a recursive watch.
        cast("Any", self)._connection._read_watch_event = on_watch_event
        cast("Any", self).add_listener(on_state_change)

    def track_connection(self, listener: Callable[[int, bool], None]) -> None:
        def on_state_change(state: str) -> None:
            if state != KazooState.LOST:  # `client_id` is None while the session is suspended.
                listener(cast("Any", self)._session_id, state == KazooState.CONNECTED)

        cast("Any", self).add_listener(on_state_change)

    def track_replies(self, get_time: Callable[[], float], listener: Callable[[float], None]) -> None:
        connection = cast("Any", self)._connection
        submit = connection._submit
        read_header = connection._read_header
        unanswered_since: float | None = None

        def note_and_submit(request: object, timeout: float, xid: int | None = None) -> None:
            nonlocal unanswered_since
            if unanswered_since is None:
                unanswered_since = get_time()
            submit(request, timeout, xid)

        def read_and_report(timeout: float) -> tuple[Any, bytes, int]:
            nonlocal unanswered_since
            header, buffer, offset = read_header(timeout)
            if header.xid != WATCH_XID and unanswered_since is not None:
                listener(unanswered_since)
                unanswered_since = None
            return header, buffer, offset

        connection._submit = note_and_submit
        connection._read_header = read_and_report

    def count_requests(self, pod_uid: str) -> None:
        """Record every packet as zktui's own. Handshakes and pings do not pass through `_call`."""
        connection = cast("Any", self)._connection
        submit = connection._submit

        def count_and_submit(request: object, timeout: float, xid: int | None = None) -> None:
            record_own_requests(pod_uid, len(request.records) if isinstance(request, Batch) else 1)
            submit(request, timeout, xid)

        connection._submit = count_and_submit

    def disable_read_write_search(self) -> None:
        """Stay on a read-only member. kazoo would search for a writable one, and has no option to turn that off."""
        cast("Any", self)._connection._server_pinger = lambda: itertools.repeat(False)


def create_client(
    handler: DialerHandler,
    port: int,
    timeout: float,
    resume: SessionId | None,
    should_stop: Callable[[], bool],
    *,
    allow_read_only: bool = False,
) -> KazooClientProtocol:
    """Create an unstarted client for a new session, or for the session to resume.

    `timeout` is the session timeout. With `allow_read_only`, the session may be with a member that serves only reads.
    """
    # kazoo reports that a session cannot be resumed only while it waits to retry. By then `should_stop` has ended it.
    retry: Any = KazooRetry(max_tries=2, delay=0.3, interrupt=should_stop) if resume else KazooRetry(max_tries=1)
    # The address is never used, because the handler dials. A numeric address needs no DNS lookup.
    client = cast("Callable[..., _ExtendedClient]", _ExtendedClient)(
        f"127.0.0.1:{port}",
        timeout=timeout,
        client_id=resume,
        handler=handler,
        connection_retry=retry,
        randomize_hosts=False,
        read_only=allow_read_only,
    )
    client.disable_read_write_search()
    client.count_requests(handler.member_uid)
    return cast("KazooClientProtocol", client)


def is_expired(client: KazooClientProtocol) -> bool:
    return client.client_state == KeeperState.EXPIRED_SESSION


def _start_debug_record(request: object, member: str) -> Callable[[Any], None]:
    """Start timing a request, without its paths, data or credentials. Return the callback for kazoo's result."""
    parts = request.records if isinstance(request, Batch) else (request,)
    operations = _count_names(type(part).__name__.removesuffix("Request") for part in parts)
    record = TimedRecord(zookeeper_log, f"{operations} {member}")

    def finish(result: Any) -> None:
        value: object = result.value
        if isinstance(value, list):
            items = cast("list[object]", value)
            record.outcome = _count_names(f"error {item}" for item in items if isinstance(item, ErrorCode)) or "ok"
        record.finish(result.exception)

    return finish


def _count_names(names: Iterable[str]) -> str:
    return ",".join(name if count == 1 else f"{name}*{count}" for name, count in Counter(names).items())
