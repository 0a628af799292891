"""A pool that dials connections to members before they are needed.

A port-forward takes three to four round trips to the API server before the first byte, and a server closes the
connection after each four-letter word. If dialing is slow, the next connection is opened while the previous one is in
use. A request then costs one round trip, and its reply dates from the moment the request was sent.

Nothing is pre-dialed for a port that has a shared tunnel, or while a member's connection limit is unknown or too low.
"""

import math
import select
import socket
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec import Struct

from zktui.clients.zookeeper.connection.limiter import ConnectionLimiter
from zktui.clients.zookeeper.connection.shared_tunnels import SharedTunnels
from zktui.clients.zookeeper.connection.slots import Slot, SlotPurpose
from zktui.core.interfaces import Clock, Dialer, DialError
from zktui.core.kube.objects import PodKey

MAX_IDLE_SECONDS = 7.0
"""Seconds for which a connection may wait in the pool.

ZooKeeper closes an idle connection after 10 s at the earliest (zookeeper.nio.sessionlessCnxnTimeout), and the request
needs time to arrive.
"""
PREDIAL_THRESHOLD = 0.05
"""The dial time in seconds below which nothing is pre-dialed, because servers log each connection that ends unused."""
MAX_SHARED_DIAL_TIME = 1.0
"""The dial time in seconds above which no tunnel is shared, because confirming a failure would take too long."""
DIAL_TIMEOUT = 8.0
"""Seconds after which a dial is abandoned. If its caller gives up earlier, the next caller gets the connection."""
MAX_DIAL_WAIT = 4.0
"""The most seconds that a request waits for a connection where dialing is known to be slow."""
MAX_SPARES = 4
"""The most connections to one port that are pooled or being dialed for future requests."""
MAX_CONCURRENT_DIALS = 5
_REQUESTS_PER_POLL = 2
"""`srvr` and `mntr`. An idle member gets no other request for longer than a spare connection would last."""
_RESERVED_SLOTS = 3
"""Connections within a member's limit that are never pre-dialed: one each for a request, the probe and the user."""
_HEDGE_DELAY = 1.0
_INITIAL_HEDGE_DELAY = 3.0
"""Seconds after which a dial may be hanging, and a second one is started.

The initial value applies until the dial time is known.
"""
_LEAD_TIME = 0.2
"""Seconds by which a connection should be ready before its request."""
_RECHECK_INTERVAL = 0.3
"""Seconds between checks of whether a dial is so slow that the next request needs one started too."""
_PORT_STATE_TTL = 60.0


class PooledConnection(NamedTuple):
    sock: socket.socket
    predialed: bool
    """Whether the connection was open before it was requested. If so, its server may have exited since."""


class _SpareConnection(NamedTuple):
    sock: socket.socket
    opened_at: float


class _DialFailure(Struct, frozen=True):
    dial_number: int
    error: DialError


@dataclass(eq=False)
class _Request:
    """A request that waits for a connection."""

    deadline: float
    wait_for_dial: bool
    fresh: bool


@dataclass(eq=False)
class _PortState:
    """The connections and dial statistics for one port of one pod. Guarded by the pool's lock."""

    spares: deque[_SpareConnection] = field(default_factory=deque[_SpareConnection])
    dials: dict[int, float] = field(default_factory=dict[int, float])
    """The start time of each dial in progress, by dial number."""
    last_dial_number: int = 0
    waiting: list[_Request] = field(default_factory=list[_Request])
    """The requests in the order of their arrival."""
    dial_time: float = math.nan
    """The moving average of the dial time in seconds, or NaN before the first dial."""
    requested_at: float = -math.inf
    request_interval: float = 1.0
    """The moving average of the seconds between requests."""
    requests_since_pause: int | None = None
    """The number of requests since the last gap of `MAX_IDLE_SECONDS`, or None if there has been no such gap."""
    last_failure: _DialFailure | None = None

    def estimate_dial_time(self, now: float) -> float:
        """Return the average dial time or, until there is one, how long the oldest dial has been running."""
        if self.has_dialed:
            return self.dial_time
        return now - min(self.dials.values(), default=now)

    def count_spares_needed(self, now: float) -> int:
        """Return how many requests are expected to arrive during one dial."""
        dial_time = self.estimate_dial_time(now)
        if dial_time < PREDIAL_THRESHOLD:
            return 0
        if self.requests_since_pause is not None and self.requests_since_pause <= _REQUESTS_PER_POLL:
            return _REQUESTS_PER_POLL - self.requests_since_pause
        return math.ceil((dial_time + _LEAD_TIME) / self.request_interval)

    def count_dials_needed(self, now: float, max_spares: int) -> int:
        """Return how many dials to start now. At most `max_spares` connections are for future requests."""
        hedge_delay = max(_HEDGE_DELAY, 2 * self.dial_time) if self.has_dialed else _INITIAL_HEDGE_DELAY
        active = sum(1 for started_at in self.dials.values() if now - started_at < hedge_delay)
        wanted = len(self.waiting) + min(max_spares, self.count_spares_needed(now))
        missing = wanted - len(self.spares) - active
        return max(0, min(missing, MAX_CONCURRENT_DIALS - len(self.dials)))

    def record_request(self, now: float) -> None:
        gap = now - self.requested_at
        if gap < MAX_IDLE_SECONDS:
            self.request_interval = max(0.1, (self.request_interval + gap) / 2)
            if self.requests_since_pause is not None:
                self.requests_since_pause += 1
        elif math.isfinite(gap):
            self.requests_since_pause = 1
        self.requested_at = now

    def record_dial(self, seconds: float) -> None:
        self.dial_time = (self.dial_time + seconds) / 2 if self.has_dialed else seconds

    def close_spares(self) -> None:
        while self.spares:
            self.spares.pop().sock.close()

    @property
    def has_dialed(self) -> bool:
        return not math.isnan(self.dial_time)


class PredialPool:
    """A `Dialer` wrapper that opens connections in advance. Thread-safe. `close` closes the unused connections."""

    def __init__(
        self, dialer: Dialer, clock: Clock, max_spares: int = MAX_SPARES, tunnels: SharedTunnels | None = None
    ) -> None:
        """With `max_spares=0` nothing is pre-dialed, and only the timeout adapts to the dial time."""
        self._dialer = dialer
        self._limiter = dialer if isinstance(dialer, ConnectionLimiter) else None
        self._max_spares = max_spares
        self._tunnels = tunnels
        self._now = clock.now
        self._states: dict[tuple[PodKey, int], _PortState] = {}
        self._changed = threading.Condition()
        self._closed = False

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        return self.acquire(pod, port, timeout, wait_for_dial=True).sock

    def query[T](
        self,
        pod: PodKey,
        port: int,
        timeout: float,
        send: Callable[[socket.socket | None, float], T],
        *,
        repeat: bool = True,
    ) -> T:
        """Call `send` as `SharedTunnels.query` does, or with None if the port gets no shared tunnel."""
        if (tunnels := self._get_tunnels(pod, port)) is None:
            return send(None, timeout)
        with self._changed:
            if tunnels.is_open(pod, port):
                self._record_request(pod, port, self._now()).close_spares()
        return tunnels.query(pod, port, timeout, send, repeat=repeat)

    def acquire(
        self, pod: PodKey, port: int, timeout: float, *, wait_for_dial: bool = False, fresh: bool = False
    ) -> PooledConnection:
        """Return a connection. With `fresh`, the pooled connections are discarded first.

        Raises `DialError` after `timeout` seconds, extended by the known dial time up to `MAX_DIAL_WAIT`. For a fresh
        connection or a port that was never reached, the timeout is extended only with `wait_for_dial`.
        """
        if self._limiter is not None and self._count_spare_capacity(pod, port) <= 0:
            sock = self._dial_now(self._limiter, pod, port, timeout, wait_for_dial=wait_for_dial, fresh=fresh)
            return PooledConnection(sock, predialed=False)

        started_at = self._now()
        with self._changed:
            state = self._record_request(pod, port, started_at)
            if fresh:
                state.close_spares()
            request = _Request(deadline=started_at + timeout, wait_for_dial=wait_for_dial, fresh=fresh)
            state.waiting.append(request)
            try:
                connection = self._wait_for_connection(pod, port, state, request)
            finally:
                state.waiting.remove(request)
            self._start_dials(pod, port, state)
        return connection

    def estimate_wait(self, pod: PodKey, port: int) -> float:
        """Return the expected seconds until a connection is available, based on recent dials."""
        if (tunnels := self._get_tunnels(pod, port)) is not None and tunnels.is_in_use(pod, port):
            return 0.0
        with self._changed:
            state = self._states.get((pod, port))
            if state is None or state.spares or not state.has_dialed:
                return 0.0
            return state.dial_time

    def get_dial_time(self, pod: PodKey, port: int) -> float:
        """Return the recent dial time in seconds, or 0 if no dial has succeeded."""
        with self._changed:
            state = self._states.get((pod, port))
            return state.dial_time if state is not None and state.has_dialed else 0.0

    def close(self) -> None:
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _get_tunnels(self, pod: PodKey, port: int) -> SharedTunnels | None:
        """Return the shared tunnels, or None if a query that fails in one could not be repeated soon.

        The failed query keeps its slot, so the limit must have room.
        """
        with self._changed:
            state = self._states.get((pod, port))
            is_slow = state is not None and state.estimate_dial_time(self._now()) > MAX_SHARED_DIAL_TIME
        if is_slow or self._count_spare_capacity(pod, port) <= 0:
            return None
        return self._tunnels

    def _count_spare_capacity(self, pod: PodKey, port: int) -> int:
        """Return how many connections the member's limit allows to be pre-dialed."""
        if self._limiter is None or not self._limiter.is_counted(pod, port):
            return MAX_SPARES
        return self._limiter.get_slots(pod).limit.capacity - _RESERVED_SLOTS

    def _dial_now(
        self, limiter: ConnectionLimiter, pod: PodKey, port: int, timeout: float, *, wait_for_dial: bool, fresh: bool
    ) -> socket.socket:
        """Wait for a slot, then dial for this caller alone."""
        with self._changed:
            if self._closed:
                raise DialError("zktui is shutting down")
            state = self._record_request(pod, port, self._now())
            state.close_spares()  # These were dialed before the limit was known to be low.
            timeout = max(timeout, self._get_dial_wait(state, wait_for_dial, fresh))

        slots = limiter.get_slots(pod)
        slot = Slot(port, SlotPurpose.BRIEF)
        if state.dial_time >= PREDIAL_THRESHOLD:
            slots.request_lookup()
        slots.acquire(slot, timeout)
        return self._connect_in_thread(limiter, pod, slot=slot, state=state, timeout=timeout)

    def _connect_in_thread(
        self, limiter: ConnectionLimiter, pod: PodKey, *, slot: Slot, state: _PortState, timeout: float
    ) -> socket.socket:
        """Dial in a granted slot. A connection that comes too late is closed at once."""
        started_at = self._now()
        outcome: Future[socket.socket] = Future()

        def connect() -> None:
            try:
                sock = limiter.connect(slot, pod, DIAL_TIMEOUT)
            except OSError as error:
                outcome.set_exception(_to_dial_error(error))
                return
            with self._changed:
                state.record_dial(self._now() - started_at)
            outcome.set_result(sock)

        try:
            threading.Thread(target=connect, name=f"zk-dial-{pod.name}", daemon=True).start()
        except RuntimeError as error:
            slot.release(linger=0.0)
            raise DialError(str(error)) from error
        try:
            return outcome.result(timeout)
        except TimeoutError as error:
            outcome.add_done_callback(_close_late_connection)
            raise DialError(f"connecting timed out after {self._now() - started_at:.1f}s") from error

    def _record_request(self, pod: PodKey, port: int, now: float) -> _PortState:
        """Update the port's request rate and return its state. Also drop the states of ports that are long unused."""
        for key, old in list(self._states.items()):
            is_in_use = old.dials or old.spares or old.waiting
            if now - old.requested_at > _PORT_STATE_TTL and not is_in_use:
                del self._states[key]
        state = self._states.setdefault((pod, port), _PortState())
        state.record_request(now)
        return state

    def _wait_for_connection(self, pod: PodKey, port: int, state: _PortState, request: _Request) -> PooledConnection:
        started_at = self._now()
        previous_dial = state.last_dial_number
        predialed = True
        while True:
            if self._closed:
                raise DialError("zktui is shutting down")
            if (sock := self._take_spare(state, request)) is not None:
                return PooledConnection(sock, predialed)
            if state.last_failure is not None and state.last_failure.dial_number > previous_dial:
                raise state.last_failure.error

            self._start_dials(pod, port, state)
            dial_deadline = started_at + self._get_dial_wait(state, request.wait_for_dial, request.fresh)
            remaining = max(request.deadline, dial_deadline) - self._now()
            if remaining <= 0:
                raise DialError(f"connecting timed out after {self._now() - started_at:.1f}s") from TimeoutError()
            self._changed.wait(min(remaining, _RECHECK_INTERVAL))
            predialed = False

    def _take_spare(self, state: _PortState, request: _Request) -> socket.socket | None:
        """Return the oldest spare connection that is still usable, and close those before it.

        One connection is left for each earlier request, whose time would not suffice for another dial.
        """
        while len(state.spares) > state.waiting.index(request):
            spare = state.spares.popleft()
            self._changed.notify_all()  # Wake the thread that holds this spare.
            if self._now() - spare.opened_at < MAX_IDLE_SECONDS and not _is_closed_by_peer(spare.sock):
                return spare.sock
            spare.sock.close()
        return None

    def _get_dial_wait(self, state: _PortState, wait_for_dial: bool, fresh: bool) -> float:
        """Return how long to wait for a dial.

        A port that was never reached is estimated from the other ports, which are behind the same API server.
        """
        if not wait_for_dial and (fresh or not state.has_dialed):
            return 0.0

        if state.has_dialed:
            dial_time = state.dial_time
        else:
            other_times = (other.dial_time for other in self._states.values() if other.has_dialed)
            dial_time = max(other_times, default=MAX_DIAL_WAIT)
        if dial_time > MAX_DIAL_WAIT:
            return 0.0
        return min(MAX_DIAL_WAIT, 1.5 * dial_time)

    def _start_dials(self, pod: PodKey, port: int, state: _PortState) -> None:
        """Start as many dials as are missing."""
        now = self._now()
        tunnels = self._get_tunnels(pod, port)
        max_spares = 0
        if tunnels is None or tunnels.needs_spares(pod, port):
            max_spares = max(0, min(self._max_spares, self._count_spare_capacity(pod, port)))

        for _ in range(state.count_dials_needed(now, max_spares)):
            state.last_dial_number += 1
            number = state.last_dial_number
            state.dials[number] = now
            thread = threading.Thread(
                target=self._dial_spare, args=(pod, port, state, number), name=f"zk-dial-{pod.name}", daemon=True
            )
            try:
                thread.start()
            except RuntimeError as error:  # No thread could be started.
                del state.dials[number]
                state.last_failure = _DialFailure(number, DialError(str(error)))
                return

    def _dial_spare(self, pod: PodKey, port: int, state: _PortState, number: int) -> None:
        """Dial, and hold the connection until it is taken or too old."""
        try:
            sock = self._dialer.dial(pod, port, DIAL_TIMEOUT)
        except OSError as error:
            with self._changed:
                del state.dials[number]
                state.last_failure = _DialFailure(number, _to_dial_error(error))
                self._changed.notify_all()
            return

        spare = _SpareConnection(sock, self._now())
        with self._changed:
            state.record_dial(spare.opened_at - state.dials.pop(number))
            state.spares.append(spare)
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._closed or spare not in state.spares, MAX_IDLE_SECONDS)
            if spare in state.spares:
                state.spares.remove(spare)
                sock.close()


def _to_dial_error(error: OSError) -> DialError:
    return error if isinstance(error, DialError) else DialError(error.errno, str(error))


def _close_late_connection(outcome: Future[socket.socket]) -> None:
    if outcome.exception() is None:
        outcome.result().close()


def _is_closed_by_peer(sock: socket.socket) -> bool:
    """Return whether the connection has ended. A server never sends first, so a readable socket means EOF."""
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))
