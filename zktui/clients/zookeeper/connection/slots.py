"""The accounting of zktui's connections to one member.

Invariants, for each client port: zktui never starts a connection while the server may count `capacity` of its
connections, and sessions that stay open always leave one of them for safety reads.
"""

import asyncio
import enum
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass

from zktui.clients.zookeeper.connection.max_connections import ConnectionLimit, parse_config_limit
from zktui.core.interfaces import DialError
from zktui.util.structs import replace

STALL_TIMEOUT = 0.5
"""Seconds without a reply to a four-letter command after which the server counts as unresponsive."""
POLL_ACTIVE_WINDOW = 5.0
"""Seconds after a poll for which more polls are expected."""
_RECHECK_INTERVAL = 0.005
"""Seconds between two attempts of a waiter. Slots also become free by time, so there is no event to wait for."""
_MAX_RECENT = 32


class SlotPurpose(enum.IntEnum):
    """The purpose of a connection. Lower values are served first."""

    BRIEF = 0
    """One request or a short session. All safety reads are of this kind."""
    USER = 1
    """A session that the user asked for. It is asked to close when another connection has to wait."""
    BACKGROUND = 2
    """A session that zktui keeps for itself. It is refused if there is no room."""


class NoSlotError(DialError):
    """zktui did not connect, in order to stay below the member's connection limit."""


@dataclass(eq=False)
class Slot:
    """One connection, from the request for it until the server no longer counts it."""

    port: int
    purpose: SlotPurpose
    evict: Callable[[], None] = lambda: None
    """Asks the holder to close the connection. It does not block, and may be called repeatedly."""
    lasting: bool = False
    free_at: float = math.inf
    """When the server stops counting the connection, by `time.monotonic`."""
    released: bool = False
    opened_at: float = math.inf
    """The earliest time at which the connection can have reached the server."""
    open_from: float = math.inf
    """From when the server certainly counts the connection. Between `opened_at` and then, it may."""
    open_until: float = math.inf
    """Until when the server certainly counts it. Between then and `free_at`, it may."""
    sent_at: float = math.inf
    """When a four-letter command was sent that has not been answered."""
    is_delivered: Callable[[], bool] = lambda: True
    """Returns whether the command reached the pod's node. If it did not, the silence is not the server's."""

    def release(self, linger: float) -> None:
        """Give the slot back in `linger` seconds."""
        if not self.released:
            now = time.monotonic()
            self.open_until = min(self.open_until, now)
            self.free_at = min(self.free_at, now + linger)
            self.released = True
            self.lasting = False


class MemberSlots:
    """The connections to one pod. Thread-safe, and waiting here never delays another pod."""

    def __init__(self) -> None:
        self.limit = ConnectionLimit()
        self.request_lookup: Callable[[], None] = lambda: None
        """Starts the lookup of the limit if one is due. It does not block."""
        self.conf_reply = ""
        """The server's last reply to `conf`, regardless of which part of zktui requested it."""
        self.dial_time = 0.0
        """The seconds that the last dial took."""
        self.polled_at = -math.inf
        self.rejected_at = -math.inf
        """When the server last closed a connection without an answer, as it does at its limit."""
        self.stalled_at = -math.inf
        """When a waiter last gave up behind a command that the server did not answer."""
        self._held: list[Slot] = []
        self._recent: deque[Slot] = deque(maxlen=_MAX_RECENT)
        """The latest slots that are no longer held."""
        self._waiting: list[Slot] = []
        self._lock = threading.Lock()

    def set_limit(self, limit: ConnectionLimit) -> None:
        """Apply a limit, and close the lasting sessions for which it has no room."""
        with self._lock:
            self.limit = limit
            lasting = [slot for slot in self._held if slot.lasting]
        max_lasting = limit.capacity - 1
        for slot in lasting[max_lasting:]:
            if slot.purpose is not SlotPurpose.USER or limit.value == 1:
                slot.evict()

    def record_conf(self, reply: str) -> None:
        self.conf_reply = reply
        if (value := parse_config_limit(reply)) is not None:
            self.set_limit(replace(self.limit, value=value, looked_up=True))

    def acquire(self, slot: Slot, timeout: float) -> None:
        """Block until the slot is granted. Raises `NoSlotError`."""
        with closing(self._wait(slot, timeout)) as delays:
            for delay in delays:
                time.sleep(delay)

    async def acquire_async(self, slot: Slot, timeout: float) -> None:
        """Wait on the event loop until the slot is granted. Raises `NoSlotError`. A cancelled caller holds nothing."""
        with closing(self._wait(slot, timeout)) as delays:
            for delay in delays:
                await asyncio.sleep(delay)

    def has_background_capacity(self, port: int) -> bool:
        with self._lock:
            return self._has_lasting_capacity(port)

    def make_lasting(self, slot: Slot) -> bool:
        """Let a connection stay open, and return whether that is allowed."""
        with self._lock:
            # Without polls there is no safety read to keep a connection for, and the probes have the others.
            is_spare = self.limit.value != 1 and time.monotonic() - self.polled_at > POLL_ACTIVE_WINDOW
            has_room = self._has_lasting_capacity(slot.port) or (slot.purpose is SlotPurpose.USER and is_spare)
            if has_room and not slot.released:
                slot.lasting = True
        if not slot.lasting:
            self.request_lookup()
        return slot.lasting

    def count_own(self, port: int, since: float, until: float) -> tuple[int, int]:
        """Return the fewest and the most of zktui's connections that the server counted at some moment in a period."""
        with self._lock:
            slots = [slot for slot in (*self._recent, *self._held) if slot.port == port]
        fewest = sum(slot.open_from <= since and slot.open_until > until for slot in slots)
        most = sum(slot.opened_at <= until and slot.free_at > since for slot in slots)
        return fewest, most

    def is_idle(self) -> bool:
        with self._lock:
            return not self._waiting and all(slot.released for slot in self._held)

    def _has_lasting_capacity(self, port: int) -> bool:
        return sum(slot.lasting for slot in self._held if slot.port == port) < self.limit.capacity - 1

    def _wait(self, slot: Slot, timeout: float) -> Generator[float]:
        """Yield the seconds to sleep until the slot is granted."""
        deadline = time.monotonic() + timeout
        with self._lock:
            self._waiting.append(slot)
        try:
            while not self._grant(slot):
                now = time.monotonic()
                if now >= deadline and not self._is_next(slot):
                    if self._has_unanswered_command(slot.port, now):
                        self.stalled_at = now
                    cause = self.limit.reason or "zktui stays below maxClientCnxns"
                    raise NoSlotError(f"no free connection after {timeout:.1f}s ({cause})")
                self._evict_user_session(slot)
                yield _RECHECK_INTERVAL
        finally:
            with self._lock:
                self._waiting.remove(slot)

    def _has_unanswered_command(self, port: int, now: float) -> bool:
        return any(now - slot.sent_at >= STALL_TIMEOUT and slot.is_delivered() for slot in self._list_counted(port))

    def _is_next(self, slot: Slot) -> bool:
        """Return whether the slot waits only for the server to notice a close. That is short, so it is not timed."""
        with self._lock:
            in_use = sum(not other.released for other in self._list_counted(slot.port))
            return in_use + self._count_ahead(slot) < self.limit.capacity

    def _count_ahead(self, slot: Slot) -> int:
        queue = [other for other in self._waiting if other.port == slot.port and other not in self._held]
        return sorted(queue, key=lambda other: other.purpose).index(slot)

    def _grant(self, slot: Slot) -> bool:
        with self._lock:
            now = time.monotonic()
            self._retire_freed_slots(now)
            if slot.purpose is SlotPurpose.BACKGROUND and not self._has_lasting_capacity(slot.port):
                raise NoSlotError("maxClientCnxns leaves no room for a background session")
            if len(self._list_counted(slot.port)) + self._count_ahead(slot) >= self.limit.capacity:
                return False
            slot.lasting = slot.purpose is SlotPurpose.BACKGROUND
            slot.opened_at = now
            self._held.append(slot)
            return True

    def _retire_freed_slots(self, now: float) -> None:
        freed = [slot for slot in self._held if slot.released and slot.free_at <= now]
        for slot in freed:
            self._held.remove(slot)
            self._recent.append(slot)

    def _list_counted(self, port: int) -> list[Slot]:
        now = time.monotonic()
        return [slot for slot in self._held if slot.port == port and slot.free_at > now]

    def _evict_user_session(self, waiter: Slot) -> None:
        """Ask the user's sessions to make room. A lasting one yields only if it blocks a safety read."""
        counted = self._list_counted(waiter.port)
        if len(counted) < self.limit.capacity:
            return
        is_starved = waiter.purpose is SlotPurpose.BRIEF and all(slot.lasting for slot in counted)
        for slot in counted:
            must_yield = is_starved or not slot.lasting
            if slot.purpose is SlotPurpose.USER and not slot.released and must_yield:
                slot.evict()
