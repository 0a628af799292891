"""A socket that gives its slot back when the server no longer counts the connection."""

import contextlib
import math
import socket
import time
from collections.abc import Callable
from typing import Any, Self, cast

from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.clients.zookeeper.connection.slots import MemberSlots, Slot
from zktui.core.interfaces.zookeeper import AckingSocket, PortFailure, TunnelLostError

LINGER_ANSWERED = 0.02
"""Seconds for which a server may still count a connection after its last reply, before it closes it itself."""
LINGER_CUT = 1.1
"""Seconds for which a server may still count a connection that zktui cut: containerd closes its side a second later."""
QUIET_PERIOD = 0.1
"""Seconds of silence that end the reply to a four-letter command.

The server has closed the connection by then, but a port-forward reports that a second late.
"""
_CONF_PREFIX_BYTES = 16384
"""Bytes of a reply to `conf` that are searched for the limit."""


class CountedSocket:
    """A socket wrapper that tracks which side sent last. A reply to `conf` updates the member's limit."""

    def __init__(self, sock: socket.socket, member: MemberSlots, slot: Slot) -> None:
        self._sock = sock
        self._member = member
        self._slot = slot
        self._command: bytes | None = None
        """The four-letter command, b"" for any other protocol, and None before the first write."""
        self._conf = b""
        self._has_data = False
        self._linger = LINGER_CUT

    def __getattr__(self, name: str) -> Any:
        return getattr(self._sock, name)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def make_lasting(self) -> bool:
        """Ask to keep the connection open between requests, and return whether that is allowed."""
        return self._member.make_lasting(self._slot)

    def send(self, data: bytes) -> int:
        return self._write(self._sock.send, data)

    def sendall(self, data: bytes) -> None:
        self._write(self._sock.sendall, data)

    def recv(self, size: int) -> bytes:
        try:
            data = self._sock.recv(size)
        except OSError as error:
            self._record_error(error)
            raise
        if data:
            self._record_data(data)
        else:
            self._record_end(rejected=True)
        return data

    def detach(self) -> int:
        """Hand the descriptor to TLS, which has to call `close` here as well. Its traffic is not seen."""
        self._linger = LINGER_ANSWERED
        return self._sock.detach()

    def shutdown(self, how: int) -> None:
        try:
            self._sock.shutdown(how)
        finally:
            self._release()

    def abort(self) -> None:
        """Shut down the connection while it is in use. Its holder then sees it as lost."""
        with contextlib.suppress(OSError):
            self.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._sock.close()
        self._release()

    def _release(self) -> None:
        """Release the slot. An aborted connection lingers only if a limit is known or a probe can fail."""
        limit = self._member.limit
        must_linger = limit.value is not None or limit.exec_probes
        self._slot.release(linger=self._linger if must_linger else LINGER_ANSWERED)

    def _write(self, write: Callable[[bytes], Any], data: bytes) -> Any:
        if self._command is None:
            self._command = bytes(data) if len(data) == 4 else b""
            if self._command:
                now = time.monotonic()
                self._slot.sent_at = now
                self._slot.open_until = now
        self._linger = LINGER_CUT
        try:
            return write(data)
        except OSError as error:
            self._record_error(error)
            raise

    def _record_data(self, data: bytes) -> None:
        if not self._has_data:
            self._slot.open_from = min(self._slot.open_from, time.monotonic())
        self._has_data = True
        self._linger = LINGER_ANSWERED
        if self._command and not self._slot.released:
            self._slot.free_at = time.monotonic() + QUIET_PERIOD
            self._slot.sent_at = math.inf
        if self._command == b"conf" and len(self._conf) < _CONF_PREFIX_BYTES:
            self._conf += data
            self._member.record_conf(self._conf.decode("utf-8", "replace"))

    def _record_error(self, error: OSError) -> None:
        if not isinstance(error, TimeoutError | BlockingIOError | TunnelLostError):
            self._record_end(rejected=get_port_failure(error) is PortFailure.RESET)

    def _record_end(self, *, rejected: bool) -> None:
        """Record that the pod's side has ended the connection."""
        if self._slot.released:
            return
        if rejected and not self._has_data:
            self._member.rejected_at = time.monotonic()
        self._slot.sent_at = math.inf
        self._slot.release(linger=0.0)


class _CountedAckingSocket(CountedSocket):
    """Declares the method of `AckingSocket`, because a runtime protocol check does not see delegated attributes."""

    def get_ack_time(self) -> float | None:
        return cast("AckingSocket", self._sock).get_ack_time()


def wrap_socket(sock: socket.socket, member: MemberSlots, slot: Slot) -> CountedSocket:
    if not isinstance(sock, AckingSocket):
        return CountedSocket(sock, member, slot)
    counted = _CountedAckingSocket(sock, member, slot)
    slot.is_delivered = lambda: counted.get_ack_time() is not None
    return counted
