"""The facts inside the members' containers that predict a failed restart or election.

An ensemble with a full disk or an expired quorum certificate looks healthy until a member restarts. `check`, the review
of a maintenance, rollouts and drills all get these facts here, and `gates.restart_checks` judges them. Reading them can
take longer than other evidence stays fresh, so never do it between reading that evidence and acting on it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.interfaces import Clock, LogSource, MemberClient, PodExecutor
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberStorage, ServerMode
from zktui.maintenance.model.plan import Finding
from zktui.maintenance.snapshot.certificates import check_certificates
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, gather_by_key

STORAGE_MAX_AGE = 5.0
"""The seconds between two inspections of a member's data directories while a gate waits."""
STORAGE_TIMEOUT = 6.0
"""The time limit in seconds for finding and inspecting one member's data directories."""


class RestartFacts(Struct, frozen=True):
    """The facts about one ensemble."""

    storage: Mapping[str, MemberStorage] = {}
    """By pod UID."""
    certificates: tuple[Finding, ...] = ()


class InspectionClients(Struct, frozen=True):
    """The clients through which the facts are read."""

    members: MemberClient
    clock: Clock
    executor: PodExecutor | None
    logs: LogSource | None


async def read_restart_facts(
    clients: InspectionClients, snapshot: ClusterSnapshot, ensemble: Ensemble, acknowledged: Collection[str] = ()
) -> RestartFacts:
    """Read the facts of the ensemble's pods in the snapshot, except those that it already has. Never raises."""
    storage = refresh_storage(clients.members, clients.clock, snapshot, (ensemble,), STORAGE_MAX_AGE)
    if clients.executor is None:
        return RestartFacts(await storage)
    pods, timestamp = snapshot.get_member_pods(ensemble), clients.clock.timestamp()
    certificates = check_certificates(clients.executor, clients.logs, ensemble, pods, timestamp, acknowledged)
    return RestartFacts(*await asyncio.gather(storage, certificates))


async def refresh_storage(
    members: MemberClient, clock: Clock, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], max_age: float
) -> dict[str, MemberStorage]:
    """Return the inspections of the snapshot's members, and repeat those that are at least `max_age` seconds old."""
    pods = [(ensemble, pod) for ensemble in ensembles for pod in snapshot.get_member_pods(ensemble)]
    known = {pod.uid: snapshot.storage[pod.uid] for _, pod in pods if pod.uid in snapshot.storage}
    current = {uid for uid, storage in known.items() if storage.denied or clock.now() - storage.at < max_age}
    due = {
        pod.uid: _inspect(members, clock, ensemble, pod, known.get(pod.uid))
        for ensemble, pod in pods
        if pod.uid not in current and _can_inspect(snapshot, pod)
    }
    kept = {pod.uid: known[pod.uid] for _, pod in pods if pod.uid in current}
    return kept | await gather_by_key(due)


def _can_inspect(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether an exec is likely to return. One into a pod on a dead node only times out."""
    report = snapshot.reports.get(pod.uid)
    is_silent = report is not None and report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    return pod.phase == "Running" and not pod.is_terminating and not is_silent


async def _inspect(
    members: MemberClient, clock: Clock, ensemble: Ensemble, pod: Pod, earlier: MemberStorage | None
) -> MemberStorage:
    """Inspect one member. It takes two failures in a row to forget a shortage, so that one timeout opens no gate."""
    try:
        async with asyncio.timeout(STORAGE_TIMEOUT):
            storage = await members.read_storage(ensemble, pod)
    except TimeoutError:
        storage = MemberStorage(clock.now(), error=f"no response in {STORAGE_TIMEOUT:g}s")
    if storage.disks or earlier is None or earlier.error:
        return storage
    return replace(earlier, at=storage.at, error=storage.error)
