"""Remembers the last ten minutes of each ensemble.

The code that scans logs is loaded only when a log is read, which a healthy ensemble under an old leader never needs.
"""

from __future__ import annotations  # Otherwise the types of fields would load their lazy imports.

import asyncio
import math
from collections.abc import Coroutine, Mapping, Sequence

from msgspec import Struct, field

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.facts import Activity
from zktui.core.diagnosis.syncs import is_being_moved
from zktui.core.health.elections import ElectionWatch
from zktui.core.health.history import HISTORY_SECONDS, MIN_ELECTIONS, RecentHistory, SyncState
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.logs.advice import KnownError
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.session import Session
from zktui.util.concurrency import TaskSet
lazy from zktui.monitoring.message_monitor import MessageMonitor
lazy from zktui.monitoring.role_logs import RoleLogs

Histories = Mapping[EnsembleKey, RecentHistory]

MAX_YOUNG_RECEIVED = 10_000
"""An election resets `Received`. Without `mntr`, only a leader that has received less is asked for its age."""
AGE_TIMEOUT = 1.0
MAX_ENSEMBLES = 6
"""The most ensembles whose logs are read at one time."""
LOOK_BACK_INTERVAL = 30.0
MAX_LOOK_BACK_READS = 20
"""A slow link or a busy machine can need many reads, each of which continues the one before. These take a minute."""
SYNC_DELAY = 3.0
"""The seconds for which a member looks before its log is read. A normal election is over by then."""
SYNC_INTERVAL = 4.0
SAME_ELECTION_SECONDS = 10.0
"""How much later than the log the polls may show an election."""


async def read_history(session: Session, view: ClusterView, activity: Activity) -> Histories:
    """Look back once, for a command."""
    slots = asyncio.Semaphore(MAX_ENSEMBLES)

    async def read(ensemble: EnsembleView) -> RecentHistory:
        async with slots:
            return await _look_back(session, ensemble, activity)

    histories = await asyncio.gather(*map(read, view.ensembles))
    return {ensemble.key: history for ensemble, history in zip(view.ensembles, histories, strict=True)}


async def _look_back(session: Session, view: EnsembleView, activity: Activity) -> RecentHistory:
    members = _list_possibly_syncing(view)
    wants_elections = not _is_moving_member(view, activity) and await _may_have_had_elections(session, view)
    if wants_elections:
        members = _list_responding(view)
    if not members:
        return RecentHistory()

    logs = _create_role_logs(session)
    await logs.read(view, members)
    elections = logs.list_elections(view) if wants_elections else ()
    return RecentHistory(
        elections=tuple(elections), fatal_errors=logs.find_fatal_errors(), syncs=logs.judge_syncs(view)
    )


def _create_role_logs(session: Session) -> RoleLogs:
    return RoleLogs(session.logs, session.clock)


def _list_responding(view: EnsembleView) -> list[Member]:
    silent_roles = (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    return [member for member in view.members if member.role not in silent_roles and not member.pod.is_terminating]


def _can_elect(view: EnsembleView) -> bool:
    return len(_list_responding(view)) + len(view.remote_voters) >= max(view.quorum.majority, 2)


def _list_possibly_syncing(view: EnsembleView) -> list[Member]:
    """Return the members whose logs would show a sync that keeps one of them from serving."""
    responding = _list_responding(view)
    looking = [member for member in responding if not member.role.is_serving]
    if view.quorum.health is QuorumHealth.QUORUM:
        return looking
    return responding if looking and _can_elect(view) else []


def _is_moving_member(view: EnsembleView, activity: Activity) -> bool:
    return any(is_being_moved(member.pod, activity) for member in view.members)


def _find_leader(view: EnsembleView) -> Member | None:
    return next((member for member in view.members if member.role is ServerMode.LEADER), None)


def _has_leader_detail(view: EnsembleView) -> bool:
    leader = _find_leader(view)
    return leader is not None and leader.report.detail is not None


async def _may_have_had_elections(session: Session, view: EnsembleView) -> bool:
    """Return whether the leader is young, or is being elected, and the epoch allows for enough elections."""
    quorum = view.quorum
    if quorum.health is not QuorumHealth.QUORUM:
        return bool(_list_possibly_syncing(view))

    leader = _find_leader(view)
    if leader is None or quorum.epoch is None or quorum.epoch <= MIN_ELECTIONS:
        return False
    detail = leader.report.detail
    requests = leader.report.requests
    if detail is None and requests is not None and requests.received < MAX_YOUNG_RECEIVED:
        detail = await session.members.read_metrics(view.ensemble, leader.pod, AGE_TIMEOUT)
    return detail is not None and detail.leader_uptime is not None and detail.leader_uptime < HISTORY_SECONDS * 1000


class _SyncWatch(Struct):
    """The reads of one period in which some member does not serve."""

    due: float
    logs: RoleLogs | None = None
    states: Mapping[str, SyncState] = {}


class _Tracked(Struct):
    watch: ElectionWatch = field(default_factory=ElectionWatch)
    looked_back_at: float | None = None
    awaits_leader_detail: bool = False
    """Whether the first look back read nothing, while the leader had not yet reported its age."""
    logged_elections: Sequence[float] = ()
    fatal_errors: Mapping[str, KnownError] = {}
    syncs: _SyncWatch | None = None

    def list_elections(self, now: float) -> tuple[float, ...]:
        watched = self.watch.list_unexplained()
        end = min(watched, default=math.inf) - SAME_ELECTION_SECONDS
        earlier = (time for time in self.logged_elections if now - HISTORY_SECONDS < time < end)
        return (*earlier, *watched)

    def has_new_elections(self, now: float) -> bool:
        """Return whether elections are a problem, and the logs have not been searched for the cause of the last."""
        if self.looked_back_at is None or now - self.looked_back_at < LOOK_BACK_INTERVAL:
            return False
        elections = self.list_elections(now)
        return len(elections) >= MIN_ELECTIONS and elections[-1] > self.looked_back_at


class HistoryMonitor:
    """Watches the elections of all ensembles. If an ensemble is displayed, only its logs are read."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._messages = MessageMonitor(session)
        self._tracked: dict[EnsembleKey, _Tracked] = {}
        self._tasks = TaskSet()

    def update(self, view: ClusterView, displayed: EnsembleKey | None, activity: Activity) -> Histories:
        """Start the reads that are due, and return what is known. This never waits."""
        self._messages.update(view, displayed)
        self._tracked = {ensemble.key: self._tracked.get(ensemble.key) or _Tracked() for ensemble in view.ensembles}

        histories: dict[EnsembleKey, RecentHistory] = {}
        for ensemble in view.ensembles:
            tracked = self._tracked[ensemble.key]
            is_moving = _is_moving_member(ensemble, activity)
            may_read = displayed in (None, ensemble.key)
            if view.is_live(SourceKind.PODS):  # Otherwise a restart would go unnoticed.
                tracked.watch.observe(ensemble, view.timestamp, is_moving_member=is_moving)
            if may_read and not is_moving:
                self._start_due_look_back(tracked, ensemble)
            self._watch_syncs(tracked, ensemble, _list_possibly_syncing(ensemble) if may_read else ())

            messages = self._messages.get_messages(ensemble.key)
            histories[ensemble.key] = RecentHistory(
                elections=tracked.list_elections(view.timestamp),
                fatal_errors=tracked.fatal_errors,
                syncs={} if tracked.syncs is None else tracked.syncs.states,
                client_faults=messages.client_faults,
                error=messages.error,
            )
        return histories

    async def close(self) -> None:
        self._tasks.cancel()
        await self._messages.close()
        await self._tasks.wait()

    def _start_task(self, work: Coroutine[None, None, None]) -> None:
        self._tasks.spawn(work, "reading the recent logs")

    def _start_due_look_back(self, tracked: _Tracked, view: EnsembleView) -> None:
        if view.quorum.health is not QuorumHealth.QUORUM or len(self._tasks) >= MAX_ENSEMBLES:
            return

        now = self._session.clock.timestamp()
        has_late_detail = tracked.awaits_leader_detail and _has_leader_detail(view)
        if tracked.looked_back_at is None or has_late_detail:
            tracked.looked_back_at = now
            tracked.awaits_leader_detail = False
            self._start_task(self._read_earlier_elections(tracked, view))
        elif tracked.has_new_elections(now):
            tracked.looked_back_at = now
            self._start_task(self._read_fatal_errors(tracked, view))

    async def _read_earlier_elections(self, tracked: _Tracked, view: EnsembleView) -> None:
        if await _may_have_had_elections(self._session, view):
            logs = await self._read_all_logs(view)
            tracked.logged_elections = logs.list_elections(view)
            tracked.fatal_errors = logs.find_fatal_errors()
        else:
            tracked.awaits_leader_detail = not _has_leader_detail(view)

    async def _read_fatal_errors(self, tracked: _Tracked, view: EnsembleView) -> None:
        logs = await self._read_all_logs(view)
        tracked.fatal_errors = logs.find_fatal_errors()

    async def _read_all_logs(self, view: EnsembleView) -> RoleLogs:
        logs = _create_role_logs(self._session)
        # The first members to reply make a quorum, so the roles of the others may still be unknown.
        members = [member for member in view.members if member.pod.phase == "Running"]
        for _ in range(MAX_LOOK_BACK_READS):
            await logs.read(view, members)
            if not logs.has_timed_out:
                break
        return logs

    def _watch_syncs(self, tracked: _Tracked, view: EnsembleView, members: Sequence[Member]) -> None:
        now = self._session.clock.now()
        if not members:
            tracked.syncs = None
        elif tracked.syncs is None:
            tracked.syncs = _SyncWatch(due=now + SYNC_DELAY)
        elif now >= tracked.syncs.due and len(self._tasks) < MAX_ENSEMBLES:
            tracked.syncs.due = math.inf
            self._start_task(self._read_syncs(tracked.syncs, view, members))

    async def _read_syncs(self, watch: _SyncWatch, view: EnsembleView, members: Sequence[Member]) -> None:
        watch.logs = watch.logs or _create_role_logs(self._session)
        await watch.logs.read(view, members)
        watch.states = watch.logs.judge_syncs(view)
        watch.due = self._session.clock.now() + SYNC_INTERVAL
