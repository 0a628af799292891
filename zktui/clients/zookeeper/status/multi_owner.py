"""Queries an ensemble with several owner groups, using each server's own group's settings."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from zktui.core.discovery.merge_groups import OwnerGroup, merge_configs
from zktui.core.interfaces import MemberClient, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.leader_inference import infer_leader
from zktui.core.zookeeper.metrics import ClientConnection, ServerMetrics
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberDetail,
    MemberReport,
    MemberSessions,
    MemberStorage,
)
lazy from zktui.core.zookeeper.peer_paths import PathResults, PeerPath
lazy from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply


@dataclass
class _EnsembleState:
    """An ensemble's last configuration and reports.

    Members are polled one at a time, but inferring the leader needs the reports of the others.
    """

    pods: tuple[Pod, ...] = ()
    config: EnsembleConfig | None = None
    reports: dict[str, MemberReport] = field(default_factory=dict[str, MemberReport])


class MultiOwnerClient:
    """A `MemberClient` for whole ensembles, which wraps a client that handles one owner group at a time."""

    def __init__(self, members: MemberClient) -> None:
        self._members = members
        self._states: dict[EnsembleKey, _EnsembleState] = {}

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        report = await self._members.poll(ensemble.get_owner_group(pod), pod, timeout, detail=detail)
        state = self._states.setdefault(ensemble.key, _EnsembleState())
        state.reports[pod.uid] = report
        return infer_leader(state.pods, state.reports, state.config)[pod.uid]

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        return await self._members.check_synced_read(ensemble.get_owner_group(pod), pod, timeout)

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        return await self._members.read_sessions(ensemble.get_owner_group(pod), pod, timeout)

    async def read_metrics(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberDetail:
        return await self._members.read_metrics(ensemble.get_owner_group(pod), pod, timeout)

    def set_admin_port(self, ensemble: Ensemble, pod: Pod, port: int | None) -> bool:
        return self._members.set_admin_port(ensemble.get_owner_group(pod), pod, port)

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        return await self._members.read_data_dirs(ensemble.get_owner_group(pod), pod)

    async def read_storage(self, ensemble: Ensemble, pod: Pod) -> MemberStorage:
        return await self._members.read_storage(ensemble.get_owner_group(pod), pod)

    async def search_script(self, ensemble: Ensemble, pod: Pod, path: str) -> Reply[str]:
        return await self._members.search_script(ensemble.get_owner_group(pod), pod, path)

    async def try_paths(self, ensemble: Ensemble, pod: Pod, paths: Sequence[PeerPath]) -> PathResults:
        return await self._members.try_paths(ensemble.get_owner_group(pod), pod, paths)

    async def read_counters(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[ServerMetrics]:
        return await self._members.read_counters(ensemble.get_owner_group(pod), pod, timeout)

    async def read_connections(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0
    ) -> Reply[tuple[ClientConnection, ...]]:
        return await self._members.read_connections(ensemble.get_owner_group(pod), pod, timeout)

    async def read_environment(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[Mapping[str, str]]:
        return await self._members.read_environment(ensemble.get_owner_group(pod), pod, timeout)

    async def read_reply(
        self, ensemble: Ensemble, pod: Pod, word: ReplyWord, timeout: float = 4.0
    ) -> Reply[ServerReply]:
        return await self._members.read_reply(ensemble.get_owner_group(pod), pod, word, timeout)

    async def read_connection_limit(self, ensemble: Ensemble, pod: Pod, timeout: float = 2.0) -> int | None:
        return await self._members.read_connection_limit(ensemble.get_owner_group(pod), pod, timeout)

    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        return await self._members.send_command(ensemble.get_owner_group(pod), pod, command, timeout)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """Return the merged configuration of all owner groups. It fails only if no group reports one."""
        groups = _group_pods(ensemble, pods)
        replies = await asyncio.gather(*(self._members.read_config(group, group_pods) for group, group_pods in groups))
        merged = self._merge_replies(groups, replies)
        if isinstance(merged, Success):
            previous = self._states.get(ensemble.key, _EnsembleState()).reports
            reports = {pod.uid: previous[pod.uid] for pod in pods if pod.uid in previous}
            self._states[ensemble.key] = _EnsembleState(tuple(pods), merged.value, reports)
        return merged

    def _merge_replies(
        self, groups: Sequence[tuple[Ensemble, tuple[Pod, ...]]], replies: Sequence[Reply[EnsembleConfig]]
    ) -> Reply[EnsembleConfig]:
        if len(replies) == 1 or not any(isinstance(reply, Success) for reply in replies):
            return replies[0]

        owner_groups: list[OwnerGroup] = []
        for (group, pods), reply in zip(groups, replies, strict=True):
            config = reply.value if isinstance(reply, Success) else None
            owner_groups.append(OwnerGroup(group, pods, config))
        merged = merge_configs(owner_groups)
        assert merged is not None, "at least one group has a configuration"
        return Success(merged, min(reply.at for reply in replies))


def _group_pods(ensemble: Ensemble, pods: Sequence[Pod]) -> list[tuple[Ensemble, tuple[Pod, ...]]]:
    """Return the owner groups that have pods, with those pods. If none has any, return the first group alone."""
    groups: list[tuple[Ensemble, tuple[Pod, ...]]] = []
    for group in ensemble.parts:
        owned = tuple(pod for pod in pods if group.owns(pod))
        if owned:
            groups.append((group, owned))
    return groups or [(ensemble.parts[0], ())]
