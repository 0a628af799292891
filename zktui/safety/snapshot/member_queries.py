"""The queries that are sent to ZooKeeper servers for a snapshot."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

from zktui.core.interfaces import Clock, MemberClient, Success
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
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, gather_by_key, observe
from zktui.safety.snapshot.scope import SnapshotScope

POLL_TIMEOUT = 1.2
"""The seconds to wait for a member's reply. With the pod list, this fits in the 2 s that evidence lasts."""
TERMINATING_TIMEOUT = 0.5
"""The seconds to wait for a terminating pod. It may serve until it exits, but must not delay the snapshot."""
NOT_READY_TIMEOUT = 1.5
"""The seconds to wait for a member that is not Ready, including fallbacks. After that it counts as not serving."""
SYNC_TIMEOUT = 1.5
INTERIM_POLL_INTERVAL = 2.0


def has_responded(report: MemberReport) -> bool:
    return report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)


async def poll_members(
    members: MemberClient,
    scope: SnapshotScope,
    snapshot: ClusterSnapshot,
    started: Mapping[str, asyncio.Task[MemberReport]],
    unresponsive: Reports,
) -> dict[str, MemberReport]:
    """Poll all members. Those whose zxid must be compared with the leader's wait for the presumed leaders."""
    reports: dict[str, MemberReport] = {}
    running: dict[str, tuple[Ensemble, Pod]] = {}
    for ensemble in scope.ensembles:
        for pod in snapshot.get_member_pods(ensemble):
            if pod.phase != "Running":
                # There is no process to query, so this report is current.
                error = f"the pod is {pod.status}"
                reports[pod.uid] = MemberReport(pod.key, snapshot.at, ServerMode.UNREACHABLE, error=error)
            elif pod.uid in unresponsive:
                reports[pod.uid] = unresponsive[pod.uid]
            else:
                running[pod.uid] = ensemble, pod

    async with asyncio.TaskGroup() as group:

        def start(uid: str) -> asyncio.Task[MemberReport]:
            return started.get(uid) or group.create_task(_poll_listed(members, scope, snapshot, *running[uid]))

        polled_first = scope.leaders | scope.caught_up
        polls = {uid: start(uid) for uid, (_, pod) in running.items() if pod.is_terminating or uid in polled_first}
        await asyncio.gather(*(poll for uid, poll in polls.items() if uid in scope.leaders))
        polls.update({uid: start(uid) for uid in running if uid not in polls})
        reports.update(await gather_by_key(polls))
    return reports


async def poll_during[T](
    work: Awaitable[T],
    members: MemberClient,
    clock: Clock,
    scope: SnapshotScope,
    snapshot: ClusterSnapshot,
    on_reports: Callable[[Reports], None],
) -> T:
    """Poll the members until the work is done, so that a slow exec leaves no gap in their stabilization periods."""
    poll_scope = SnapshotScope(scope.ensembles)

    async def keep_polling() -> None:
        while True:
            await clock.sleep(INTERIM_POLL_INTERVAL)
            on_reports(await poll_members(members, poll_scope, snapshot, started={}, unresponsive={}))

    async with asyncio.TaskGroup() as group:
        polling = group.create_task(keep_polling())
        result = await work
        polling.cancel()
    return result


async def _poll_listed(
    members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod
) -> MemberReport:
    """Poll a pod that was just listed. First contact with a hung server takes seconds, so that is cut short."""
    is_suspect = not pod.ready and any(other.ready for other in snapshot.get_member_pods(ensemble))
    try:
        async with asyncio.timeout(NOT_READY_TIMEOUT if is_suspect else None):
            return await poll_member(members, scope, ensemble, pod)
    except TimeoutError:
        error = f"not Ready, and no response in {NOT_READY_TIMEOUT:g}s"
        return MemberReport(pod.key, snapshot.at, ServerMode.UNKNOWN, error=error, duration=NOT_READY_TIMEOUT)


async def poll_member(members: MemberClient, scope: SnapshotScope, ensemble: Ensemble, pod: Pod) -> MemberReport:
    """Poll one member.

    Gates need details from all remaining members: their voter views, and the leader's synced followers.
    """
    detail = scope.sessions or scope.count_znodes or (scope.for_gates and not pod.is_terminating)
    timeout = TERMINATING_TIMEOUT if pod.is_terminating else POLL_TIMEOUT
    return await members.poll(ensemble, pod, timeout, detail=detail)


async def sync_members(
    members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot, unresponsive: Reports
) -> frozenset[str]:
    """Try a sync and a read through the pods in `scope.sync_uids`, and return the UIDs for which they succeeded."""
    uids = scope.sync_uids - unresponsive.keys()
    targets: list[tuple[Ensemble, Pod]] = []
    for ensemble in scope.ensembles:
        targets += [(ensemble, pod) for pod in snapshot.get_member_pods(ensemble) if pod.uid in uids]

    checks = (members.check_synced_read(ensemble, pod, SYNC_TIMEOUT) for ensemble, pod in targets)
    replies = await asyncio.gather(*checks)
    return frozenset(
        pod.uid for (_, pod), reply in zip(targets, replies, strict=True) if isinstance(reply, Success) and reply.value
    )


async def read_sessions(
    members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot
) -> dict[str, MemberSessions]:
    if not scope.sessions:
        return {}

    reads: dict[str, Awaitable[MemberSessions]] = {}
    for ensemble in scope.ensembles:
        for pod in snapshot.get_member_pods(ensemble):
            if has_responded(snapshot.reports[pod.uid]):
                reads[pod.uid] = members.read_sessions(ensemble, pod, POLL_TIMEOUT)
    return await gather_by_key(reads)


async def read_data_dirs(members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot) -> dict[str, DataDirs]:
    """Look up the data directories of the members on the scope's nodes, or of all members if it names no node."""
    if not scope.for_gates:
        return {}

    lookups: dict[str, Awaitable[DataDirs]] = {}
    for ensemble in scope.ensembles:
        pods = snapshot.get_member_pods(ensemble)
        serving = [pod for pod in pods if snapshot.reports[pod.uid].mode.is_serving and not pod.is_terminating]
        for pod in pods:
            if scope.nodes and pod.node not in scope.nodes:
                continue
            source = _choose_data_dirs_source(pod, serving)
            if source is not None:
                lookups[pod.uid] = members.read_data_dirs(ensemble, source)
    return await gather_by_key(lookups)


def _choose_data_dirs_source(pod: Pod, serving: list[Pod]) -> Pod | None:
    """Return the pod to ask. A member that is down cannot answer, but a pod from its template uses the same paths."""
    if pod in serving:
        return pod
    if pod.owner is None:
        return None
    return next((other for other in serving if other.owner == pod.owner and other.revision == pod.revision), None)


async def read_configs(
    members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot, unresponsive: Reports
) -> dict[EnsembleKey, Observation[EnsembleConfig]]:
    if not scope.for_gates or not scope.configs:
        return {}
    ensembles = (ensemble for ensemble in scope.ensembles if ensemble.key not in scope.without_config)
    return await gather_by_key(
        {ensemble.key: read_config(members, scope, snapshot, ensemble, unresponsive) for ensemble in ensembles}
    )


async def read_config(
    members: MemberClient, scope: SnapshotScope, snapshot: ClusterSnapshot, ensemble: Ensemble, unresponsive: Reports
) -> Observation[EnsembleConfig]:
    subject = f"the configuration of {ensemble.name}"
    running = [pod for pod in snapshot.get_member_pods(ensemble) if pod.phase == "Running" and not pod.is_terminating]
    responsive = [pod for pod in running if pod.uid not in unresponsive]
    if running and not responsive:
        return Observation(
            snapshot.at, value=None, reason=f"Cannot read {subject}: {unresponsive[running[0].uid].error}"
        )
    # Try the last known leader first, then the Ready pods. The first reply is used.
    responsive.sort(key=lambda pod: (pod.uid not in scope.leaders, not pod.ready))
    return await observe(members.read_config(ensemble, responsive), subject)
