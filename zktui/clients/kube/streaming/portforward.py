"""The way to a pod's port: `pods/portforward`, one thread pumping for all connections.

Channel 0 is for data and 1 for an error's text. There is no half-close. The caller gets one end of a socket pair.

All kubelets speak v4.channel.k8s.io over a WebSocket; kubectl speaks SPDY, since 1.31 within a WebSocket, and so may be
all that a gateway knows.
"""

from __future__ import annotations

import contextlib
import select
import selectors
import socket
import ssl
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from zktui.clients.kube.api.resources import PODS
from zktui.clients.kube.net.socket_pump import BLOCK, HIGH_WATER, Pump
from zktui.clients.kube.rest.endpoint import Access
from zktui.clients.kube.streaming.channels import Channels, Numbered
from zktui.clients.kube.streaming.upgrade import Upgrades, Way
from zktui.clients.kube.streaming.websocket import BrokenFrame
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.core.kube.objects import PodKey

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

DATA, ERROR = 0, 1
TUNNEL = Way("WebSocket", ("SPDY/3.1+portforward.k8s.io",))
WAYS = (Way("WebSocket", ("v4.channel.k8s.io",)), TUNNEL, Way("SPDY", ("portforward.k8s.io",)))
HEARD = 0.2
"""Seconds until the pod's side knows that a connection has ended, at most: until then it counts it."""
ERROR_WAIT = 0.5
"""Seconds to wait for the error stream after an empty data stream was closed.

Over SPDY, containerd closes the data stream first and only then writes "connection refused" to the error stream.
"""


@dataclass(slots=True)
class _Fate:
    """What became of a connection."""

    why: str = ""
    """Why it ended before a byte of data had come; empty when data came, or nobody said."""
    lost: bool = False
    """It broke on the way: the pod's side said nothing."""
    confirmed: float | None = None
    """When the far end of the WebSocket confirmed that the first data had come."""


class ForwardedSocket(socket.socket):
    """The caller's end; fulfils `core.interfaces.zookeeper.Confirming`.

    Where the port could not be reached at all, `recv` raises DialError, not an end of file: WayLost where the
    connection broke before the pod's side had said anything. So does `sendall`, in place of a broken pipe.
    """

    fate: _Fate

    def get_ack_time(self) -> float | None:
        return self.fate.confirmed

    def sendall(self, data: ReadableBuffer, flags: int = 0, /) -> None:
        with self._blaming_the_way():
            super().sendall(data, flags)

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        with self._blaming_the_way():
            data = super().recv(bufsize, flags)
        if not data and bufsize:
            self._complain()
        return data

    def recv_into(self, buffer: WriteableBuffer, nbytes: int = 0, flags: int = 0) -> int:
        with self._blaming_the_way():
            count = super().recv_into(buffer, nbytes, flags)
        if not count:
            self._complain()
        return count

    @contextlib.contextmanager
    def _blaming_the_way(self) -> Generator[None]:
        """The pump's end of the pair is closed on any error: report that error instead of a broken pipe."""
        try:
            yield
        except ConnectionError:
            self._complain()
            raise

    def _complain(self) -> None:
        if self.fate.why:
            raise (TunnelLostError if self.fate.lost else DialError)(self.fate.why)


class PortForward:
    """Fulfils `core.interfaces.Dialer`."""

    def __init__(self, access: Access) -> None:
        self._upgrades = Upgrades(access, "portforward", WAYS)
        self._pump = Pump("zktui-portforward")
        self._held: Counter[tuple[str, int]] = Counter()
        """By pod UID and port."""
        self._ended: deque[tuple[float, tuple[str, int]]] = deque()
        """Still among them, with when they ended."""
        self._lock = threading.Lock()

    def dial(self, pod: PodKey, port: int, timeout: float) -> ForwardedSocket:
        """Connected to the pod's side, which may still find that nothing listens on the port: then `recv` raises."""
        path = f"{PODS.path(pod.namespace, pod.name)}/portforward?ports={port}"
        remote, early, way = self._upgrades.open(path, timeout)
        near, far = socket.socketpair()
        fate = _Fate()
        remote.setblocking(False)
        far.setblocking(False)
        with self._lock:
            self._held[pod.uid, port] += 1
        link = _Link(remote, far, _channels(way, port), fate, partial(self._end, pod, port))
        link.take(early)
        if not self._pump.add(link):
            near.close()
            raise DialError("zktui is closing its connections")
        caller = ForwardedSocket(fileno=near.detach())
        caller.fate = fate
        return caller

    def count_connections(self, pod: PodKey, port: int) -> int:
        """As `core.interfaces.zookeeper.Holding`."""
        with self._lock:
            while self._ended and time.monotonic() - self._ended[0][0] > HEARD:
                _, key = self._ended.popleft()
                self._held[key] -= 1
                if not self._held[key]:
                    del self._held[key]
            return self._held[pod.uid, port]

    def _end(self, pod: PodKey, port: int) -> None:
        with self._lock:
            self._ended.append((time.monotonic(), (pod.uid, port)))

    def close(self) -> None:
        """End all connections and the pump."""
        self._pump.close()


def _channels(way: Way, port: int) -> Channels:
    if way is WAYS[0]:
        return Numbered(announced=True)
    from zktui.clients.kube.streaming.spdy_channels import Streams, Tunnelled  # noqa: PLC0415 - rare

    streams = Streams({ERROR: "error", DATA: "data"}, {"port": str(port), "requestid": "0"}, DATA, ERROR)
    return Tunnelled(streams) if way is TUNNEL else streams


@dataclass(slots=True, eq=False)
class _Link:
    remote: socket.socket
    local: socket.socket
    channels: Channels
    fate: _Fate
    on_end: Callable[[], None]
    """Called once, when it is closed."""
    to_local: bytearray = field(default_factory=bytearray)
    to_remote: bytearray = field(default_factory=bytearray)
    had_data: bool = False
    asked: bool = False
    """The first data went to the pod, and a ping behind it."""
    remote_ended: bool = False
    local_ended: bool = False
    dead: bool = False
    deadline: float | None = None
    """When to stop waiting for the error stream. It is set only while that stream is awaited."""

    def __post_init__(self) -> None:
        self.to_remote += self.channels.begin()

    def serve(self) -> None:
        self._from_remote()
        if self.deadline is not None and time.monotonic() >= self.deadline:
            self._end("")
        self._flush_local()
        self._from_local()
        self._flush_remote()
        if self.remote_ended and not self.to_local:
            self.dead = True

    def wants(self) -> tuple[tuple[socket.socket, int], ...]:
        remote = selectors.EVENT_READ if len(self.to_local) < HIGH_WATER and not self.remote_ended else 0
        local = selectors.EVENT_READ if len(self.to_remote) < HIGH_WATER and not self.local_ended else 0
        return (
            (self.remote, remote | (selectors.EVENT_WRITE if self.to_remote else 0)),
            (self.local, local | (selectors.EVENT_WRITE if self.to_local else 0)),
        )

    def take(self, data: bytes) -> None:
        """Bytes from the API server."""
        try:
            found = self.channels.feed(data)
        except BrokenFrame as error:
            self._end(f"the API server broke the protocol: {error}", lost=True)
            return
        for channel, payload in found:
            if channel == DATA and payload:
                self.to_local += payload
                self.had_data = True
            elif channel == ERROR and payload:
                self._end(" ".join(payload.decode("utf-8", "replace").split()))
        self.to_remote += self.channels.replies
        self.channels.replies.clear()
        self.fate.confirmed = self.channels.confirmed
        if self.channels.ended or (self.had_data and DATA in self.channels.closed):
            self._end("")
        elif DATA in self.channels.closed and self.deadline is None and not self.remote_ended:
            self.deadline = time.monotonic() + ERROR_WAIT

    def _end(self, why: str, *, lost: bool = False) -> None:
        self.remote_ended = True
        self.deadline = None
        if lost and DATA in self.channels.closed:
            return  # The pod's side had already closed the connection in order.
        if why and not self.had_data and not self.fate.why:
            self.fate.why, self.fate.lost = why, lost

    def _from_remote(self) -> None:
        # Until it would block: bytes that TLS has already decrypted wake no selector.
        while not self.remote_ended and len(self.to_local) < HIGH_WATER:
            try:
                data = self.remote.recv(BLOCK)
            except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                return
            except OSError as error:
                self._end(f"the connection to the API server was cut ({error.strerror or error})", lost=True)
                return
            if not data:
                self._end("the API server closed the connection without a reply", lost=True)
                return
            self.take(data)

    def _from_local(self) -> None:
        while not self.local_ended and len(self.to_remote) < HIGH_WATER:
            try:
                data = self.local.recv(BLOCK - 16)
            except BlockingIOError:
                return
            except OSError:
                data = b""
            if data:
                self.to_remote += self.channels.pack(DATA, data)
                if not self.asked:
                    self.asked = True
                    self.to_remote += self.channels.ask()
            else:
                self.local_ended = True
                # Only its writing half may be closed: then it still waits for a reply.
                if _hung_up(self.local):
                    self._flush_remote()
                    self.dead = True

    def _flush_local(self) -> None:
        try:
            while self.to_local:
                del self.to_local[: self.local.send(self.to_local)]
        except BlockingIOError:
            return
        except OSError:
            self.dead = True

    def _flush_remote(self) -> None:
        try:
            while self.to_remote and not self.remote_ended:
                del self.to_remote[: self.remote.send(self.to_remote)]
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            return
        except OSError as error:
            self._end(f"the connection to the API server was cut ({error.strerror or error})", lost=True)

    def close(self) -> None:
        self.on_end()
        with contextlib.suppress(OSError, ValueError):
            self.remote.send(self.channels.farewell())
        for sock in (self.remote, self.local):
            with contextlib.suppress(OSError):
                sock.close()


def _hung_up(sock: socket.socket) -> bool:
    """The other end of the pair is closed in both directions."""
    poll = select.poll()
    poll.register(sock, 0)
    return any(events & select.POLLHUP for _, events in poll.poll(0))
