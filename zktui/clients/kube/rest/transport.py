"""HTTP to the API server: single calls with an outcome that is a value, paged lists, and streams that can be closed.

Every call blocks, and is made from a thread. The client's own retries are off, and a change whose outcome is unknown is
never sent again. A read is retried after a 401 with renewed credentials, after a pooled connection proves dead, and,
given a `Patience`, when a busy server asks for a retry.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

import urllib3
from msgspec import Struct
from msgspec.structs import replace
from urllib3 import exceptions as http

from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.endpoint import Access
from zktui.clients.kube.rest.official_client import Timeout
from zktui.core.interfaces import Clock, NoResponse, Rejection, Reply, Success
from zktui.util.errors import ZktuiError
from zktui.util.redact import redact_secrets

T = TypeVar("T")
W = TypeVar("W", bound=structs.Object)
JSON = "application/json"
MERGE_PATCH = "application/merge-patch+json"
PAGE = 500
"""Objects in a page of a list, as kubectl and client-go ask for."""
RELISTS = 3
"""Times that a list starts again because its continue token had expired under it."""
TRIES = 10
"""How often a busy server is asked again, as by client-go."""
PATIENCE = 25.0
"""Seconds for that."""

Query = Mapping[str, str | int | bool]


class Timeouts(Struct, frozen=True):
    """Seconds."""

    connect: float = 5.0
    read: float = 10.0
    """Silence while waiting for a reply to a question."""
    change: float = 35.0
    """Silence after a change: an API server gives its admission webhooks up to 30 s."""


class Patience:
    """For how long a request, with all its pages, waits for a server that has too much to do."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._until = clock.now() + PATIENCE
        self._gone = threading.Event()
        self._tries = 0

    def end(self) -> None:
        """Nobody waits for the answer any more. From any thread."""
        self._gone.set()

    def outlasts(self, reply: Rejection | NoResponse) -> bool:
        """Wait as long as the server asks for, or a second if the connection was cut: client-go's rules.

        False if it asks for nothing, or for too much.
        """
        if isinstance(reply, NoResponse):
            seconds = 1.0 if reply.disconnected else None
        else:
            seconds = reply.retry_after if reply.code == 429 or reply.code >= 500 else None
        if seconds is None or self._tries == TRIES or self._clock.now() + seconds > self._until:
            return False
        self._tries += 1
        return not self._gone.wait(seconds)


class StreamBroken(Exception):
    """A stream ended other than by its server's will; the message says how. `silent`: nothing came in time."""

    def __init__(self, why: str, *, silent: bool = False) -> None:
        super().__init__(why)
        self.why = why
        self.silent = silent


class Stream:
    """A reply's body as it comes. `close` may be called from any thread; it wakes the reader within milliseconds."""

    def __init__(self, response: urllib3.BaseHTTPResponse, server: str) -> None:
        self._response = response
        self._server = server
        self._closed = threading.Event()

    def read(self, limit: int = 65536) -> bytes:
        """What has come, at least one byte; b"" when the server ended it or `close` was called.

        Raises StreamBroken.
        """
        try:
            return self._response.read1(limit, decode_content=False)
        except (http.HTTPError, OSError, ValueError, AttributeError) as error:
            # Besides real cuts: http.client stumbles over its own socket when that is shut under it.
            if self._closed.is_set():
                return b""
            silent = isinstance(error, http.ReadTimeoutError)
            raise StreamBroken(errors.explain(errors.chain_of(error), self._server), silent=silent) from error

    def close(self) -> None:
        """Wake the reader. The flag comes first: what the reader then sees looks like a cut."""
        self._closed.set()
        with contextlib.suppress(OSError, RuntimeError, ValueError):
            self._response.shutdown()

    def release(self) -> None:
        """Close the connection. Only for the thread that reads."""
        self._closed.set()
        with contextlib.suppress(OSError, http.HTTPError):
            self._response.close()


class Transport:
    """Requests to one API server. Thread-safe."""

    def __init__(self, access: Access, clock: Clock, timeouts: Timeouts | None = None) -> None:
        self.access = access
        self.clock = clock
        self.timeouts = timeouts or Timeouts()

    def get(
        self, path: str, decode: Callable[[bytes], T], query: Query | None = None, patience: Patience | None = None
    ) -> Reply[T]:
        timeout = self.timeouts.connect, self.timeouts.read
        return self._ask(path, decode, query, timeout, patience)

    def probe(self, path: str, timeout: float) -> Rejection | NoResponse | None:
        """None when the server answered well within `timeout` seconds."""
        reply = self._ask(path, bytes, None, (timeout, timeout))
        return None if isinstance(reply, Success) else reply

    def change(
        self,
        method: str,
        path: str,
        body: object,
        decode: Callable[[bytes], T],
        content_type: str = JSON,
        query: Query | None = None,
        *,
        retry_unauthorized: bool = False,
    ) -> Reply[T]:
        """Send a change once. A reply that can't be read is Unanswered: something was done.

        With `retry_unauthorized`, a change that was rejected with a 401 is sent again with renewed credentials. Do not
        use it for a change that stops pods: the checks before it may be out of date once a login has finished.
        """
        timeout = self.timeouts.connect, self.timeouts.change
        at = self.clock.now()
        try:
            response = self._send(method, path, query, timeout, body=body, content_type=content_type)
            data = response.data
        except (http.HTTPError, OSError) as error:
            return errors.unanswered(error, at, self.access.server)
        except ZktuiError as error:
            return NoResponse(str(error), at, sent=False)
        if response.status == 401 and self.access.renew() and retry_unauthorized:
            return self.change(method, path, body, decode, content_type, query)
        return self._judge(response, data, decode, at, change=True)

    def insist(
        self,
        method: str,
        path: str,
        body: object,
        decode: Callable[[bytes], T],
        patience: Patience,
        content_type: str = JSON,
        query: Query | None = None,
    ) -> Reply[T]:
        """A change that is sent again as long as the server is too busy to look at it, and once with a renewed login.
        Not for evictions, whose 429 is their budget's answer."""
        renewed = False
        while isinstance(reply := self.change(method, path, body, decode, content_type, query), Rejection):
            if reply.code == 401 and not renewed and self.access.renew():
                renewed = True
            elif reply.code != 429 or not patience.outlasts(reply):
                break
        return reply

    def pages(
        self,
        path: str,
        kind: type[W],
        fact: Callable[[W], T | None],
        query: Query | None = None,
        patience: Patience | None = None,
    ) -> Reply[tuple[list[T], str]]:
        """A whole list with its resourceVersion, read (quorum reads) and turned into facts page by page; what makes no
        fact is left out.

        When the continue token expires on the way (410), all is read again: a list of two moments is none.
        """
        decode = structs.decoder(structs.Page[kind]).decode
        reply: Reply[structs.Page[W]] = NoResponse("never asked", self.clock.now(), sent=False)
        for _ in range(RELISTS):
            items: list[T] = []
            started: float | None = None
            asked: dict[str, str | int | bool] = {**(query or {}), "limit": PAGE}
            while isinstance(reply := self.get(path, decode, asked, patience), Success):
                started = reply.at if started is None else started
                items.extend(made for item in reply.value.items or () if (made := fact(item)) is not None)
                if not (token := reply.value.metadata.continue_):
                    return Success((items, reply.value.metadata.resource_version), started)
                asked["continue"] = token
            if not (isinstance(reply, Rejection) and reply.code == 410 and "continue" in asked):
                return reply
        return reply

    def stream(
        self, path: str, query: Query, silence: float, *, opening: float | None = None
    ) -> Stream | Rejection | NoResponse:
        """Open a stream whose reader gives up after `silence` seconds without a byte.

        `opening` bounds the wait for the reply's head where the server sends that at once, as it does for a watch; a
        log's head comes with its first line.
        """
        at = self.clock.now()
        timeout = self.timeouts.connect, silence if opening is None else opening
        try:
            response = self._twice("GET", path, query, timeout)
            if response.status == 200:
                _allow_silence(response, silence)
                return Stream(response, self.access.server)
            data = response.data
        except (http.HTTPError, OSError) as error:
            return errors.unanswered(error, at, self.access.server)
        except ZktuiError as error:
            return NoResponse(str(error), at, sent=False)
        response.release_conn()
        return self._refused(response, data, at, change=False)

    def _ask(
        self,
        path: str,
        decode: Callable[[bytes], T],
        query: Query | None,
        timeout: Timeout,
        patience: Patience | None = None,
    ) -> Reply[T]:
        while not isinstance(reply := self._once(path, decode, query, timeout), Success):
            if patience is None or not patience.outlasts(reply):
                break
        return reply

    def _once(self, path: str, decode: Callable[[bytes], T], query: Query | None, timeout: Timeout) -> Reply[T]:
        at = self.clock.now()
        try:
            response = self._twice("GET", path, query, timeout)
            data = response.data
            response.release_conn()
        except (http.HTTPError, OSError) as error:
            return errors.unanswered(error, at, self.access.server)
        except ZktuiError as error:
            return NoResponse(str(error), at, sent=False)
        return self._judge(response, data, decode, at, change=False)

    def _twice(self, method: str, path: str, query: Query | None, timeout: Timeout) -> urllib3.BaseHTTPResponse:
        """A read may be repeated: once when a kept connection was dead, once when the credentials had expired."""
        try:
            response = self._send(method, path, query, timeout)
        except http.ProtocolError:
            response = self._send(method, path, query, timeout)
        if response.status == 401 and self.access.renew():
            response.drain_conn()
            response = self._send(method, path, query, timeout)
        return response

    def _send(
        self,
        method: str,
        path: str,
        query: Query | None,
        timeout: Timeout,
        *,
        body: object = None,
        content_type: str = "",
    ) -> urllib3.BaseHTTPResponse:
        headers = urllib3.HTTPHeaderDict({"Accept": JSON, "User-Agent": "zktui"})
        for name, value in self.access.headers():
            headers.add(name, value)
        if content_type:
            headers["Content-Type"] = content_type
        elif query is not None and "limit" in query:
            headers["Accept-Encoding"] = "gzip"  # lists shrink tenfold; the server leaves small replies plain
        url = self.access.server + path + ("?" + urlencode(_spelled(query)) if query else "")
        return self.access.client.request(method, url, headers, timeout, body)

    def _judge(
        self, response: urllib3.BaseHTTPResponse, data: bytes, decode: Callable[[bytes], T], at: float, *, change: bool
    ) -> Reply[T]:
        if response.status >= 300:
            return self._refused(response, data, at, change=change)
        try:
            value = decode(data)
        except structs.UNREADABLE as error:
            return NoResponse(f"{self.access.server} sent a reply that can't be read: {error}", at)
        return Success(value, at, response.status, errors.warnings(response.headers))

    def _refused(
        self, response: urllib3.BaseHTTPResponse, data: bytes, at: float, *, change: bool
    ) -> Rejection | NoResponse:
        """What goes into journals and reports: a gateway's page may repeat the request, credentials and all.

        After a 401 it says why there are no better credentials, which the server does not know.
        """
        verdict = errors.refused(response.status, response.headers, data, at, change=change)
        if isinstance(verdict, NoResponse):
            return replace(verdict, error=redact_secrets(verdict.error))
        trouble = self.access.trouble if response.status == 401 else ""
        return replace(verdict, message=redact_secrets(trouble or verdict.message))


def _allow_silence(response: urllib3.BaseHTTPResponse, seconds: float) -> None:
    """From here on each read may take so long. The socket keeps the timeout of its request otherwise."""
    sock = getattr(response.connection, "sock", None)
    if sock is not None:
        sock.settimeout(seconds)


def path_of(*segments: Any) -> str:
    """A request path; each segment is quoted, so that a name never changes what is asked for."""
    return "/" + "/".join(quote(str(segment), safe="") for segment in segments)


def _spelled(query: Query) -> dict[str, str]:
    return {k: str(v).lower() if isinstance(v, bool) else str(v) for k, v in query.items()}
