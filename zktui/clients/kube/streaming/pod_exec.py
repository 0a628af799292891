"""Runs commands in containers through `pods/exec`, and collects their output.

Channel 1 is stdout and 2 is stderr. Channel 3 carries the final Status, whose causes hold the exit code (see
client-go's remotecommand).
"""

import contextlib
import socket
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from urllib.parse import urlencode

import msgspec

from zktui.clients.kube.api.resources import PODS
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest import errors
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.clients.kube.streaming.channels import ChannelCodec, WebSocketChannels
from zktui.clients.kube.streaming.upgrade import UpgradeProtocol, Upgrader
from zktui.clients.kube.streaming.websocket import FrameError
from zktui.core.interfaces import Clock, DialError, ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.debug_log import kube_log, log_request
lazy from zktui.clients.kube.streaming.spdy_channels import SpdyChannels

STDOUT = 1
STDERR = 2
STATUS = 3
PROTOCOLS = (
    UpgradeProtocol("WebSocket", ("v5.channel.k8s.io", "v4.channel.k8s.io")),
    UpgradeProtocol("SPDY", ("v4.channel.k8s.io",)),
)
EXEC_THREADS = 8
MAX_STATUS_BYTES = 65536

_STATUS_DECODER = structs.get_decoder(structs.Status)


class HttpPodExecutor:
    """The implementation of `PodExecutor`. It has its own threads, so that a hung command does not delay any read."""

    def __init__(self, endpoint: ApiEndpoint, clock: Clock) -> None:
        self._upgrader = Upgrader(endpoint, "exec", PROTOCOLS)
        self._clock = clock
        self._workers = DaemonThreadPool("zktui-exec", EXEC_THREADS)

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        sent_at = self._clock.now()
        query = [("container", container), ("stdout", "true"), ("stderr", "true")]
        query += [("command", word) for word in command]
        path = f"{PODS.build_path(pod.namespace, pod.name)}/exec?{urlencode(query)}"
        with log_request(kube_log, f"exec in {pod.namespace}/{pod.name}") as record:
            reply = await self._workers.submit(lambda: self._run(path, timeout, limit, sent_at))
            if isinstance(reply, Success):
                record.outcome = f"exit code {reply.value.exit_code}"
            else:
                record.outcome = type(reply).__name__
        return reply

    def close(self) -> None:
        self._workers.close()

    def _run(self, path: str, timeout: float, limit: int, sent_at: float) -> Reply[ExecResult]:
        deadline = time.monotonic() + timeout
        try:
            sock, buffered, protocol = self._upgrader.open(path, timeout)
        except DialError as error:
            return to_failure(error, sent_at)
        with sock:
            try:
                return _ExecReader(limit, _create_codec(protocol)).read(sock, buffered, deadline, sent_at)
            except TimeoutError:
                return NoResponse(f"the command timed out after {timeout:g}s", sent_at)
            except (OSError, FrameError) as error:
                return NoResponse(f"the connection to the container was lost ({error})", sent_at)


def _create_codec(protocol: UpgradeProtocol) -> ChannelCodec:
    if not protocol.is_spdy:
        return WebSocketChannels()
    return SpdyChannels({STATUS: "error", STDOUT: "stdout", STDERR: "stderr"}, {}, STATUS)


def to_failure(error: DialError, sent_at: float) -> Rejection | NoResponse:
    """Convert a dial error. A rejected handshake has an HTTP status. Without one, the server was not reached."""
    if error.status:
        return Rejection(code=error.status, reason="", message=str(error), at=sent_at)
    return NoResponse(str(error), sent_at, sent=False)


@dataclass(slots=True)
class _ExecReader:
    limit: int
    channels: ChannelCodec
    output: dict[int, bytearray] = field(default_factory=dict[int, bytearray])
    status: bytes = b""
    truncated: bool = False

    def read(self, sock: socket.socket, buffered: bytes, deadline: float, sent_at: float) -> Reply[ExecResult]:
        """Read until the command ends. Raises `TimeoutError`, `OSError` or `FrameError`."""
        sock.sendall(self.channels.encode_open())
        data = buffered
        while True:
            for channel, payload in self.channels.feed(data):
                if (reply := self._handle_payload(channel, payload, sent_at)) is not None:
                    with contextlib.suppress(OSError):  # the peer may already have disconnected
                        sock.sendall(self.channels.encode_close())
                    return reply

            if self.channels.ended:
                if self.status:
                    return NoResponse("the command's exit status is invalid", sent_at)
                return NoResponse("the exec stream closed without an exit status", sent_at)
            if self.channels.outgoing:
                sock.sendall(self.channels.outgoing)
                self.channels.outgoing.clear()

            remaining = deadline - time.monotonic()
            if remaining <= 0:
                raise TimeoutError
            sock.settimeout(remaining)
            data = sock.recv(65536)
            if not data:
                return NoResponse("the connection to the container was lost", sent_at)

    def _handle_payload(self, channel: int, payload: bytes, sent_at: float) -> Reply[ExecResult] | None:
        if channel in (STDOUT, STDERR):
            buffer = self.output.setdefault(channel, bytearray())
            capacity = self.limit - len(buffer)
            self.truncated = self.truncated or len(payload) > capacity
            buffer += payload[: max(0, capacity)]
        elif channel == STATUS and len(self.status) < MAX_STATUS_BYTES:
            self.status += payload
            with contextlib.suppress(msgspec.DecodeError):  # the Status may arrive in several parts
                return self._to_reply(_STATUS_DECODER.decode(self.status), sent_at)
        return None

    def _to_reply(self, status: structs.Status, sent_at: float) -> Reply[ExecResult]:
        if status.status == "Success":
            return Success(self._build_result(0), sent_at)
        rejection = errors.to_rejection(status, status.code or 500, sent_at)
        exit_code = next((cause.message for cause in rejection.causes if cause.reason == "ExitCode"), "")
        if exit_code.isdecimal():
            return Success(self._build_result(int(exit_code)), sent_at)
        return rejection  # the command never started: no such program or container

    def _build_result(self, exit_code: int) -> ExecResult:
        stdout = self.output.get(STDOUT, b"").decode("utf-8", "replace")
        stderr = self.output.get(STDERR, b"").decode("utf-8", "replace")
        return ExecResult(stdout, stderr, exit_code, self.truncated)
