"""What a client feels during a maintenance: one session for each member, reading all the while.

It is light: ten reads a second and member, for which a server logs nothing. A session that is lost is resumed
through another member, as a client would, with pauses that grow with the outage.
"""

from __future__ import annotations

import contextlib
import math
import secrets
import threading
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from zktui.clients.zookeeper.connection.predial import Ahead
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol.session import Session
from zktui.clients.zookeeper.protocol.types import (
    Client,
    NotForUs,
    Pending,
    Refusal,
    SessionExpired,
    SessionId,
    SessionLost,
)
from zktui.core.interfaces import Clock, Dialer, ProbeGap, ProbeSession, ProbeSummary
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.util.concurrency import report_handled_error, run_in_daemon_thread
from zktui.util.text import join_names

PATH = "/zookeeper"
"""Every server has it."""
PERIOD = 0.1
"""Seconds from one read to the next."""
WRITE_PERIOD = 0.5
"""Seconds from one write to the next, when writes were asked for."""
PATIENCE = 1.0
"""Seconds that a server has for an operation or a new session, beside what the way there takes."""
FARTHEST = 2.0
"""Seconds that the way may take, while nothing has come back yet and afterwards."""
GOODBYE = 0.5
"""Seconds for a session to be closed by its server in the end."""
LONGEST_PAUSE = 1.0
NOTED = 0.3
"""Seconds without an answer from which a gap is listed."""
HELD_UP = 0.5
"""Seconds by which the program may come late to its next operation before that is taken off the gap."""
KEPT = 200
"""Gaps that are listed of each session; the newest ones."""


@dataclass(slots=True)
class _Group:
    """One ensemble's sessions. `pods` is replaced whole: the sessions' threads look at it without a lock."""

    port: int
    pods: dict[str, PodKey] = field(default_factory=dict[str, PodKey])
    readers: dict[str, _Reader] = field(default_factory=dict[str, "_Reader"])
    off: dict[str, str] = field(default_factory=dict[str, str])
    """By pod name, why its connection limit allows no session, or "" if it allows one."""


class SessionProbe:
    """core.ports.Probe. Each session starts at its own member and moves on when that is lost.

    With `writes` each session also has an ephemeral znode of its own in the root, which goes with the session.
    """

    def __init__(
        self, dialer: Dialer, clock: Clock, *, writes: bool = False, limits: LimitLookup | None = None
    ) -> None:
        """With `limits`, a member gets a session only once its connection limit is known to have room for one."""
        self._limits = limits
        self.dialer = Ahead(dialer, clock, most=0)
        self.clock = clock
        self.writes = writes
        self.over = threading.Event()
        self._groups: dict[EnsembleKey, _Group] = {}
        self._told: ProbeSummary | None = None

    def start(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        """Begin; called again, it shows the pods as they are now (a reborn pod has another UID). Nothing after `stop`.

        Only pods that run and are not terminating are dialled, as clients are led by a service.
        """
        if self.over.is_set():
            return
        group = self._groups.setdefault(ensemble.key, _Group(ensemble.client_port))
        running = [pod for pod in pods if pod.phase == "Running" and not pod.is_terminating]
        for pod in running:
            if (
                self._limits is not None
                and (lookup := self._limits.start(ensemble.get_owner_group(pod), pod)) is not None
            ):
                lookup.add_done_callback(lambda _: self._start_readers(ensemble, group))
        group.pods = {pod.name: pod.key for pod in running}
        self._start_readers(ensemble, group)

    def has_room(self, pod: PodKey, port: int) -> bool:
        """Return whether the member's connection limit has room for another session."""
        return self._limits is None or self._limits.limiter.get_slots(pod).has_background_room(port)

    def _start_readers(self, ensemble: Ensemble, group: _Group) -> None:
        if self.over.is_set():
            return
        for name, pod in group.pods.items():
            if self._limits is not None:
                group.off[name] = self._limits.limiter.get_slots(pod).limit.reason
            if name not in group.readers and self.has_room(pod, group.port):
                reader = _Reader(name, self, group, ensemble.namespace)
                # Without a thread (none to be had) the member has no session, and the summary shows none.
                with contextlib.suppress(RuntimeError):
                    reader.thread.start()
                    group.readers[name] = reader

    def summarize(self) -> ProbeSummary:
        """Up to now; after `stop` as it was then: nobody reads any more, and that is no gap."""
        if self._told is not None:
            return self._told
        readers = [each for group in self._groups.values() for _, each in sorted(group.readers.items())]
        readers = [reader for reader in readers if not reader.unwanted]
        sessions = sorted((reader.told() for reader in readers), key=lambda s: (s.namespace, s.home))
        by_member: dict[str, float] = {}
        for session in sessions:
            by_member[session.home] = max(session.longest_gap, by_member.get(session.home, 0.0))
        return ProbeSummary(
            operations=sum(session.operations for session in sessions),
            failures=sum(session.failures for session in sessions),
            longest_gap=max(by_member.values(), default=0.0),
            by_member=by_member,
            sessions=tuple(sessions),
            gaps=tuple(sorted((gap for reader in readers for gap in reader.gaps()), key=lambda gap: gap.wall)),
            off=self._describe_off(),
        )

    def _describe_off(self) -> str:
        names: dict[str, list[str]] = {}
        for group in self._groups.values():
            for name, reason in sorted(group.off.items()):
                if reason:
                    names.setdefault(reason, []).append(name)
        if not names:
            return ""
        causes = "; ".join(f"on {join_names(members)}, where {reason}" for reason, members in names.items())
        return f"The client probe is off {causes}. Its sessions could make liveness probes fail."

    async def stop(self) -> ProbeSummary:
        """End all sessions, in at most a second, and say what was felt up to now."""
        told = self._told = self.summarize()
        self.over.set()
        readers = [reader for group in self._groups.values() for reader in group.readers.values()]

        def join() -> None:
            for reader in readers:
                reader.thread.join()

        await run_in_daemon_thread(join, 1.0)
        self.dialer.close()
        return told


class _Reader:
    """One session's thread. What it counts is written by that thread alone."""

    def __init__(self, home: str, probe: SessionProbe, group: _Group, namespace: str) -> None:
        self.home = home
        self.thread = threading.Thread(target=self._run, name=f"zk-probe-{home}", daemon=True)
        self._namespace = namespace
        self._probe = probe
        self._group = group
        self._clock = probe.clock
        self._over = probe.over
        self._at = home
        self._session: Session | None = None
        self._id: SessionId | None = None
        self._tally = _Tally(probe.clock, home)
        self.unwanted = False
        """No client like us has a session there: what such clients feel can't be measured."""
        self._writer = _Writer(f"/zktui-probe-{secrets.token_hex(4)}-{home}") if probe.writes else None

    def told(self) -> ProbeSession:
        tally, writer, session = self._tally, self._writer, self._session
        return ProbeSession(
            self._namespace,
            self.home,
            session.pod.name if session is not None and session.alive else "",
            tally.operations,
            tally.failures,
            tally.longest_gap(),
            tally.expired,
            writer.acknowledged if writer is not None else 0,
            writer.lost if writer is not None else 0,
            writer.refused if writer is not None else "",
        )

    def gaps(self) -> tuple[ProbeGap, ...]:
        return self._tally.gaps()

    def _run(self) -> None:
        try:
            while not (self._over.is_set() or self.unwanted):
                began = self._clock.now()
                if not self._find_room():
                    # A real client would connect here, so this wait is neither a failure nor a gap.
                    self._id = None
                    self._over.wait(PERIOD)
                    self._tally.skip(self._clock.now() - began)
                    continue
                why = self._operate()
                now = self._clock.now()
                self._tally.count(why, self._at, now, now - began)
                if why:
                    self._move_on()
                wake = now + self._tally.pause(now) if why else max(now, began + PERIOD)
                self._over.wait(wake - now)
                # The program itself was held up: nobody asked, so nobody was kept waiting.
                self._tally.overslept(self._clock.now() - wake)
        finally:
            if self._session is not None:
                # Waited for: what is still on its way when the program ends would be cut, and the session with its
                # znode stay at the server until it expires.
                self._session.close(GOODBYE)

    def _find_room(self) -> bool:
        """Move past members whose connection limit has no room, and return whether there is one to try."""
        if self._session is not None and self._session.alive:
            return True
        for _ in range(len(self._group.pods) + 1):
            pod = self._group.pods.get(self._at)
            if pod is None or self._probe.has_room(pod, self._group.port):
                return True
            self._move_on()
        return False

    def _operate(self) -> str:
        """One read, and a write when it is due; why it failed, or empty."""
        try:
            session = self._session
            if session is None or not session.alive:
                session = self._connect()
            with contextlib.suppress(Refusal):  # an answer is an answer
                session.call(_exists, self._tally.patience)
            if self._writer is not None and self._clock.now() >= self._writer.due:
                self._writer.write(session, self._tally.patience)
                self._writer.due = self._clock.now() + WRITE_PERIOD
        except SessionLost as lost:
            self.unwanted = isinstance(lost, NotForUs)
            return str(lost)
        except Exception as error:  # noqa: BLE001 - a probe that ended unseen would feel nothing from then on
            return report_handled_error(error, "a session of the probe")
        return ""

    def _connect(self) -> Session:
        if self._session is not None:
            self._session.close(goodbye=False)
            self._session = None
        pod = self._group.pods.get(self._at)
        if pod is None:
            raise SessionLost("its pod does not run")
        session = Session(self._probe.dialer, pod, self._group.port, keep=True)
        try:
            session.open(self._tally.patience, self._id)
        except SessionExpired:
            self._id = None
            self._tally.expired += 1
            raise
        self._id, self._session = session.id, session
        if self._writer is not None:
            self._writer.check(session, self._tally.patience)
        return session

    def _move_on(self) -> None:
        """To the next member by name."""
        names = sorted(self._group.pods)
        later = [name for name in names if name > self._at]
        self._at = (later or names or [self.home])[0]


class _Tally:
    """What a session has felt."""

    def __init__(self, clock: Clock, home: str) -> None:
        self.operations = 0
        self.failures = 0
        self.expired = 0
        self._home = home
        self._clock = clock
        self._longest = 0.0
        self._way = math.inf
        """Seconds for the fastest answer up to now: what the way takes, and no client beside the servers feels."""
        self._since = clock.now()
        """The last success, or the start."""
        self._wall = clock.timestamp()
        self._last = ""
        """The member that answered last; empty before the first answer."""
        self._why = ""
        """The first failure after the last success."""
        self._gaps: deque[ProbeGap] = deque(maxlen=KEPT)

    @property
    def _delay(self) -> float:
        return min(self._way, FARTHEST)

    @property
    def patience(self) -> float:
        """Seconds after which an operation has failed."""
        return PATIENCE + self._delay

    def count(self, why: str, through: str, now: float, took: float) -> None:
        self.operations += 1
        if why:
            self.failures += 1
            self._why = self._why or why
            return
        self._way = min(self._way, took)
        seconds = now - self._since - self._delay
        if self._last:  # the time to the first success is that of connecting, no gap
            self._longest = max(self._longest, seconds)
            if seconds > NOTED:
                self._gaps.append(self._gap(seconds, through))
        self._last, self._why = through, ""
        self._since, self._wall = now, self._clock.timestamp()

    def pause(self, now: float) -> float:
        """Before the next try: a quarter of the outage up to now, so that a long one is not made worse."""
        return min(LONGEST_PAUSE, max(PERIOD, (now - self._since) / 4))

    def overslept(self, seconds: float) -> None:
        if seconds > HELD_UP:
            self._since += seconds

    def skip(self, seconds: float) -> None:
        """Take time in which nothing was measured off the gap."""
        self._since += seconds

    def longest_gap(self) -> float:
        """In seconds, with the one that lasts until now."""
        return max(self._longest, self._clock.now() - self._since - self._delay)

    def gaps(self) -> tuple[ProbeGap, ...]:
        lasts = self._clock.now() - self._since - self._delay
        return (*self._gaps.copy(), self._gap(lasts, "")) if lasts > NOTED else tuple(self._gaps.copy())

    def _gap(self, seconds: float, found: str) -> ProbeGap:
        return ProbeGap(self._wall, seconds, self._home, self._last, found, self._why or "it was slow")


class _Writer:
    """A session's own znode, which holds the number of its newest write."""

    def __init__(self, path: str) -> None:
        self.due = float("-inf")
        self.acknowledged = 0
        self.lost = 0
        self.refused = ""
        self._path = path
        self._made = False
        self._number = 0
        self._safe = 0
        """The newest number that was acknowledged."""

    def write(self, session: Session, patience: float) -> None:
        """Raises SessionLost; then nobody knows whether it was done."""
        if self.refused:
            return
        self._number += 1
        data = str(self._number).encode()
        try:
            if self._made:
                session.call(lambda client: client.set_async(self._path, data), patience)
            else:
                session.call(lambda client: client.create_async(self._path, data, ephemeral=True), patience)
        except Refusal as refusal:
            if refusal.closed:
                self.refused = str(refusal)
            else:  # it went with its session, or is there by a write whose answer was lost
                self._made = not self._made
            return
        self._made, self._safe = True, self._number
        self.acknowledged += 1

    def check(self, session: Session, patience: float) -> None:
        """After a reconnect: is the newest write that was acknowledged still there? Raises SessionLost."""
        if not self._made or self.refused:
            return
        try:
            session.call(lambda client: client.sync_async(self._path), patience)
            data, _ = session.call(lambda client: client.get_async(self._path), patience)
        except Refusal:
            self._made = False  # it went with a session that has expired: there is nothing to compare
            return
        if data.isdigit():
            self.lost += max(0, self._safe - int(data))


def _exists(client: Client) -> Pending[object]:
    return client.exists_async(PATH)
