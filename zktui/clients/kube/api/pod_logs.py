"""Containers' logs, followed through cuts without losing or repeating a line.

One daemon thread for each. Whether a stream's end is the log's end is for the pod to say: it is read again after each.
A waiting container is waited for; a cut is repaired without a word, as long as that does not take minutes.
"""

from __future__ import annotations

import random
import threading
from collections.abc import AsyncGenerator
from contextlib import aclosing
from itertools import chain

from msgspec import Struct
from msgspec.structs import replace

from zktui.clients.kube.api.batcher import Outbox
from zktui.clients.kube.api.log_lines import LogBlocks, since_time
from zktui.clients.kube.api.log_rotation import HEAD_BYTES, describe_rotation, find_lifetime
from zktui.clients.kube.api.resources import PODS
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.transport import Query, Stream, StreamBroken, Transport
from zktui.core.interfaces import LogBatch, LogRange, NoResponse, Rejection
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.util.concurrency import report_handled_error
from zktui.util.text import parse_timestamp

READ_SIZE = 262_144
BATCHES = 8
"""Blocks that may wait for a slow reader; then the stream is left unread, and TCP holds the server back."""


class LogRhythm(Struct, frozen=True):
    """Seconds."""

    silence: float = 60.0
    """A stream that has been quiet for this long is resumed: it may be half open."""
    first_pause: float = 0.25
    longest_pause: float = 5.0
    patience: float = 120.0
    """Failures for this long in a row end it."""


class PodLogs:
    """Fulfils `core.interfaces.LogSource`."""

    def __init__(self, transport: Transport, rhythm: LogRhythm | None = None) -> None:
        self._transport = transport
        self._rhythm = rhythm or LogRhythm()

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        """Closing it (`aclose`) ends the thread and its connection within milliseconds."""
        query: Query = {"container": container, "follow": True, "timestamps": True, "tailLines": tail}
        async with aclosing(self._batches(_Follower, pod, query, cursor)) as batches:
            async for batch in batches:
                yield batch

    async def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncGenerator[LogBatch]:
        """As `follow`, but for its end."""
        query: Query = {"container": container, "timestamps": True, "previous": log_range.previous}
        if log_range.tail is not None:
            query = {**query, "tailLines": log_range.tail}
        cursor = LogCursor(log_range.since, 0) if log_range.since else None
        async with aclosing(self._batches(_Reader, pod, query, cursor)) as batches:
            async for batch in batches:
                yield batch

    async def _batches(
        self, kind: type[_Follower], pod: PodKey, query: Query, cursor: LogCursor | None
    ) -> AsyncGenerator[LogBatch]:
        outbox: Outbox[LogBatch] = Outbox(BATCHES)
        follower = kind(self._transport, self._rhythm, outbox, pod, query, cursor)
        threading.Thread(target=follower.run, name=f"zktui-log-{pod.name}", daemon=True).start()
        try:
            ended = ""
            while not ended:
                batches = await outbox.take()
                ended = batches[-1].end_reason
                yield _merged(batches)
        finally:
            follower.close()
            outbox.close()


def _merged(batches: list[LogBatch]) -> LogBatch:
    if len(batches) == 1:
        return batches[0]
    lines = tuple(chain.from_iterable(batch.lines for batch in batches))
    return replace(batches[-1], lines=lines, truncation_reason="".join(batch.truncation_reason for batch in batches))


class _Over(Exception):
    """There will be no more lines; the message says why."""


class _Complete(_Over):
    """All that there was has been read."""


class _Denied(_Over):
    """This user may not read it."""


class _Trouble(Exception):
    """Something that may pass; the message says what."""


class _Follower:
    """The thread's side of one followed log."""

    def __init__(
        self,
        transport: Transport,
        rhythm: LogRhythm,
        outbox: Outbox[LogBatch],
        pod: PodKey,
        query: Query,
        cursor: LogCursor | None,
    ) -> None:
        self._transport = transport
        self._rhythm = rhythm
        self._outbox = outbox
        self._pod = pod
        self._path = PODS.path(pod.namespace, pod.name)
        self._query = query
        self._container = str(query["container"])
        self._blocks = LogBlocks(pod, cursor)
        self._status: structs.ContainerStatus | None = None
        self._decode = structs.decoder(structs.Pod).decode
        self._closed = threading.Event()
        self._lock = threading.Lock()
        self._stream: Stream | None = None
        self._pause = rhythm.first_pause
        self._well_at = transport.clock.now()

    def close(self) -> None:
        """End the thread, from any other."""
        self._closed.set()
        with self._lock:
            if self._stream is not None:
                self._stream.close()

    def run(self) -> None:
        ended, complete, denied = "", False, False
        while not ended and not self._closed.is_set():
            try:
                self._session()
            except _Over as over:
                ended, complete, denied = str(over), isinstance(over, _Complete), isinstance(over, _Denied)
            except _Trouble as trouble:
                failing = self._transport.clock.now() - self._well_at
                if failing > self._rhythm.patience:
                    ended = f"gave up after {failing:.0f} s: {trouble}"
                else:
                    self._rest()
            except Exception as error:  # noqa: BLE001 - anyone who reads would wait for ever
                ended = report_handled_error(error, f"the log of {self._pod.name}")
        self._outbox.put((LogBatch((), self._blocks.cursor, ended, complete, denied),))

    def _rest(self) -> None:
        self._closed.wait(self._pause * random.uniform(0.5, 1))  # noqa: S311 - jitter, not a secret
        self._pause = min(self._rhythm.longest_pause, self._pause * 2)

    def _session(self) -> None:
        """One stream from its opening to its end, after which it is to be resumed. Raises _Over or _Trouble."""
        self._look()
        self._blocks.resume()
        stream = self._open()
        if stream is None:
            return
        before = self._blocks.cursor
        try:
            ended = self._read(stream)
        finally:
            with self._lock:
                self._stream = None
            stream.release()
        if self._closed.is_set() or not ended:
            return
        if error := self._blocks.find_kubelet_error():
            raise _Over(f"the kubelet reports an error: {error}")
        self._judge_end(before)

    def _judge_end(self, before: LogCursor | None) -> None:
        """The server ended the stream. Raises _Over where that is the log's end."""
        # A log also ends where the way to it was closed in an orderly manner: the pod tells which it is.
        try:
            over = self._look()
        except _Over:
            self._give(self._blocks.finish())
            raise
        if over:
            self._give(self._blocks.finish())
            raise _Over(over)
        if self._blocks.cursor == before:
            self._rest()

    def _look(self) -> str:
        """Why the container is not running, or "". Raises _Over when the pod is gone, _Trouble when nobody knows."""
        reply = self._transport.get(self._path, self._decode)
        if isinstance(reply, NoResponse):
            raise _Trouble(reply.error)
        if isinstance(reply, Rejection):
            raise self._judged(reply)
        pod = reply.value
        if pod.metadata.uid != self._pod.uid:
            raise _Over(f"pod {self._pod.name} is gone; another of its name has taken its place")
        if all(
            item.name != self._container for item in (*(pod.spec.containers or ()), *(pod.spec.init_containers or ()))
        ):
            raise _Over(f"pod {self._pod.name} has no container {self._container}")
        statuses = (*(pod.status.container_statuses or ()), *(pod.status.init_container_statuses or ()))
        self._status = next((item for item in statuses if item.name == self._container), None)
        state = self._status.state if self._status is not None else None
        if state is None or state.running is not None:
            return ""
        if (ended := state.terminated) is not None:
            return f"container {self._container} ended ({ended.reason or 'exit'}, code {ended.exit_code})"
        waiting = state.waiting or structs.Waiting()
        return f"container {self._container} waits ({waiting.reason or 'not started'})"

    def _open(self) -> Stream | None:
        query = dict(self._query)
        if (cursor := self._blocks.cursor) is not None:
            if cursor.skip:  # else nothing was read yet
                query.pop("tailLines", None)
            query["sinceTime"] = since_time(cursor.stamp)
        reply = self._transport.stream(self._path + "/log", query, self._rhythm.silence)
        if isinstance(reply, NoResponse):
            # The pod was read a moment ago, so the server is well: a log without a line yet has no head either.
            self._well_at = self._transport.clock.now()
            raise _Trouble(reply.error)
        if isinstance(reply, Rejection):
            raise self._judged(reply)
        with self._lock:
            self._stream = reply
        if self._closed.is_set():
            reply.release()
            return None
        return reply

    def _judged(self, reply: Rejection) -> Exception:
        """400 is what a container gets that has not started yet; the pod says so if it never will."""
        if reply.is_not_found:
            return _Over(f"pod {self._pod.name} is gone")
        if reply.is_forbidden:
            return _Denied(f"not permitted: {reply.message}")
        if reply.code == 400:
            self._well_at = self._transport.clock.now()
        return _Trouble(f"{reply.message} ({reply.code})")

    def _read(self, stream: Stream) -> bool:
        """True when the server ended the stream, False when it fell silent. Raises _Trouble when it was cut."""
        try:
            while data := stream.read(READ_SIZE):
                self._well_at = self._transport.clock.now()
                self._pause = self._rhythm.first_pause
                self._give(self._blocks.feed(data))
        except StreamBroken as broken:
            if broken.silent:
                return False
            raise _Trouble(broken.why) from broken
        return True

    def _give(self, lines: tuple[LogLine, ...]) -> None:
        if lines:
            self._outbox.put((LogBatch(lines, self._blocks.cursor),))


class _Reader(_Follower):
    """Reads what there is. Its end is whole: one that was cut is a cut, since the server sends it in chunks."""

    def __init__(
        self,
        transport: Transport,
        rhythm: LogRhythm,
        outbox: Outbox[LogBatch],
        pod: PodKey,
        query: Query,
        cursor: LogCursor | None,
    ) -> None:
        super().__init__(transport, rhythm, outbox, pod, query, cursor)
        self._since = parse_timestamp(cursor.stamp) if cursor is not None else None
        """The requested time, until the log has been checked for rotation."""

    def _give(self, lines: tuple[LogLine, ...]) -> None:
        # The check comes before the first lines, because the caller may stop reading at any of them.
        if first := next((line.stamp for line in lines if line.stamp), ""):
            self._check_rotation(first)
        super()._give(lines)

    def _judge_end(self, before: LogCursor | None) -> None:  # noqa: ARG002  # overrides
        self._give(self._blocks.finish())
        self._check_rotation("")
        raise _Complete("all of it was read")

    def _check_rotation(self, first_stamp: str) -> None:
        """Report once if the log begins too late. `first_stamp` is that of the first line read; empty for none."""
        since, self._since = self._since, None
        lifetime = find_lifetime(
            self._status, self._transport.clock.timestamp(), previous=bool(self._query["previous"])
        )
        if since is None or lifetime is None or not lifetime.may_lack_lines(since, first_stamp):
            return
        try:
            reason = describe_rotation(self._read_head(), lifetime, since)
        except _Trouble as error:
            reason = f"it may have been rotated, and its first line could not be read ({error})"
        if reason:
            self._outbox.put((LogBatch((), None, truncation_reason=reason),))

    def _read_head(self) -> str:
        """Return the beginning of the log, regardless of the requested time. Raises _Trouble."""
        query = {key: value for key, value in self._query.items() if key != "tailLines"} | {"limitBytes": HEAD_BYTES}
        reply = self._transport.stream(self._path + "/log", query, self._rhythm.silence)
        if not isinstance(reply, Stream):
            raise _Trouble(reply.message if isinstance(reply, Rejection) else reply.error)
        head = b""
        try:
            while len(head) < HEAD_BYTES and (data := reply.read(HEAD_BYTES)):
                head += data
        except StreamBroken as broken:
            raise _Trouble(broken.why) from broken
        finally:
            reply.release()
        return head.decode("utf-8", "replace")

    def _judged(self, reply: Rejection) -> Exception:
        if reply.code == 400:  # there is no such container, or none before it
            return _Over(reply.message)
        return super()._judged(reply)
