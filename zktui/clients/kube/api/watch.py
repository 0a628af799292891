"""Lists and watches one resource in a daemon thread, and turns the watch events into deltas.

It follows kubernetes.io/docs/reference/using-api/api-concepts: list, then watch from the list's resourceVersion.
Bookmarks advance that version. An expired version (410, in any of its three forms) causes a relist. A watch that ends
for any other reason resumes from the last version seen.
"""

import random
import threading
from collections.abc import AsyncGenerator
from typing import Any

from msgspec import Struct

from zktui.clients.kube.api.batch_queue import BatchQueue
from zktui.clients.kube.api.early_list import EarlyList, ListReply
from zktui.clients.kube.api.heartbeat import Heartbeat, HeartbeatIntervals
from zktui.clients.kube.api.resources import Resource
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.endpoint import MIN_RENEW_INTERVAL
from zktui.clients.kube.rest.errors import to_rejection
from zktui.clients.kube.rest.transport import RETRY_TIMEOUT, ResponseStream, StreamBrokenError, Transport
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.interfaces.deltas import (
    Batch,
    Delta,
    Remove,
    Reset,
    SourceFailure,
    SourceHeartbeat,
    SourceKind,
    Upsert,
    WatchedObject,
)
from zktui.util.concurrency import report_handled_error

_EVENT_DECODER = structs.get_decoder(structs.WatchEvent)
_OBJECT_DECODER = structs.get_decoder(structs.KubeObject)
_STATUS_DECODER = structs.get_decoder(structs.Status)


class WatchEventDecoder:
    """Splits and decodes the body of one watch response, and tracks its resourceVersion."""

    def __init__(self, kind: SourceKind, resource: Resource[Any, WatchedObject | None], version: str) -> None:
        self.version = version
        """The resourceVersion of the newest event, from which the next watch resumes."""
        self.error: Rejection | None = None
        """The Status of an ERROR event, which ends the watch. Code 410 requires a relist."""
        self._kind = kind
        self._convert = resource.convert
        self._decode = structs.get_decoder(resource.wire_type).decode
        self._tail = b""

    def feed(self, data: bytes, seen_at: float) -> list[Delta]:
        """Return the deltas of the lines that `data` completes. Raises `msgspec.DecodeError` for an invalid event."""
        first, *lines = data.split(b"\n")
        if not lines:
            self._tail += first
            return []
        deltas: list[Delta] = []
        for line in (self._tail + first, *lines[:-1]):
            if line and self.error is None:
                self._decode_event(line, seen_at, deltas)
        self._tail = lines[-1]
        return deltas

    def _decode_event(self, line: bytes, seen_at: float, deltas: list[Delta]) -> None:
        event = _EVENT_DECODER.decode(line)
        match event.type:
            case "ADDED" | "MODIFIED":
                item = self._decode(event.object)
                self.version = item.metadata.resource_version
                converted = self._convert(item)
                if converted is not None:
                    deltas.append(Upsert(self._kind, converted, seen_at))
                else:
                    deltas.append(Remove(self._kind, item.metadata.uid, seen_at))
            case "DELETED":
                meta = _OBJECT_DECODER.decode(event.object).metadata
                self.version = meta.resource_version
                deltas.append(Remove(self._kind, meta.uid, seen_at))
            case "BOOKMARK":
                self.version = _OBJECT_DECODER.decode(event.object).metadata.resource_version
                deltas.append(SourceHeartbeat(self._kind, seen_at))
            case "ERROR":
                status = _STATUS_DECODER.decode(event.object)
                self.error = to_rejection(status, status.code, seen_at)
            case _:
                pass  # an event type from a newer API; a relist will pick up its effect


MIN_WATCH_DURATION = 1.0
"""A watch that ends within this many seconds without any event counts as a failure, to prevent a busy loop."""


class WatchIntervals(Struct, frozen=True):
    """Timeouts and backoff limits for watches, in seconds."""

    heartbeat: HeartbeatIntervals = HeartbeatIntervals()
    watch_timeout: int = 290
    """The `timeoutSeconds` after which the server ends each watch. It is jittered by up to 10%."""
    idle_timeout: float = 90.0
    """A watch that receives no bytes for this long is reopened. Bookmarks arrive about once a minute."""
    initial_backoff: float = 0.25
    max_backoff: float = 5.0
    """The upper limit of the backoff, before jitter."""
    denied_backoff: float = 30.0
    """The delay between attempts while the watch is forbidden. The permission may be granted later."""
    retry_timeout: float = 10.0
    """How long a caller that waits for the first list should keep waiting through transient failures."""


class _WatchError(Exception):
    """A failure that the source reports as a `SourceFailure` before it retries."""

    def __init__(
        self, reason: str, *, permanent: bool = False, retry_after: float | None = None, transient: bool = True
    ) -> None:
        super().__init__(reason)
        self.reason = reason
        self.permanent = permanent
        self.retry_after = retry_after
        self.transient = transient
        """Whether the next attempt may succeed."""


def _to_watch_error(reply: Rejection | NoResponse) -> _WatchError:
    if isinstance(reply, NoResponse):
        return _WatchError(reply.error)
    match reply.code:
        case 401:
            return _WatchError(
                errors.describe_unauthorized(reply.message), retry_after=MIN_RENEW_INTERVAL, transient=False
            )
        case 403 | 404 | 405:
            return _WatchError(f"{reply.message} ({reply.code})", permanent=True, transient=False)
        case _:
            return _WatchError(f"{reply.message} ({reply.code})", retry_after=reply.retry_after)


def request_list(
    transport: Transport, resource: Resource[Any, WatchedObject | None], namespace: str | None
) -> ListReply:
    """Request the list from which a watch of the resource starts. Blocks."""
    path = resource.build_path(namespace)
    return transport.list_all(path, resource.wire_type, resource.convert, resource.selector_query)


class WatchSource:
    """The implementation of `DeltaSource` for one resource."""

    def __init__(
        self,
        transport: Transport,
        heartbeat: Heartbeat,
        kind: SourceKind,
        resource: Resource[Any, WatchedObject | None],
        namespace: str | None,
        intervals: WatchIntervals,
        version: str = "",
        early_list: EarlyList | None = None,
    ) -> None:
        """Pass the `version` of a list that the reader already has to start with `SourceHeartbeat`, not `Reset`."""
        self._watch_args = (transport, kind, resource, namespace, intervals, version, early_list)
        self._heartbeat = heartbeat
        self._kind = kind

    @property
    def kinds(self) -> tuple[SourceKind, ...]:
        return (self._kind,)

    async def open(self) -> AsyncGenerator[Batch]:
        """Yield batches until closed. Closing (`aclose`) ends the thread and its connection within milliseconds."""
        queue: BatchQueue[Delta] = BatchQueue()
        watch = _WatchThread(queue, *self._watch_args)
        watch.start()
        self._heartbeat.add_listener(watch.on_heartbeat)
        try:
            while True:
                yield tuple(await queue.take())
        finally:
            self._heartbeat.remove_listener(watch.on_heartbeat)
            watch.close()
            queue.close()


class _WatchThread:
    """The background thread of an open `WatchSource`."""

    def __init__(
        self,
        queue: BatchQueue[Delta],
        transport: Transport,
        kind: SourceKind,
        resource: Resource[Any, WatchedObject | None],
        namespace: str | None,
        intervals: WatchIntervals,
        version: str,
        early_list: EarlyList | None,
    ) -> None:
        self._queue = queue
        self._transport = transport
        self._kind = kind
        self._resource = resource
        self._namespace = namespace
        self._early_list = early_list
        self._path = resource.build_path(namespace)
        self._selector_query = resource.selector_query
        self._intervals = intervals
        self._closed = threading.Event()
        self._wakeup = threading.Event()
        self._lock = threading.Lock()
        self._stream: ResponseStream | None = None
        self._live = False
        self._abort_reason = ""
        self._backoff = intervals.initial_backoff
        self._version = version
        self._relisted = False

    def start(self) -> None:
        threading.Thread(target=self._run, name=f"zktui-watch-{self._kind}", daemon=True).start()

    def close(self) -> None:
        """Stop the thread. This can be called from any other thread."""
        self._closed.set()
        self._wakeup.set()
        with self._lock:
            if self._stream is not None:
                self._stream.close()

    def on_heartbeat(self, seen_at: float, error: str) -> None:
        """Confirm that the watch is live if the probe succeeded. Otherwise abort the stream, which could hang."""
        if not error:
            self._wakeup.set()  # the server is reachable again, so cut any backoff short
            if self._live:
                self._queue.put((SourceHeartbeat(self._kind, seen_at),))
            return

        with self._lock:
            reported = not self._live  # a watch that is not live has already reported a failure, or never started
            self._live = False
            if self._stream is not None:
                self._abort_reason = error
                self._stream.close()
        if not reported:
            self._queue.put((SourceFailure(self._kind, error, self._transport.clock.now()),))

    def _run(self) -> None:
        while not self._closed.is_set():
            try:
                if not self._version:
                    self._list()
                self._watch_once()
            except _WatchError as failure:
                self._report_failure(failure)
            except Exception as error:  # noqa: BLE001 - if the thread died, stale objects would look live
                self._version = ""
                self._report_failure(_WatchError(report_handled_error(error, f"the watch of {self._kind}")))

    def _report_failure(self, failure: _WatchError) -> None:
        self._live = False
        retry_timeout = 0.0
        if failure.transient:
            retry_timeout = max(self._intervals.retry_timeout, RETRY_TIMEOUT if failure.retry_after else 0.0)
        now = self._transport.clock.now()
        delta = SourceFailure(self._kind, failure.reason, now, permanent=failure.permanent, grace_period=retry_timeout)
        self._queue.put((delta,))
        self._back_off(failure)

    def _back_off(self, failure: _WatchError) -> None:
        """Wait before the next attempt.

        The delay is `denied_backoff` for a permanent failure, or the server's Retry-After if it sent one. Otherwise it
        is an exponential backoff with jitter, which a successful heartbeat cuts short.
        """
        if failure.permanent:
            self._closed.wait(self._intervals.denied_backoff)
        elif failure.retry_after:
            self._closed.wait(failure.retry_after * random.uniform(1, 1.2))  # noqa: S311 - jitter, not a secret
        else:
            self._wakeup.clear()
            if not self._closed.is_set():
                self._wakeup.wait(self._next_backoff())

    def _next_backoff(self) -> float:
        delay = self._backoff
        self._backoff = min(self._intervals.max_backoff, self._backoff * 2)
        return delay * random.uniform(0.5, 1)  # noqa: S311 - jitter, not a secret

    def _list(self) -> None:
        reply = self._early_list.take() if self._early_list is not None else None
        if reply is None:
            reply = request_list(self._transport, self._resource, self._namespace)
        if not isinstance(reply, Success):
            raise _to_watch_error(reply)
        items, self._version = reply.value
        self._live = True
        self._queue.put((Reset(self._kind, tuple(items), reply.at),))

    def _watch_once(self) -> None:
        """Run one watch request to its end. The caller then starts the next one. Raises `_WatchError`."""
        started = self._transport.clock.now()
        stream = self._open()
        if stream is None:
            return
        if not self._live:  # resumed after a disconnect; the missed changes arrive as events
            self._live = True
            self._queue.put((SourceHeartbeat(self._kind, started),))

        decoder = WatchEventDecoder(self._kind, self._resource, self._version)
        try:
            self._follow(stream, decoder)
        finally:
            with self._lock:
                self._stream = None
            stream.release()

        progressed = decoder.version != self._version
        self._version = decoder.version
        if self._abort_reason:
            reason = self._abort_reason
            self._abort_reason = ""
            raise _WatchError(reason)
        if decoder.error is not None:
            self._handle_rejection(decoder.error)
        elif progressed:
            self._backoff = self._intervals.initial_backoff
            self._relisted = False
        elif self._transport.clock.now() - started < MIN_WATCH_DURATION:
            self._closed.wait(self._next_backoff())

    def _open(self) -> ResponseStream | None:
        """Open the watch stream. Return None if the resourceVersion has expired or the source was closed meanwhile."""
        jitter = random.uniform(0.9, 1.1)  # noqa: S311 - keeps the watches from renewing at once
        query = {
            **self._selector_query,
            "watch": True,
            "allowWatchBookmarks": True,
            "resourceVersion": self._version,
            "timeoutSeconds": int(self._intervals.watch_timeout * jitter),
        }
        open_timeout = self._transport.timeouts.read
        reply = self._transport.open_stream(self._path, query, self._intervals.idle_timeout, open_timeout=open_timeout)
        if isinstance(reply, Rejection):
            self._handle_rejection(reply)
            return None
        if isinstance(reply, NoResponse):
            raise _to_watch_error(reply)

        with self._lock:
            self._stream = reply
        if self._closed.is_set():
            reply.release()
            return None
        return reply

    def _follow(self, stream: ResponseStream, decoder: WatchEventDecoder) -> None:
        """Forward the stream's deltas until it ends. An idle stream also ends here, and is then resumed."""
        try:
            while decoder.error is None and (data := stream.read()):
                deltas = decoder.feed(data, self._transport.clock.now())
                if deltas:
                    self._queue.put(deltas)
        except StreamBrokenError as broken:
            if not broken.timed_out:
                self._version = decoder.version
                raise _WatchError(broken.reason) from broken
        except structs.DECODE_ERRORS as error:
            self._version = ""
            raise _WatchError(f"invalid watch event from the API server: {error}") from error

    def _handle_rejection(self, error: Rejection) -> None:
        """Schedule a relist after a 410 (expired version), and raise `_WatchError` for any other rejection.

        Only the first relist in a row is immediate.
        """
        if error.code != 410:
            raise _to_watch_error(error)
        self._version = ""
        if self._relisted:
            self._closed.wait(self._next_backoff())
        self._relisted = True
