"""The facts that predict a failed restart or election.

A running ensemble lives on the connections, files and volumes that it got when it started, and looks healthy until a
member restarts. `check`, the review of a maintenance, rollouts and drills all get these facts here, and
`gates.restart_checks` judges them. Reading them can take longer than other evidence stays fresh, so never do it between
reading that evidence and acting on it.
"""

import asyncio
import math
from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.health.model import Health
from zktui.core.inspection.member_storage import find_data_size, find_shortage
from zktui.core.interfaces import (
    Clock,
    DynamicClient,
    FourLetterClient,
    KubeClient,
    LogSource,
    MemberClient,
    PodExecutor,
)
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.declared_voters import ConfigMapVoters
from zktui.core.zookeeper.peer_paths import PathResults
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, MemberStorage, Reports, ServerMode
from zktui.readers.containers.exec_batch import BatchingExecutor
from zktui.readers.health.measure import measure_health
from zktui.safety.model.finding import Finding
from zktui.safety.snapshot.addresses import refresh_probe_scripts, refresh_services
from zktui.safety.snapshot.admission import NO_CHANGE, Admission, AdmissionStatus, TemplateChange, try_admission
from zktui.safety.snapshot.certificates import check_certificates
from zktui.safety.snapshot.cluster_snapshot import (
    ClusterSnapshot,
    ConfigMapKey,
    Dependency,
    Observation,
    ScriptKey,
    ServiceKey,
    gather_by_key,
)
from zktui.safety.snapshot.config_maps import refresh_config_maps
from zktui.safety.snapshot.dependencies import find_failed_mounts, refresh_dependencies
from zktui.safety.snapshot.liveness import check_liveness
from zktui.safety.snapshot.paths import list_due, list_paths, mark_dns_lag, try_paths
from zktui.safety.snapshot.server_files import ServerFiles, read_server_files
from zktui.util.structs import replace

STORAGE_MAX_AGE = 5.0
"""The seconds between two reads of a member's data directories and dependencies while a gate waits."""
PASS_MAX_AGE = 30.0
"""The seconds after its completion for which a maintenance relies on an inspection that found no fault."""
STORAGE_TIMEOUT = 6.0
"""The time limit in seconds for finding and inspecting one member's data directories."""


class RestartFacts(Struct, frozen=True):
    """The facts about one ensemble. `ClusterSnapshot` has the first six fields too, and gates read them again."""

    storage: Mapping[str, MemberStorage] = {}
    paths: PathResults = {}
    dependencies: Mapping[Dependency, Observation[bool]] = {}
    services: Mapping[ServiceKey, Observation[Unstructured]] = {}
    probe_scripts: Mapping[ScriptKey, Observation[str]] = {}
    config_maps: Mapping[ConfigMapKey, Observation[ConfigMapVoters]] = {}
    findings: tuple[Finding, ...] = ()
    """The findings about certificates and probes, from `check_containers`."""
    failed_mounts: frozenset[Dependency] = frozenset()
    server_files: ServerFiles = {}
    admissions: Mapping[EnsembleKey, Admission] = {}
    """Whether the API server would admit a new pod of each StatefulSet."""
    health: Mapping[EnsembleKey, Health] = {}
    """The ensemble's health, if it was measured."""

    @classmethod
    def from_snapshot(cls, snapshot: ClusterSnapshot) -> RestartFacts:
        return cls(
            snapshot.storage,
            snapshot.paths,
            snapshot.dependencies,
            snapshot.services,
            snapshot.probe_scripts,
            snapshot.config_maps,
        )

    def add_to(self, snapshot: ClusterSnapshot) -> ClusterSnapshot:
        comparisons = {key: health.data for key, health in self.health.items() if health.data is not None}
        return replace(
            snapshot,
            comparisons={**snapshot.comparisons, **comparisons},
            storage={**snapshot.storage, **self.storage},
            paths={**snapshot.paths, **self.paths},
            dependencies={**snapshot.dependencies, **self.dependencies},
            services={**snapshot.services, **self.services},
            probe_scripts={**snapshot.probe_scripts, **self.probe_scripts},
            config_maps={**snapshot.config_maps, **self.config_maps},
        )


class InspectionClients(Struct, frozen=True):
    """The clients through which the facts are read."""

    cluster: KubeClient
    members: MemberClient
    clock: Clock
    executor: PodExecutor | None
    logs: LogSource | None
    objects: DynamicClient | None
    read_only: bool = False
    """Whether changes are disabled, which rules out dry runs too."""


async def read_restart_facts(
    clients: InspectionClients,
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    acknowledged: Collection[str] = (),
    known: RestartFacts | None = None,
    *,
    moving_nodes: Collection[str] | None = None,
    change: TemplateChange | None = NO_CHANGE,
) -> RestartFacts:
    """Read the facts of the ensemble's pods, except those that the snapshot has or that are `known`. Never raises.

    See `SnapshotScope` for `moving_nodes`. `change` leads to the new pods' template, and is None if the pods stay.
    """
    max_age = STORAGE_MAX_AGE
    if known is not None:
        snapshot = known.add_to(snapshot)
        max_age = math.inf

    health = known.health.get(ensemble.key) if known is not None else None
    if health is None:
        view = snapshot.build_facts(ensemble).view
        health = await measure_health(clients.members, clients.cluster, clients.clock, view)

    due_paths = list_due(snapshot, list_paths(snapshot, ensemble), clients.clock.now())

    async def test_paths() -> PathResults:
        tried = await try_paths(
            clients.members, clients.clock, snapshot, ensemble, due_paths, moving_nodes=moving_nodes
        )
        tested = replace(snapshot, paths={**snapshot.paths, **tried})
        return await mark_dns_lag(clients.members, tested, ensemble, moving_nodes=moving_nodes)

    async def inspect_containers() -> RestartFacts:
        return known or await read_container_facts(clients, snapshot, ensemble, acknowledged)

    async def read_admissions() -> Mapping[EnsembleKey, Admission]:
        if known is not None and known.admissions:
            return known.admissions
        return await _read_admissions(clients, snapshot, ensemble, change) if change is not None else {}

    storage, paths, dependencies, addresses, containers, admissions = await asyncio.gather(
        refresh_storage(clients.members, clients.clock, snapshot, (ensemble,), max_age),
        test_paths(),
        refresh_dependencies(clients.cluster, clients.clock, snapshot, (ensemble,), max_age),
        refresh_addresses(clients.cluster, clients.members, clients.clock, snapshot, (ensemble,), max_age),
        inspect_containers(),
        read_admissions(),
    )
    failed_mounts = await find_failed_mounts(clients.objects, replace(snapshot, dependencies=dependencies), ensemble)
    return RestartFacts(
        storage=storage,
        paths=paths,
        dependencies=dependencies,
        services=addresses.services,
        probe_scripts=addresses.probe_scripts,
        config_maps=addresses.config_maps,
        findings=containers.findings,
        failed_mounts=failed_mounts,
        server_files=containers.server_files,
        admissions=admissions,
        health={ensemble.key: health},
    )


async def refresh_addresses(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    snapshot: ClusterSnapshot,
    ensembles: Sequence[Ensemble],
    max_age: float,
    *,
    script_retry_age: float = math.inf,
) -> RestartFacts:
    """Return what decides whether a restarted member finds its peers.

    Those are the Services and ConfigMaps, at most `max_age` seconds old, and the probe scripts that are relevant.
    """
    services, config_maps = await asyncio.gather(
        refresh_services(cluster, clock, snapshot, ensembles, max_age),
        refresh_config_maps(cluster, clock, snapshot, ensembles, max_age),
    )
    snapshot = replace(snapshot, services=services)

    scripts: dict[ScriptKey, Observation[str]] = {}
    for ensemble in ensembles:
        pods = list_inspectable(snapshot.reports, snapshot.get_member_pods(ensemble))
        scripts |= await refresh_probe_scripts(members, clock, snapshot, ensemble, pods, script_retry_age)
    return RestartFacts(services=services, probe_scripts=scripts, config_maps=config_maps)


async def _read_admissions(
    clients: InspectionClients, snapshot: ClusterSnapshot, ensemble: Ensemble, change: TemplateChange
) -> dict[EnsembleKey, Admission]:
    """Test one pod of each StatefulSet. Other owners give a replacement another name, or have no template."""
    objects = clients.objects
    if objects is None:
        return {}

    async def test(pods: list[Pod]) -> Admission:
        if clients.read_only:
            return Admission(AdmissionStatus.NOT_ALLOWED, "changes are disabled")
        names = [pod.name for pod in pods]
        return await try_admission(clients.cluster, objects, ensemble.get_owner_group(pods[0]), names, change)

    pods_by_group: dict[EnsembleKey, list[Pod]] = {}
    for pod in snapshot.get_member_pods(ensemble):
        group = ensemble.get_owner_group(pod)
        if group.is_statefulset and not pod.is_terminating:
            pods_by_group.setdefault(group.key, []).append(pod)
    return await gather_by_key({key: test(pods) for key, pods in pods_by_group.items()})


async def read_container_facts(
    clients: InspectionClients, snapshot: ClusterSnapshot, ensemble: Ensemble, acknowledged: Collection[str]
) -> RestartFacts:
    """Return only the `findings` and the `server_files`, which no gate reads again."""
    executor = BatchingExecutor(clients.executor) if clients.executor is not None else None
    pods = snapshot.get_member_pods(ensemble)
    timestamp = clients.clock.timestamp()
    findings, server_files = await asyncio.gather(
        check_containers(
            executor, clients.logs, ensemble, pods, snapshot.reports, timestamp, acknowledged, clients.members
        ),
        read_server_files(executor, ensemble, list_inspectable(snapshot.reports, pods)),
    )
    return RestartFacts(findings=findings, server_files=server_files)


async def check_containers(
    executor: PodExecutor | None,
    logs: LogSource | None,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    reports: Reports,
    timestamp: float,
    acknowledged: Collection[str] = (),
    four_letter: FourLetterClient | None = None,
) -> tuple[Finding, ...]:
    """Return the findings about certificates and probes, which are not read again while members move."""
    probes = check_liveness(executor, ensemble, list_inspectable(reports, pods), four_letter)
    if executor is None:
        return tuple(await probes)
    certificates = check_certificates(executor, logs, ensemble, pods, timestamp, acknowledged)
    certificate_findings, probe_findings = await asyncio.gather(certificates, probes)
    return (*certificate_findings, *probe_findings)


async def read_data_size(
    members: MemberClient, ensemble: Ensemble, pods: Sequence[Pod], reports: Reports
) -> int | None:
    """Ask one member for the size of the tree, unless a report has it. By default, only the AdminServer answers."""
    own = {pod.uid: reports[pod.uid] for pod in pods if pod.uid in reports and not pod.is_terminating}
    serving = next((pod for pod in pods if pod.uid in own and own[pod.uid].has_serving_role), None)
    if serving is None or find_data_size(own.values()) is not None:
        return None
    return (await members.read_metrics(ensemble, serving)).data_bytes


async def refresh_storage(
    members: MemberClient, clock: Clock, snapshot: ClusterSnapshot, ensembles: Iterable[Ensemble], max_age: float
) -> dict[str, MemberStorage]:
    """Return the inspections of the snapshot's members, and repeat them once one is `max_age` seconds old.

    One that found a fault is repeated after `STORAGE_MAX_AGE`. With an infinite `max_age`, none is repeated.
    """
    inspections = await asyncio.gather(
        *(_refresh_storage(members, clock, snapshot, ensemble, max_age) for ensemble in ensembles)
    )
    return {uid: storage for by_uid in inspections for uid, storage in by_uid.items()}


async def _refresh_storage(
    members: MemberClient, clock: Clock, snapshot: ClusterSnapshot, ensemble: Ensemble, max_age: float
) -> dict[str, MemberStorage]:
    pods = snapshot.get_member_pods(ensemble)
    known = {pod.uid: snapshot.storage[pod.uid] for pod in pods if pod.uid in snapshot.storage}
    # All are repeated together, so that they do not expire one after another.
    has_expired = has_expired_storage(snapshot, ensemble, clock.now(), max_age)
    has_new_member = any(pod.uid not in known and can_inspect(snapshot.reports, pod) for pod in pods)
    known_size = find_data_size((member.report for member in snapshot.list_members(ensemble)), known.values())

    def is_current(storage: MemberStorage) -> bool:
        if storage.denied or math.isinf(max_age):
            return True
        has_fault = bool(storage.unwritable) or find_shortage(storage, known_size) is not None
        is_retry_due = has_fault and clock.now() - storage.at >= STORAGE_MAX_AGE
        return not (has_expired or has_new_member or is_retry_due)

    kept = {uid: storage for uid, storage in known.items() if is_current(storage)}
    due = [pod for pod in pods if pod.uid not in kept and can_inspect(snapshot.reports, pod)]

    inspections, size = await asyncio.gather(
        gather_by_key({pod.uid: _inspect(members, clock, ensemble, pod, known.get(pod.uid)) for pod in due}),
        read_data_size(members, ensemble, pods if due else (), snapshot.reports),
    )
    if size is None:  # One failed request must not make a shortage disappear.
        size = find_data_size((), known.values())
    return kept | {uid: replace(storage, data_bytes=size) for uid, storage in inspections.items()}


def has_expired_storage(snapshot: ClusterSnapshot, ensemble: Ensemble, now: float, max_age: float) -> bool:
    inspections = (snapshot.storage.get(pod.uid) for pod in snapshot.get_member_pods(ensemble))
    return any(storage is not None and not storage.denied and now - storage.at >= max_age for storage in inspections)


def can_inspect(reports: Reports, pod: Pod) -> bool:
    """Return whether an exec is likely to return. One into a pod on a dead node only times out."""
    report = reports.get(pod.uid)
    is_silent = report is not None and report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    return pod.phase == "Running" and not pod.is_terminating and not is_silent


def list_inspectable(reports: Reports, pods: Iterable[Pod]) -> list[Pod]:
    return [pod for pod in pods if can_inspect(reports, pod)]


async def _inspect(
    members: MemberClient, clock: Clock, ensemble: Ensemble, pod: Pod, earlier: MemberStorage | None
) -> MemberStorage:
    """Inspect one member. A result is `unanswered` only after two such attempts in a row.

    It takes two failed inspections to forget a shortage.
    """
    storage = await _inspect_once(members, clock, ensemble, pod)
    was_unanswered = earlier is not None and earlier.unanswered
    if storage.unanswered and not was_unanswered:
        storage = await _inspect_once(members, clock, ensemble, pod)

    if storage.disks or earlier is None or earlier.error:
        return storage
    return replace(earlier, at=storage.at, error=storage.error, denied=storage.denied, unanswered=storage.unanswered)


async def _inspect_once(members: MemberClient, clock: Clock, ensemble: Ensemble, pod: Pod) -> MemberStorage:
    try:
        async with asyncio.timeout(STORAGE_TIMEOUT):
            return replace(await members.read_storage(ensemble, pod), at=clock.now())
    except TimeoutError:
        return MemberStorage(clock.now(), error=f"no response in {STORAGE_TIMEOUT:g}s", unanswered=True)
