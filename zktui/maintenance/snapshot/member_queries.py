"""The questions that a survey puts to ZooKeeper servers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Mapping

from zktui.core.interfaces import MemberClient, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberReport,
    MemberSessions,
    Reports,
    ServerMode,
)
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Reading, await_reading, gather_by_key
from zktui.maintenance.snapshot.scope import Scope

POLL_TIMEOUT = 1.2
"""Seconds for a member's answer: with the pods' reading before it, still within the 2 s for which evidence holds."""
LEAVING_TIMEOUT = 0.5
"""Seconds for that of a terminating pod: it may serve to its last second, and what dies lets nobody wait."""
NOT_READY_TIMEOUT = 1.5
"""Seconds for a member that is not Ready, including fallbacks. After that it counts as not serving."""
SYNC_TIMEOUT = 1.5


def has_responded(report: MemberReport) -> bool:
    return report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)


async def poll_members(
    members: MemberClient,
    scope: Scope,
    facts: Facts,
    started: Mapping[str, asyncio.Task[MemberReport]],
    unresponsive: Reports,
) -> dict[str, MemberReport]:
    """Poll all members. Those whose zxid must be compared with the leader's wait for the presumed leaders."""
    reports: dict[str, MemberReport] = {}
    running: dict[str, tuple[Ensemble, Pod]] = {}
    for ensemble in scope.ensembles:
        for pod in facts.members_pods(ensemble):
            if pod.phase != "Running":
                # There is no process to ask, and that is known as of now.
                reports[pod.uid] = MemberReport(
                    pod.key, facts.at, ServerMode.UNREACHABLE, error=f"the pod is {pod.status}"
                )
            elif pod.uid in unresponsive:
                reports[pod.uid] = unresponsive[pod.uid]
            else:
                running[pod.uid] = ensemble, pod
    async with asyncio.TaskGroup() as group:

        def start(uid: str) -> asyncio.Task[MemberReport]:
            return started.get(uid) or group.create_task(_poll_listed(members, scope, facts, *running[uid]))

        first = scope.leaders | scope.proven
        polls = {uid: start(uid) for uid, (_, pod) in running.items() if pod.is_terminating or uid in first}
        await asyncio.gather(*(poll for uid, poll in polls.items() if uid in scope.leaders))
        polls.update({uid: start(uid) for uid in running if uid not in polls})
        reports.update(await gather_by_key(polls))
    return reports


async def _poll_listed(members: MemberClient, scope: Scope, facts: Facts, ensemble: Ensemble, pod: Pod) -> MemberReport:
    """Poll a pod that was just listed. First contact with a hung server takes seconds, so that is cut short."""
    is_suspect = not pod.ready and any(other.ready for other in facts.members_pods(ensemble))
    try:
        async with asyncio.timeout(NOT_READY_TIMEOUT if is_suspect else None):
            return await poll_member(members, scope, ensemble, pod)
    except TimeoutError:
        error = f"not Ready, and no answer in {NOT_READY_TIMEOUT:g} s"
        return MemberReport(pod.key, facts.at, ServerMode.UNKNOWN, error=error, duration=NOT_READY_TIMEOUT)


async def poll_member(members: MemberClient, scope: Scope, ensemble: Ensemble, pod: Pod) -> MemberReport:
    """Gates want the details of all who stay: which voters each counts, and whom the leader has synced."""
    detail = scope.sessions or scope.count_znodes or (scope.decide and not pod.is_terminating)
    return await members.poll(ensemble, pod, LEAVING_TIMEOUT if pod.is_terminating else POLL_TIMEOUT, detail=detail)


async def sync_members(members: MemberClient, scope: Scope, facts: Facts, unresponsive: Reports) -> frozenset[str]:
    uids = scope.sync - unresponsive.keys()
    wanted = [(e, p) for e in scope.ensembles for p in facts.members_pods(e) if p.uid in uids]
    replies = await asyncio.gather(*(members.check_synced_read(e, p, SYNC_TIMEOUT) for e, p in wanted))
    return frozenset(
        pod.uid for (_, pod), reply in zip(wanted, replies, strict=True) if isinstance(reply, Success) and reply.value
    )


async def read_sessions(members: MemberClient, scope: Scope, facts: Facts) -> dict[str, MemberSessions]:
    if not scope.sessions:
        return {}
    there = [(e, p) for e in scope.ensembles for p in facts.members_pods(e) if has_responded(facts.reports[p.uid])]
    return await gather_by_key({pod.uid: members.read_sessions(ensemble, pod, POLL_TIMEOUT) for ensemble, pod in there})


async def read_data_dirs(members: MemberClient, scope: Scope, facts: Facts) -> dict[str, DataDirs]:
    """Look up the data directories of the members on the scope's nodes, or of all members if it names no node."""
    lookups: dict[str, Awaitable[DataDirs]] = {}
    for ensemble in scope.ensembles if scope.decide else ():
        pods = facts.members_pods(ensemble)
        serving = [pod for pod in pods if facts.reports[pod.uid].mode.is_serving and not pod.is_terminating]
        for pod in (pod for pod in pods if not scope.nodes or pod.node in scope.nodes):
            # A member that is down cannot be asked, but a pod from the same template uses the same paths.
            twins = (other for other in serving if (other.owner, other.revision) == (pod.owner, pod.revision))
            source = pod if pod in serving else next(twins, None) if pod.owner is not None else None
            if source is not None:
                lookups[pod.uid] = members.read_data_dirs(ensemble, source)
    return await gather_by_key(lookups)


async def read_configs(
    members: MemberClient, scope: Scope, facts: Facts, unresponsive: Reports
) -> dict[EnsembleKey, Reading[EnsembleConfig]]:
    if not scope.decide or not scope.counts:
        return {}
    return await gather_by_key({e.key: read_config(members, scope, facts, e, unresponsive) for e in scope.ensembles})


async def read_config(
    members: MemberClient, scope: Scope, facts: Facts, ensemble: Ensemble, unresponsive: Reports
) -> Reading[EnsembleConfig]:
    what = f"configuration of {ensemble.name}"
    running = [p for p in facts.members_pods(ensemble) if p.phase == "Running" and not p.is_terminating]
    responsive = [pod for pod in running if pod.uid not in unresponsive]
    if running and not responsive:
        return Reading(facts.at, None, f"{what} can't be read: {unresponsive[running[0].uid].error}")
    # The one that led last, then the ready ones: the first that answers decides.
    responsive.sort(key=lambda pod: (pod.uid not in scope.leaders, not pod.ready))
    return await await_reading(members.read_config(ensemble, responsive), what)
