"""Commands in containers: `pods/exec`, read to its end.

The channels are 1 for stdout, 2 for stderr, and 3 for the Status at the end, in whose causes the exit code stands
(client-go's remotecommand).
"""

from __future__ import annotations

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
from zktui.clients.kube.rest.endpoint import Access
from zktui.clients.kube.streaming.channels import Channels, Numbered
from zktui.clients.kube.streaming.upgrade import Upgrades, Way
from zktui.clients.kube.streaming.websocket import BrokenFrame
from zktui.core.interfaces import Clock, DialError, ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.util.concurrency import DaemonThreadPool

STDOUT, STDERR, STATUS = 1, 2, 3
WAYS = (Way("WebSocket", ("v5.channel.k8s.io", "v4.channel.k8s.io")), Way("SPDY", ("v4.channel.k8s.io",)))
THREADS = 8
LONGEST_STATUS = 65536

_READ_STATUS = structs.decoder(structs.Status)


class PodExec:
    """Fulfils `core.interfaces.Executor`, with threads of its own: a command that hangs holds up no reading."""

    def __init__(self, access: Access, clock: Clock) -> None:
        self._upgrades = Upgrades(access, "exec", WAYS)
        self._clock = clock
        self._workers = DaemonThreadPool("zktui-exec", THREADS)

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        at = self._clock.now()
        query = [("container", container), ("stdout", "true"), ("stderr", "true"), *(("command", c) for c in command)]
        path = f"{PODS.path(pod.namespace, pod.name)}/exec?{urlencode(query)}"
        return await self._workers.submit(lambda: self._run(path, timeout, limit, at))

    def close(self) -> None:
        self._workers.close()

    def _run(self, path: str, timeout: float, limit: int, at: float) -> Reply[ExecResult]:
        deadline = time.monotonic() + timeout
        try:
            sock, early, way = self._upgrades.open(path, timeout)
        except DialError as error:
            return refusal_of(error, at)
        with sock:
            try:
                return _Output(limit, _channels(way)).read(sock, early, deadline, at)
            except TimeoutError:
                return NoResponse(f"the command did not end within {timeout:g} s", at)
            except (OSError, BrokenFrame) as error:
                return NoResponse(f"the connection to the container was cut ({error})", at)


def _channels(way: Way) -> Channels:
    if not way.spdy:
        return Numbered()
    from zktui.clients.kube.streaming.spdy_channels import Streams  # noqa: PLC0415 - rare

    return Streams({STATUS: "error", STDOUT: "stdout", STDERR: "stderr"}, {}, STATUS)


def refusal_of(error: DialError, at: float) -> Rejection | NoResponse:
    """A handshake that the server refused carries its HTTP status; without one nobody was reached."""
    if error.status:
        return Rejection(error.status, "", str(error), at)
    return NoResponse(str(error), at, sent=False)


@dataclass(slots=True)
class _Output:
    limit: int
    channels: Channels
    written: dict[int, bytearray] = field(default_factory=dict[int, bytearray])
    status: bytes = b""
    cut: bool = False

    def read(self, sock: socket.socket, early: bytes, deadline: float, at: float) -> Reply[ExecResult]:
        """Raises TimeoutError, OSError, BrokenFrame."""
        sock.sendall(self.channels.begin())
        data = early
        while True:
            for channel, payload in self.channels.feed(data):
                if (ended := self._take(channel, payload, at)) is not None:
                    with contextlib.suppress(OSError):  # the far end may be gone by now
                        sock.sendall(self.channels.farewell())
                    return ended
            if self.channels.ended:
                if self.status:
                    return NoResponse("how the command ended can't be read", at)
                return NoResponse("the container's side closed without saying how the command ended", at)
            if self.channels.replies:
                sock.sendall(self.channels.replies)
                self.channels.replies.clear()
            left = deadline - time.monotonic()
            if left <= 0:
                raise TimeoutError
            sock.settimeout(left)
            data = sock.recv(65536)
            if not data:
                return NoResponse("the connection to the container was cut", at)

    def _take(self, channel: int, payload: bytes, at: float) -> Reply[ExecResult] | None:
        if channel in (STDOUT, STDERR):
            kept = self.written.setdefault(channel, bytearray())
            room = self.limit - len(kept)
            self.cut = self.cut or len(payload) > room
            kept += payload[: max(0, room)]
        elif channel == STATUS and len(self.status) < LONGEST_STATUS:
            self.status += payload
            with contextlib.suppress(msgspec.DecodeError):  # it may come in pieces
                return self._end(_READ_STATUS.decode(self.status), at)
        return None

    def _end(self, status: structs.Status, at: float) -> Reply[ExecResult]:
        if status.status == "Success":
            return Success(self._executed(0), at)
        refused = errors.refusal(status, status.code or 500, at)
        exit_code = next((c.message for c in refused.causes if c.reason == "ExitCode"), "")
        if exit_code.isdecimal():
            return Success(self._executed(int(exit_code)), at)
        return refused  # it was never started: no such program, no such container

    def _executed(self, code: int) -> ExecResult:
        out, err = (bytes(self.written.get(c, b"")).decode("utf-8", "replace") for c in (STDOUT, STDERR))
        return ExecResult(out, err, code, self.cut)
