"""A periodic health probe, shared by all watches, that detects half-open connections.

A watch can be quiet for a minute (the usual bookmark interval), and TCP keepalive only tests the first hop's kernel.
One cheap request therefore tests the network, any proxies and the API server's own health (`/livez`, which includes its
storage). It also tests the credentials: a watch outlives the credentials that opened it, and would not reveal their
expiry for minutes.
"""

import threading
from collections.abc import Callable

from msgspec import Struct

from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.transport import Transport
from zktui.core.interfaces import Rejection

HeartbeatListener = Callable[[float, str], None]
"""Called on the heartbeat thread with the probe's monotonic send time and its error, or "" on success."""


class HeartbeatIntervals(Struct, frozen=True):
    """The probe interval and timeout, in seconds. An outage is detected within `interval + 2 * timeout`."""

    interval: float = 2.0
    timeout: float = 2.0


class Heartbeat:
    """Probes the API server periodically while at least one listener is registered."""

    PROBE_PATH = "/livez"

    def __init__(self, transport: Transport, intervals: HeartbeatIntervals) -> None:
        self._transport = transport
        self._intervals = intervals
        self._lock = threading.Lock()
        self._listeners: tuple[HeartbeatListener, ...] = ()
        self._stop = threading.Event()
        self._thread: threading.Thread | None = None

    def add_listener(self, listener: HeartbeatListener) -> None:
        with self._lock:
            self._listeners = (*self._listeners, listener)
            if self._thread is None:
                self._stop = threading.Event()
                self._thread = threading.Thread(
                    target=self._run, args=(self._stop,), name="zktui-heartbeat", daemon=True
                )
                self._thread.start()

    def remove_listener(self, listener: HeartbeatListener) -> None:
        with self._lock:
            self._listeners = tuple(other for other in self._listeners if other != listener)
            if not self._listeners:
                self._stop_thread()

    def close(self) -> None:
        with self._lock:
            self._listeners = ()
            self._stop_thread()

    def _stop_thread(self) -> None:
        self._stop.set()
        self._thread = None

    def _run(self, stop: threading.Event) -> None:
        while not stop.wait(self._intervals.interval):
            sent_at = self._transport.clock.now()
            # One slow response is not an outage, but two in a row are.
            error = self._probe() and self._probe()
            for listener in self._listeners:
                listener(sent_at, error)

    def _probe(self) -> str:
        """Probe the API server once. Return the error, or "" if it is healthy."""
        failure = self._transport.probe(self.PROBE_PATH, self._intervals.timeout)
        if failure is None:
            return ""
        if not isinstance(failure, Rejection):
            return failure.error

        if failure.code == 401:
            # The credentials are at fault only if a path that accepted them at startup rejects them too.
            version_failure = self._transport.probe("/version", self._intervals.timeout)
            if isinstance(version_failure, Rejection) and version_failure.code == 401:
                return errors.describe_unauthorized(version_failure.message)
            return ""
        if failure.code < 500:  # The server is up. It may forbid /livez or not serve it.
            return ""
        return f"the API server is unhealthy (HTTP {failure.code} on {self.PROBE_PATH})"
