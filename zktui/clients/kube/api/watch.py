"""List and watch of one kind, in one daemon thread, for as long as somebody reads.

The rules are the API's (kubernetes.io/docs/reference/using-api/api-concepts): list, then watch from the list's
resourceVersion; bookmarks move that version on; a version too old (410, in any of its three forms) means to list again;
whatever ends a watch otherwise, it goes on from the last version seen.

The lines of a watch, as changes of facts.
"""

from __future__ import annotations

import random
import threading
from collections.abc import AsyncGenerator
from typing import Any

from msgspec import Struct

from zktui.clients.kube.api.batcher import Outbox
from zktui.clients.kube.api.heartbeat import Beat, Heartbeat
from zktui.clients.kube.api.resources import Resource
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.endpoint import RENEW_PAUSE
from zktui.clients.kube.rest.errors import refusal
from zktui.clients.kube.rest.transport import PATIENCE, Stream, StreamBroken, Transport
from zktui.core.deltas import (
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
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.util.concurrency import report_handled_error

_EVENT = structs.decoder(structs.Event)
_OBJECT = structs.decoder(structs.Object)
_STATUS = structs.decoder(structs.Status)


class Events:
    """Splits and decodes one watch's body, and keeps track of how far it has come."""

    def __init__(self, kind: SourceKind, resource: Resource[Any, WatchedObject | None], version: str) -> None:
        self.version = version
        """resourceVersion of the newest event: where the next watch goes on."""
        self.error: Rejection | None = None
        """The Status of an ERROR event; it ends the watch. A code of 410 means that all is to be listed again."""
        self._kind = kind
        self._fact = resource.fact
        self._decode = structs.decoder(resource.wire).decode
        self._tail = b""

    def feed(self, data: bytes, at: float) -> list[Delta]:
        """The changes in the lines that `data` completes. Raises msgspec.DecodeError for what is no event."""
        first, *lines = data.split(b"\n")
        if not lines:
            self._tail += first
            return []
        found: list[Delta] = []
        for line in (self._tail + first, *lines[:-1]):
            if line and self.error is None:
                self._one(line, at, found)
        self._tail = lines[-1]
        return found

    def _one(self, line: bytes, at: float, found: list[Delta]) -> None:
        event = _EVENT.decode(line)
        match event.type:
            case "ADDED" | "MODIFIED":
                item = self._decode(event.object)
                self.version = item.metadata.resource_version
                fact = self._fact(item)
                told = Upsert(self._kind, fact, at) if fact is not None else Remove(self._kind, item.metadata.uid, at)
                found.append(told)
            case "DELETED":
                meta = _OBJECT.decode(event.object).metadata
                self.version = meta.resource_version
                found.append(Remove(self._kind, meta.uid, at))
            case "BOOKMARK":
                self.version = _OBJECT.decode(event.object).metadata.resource_version
                found.append(SourceHeartbeat(self._kind, at))
            case "ERROR":
                status = _STATUS.decode(event.object)
                self.error = refusal(status, status.code, at)
            case _:
                pass  # a type of a later API: it can't be judged, and a relist will bring what it meant


SHORT = 1.0
"""Seconds: a watch that ends sooner, having said nothing, counts as a failure, or it would spin."""


class Rhythm(Struct, frozen=True):
    """Seconds."""

    beat: Beat = Beat()
    watch: int = 290
    """timeoutSeconds: the server ends each watch after this, give or take a tenth."""
    silence: float = 90.0
    """Without a byte for this long a watch is resumed: bookmarks come about once a minute."""
    first_pause: float = 0.25
    longest_pause: float = 5.0
    """Bounds of the back-off, before jitter."""
    denied_pause: float = 30.0
    """Between tries while it is not permitted: rights can be granted."""
    patience: float = 10.0
    """For which anyone who waits for the first list may hope that the next try succeeds."""


class _Failed(Exception):
    """The source has to say Lost, and to try again."""

    def __init__(
        self, why: str, *, permanent: bool = False, retry_after: float | None = None, passing: bool = True
    ) -> None:
        super().__init__(why)
        self.why = why
        self.permanent = permanent
        self.retry_after = retry_after
        self.passing = passing
        """The next try may succeed."""


def _failure(reply: Rejection | NoResponse) -> _Failed:
    if isinstance(reply, NoResponse):
        return _Failed(reply.error)
    match reply.code:
        case 401:
            return _Failed(errors.unauthorized(reply.message), retry_after=RENEW_PAUSE, passing=False)
        case 403 | 404 | 405:
            return _Failed(f"{reply.message} ({reply.code})", permanent=True, passing=False)
        case _:
            return _Failed(f"{reply.message} ({reply.code})", retry_after=reply.retry_after)


class WatchSource:
    """Fulfils `core.interfaces.Source` for one kind."""

    def __init__(
        self,
        transport: Transport,
        heartbeat: Heartbeat,
        kind: SourceKind,
        resource: Resource[Any, WatchedObject | None],
        namespace: str | None,
        rhythm: Rhythm,
        version: str = "",
    ) -> None:
        """With the `version` of a list that the reader has, it begins with Alive instead of Reset."""
        self._parts = (transport, kind, resource, namespace, rhythm, version)
        self._heartbeat = heartbeat
        self._kind = kind

    @property
    def kinds(self) -> tuple[SourceKind, ...]:
        return (self._kind,)

    async def open(self) -> AsyncGenerator[Batch]:
        """Batches until it is closed (`aclose`), which ends the thread and its connection within milliseconds."""
        outbox: Outbox[Delta] = Outbox()
        watch = _Watch(outbox, *self._parts)
        watch.start()
        self._heartbeat.join(watch.beat)
        try:
            while True:
                yield tuple(await outbox.take())
        finally:
            self._heartbeat.leave(watch.beat)
            watch.close()
            outbox.close()


class _Watch:
    """The thread's side of an open source."""

    def __init__(
        self,
        outbox: Outbox[Delta],
        transport: Transport,
        kind: SourceKind,
        resource: Resource[Any, WatchedObject | None],
        namespace: str | None,
        rhythm: Rhythm,
        version: str,
    ) -> None:
        self._outbox = outbox
        self._transport = transport
        self._kind = kind
        self._resource = resource
        self._path = resource.path(namespace)
        self._chosen = resource.chosen
        self._rhythm = rhythm
        self._closed = threading.Event()
        self._woken = threading.Event()
        self._lock = threading.Lock()
        self._stream: Stream | None = None
        self._live = False
        self._cut = ""
        self._pause = rhythm.first_pause
        self._version = version
        self._relisted = False

    def start(self) -> None:
        threading.Thread(target=self._run, name=f"zktui-watch-{self._kind}", daemon=True).start()

    def close(self) -> None:
        """End the thread, from any other."""
        self._closed.set()
        self._woken.set()
        with self._lock:
            if self._stream is not None:
                self._stream.close()

    def beat(self, at: float, why: str) -> None:
        """A heartbeat: word that the connection lives, or the end of a stream that would wait for ever."""
        if not why:
            self._woken.set()  # anyone who waits for a server that was gone can try now
            if self._live:
                self._outbox.put((SourceHeartbeat(self._kind, at),))
            return
        with self._lock:
            said = not self._live  # anyone who is not live has said Lost already, or has never had anything
            self._live = False
            if self._stream is not None:
                self._cut = why
                self._stream.close()
        if not said:
            self._outbox.put((SourceFailure(self._kind, why, self._transport.clock.now()),))

    def _run(self) -> None:
        while not self._closed.is_set():
            try:
                if not self._version:
                    self._list()
                self._watch()
            except _Failed as failed:
                self._lose(failed)
            except Exception as error:  # noqa: BLE001 - a thread that ended here would leave old facts that look live
                self._version = ""
                self._lose(_Failed(report_handled_error(error, f"the watch of {self._kind}")))

    def _lose(self, failed: _Failed) -> None:
        self._live = False
        patience = max(self._rhythm.patience, PATIENCE if failed.retry_after else 0.0) if failed.passing else 0.0
        self._outbox.put(
            (SourceFailure(self._kind, failed.why, self._transport.clock.now(), failed.permanent, patience),)
        )
        self._rest(failed)

    def _rest(self, failed: _Failed) -> None:
        """Wait before the next try: half a minute where it is not permitted, as long as the server asks, or by an
        exponential back-off with jitter, which a heartbeat cuts short when it finds the server well again.
        """
        if failed.permanent:
            self._closed.wait(self._rhythm.denied_pause)
        elif failed.retry_after:
            self._closed.wait(failed.retry_after * random.uniform(1, 1.2))  # noqa: S311 - jitter, not a secret
        else:
            self._woken.clear()
            if not self._closed.is_set():
                self._woken.wait(self._next_pause())

    def _next_pause(self) -> float:
        pause, self._pause = self._pause, min(self._rhythm.longest_pause, self._pause * 2)
        return pause * random.uniform(0.5, 1)  # noqa: S311 - jitter, not a secret

    def _list(self) -> None:
        reply = self._transport.pages(self._path, self._resource.wire, self._resource.fact, self._chosen)
        if not isinstance(reply, Success):
            raise _failure(reply)
        items, self._version = reply.value
        self._live = True
        self._outbox.put((Reset(self._kind, tuple(items), reply.at),))

    def _watch(self) -> None:
        """One watch from its opening to its end, after which it is to be called again. Raises _Failed."""
        started = self._transport.clock.now()
        stream = self._open()
        if stream is None:
            return
        if not self._live:  # resumed where it was cut: what happened meanwhile comes now, as events
            self._live = True
            self._outbox.put((SourceHeartbeat(self._kind, started),))
        events = Events(self._kind, self._resource, self._version)
        try:
            self._follow(stream, events)
        finally:
            with self._lock:
                self._stream = None
            stream.release()
        said_something = events.version != self._version
        self._version = events.version
        if self._cut:
            why, self._cut = self._cut, ""
            raise _Failed(why)
        if events.error is not None:
            self._judge(events.error)
        elif said_something:
            self._pause, self._relisted = self._rhythm.first_pause, False
        elif self._transport.clock.now() - started < SHORT:
            self._closed.wait(self._next_pause())

    def _open(self) -> Stream | None:
        """None when there is nothing to follow: the version is too old, or the source was closed meanwhile."""
        spread = random.uniform(0.9, 1.1)  # noqa: S311 - so that six watches are not renewed at one moment
        query = {
            **self._chosen,
            "watch": True,
            "allowWatchBookmarks": True,
            "resourceVersion": self._version,
            "timeoutSeconds": int(self._rhythm.watch * spread),
        }
        opening = self._transport.timeouts.read
        reply = self._transport.stream(self._path, query, self._rhythm.silence, opening=opening)
        if isinstance(reply, Rejection):
            self._judge(reply)
            return None
        if isinstance(reply, NoResponse):
            raise _failure(reply)
        with self._lock:
            self._stream = reply
        if self._closed.is_set():
            reply.release()
            return None
        return reply

    def _follow(self, stream: Stream, events: Events) -> None:
        """Hand over what the stream says until it ends. A watch that fell silent ends too, and is resumed."""
        try:
            while events.error is None and (data := stream.read()):
                deltas = events.feed(data, self._transport.clock.now())
                if deltas:
                    self._outbox.put(deltas)
        except StreamBroken as broken:
            if not broken.silent:
                self._version = events.version
                raise _Failed(broken.why) from broken
        except structs.UNREADABLE as error:
            self._version = ""
            raise _Failed(f"the API server sent an event that can't be read: {error}") from error

    def _judge(self, error: Rejection) -> None:
        """410 means that the version is too old: list again, and at once only the first time. Else raises _Failed."""
        if error.code != 410:
            raise _failure(error)
        self._version = ""
        if self._relisted:
            self._closed.wait(self._next_pause())
        self._relisted = True
