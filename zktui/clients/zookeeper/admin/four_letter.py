"""Sends a four-letter word to a server, and detects the end of the reply, which has no terminator."""

import contextlib
import re
import socket
import threading
import time
from collections.abc import Callable

from zktui.clients.zookeeper.admin.parsers import format_excerpt
from zktui.clients.zookeeper.admin.request_log import describe_word_reply, track_word
from zktui.clients.zookeeper.connection.failures import QueryError, get_port_failure
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces import Dialer, DialError
from zktui.core.interfaces.zookeeper import REFUSED_MESSAGE, AckingSocket, PortFailure, TunnelLostError
from zktui.core.kube.objects import PodKey
from zktui.util.text import format_size

MAX_REPLY_BYTES = 4 * 1024 * 1024
"""A reply to `mntr` is 17 to 19 kB. A reply above this limit does not come from ZooKeeper."""
RETRY_DELAY = 0.1
"""Seconds to wait for a probe that may hold the server's last free connection."""

_REPEATABLE_WORDS = frozenset({"srvr", "mntr", "conf", "cons", "dump"})
"""The words that may go through a shared tunnel, because sending one twice costs a server little."""
_REFUSAL_PATTERN = re.compile(
    rb"is not executed because it is not in the whitelist\.|is not currently serving requests"
)
"""The pattern that marks the reply to any word as complete."""
_COMPLETE_PATTERNS = {
    "srvr": re.compile(rb"\nNode count: \d+\r?\n"),
    "conf": re.compile(rb"\nversion=0\s*\Z"),
}
"""The patterns that mark a reply as complete, by word. See `exchange`.

A leader's `srvr` continues after the node count with proposal sizes, which are not needed. `conf` ends with the
membership's version in hexadecimal. That is 0 if the membership never changed, and no other version starts with 0.
"""
_POSSIBLE_END_PATTERNS = {
    "mntr": re.compile(rb"\n\Z"),
    "cons": re.compile(rb"\)\n\n\Z"),
    "dump": re.compile(rb"\n\Z"),
    "conf": re.compile(rb"\nversion=[0-9a-f]+\s*\Z"),
}
"""The possible endings of replies that have no definite end. Silence after a match ends the reply.

For `mntr`, on which no decision depends, this is any line. For `conf` it is the membership's version.
"""
_QUIET_PERIOD = 0.2
"""Seconds of silence that end a reply after a possible ending."""
_ACK_POLL_INTERVAL = 0.05
"""Seconds between checks of whether a slow tunnel has acknowledged the request."""
_DRAIN_TIMEOUT = 3.0
"""Seconds for which the unneeded remainder of a reply is read in the background."""


class NoReplyError(QueryError):
    """The request was delivered, but no complete reply arrived. The message is one line for the user."""


class ClosedWithoutReplyError(NoReplyError):
    """The connection was closed before the first byte of a reply arrived."""


def send_word(
    dialer: Dialer,
    pod: PodKey,
    port: int,
    word: str,
    timeout: float,
    is_enough: Callable[[str], bool] | None = None,
    *,
    repeat: bool = True,
) -> str:
    """Connect, send a four-letter word, and return the reply as `exchange` does. Blocks, so use a worker thread.

    Raises `DialError` if the tunnel to the port could not be opened or was lost, and `NoReplyError` as `exchange` does.
    A server at its connection limit closes without a reply, so the word is sent once more in that case. With `repeat`,
    a word that fails in a shared tunnel is sent again on a new connection.
    """

    def send(stream: socket.socket | None, seconds: float) -> str:
        with track_word(word, pod, port) as record:
            text = exchange(stream or dialer.dial(pod, port, seconds), word, seconds, is_enough)
            record.outcome = describe_word_reply(text)
        return text

    with contextlib.suppress(ClosedWithoutReplyError):
        if isinstance(dialer, PredialPool) and word in _REPEATABLE_WORDS:
            return dialer.query(pod, port, timeout, send, repeat=repeat)
        return send(stream=None, seconds=timeout)
    time.sleep(RETRY_DELAY)
    return send(stream=None, seconds=timeout)


def exchange(
    sock: socket.socket,
    word: str,
    timeout: float,
    is_enough: Callable[[str], bool] | None = None,
    *,
    max_wait: float = 0.0,
) -> str:
    """Send one word on an open connection, return the full reply within `timeout` seconds, and close the socket.

    `is_enough` receives the complete lines read so far. As soon as it returns True, only those lines are returned. On a
    slow tunnel, `timeout` counts from the delivery of the request, up to a total of `max_wait` seconds.

    The server closes the connection after its reply, but through the API server the close arrives a second late. When
    the pod's side has closed, containerd waits one second for the client's side (sandbox_portforward_linux.go), and a
    port-forward cannot be half-closed. A reply that is known to be complete is therefore returned at once. If a reply
    may continue, the remainder is drained in the background, because a server whose client closes during a send logs an
    error with a stack trace (ServerCnxn.sendBufferSync).

    Raises `NoReplyError` if the reply is missing or truncated, and `DialError` if the tunnel may be at fault.
    """
    deadline = _ReplyDeadline(sock, timeout, max_wait)
    finished = True
    try:
        sock.settimeout(deadline.get_remaining())
        sock.sendall(word.encode("ascii"))
        text, finished = _read_reply(sock, word, deadline, is_enough)
    except TimeoutError:
        if not deadline.is_server_silent:
            raise DialError(f"the port-forward is slow or broken: no data in {deadline.elapsed:.1f}s") from None
        raise NoReplyError(f"no response in {timeout:g}s") from None
    except _TruncatedReplyError as truncated:
        raise NoReplyError(f"incomplete response after {timeout:g}s ({truncated.size} bytes)") from None
    except TunnelLostError:
        raise
    except DialError as error:  # A port-forward reports the pod side's error in place of the reply.
        failure = get_port_failure(error)
        error_type = ClosedWithoutReplyError if failure is PortFailure.RESET else NoReplyError
        raise error_type(describe_error(error), failure) from error
    except ConnectionError as error:
        raise ClosedWithoutReplyError(f"connection lost: {error.strerror or error}", get_port_failure(error)) from error
    except OSError as error:
        raise NoReplyError(f"connection lost: {error.strerror or error}") from error
    finally:
        is_draining = not finished and _drain_in_background(sock)
        if not is_draining:
            sock.close()
    return text


class _ReplyDeadline:
    """The deadline for a reply on one connection, extended while a slow tunnel delivers the request."""

    def __init__(self, sock: socket.socket, timeout: float, max_wait: float) -> None:
        self._tunnel = sock if isinstance(sock, AckingSocket) else None
        self._started_at = time.monotonic()
        self._timeout = timeout
        self._max_wait = max(timeout, max_wait)

    @property
    def elapsed(self) -> float:
        return time.monotonic() - self._started_at

    @property
    def is_server_silent(self) -> bool:
        """Whether the server has had the request for long enough to count as unresponsive."""
        if self._tunnel is None:
            return True
        acked_at = self._tunnel.get_ack_time()
        return acked_at is not None and time.monotonic() - acked_at >= self._timeout / 2

    def get_remaining(self) -> float:
        """Return the seconds until the deadline or the next check. Raises `TimeoutError` if no time is left."""
        acked_at = self._started_at if self._tunnel is None else self._tunnel.get_ack_time()
        if acked_at is not None:
            delivery_time = acked_at - self._started_at
            remaining = min(self._max_wait, delivery_time + self._timeout) - self.elapsed
        elif self.elapsed < self._timeout:
            remaining = self._timeout - self.elapsed
        else:
            remaining = min(_ACK_POLL_INTERVAL, self._max_wait - self.elapsed)
        if remaining <= 0:
            raise TimeoutError
        return remaining


class _TruncatedReplyError(Exception):
    """The deadline passed in the middle of a reply, after `size` bytes."""

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self.size = size


def _read_reply(
    sock: socket.socket, word: str, deadline: _ReplyDeadline, is_enough: Callable[[str], bool] | None
) -> tuple[str, bool]:
    """Return the needed part of the reply, and whether the reply is certain to have ended."""
    chunks: list[bytes] = []
    size = 0
    at_eof = False
    while not at_eof and not _is_complete(word, chunks):
        try:
            chunk = _receive_chunk(sock, word, chunks, deadline)
        except TimeoutError:
            if size:
                raise _TruncatedReplyError(size) from None
            raise
        if chunk is None:
            break

        at_eof = not chunk
        chunks.append(chunk)
        size += len(chunk)
        if size > MAX_REPLY_BYTES:
            raise NoReplyError(f"the response to {word} exceeds the limit of {format_size(MAX_REPLY_BYTES)}")
        if is_enough is not None and is_enough(lines := _decode_complete_lines(chunks)):
            return lines, False

    if not size:
        raise ClosedWithoutReplyError("connection closed without a response")
    has_ended = at_eof or word not in _POSSIBLE_END_PATTERNS
    return b"".join(chunks).decode("utf-8", "replace"), has_ended


def _drain_in_background(sock: socket.socket) -> bool:
    """Read and discard in a thread until the server closes or a few seconds pass, then close the socket.

    Return False if no thread can be started.
    """

    def drain() -> None:
        deadline = time.monotonic() + _DRAIN_TIMEOUT
        with sock, contextlib.suppress(OSError):
            while (remaining := deadline - time.monotonic()) > 0:
                sock.settimeout(remaining)
                if not sock.recv(65536):
                    return

    try:
        threading.Thread(target=drain, name="zk-drain", daemon=True).start()
    except RuntimeError:
        return False
    return True


def _is_complete(word: str, chunks: list[bytes]) -> bool:
    tail = b"".join(chunks[-2:])  # The ending may be split across two chunks.
    if word in _COMPLETE_PATTERNS and _COMPLETE_PATTERNS[word].search(tail):
        return True
    return _REFUSAL_PATTERN.search(tail) is not None


def _decode_complete_lines(chunks: list[bytes]) -> str:
    """Return the received text without the last line, which may be incomplete."""
    data = b"".join(chunks)
    return data[: data.rfind(b"\n") + 1].decode("utf-8", "replace")


def _receive_chunk(sock: socket.socket, word: str, chunks: list[bytes], deadline: _ReplyDeadline) -> bytes | None:
    """Return the next chunk, b"" at the end of the connection, or None after silence at a possible ending."""
    tail = b"".join(chunks[-2:])  # The ending may be split across two chunks.
    may_have_ended = word in _POSSIBLE_END_PATTERNS and _POSSIBLE_END_PATTERNS[word].search(tail)
    while True:
        remaining = deadline.get_remaining()
        ends_on_silence = may_have_ended and remaining > _QUIET_PERIOD
        sock.settimeout(_QUIET_PERIOD if ends_on_silence else remaining)
        try:
            return sock.recv(65536)
        except TimeoutError:  # The tunnel may have acknowledged the request in the meantime.
            if ends_on_silence:
                return None


def describe_error(error: Exception) -> str:
    """Return a connection error as one short line for the user."""
    if get_port_failure(error) is PortFailure.REFUSED:
        return REFUSED_MESSAGE
    message = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
    return format_excerpt(message, 160) or type(error).__name__
