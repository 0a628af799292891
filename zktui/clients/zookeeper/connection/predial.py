"""Connections to members, dialled before they are wanted.

A port-forward takes three to four round trips to the API server before the first byte, and a server closes the
connection after each four-letter word. Where that takes long, the next connection is opened while the last one is in
use: then a question costs one round trip, and its answer is as old as the moment at which it left.

Nothing is dialled ahead while a member's connection limit is unknown or leaves no room for that.
"""

from __future__ import annotations

import math
import select
import socket
import threading
from collections import deque
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import NamedTuple

from zktui.clients.zookeeper.connection.limiter import ConnectionLimiter
from zktui.clients.zookeeper.connection.slots import Purpose, Slot
from zktui.core.interfaces import Clock, Dialer, DialError
from zktui.core.interfaces.zookeeper import TrackingDialer
from zktui.core.kube.objects import PodKey

KEPT = 7.0
"""Seconds for which a connection may wait: ZooKeeper closes one that says nothing after 10 s at the earliest
(zookeeper.nio.sessionlessCnxnTimeout), and the question still has to get there."""
WORTH_IT = 0.05
"""Seconds. What is dialled faster is dialled when it is wanted: servers log each connection that ends unused."""
DIALLING = 8.0
"""Seconds after which a dial is given up. Whoever asked may have left long before; the next one finds it open."""
PATIENCE = 4.0
"""Seconds that a question waits for a connection at most, where dialling is known to take so long."""
MOST = 4
"""Connections to one port that are kept or dialled for questions to come."""
MOST_DIALS = 5
_UNSPARED = 3
"""Connections within a member's limit that are never dialled ahead: for a question, the probe and the user."""
_LATE = 1.0
_FIRST_LATE = 3.0
"""Seconds after which a dial may be hanging, and another is begun beside it; the second while nobody knows how long
one takes."""
_EARLY = 0.2
"""Seconds by which a connection is to stand before its question comes."""
_LOOK = 0.3
"""Seconds from look to look whether a dial takes so long that the next question needs one, too."""
_FORGOTTEN = 60.0


class Taken(NamedTuple):
    sock: socket.socket
    kept: bool
    """It was open before it was asked for: its server may have ended since."""


class _Spare(NamedTuple):
    sock: socket.socket
    since: float


@dataclass(eq=False)
class _Way:
    """To one port of one pod. Guarded by the pool's lock."""

    spares: deque[_Spare] = field(default_factory=deque[_Spare])
    dials: dict[int, float] = field(default_factory=dict[int, float])
    """When each dial that is under way began, by its number."""
    begun: int = 0
    """The number of the newest dial."""
    waiting: int = 0
    took: float = math.nan
    """Seconds for a dial recently; NaN before the first."""
    asked: float = -math.inf
    pause: float = 1.0
    """Seconds from question to question."""
    failed: tuple[int, DialError] | None = None
    """The dial that failed last, and why."""

    def ahead(self, now: float) -> int:
        """How many connections the questions need that come while one is dialled."""
        took = self.took if self.dialled else now - min(self.dials.values(), default=now)
        return math.ceil((took + _EARLY) / self.pause) if took >= WORTH_IT else 0

    def wanted(self, now: float, most: int) -> int:
        """Dials to begin now; `most`: for questions that are still to come."""
        late = max(_LATE, 2 * self.took) if self.dialled else _FIRST_LATE
        lively = sum(1 for began in self.dials.values() if now - began < late)
        missing = self.waiting + min(most, self.ahead(now)) - len(self.spares) - lively
        return max(0, min(missing, MOST_DIALS - len(self.dials)))

    def note_dial(self, seconds: float) -> None:
        self.took = (self.took + seconds) / 2 if self.dialled else seconds

    @property
    def dialled(self) -> bool:
        return not math.isnan(self.took)


class Ahead:
    """Fulfils `core.interfaces.Dialer` over another one. Thread-safe; `close` ends what is open and unused."""

    def __init__(self, dialer: Dialer, clock: Clock, most: int = MOST) -> None:
        """With `most` = 0 nothing is dialled ahead: only the patience follows what dialling takes."""
        self._dialer = dialer
        self._limiter = dialer if isinstance(dialer, ConnectionLimiter) else None
        self._most = most
        self._now = clock.now
        self._ways: dict[tuple[PodKey, int], _Way] = {}
        self._changed = threading.Condition()
        self._closed = False

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        return self.take(pod, port, timeout, patient=True).sock

    def take(self, pod: PodKey, port: int, timeout: float, *, patient: bool = False, fresh: bool = False) -> Taken:
        """A connection; `fresh`: dialled from now on.

        Raises DialError after `timeout` seconds, or as many as dialling is known to take, up to `PATIENCE`. Only who is
        `patient` waits so long for a port that was never reached, or again.
        """
        if self._limiter is not None and self._count_spare_room(pod, port) <= 0:
            return Taken(self._dial_now(self._limiter, pod, port, timeout, patient, fresh), kept=False)
        began = self._now()
        with self._changed:
            way = self._way(pod, port, began)
            while fresh and way.spares:
                way.spares.pop().sock.close()
            way.waiting += 1
            try:
                taken = self._await(pod, port, way, began + timeout, patient, fresh)
            finally:
                way.waiting -= 1
            self._dial(pod, port, way)
        return taken

    def held(self, pod: PodKey, port: int) -> int:
        """Connections to the port that are this program's own, whoever in it has opened them; 0 where nobody counts."""
        return self._dialer.count_connections(pod, port) if isinstance(self._dialer, TrackingDialer) else 0

    def expected(self, pod: PodKey, port: int) -> float:
        """Seconds that a connection will take to be had, by the last ones."""
        with self._changed:
            way = self._ways.get((pod, port))
            return 0.0 if way is None or way.spares or not way.dialled else way.took

    def took(self, pod: PodKey, port: int) -> float:
        """Seconds for a connection recently; 0 where none was had."""
        with self._changed:
            way = self._ways.get((pod, port))
            return way.took if way is not None and way.dialled else 0.0

    def close(self) -> None:
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _count_spare_room(self, pod: PodKey, port: int) -> int:
        """Return how many connections the member's limit allows to be dialled ahead."""
        if self._limiter is None or not self._limiter.is_counted(pod, port):
            return MOST
        return self._limiter.get_slots(pod).limit.capacity - _UNSPARED

    def _dial_now(
        self, limiter: ConnectionLimiter, pod: PodKey, port: int, timeout: float, patient: bool, fresh: bool
    ) -> socket.socket:
        """Wait for a slot, then dial for this caller alone. A connection that comes too late is closed at once."""
        with self._changed:
            if self._closed:
                raise DialError("zktui is closing its connections")
            way = self._way(pod, port, self._now())
            while way.spares:  # from before the limit was known to be low
                way.spares.pop().sock.close()
            timeout = max(timeout, self._patience(way, patient, fresh))
        slots, slot = limiter.get_slots(pod), Slot(port, Purpose.BRIEF)
        if way.took >= WORTH_IT:
            slots.request_lookup()
        slots.acquire(slot, timeout)
        began = self._now()
        outcome: Future[socket.socket] = Future()

        def connect() -> None:
            try:
                sock = limiter.connect(slot, pod, DIALLING)
            except OSError as error:
                outcome.set_exception(error if isinstance(error, DialError) else DialError(error.errno, str(error)))
                return
            with self._changed:
                way.note_dial(self._now() - began)
            outcome.set_result(sock)

        try:
            threading.Thread(target=connect, name=f"zk-dial-{pod.name}", daemon=True).start()
        except RuntimeError as error:
            slot.release(0.0)
            raise DialError(str(error)) from error
        try:
            return outcome.result(timeout)
        except TimeoutError as error:
            outcome.add_done_callback(lambda late: late.exception() or late.result().close())
            raise DialError(f"no connection to it in {self._now() - began:.1f} s") from error

    def _way(self, pod: PodKey, port: int, now: float) -> _Way:
        for key, old in list(self._ways.items()):
            if now - old.asked > _FORGOTTEN and not old.dials and not old.spares and not old.waiting:
                del self._ways[key]
        way = self._ways.setdefault((pod, port), _Way())
        if now - way.asked < KEPT:
            way.pause = max(0.1, (way.pause + now - way.asked) / 2)
        way.asked = now
        return way

    def _await(self, pod: PodKey, port: int, way: _Way, deadline: float, patient: bool, fresh: bool) -> Taken:
        began, earlier, kept = self._now(), way.begun, True
        while True:
            if self._closed:
                raise DialError("zktui is closing its connections")
            while way.spares:
                spare = way.spares.popleft()
                self._changed.notify_all()  # the thread that keeps it
                if self._now() - spare.since < KEPT and not _ended(spare.sock):
                    return Taken(spare.sock, kept)
                spare.sock.close()
            if way.failed is not None and way.failed[0] > earlier:
                raise way.failed[1]
            self._dial(pod, port, way)
            left = max(deadline, began + self._patience(way, patient, fresh)) - self._now()
            if left <= 0:
                raise DialError(f"no connection to it in {self._now() - began:.1f} s") from TimeoutError()
            self._changed.wait(min(left, _LOOK))
            kept = False

    def _patience(self, way: _Way, patient: bool, fresh: bool) -> float:
        """Of a port that was never reached nothing is known but how far the others are, behind the same API server."""
        if not patient and (fresh or not way.dialled):
            return 0.0
        others = (other.took for other in self._ways.values() if other.dialled)
        known = way.took if way.dialled else max(others, default=PATIENCE)
        return min(PATIENCE, 1.5 * known) if known <= PATIENCE else 0.0

    def _dial(self, pod: PodKey, port: int, way: _Way) -> None:
        """Begin what is missing."""
        now = self._now()
        for _ in range(way.wanted(now, max(0, min(self._most, self._count_spare_room(pod, port))))):
            work = threading.Thread(target=self._open, args=(pod, port, way, way.begun + 1), name=f"zk-dial-{pod.name}")
            work.daemon = True
            way.begun += 1
            way.dials[way.begun] = now
            try:
                work.start()
            except RuntimeError as error:  # no thread to be had
                del way.dials[way.begun]
                way.failed = way.begun, DialError(str(error))
                return

    def _open(self, pod: PodKey, port: int, way: _Way, number: int) -> None:
        """Dial, and keep the connection until it is taken or too old."""
        try:
            sock = self._dialer.dial(pod, port, DIALLING)
        except OSError as error:
            with self._changed:
                del way.dials[number]
                way.failed = number, error if isinstance(error, DialError) else DialError(error.errno, str(error))
                self._changed.notify_all()
            return
        spare = _Spare(sock, self._now())
        with self._changed:
            way.note_dial(spare.since - way.dials.pop(number))
            way.spares.append(spare)
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._closed or spare not in way.spares, KEPT)
            if spare in way.spares:
                way.spares.remove(spare)
                sock.close()


def _ended(sock: socket.socket) -> bool:
    """A server says nothing by itself: what there is to read is the end of the connection."""
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))
