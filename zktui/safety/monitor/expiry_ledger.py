"""Adds up the sessions that an ensemble expires, from its servers' counters and logs. It does no I/O.

The leader expires sessions, and a follower only its own local sessions. Each JVM counts from zero, and its count dies
with it. The total is therefore the sum of each container's increases. It is complete only if every container that led
was read from before it led until it stopped.

The counters include the sessions that zktui abandoned when a member stopped, or while it was suspended. One expiry is
left out for each of those, from the time at which it is due. A request for a session that got no reply in time may have
left one too. An expiry at that time is counted, but marked as possibly zktui's.
"""

import enum
import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.own_sessions import SESSION_TIMEOUT, AbandonedSession
from zktui.core.zookeeper.types import Ensemble, MemberReport

MAX_READ_LAG = 5.0
"""Seconds for which a leader may go unread, at the start or the end of its term, without making the total partial."""


class ExpirySource(enum.Enum):
    COUNTER = enum.auto()
    LOG = enum.auto()


@dataclass(eq=False)
class ServerRecord:
    """One start of a member's container. Times are monotonic seconds."""

    pod: Pod
    started: float | None
    """The container's start time according to its kubelet, which identifies it."""
    counter: int | None
    """The last value. It starts as 0 in a container that started during the count, and else as None."""
    source: ExpirySource | None = None
    """The first source that worked. A server keeps it, so that no expiry is counted twice."""
    counted_from: float = -math.inf
    read_at: float = -math.inf
    led_from: float | None = None
    led_until: float | None = None
    """When it was first seen not to lead any more."""
    last_led_at: float = -math.inf
    is_stopped: bool = False
    """Whether zktui stopped it, and therefore read it right before."""

    def is_fully_read(self, now: float) -> bool:
        if self.led_from is None:
            return True
        if self.counted_from > self.led_from + MAX_READ_LAG:
            return False
        if self.led_until is None:
            return self.read_at >= now - MAX_READ_LAG
        if self.is_stopped:
            return self.read_at >= self.last_led_at - MAX_READ_LAG
        return self.read_at >= self.led_until

    def has_restarted(self, started: float | None) -> bool:
        """Return whether this start time is known to be that of another container."""
        return started is not None and self.started is not None and started != self.started


@dataclass
class _OwnExpiry:
    """The period in which the ensemble will expire a session that zktui abandoned."""

    earliest: float
    latest: float
    timeout: float
    is_matched: bool = False
    is_open: bool = True
    """False once it was matched with an expiry, or the leader was read after `latest`."""


class ExpiryLedger:
    """The expiries of one ensemble since the first call of `observe`."""

    def __init__(self, ensemble: Ensemble) -> None:
        self.ensemble = ensemble
        self.servers: dict[str, ServerRecord] = {}
        """The latest container of each pod that was seen, by UID."""
        self._leaders: list[ServerRecord] = []
        self._leader: ServerRecord | None = None
        self._term: tuple[ServerRecord, int | None] | None = None
        self._has_observed = False
        self._was_reset = False
        self._disrupted_at = -math.inf
        self._expired = 0
        self._own: dict[tuple[int, float], _OwnExpiry] = {}
        """The expected expiries of this process's abandoned sessions, by session id and the time of last contact."""
        self._inherited: list[_OwnExpiry] = []
        self._unconfirmed: dict[AbandonedSession, _OwnExpiry] = {}

    @property
    def expired(self) -> int:
        return self._expired - sum(own.is_matched for own in self._list_own())

    @property
    def maybe_own(self) -> int:
        """How many of the `expired` sessions may be zktui's."""
        return sum(own.is_matched for own in self._unconfirmed.values())

    @property
    def has_source(self) -> bool:
        """Whether the total means anything. Followers alone always report zero."""
        return self.expired > 0 or any(server.source is not None for server in self._leaders)

    def is_partial(self, now: float) -> bool:
        return self._was_reset or not all(server.is_fully_read(now) for server in self._leaders)

    def is_pending(self, now: float) -> bool:
        """Return whether a session that an election or an eviction cut off may not have expired yet."""
        settles_at = self._disrupted_at + self.ensemble.session_timeout_range[1] + self._slack
        is_electing = self._has_observed and self._leader is None
        return is_electing or now < settles_at or any(now < own.latest for own in self._list_own())

    def observe(self, pods: Collection[Pod], leader: MemberReport | None, stopped: Collection[str], now: float) -> None:
        """Record the ensemble's pods and its leader. `stopped` has the UIDs of the pods that zktui has stopped."""
        for pod in pods:
            self._observe_pod(pod)
        self._has_observed = True

        previous = self._leader
        self._leader = self.servers.get(leader.pod.uid) if leader is not None else None
        if previous is not None and previous is not self._leader:
            previous.led_until = now
            previous.is_stopped = previous.pod.uid in stopped

        if leader is not None and self._leader is not None:
            epoch = leader.zxid.epoch if leader.zxid is not None else None
            self._observe_leader(self._leader, epoch, now)

    def _observe_leader(self, leader: ServerRecord, epoch: int | None, now: float) -> None:
        if leader.led_from is None:
            leader.led_from = now
            self._leaders.append(leader)
        leader.led_until = None
        leader.last_led_at = now

        term = (leader, epoch)
        if self._term is not None and self._term != term:
            self.record_disruption(now)
            # A new leader gives every session its whole timeout again.
            for own in (*self._list_own(), *self._unconfirmed.values()):
                if own.is_open:
                    own.latest = now + own.timeout + self._slack
        self._term = term

    def record_disruption(self, now: float) -> None:
        self._disrupted_at = now

    def record_counter(self, server: ServerRecord, value: int, sent_at: float, now: float) -> None:
        """Record a server's `stale_sessions_expired`. The readings of one server must not overlap."""
        if server.source is ExpirySource.LOG:
            return
        if server.counter is None:
            server.counter = value
            server.counted_from = sent_at
        if value < server.counter:
            server.counter = 0
            self._was_reset = True

        increase = value - server.counter
        server.source = ExpirySource.COUNTER
        server.counter = value
        server.read_at = sent_at
        self._expired += increase
        self._match((*self._list_own(), *self._unconfirmed.values()), increase, server, sent_at=sent_at, now=now)

    def record_log(self, server: ServerRecord, expired: int, now: float) -> None:
        """Record that a log at INFO was read up to now, with this many further expiries of other clients' sessions."""
        if server.source is not ExpirySource.COUNTER:
            server.source = ExpirySource.LOG
            server.read_at = now
            self._expired += expired
            self._match(tuple(self._unconfirmed.values()), expired, server, sent_at=now, now=now)

    def _match(self, own: Collection[_OwnExpiry], count: int, server: ServerRecord, sent_at: float, now: float) -> None:
        """Assign this many expiries to the first sessions that are due."""
        due = [expiry for expiry in own if expiry.is_open and expiry.earliest <= now]
        for expiry in due[:count]:
            expiry.is_matched = True
            expiry.is_open = False

        if server is self._leader:
            for expiry in own:
                if sent_at > expiry.latest:
                    expiry.is_open = False

    def record_abandoned(self, sessions: Mapping[int, AbandonedSession]) -> None:
        """Record all sessions that zktui has abandoned. One that is missing since the last call was resumed."""
        expected: dict[tuple[int, float], _OwnExpiry] = {}
        for session_id, session in sessions.items():
            if session.pod_uid not in self.servers:
                continue
            last_contact = session.at if session.confirmed_at is None else session.confirmed_at
            expiry = self._own.get((session_id, last_contact)) or self._expect_expiry(session.at)
            # A suspended process notices the loss only after the expiry.
            expiry.earliest = min(expiry.earliest, last_contact + expiry.timeout)
            expected[session_id, last_contact] = expiry
        self._own = expected

    def record_unconfirmed(self, requests: Iterable[AbandonedSession]) -> None:
        """Record all requests without a reply. A member can stall for syncLimit, and then still create the session."""
        stall = self.ensemble.stabilization_period
        self._unconfirmed = {
            request: self._unconfirmed.get(request) or self._expect_expiry(request.at, stall)
            for request in requests
            if request.pod_uid in self.servers
        }

    def inherit_abandoned(self, count: int, lost_at: float) -> None:
        """Expect the expiry of the sessions of a zktui process that was killed."""
        self._inherited = [self._expect_expiry(lost_at) for _ in range(count)]

    @property
    def own_timeout(self) -> float:
        """The timeout in seconds that the ensemble grants to zktui's sessions."""
        shortest, longest = self.ensemble.session_timeout_range
        return min(max(SESSION_TIMEOUT, shortest), longest)

    @property
    def _slack(self) -> float:
        """The seconds from a session's timeout until it is counted: it expires at the next tick, and is then read."""
        return self.ensemble.tick_time / 1000 + 2.0

    def _list_own(self) -> list[_OwnExpiry]:
        return [*self._inherited, *self._own.values()]

    def _expect_expiry(self, lost_at: float, delay: float = 0.0) -> _OwnExpiry:
        timeout = self.own_timeout
        # A client may notice a silent server only after two thirds of the timeout.
        return _OwnExpiry(
            earliest=lost_at + timeout / 3, latest=lost_at + delay + timeout + self._slack, timeout=timeout
        )

    def _observe_pod(self, pod: Pod) -> None:
        started = pod.get_start_time(self.ensemble.get_owner_group(pod).container)
        server = self.servers.get(pod.uid)
        if server is None or server.has_restarted(started):
            predates_count = not self._has_observed and pod.phase == "Running"
            self.servers[pod.uid] = ServerRecord(pod, started, counter=None if predates_count else 0)
            return

        server.pod = pod
        if started is not None:
            server.started = started
