"""The findings about restarting members. Only `--acknowledge` with its own code accepts a STOP among them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.member_storage import NO_EXEC_REASON
from zktui.core.zookeeper.peer_paths import PathStatus
from zktui.core.zookeeper.quorum import QuorumHealth, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member
from zktui.maintenance.gates.data_loss import check_data_dirs_known, check_data_loss
from zktui.maintenance.gates.disk_space import DISK_SPACE_CODE, find_disk_stop, find_disk_warning
from zktui.maintenance.gates.peer_links import PEER_CONNECTIONS_CODE, find_link_stop, find_link_warning
from zktui.maintenance.gates.quorum_rule import is_possibly_serving
from zktui.maintenance.model.errors import UnacknowledgedFindingError
from zktui.maintenance.model.plan import Finding, FindingLevel, Gate, GateName, GateStatus
from zktui.maintenance.model.unknown_servers import DATA_LOSS_CODE
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Dependency
from zktui.maintenance.snapshot.dependencies import Restart, list_dependencies
from zktui.maintenance.snapshot.node_filters import node_affinity_reason, volume_binding_reason
from zktui.maintenance.snapshot.paths import list_paths
from zktui.maintenance.snapshot.restart_facts import RestartFacts
from zktui.maintenance.snapshot.scheduling_state import build_scheduling_state
from zktui.util.structs import replace
from zktui.util.text import group_names, join_names

UNINSPECTED_CODE = "storage-unchecked"
MISSING_DEPENDENCY_CODE = "missing-dependency"
RESTART_CODES = frozenset({DISK_SPACE_CODE, PEER_CONNECTIONS_CODE, MISSING_DEPENDENCY_CODE})
"""The stops of a review that also close the quorum gate if they arise later."""
NEW_ADDRESS_WINDOW = 60.0
"""The seconds after a pod's creation in which DNS caches may not have its address yet."""
DATA_LOSS_COST = "A restart loses data that no other voter has"
_UNKNOWN_COST = "The state of the quorum is unknown, so a restart can cause an outage"


def check_restart_facts(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    facts: RestartFacts,
    pods: Sequence[Pod],
    restart: Restart,
    acknowledged: Collection[str] = (),
) -> tuple[Finding, ...]:
    """Return the findings about restarting these members in this order, and a note on what could not be checked."""
    snapshot = facts.add_to(snapshot)
    stops = list(_iter_stops(snapshot, ensemble, pods, restart))
    codes = {stop.code for stop in stops}
    needed = _list_needed(snapshot, ensemble, _list_up(snapshot, ensemble, pods), restart)
    unmounted = [dependency for dependency in needed if dependency in facts.failed_mounts]
    others = (
        None if DISK_SPACE_CODE in codes else find_disk_warning(snapshot, ensemble),
        None if PEER_CONNECTIONS_CODE in codes else find_link_warning(snapshot, ensemble),
        _describe_missing(FindingLevel.WARN, ensemble, unmounted),
        _describe_unchecked(snapshot, ensemble, needed),
    )
    own_stops = (replace(_to_acknowledge(stop, acknowledged), ensemble=ensemble.key) for stop in stops)
    return (*facts.findings, *own_stops, *filter(None, others))


def find_restart_gate(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart, acknowledged: Collection[str]
) -> Gate | None:
    """Return the closed quorum gate while a stop holds that was not acknowledged.

    It is final, because an override of this gate would also waive the count of the remaining voters.
    """
    stop = next((s for s in _iter_stops(snapshot, ensemble, (pod,), restart) if s.code not in acknowledged), None)
    if stop is None:
        return None
    ages = (snapshot.timestamp - (other.created_at or 0.0) for other in snapshot.get_member_pods(ensemble))
    may_pass = stop.code == PEER_CONNECTIONS_CODE and min(ages) < NEW_ADDRESS_WINDOW
    remedy = f"{stop.remedy}. To accept the risk, start again with --acknowledge {stop.code}"
    status = GateStatus.WAITING if may_pass else GateStatus.BLOCKED
    return Gate(GateName.QUORUM, status, stop.text, snapshot.at, remedy=remedy, final=True)


def _iter_stops(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], restart: Restart
) -> Iterator[Finding]:
    """Yield each kind of stop once. Only the disks hold back a member that is down, whose restart may repair it."""
    up = _list_up(snapshot, ensemble, pods)
    uids = [pod.uid for pod in pods]
    unlinked = (find_link_stop(snapshot, ensemble, pod, uids[: uids.index(pod.uid)]) for pod in up)
    answers = ((d, snapshot.dependencies.get(d)) for d in _list_needed(snapshot, ensemble, up, restart))
    missing = [dependency for dependency, exists in answers if exists is not None and exists.value is False]
    stops = (
        find_disk_stop(snapshot, ensemble),
        next(filter(None, unlinked), None),
        _describe_missing(FindingLevel.STOP, ensemble, missing),
    )
    return filter(None, stops)


def _list_up(snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod]) -> list[Pod]:
    up = {member.pod.uid for member in snapshot.list_members(ensemble) if is_possibly_serving(member)}
    return [pod for pod in pods if pod.uid in up]


def _list_needed(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], restart: Restart
) -> list[Dependency]:
    return list(dict.fromkeys(d for pod in pods for d in list_dependencies(snapshot, ensemble, pod, restart)))


def _describe_missing(level: FindingLevel, ensemble: Ensemble, missing: Sequence[Dependency]) -> Finding | None:
    """A STOP rests on the API server's answer, and a warning only on an Event."""
    if not missing:
        return None
    names = join_names(str(required) for _, required in missing)
    verb, pronoun = ("do", "them") if missing[1:] else ("does", "it")
    text = f"{names} {verb} not exist, so a restarted member cannot start"
    if level is FindingLevel.WARN:
        text = f"a kubelet recently did not find {names} (FailedMount), so a restarted member may not start"
    remedy = f"Restore {pronoun}" if level is FindingLevel.STOP else f"Check for {pronoun}"
    return Finding(level, f"{ensemble.namespace}/{ensemble.name}: {text}", remedy, MISSING_DEPENDENCY_CODE)


def _to_acknowledge(stop: Finding, acknowledged: Collection[str]) -> Finding:
    if stop.code in acknowledged:
        return replace(stop, level=FindingLevel.WARN, needs_acknowledgment=True)
    remedy = f"{stop.remedy}. To accept the risk, use --acknowledge {stop.code}"
    return Finding.to_acknowledge(FindingLevel.STOP, stop.text, remedy, stop.code)


def _describe_unchecked(snapshot: ClusterSnapshot, ensemble: Ensemble, needed: Sequence[Dependency]) -> Finding | None:
    """Return one line on everything that could not be checked."""
    pods = snapshot.get_member_pods(ensemble)
    errors = {p.name: storage.error for p in pods if (storage := snapshot.storage.get(p.uid)) and storage.error}
    results = ((path.source.pod.name, snapshot.paths.get(path)) for path in list_paths(snapshot, ensemble))
    unverified = {name: result.reason for name, result in results if result and result.status is PathStatus.UNVERIFIED}
    reads = {required: read for n, required in needed if (read := snapshot.dependencies.get((n, required)))}
    denied: list[str] = []
    failed: list[str] = []
    if NO_EXEC_REASON in (*errors.values(), *unverified.values()):
        denied.append("disk space, mount points, peer connections, certificates and JAAS files (needs pods/exec)")
    else:
        failed += [f"disk space and mount points: {group_names(errors)}"] if errors else []
        failed += [f"peer connections: {group_names(unverified)}"] if unverified else []
    if kinds := join_names(sorted({f"{required.kind}s" for required, read in reads.items() if read.denied}), ""):
        denied.append(f"that the pods' {kinds} exist (needs get {kinds.lower()})")
    if unread := [str(required) for required, read in reads.items() if read.value is None and not read.denied]:
        failed.append(f"{join_names(unread)} (the request failed)")
    subject = f" for {ensemble.namespace}/{ensemble.name}" if failed else ""  # Equal notes are shown once.
    text = f"Not checked{subject}: {'; '.join((*denied, *failed))}"
    return Finding(FindingLevel.INFO, text, code=UNINSPECTED_CODE) if denied or failed else None


def check_restarts(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Iterable[Pod], *, replaces_pod: bool = True
) -> tuple[Finding, ...]:
    """Return the data-loss stops and warnings for restarting these members one at a time."""
    findings: list[Finding | None] = []
    for pod in pods:
        leaves_node = not _is_pinned(snapshot, pod)
        stop = check_data_loss(snapshot, ensemble, pod, (), replaces_pod=replaces_pod, leaves_node=leaves_node)
        findings.append(stop or check_data_dirs_known(snapshot, ensemble, pod))
    return tuple(finding for finding in findings if finding is not None)


def _is_pinned(snapshot: ClusterSnapshot, pod: Pod) -> bool:
    """Return whether the pod's node selector, node affinity and volumes allow only its current node."""
    scheduling = build_scheduling_state(snapshot)
    allowed = [
        name
        for name, node in scheduling.nodes.items()
        if not (node_affinity_reason(pod, node) or volume_binding_reason(pod, node, scheduling))
    ]
    return allowed == [pod.node]


def describe_restart_cost(members: Sequence[Member], config: EnsembleConfig | None, findings: Iterable[Finding]) -> str:
    """Return what it costs now to restart the members without checks, or "" if zktui knows of no cost.

    `findings` are those of a review of this ensemble. The reports count as fresh, because nothing is stopped on them.
    """
    stops = [finding.code for finding in findings if finding.needs_acknowledgment]
    if any(code.startswith(DATA_LOSS_CODE) for code in stops):
        return DATA_LOSS_COST
    if not members:
        return ""
    quorum = evaluate_quorum(members, config, min(member.report.at for member in members))
    if quorum.health is not QuorumHealth.QUORUM:
        is_lost = quorum.health is QuorumHealth.NO_QUORUM
        return "There is no quorum, and a restart prolongs the outage" if is_lost else _UNKNOWN_COST
    if not quorum.failure_tolerance:
        if quorum.serving < quorum.voters:
            return f"Only {quorum.serving}/{quorum.voters} voters are known to be up, so a restart can lose quorum"
        return "The ensemble tolerates no failure, so a restart causes an outage"
    return f"A restarted member may not rejoin ({stops[0]}), so restarts can lose quorum" if stops else ""


def require_acknowledged(findings: Iterable[Finding], acknowledged: Collection[str]) -> None:
    """Raise `UnacknowledgedFindingError` if a finding needs acknowledgment and its code is not in `acknowledged`."""
    stops = [finding for finding in findings if finding.needs_acknowledgment and finding.code not in acknowledged]
    if stops:
        remedy = ". ".join(f"{stop.remedy[:1].upper()}{stop.remedy[1:]}" for stop in stops)
        raise UnacknowledgedFindingError(" ".join(f"{stop.text}." for stop in stops), remedy)
