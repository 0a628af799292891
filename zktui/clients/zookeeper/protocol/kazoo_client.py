"""kazoo's client over one connection that the Dialer opens.

This is the only module that may use private parts of kazoo. Check them against kazoo's source before raising its
version cap in pyproject.toml. It is imported with the first session, because many commands need none.
"""

from __future__ import annotations

import atexit
import contextlib
import itertools
import logging
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar, cast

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
from kazoo.protocol.serialization import Watch
from kazoo.protocol.states import KazooState, KeeperState
from kazoo.retry import KazooRetry

from zktui.clients.zookeeper.connection.endpoints import NoClients
from zktui.clients.zookeeper.protocol.types import (
    LONGEST_DIAL,
    Client,
    NotForUs,
    Pending,
    Refusal,
    SessionId,
    SessionLost,
)
from zktui.core.interfaces import Dialer
from zktui.core.interfaces.znodes import WatchEventType, WatchListener
from zktui.core.kube.objects import PodKey

_log = logging.getLogger("kazoo")
# kazoo warns of each lost connection, and a logger without a handler prints warnings over the screen.
_log.addHandler(logging.NullHandler())
_log.propagate = False

_LOST = (ConnectionLoss, ConnectionClosedError, SessionExpiredError, AuthFailedError)
T = TypeVar("T")


_Select = Callable[..., tuple[list[Any], list[Any], list[Any]]]


class Handler(SequentialThreadingHandler):
    """kazoo's threads and sockets: the one connection is dialled, and no thread prints or outlives the program."""

    def __init__(self, dialer: Dialer, pod: PodKey, port: int, timeout: float) -> None:
        super().__init__()
        self._dial = dialer.dial
        self._pod, self._port, self._timeout = pod, port, timeout
        self.sock: socket.socket | None = None
        self.connected = time.monotonic() + LONGEST_DIAL
        """When the connection stood, by `time.monotonic`; before that, when it is given up."""
        self.failure = ""
        """Why dialling failed."""
        self.refused = False
        """No other try would fare better."""

    def create_connection(self, *_args: object, **_options: object) -> socket.socket:
        try:
            self.sock = self._dial(self._pod, self._port, self._timeout)
        except OSError as error:
            self.failure = error.strerror or str(error) or "it can't be reached"
            self.refused = isinstance(error, NoClients)
            raise
        self.connected = time.monotonic()
        return self.sock

    def spawn(self, func: Callable[..., object], *args: object, **kwargs: object) -> threading.Thread:
        def run() -> None:
            try:
                func(*args, **kwargs)
            except Exception as error:  # noqa: BLE001 - an uncaught one would be printed over the screen
                _log.debug("kazoo's thread ended: %r", error)

        thread = threading.Thread(target=run, name=f"zk-{self._pod.name}", daemon=True)
        thread.start()
        return thread

    def start(self) -> None:
        super().start()
        atexit.unregister(self.stop)  # it would join threads at exit, and these are daemons for a reason

    @property
    def over(self) -> bool:
        """The connection was tried, and there is none now."""
        return bool(self.failure) or (self.sock is not None and self.sock.fileno() < 0)

    def select(self, *args: Any, **options: Any) -> tuple[list[Any], list[Any], list[Any]]:
        """TLS and `Many` may have read more than was taken: of that the socket itself says nothing."""
        sock: Any = self.sock
        wait = cast("_Select", super().select)  # pyright: ignore[reportUnknownMemberType]  # kazoo has no types
        if sock not in args[0] or not hasattr(sock, "pending") or not sock.pending():
            return wait(*args, **options)
        ready = wait(args[0], args[1], args[2], 0)
        return [sock, *(each for each in ready[0] if each is not sock)], ready[1], ready[2]

    def answer(self, pending: Pending[T], timeout: float) -> T:
        """What the server answered. Raises Refusal, and SessionLost when no answer can come any more."""
        try:
            return pending.get(timeout=timeout)
        except NoNodeError:
            raise Refusal("it is gone", gone=True, code=_code(NoNodeError)) from None
        except NoAuthError:
            raise Refusal("not permitted by its ACL", closed=True, code=_code(NoAuthError)) from None
        except SessionClosedRequireSaslError:
            raise NotForUs("its sessions need authentication") from None
        except KazooTimeoutError:
            raise SessionLost(f"no answer in {timeout:g} s") from None
        except _LOST:
            raise SessionLost("the connection was lost") from None
        except KazooException as error:
            raise Refusal(f"ZooKeeper answered {type(error).__name__}", code=_code(error)) from error

    def end(self, client: Client, goodbye: bool) -> None:
        """Say goodbye for half a second, then cut the connection, and free what kazoo holds."""
        if not goodbye:
            self._cut()
        cut = threading.Timer(0.5, self._cut)
        cut.daemon = True
        cut.start()
        # Whatever kazoo finds wrong with a connection that is being thrown away is of no interest.
        with contextlib.suppress(KazooException, OSError, AttributeError):
            client.stop()
        cut.cancel()
        self._cut()
        with contextlib.suppress(Exception):  # kazoo raises a bare one when its thread still dials
            client.close()

    def _cut(self) -> None:
        if self.sock is not None:
            with contextlib.suppress(OSError):
                self.sock.shutdown(socket.SHUT_RDWR)


_HAPPENINGS = {
    1: WatchEventType.CREATED,
    2: WatchEventType.DELETED,
    3: WatchEventType.CHANGED,
    4: WatchEventType.CHILDREN,
}


def _code(error: object) -> int:
    """As org.apache.zookeeper.KeeperException.Code has it; 0 for an error of kazoo's own."""
    found: object = getattr(error, "code", 0)
    return found if isinstance(found, int) else 0


class _Client(KazooClient):
    """With requests that kazoo has no methods for."""

    @property
    def past(self) -> bool:
        return cast("Any", self).client_state == KeeperState.CONNECTED_RO

    def request(self, record: object) -> object:
        answer = cast("Any", self).handler.async_result()
        # kazoo has no public way to send a request type that it does not know.
        cast("Any", self)._call(record, answer)
        return answer

    def listen(self, listener: WatchListener) -> None:
        read: Any = Watch.deserialize  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]

        def happened(raw: bytes, at: int) -> None:
            event = read(raw, at)[0]
            if (what := _HAPPENINGS.get(event.type)) is not None:
                listener(what, event.path)

        def ended(state: str) -> None:
            if state != KazooState.CONNECTED:
                listener(WatchEventType.SESSION_LOST, "")

        # kazoo's public watchers fire only for their own path, so they would miss the events of a recursive watch.
        cast("Any", self)._connection._read_watch_event = happened
        cast("Any", self).add_listener(ended)

    def stay(self) -> None:
        """Stay on a read-only member. kazoo would search for a writable one, and has no option to turn that off."""
        cast("Any", self)._connection._server_pinger = lambda: itertools.repeat(False)


def make(
    handler: Handler,
    port: int,
    timeout: float,
    resume: SessionId | None,
    over: Callable[[], bool],
    *,
    without_quorum: bool = False,
) -> Client:
    """A client, not started, for a new session or for the one that is to be taken up again.

    `timeout` is the session's. `without_quorum`: it may be with a member that answers reads alone.
    """
    # Of a session that can't be taken up kazoo says so only while it waits to try anew; by then `over` has ended it.
    retry: Any = KazooRetry(max_tries=2, delay=0.3, interrupt=over) if resume else KazooRetry(max_tries=1)
    # The address is never used: the handler dials. As a number it needs no DNS.
    client = cast("Callable[..., _Client]", _Client)(
        f"127.0.0.1:{port}",
        timeout=timeout,
        client_id=resume,
        handler=handler,
        connection_retry=retry,
        randomize_hosts=False,
        read_only=without_quorum,
    )
    client.stay()
    return cast("Client", client)


def expired(client: Client) -> bool:
    return client.client_state == KeeperState.EXPIRED_SESSION
