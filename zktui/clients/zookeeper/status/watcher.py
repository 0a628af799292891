"""The members of all ensembles in view, asked again and again: a core.ports.Source."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass, field
from typing import Literal, Protocol

from msgspec.structs import replace

from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.status.member_client import Look, not_there
from zktui.core.deltas import Batch, ConfigUpdate, Delta, PollResult, SourceFailure, SourceKind
from zktui.core.interfaces import Clock, NoResponse, Rejection, Reply, Success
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
from zktui.util.concurrency import report_handled_error

Population = Callable[[], Sequence[tuple[Ensemble, Sequence[Pod]]]]
"""The ensembles and their pods as the store has them now. Called several times a second, on the event loop."""

INTERVAL = 1.0
CONFIG_EVERY = 15.0
CONFIG_RETRY = 3.0
DETAIL_EVERY = 5.0
"""Seconds between two questions for `mntr`: it is 17 to 19 kB and costs a second connection."""
_LOOK = 0.25
"""Seconds at least between two looks at who is there, unless an answer comes or a question is due."""
_TOGETHER = 0.02
_LIMIT_WAIT = 1.0
"""Seconds for which a configuration waits for the connection limits, so that `status` can report a low one."""
_MARGIN = 0.5
"""Seconds by which an answer is to come before the one before it is too old to be evidence."""


class Asker(Protocol):
    """What is asked of PodMembers."""

    async def look(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> Look: ...

    async def config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]: ...


@dataclass
class _Asked:
    """A member's last answer, and when which question is due."""

    due: float = 0.0
    detail_due: float = 0.0
    detail: MemberDetail | None = None
    report: MemberReport | None = None
    reached: bool = True
    state: tuple[object, ...] = ()
    """Of its container, as the kubelet told it last."""
    absent: bool = False
    """There is nothing to ask: its pod does not run."""

    @property
    def mode(self) -> ServerMode:
        return self.report.mode if self.report is not None else ServerMode.UNKNOWN


@dataclass
class _Configuration:
    due: float = 0.0
    uids: frozenset[str] | None = None
    """Of the pods that ran when it was read last."""


@dataclass
class _Round:
    """What one consumer of the source has under way."""

    ready: asyncio.Event = field(default_factory=asyncio.Event)
    reports: dict[EnsembleKey, dict[str, MemberReport]] = field(
        default_factory=dict[EnsembleKey, dict[str, MemberReport]]
    )
    configured: dict[EnsembleKey, ConfigUpdate] = field(default_factory=dict[EnsembleKey, ConfigUpdate])
    members: dict[str, _Asked] = field(default_factory=dict[str, _Asked])
    configurations: dict[EnsembleKey, _Configuration] = field(default_factory=dict[EnsembleKey, _Configuration])
    under_way: dict[tuple[str, str], asyncio.Task[None]] = field(
        default_factory=dict[tuple[str, str], asyncio.Task[None]]
    )
    lost: str = ""
    looked: float = float("-inf")
    """When the population was looked at last."""
    pause: float = _TOGETHER
    """Seconds until it may be looked at again: few at the start, when lists arrive one by one."""
    changed: asyncio.Event | None = None
    """Set when the population may have changed; None where nobody says so."""


class MemberWatcher:
    """Polls each member every `interval` seconds, one question at a time, and reads configurations every 15 s.

    A configuration is read at once when the set of the running pods' UIDs changes. Pods that can't be asked cost
    nothing. When no member at all can be reached for a reason that is not theirs (see `PodMembers.look`), they are all
    UNKNOWN and the source says Lost, once.
    """

    def __init__(
        self,
        members: Asker,
        clock: Clock,
        population: Population,
        *,
        interval: float = INTERVAL,
        changes: Callable[[], AbstractAsyncContextManager[asyncio.Event]] | None = None,
        limits: LimitLookup | None = None,
    ) -> None:
        """`changes`: an event that is set whenever the population may have changed. Without it that is looked up."""
        self._members = members
        self._clock = clock
        self._population = population
        self.interval = interval
        """Seconds from question to question; can be set at any time (0.5 during a maintenance)."""
        self._changes = changes
        self._limits = limits

    @property
    def kinds(self) -> tuple[SourceKind, ...]:
        return (SourceKind.MEMBERS, SourceKind.CONFIG)

    async def open(self) -> AsyncGenerator[Batch]:
        """Batches until it is closed (`aclose`); nothing goes on after that."""
        now = _Round()
        try:
            async with self._changes() if self._changes is not None else nullcontext() as now.changed:
                while True:
                    self._ask(now)
                    await self._rest(now)
                    if batch := self._collect(now):
                        news = now.changed is None or now.changed.is_set()
                        yield batch
                        if now.changed is not None and not news:
                            now.changed.clear()  # it was this batch
        finally:
            tasks = list(now.under_way.values())
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _rest(self, now: _Round) -> None:
        """Until an answer is there or a question may be due. The answers of one moment go into one batch."""
        idle = (asked for uid, asked in now.members.items() if not asked.absent and ("poll", uid) not in now.under_way)
        dues = [asked.due for asked in idle]
        dues += [each.due for each in now.configurations.values() if each.uids]
        longest = _LOOK if now.changed is None else self.interval
        wait = min(longest, max(_TOGETHER, min(dues, default=float("inf")) - self._clock.now()))
        answered = asyncio.ensure_future(now.ready.wait())
        waits = {answered, asyncio.ensure_future(self._clock.sleep(wait))}
        if now.changed is not None:
            waits.add(asyncio.ensure_future(self._population_changed(now, now.changed)))
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            if answered.done():
                await self._clock.sleep(_TOGETHER)
        finally:
            for each in waits:
                each.cancel()
        now.ready.clear()

    async def _population_changed(self, now: _Round, changed: asyncio.Event) -> Literal[True]:
        """At once after a quiet time; a view is not built for each event of a busy cluster."""
        await changed.wait()
        if (early := now.looked + now.pause - self._clock.now()) > 0:
            await self._clock.sleep(early)
        return True

    def _ask(self, now: _Round) -> None:
        """Put every question that is due and not under way."""
        time = now.looked = self._clock.now()
        if now.changed is not None:
            now.changed.clear()
        population = self._population()
        uids = {pod.uid for _, pods in population for pod in pods}
        now.pause = _LOOK if uids else min(_LOOK, 2 * now.pause)
        now.members = {uid: now.members.get(uid) or _Asked() for uid in uids}
        keys = {ensemble.key for ensemble, _ in population}
        now.configurations = {key: now.configurations.get(key) or _Configuration() for key in keys}
        for ensemble, pods in population:
            here = frozenset(pod.uid for pod in pods if not not_there(pod))
            for pod in pods:
                asked = now.members[pod.uid]
                asked.absent = pod.uid not in here
                before, asked.state = asked.state, (pod.ready, pod.restarts, pod.status)
                if asked.state != before:
                    asked.due = 0.0  # its server has died, or is back: worth a question at once
                if asked.absent:
                    self._tell_absent(now, ensemble, pod, asked)
                elif asked.due <= time and ("poll", pod.uid) not in now.under_way:
                    asked.due = time + self.interval
                    self._start(now, ("poll", pod.uid), self._poll(now, ensemble, pod, asked))
            configuration = now.configurations[ensemble.key]
            if pods and (configuration.uids != here or (here and configuration.due <= time)):
                task = ("config", ensemble.key.uid)
                if task not in now.under_way:
                    configuration.due, configuration.uids = time + CONFIG_EVERY, here
                    self._start(now, task, self._config(now, ensemble, pods, configuration))

    def _tell_absent(self, now: _Round, ensemble: Ensemble, pod: Pod, asked: _Asked) -> None:
        """Said once, and again for another reason; asked as soon as it runs."""
        why = not_there(pod)
        asked.due = 0.0
        if asked.report is None or asked.report.error != why:
            asked.detail, asked.detail_due, asked.reached = None, 0.0, True
            asked.report = MemberReport(pod.key, self._clock.now(), ServerMode.UNREACHABLE, error=why)
            now.reports.setdefault(ensemble.key, {})[pod.uid] = asked.report
            now.ready.set()

    def _start(self, now: _Round, key: tuple[str, str], question: Coroutine[None, None, None]) -> None:
        task = asyncio.ensure_future(question)
        now.under_way[key] = task

        def ended(_: asyncio.Task[None]) -> None:
            now.under_way.pop(key, None)
            now.ready.set()

        task.add_done_callback(ended)

    async def _poll(self, now: _Round, ensemble: Ensemble, pod: Pod, asked: _Asked) -> None:
        detail = asked.detail_due <= self._clock.now()
        try:
            report, reached = await self._members.look(ensemble, pod, detail=detail)
        except Exception as error:  # noqa: BLE001 - one answer that can't be read says nothing of the other members
            why = report_handled_error(error, f"asking {pod.name}")
            report, reached = MemberReport(pod.key, self._clock.now(), error=why), True
        if detail and report.mode.is_serving:
            asked.detail_due = report.at + DETAIL_EVERY
            asked.detail = report.detail
        elif report.mode is not asked.mode:
            asked.detail, asked.detail_due = None, 0.0  # another role has other details
        if report.detail is None and asked.detail is not None:
            report = replace(report, detail=asked.detail)
        if report.mode.is_serving:
            asked.due = min(asked.due, report.at + EVIDENCE_MAX_AGE - _MARGIN - report.duration)
            if asked.report is not None and not asked.mode.is_serving and ensemble.key in now.configurations:
                now.configurations[ensemble.key].due = 0.0  # only now can it say which voters it counts
        asked.report, asked.reached = report, reached
        now.reports.setdefault(ensemble.key, {})[pod.uid] = report

    async def _config(
        self, now: _Round, ensemble: Ensemble, pods: Sequence[Pod], configuration: _Configuration
    ) -> None:
        def preference(pod: Pod) -> tuple[bool, bool]:
            mode = now.members[pod.uid].mode if pod.uid in now.members else ServerMode.UNKNOWN
            return not mode.is_serving, mode is ServerMode.LEADER

        try:
            reply = await self._members.config(ensemble, sorted(pods, key=preference))
        except Exception as error:  # noqa: BLE001 - as above
            reply = NoResponse(report_handled_error(error, f"the configuration of {ensemble.name}"), self._clock.now())
        if self._limits is not None:
            await self._note_limits(now, ensemble, pods, self._limits)
        match reply:
            case Success(config):
                told = ConfigUpdate(ensemble.key, config, "", reply.at)
                if config.has_pending_views:
                    configuration.due = self._clock.now() + CONFIG_RETRY
            case Rejection(message=why) | NoResponse(error=why):
                told = ConfigUpdate(ensemble.key, None, why, reply.at, isinstance(reply, NoResponse) and reply.pending)
                configuration.due = self._clock.now() + CONFIG_RETRY
        now.configured[ensemble.key] = told

    async def _note_limits(self, now: _Round, ensemble: Ensemble, pods: Sequence[Pod], limits: LimitLookup) -> None:
        """Look up the limits of the members that are up, and add a low one to the reports that were already sent."""
        members = [(pod, now.members[pod.uid]) for pod in pods if pod.uid in now.members]
        up = [pod for pod, asked in members if asked.mode.is_serving or (asked.report is None and not asked.absent)]
        await limits.look_up(ensemble, up, _LIMIT_WAIT)
        for pod, asked in members:
            if asked.report is not None and (report := limits.annotate(asked.report)) is not asked.report:
                asked.report = now.reports.setdefault(ensemble.key, {})[pod.uid] = report

    def _collect(self, now: _Round) -> Batch:
        seen = self._clock.now()
        deltas: list[Delta] = [PollResult(key, tuple(told.values()), seen) for key, told in now.reports.items()]
        deltas.extend(now.configured.values())
        now.reports, now.configured = {}, {}
        before, now.lost = now.lost, _lost(now)
        if not now.lost:
            if before:  # nothing else would end the staleness of the configuration for a while
                now.configurations = {key: _Configuration() for key in now.configurations}
            return tuple(deltas)
        lost = tuple(SourceFailure(kind, now.lost, seen) for kind in self.kinds)
        if before:  # each answer would make the sources live again, and only another reason is news
            return lost if now.lost != before else ()
        return (*(PollResult(key, told, seen) for key, told in self._unreached(now)), *lost)

    def _unreached(self, now: _Round) -> Iterator[tuple[EnsembleKey, tuple[MemberReport, ...]]]:
        """All members as unknown: when none can be reached, silence is not theirs."""
        for ensemble, pods in self._population():
            asked = (now.members[pod.uid].report for pod in pods if pod.uid in now.members)
            yield (
                ensemble.key,
                tuple(replace(report, mode=ServerMode.UNKNOWN) for report in asked if report is not None),
            )


def _lost(now: _Round) -> str:
    """Why no member at all can be reached; empty when one can, or is still to be asked."""
    if not now.members or any(asked.reached or asked.report is None for asked in now.members.values()):
        return ""
    return next(asked.report.error for asked in now.members.values() if asked.report is not None)
