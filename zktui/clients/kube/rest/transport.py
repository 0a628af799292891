"""HTTP to the API server: requests that return their outcome as a value, paged lists, and closable streams.

Every call blocks, so it must be made from a worker thread. The official client's retries are disabled, and a write with
an unknown outcome is never resent. A read is retried after a 401 (with renewed credentials), after a pooled connection
proves dead, and, given a `RetryBudget`, when a busy server asks for a retry.
"""

import contextlib
import threading
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote, urlencode

import urllib3
from msgspec import Struct
from urllib3 import exceptions as urllib3_errors

from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.cluster_clock import ClusterClock
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.clients.kube.rest.official_client import Timeout
from zktui.core.interfaces import Clock, NoResponse, Rejection, Reply, Success
from zktui.util.debug_log import TimedRecord, kube_log
from zktui.util.errors import ZktuiError
from zktui.util.redact import redact_secrets
from zktui.util.structs import replace

JSON_CONTENT_TYPE = "application/json"
MERGE_PATCH = "application/merge-patch+json"
PAGE_SIZE = 500
"""The number of objects per page of a list, as in kubectl and client-go."""
MAX_LIST_ATTEMPTS = 3
"""How many times a list is attempted if its continue token keeps expiring."""
MAX_RETRIES = 10
"""How many times a request to a busy server is retried, as in client-go."""
RETRY_TIMEOUT = 25.0
"""The total number of seconds allowed for those retries."""

Query = Mapping[str, str | int | bool]


class Timeouts(Struct, frozen=True):
    """Request timeouts, in seconds."""

    connect: float = 5.0
    read: float = 10.0
    """The longest wait for data in response to a read."""
    write: float = 35.0
    """The longest wait for the whole response to a write. An API server gives its admission webhooks up to 30 s."""


class RetryBudget:
    """Limits how long and how often one request, including all of its pages, is retried against a busy server."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._deadline = clock.now() + RETRY_TIMEOUT
        self._cancelled = threading.Event()
        self._retries = 0

    def cancel(self) -> None:
        """Stop retrying, because the caller no longer waits for the result. This can be called from any thread."""
        self._cancelled.set()

    def wait_for_retry(self, reply: Rejection | NoResponse) -> bool:
        """Wait before a retry, and return whether to make it.

        As in client-go, the delay is the server's Retry-After, or one second after a broken connection. Return False if
        the server asks for no retry, the budget is spent, or the request was cancelled.
        """
        if isinstance(reply, NoResponse):
            delay = 1.0 if reply.disconnected else None
        else:
            is_busy = reply.code == 429 or reply.code >= 500
            delay = reply.retry_after if is_busy else None
        if delay is None or self._retries == MAX_RETRIES or self._clock.now() + delay > self._deadline:
            return False
        self._retries += 1
        return not self._cancelled.wait(delay)


class StreamBrokenError(Exception):
    """A stream ended without the server closing it. `timed_out` means that no data arrived in time."""

    def __init__(self, reason: str, *, timed_out: bool = False) -> None:
        super().__init__(reason)
        self.reason = reason
        self.timed_out = timed_out


class ResponseStream:
    """A streamed response body. `close` can be called from any thread, and wakes the reader within milliseconds."""

    def __init__(self, response: urllib3.BaseHTTPResponse, server: str, path: str) -> None:
        self._response = response
        self._record = TimedRecord(kube_log, f"stream {path}")
        self._record.outcome = "closed by zktui"
        self._error: Exception | None = None
        self._server = server
        self._closed = threading.Event()

    def read(self, limit: int = 65536) -> bytes:
        """Return at least one byte, or b"" if the server ended the stream or `close` was called.

        Raises `StreamBrokenError`.
        """
        try:
            data = self._response.read1(limit, decode_content=False)
        except (urllib3_errors.HTTPError, OSError, ValueError, AttributeError) as error:
            # Apart from real disconnects, http.client raises these when another thread shuts down its socket.
            if self._closed.is_set():
                return b""
            self._error = error
            timed_out = isinstance(error, urllib3_errors.ReadTimeoutError)
            reason = errors.describe_failure(errors.get_error_chain(error), self._server)
            raise StreamBrokenError(reason, timed_out=timed_out) from error
        if not data and not self._closed.is_set():
            self._record.outcome = "closed by the server"
        return data

    def close(self) -> None:
        """Wake the reader. The flag is set first, because the shutdown looks like a broken connection to the reader."""
        self._closed.set()
        with contextlib.suppress(OSError, RuntimeError, ValueError):
            self._response.shutdown()

    def release(self) -> None:
        """Close the connection. Only the reading thread may call this."""
        self._record.finish(self._error)
        self._closed.set()
        with contextlib.suppress(OSError, urllib3_errors.HTTPError):
            self._response.close()


class Transport:
    """Sends requests to one API server. It is thread-safe."""

    def __init__(self, endpoint: ApiEndpoint, clock: Clock, timeouts: Timeouts | None = None) -> None:
        self.endpoint = endpoint
        self.clock = clock
        self.timeouts = timeouts or Timeouts()

    def get[T](
        self,
        path: str,
        decode: Callable[[bytes], T],
        query: Query | None = None,
        retry_budget: RetryBudget | None = None,
        accept: str = JSON_CONTENT_TYPE,
    ) -> Reply[T]:
        timeout = self.timeouts.connect, self.timeouts.read
        while True:
            reply = self._get_once(path, decode, query, timeout, accept)
            if isinstance(reply, Success) or retry_budget is None or not retry_budget.wait_for_retry(reply):
                return reply

    def probe(self, path: str, timeout: float) -> Rejection | NoResponse | None:
        """Return None if a GET succeeds within `timeout` seconds, and otherwise the failure."""
        reply = self._get_once(path, bytes, None, (timeout, timeout), JSON_CONTENT_TYPE)
        return None if isinstance(reply, Success) else reply

    def write[T](
        self,
        method: str,
        path: str,
        body: object,
        decode: Callable[[bytes], T],
        content_type: str = JSON_CONTENT_TYPE,
        query: Query | None = None,
        *,
        retry_unauthorized: bool = False,
    ) -> Reply[T]:
        """Send a write once. A late or unreadable response gives `NoResponse`, because the write may have been applied.

        With `retry_unauthorized`, a write that was rejected with a 401 is sent again with renewed credentials. Do not
        use it for a write that stops pods: the checks before it may be out of date once a login has finished.
        """
        timeout = self.timeouts.connect, self.timeouts.write
        sent_at = self.clock.now()
        try:
            response = self._send(method, path, query, timeout, body=body, content_type=content_type)
            data = _read_body(response, path)
        except (urllib3_errors.HTTPError, OSError) as error:
            return errors.to_no_response(error, sent_at, self.endpoint.server)
        except ZktuiError as error:
            return NoResponse(str(error), sent_at, sent=False)

        if response.status == 401:
            renewed = self.endpoint.renew()  # Later requests need the new credentials, even if this one is not resent.
            if renewed and retry_unauthorized:
                return self.write(method, path, body, decode, content_type, query)
        return self._to_reply(response, data, decode, sent_at, is_write=True)

    def write_with_retry[T](
        self,
        method: str,
        path: str,
        body: object,
        decode: Callable[[bytes], T],
        retry_budget: RetryBudget,
        content_type: str = JSON_CONTENT_TYPE,
        query: Query | None = None,
    ) -> Reply[T]:
        """Send a write, and retry it while the server responds with 429, and once after a 401 with renewed credentials.

        Do not use this for evictions, where a 429 is the PDB's rejection.
        """
        renewed = False
        while True:
            reply = self.write(method, path, body, decode, content_type, query)
            if not isinstance(reply, Rejection):
                return reply
            if reply.code == 401 and not renewed and self.endpoint.renew():
                renewed = True
            elif reply.code != 429 or not retry_budget.wait_for_retry(reply):
                return reply

    def list_all[W: structs.KubeObject, T](
        self,
        path: str,
        wire_type: type[W],
        convert: Callable[[W], T | None],
        query: Query | None = None,
        retry_budget: RetryBudget | None = None,
    ) -> Reply[tuple[list[T], str]]:
        """Return a complete list and its resourceVersion, using quorum reads and converting one page at a time.

        Items that `convert` maps to None are omitted. If the continue token expires (410), the list starts over, so
        that it never mixes two points in time.
        """
        decode = structs.get_decoder(structs.ListPage[wire_type]).decode
        reply: Reply[structs.ListPage[W]] = NoResponse("not requested", self.clock.now(), sent=False)
        for _ in range(MAX_LIST_ATTEMPTS):
            items: list[T] = []
            started: float | None = None
            page_query: dict[str, str | int | bool] = {**(query or {}), "limit": PAGE_SIZE}
            while isinstance(reply := self.get(path, decode, page_query, retry_budget), Success):
                if started is None:
                    started = reply.at
                page = reply.value
                converted = map(convert, page.items or ())
                items.extend(item for item in converted if item is not None)
                if not page.metadata.continue_:
                    return Success((items, page.metadata.resource_version), started)
                page_query["continue"] = page.metadata.continue_

            has_token_expired = isinstance(reply, Rejection) and reply.code == 410 and "continue" in page_query
            if not has_token_expired:
                return reply
        return reply

    def open_stream(
        self, path: str, query: Query, idle_timeout: float, *, open_timeout: float | None = None
    ) -> ResponseStream | Rejection | NoResponse:
        """Open a stream whose reads time out after `idle_timeout` seconds without data.

        `open_timeout` limits the wait for the response headers where the server sends them at once, as for a watch. A
        log's headers only arrive with its first line.
        """
        sent_at = self.clock.now()
        headers_timeout = idle_timeout if open_timeout is None else open_timeout
        timeout = self.timeouts.connect, headers_timeout
        try:
            response = self._send_idempotent("GET", path, query, timeout)
            if response.status == 200:
                _set_read_timeout(response, idle_timeout)
                return ResponseStream(response, self.endpoint.server, path)
            data = _read_body(response, path)
        except (urllib3_errors.HTTPError, OSError) as error:
            return errors.to_no_response(error, sent_at, self.endpoint.server)
        except ZktuiError as error:
            return NoResponse(str(error), sent_at, sent=False)
        response.release_conn()
        return self._to_failure(response, data, sent_at, is_write=False)

    def _get_once[T](
        self, path: str, decode: Callable[[bytes], T], query: Query | None, timeout: Timeout, accept: str
    ) -> Reply[T]:
        sent_at = self.clock.now()
        try:
            response = self._send_idempotent("GET", path, query, timeout, accept)
            data = _read_body(response, path)
            response.release_conn()
        except (urllib3_errors.HTTPError, OSError) as error:
            return errors.to_no_response(error, sent_at, self.endpoint.server)
        except ZktuiError as error:
            return NoResponse(str(error), sent_at, sent=False)
        return self._to_reply(response, data, decode, sent_at, is_write=False)

    def _send_idempotent(
        self, method: str, path: str, query: Query | None, timeout: Timeout, accept: str = JSON_CONTENT_TYPE
    ) -> urllib3.BaseHTTPResponse:
        """Send a read, and repeat it once if a pooled connection was dead, and once if the credentials had expired."""
        try:
            response = self._send(method, path, query, timeout, accept=accept)
        except urllib3_errors.ProtocolError:
            response = self._send(method, path, query, timeout, accept=accept)
        if response.status == 401 and self.endpoint.renew():
            response.drain_conn()
            response = self._send(method, path, query, timeout, accept=accept)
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
        accept: str = JSON_CONTENT_TYPE,
    ) -> urllib3.BaseHTTPResponse:
        headers = urllib3.HTTPHeaderDict({"Accept": accept, "User-Agent": "zktui"})
        for name, value in self.endpoint.build_headers():
            headers.add(name, value)
        if content_type:
            headers["Content-Type"] = content_type
        elif query is not None and "limit" in query:
            headers["Accept-Encoding"] = "gzip"  # lists shrink tenfold; the server does not compress small responses
        url = self.endpoint.server + path
        if query:
            url += "?" + urlencode(_stringify_query(query))

        sent_at = self.clock.now()
        response = self.endpoint.client.request(method, url, headers, timeout, body)
        if response.status < 300 and isinstance(self.clock, ClusterClock):  # An error can be a proxy's own.
            self.clock.synchronize(response.headers.get("Date", ""), self.clock.now() - sent_at)
        return response

    def _to_reply[T](
        self,
        response: urllib3.BaseHTTPResponse,
        data: bytes,
        decode: Callable[[bytes], T],
        sent_at: float,
        *,
        is_write: bool,
    ) -> Reply[T]:
        if response.status >= 300:
            return self._to_failure(response, data, sent_at, is_write=is_write)
        try:
            value = decode(data)
        except structs.DECODE_ERRORS as error:
            kube_log.debug("invalid response body of %d bytes: %s", len(data), type(error).__name__)
            return NoResponse(f"invalid response from {self.endpoint.server}: {error}", sent_at)
        return Success(value, sent_at, errors.parse_warnings(response.headers))

    def _to_failure(
        self, response: urllib3.BaseHTTPResponse, data: bytes, sent_at: float, *, is_write: bool
    ) -> Rejection | NoResponse:
        """Convert an error response, and redact secrets, because the result goes into journals and reports.

        A gateway's error page may echo the request with its credentials. For a 401, the message explains why the
        credentials could not be renewed, if that is known.
        """
        reply = errors.classify_response(response.status, response.headers, data, sent_at, is_write=is_write)
        if isinstance(reply, NoResponse):
            return replace(reply, error=redact_secrets(reply.error))
        renewal_error = self.endpoint.renewal_error if response.status == 401 else ""
        message = redact_secrets(renewal_error or reply.message)
        return replace(reply, message=message, warnings=errors.parse_warnings(response.headers))


def _read_body(response: urllib3.BaseHTTPResponse, path: str) -> bytes:
    """Return the body. A failure is logged here, because the request's own record ends with the headers."""
    record = TimedRecord(kube_log, f"body of {path}")
    try:
        return response.data
    except (urllib3_errors.HTTPError, OSError) as error:
        record.finish(error)
        raise


def _set_read_timeout(response: urllib3.BaseHTTPResponse, seconds: float) -> None:
    """Set the timeout of later reads. The socket would otherwise keep the timeout of its request."""
    sock = getattr(response.connection, "sock", None)
    if sock is not None:
        sock.settimeout(seconds)


def join_path(*segments: Any) -> str:
    """Join segments into a request path. Each is quoted, so that an object name cannot alter the request."""
    return "/" + "/".join(quote(str(segment), safe="") for segment in segments)


def _stringify_query(query: Query) -> dict[str, str]:
    return {name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in query.items()}
