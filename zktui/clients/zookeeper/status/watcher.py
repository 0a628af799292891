"""A `DeltaSource` that repeatedly polls the members of all ensembles in view."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass, field
from typing import Literal, Protocol

from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.status.member_client import PollOutcome, not_running_reason
from zktui.core.interfaces import Clock, NoResponse, Rejection, Reply, Success
from zktui.core.interfaces.deltas import Batch, ConfigUpdate, Delta, PollResult, SourceFailure, SourceKind
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberDetail,
    MemberReport,
    ServerMode,
)
from zktui.util.concurrency import cancel_and_wait, report_handled_error
from zktui.util.structs import replace

ListEnsembles = Callable[[], Sequence[tuple[Ensemble, Sequence[Pod]]]]
"""A function that returns the store's ensembles and their pods. It runs on the event loop several times a second."""

POLL_INTERVAL = 1.0
CONFIG_INTERVAL = 15.0
CONFIG_RETRY_INTERVAL = 3.0
DETAIL_INTERVAL = 60.0
"""Seconds between `mntr` requests. A reply is 17 to 19 kB, and has the counters of an idle ensemble's health."""
DETAIL_RETRY_INTERVAL = 10.0
_SCAN_INTERVAL = 0.25
"""The minimum seconds between scans of the ensembles, unless a reply arrives or a poll is due."""
_FIRST_SCAN_INTERVAL = 0.005
_BATCH_WINDOW = 0.02
_LIMIT_WAIT = 1.0
"""Seconds for which a configuration waits for the connection limits, so that `status` can report a low one."""
_EVIDENCE_MARGIN = 0.5
"""Seconds by which a reply should arrive before the previous one is too old to be evidence."""
_AT_ONCE = float("-inf")
"""The due time of an extra poll, for a member that is new or whose container has changed."""


class WatcherClient(Protocol):
    """The part of `PodMemberClient` that the watcher uses."""

    async def poll_for_display(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True
    ) -> PollOutcome: ...

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]: ...


@dataclass
class _MemberSchedule:
    """A member's last report, and when its next requests are due."""

    due: float = _AT_ONCE
    detail_due: float = 0.0
    detail: MemberDetail | None = None
    report: MemberReport | None = None
    reached: bool = True
    container_state: tuple[object, ...] = ()
    """The container's state as the kubelet last reported it."""
    absent: bool = False
    """Whether the pod is not running, so that there is no server to poll."""

    @property
    def mode(self) -> ServerMode:
        return self.report.mode if self.report is not None else ServerMode.UNKNOWN

    @property
    def may_be_up(self) -> bool:
        """Whether the member serves, or is running and has not been polled yet."""
        return self.mode.is_serving or (self.report is None and not self.absent)


@dataclass
class _ConfigSchedule:
    due: float = 0.0
    uids: frozenset[str] | None = None
    """The UIDs of the pods that were running at the last read."""


@dataclass
class _WatchState:
    """The pending results and running tasks of one consumer of the source."""

    ready: asyncio.Event = field(default_factory=asyncio.Event)
    reports: dict[EnsembleKey, dict[str, MemberReport]] = field(
        default_factory=dict[EnsembleKey, dict[str, MemberReport]]
    )
    config_updates: dict[EnsembleKey, ConfigUpdate] = field(default_factory=dict[EnsembleKey, ConfigUpdate])
    members: dict[str, _MemberSchedule] = field(default_factory=dict[str, _MemberSchedule])
    configs: dict[EnsembleKey, _ConfigSchedule] = field(default_factory=dict[EnsembleKey, _ConfigSchedule])
    tasks: dict[tuple[str, str], asyncio.Task[None]] = field(default_factory=dict[tuple[str, str], asyncio.Task[None]])
    """The running requests, by ("poll", pod UID) or ("config", ensemble UID)."""
    failure: str = ""
    scanned_at: float = float("-inf")
    """When the ensembles were last scanned."""
    scan_interval: float = _FIRST_SCAN_INTERVAL
    """Seconds until the next scan is allowed. It is short at startup, while the lists arrive one by one."""
    changed: asyncio.Event | None = None
    """An event that is set when the ensembles may have changed, or None without change notifications."""

    def queue_report(self, ensemble: Ensemble, pod: Pod, report: MemberReport) -> None:
        """Add a report to the next batch."""
        self.reports.setdefault(ensemble.key, {})[pod.uid] = report

    def is_polling(self, uid: str) -> bool:
        return ("poll", uid) in self.tasks


class MemberWatcher:
    """Polls each member every `interval` seconds, one request at a time, and reads configurations every 15 s.

    A configuration is read at once when the set of running pods' UIDs changes. Pods that are not running cost nothing.
    If no member is reachable for a reason that is not the members' own (see `PollOutcome`), all become UNKNOWN and the
    source emits `SourceFailure` once.
    """

    def __init__(
        self,
        members: WatcherClient,
        clock: Clock,
        list_ensembles: ListEnsembles,
        *,
        changes: Callable[[], AbstractAsyncContextManager[asyncio.Event]] | None = None,
        limits: LimitLookup | None = None,
    ) -> None:
        """`changes` provides an event that is set when the ensembles may have changed. Without it, they are polled."""
        self._members = members
        self._clock = clock
        self._list_ensembles = list_ensembles
        self.interval = POLL_INTERVAL
        """Seconds between polls. It can be changed at any time, and is 0.5 during a maintenance."""
        self._changes = changes
        self._limits = limits

    @property
    def kinds(self) -> tuple[SourceKind, ...]:
        return (SourceKind.MEMBERS, SourceKind.CONFIG)

    async def open(self) -> AsyncGenerator[Batch]:
        """Yield batches until the generator is closed with `aclose`, which also stops all background work."""
        state = _WatchState()
        changes = self._changes() if self._changes is not None else nullcontext()
        try:
            async with changes as changed:
                state.changed = changed
                while True:
                    self._start_due_requests(state)
                    await self._wait_for_work(state)
                    if batch := self._collect_batch(state):
                        had_changes = state.changed is None or state.changed.is_set()
                        yield batch
                        if state.changed is not None and not had_changes:
                            state.changed.clear()  # This batch itself caused the change.
        finally:
            await cancel_and_wait(state.tasks.values())

    async def _wait_for_work(self, state: _WatchState) -> None:
        """Wait until a reply arrives or a request may be due. Replies that arrive together go into one batch."""
        delay = self._compute_delay(state)
        ready = asyncio.ensure_future(state.ready.wait())
        waiters = {ready, asyncio.ensure_future(self._clock.sleep(delay))}
        if state.changed is not None:
            waiters.add(asyncio.ensure_future(self._wait_for_change(state, state.changed)))
        try:
            await asyncio.wait(waiters, return_when=asyncio.FIRST_COMPLETED)
            if ready.done():
                await self._clock.sleep(_BATCH_WINDOW)
        finally:
            for waiter in waiters:
                waiter.cancel()
        state.ready.clear()

    def _compute_delay(self, state: _WatchState) -> float:
        """Return the seconds until the next request or scan is due."""
        due_times = [schedule.due for schedule in state.configs.values() if schedule.uids]
        for uid, member in state.members.items():
            if not member.absent and not state.is_polling(uid):
                due_times.append(member.due)

        until_due = min(due_times, default=float("inf")) - self._clock.now()
        max_delay = _SCAN_INTERVAL if state.changed is None else self.interval
        return min(max_delay, max(_BATCH_WINDOW, until_due))

    async def _wait_for_change(self, state: _WatchState, changed: asyncio.Event) -> Literal[True]:
        """Wait for a change. This is rate-limited, so that a busy cluster does not cause a view per event."""
        await changed.wait()
        if (remaining := state.scanned_at + state.scan_interval - self._clock.now()) > 0:
            await self._clock.sleep(remaining)
        return True

    def _start_due_requests(self, state: _WatchState) -> None:
        """Start every request that is due and not already running."""
        now = self._clock.now()
        state.scanned_at = now
        if state.changed is not None:
            state.changed.clear()

        ensembles = self._list_ensembles()
        uids = {pod.uid for _, pods in ensembles for pod in pods}
        state.scan_interval = _SCAN_INTERVAL if uids else min(_SCAN_INTERVAL, 2 * state.scan_interval)
        state.members = {uid: state.members.get(uid) or _MemberSchedule() for uid in uids}
        keys = {ensemble.key for ensemble, _ in ensembles}
        state.configs = {key: state.configs.get(key) or _ConfigSchedule() for key in keys}

        for ensemble, pods in ensembles:
            self._start_polls_if_due(state, ensemble, pods, now)
            self._start_config_read_if_due(state, ensemble, pods, now)

    def _start_polls_if_due(self, state: _WatchState, ensemble: Ensemble, pods: Sequence[Pod], now: float) -> None:
        """Poll all idle members as soon as the regular poll of one is due.

        A late reply shows that a member pauses only if a peer has answered meanwhile. Members on schedules of their own
        would drift apart after a restart or a slow reply, and short pauses would then go unnoticed.
        """
        idle: list[tuple[Pod, _MemberSchedule]] = []
        for pod in pods:
            member = state.members[pod.uid]
            self._track_container(state, ensemble, pod, member)
            if not member.absent and not state.is_polling(pod.uid):
                idle.append((pod, member))

        is_round_due = any(_AT_ONCE < member.due <= now for _, member in idle)
        for pod, member in idle:
            if is_round_due or member.due == _AT_ONCE:
                member.due = now + self.interval
                self._start_task(state, ("poll", pod.uid), self._poll(state, ensemble, pod, member))

    def _track_container(self, state: _WatchState, ensemble: Ensemble, pod: Pod, member: _MemberSchedule) -> None:
        container_state = (pod.ready, pod.restarts, pod.status)
        if container_state != member.container_state:
            member.container_state = container_state
            member.due = _AT_ONCE  # The server has died or come back.

        member.absent = bool(not_running_reason(pod))
        if member.absent:
            self._report_absent(state, ensemble, pod, member)

    def _start_config_read_if_due(
        self, state: _WatchState, ensemble: Ensemble, pods: Sequence[Pod], now: float
    ) -> None:
        task_key = ("config", ensemble.key.uid)
        if not pods or task_key in state.tasks:
            return

        schedule = state.configs[ensemble.key]
        running = frozenset(pod.uid for pod in pods if not state.members[pod.uid].absent)
        if schedule.uids != running or (running and schedule.due <= now):
            schedule.due = now + CONFIG_INTERVAL
            schedule.uids = running
            self._start_task(state, task_key, self._read_config(state, ensemble, pods, schedule))

    def _report_absent(self, state: _WatchState, ensemble: Ensemble, pod: Pod, member: _MemberSchedule) -> None:
        """Report a pod that is not running, once per distinct reason. It is polled as soon as it runs."""
        reason = not_running_reason(pod)
        member.due = _AT_ONCE
        if member.report is None or member.report.error != reason:
            member.detail = None
            member.detail_due = 0.0
            member.reached = True
            member.report = MemberReport(pod.key, self._clock.now(), ServerMode.UNREACHABLE, error=reason)
            state.queue_report(ensemble, pod, member.report)
            state.ready.set()

    def _start_task(self, state: _WatchState, key: tuple[str, str], request: Coroutine[None, None, None]) -> None:
        task = asyncio.ensure_future(request)
        state.tasks[key] = task

        def on_done(_: asyncio.Task[None]) -> None:
            state.tasks.pop(key, None)
            state.ready.set()

        task.add_done_callback(on_done)

    async def _poll(self, state: _WatchState, ensemble: Ensemble, pod: Pod, member: _MemberSchedule) -> None:
        detail = member.detail_due <= self._clock.now()
        try:
            report, reached, _ = await self._members.poll_for_display(ensemble, pod, detail=detail)
        except Exception as error:  # noqa: BLE001 - one unreadable reply must not affect the other members
            reason = report_handled_error(error, f"asking {pod.name}")
            report = MemberReport(pod.key, self._clock.now(), error=reason)
            reached = True

        if detail and report.mode.is_serving:
            member.detail_due = report.at + (DETAIL_RETRY_INTERVAL if report.detail is None else DETAIL_INTERVAL)
            member.detail = report.detail
        elif report.mode is not member.mode:
            member.detail = None  # A different role has different details.
            member.detail_due = 0.0
        if report.detail is None and member.detail is not None:
            report = replace(report, detail=member.detail)

        if report.mode.is_serving:
            stale_at = report.at + EVIDENCE_MAX_AGE
            member.due = min(member.due, stale_at - _EVIDENCE_MARGIN - report.duration)
            has_started_serving = member.report is not None and not member.mode.is_serving
            if has_started_serving and ensemble.key in state.configs:
                state.configs[ensemble.key].due = 0.0  # A server can report its voter list only once it serves.

        if member.report is not None:
            report = replace(report, previous_poll=member.report.poll_time)
        member.report = report
        member.reached = reached
        state.queue_report(ensemble, pod, report)

    async def _read_config(
        self, state: _WatchState, ensemble: Ensemble, pods: Sequence[Pod], schedule: _ConfigSchedule
    ) -> None:
        def rank_pod(pod: Pod) -> tuple[bool, bool]:
            """Sort followers and observers first, then the leader, then the members that do not serve."""
            mode = state.members[pod.uid].mode if pod.uid in state.members else ServerMode.UNKNOWN
            return not mode.is_serving, mode is ServerMode.LEADER

        try:
            reply = await self._members.read_config(ensemble, sorted(pods, key=rank_pod))
        except Exception as error:  # noqa: BLE001 - as above
            reply = NoResponse(report_handled_error(error, f"the configuration of {ensemble.name}"), self._clock.now())
        if self._limits is not None:
            await self._annotate_limits(state, ensemble, pods, self._limits)

        match reply:
            case Success(config):
                update = ConfigUpdate(ensemble.key, config=config, error="", seen_at=reply.at)
                _expire_outdated_details(state, pods, config)
                if config.has_pending_views:
                    schedule.due = self._clock.now() + CONFIG_RETRY_INTERVAL
            case Rejection(message=reason) | NoResponse(error=reason):
                pending = isinstance(reply, NoResponse) and reply.pending
                update = ConfigUpdate(ensemble.key, config=None, error=reason, seen_at=reply.at, pending=pending)
                schedule.due = self._clock.now() + CONFIG_RETRY_INTERVAL
        state.config_updates[ensemble.key] = update

    async def _annotate_limits(
        self, state: _WatchState, ensemble: Ensemble, pods: Sequence[Pod], limits: LimitLookup
    ) -> None:
        """Look up the limits of the members that are up, and complete the reports that were already sent.

        They get a low limit, and what the lookups have shown about the counters.
        """
        members = [(pod, state.members[pod.uid]) for pod in pods if pod.uid in state.members]
        up = [pod for pod, member in members if member.may_be_up]
        await limits.look_up(ensemble, up, _LIMIT_WAIT)
        for pod, member in members:
            if member.report is None:
                continue
            annotated = limits.endpoints.get(ensemble, pod).annotate(limits.annotate(member.report))
            if annotated is not member.report:
                member.report = annotated
                state.queue_report(ensemble, pod, annotated)

    def _collect_batch(self, state: _WatchState) -> Batch:
        now = self._clock.now()
        deltas: list[Delta] = [PollResult(key, tuple(reports.values()), now) for key, reports in state.reports.items()]
        deltas.extend(state.config_updates.values())
        state.reports = {}
        state.config_updates = {}

        previous_failure = state.failure
        state.failure = _unreachable_reason(state)
        if not state.failure:
            if previous_failure:  # Otherwise the configuration would stay stale until its next read.
                state.configs = {key: _ConfigSchedule() for key in state.configs}
            return tuple(deltas)

        failures = tuple(SourceFailure(kind, state.failure, now) for kind in self.kinds)
        if previous_failure:  # Any report would mark the sources as live again, so emit only a changed reason.
            return failures if state.failure != previous_failure else ()
        unknown = [PollResult(key, reports, now) for key, reports in self._iter_unknown_reports(state)]
        return (*unknown, *failures)

    def _iter_unknown_reports(self, state: _WatchState) -> Iterator[tuple[EnsembleKey, tuple[MemberReport, ...]]]:
        """Yield all members as UNKNOWN. If none is reachable, the silence is no evidence about them."""
        for ensemble, pods in self._list_ensembles():
            reports = (state.members[pod.uid].report for pod in pods if pod.uid in state.members)
            unknown = tuple(replace(report, mode=ServerMode.UNKNOWN) for report in reports if report is not None)
            yield ensemble.key, unknown


def _expire_outdated_details(state: _WatchState, pods: Sequence[Pod], config: EnsembleConfig) -> None:
    """Make `mntr` due for each member that counted other voters, because it may have replied before a reconfig."""
    for pod in pods:
        member = state.members.get(pod.uid)
        if member is None or member.detail is None:
            continue
        if member.detail.quorum_size not in (None, len(config.voters)):
            member.detail_due = 0.0


def _unreachable_reason(state: _WatchState) -> str:
    """Return why no member is reachable, or "" if one is reachable or has not been polled yet."""
    errors: list[str] = []
    for member in state.members.values():
        if member.reached or member.report is None:
            return ""
        errors.append(member.report.error)
    return errors[0] if errors else ""
