"""Questions to an ensemble whose pods several owners make: each server is asked as its own crew is."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from zktui.core.discovery.membership import OwnerGroup, merge_configs
from zktui.core.interfaces import FourLetterClient, MemberClient, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.leader_inference import infer_leader
from zktui.core.zookeeper.types import DataDirs, Ensemble, EnsembleConfig, EnsembleKey, MemberReport, MemberSessions


class Servers(MemberClient, FourLetterClient, Protocol):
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
        report = await self._members.poll(ensemble.get_owner_group(pod), pod, timeout, detail=detail)
        known = self._known.setdefault(ensemble.key, _Known())
        known.reports[pod.uid] = report
        return infer_leader(known.pods, known.reports, known.config)[pod.uid]

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        return await self._members.check_synced_read(ensemble.get_owner_group(pod), pod, timeout)

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        return await self._members.read_sessions(ensemble.get_owner_group(pod), pod, timeout)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return await self._members.read_data_dirs(ensemble.get_owner_group(pod), pod)

    async def read_client_addresses(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Mapping[str, str]:
        return await self._members.read_client_addresses(ensemble.get_owner_group(pod), pod, timeout)

    async def send_command(self, ensemble: Ensemble, pod: Pod, send_command: str, timeout: float = 4.0) -> Reply[str]:
        return await self._members.send_command(ensemble.get_owner_group(pod), pod, send_command, timeout)

    async def config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """What all crews tell together. Not an answer only where none of them tells."""
        asked = [(crew, tuple(pod for pod in pods if crew.owns(pod))) for crew in ensemble.parts]
        asked = [(crew, mine) for crew, mine in asked if mine] or [(ensemble.parts[0], ())]
        replies = await asyncio.gather(*(self._members.config(crew, mine) for crew, mine in asked))
        whole = self._together(asked, replies)
        if isinstance(whole, Success):
            before = self._known.get(ensemble.key, _Known()).reports
            there = {pod.uid: before[pod.uid] for pod in pods if pod.uid in before}
            self._known[ensemble.key] = _Known(tuple(pods), whole.value, there)
        return whole

    def _together(
        self, asked: Sequence[tuple[Ensemble, tuple[Pod, ...]]], replies: Sequence[Reply[EnsembleConfig]]
    ) -> Reply[EnsembleConfig]:
        if len(replies) == 1 or not any(isinstance(reply, Success) for reply in replies):
            return replies[0]
        told = [reply.value if isinstance(reply, Success) else None for reply in replies]
        whole = merge_configs([OwnerGroup(*crew, config) for crew, config in zip(asked, told, strict=True)])
        assert whole is not None, "one of them has told"
        return Success(whole, min(reply.at for reply in replies))
