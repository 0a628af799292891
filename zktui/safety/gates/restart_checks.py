"""The findings about restarting members. Only `--acknowledge` with its own code accepts a risk among them."""

from collections.abc import Collection, Iterator, Sequence

from zktui.core.health.model import UNMEASURED
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.core.zookeeper.quorum import QuorumHealth, evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member
from zktui.safety.gates.changed_files import check_changed_files
from zktui.safety.gates.disk_space import DISK_SPACE_CODE, LOW_DISK_SPACE_CODE, find_disk_stop, find_disk_warning
from zktui.safety.gates.member_health import find_data_stop, list_health_warnings
from zktui.safety.gates.peer_links import (
    BROKEN_PATH_CODE,
    PEER_CONNECTIONS_CODE,
    explain_dns_lag,
    find_link_stop,
    find_link_warning,
)
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.replacement import (
    POD_REJECTED_CODE,
    find_admission_stop,
    find_admission_warning,
    list_admissions,
)
from zktui.safety.gates.splits import ASSUMED_SPLIT_CODE, find_final_stop, find_split_stop
from zktui.safety.gates.unchecked import UNCHECKED_CODE, find_unchecked_note, find_unchecked_stop, find_unmeasured_note
from zktui.safety.gates.unready_address import UNREADY_ADDRESS_CODE, find_address_stop, judge_addresses
from zktui.safety.model.acknowledgment import add_acceptance, require_acknowledgment
from zktui.safety.model.finding import Finding, FindingLevel, RemedyKind, format_acknowledgment
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.unknown_servers import DATA_LOSS_CODE
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Dependency
from zktui.safety.snapshot.dependencies import list_dependencies
from zktui.safety.snapshot.paths import has_new_address, ignore_dns_lag
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.structs import replace
from zktui.util.text import join_names

MISSING_DEPENDENCY_CODE = "missing-dependency"
RESTART_CODES = frozenset(
    {
        ASSUMED_SPLIT_CODE,
        DATA_DIFFERS,
        DISK_SPACE_CODE,
        PEER_CONNECTIONS_CODE,
        MISSING_DEPENDENCY_CODE,
        UNREADY_ADDRESS_CODE,
        UNCHECKED_CODE,
        POD_REJECTED_CODE,
        LOW_DISK_SPACE_CODE,
        BROKEN_PATH_CODE,
    }
)
"""The stops of a review about restarts. All but the last three also close the quorum gate if they arise later."""
DATA_LOSS_COST = "A restart loses data that no other voter has"
DATA_DIFFERS_COST = "The members have different data, and a restart can make one with wrong data the leader"
SPLIT_COST = "The members' voter lists allow two leaders, so a restart can split the ensemble or mix its data"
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
    snapshot = ignore_dns_lag(facts.add_to(snapshot))  # The quorum gate waits for it to end.
    split = find_split_stop(snapshot, ensemble, pods, restart, acknowledged)
    if split is not None and not split.needs_acknowledgment:
        return (split,)  # The other findings would offer ways on that do not exist.

    up = _list_up(snapshot, ensemble, pods)
    admissions = list_admissions(snapshot, ensemble, facts, up, restart)
    stops = list(_iter_stops(snapshot, ensemble, pods, restart))
    if refusal := find_admission_stop(ensemble, admissions):
        stops.append(refusal)

    codes = {stop.code for stop in stops}
    needed = _list_needed(snapshot, ensemble, up, restart)
    unmounted = [dependency for dependency in needed if dependency in facts.failed_mounts]
    health = facts.health.get(ensemble.key, UNMEASURED)
    doubts = (
        None if DISK_SPACE_CODE in codes else find_disk_warning(snapshot, ensemble),
        None if PEER_CONNECTIONS_CODE in codes else find_link_warning(snapshot, ensemble),
        _describe_missing(FindingLevel.WARN, ensemble, unmounted),
        find_admission_warning(ensemble, admissions),
    )
    warnings = [doubt for doubt in doubts if doubt is not None]
    if up:  # A restart cannot make things worse for a member that is down.
        warnings = [require_acknowledgment(warning, acknowledged) for warning in warnings]

    addresses = judge_addresses(snapshot, ensemble, up, restart)
    notes = (
        find_unchecked_note(snapshot, ensemble, needed, admissions, addresses, up),
        find_unmeasured_note(ensemble, health.gap),
    )
    return (
        *facts.findings,
        *([split] if split is not None else []),
        *(replace(require_acknowledgment(stop, acknowledged), ensemble=ensemble.key) for stop in stops),
        *list_health_warnings(snapshot, ensemble, health, up),
        *warnings,
        *check_changed_files(snapshot, ensemble, facts.server_files, pods, acknowledged),
        *filter(None, notes),
    )


def find_restart_gate(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart, acknowledged: Collection[str]
) -> Gate | None:
    """Return the closed quorum gate while a stop holds that was not acknowledged.

    It is final, because an override of this gate would also waive the count of the remaining voters.
    """
    stops = _iter_stops(snapshot, ensemble, (pod,), restart)
    stop = next((stop for stop in stops if stop.code not in acknowledged), None)
    if stop is None:
        return None

    status = GateStatus.BLOCKED
    has_new_pod = any(has_new_address(snapshot, other) for other in snapshot.get_member_pods(ensemble))
    if stop.code == PEER_CONNECTIONS_CODE and has_new_pod:
        status = GateStatus.WAITING
        stop = explain_dns_lag(snapshot, ensemble, stop)
    elif stop.code == UNCHECKED_CODE and stop.remedy_kind is not RemedyKind.PERMISSION:
        status = GateStatus.WAITING  # The tests are repeated.
    remedy = add_acceptance(stop, "start again with")
    flags = format_acknowledgment(stop.code)
    return Gate(GateName.QUORUM, status, stop.text, snapshot.at, remedy=remedy, final=True, resume_flags=flags)


def _iter_stops(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], restart: Restart
) -> Iterator[Finding]:
    """Yield each kind of stop once. Only data and disks hold back a member that is down, which a restart may repair."""
    up = _list_up(snapshot, ensemble, pods)
    missing: list[Dependency] = []
    for dependency in _list_needed(snapshot, ensemble, up, restart):
        exists = snapshot.dependencies.get(dependency)
        if exists is not None and exists.value is False:
            missing.append(dependency)

    stops = (
        find_data_stop(snapshot, ensemble),
        find_disk_stop(snapshot, ensemble),
        _find_first_link_stop(snapshot, ensemble, pods, up),
        _describe_missing(FindingLevel.STOP, ensemble, missing),
        find_address_stop(snapshot, ensemble, judge_addresses(snapshot, ensemble, up, restart)),
        find_unchecked_stop(snapshot, ensemble, up),
    )
    return filter(None, stops)


def _find_first_link_stop(
    snapshot: ClusterSnapshot, ensemble: Ensemble, order: Sequence[Pod], up: Sequence[Pod]
) -> Finding | None:
    """Judge each pod that is `up` as if the pods before it in the restart `order` had already moved."""
    uids = [pod.uid for pod in order]
    for pod in up:
        if stop := find_link_stop(snapshot, ensemble, pod, moved=uids[: uids.index(pod.uid)]):
            return stop
    return None


def _list_up(snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod]) -> list[Pod]:
    up = {member.pod.uid for member in snapshot.list_members(ensemble) if is_possibly_serving(member)}
    return [pod for pod in pods if pod.uid in up]


def _list_needed(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], restart: Restart
) -> list[Dependency]:
    needed: list[Dependency] = []
    for pod in pods:
        needed += list_dependencies(snapshot, ensemble, pod, restart)
    return list(dict.fromkeys(needed))


def _describe_missing(level: FindingLevel, ensemble: Ensemble, missing: Sequence[Dependency]) -> Finding | None:
    """Report the missing dependencies. A STOP rests on the API server's answer, and a warning only on an Event."""
    if not missing:
        return None

    names = join_names(str(required) for _, required in missing)
    verb = "do" if len(missing) > 1 else "does"
    pronoun = "them" if len(missing) > 1 else "it"
    text = f"{names} {verb} not exist, so a restarted member cannot start"
    if level is FindingLevel.WARN:
        text = f"a kubelet recently did not find {names} (FailedMount), so a restarted member may not start"
    remedy = f"Restore {pronoun}" if level is FindingLevel.STOP else f"Check for {pronoun}"
    return Finding(level, f"{ensemble.namespace}/{ensemble.name}: {text}", remedy, MISSING_DEPENDENCY_CODE)


def describe_restart_cost(members: Sequence[Member], config: EnsembleConfig | None, findings: Sequence[Finding]) -> str:
    """Return what it costs now to restart the members without checks, or "" if zktui knows of no cost.

    `findings` are those of a review of this ensemble. The reports count as fresh, because nothing is stopped on them.
    """
    if find_final_stop(findings) is not None:
        return SPLIT_COST
    stops = [finding.code for finding in findings if finding.needs_acknowledgment]
    if any(code.startswith(DATA_LOSS_CODE) for code in stops):
        return DATA_LOSS_COST
    if DATA_DIFFERS in stops:
        return DATA_DIFFERS_COST
    if not members:
        return ""

    quorum = evaluate_quorum(members, config, min(member.report.at for member in members))
    if quorum.health is QuorumHealth.NO_QUORUM:
        return "There is no quorum, and a restart prolongs the outage"
    if quorum.health is not QuorumHealth.QUORUM:
        return _UNKNOWN_COST
    if not quorum.failure_tolerance:
        if quorum.serving < quorum.voters:
            return f"Only {quorum.serving}/{quorum.voters} voters are known to be up, so a restart can lose quorum"
        return "The ensemble tolerates no failure, so a restart causes an outage"
    return f"A restarted member may not rejoin ({stops[0]}), so restarts can lose quorum" if stops else ""
