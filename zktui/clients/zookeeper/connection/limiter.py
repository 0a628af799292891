"""The one place through which zktui connects to a member's client port, by port-forward or from inside its pod."""

import socket
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import cast

from zktui.clients.zookeeper.connection.counted_socket import LINGER_CUT, CountedSocket, wrap_socket
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.slots import MemberSlots, NoSlotError, Slot, SlotPurpose
from zktui.core.interfaces import Dialer, ExecResult, NoResponse, PodExecutor, Reply
from zktui.core.interfaces.zookeeper import SharedTunnel
from zktui.core.kube.objects import PodKey

_RECORD_TTL = 600.0
"""Seconds after which an unused pod's record is dropped."""
_ACCEPT_DELAY = 0.1
"""Seconds from the opening of a port-forward until the pod's node has connected to the server."""


@dataclass(eq=False)
class _PodRecord:
    slots: MemberSlots = field(default_factory=MemberSlots)
    endpoint: Endpoint | None = None
    used_at: float = 0.0


class ConnectionLimiter:
    """A `Dialer` that counts connections by pod. A pod whose limit was never set gets one connection at a time."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self._records: dict[str, _PodRecord] = {}
        self._lock = threading.Lock()

    def get_slots(self, pod: PodKey) -> MemberSlots:
        return self._get_record(pod).slots

    def set_endpoint(self, pod: PodKey, endpoint: Endpoint) -> None:
        """Record the pod's ports. Every port but the AdminServer's is counted."""
        self._get_record(pod).endpoint = endpoint

    def get_client_port(self, pod: PodKey) -> int:
        endpoint = self._get_record(pod).endpoint
        return endpoint.port if endpoint is not None else 0

    def is_counted(self, pod: PodKey, port: int) -> bool:
        endpoint = self._get_record(pod).endpoint
        return endpoint is None or port == endpoint.port or port != endpoint.admin_port

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        """Wait up to `timeout` seconds for a slot, and as long again for the connection. Raises `DialError`."""
        if not self.is_counted(pod, port):
            return self._dialer.dial(pod, port, timeout)
        return self.dial_in_slot(Slot(port, SlotPurpose.BRIEF), pod, timeout)

    def dial_in_slot(self, slot: Slot, pod: PodKey, timeout: float) -> socket.socket:
        """Dial as `dial` does, in a slot that states the connection's purpose."""
        self.get_slots(pod).acquire(slot, timeout)
        return self.connect(slot, pod, timeout)

    def connect(self, slot: Slot, pod: PodKey, timeout: float) -> socket.socket:
        """Dial in a slot that was granted. The slot is given back on failure, and when the socket is closed."""
        # The first half of a dial is the handshake with the API server, of which the member sees nothing.
        slots = self.get_slots(pod)
        started_at = time.monotonic()
        slot.opened_at = started_at + slots.dial_time / 2
        try:
            sock = self._dialer.dial(pod, slot.port, timeout)
        except BaseException:
            slot.release(linger=0.0)
            raise

        seconds = time.monotonic() - started_at
        slots.dial_time = seconds
        slot.opened_at = started_at + seconds / 2
        slot.open_from = started_at + seconds + _ACCEPT_DELAY

        counted = wrap_socket(sock, slots, slot)
        if slot.purpose is not SlotPurpose.USER:
            slot.evict = counted.abort
        return cast("socket.socket", counted)

    def open_stream(self, tunnel: SharedTunnel, pod: PodKey, port: int, timeout: float) -> socket.socket:
        """Wait for a slot as `dial` does, and return a stream of the tunnel."""
        slots = self.get_slots(pod)
        slot = Slot(port, SlotPurpose.BRIEF)
        slots.acquire(slot, timeout)
        counted = wrap_socket(cast("socket.socket", tunnel.open_stream()), slots, slot)
        slot.is_delivered = lambda: False  # Silence in a shared tunnel is no evidence about the server.
        return cast("socket.socket", counted)

    def _get_record(self, pod: PodKey) -> _PodRecord:
        now = time.monotonic()
        with self._lock:
            if pod.uid not in self._records:
                self._drop_unused_records(now)
                self._records[pod.uid] = _PodRecord()
            record = self._records[pod.uid]
            record.used_at = now
            return record

    def _drop_unused_records(self, now: float) -> None:
        for uid, record in list(self._records.items()):
            if now - record.used_at > _RECORD_TTL and record.slots.is_idle():
                del self._records[uid]


class BackgroundDialer:
    """A `Dialer` for sessions that zktui keeps for itself. It raises `NoSlotError` if the limit has no room for one."""

    def __init__(self, limiter: ConnectionLimiter) -> None:
        self._limiter = limiter

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        return self._limiter.dial_in_slot(Slot(port, SlotPurpose.BACKGROUND), pod, timeout)


class CountedExecutor:
    """A `PodExecutor` for commands that connect to the client port from inside the pod. Each command takes a slot."""

    def __init__(self, executor: PodExecutor, limiter: ConnectionLimiter) -> None:
        self._executor = executor
        self._limiter = limiter

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        slot = Slot(self._limiter.get_client_port(pod), SlotPurpose.BRIEF)
        try:
            await self._limiter.get_slots(pod).acquire_async(slot, timeout)
        except NoSlotError as error:
            return NoResponse(str(error), time.monotonic(), sent=False)
        try:
            reply = await self._executor.run(pod, container, command, timeout=timeout, limit=limit)
            if not isinstance(reply, NoResponse):
                slot.release(linger=0.0)
            return reply
        finally:
            slot.release(LINGER_CUT)  # A command whose end was not seen may still be connected.


def make_lasting(sock: object) -> bool:
    """Ask to keep a connection open between requests, and return whether it may. An uncounted one always may."""
    return not isinstance(sock, CountedSocket) or sock.make_lasting()
