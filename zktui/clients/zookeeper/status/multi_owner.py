"""Questions to an ensemble whose pods several owners make: each server is asked as its own crew is."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from zktui.core.discovery.membership import Crew, united
from zktui.core.interfaces import Answer, Members, Reply, Words
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.leader_inference import with_leader
from zktui.core.zookeeper.types import DataDirs, Ensemble, EnsembleConfig, EnsembleKey, MemberReport, MemberSessions


class Servers(Members, Words, Protocol):
    """What can be asked of servers."""


@dataclass
class _Known:
    """Of an ensemble as its configuration was read last: each member is asked alone, and some tell of another."""

    pods: tuple[Pod, ...] = ()
    config: EnsembleConfig | None = None
    reports: dict[str, MemberReport] = field(default_factory=dict[str, MemberReport])


class CrewMembers:
    """core.ports.Members over another that knows crews alone."""

    def __init__(self, members: Servers) -> None:
        self._members = members
        self._known: dict[EnsembleKey, _Known] = {}

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        report = await self._members.poll(ensemble.crew_of(pod), pod, timeout, detail=detail)
        known = self._known.setdefault(ensemble.key, _Known())
        known.reports[pod.uid] = report
        return with_leader(known.pods, known.reports, known.config)[pod.uid]

    async def synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        return await self._members.synced_read(ensemble.crew_of(pod), pod, timeout)

    async def sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        return await self._members.sessions(ensemble.crew_of(pod), pod, timeout)

    async def data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return await self._members.data_dirs(ensemble.crew_of(pod), pod)

    async def clients(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Mapping[str, str]:
        return await self._members.clients(ensemble.crew_of(pod), pod, timeout)

    async def word(self, ensemble: Ensemble, pod: Pod, word: str, timeout: float = 4.0) -> Reply[str]:
        return await self._members.word(ensemble.crew_of(pod), pod, word, timeout)

    async def config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """What all crews tell together. Not an answer only where none of them tells."""
        asked = [(crew, tuple(pod for pod in pods if crew.owns(pod))) for crew in ensemble.parts]
        asked = [(crew, mine) for crew, mine in asked if mine] or [(ensemble.parts[0], ())]
        replies = await asyncio.gather(*(self._members.config(crew, mine) for crew, mine in asked))
        whole = self._together(asked, replies)
        if isinstance(whole, Answer):
            before = self._known.get(ensemble.key, _Known()).reports
            there = {pod.uid: before[pod.uid] for pod in pods if pod.uid in before}
            self._known[ensemble.key] = _Known(tuple(pods), whole.value, there)
        return whole

    def _together(
        self, asked: Sequence[tuple[Ensemble, tuple[Pod, ...]]], replies: Sequence[Reply[EnsembleConfig]]
    ) -> Reply[EnsembleConfig]:
        if len(replies) == 1 or not any(isinstance(reply, Answer) for reply in replies):
            return replies[0]
        told = [reply.value if isinstance(reply, Answer) else None for reply in replies]
        whole = united([Crew(*crew, config) for crew, config in zip(asked, told, strict=True)])
        assert whole is not None, "one of them has told"
        return Answer(whole, min(reply.at for reply in replies))
