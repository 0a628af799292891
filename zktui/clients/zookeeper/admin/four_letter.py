"""Asking a server a four-letter word: the connection, the question, and the end of an answer that has no mark."""

from __future__ import annotations

import contextlib
import re
import socket
import threading
import time
from collections.abc import Callable

from zktui.clients.zookeeper.admin.parsers import format_excerpt
from zktui.clients.zookeeper.connection.counted_socket import is_reset
from zktui.core.interfaces import Dialer, DialError
from zktui.core.interfaces.zookeeper import AckingSocket, TunnelLostError
from zktui.core.kube.objects import PodKey

MAX_REPLY = 4 * 1024 * 1024
"""Bytes. `mntr` has 17 to 19 kB; what is longer than this is no ZooKeeper."""
RETRY_PAUSE = 0.1
"""Seconds for a probe to finish that may have taken the server's last connection."""

_NOBODY = re.compile(r"connection refused|failed to connect to localhost", re.IGNORECASE)
_COMPLETE = {
    "srvr": re.compile(rb"\nNode count: \d+\r?\n"),
    "conf": re.compile(rb"\nversion=0\s*\Z"),
    "": re.compile(rb"is not executed because it is not in the whitelist\.|is not currently serving requests"),
}
"""What makes a reply whole, by word; "" for every word. See `ask`. A leader's `srvr` says more behind its node count
(sizes of proposals), of which nothing is needed. `conf` ends with the membership's version, a hexadecimal number: of
those that begin with 0, as it is where the membership never changed, there is one."""
_LAST = {
    "mntr": re.compile(rb"\n\Z"),
    "cons": re.compile(rb"\)\n\n\Z"),
    "dump": re.compile(rb"\n\Z"),
    "conf": re.compile(rb"\nversion=[0-9a-f]+\s*\Z"),
}
"""How a reply without a certain end may end: any line of `mntr`, on which no decision rests; the membership's version
in `conf`. Silence after it ends the reply."""
_QUIET = 0.2
"""Seconds of that silence."""
_LOOK = 0.05
"""Seconds from look to look whether a slow way has confirmed the question."""
_REST = 3.0
"""Seconds in which the rest of a reply is read that nobody waits for."""


class NoAnswer(Exception):
    """The question got through, and a whole reply did not come. The message is one line for people."""


class Ended(NoAnswer):
    """The connection was closed before a byte of an answer had come."""


def ask(
    dialer: Dialer, pod: PodKey, port: int, word: str, timeout: float, enough: Callable[[str], bool] | None = None
) -> str:
    """The reply to a four-letter word, as `exchange` has it. Blocks; for worker threads.

    Raises DialError when the way to the port could not be had or was lost, and NoAnswer as `exchange` does. A server
    at its connection limit closes without an answer, so the word is sent once more in that case.
    """
    with contextlib.suppress(Ended):
        return exchange(dialer.dial(pod, port, timeout), word, timeout, enough)
    time.sleep(RETRY_PAUSE)
    return exchange(dialer.dial(pod, port, timeout), word, timeout, enough)


def exchange(
    sock: socket.socket,
    word: str,
    timeout: float,
    enough: Callable[[str], bool] | None = None,
    *,
    latest: float = 0.0,
) -> str:
    """Put one word on a connection that stands, and close it. The whole reply, in at most `timeout` seconds.

    With `enough`, which is given the whole lines that have come, those alone as soon as it is true of them. Where the
    way is slow, the server has its `timeout` from when the question had got there, as long as that is over within
    `latest` seconds.

    The server closes the connection after it. Through the API server that is not heard until a second later: when the
    pod's side has closed, containerd waits one second for the client's to close too (sandbox_portforward_linux.go),
    and a port-forward has no way to close one direction. So a reply that is known to be whole is not waited upon, and
    of one that may go on the rest is read in the background: a server whose client closes while it sends logs an error
    with its stack trace (ServerCnxn.sendBufferSync).

    Raises NoAnswer when the reply did not come or was cut, and DialError when that may be the way's fault.
    """
    patience = _Patience(sock, timeout, latest)
    over = True
    try:
        sock.settimeout(patience.left())
        sock.sendall(word.encode("ascii"))
        text, over = _reply(sock, word, patience, enough)
    except TimeoutError:
        if not patience.heard:
            raise DialError(f"the way to it is slow or broken: nothing came back in {patience.spent:.1f} s") from None
        raise NoAnswer(f"no answer in {timeout:g} s") from None
    except _Cut as cut:
        raise NoAnswer(f"only {cut.size} bytes of an answer in {timeout:g} s") from None
    except TunnelLostError:
        raise
    except DialError as error:  # a forwarded port: what the pod's side found comes with the reply
        raise (Ended if is_reset(error) else NoAnswer)(_refused(str(error))) from error
    except ConnectionError as error:
        raise Ended(f"the connection was lost: {error.strerror or error}") from error
    except OSError as error:
        raise NoAnswer(f"the connection was lost: {error.strerror or error}") from error
    finally:
        if over or not _read_out(sock):
            sock.close()
    return text


class _Patience:
    """How long an answer is awaited on this connection."""

    def __init__(self, sock: socket.socket, timeout: float, latest: float) -> None:
        self._way = sock if isinstance(sock, AckingSocket) else None
        self._began = time.monotonic()
        self._timeout = timeout
        self._latest = max(timeout, latest)

    @property
    def spent(self) -> float:
        return time.monotonic() - self._began

    @property
    def heard(self) -> bool:
        """The server has had the question for long enough to call it silent."""
        if self._way is None:
            return True
        confirmed = self._way.get_ack_time()
        return confirmed is not None and time.monotonic() - confirmed >= self._timeout / 2

    def left(self) -> float:
        """Seconds until it is over, or to be asked for again. Raises TimeoutError when there is none."""
        confirmed = self._began if self._way is None else self._way.get_ack_time()
        if confirmed is not None:
            left = min(self._latest, confirmed - self._began + self._timeout) - self.spent
        elif self.spent < self._timeout:
            left = self._timeout - self.spent
        else:
            left = min(_LOOK, self._latest - self.spent)
        if left <= 0:
            raise TimeoutError
        return left


class _Cut(Exception):
    """The deadline came in the middle of a reply, after `size` bytes."""

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self.size = size


def _reply(
    sock: socket.socket, word: str, patience: _Patience, enough: Callable[[str], bool] | None
) -> tuple[str, bool]:
    """What is wanted of a reply, and whether nothing can come behind it."""
    parts: list[bytes] = []
    size = 0
    over = False
    while not over and not _whole_reply(word, parts):
        try:
            part = _receive(sock, word, parts, patience)
        except TimeoutError:
            if size:
                raise _Cut(size) from None
            raise
        if part is None:
            break
        over = not part
        parts.append(part)
        size += len(part)
        if size > MAX_REPLY:
            raise NoAnswer(f"the answer to {word} does not end: this is not a ZooKeeper server")
        if enough is not None and enough(lines := _lines(parts)):
            return lines, False
    if not size:
        raise Ended("the connection was closed without an answer")
    return b"".join(parts).decode("utf-8", "replace"), over or word not in _LAST


def _read_out(sock: socket.socket) -> bool:
    """Read in the background until the server closes, a few seconds at most, and close. False where no thread is."""

    def read() -> None:
        deadline = time.monotonic() + _REST
        with sock, contextlib.suppress(OSError):
            while (left := deadline - time.monotonic()) > 0:
                sock.settimeout(left)
                if not sock.recv(65536):
                    return

    try:
        threading.Thread(target=read, name="zk-rest", daemon=True).start()
    except RuntimeError:
        return False
    return True


def _whole_reply(word: str, parts: list[bytes]) -> bool:
    text = b"".join(parts[-2:])  # an end that was cut in two
    return any(_COMPLETE[key].search(text) for key in (word, "") if key in _COMPLETE)


def _lines(parts: list[bytes]) -> str:
    """What has come, without a last line that may be cut."""
    return b"".join(parts).rpartition(b"\n")[0].decode("utf-8", "replace")


def _receive(sock: socket.socket, word: str, parts: list[bytes], patience: _Patience) -> bytes | None:
    """The next part; empty at the end of the connection, None when it is silent after what may be the last line."""
    # An end that was cut in two.
    quiet = _QUIET if word in _LAST and _LAST[word].search(b"".join(parts[-2:])) else None
    while True:
        left = patience.left()
        sock.settimeout(left if quiet is None else min(left, quiet))
        try:
            return sock.recv(65536)
        except TimeoutError:  # by now the way may have told that the question got through
            if quiet is not None and quiet < left:
                return None


def is_nobody(told: str) -> bool:
    """Nothing listens on that port of the pod."""
    return _NOBODY.search(told) is not None


def _refused(told: str) -> str:
    """The kubelet's sentence names its sandbox and its addresses; what matters is that nothing listens."""
    return "connection refused" if is_nobody(told) else format_excerpt(told, 160)


def line_of(error: Exception) -> str:
    told = (error.strerror or str(error)) if isinstance(error, OSError) else str(error)
    return _refused(told) or type(error).__name__
