"""One port-forward that carries many queries, each on its own pair of SPDY streams.

Container runtimes stall the whole port-forward if data arrives for a stream that they have closed. A query is therefore
a single write, and any error retires the port-forward. SPDY has no flow control here, so reading never pauses.
"""

import contextlib
import math
import queue
import selectors
import socket
import ssl
import threading
import time

from zktui.clients.kube.net.socket_pump import CHUNK_SIZE
from zktui.clients.kube.streaming.channels import WebSocketCodec
from zktui.clients.kube.streaming.websocket import BINARY, FrameError, encode_frame
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.util import spdy

MAX_AGE = 300.0
"""Seconds until a port-forward is retired, because it would outlive its credentials and its RoleBinding."""
MAX_IDLE = 30.0
"""Seconds without a query until a port-forward is retired. Gateways drop idle connections, some without notice."""
PATIENCE = 0.25
"""Seconds, on top of two round trips, within which a reply must begin. A stalled port-forward gives no other sign."""
ACK_PATIENCE = 0.75
"""The same before the runtime has accepted the stream, when the link may only be congested."""
MAX_STREAM_BYTES = 8 * 2**20
_CHECK_INTERVAL = 0.02


class SharedForward:
    """The implementation of `SharedTunnel`. The pump's thread reads from it, and the callers' threads write."""

    def __init__(self, remote: socket.socket, port: int, *, in_websocket: bool, dial_time: float) -> None:
        self.expires_at = time.monotonic() + MAX_AGE
        self.deadline: float | None = min(self.expires_at, time.monotonic() + MAX_IDLE)
        self.finished = False
        self.round_trip = dial_time / 3
        self._remote = remote
        self._port = port
        self._websocket = WebSocketCodec() if in_websocket else None
        self._framer = spdy.Framer()
        self._streams: dict[int, _QueryStream] = {}
        """The open queries, by the ID of their data stream. The ID of the error stream is lower by two."""
        self._last_id = -1
        self._lock = threading.RLock()

    def open_stream(self) -> _QueryStream:
        return _QueryStream(self)

    def retire(self) -> None:
        with self._lock:
            self.expires_at = -math.inf
            for stream in self._streams.values():
                stream.chunks.put(None)
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self._remote, socket.SHUT_RDWR)  # This wakes the pump, which closes the socket.

    def start_query(self, stream: _QueryStream, request: bytes) -> int:
        """Open both streams and send the request in one flight. Return the data stream's ID."""
        with self._lock:
            self._last_id += 4  # A client's stream IDs are odd, and a query takes two.
            stream_id = self._last_id
            headers = {"port": str(self._port), "requestid": str(stream_id)}
            self._streams[stream_id] = stream
            self.deadline = min(self.expires_at, time.monotonic() + MAX_IDLE)
            self._send(
                self._framer.encode_syn_stream(stream_id - 2, {"streamtype": "error", **headers})
                + self._framer.encode_syn_stream(stream_id, {"streamtype": "data", **headers})
                + spdy.encode_data(stream_id, request)
            )
        return stream_id

    def end_query(self, stream_id: int) -> None:
        """Reset both streams. Otherwise containerd keeps their memory."""
        with self._lock:
            if self._streams.pop(stream_id, None) is not None:
                self._send(spdy.encode_reset(stream_id) + spdy.encode_reset(stream_id - 2))

    def transfer(self) -> None:
        try:
            while time.monotonic() < min(self.expires_at, self.deadline or 0.0):
                with self._lock:
                    if not (data := self._remote.recv(CHUNK_SIZE)):
                        break
                    self.feed(data)
        except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
            return
        except OSError:
            pass
        self.finished = True

    def feed(self, data: bytes) -> None:
        """Process bytes from the API server."""
        try:
            if self._websocket is not None:
                data = b"".join(payload for _, payload in self._websocket.decode_fragments(data))
                self._write(bytes(self._websocket.outgoing))
                self._websocket.outgoing.clear()
            is_intact = all(map(self._handle_frame, self._framer.feed(data)))
        except FrameError, spdy.MalformedFrameError:
            is_intact = False
        if not is_intact or (self._websocket is not None and self._websocket.ended):
            self.retire()

    def get_interests(self) -> tuple[tuple[socket.socket, int]]:
        return ((self._remote, selectors.EVENT_READ),)

    def close(self) -> None:
        with self._lock:
            self.retire()
            self._remote.close()

    def _handle_frame(self, frame: spdy.Frame) -> bool:
        """Return whether the port-forward is still usable."""
        if frame.kind == spdy.PING:
            self._send(spdy.encode_ping(frame.stream))
            return True
        if (stream := self._streams.get(frame.stream)) is None:
            is_error_stream = frame.stream % 4 == 1
            reports_error = is_error_stream and bool(frame.data)
            return frame.kind != spdy.GOAWAY and not reports_error

        if frame.kind == spdy.SYN_REPLY:
            stream.acked_at = time.monotonic()
            self.round_trip = stream.acked_at - stream.sent_at
        stream.size += len(frame.data)
        ended_without_reply = frame.fin and not stream.size
        if frame.kind == spdy.RST_STREAM or ended_without_reply or stream.size > MAX_STREAM_BYTES:
            return False

        if frame.data:
            stream.chunks.put(frame.data)
        if frame.fin:
            stream.chunks.put(b"")
        return True

    def _send(self, frames: bytes) -> None:
        self._write(frames if self._websocket is None else encode_frame(BINARY, frames))

    def _write(self, data: bytes) -> None:
        try:
            self._remote.sendall(data)
        except OSError:  # The writes are so small that a full buffer means a dead connection too.
            self.retire()


class _QueryStream:
    """The part of a socket that one request and its reply need. It implements `AckingSocket`."""

    def __init__(self, forward: SharedForward) -> None:
        self.chunks: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        """The reply, followed by b"" at its end, or by None if the port-forward was retired."""
        self.size = 0
        self.sent_at = math.inf
        self.acked_at: float | None = None
        self._forward = forward
        self._id = 0
        self._timeout = 0.0

    def get_ack_time(self) -> float | None:
        return self.acked_at

    def settimeout(self, seconds: float) -> None:
        self._timeout = seconds

    def sendall(self, request: bytes) -> None:
        self.sent_at = time.monotonic()
        self._id = self._forward.start_query(self, request)

    def recv(self, _size: int) -> bytes:
        """Return the next chunk, whatever its size. Raises `TimeoutError` or `TunnelLostError`."""
        deadline = time.monotonic() + self._timeout
        while not self._is_stalled():
            if (remaining := deadline - time.monotonic()) <= 0:
                raise TimeoutError
            try:
                chunk = self.chunks.get(timeout=remaining if self.size else _CHECK_INTERVAL)
            except queue.Empty:
                continue
            if chunk is None:
                break
            return chunk
        raise TunnelLostError("no response through the shared port-forward")

    def close(self) -> None:
        self._forward.end_query(self._id)

    def _is_stalled(self) -> bool:
        patience = (ACK_PATIENCE if self.acked_at is None else PATIENCE) + 2 * self._forward.round_trip
        return not self.size and time.monotonic() - self.sent_at > patience
