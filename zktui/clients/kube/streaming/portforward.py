"""Connects to pod ports through `pods/portforward`, with one pump thread for all connections.

Channel 0 carries data and channel 1 error messages. There is no half-close. The caller gets one end of a socket pair.

Every kubelet supports v4.channel.k8s.io over a WebSocket. kubectl uses SPDY (inside a WebSocket since 1.31), so a
gateway may support only that.
"""

import contextlib
import selectors
import socket
import ssl
import time
from collections.abc import Buffer, Generator
from dataclasses import dataclass, field

from zktui.clients.kube.api.resources import PODS
from zktui.clients.kube.net.socket_pump import CHUNK_SIZE, HIGH_WATER_MARK, SocketPump
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.clients.kube.streaming.channels import ChannelCodec, WebSocketChannels
from zktui.clients.kube.streaming.shared_forward import SharedForward
from zktui.clients.kube.streaming.upgrade import UpgradeProtocol, Upgrader
from zktui.clients.kube.streaming.websocket import FrameError
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import PodSideError, TunnelLostError
from zktui.core.kube.objects import PodKey
lazy from zktui.clients.kube.streaming.spdy_channels import SpdyChannels, TunneledSpdyChannels

DATA = 0
ERROR = 1
TUNNELED_SPDY = UpgradeProtocol("WebSocket", ("SPDY/3.1+portforward.k8s.io",))
PROTOCOLS = (
    UpgradeProtocol("WebSocket", ("v4.channel.k8s.io",)),
    TUNNELED_SPDY,
    UpgradeProtocol("SPDY", ("portforward.k8s.io",)),
)
ERROR_STREAM_TIMEOUT = 0.5
"""Seconds to wait for the error stream after an empty data stream was closed.

Over SPDY, containerd closes the data stream first and only then writes "connection refused" to the error stream.
"""


@dataclass(slots=True)
class _ForwardState:
    """The state of one connection, shared between the pump and the caller's socket."""

    error: str = ""
    """Why the connection ended before any data arrived. It is empty if data arrived or no reason was given."""
    lost: bool = False
    """Whether the tunnel broke without any response from the pod's side."""
    acked_at: float | None = None
    """When the far end of the tunnel acknowledged the first data."""


class ForwardedSocket(socket.socket):
    """The caller's end of a port-forward. It implements `AckingSocket`.

    If the port could not be reached, `recv` raises `PodSideError` instead of returning EOF, and `sendall` raises it
    instead of a broken pipe. The error is a `TunnelLostError` if the connection broke before the pod's side responded.
    """

    state: _ForwardState

    def get_ack_time(self) -> float | None:
        return self.state.acked_at

    def sendall(self, data: Buffer, flags: int = 0, /) -> None:
        with self._translate_errors():
            super().sendall(data, flags)

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        with self._translate_errors():
            data = super().recv(bufsize, flags)
        if not data and bufsize:
            self._raise_if_failed()
        return data

    def recv_into(self, buffer: Buffer, nbytes: int = 0, flags: int = 0) -> int:
        with self._translate_errors():
            count = super().recv_into(buffer, nbytes, flags)
        if not count:
            self._raise_if_failed()
        return count

    @contextlib.contextmanager
    def _translate_errors(self) -> Generator[None]:
        """Raise the tunnel's error instead of a broken pipe. The pump closes its end of the pair on any error."""
        try:
            yield
        except ConnectionError:
            self._raise_if_failed()
            raise

    def _raise_if_failed(self) -> None:
        if self.state.error:
            raise (TunnelLostError if self.state.lost else PodSideError)(self.state.error)


class PortForwardDialer:
    """The implementation of `Dialer` and `SharingDialer` over port-forward."""

    def __init__(self, endpoint: ApiEndpoint) -> None:
        self._upgrader = Upgrader(endpoint, "portforward", PROTOCOLS)
        self._spdy_upgrader = Upgrader(endpoint, "shared portforward", PROTOCOLS[1:])
        self._pump = SocketPump("zktui-portforward")

    def dial(self, pod: PodKey, port: int, timeout: float) -> ForwardedSocket:
        """Open a tunnel to the pod's port. If nothing listens there, that only shows later, when `recv` raises."""
        remote, buffered, protocol = self._upgrader.open(_build_path(pod, port), timeout)
        caller_end, relay_end = socket.socketpair()
        state = _ForwardState()
        remote.setblocking(False)
        relay_end.setblocking(False)
        relay = _ForwardRelay(remote, relay_end, _create_codec(protocol, port), state)
        relay.feed(buffered)

        if not self._pump.add(relay):
            caller_end.close()
            raise DialError("zktui is shutting down")
        sock = ForwardedSocket(fileno=caller_end.detach())
        sock.state = state
        return sock

    def open_tunnel(self, pod: PodKey, port: int, timeout: float) -> SharedForward:
        started_at = time.monotonic()
        remote, buffered, protocol = self._spdy_upgrader.open(_build_path(pod, port), timeout)
        remote.setblocking(False)
        dial_time = time.monotonic() - started_at
        forward = SharedForward(remote, port, in_websocket=protocol is TUNNELED_SPDY, dial_time=dial_time)
        forward.feed(buffered)
        self._pump.add(forward)
        return forward

    def close(self) -> None:
        """Close all connections and stop the pump."""
        self._pump.close()


def _build_path(pod: PodKey, port: int) -> str:
    return f"{PODS.build_path(pod.namespace, pod.name)}/portforward?ports={port}"


def _create_codec(protocol: UpgradeProtocol, port: int) -> ChannelCodec:
    if protocol is PROTOCOLS[0]:
        return WebSocketChannels(port_prefix=True)
    streams = SpdyChannels({ERROR: "error", DATA: "data"}, {"port": str(port), "requestid": "0"}, DATA, ERROR)
    return TunneledSpdyChannels(streams) if protocol is TUNNELED_SPDY else streams


@dataclass(slots=True, eq=False)
class _ForwardRelay:
    remote: socket.socket
    local: socket.socket
    channels: ChannelCodec
    state: _ForwardState
    to_local: bytearray = field(default_factory=bytearray)
    to_remote: bytearray = field(default_factory=bytearray)
    had_data: bool = False
    ping_sent: bool = False
    """Whether the first data has been sent to the pod, followed by a ping."""
    remote_ended: bool = False
    local_ended: bool = False
    finished: bool = False
    deadline: float | None = None
    """When to stop waiting for the error stream. It is set only while that stream is awaited."""

    def __post_init__(self) -> None:
        self.to_remote += self.channels.encode_open()

    def transfer(self) -> None:
        self._read_remote()
        if self.deadline is not None and time.monotonic() >= self.deadline:
            self._end_remote("")
        self._flush_local()
        self._read_local()
        self._flush_remote()
        if self.remote_ended and not self.to_local:
            self.finished = True

    def get_interests(self) -> tuple[tuple[socket.socket, int], ...]:
        remote = selectors.EVENT_READ if len(self.to_local) < HIGH_WATER_MARK and not self.remote_ended else 0
        local = selectors.EVENT_READ if len(self.to_remote) < HIGH_WATER_MARK and not self.local_ended else 0
        return (
            (self.remote, remote | (selectors.EVENT_WRITE if self.to_remote else 0)),
            (self.local, local | (selectors.EVENT_WRITE if self.to_local else 0)),
        )

    def feed(self, data: bytes) -> None:
        """Process bytes from the API server."""
        try:
            chunks = self.channels.feed(data)
        except FrameError as error:
            self._end_remote(f"port-forward protocol error: {error}", lost=True)
            return

        for channel, payload in chunks:
            if channel == DATA and payload:
                self.to_local += payload
                self.had_data = True
            elif channel == ERROR and payload:
                self._end_remote(" ".join(payload.decode("utf-8", "replace").split()))
        self.to_remote += self.channels.outgoing
        self.channels.outgoing.clear()
        self.state.acked_at = self.channels.pong_at

        if self.channels.ended or (self.had_data and DATA in self.channels.closed_channels):
            self._end_remote("")
        elif DATA in self.channels.closed_channels and self.deadline is None and not self.remote_ended:
            self.deadline = time.monotonic() + ERROR_STREAM_TIMEOUT

    def _end_remote(self, reason: str, *, lost: bool = False) -> None:
        self.remote_ended = True
        self.deadline = None
        if lost and DATA in self.channels.closed_channels:
            return  # The pod's side had already closed the connection cleanly.
        if reason and not self.had_data and not self.state.error:
            self.state.error = reason
            self.state.lost = lost

    def _read_remote(self) -> None:
        # Read until it would block, because bytes that TLS has already decrypted do not wake the selector.
        while not self.remote_ended and len(self.to_local) < HIGH_WATER_MARK:
            try:
                data = self.remote.recv(CHUNK_SIZE)
            except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
                return
            except OSError as error:
                self._end_remote(f"the connection to the API server was lost ({error.strerror or error})", lost=True)
                return
            if not data:
                self._end_remote("the API server closed the connection without a response", lost=True)
                return
            self.feed(data)

    def _read_local(self) -> None:
        while not self.local_ended and len(self.to_remote) < HIGH_WATER_MARK:
            try:
                data = self.local.recv(CHUNK_SIZE - 16)
            except BlockingIOError:
                return
            except OSError:
                data = b""
            if data:
                self.to_remote += self.channels.encode_data(DATA, data)
                if not self.ping_sent:
                    self.ping_sent = True
                    self.to_remote += self.channels.encode_ping()
            else:
                self.local_ended = True
                self._flush_remote()
                self.finished = True

    def _flush_local(self) -> None:
        try:
            while self.to_local:
                del self.to_local[: self.local.send(self.to_local)]
        except BlockingIOError:
            return
        except OSError:
            self.finished = True

    def _flush_remote(self) -> None:
        try:
            while self.to_remote and not self.remote_ended:
                del self.to_remote[: self.remote.send(self.to_remote)]
        except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
            return
        except OSError as error:
            self._end_remote(f"the connection to the API server was lost ({error.strerror or error})", lost=True)

    def close(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            self.remote.send(self.channels.encode_close())
        for sock in (self.remote, self.local):
            with contextlib.suppress(OSError):
                sock.close()
