"""Follows container logs across disconnects without losing or repeating a line.

Each log has its own daemon thread. After a stream ends, the pod is read again to decide whether the log has ended too.
A container that has not started is waited for. A broken stream is resumed silently, unless that takes minutes.
"""

import random
import re
import threading
from collections.abc import AsyncGenerator
from contextlib import aclosing
from itertools import chain

from msgspec import Struct

from zktui.clients.kube.api.batch_queue import BatchQueue
from zktui.clients.kube.api.log_lines import LogLineDecoder, to_since_time
from zktui.clients.kube.api.log_rotation import HEAD_BYTES, describe_rotation, find_lifetime
from zktui.clients.kube.api.resources import PODS
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.transport import Query, ResponseStream, StreamBrokenError, Transport
from zktui.core.interfaces import LogBatch, LogRange, NoResponse, Rejection
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.util.concurrency import report_handled_error
from zktui.util.structs import replace
from zktui.util.text import parse_timestamp

READ_SIZE = 262_144
SLOW_LINK_FACTOR = 4
"""The kubelet gets this many times as long as the API server took for the pod, on top of `response_timeout`."""
MAX_PENDING_BATCHES = 8
"""How many batches may queue up for a slow reader. Beyond that, reading stops and TCP applies backpressure."""
_KUBELET_REQUEST_PATTERN = re.compile(r'^Get "[^"]*/containerLogs/[^"]*": ')
_SILENT_NODE_MESSAGE = "its node does not respond"


class LogIntervals(Struct, frozen=True):
    """Timeouts and backoff limits for log streams, in seconds."""

    idle_timeout: float = 60.0
    """A stream that is quiet for this long is reopened, because its connection may be half-open."""
    initial_backoff: float = 0.25
    max_backoff: float = 5.0
    retry_timeout: float = 120.0
    """The follower gives up after failing continuously for this long."""
    response_timeout: float = 6.0
    """A read of the existing log ends if the kubelet does not respond for this long, as on a dead node."""
    stall_timeout: float = 60.0
    """Once such a read has delivered lines, it ends only after this long without further ones."""


class PodLogSource:
    """The implementation of `LogSource`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._intervals = LogIntervals()

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        """Follow a container's log.

        Closing the generator (`aclose`) ends the thread and connection within milliseconds.
        """
        query: Query = {"container": container, "follow": True, "timestamps": True, "tailLines": tail}
        async with aclosing(self._stream_batches(_LogFollower, pod, query, cursor)) as batches:
            async for batch in batches:
                yield batch

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncGenerator[LogBatch]:
        """Read a range of a container's log. Unlike `follow`, this stops at the current end of the log."""
        query: Query = {"container": container, "timestamps": True, "previous": log_range.previous}
        if log_range.tail is not None:
            query = {**query, "tailLines": log_range.tail}
        cursor = LogCursor(log_range.since, 0) if log_range.since else None
        async with aclosing(self._stream_batches(_LogRangeReader, pod, query, cursor)) as batches:
            async for batch in batches:
                yield batch

    async def _stream_batches(
        self, follower_type: type[_LogFollower], pod: PodKey, query: Query, cursor: LogCursor | None
    ) -> AsyncGenerator[LogBatch]:
        queue: BatchQueue[LogBatch] = BatchQueue(MAX_PENDING_BATCHES)
        follower = follower_type(self._transport, self._intervals, queue, pod=pod, query=query, cursor=cursor)
        threading.Thread(target=follower.run, name=f"zktui-log-{pod.name}", daemon=True).start()
        try:
            end_reason = ""
            while not end_reason:
                batches = await queue.take()
                end_reason = batches[-1].end_reason
                yield _merge_batches(batches)
        finally:
            follower.close()
            queue.close()


def _merge_batches(batches: list[LogBatch]) -> LogBatch:
    if len(batches) == 1:
        return batches[0]
    lines = tuple(chain.from_iterable(batch.lines for batch in batches))
    return replace(batches[-1], lines=lines, truncation_reason="".join(batch.truncation_reason for batch in batches))


class _LogEndedError(Exception):
    """The log has no more lines. The message gives the reason."""


class _LogCompleteError(_LogEndedError):
    """The whole requested range has been read."""


class _LogDeniedError(_LogEndedError):
    """The user is not permitted to read the log."""


class _TransientError(Exception):
    """A failure that a retry may fix."""


class _LogFollower:
    """The background thread that follows one log."""

    def __init__(
        self,
        transport: Transport,
        intervals: LogIntervals,
        queue: BatchQueue[LogBatch],
        pod: PodKey,
        query: Query,
        cursor: LogCursor | None,
    ) -> None:
        self._transport = transport
        self._intervals = intervals
        self._queue = queue
        self._pod = pod
        self._path = PODS.build_path(pod.namespace, pod.name)
        self._query = query
        self._container = str(query["container"])
        self._lines = LogLineDecoder(pod, cursor)
        self._status: structs.ContainerStatus | None = None
        self._decode_pod = structs.get_decoder(structs.Pod).decode
        self._closed = threading.Event()
        self._lock = threading.Lock()
        self._stream: ResponseStream | None = None
        self._backoff = intervals.initial_backoff
        self._last_success_at = transport.clock.now()

    def close(self) -> None:
        """Stop the thread. This can be called from any other thread."""
        self._closed.set()
        with self._lock:
            if self._stream is not None:
                self._stream.close()

    def run(self) -> None:
        end_reason = ""
        complete = False
        denied = False
        while not end_reason and not self._closed.is_set():
            try:
                self._stream_once()
            except _LogEndedError as end:
                end_reason = str(end)
                complete = isinstance(end, _LogCompleteError)
                denied = isinstance(end, _LogDeniedError)
            except _TransientError as failure:
                end_reason = self._give_up_reason(failure)
                if not end_reason:
                    self._back_off()
            except Exception as error:  # noqa: BLE001 - the reader would otherwise wait forever
                end_reason = report_handled_error(error, f"the log of {self._pod.name}")

        last_batch = LogBatch(
            lines=(), cursor=self._lines.cursor, end_reason=end_reason, complete=complete, denied=denied
        )
        self._queue.put((last_batch,))

    def _give_up_reason(self, failure: _TransientError) -> str:
        """Return why there will be no retry after this failure, or ""."""
        failing_for = self._transport.clock.now() - self._last_success_at
        if failing_for > self._intervals.retry_timeout:
            return f"gave up after {failing_for:.0f}s: {failure}"
        return ""

    def _open_stream(self, query: Query) -> ResponseStream | Rejection | NoResponse:
        return self._transport.open_stream(self._path + "/log", query, self._intervals.idle_timeout)

    def _back_off(self) -> None:
        self._closed.wait(self._backoff * random.uniform(0.5, 1))  # noqa: S311 - jitter, not a secret
        self._backoff = min(self._intervals.max_backoff, self._backoff * 2)

    def _stream_once(self) -> None:
        """Read one stream to its end. A normal return means that the log should be resumed.

        Raises `_LogEndedError` or `_TransientError`.
        """
        self._check_container()
        self._lines.resume()
        stream = self._open()
        if stream is None:
            return

        start_cursor = self._lines.cursor
        try:
            ended = self._read(stream)
        finally:
            with self._lock:
                self._stream = None
            stream.release()

        if self._closed.is_set() or not ended:
            return
        if error := self._lines.find_kubelet_error():
            raise _LogEndedError(f"kubelet error: {error}")
        self._handle_end(start_cursor)

    def _handle_end(self, start_cursor: LogCursor | None) -> None:
        """Handle a stream that the server closed. Raises `_LogEndedError` if the log itself has ended."""
        # A stream also ends cleanly when its connection is closed gracefully. The pod's status tells the two apart.
        try:
            stop_reason = self._check_container()
        except _LogEndedError:
            self._emit(self._lines.finish())
            raise
        if stop_reason:
            self._emit(self._lines.finish())
            raise _LogEndedError(stop_reason)
        if self._lines.cursor == start_cursor:
            self._back_off()

    def _check_container(self) -> str:
        """Read the pod, and return why the container is not running, or "" if it is.

        Raises `_LogEndedError` if the pod is deleted, and `_TransientError` if it cannot be read.
        """
        reply = self._transport.get(self._path, self._decode_pod)
        if isinstance(reply, NoResponse):
            raise _TransientError(reply.error)
        if isinstance(reply, Rejection):
            raise self._classify_rejection(reply)

        pod = reply.value
        if pod.metadata.uid != self._pod.uid:
            raise _LogEndedError(f"pod {self._pod.name} was deleted and recreated")
        containers = (*(pod.spec.containers or ()), *(pod.spec.init_containers or ()))
        if all(container.name != self._container for container in containers):
            raise _LogEndedError(f"pod {self._pod.name} has no container {self._container}")

        statuses = (*(pod.status.container_statuses or ()), *(pod.status.init_container_statuses or ()))
        self._status = next((status for status in statuses if status.name == self._container), None)
        return self._not_running_reason()

    def _not_running_reason(self) -> str:
        """Return why the container was not running when the pod was last read, or ""."""
        state = self._status.state if self._status is not None else None
        if state is None or state.running is not None:
            return ""
        if (terminated := state.terminated) is not None:
            reason = terminated.reason or "exit"
            return f"container {self._container} exited ({reason}, code {terminated.exit_code})"
        waiting = state.waiting or structs.ContainerStateWaiting()
        reason = waiting.reason or "not started"
        return f"container {self._container} is waiting ({reason})"

    def _open(self) -> ResponseStream | None:
        query = dict(self._query)
        if (cursor := self._lines.cursor) is not None:
            if cursor.skip:  # otherwise nothing has been read yet
                query.pop("tailLines", None)
            query["sinceTime"] = to_since_time(cursor.stamp)

        reply = self._open_stream(query)
        if isinstance(reply, NoResponse):
            # The pod was just read, so the server is healthy. A log with no lines yet sends no response headers.
            self._last_success_at = self._transport.clock.now()
            raise _TransientError(reply.error)
        if isinstance(reply, Rejection):
            raise self._classify_rejection(reply)

        with self._lock:
            self._stream = reply
        if self._closed.is_set():
            reply.release()
            return None
        return reply

    def _classify_rejection(self, reply: Rejection) -> Exception:
        """Return the exception to raise for a rejected request.

        A 400 means that the container has not started yet. If it never will, the pod's status shows that.
        """
        if reply.is_not_found:
            return _LogEndedError(f"pod {self._pod.name} was deleted")
        if reply.is_forbidden:
            return _LogDeniedError(f"permission denied: {reply.message}")
        if reply.code == 400:
            self._last_success_at = self._transport.clock.now()
        message = _KUBELET_REQUEST_PATTERN.sub("the request to its node failed: ", reply.message)
        return _TransientError(f"{message} ({reply.code})")

    def _read(self, stream: ResponseStream) -> bool:
        """Read the stream. Return True if the server closed it, and False if it went idle.

        Raises `_TransientError` if the connection broke.
        """
        try:
            while data := stream.read(READ_SIZE):
                self._last_success_at = self._transport.clock.now()
                self._backoff = self._intervals.initial_backoff
                self._emit(self._lines.feed(data))
        except StreamBrokenError as broken:
            if broken.timed_out:
                return False
            raise _TransientError(broken.reason) from broken
        return True

    def _emit(self, lines: tuple[LogLine, ...]) -> None:
        if lines:
            self._queue.put((LogBatch(lines, self._lines.cursor),))


class _LogRangeReader(_LogFollower):
    """Reads the existing log without following it.

    The response is chunked, so a broken connection is detected as such, and a clean end means that the log is complete.
    """

    def __init__(
        self,
        transport: Transport,
        intervals: LogIntervals,
        queue: BatchQueue[LogBatch],
        pod: PodKey,
        query: Query,
        cursor: LogCursor | None,
    ) -> None:
        super().__init__(transport, intervals, queue, pod, query, cursor)
        self._since = parse_timestamp(cursor.stamp) if cursor is not None else None
        """The requested time, until the log has been checked for rotation."""
        self._has_lines = False
        self._progress_at = transport.clock.now()
        """When the read began, or last delivered new lines. A resumed stream's repeated lines are no progress."""
        self._round_trip = 0.0

    @property
    def _timeout(self) -> float:
        timeout = self._intervals.stall_timeout if self._has_lines else self._intervals.response_timeout
        return timeout + SLOW_LINK_FACTOR * self._round_trip

    def _give_up_reason(self, failure: _TransientError) -> str:
        waited = self._transport.clock.now() - self._progress_at
        # Another attempt would probably take as long to fail as the earlier ones did.
        return str(failure) if waited > self._timeout / 2 else ""

    def _check_container(self) -> str:
        sent_at = self._transport.clock.now()
        reason = super()._check_container()
        self._round_trip = self._transport.clock.now() - sent_at
        return reason

    def _open_stream(self, query: Query) -> ResponseStream | Rejection | NoResponse:
        sent_at = self._transport.clock.now()
        reply = self._transport.open_stream(self._path + "/log", query, self._timeout)
        if isinstance(reply, NoResponse) and self._transport.clock.now() - sent_at >= self._timeout:
            return replace(reply, error=_SILENT_NODE_MESSAGE)  # The API server itself has just sent the pod.
        return reply

    def _read(self, stream: ResponseStream) -> bool:
        if not super()._read(stream):
            raise _TransientError(_SILENT_NODE_MESSAGE)
        return True

    def _emit(self, lines: tuple[LogLine, ...]) -> None:
        first_stamp = next((line.stamp for line in lines if line.stamp), "")
        # The check comes before the first lines, because the caller may stop reading at any of them.
        if first_stamp:
            self._has_lines = True
            self._check_rotation(first_stamp)
        super()._emit(lines)
        if first_stamp:
            self._progress_at = self._transport.clock.now()

    def _handle_end(self, start_cursor: LogCursor | None) -> None:  # noqa: ARG002  # overrides
        self._emit(self._lines.finish())
        self._check_rotation(first_stamp="")
        raise _LogCompleteError("end of log")

    def _check_rotation(self, first_stamp: str) -> None:
        """Report once if the log starts too late.

        `first_stamp` is the first line's timestamp, or "" if there is no line.
        """
        since = self._since
        self._since = None
        now = self._transport.clock.timestamp()
        lifetime = find_lifetime(self._status, now, previous=bool(self._query["previous"]))
        if since is None or lifetime is None or not lifetime.may_lack_lines(since, first_stamp):
            return

        try:
            reason = describe_rotation(self._read_head(), lifetime, since)
        except _TransientError as error:
            reason = f"cannot check whether the log was rotated ({error})"
        if reason:
            self._queue.put((LogBatch(lines=(), cursor=None, truncation_reason=reason),))

    def _read_head(self) -> str:
        """Return the beginning of the log, regardless of the requested time. Raises `_TransientError`."""
        query = {**self._query, "limitBytes": HEAD_BYTES}
        query.pop("tailLines", None)
        reply = self._open_stream(query)
        if not isinstance(reply, ResponseStream):
            raise _TransientError(reply.message if isinstance(reply, Rejection) else reply.error)

        head = b""
        try:
            while len(head) < HEAD_BYTES and (data := reply.read(HEAD_BYTES)):
                head += data
        except StreamBrokenError as broken:
            raise _TransientError(broken.reason) from broken
        finally:
            reply.release()
        return head.decode("utf-8", "replace")

    def _classify_rejection(self, reply: Rejection) -> Exception:
        if reply.code == 400:  # no such container, or no previous instance of it
            return _LogEndedError(reply.message)
        return super()._classify_rejection(reply)
