"""Counts an ensemble's expired sessions and ephemeral znodes in the background, for a run or a rollout.

The counter comes from `mntr` or the AdminServer. If a server has neither, its log is followed instead.
"""

import asyncio
import math
import re
from collections.abc import AsyncGenerator, Callable, Collection, Coroutine
from contextlib import aclosing
from typing import cast

from zktui.core.interfaces import Clock, LogBatch, LogSource, MemberClient
from zktui.core.kube.objects import Pod
from zktui.core.logs.parser import expand_json, is_server_info
from zktui.core.zookeeper.own_sessions import get_abandoned_sessions, is_own_session, list_unconfirmed_sessions
from zktui.core.zookeeper.types import Ensemble, MemberReport
from zktui.safety.model.client_sessions import ExpiryStep, SessionCount, StepExpiries
from zktui.safety.monitor.expiry_ledger import ExpiryLedger, ExpirySource, ServerRecord
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.concurrency import cancel_and_wait, report_handled_error, spawn_task
from zktui.util.structs import replace
from zktui.util.text import parse_timestamp

LEADER_INTERVAL = 1.0
"""Seconds between two reads of the leader. A leader that is terminating is read after every poll."""
FOLLOWER_INTERVAL = 5.0
"""Seconds between two reads of any other member."""
READ_WAIT = 1.0
"""The most seconds that `read_now` waits."""
EPHEMERALS_MAX_AGE = 10.0
"""Seconds within which a number of ephemeral znodes must be read to stand for the start, or for the end."""
LOG_TAIL_LINES = 1000

_EXPIRY_PATTERN = re.compile(r"Expiring session 0x([0-9a-f]{1,16}), timeout of")
_LOCAL_SESSIONS_LINE = "Local sessions enabled"
"""Logged once, when a server starts."""


class SessionCounter:
    """Reads each member that is up, after the polls of its owner. The owner must call `close`."""

    def __init__(
        self,
        members: MemberClient,
        clock: Clock,
        logs: LogSource | None,
        ensemble: Ensemble,
        *,
        earlier: SessionCount | None = None,
        count_own_znodes: Callable[[Collection[tuple[str, str]]], int] = lambda _: 0,
    ) -> None:
        """Create the counter. `earlier` is the count of a resumed run so far.

        `count_own_znodes` returns the ephemeral znodes of the probe's sessions on the pods with these namespaces and
        names.
        """
        self._members = members
        self._clock = clock
        self._logs = logs
        self._count_own_znodes = count_own_znodes
        self._is_resumed = earlier is not None
        self._earlier = earlier or SessionCount(f"{ensemble.namespace}/{ensemble.name}")
        self._steps = {(step.step, step.subject): step for step in self._earlier.steps}
        self._assigned = 0
        """How many of the ledger's expiries are in `_steps`."""
        self._started_at = clock.now()
        self._start_timestamp = clock.timestamp()
        self._intervals: dict[ServerRecord, float] = {}
        """The seconds between two reads of each server that is up."""
        self._sent_at: dict[ServerRecord, float] = {}
        self._reads: dict[ServerRecord, asyncio.Task[None]] = {}
        self._log_tasks: dict[ServerRecord, asyncio.Task[None]] = {}
        self._ephemerals_before = self._earlier.ephemerals_before
        self._ephemerals: int | None = None
        """The latest number of ephemeral znodes."""
        self._ephemerals_read_at = -math.inf
        self._has_local_sessions = self._earlier.has_local_sessions
        self._is_closed = False
        self.ledger = ExpiryLedger(ensemble)

    def update(self, snapshot: ClusterSnapshot, stopped: Collection[str]) -> None:
        """Start the reads that are due. This never waits. `stopped` has the UIDs of the pods that zktui has stopped."""
        ledger = self.ledger
        now = self._clock.now()
        listing = snapshot.pods.get(ledger.ensemble.key)
        if listing is None or listing.value is None:
            return

        ledger.ensemble = ledger.ensemble.with_timing(snapshot.get_config(ledger.ensemble))
        pods = snapshot.get_member_pods(ledger.ensemble)
        leader = snapshot.find_leader(ledger.ensemble)
        ledger.observe(pods, leader, stopped, now)
        self._record_own_sessions()

        serving = [pod for pod in pods if pod.uid in snapshot.reports and snapshot.reports[pod.uid].mode.is_serving]
        self._intervals = {ledger.servers[pod.uid]: _choose_interval(pod, leader) for pod in serving}
        self._start_due_reads(now)
        self._cancel_obsolete_logs()

    def _record_own_sessions(self) -> None:
        silent_since = self._clock.now() - self.ledger.own_timeout
        self.ledger.record_abandoned(get_abandoned_sessions(silent_since))
        self.ledger.record_unconfirmed(list_unconfirmed_sessions())

    def _start_due_reads(self, now: float) -> None:
        for server, interval in self._intervals.items():
            if server.source is ExpirySource.LOG and not self._log_tasks[server].done():
                self.ledger.record_log(server, expired=0, now=now)
            if now - self._sent_at.get(server, -math.inf) >= interval:
                self._start_read(server)

    def _cancel_obsolete_logs(self) -> None:
        for server in tuple(self._log_tasks):
            # After a restart, the stream may go on with the new container.
            is_restarted = self.ledger.servers[server.pod.uid] is not server
            if is_restarted or (server.source is None and server not in self._intervals):
                self._log_tasks.pop(server).cancel()

    def start_reads(self) -> None:
        """Start to read every member that was up at the last poll."""
        for server in self._intervals:
            self._start_read(server)

    async def read_now(self) -> None:
        """Read every member that was up at the last poll. A read that is slow goes on in the background."""
        self.start_reads()
        if pending := [task for task in self._reads.values() if not task.done()]:
            await asyncio.wait(pending, timeout=READ_WAIT)

    def count(self, step: ExpiryStep, subject: str) -> SessionCount:
        """Return the count so far. The expiries since the last call are assigned to this step."""
        ledger = self.ledger
        now = self._clock.now()
        new = ledger.expired - self._assigned
        if new > 0:
            known = self._steps.get((step, subject)) or StepExpiries(step.value, subject, 0, self._clock.timestamp())
            self._steps[step, subject] = replace(known, count=known.count + new)
            self._assigned += new

        is_recent = now - self._ephemerals_read_at <= EPHEMERALS_MAX_AGE
        return SessionCount(
            ensemble=self._earlier.ensemble,
            steps=tuple(self._steps.values()),
            has_source=ledger.has_source or self._earlier.has_source,
            is_partial=ledger.is_partial(now) or self._is_resumed,
            is_pending=ledger.is_pending(now),
            has_local_sessions=self._has_local_sessions,
            maybe_own=self._earlier.maybe_own + ledger.maybe_own,
            ephemerals_before=self._ephemerals_before,
            ephemerals_after=self._ephemerals if is_recent else None,
        )

    async def close(self) -> None:
        """Cancel the reads in progress, and start no more."""
        self._is_closed = True
        await cancel_and_wait((*self._reads.values(), *self._log_tasks.values()))

    def _start_read(self, server: ServerRecord) -> None:
        if not self._is_closed and (server not in self._reads or self._reads[server].done()):
            self._sent_at[server] = self._clock.now()
            self._reads[server] = _spawn(self._read(server))

    async def _read(self, server: ServerRecord) -> None:
        names = {(known.pod.namespace, known.pod.name) for known in self.ledger.servers.values()}
        sent_at = self._clock.now()
        own_znodes = self._count_own_znodes(names)
        metrics = await self._members.read_metrics(self.ledger.ensemble, server.pod)

        if metrics.ephemerals is not None and own_znodes == self._count_own_znodes(names):
            self._record_ephemerals(max(0, metrics.ephemerals - own_znodes), sent_at)
        self._has_local_sessions |= bool(metrics.local_sessions)
        if metrics.expired_sessions is not None:
            self._record_own_sessions()  # zktui may have been suspended since the last poll.
            self.ledger.record_counter(server, metrics.expired_sessions, sent_at, self._clock.now())

        if server.source is ExpirySource.COUNTER and server in self._log_tasks:
            self._log_tasks[server].cancel()
        elif server.source is None and self._logs is not None and server not in self._log_tasks:
            self._log_tasks[server] = _spawn(self._follow_log(self._logs, server))

    def _record_ephemerals(self, number: int, sent_at: float) -> None:
        if sent_at >= self._ephemerals_read_at:
            self._ephemerals = number
            self._ephemerals_read_at = sent_at

        is_start = not self._is_resumed and sent_at - self._started_at <= EPHEMERALS_MAX_AGE
        if is_start and self._ephemerals_before is None:
            self._ephemerals_before = number

    async def _follow_log(self, logs: LogSource, server: ServerRecord) -> None:
        """Count the expiries that the server has logged since the start, once its log has shown an INFO line."""
        container = self.ledger.ensemble.get_owner_group(server.pod).container
        stream = cast("AsyncGenerator[LogBatch]", logs.follow(server.pod.key, container, tail=LOG_TAIL_LINES))
        async with aclosing(stream):
            async for batch in stream:
                self._has_local_sessions |= any(_LOCAL_SESSIONS_LINE in expand_json(line.text) for line in batch.lines)
                expired = self._count_logged_expiries(batch)
                if expired or (server.source is None and any(is_server_info(line.text) for line in batch.lines)):
                    self.ledger.record_log(server, expired, self._clock.now())

    def _count_logged_expiries(self, batch: LogBatch) -> int:
        """Count the lines about other clients' sessions that have expired since the count began."""
        expired = 0
        for line in batch.lines:
            match = _EXPIRY_PATTERN.search(expand_json(line.text))
            if match is None:
                continue
            logged_at = parse_timestamp(line.stamp) or 0.0
            session_id = int(match[1], 16)
            if logged_at >= self._start_timestamp and not is_own_session(session_id):
                expired += 1
        return expired


def _choose_interval(pod: Pod, leader: MemberReport | None) -> float:
    if leader is None or leader.pod.uid != pod.uid:
        return FOLLOWER_INTERVAL
    return 0.0 if pod.is_terminating else LEADER_INTERVAL


def _spawn(read: Coroutine[None, None, None]) -> asyncio.Task[None]:
    """Start a read whose failure ends neither the run nor the UI."""
    name = "counting expired sessions"
    return spawn_task(read, name, lambda error: report_handled_error(error, name))
