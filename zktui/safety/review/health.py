"""The findings that an ensemble is not healthy, and that stopping a member is an outage."""

from collections.abc import Sequence

from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.discovery.remote_voters import allow_for_unseen_voters
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.ensemble_health import HealthFault, count_missing_pods, is_member_healthy, judge_health
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.safety.gates.quorum_rule import is_unavoidable_outage
from zktui.safety.model.finding import (
    OUTAGE_CODE,
    Finding,
    FindingLevel,
    RemedyKind,
)
from zktui.safety.model.options import StopOptions
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT
from zktui.util.text import format_count, join_names, summarize_names


def _get_evaluation_time(snapshot: ClusterSnapshot) -> float:
    """Return the snapshot's own time, at which its evidence is evaluated.

    That is safe because a review evicts nothing, and every gate reads again.
    """
    return max((report.at for report in snapshot.reports.values()), default=snapshot.at)


def should_read_again(snapshot: ClusterSnapshot, ensemble: Ensemble) -> bool:
    """Return whether a second snapshot may have better evidence about this ensemble.

    A member may have timed out, let the other reports go stale, or not reported its voter view yet. AdminServer's first
    response takes seconds, and so does reading a file in a distant container.
    """
    config = snapshot.configs.get(ensemble.key)
    if config is not None:
        is_pending = config.value.has_pending_views if config.value is not None else config.pending
        if is_pending:
            return True

    now = _get_evaluation_time(snapshot)
    reports = [snapshot.reports[pod.uid] for pod in snapshot.get_member_pods(ensemble) if pod.uid in snapshot.reports]
    late = any(
        report.duration >= POLL_TIMEOUT or (report.mode.is_serving and not report.is_fresh(now)) for report in reports
    )
    return late and snapshot.evaluate_quorum(ensemble, now).health is not QuorumHealth.QUORUM


def check_health(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    """Return the stop for an ensemble that is not healthy. `model.ways` says for whom it is less than that."""
    now = _get_evaluation_time(snapshot)
    name = f"{ensemble.namespace}/{ensemble.name}"
    members = snapshot.list_members(ensemble)
    config = snapshot.get_config(ensemble)
    quorum = allow_for_unseen_voters(snapshot.evaluate_quorum(ensemble, now), ensemble, members, config, now)

    match fault := judge_health(ensemble, members, quorum):
        case None:
            return None
        case HealthFault.UNKNOWN:
            config_read = snapshot.configs.get(ensemble.key)
            reason = config_read.reason if config_read is not None and config is None else quorum.reason
            reason = describe_separate_servers(members) or reason
            return Finding.to_block(fault.value, f"Quorum of {name} is unknown: {reason}")
        case HealthFault.NO_QUORUM:
            text = f"{name} has no quorum: {quorum.reason}"
            return Finding.to_block(fault.value, text, "restore quorum before you stop a member")
        case HealthFault.DEGRADED:
            return _build_degraded_finding(snapshot, ensemble, quorum, name)


def _build_degraded_finding(snapshot: ClusterSnapshot, ensemble: Ensemble, quorum: QuorumStatus, name: str) -> Finding:
    code = HealthFault.DEGRADED.value
    members = snapshot.list_members(ensemble)
    down = [member.pod.name for member in members if not is_member_healthy(member)]
    remedy = f"bring {summarize_names(down) if down else 'all members'} up first"
    if unknown := [member.pod.name for member in members if member.is_unknown]:
        text = f"The state of {summarize_names(unknown)} is unknown. {name} has {quorum.serving}/{quorum.voters} up"
        return Finding.to_block(code, text, "plan again when all members respond")
    if quorum.is_fully_serving:
        return Finding.to_block(code, f"{name} is degraded: {_describe_absences(ensemble, members)}", remedy)

    tolerance = format_count(quorum.failure_tolerance, "more failure")
    outlook = f"Tolerates {tolerance}" if quorum.failure_tolerance else "One more failure can lose quorum"
    text = f"{name} is degraded: {quorum.serving}/{quorum.voters} up. {outlook}"
    if leftovers := find_leftover_voters(ensemble, members, snapshot.get_config(ensemble)):
        remedy, command = describe_removal(ensemble, leftovers)
        return Finding(FindingLevel.STOP, text, remedy, code, command=command)
    return Finding.to_block(code, text, remedy)


def _describe_absences(ensemble: Ensemble, members: Sequence[Member]) -> str:
    """Describe what an ensemble lacks although all of its voters are up."""
    absences: list[str] = []
    for member in members:
        if member.pod.is_terminating or not member.report.has_serving_role:
            absences.append(f"{member.pod.name} is not up")
        elif not member.pod.ready:
            absences.append(f"{member.pod.name} is not Ready")
    if count_missing_pods(ensemble, members):
        absences.append(f"only {len(members)}/{ensemble.statefulset.replicas} pods exist")
    return ", ".join(absences)


def check_outage(
    snapshot: ClusterSnapshot, ensemble: Ensemble, way: Way, pods: Sequence[Pod], options: StopOptions
) -> Finding | None:
    """Return the stop for the members without which even the healthy ensemble has no quorum."""
    needed = [pod.name for pod in pods if is_unavoidable_outage(snapshot, ensemble, pod.uid)]
    config = snapshot.get_config(ensemble)
    action = "eviction" if way in (Way.DRAIN, Way.EVICTION) else "restart"
    if way is Way.STATEFULSET and pods:
        text = "All members would stop at once, which is an outage"
    elif not needed:
        return None
    elif config is not None and config.is_hierarchical:
        names = join_names(needed, conjunction="or")
        text = (
            f"The {action} of {names} causes an outage of 5s to 40s. The groups and weights allow no quorum without it"
        )
    else:
        voters = format_count(len(config.voters) if config is not None else 1, "voter")
        text = f"{ensemble.namespace}/{ensemble.name} has only {voters}. Each {action} causes an outage of 5s to 40s"

    if way is not Way.DRAIN:
        remedy = "To accept the outage, use --accept-outage"
        return Finding.to_acknowledge(FindingLevel.STOP, text, remedy, OUTAGE_CODE)
    if options.accept_outage:
        return Finding(FindingLevel.WARN, text, code=OUTAGE_CODE, remedy_kind=RemedyKind.OPTION)
    return Finding(FindingLevel.STOP, text, "use --accept-outage", code=OUTAGE_CODE, remedy_kind=RemedyKind.OPTION)
