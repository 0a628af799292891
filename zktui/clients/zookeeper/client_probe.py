"""Measures the impact of a maintenance on clients, with one continuously reading session per member.

The load is light: ten reads per second and member, for which a server logs nothing. Like a real client, the probe
resumes a lost session through another member, with a backoff that grows with the outage.
"""

import contextlib
import enum
import math
import secrets
import threading
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import (
    MAX_DIAL_SECONDS,
    KazooClientProtocol,
    NoTunnelError,
    PendingResult,
    RequestRejectedError,
    SessionDeniedError,
    SessionExpiredError,
    SessionId,
    SessionLostError,
)
from zktui.core.interfaces import Clock, Dialer, ProbeGap, ProbeSession, ProbeSummary
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.util.concurrency import report_handled_error, run_in_daemon_thread
from zktui.util.text import join_names

PROBE_PATH = "/zookeeper"
"""A znode that exists on every server."""
READ_INTERVAL = 0.1
"""Seconds between reads."""
WRITE_INTERVAL = 0.5
"""Seconds between writes, if writes are enabled."""
OPERATION_TIMEOUT = 1.0
"""Seconds that a server has for an operation or a new session, in addition to the tunnel's latency."""
MAX_TUNNEL_LATENCY = 2.0
"""The most seconds that are attributed to the tunnel. This value also applies before the first reply."""
CLOSE_TIMEOUT = 0.5
"""Seconds to wait for the server to close a session at shutdown."""
MAX_BACKOFF = 1.0
MIN_GAP = 0.3
"""Seconds without a reply above which a gap is listed."""
MAX_OVERSLEEP = 0.5
"""Seconds that zktui may be late for its next operation before the delay is subtracted from the gap."""
MIN_FATAL_STALL = 2.0
"""The shortest stall of zktui, in seconds, that explains the loss of a connection right after it."""
MAX_GAPS = 200
"""The number of most recent gaps that are listed for each session."""


class _FailureKind(enum.Enum):
    DISCONNECTED = enum.auto()
    """An open connection broke or fell silent, because of the server or the tunnel."""
    NO_TUNNEL = enum.auto()
    EXPIRED = enum.auto()
    NOT_SERVING = enum.auto()


class _Failure(NamedTuple):
    kind: _FailureKind
    reason: str


@dataclass(slots=True)
class _SessionGroup:
    """One ensemble's sessions. `pods` is replaced and never mutated, because the threads read it without a lock."""

    port: int
    pods: dict[str, PodKey] = field(default_factory=dict[str, PodKey])
    workers: dict[str, _SessionWorker] = field(default_factory=dict[str, "_SessionWorker"])
    disabled_reasons: dict[str, str] = field(default_factory=dict[str, str])
    """The reason why each pod's connection limit allows no session, by pod name. It is "" if one is allowed."""


class SessionProbe:
    """The implementation of `ClientProbe`. Each session starts on its own member and fails over when that is lost.

    With `writes`, each session also owns an ephemeral znode under the root, which is deleted with the session.
    """

    def __init__(
        self, dialer: Dialer, clock: Clock, *, writes: bool = False, limits: LimitLookup | None = None
    ) -> None:
        """With `limits`, a member gets a session only once its connection limit is known to have room for one."""
        self._limits = limits
        self.dialer = PredialPool(dialer, clock, max_spares=0)
        self.clock = clock
        self.writes = writes
        self.stopped = threading.Event()
        self._groups: dict[EnsembleKey, _SessionGroup] = {}
        self._final_summary: ProbeSummary | None = None

    def start(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        """Start the sessions, or update the pod list on later calls. Does nothing after `stop`.

        A recreated pod has a new UID, so the list must be kept current. Only running pods that are not terminating are
        dialed, just as a Service routes clients.
        """
        if self.stopped.is_set():
            return
        group = self._groups.setdefault(ensemble.key, _SessionGroup(ensemble.client_port))
        running = [pod for pod in pods if pod.phase == "Running" and not pod.is_terminating]
        if self._limits is not None:
            for pod in running:
                lookup = self._limits.start(ensemble.get_owner_group(pod), pod)
                if lookup is not None:
                    lookup.add_done_callback(lambda _: self._start_workers(ensemble, group))
        group.pods = {pod.name: pod.key for pod in running}
        self._start_workers(ensemble, group)

    def has_capacity(self, pod: PodKey, port: int) -> bool:
        """Return whether the member's connection limit has room for another session."""
        return self._limits is None or self._limits.limiter.get_slots(pod).has_background_capacity(port)

    def _start_workers(self, ensemble: Ensemble, group: _SessionGroup) -> None:
        if self.stopped.is_set():
            return
        for name, pod in group.pods.items():
            if self._limits is not None:
                group.disabled_reasons[name] = self._limits.limiter.get_slots(pod).limit.reason
            if name not in group.workers and self.has_capacity(pod, group.port):
                worker = _SessionWorker(name, self, group, ensemble.namespace)
                # If no thread can be started, the member has no session, and the summary shows none.
                with contextlib.suppress(RuntimeError):
                    worker.thread.start()
                    group.workers[name] = worker

    def summarize(self) -> ProbeSummary:
        """Return the measurements so far. After `stop` they are frozen, so that the time without reads is not a gap."""
        if self._final_summary is not None:
            return self._final_summary

        sessions: list[ProbeSession] = []
        gaps: list[ProbeGap] = []
        for group in self._groups.values():
            for _, worker in sorted(group.workers.items()):
                if not worker.rejected:
                    sessions.append(worker.summarize())
                    gaps.extend(worker.list_gaps())
        sessions.sort(key=lambda session: (session.namespace, session.home))
        gaps.sort(key=lambda gap: gap.timestamp)

        by_member: dict[str, float] = {}
        for session in sessions:
            by_member[session.home] = max(session.longest_gap, by_member.get(session.home, 0.0))
        return ProbeSummary(
            operations=sum(session.operations for session in sessions),
            failures=sum(session.failures for session in sessions),
            longest_gap=max(by_member.values(), default=0.0),
            by_member=by_member,
            sessions=tuple(sessions),
            gaps=tuple(gaps),
            off=self._describe_disabled(),
        )

    def _describe_disabled(self) -> str:
        names: dict[str, list[str]] = {}
        for group in self._groups.values():
            for name, reason in sorted(group.disabled_reasons.items()):
                if reason:
                    names.setdefault(reason, []).append(name)
        if not names:
            return ""
        causes = "; ".join(f"on {join_names(members)}, where {reason}" for reason, members in names.items())
        return f"The client probe is off {causes}. Its sessions could make liveness probes fail."

    async def stop(self) -> ProbeSummary:
        """Close all sessions within a second, and return the final summary."""
        summary = self.summarize()
        self._final_summary = summary
        self.stopped.set()
        workers = [worker for group in self._groups.values() for worker in group.workers.values()]

        def join() -> None:
            for worker in workers:
                worker.thread.join()

        await run_in_daemon_thread(join, 1.0)
        self.dialer.close()
        return summary


class _SessionWorker:
    """The thread of one probe session. Only that thread writes its statistics."""

    def __init__(self, home: str, probe: SessionProbe, group: _SessionGroup, namespace: str) -> None:
        self.home = home
        self.thread = threading.Thread(target=self._run, name=f"zk-probe-{home}", daemon=True)
        self._namespace = namespace
        self._probe = probe
        self._group = group
        self._clock = probe.clock
        self._stopped = probe.stopped
        self._current_member = home
        self._session: ZooKeeperSession | None = None
        self._id: SessionId | None = None
        self._stats = _SessionStats(probe.clock, home, namespace)
        self.rejected = False
        """Whether the server rejects clients of this kind, so that the impact on them cannot be measured."""
        self._writer = _ProbeWriter(f"/zktui-probe-{secrets.token_hex(4)}-{home}") if probe.writes else None

    def summarize(self) -> ProbeSession:
        stats = self._stats
        writer = self._writer
        session = self._session
        return ProbeSession(
            namespace=self._namespace,
            home=self.home,
            through=session.pod.name if session is not None and session.is_alive else "",
            operations=stats.operations,
            failures=stats.failures,
            longest_gap=stats.get_longest_gap(),
            expired=stats.expired,
            writes=writer.acknowledged if writer is not None else 0,
            lost_writes=writer.lost if writer is not None else 0,
            refused=writer.rejection_reason if writer is not None else "",
            unmeasured=stats.unmeasured,
        )

    def list_gaps(self) -> tuple[ProbeGap, ...]:
        return self._stats.list_gaps()

    def _run(self) -> None:
        try:
            while not (self._stopped.is_set() or self.rejected):
                started_at = self._clock.now()
                if not self._find_member_with_capacity():
                    # A real client would connect here, so this wait is neither a failure nor a gap.
                    self._id = None
                    self._stopped.wait(READ_INTERVAL)
                    self._stats.skip(self._clock.now() - started_at)
                    continue

                time_limit = self._get_time_limit()
                failure = self._run_operation()
                now = self._clock.now()
                if now - started_at > time_limit + MAX_OVERSLEEP:
                    self._stats.record_stall(now - started_at)

                if failure is not None:
                    self._stats.record_failure(failure, started_at, member_count=len(self._group.pods))
                    self._advance_member()
                    wake_at = now + self._stats.get_backoff(now)
                else:
                    self._stats.record_success(self._current_member, now, latency=now - started_at)
                    wake_at = max(now, started_at + READ_INTERVAL)
                self._stopped.wait(wake_at - now)
                # If zktui itself was stalled, it sent no request, so that time is not a gap.
                self._stats.record_stall(self._clock.now() - wake_at)
        finally:
            if self._session is not None:
                # Wait for the close. A request still in flight at exit would be cut off, and the session and its znode
                # would remain on the server until they expire.
                self._session.close(CLOSE_TIMEOUT)

    @property
    def _is_connected(self) -> bool:
        return self._session is not None and self._session.is_alive

    def _get_time_limit(self) -> float:
        """Return the most seconds that the next operation can take, unless zktui itself is stalled."""
        read_and_write = 2 * self._stats.timeout
        if self._is_connected:
            return read_and_write
        open_and_verify = MAX_DIAL_SECONDS + 3 * self._stats.timeout
        return open_and_verify + read_and_write

    def _find_member_with_capacity(self) -> bool:
        """Move past members whose connection limit has no room, and return whether there is one to try."""
        if self._is_connected:
            return True
        for _ in range(len(self._group.pods) + 1):
            pod = self._group.pods.get(self._current_member)
            if pod is None or self._probe.has_capacity(pod, self._group.port):
                return True
            self._advance_member()
        return False

    def _run_operation(self) -> _Failure | None:
        """Run one read, and a write if one is due. Return None if they succeed."""
        was_connected = self._is_connected
        try:
            session = self._session
            if session is None or not session.is_alive:
                session = self._connect()
            with contextlib.suppress(RequestRejectedError):  # A rejection still shows that the server responds.
                session.call(_request_exists, self._stats.timeout)
            if self._writer is not None and self._clock.now() >= self._writer.due:
                self._writer.write(session, self._stats.timeout)
                self._writer.due = self._clock.now() + WRITE_INTERVAL
        except NoTunnelError as error:
            return _Failure(_FailureKind.NO_TUNNEL, str(error))
        except SessionExpiredError as error:
            return _Failure(_FailureKind.EXPIRED, str(error))
        except SessionLostError as error:
            self.rejected = isinstance(error, SessionDeniedError)
            return _Failure(_FailureKind.DISCONNECTED if was_connected else _FailureKind.NOT_SERVING, str(error))
        except Exception as error:  # noqa: BLE001 - a thread that died unnoticed would stop measuring
            return _Failure(_FailureKind.NOT_SERVING, report_handled_error(error, "probe session"))
        return None

    def _connect(self) -> ZooKeeperSession:
        if self._session is not None:
            self._session.close(graceful=False)
            self._session = None
        pod = self._group.pods.get(self._current_member)
        if pod is None:
            raise SessionLostError("the pod is not running")

        session = ZooKeeperSession(self._probe.dialer, pod, self._group.port, resumable=True)
        try:
            session.open(self._stats.timeout, self._id)
        except SessionExpiredError:
            self._id = None
            raise

        self._id = session.id
        self._session = session
        if self._writer is not None:
            self._writer.verify(session, self._stats.timeout)
        return session

    def _advance_member(self) -> None:
        """Switch to the next member in name order."""
        names = sorted(self._group.pods)
        first = names[0] if names else self.home
        self._current_member = next((name for name in names if name > self._current_member), first)


class _SessionStats:
    """The operations, failures and gaps of one session.

    A lost connection or tunnel is an unproven failure: the cause may lie between zktui and the server. It counts unless
    no member at all has a tunnel, as when the API server restarts, or unless zktui has just been suspended. Then the
    measurement is interrupted, from the last news of a server until the next. That time belongs to no gap.
    """

    def __init__(self, clock: Clock, home: str, namespace: str = "") -> None:
        self._namespace = namespace
        self.operations = 0
        self.failures = 0
        self.expired = 0
        self.unmeasured = 0.0
        self._home = home
        self._clock = clock
        self._longest_gap = 0.0
        self._min_latency = math.inf
        """The fastest reply so far, in seconds. This is the tunnel's latency, which in-cluster clients do not have."""
        self._last_success_at = clock.now()
        """The time of the last success, or of the start."""
        self._last_success_timestamp = clock.timestamp()
        self._last_member = ""
        """The member that replied last, or "" before the first reply."""
        self._first_error = ""
        """The first failure after the last success."""
        self._gaps: deque[ProbeGap] = deque(maxlen=MAX_GAPS)
        self._accounted_until = self._last_success_at
        """The time of the last success or proven failure, plus the time that was skipped since."""
        self._unproven_failures = 0
        self._tunnel_failures = 0
        self._is_interrupted = False
        self._stall_seconds = 0.0
        self._stall_ended_at = -math.inf

    @property
    def _tunnel_latency(self) -> float:
        return min(self._min_latency, MAX_TUNNEL_LATENCY)

    @property
    def timeout(self) -> float:
        """The seconds after which an operation counts as failed."""
        return OPERATION_TIMEOUT + self._tunnel_latency

    def record_failure(self, failure: _Failure, started_at: float, member_count: int) -> None:
        now = self._clock.now()
        if failure.kind is _FailureKind.NO_TUNNEL:
            self._tunnel_failures += 1

        has_no_tunnels = failure.kind is _FailureKind.NO_TUNNEL and self._tunnel_failures >= member_count
        follows_stall = started_at - self._stall_ended_at < OPERATION_TIMEOUT
        # A probe that has never connected must show its errors, such as a missing permission.
        is_excusable = bool(self._last_member) and failure.kind is not _FailureKind.NOT_SERVING
        if is_excusable and (self._is_interrupted or has_no_tunnels or follows_stall):
            self._interrupt(now, follows_stall=follows_stall)
            return

        self.operations += 1
        self.failures += 1
        self._first_error = self._first_error or failure.reason
        if failure.kind is _FailureKind.EXPIRED:
            self.expired += 1
        if failure.kind in (_FailureKind.DISCONNECTED, _FailureKind.NO_TUNNEL):
            self._unproven_failures += 1
        else:
            self._record_evidence(now)

    def _interrupt(self, now: float, *, follows_stall: bool) -> None:
        """Begin or extend an interruption, and take back the failures that it explains."""
        self._is_interrupted = True
        self.operations -= self._unproven_failures
        self.failures -= self._unproven_failures
        self._unproven_failures = 0
        self._skip_unmeasured(now)
        if follows_stall:
            self.unmeasured += self._stall_seconds
            self._stall_ended_at = -math.inf

    def _record_evidence(self, now: float) -> None:
        """Record that the state of a server is known, which ends an interruption."""
        if self._is_interrupted:
            self._skip_unmeasured(now)
        self._is_interrupted = False
        self._accounted_until = now
        self._unproven_failures = 0
        self._tunnel_failures = 0

    def _skip_unmeasured(self, now: float) -> None:
        seconds = now - self._accounted_until
        self.unmeasured += seconds
        self.skip(seconds)

    def record_success(self, member: str, now: float, latency: float) -> None:
        self.operations += 1
        self._record_evidence(now)

        self._min_latency = min(self._min_latency, latency)
        seconds = now - self._last_success_at - self._tunnel_latency
        if self._last_member:  # The time until the first success is spent connecting, and is not a gap.
            self._longest_gap = max(self._longest_gap, seconds)
            if seconds > MIN_GAP:
                self._gaps.append(self._build_gap(seconds, member))

        timestamp = self._clock.timestamp()
        self._last_member = member
        self._first_error = ""
        self._last_success_at = now
        self._last_success_timestamp = timestamp

    def get_backoff(self, now: float) -> float:
        """Return the delay before the next attempt: a quarter of the outage so far, so as not to worsen a long one."""
        if self._is_interrupted and self._tunnel_failures:
            return MAX_BACKOFF
        return min(MAX_BACKOFF, max(READ_INTERVAL, (now - self._last_success_at) / 4))

    def record_stall(self, seconds: float) -> None:
        """Record that zktui has not run for this long, until now."""
        if seconds > MAX_OVERSLEEP:
            self.skip(seconds)
        if seconds >= MIN_FATAL_STALL:
            self._stall_seconds = seconds
            self._stall_ended_at = self._clock.now()

    def skip(self, seconds: float) -> None:
        """Subtract time in which nothing was measured from the current gap."""
        self._last_success_at += seconds
        self._accounted_until += seconds

    def _get_open_gap(self) -> float:
        end = self._accounted_until if self._is_interrupted else self._clock.now()
        return end - self._last_success_at - self._tunnel_latency

    def get_longest_gap(self) -> float:
        """Return the longest gap in seconds, including one that is still open."""
        return max(self._longest_gap, self._get_open_gap())

    def list_gaps(self) -> tuple[ProbeGap, ...]:
        ongoing = self._get_open_gap()
        ended = tuple(self._gaps.copy())
        if ongoing > MIN_GAP:
            return (*ended, self._build_gap(ongoing, next_member=""))
        return ended

    def _build_gap(self, seconds: float, next_member: str) -> ProbeGap:
        return ProbeGap(
            timestamp=self._last_success_timestamp,
            seconds=seconds,
            session=self._home,
            lost_member=self._last_member,
            next_member=next_member,
            error=self._first_error or "slow response",  # reports count the gaps that say "slow"
            namespace=self._namespace,
        )


class _ProbeWriter:
    """Writes a sequence number to a session's own znode, and counts acknowledged writes that were lost."""

    def __init__(self, path: str) -> None:
        self.due = float("-inf")
        self.acknowledged = 0
        self.lost = 0
        self.rejection_reason = ""
        self._path = path
        self._created = False
        self._sequence = 0
        self._acked_sequence = 0
        """The highest sequence number that was acknowledged."""

    def write(self, session: ZooKeeperSession, timeout: float) -> None:
        """Write the next number. Raises `SessionLostError`, after which the write's outcome is unknown."""
        if self.rejection_reason:
            return
        self._sequence += 1
        data = str(self._sequence).encode()
        try:
            if self._created:
                session.call(lambda client: client.set_async(self._path, data), timeout)
            else:
                session.call(lambda client: client.create_async(self._path, data, ephemeral=True), timeout)
        except RequestRejectedError as error:
            if error.no_auth:
                self.rejection_reason = str(error)
            else:  # The znode expired with its session, or was created by a write whose reply was lost.
                self._created = not self._created
            return
        self._created = True
        self._acked_sequence = self._sequence
        self.acknowledged += 1

    def verify(self, session: ZooKeeperSession, timeout: float) -> None:
        """Check after a reconnect that the last acknowledged write is still there. Raises `SessionLostError`."""
        if not self._created or self.rejection_reason:
            return
        try:
            session.call(lambda client: client.sync_async(self._path), timeout)
            data, _ = session.call(lambda client: client.get_async(self._path), timeout)
        except RequestRejectedError:
            self._created = False  # The znode expired with its session, so there is nothing to compare.
            return
        if data.isdigit():
            self.lost += max(0, self._acked_sequence - int(data))


def _request_exists(client: KazooClientProtocol) -> PendingResult[object]:
    return client.exists_async(PROBE_PATH)
