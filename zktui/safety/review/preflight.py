"""The review's findings about an ensemble and its members, other than their placement."""

from collections.abc import Collection, Iterator, Sequence

from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.discovery.remote_voters import allow_for_unseen_voters
from zktui.core.inspection.member_storage import find_data_size
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, describe_voter_conflicts, is_indispensable
from zktui.core.zookeeper.standalone import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.safety.gates import data_loss
from zktui.safety.gates.down_ensembles import is_crashed
from zktui.safety.gates.foreign_disruptions import (
    build_taint_reason,
    find_disruption_notices,
    find_foreign_disruptions,
    find_termination_taint,
    format_terminating_code,
)
from zktui.safety.gates.no_rollout import get_next_revision, unready_ordinals_reason
from zktui.safety.gates.repairs import describe_proposed_limit, find_discard_action
from zktui.safety.gates.rollout_in_progress import check_update
from zktui.safety.gates.shared_volume import check_shared_volume
from zktui.safety.model.finding import (
    OUTAGE_CODE,
    UPGRADE_CODE,
    VOLATILE_DATA_CODE,
    Action,
    ActionKind,
    Finding,
    FindingLevel,
    RemedyKind,
)
from zktui.safety.model.options import StopOptions
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.member_queries import POLL_TIMEOUT
from zktui.safety.snapshot.recreation import list_recreation_findings
from zktui.util.structs import replace
from zktui.util.text import format_count, format_duration, format_size, summarize_names

SNAPSHOT_BYTES_PER_SECOND = 20_000_000
"""The assumed rate at which a member receives a snapshot from the leader, for a slow network and disk."""
_CONFIRM_REMEDY = "type the pod's name when the run asks for confirmation"


def check_ensemble(
    snapshot: ClusterSnapshot, ensemble: Ensemble, options: StopOptions, nodes: Collection[str], *, has_moves: bool
) -> Iterator[Finding]:
    """Yield the ensemble's blockers and warnings for a run of `nodes`. `has_moves` is whether that evicts a member."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    yield from _check_quorum(snapshot, ensemble, options, name)
    for group in ensemble.parts:
        if finding := check_update(snapshot, ensemble, group):
            yield finding
    yield from list_recreation_findings(ensemble)
    for namespace in sorted({part.namespace for part in ensemble.parts}):
        yield from _check_budgets(snapshot, ensemble, namespace, has_moves=has_moves)

    pods = snapshot.get_member_pods(ensemble)
    yield from _check_anti_affinity(pods, name)
    yield from _check_lost_volumes(snapshot, ensemble)
    yield from _check_disruptions(snapshot, ensemble, name, nodes)
    yield from check_lease(snapshot, ensemble.namespace)


def _check_anti_affinity(pods: Sequence[Pod], name: str) -> Iterator[Finding]:
    if not pods:
        return
    for term in pods[0].spec.anti_affinity:
        if not any(term.selector is not None and term.selector.matches(pod.labels) for pod in pods):
            text = f"The anti-affinity of {name} has no effect: its selector ({term.selector}) matches no member"
            yield Finding(FindingLevel.WARN, text, "make the selector match the pods' labels", code="anti-affinity")


def _check_lost_volumes(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Iterator[Finding]:
    for pod in snapshot.get_member_pods(ensemble):
        action = find_discard_action(pod, snapshot, ensemble)
        if action is not None:
            text = f"{pod.name} is Pending: its volume is bound to a deleted node"
            yield Finding(FindingLevel.WARN, text, action.text, code="lost-volume", action=action)


def _check_disruptions(
    snapshot: ClusterSnapshot, ensemble: Ensemble, name: str, nodes: Collection[str]
) -> Iterator[Finding]:
    """The termination taints of the run's own `nodes` are left to `check_termination`."""
    for reason in find_foreign_disruptions(snapshot, ensemble, evicted=frozenset(), waived=nodes):
        yield Finding(
            FindingLevel.WARN,
            f"{name}: {reason.text}",
            "wait for the other disruption to end",
            code="foreign-disruption",
        )

    hosts = (pod.node for pod in snapshot.get_member_pods(ensemble))
    for reason in find_disruption_notices(snapshot, hosts):
        if reason.code == "kured":
            yield Finding(FindingLevel.INFO, f"{name}: {reason.text}", code=reason.code)


def check_termination(snapshot: ClusterSnapshot, node: str, options: StopOptions) -> Iterator[Finding]:
    """Ask whether to drain a node that another program is removing. That program may wait for the members for ever."""
    key = find_termination_taint(snapshot, node)
    if key is None:
        return
    code = format_terminating_code(node)
    text = f"{build_taint_reason(node, key).text}, so another program may evict its pods at the same time"
    remedy = "" if code in options.acknowledged else f"wait for that disruption to end; or --acknowledge {code}"
    yield Finding.to_acknowledge(FindingLevel.WARN, text, remedy, code)


def check_lease(snapshot: ClusterSnapshot, namespace: str) -> Iterator[Finding]:
    lease = snapshot.leases.get(namespace)
    if lease is None:
        return
    if lease.value is not None and lease.value.holder:
        text = f"{lease.value.holder} holds Lease {namespace}/{lease.value.name}"
        yield Finding(FindingLevel.WARN, f"This run would wait for another operation: {text}", code="lease-held")
    elif lease.denied:
        remedy = "ask for permission to get leases.coordination.k8s.io"
        yield Finding(FindingLevel.STOP, lease.reason, remedy, code="permission", remedy_kind=RemedyKind.PERMISSION)


def check_autoscalers(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> Iterator[Finding]:
    """Yield one note for all the members' nodes that the cluster autoscaler has marked for deletion."""
    hosts = (pod.node for pod in snapshot.list_member_pods(ensembles))
    candidates = [reason.subject for reason in find_disruption_notices(snapshot, hosts) if reason.code == "candidate"]
    if candidates:
        text = f"The cluster autoscaler may delete {summarize_names(candidates)}"
        yield Finding(FindingLevel.INFO, text, code="scale-down-candidate")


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


def _check_quorum(snapshot: ClusterSnapshot, ensemble: Ensemble, options: StopOptions, name: str) -> Iterator[Finding]:
    now = _get_evaluation_time(snapshot)
    members = snapshot.list_members(ensemble)
    config = snapshot.get_config(ensemble)
    quorum = snapshot.evaluate_quorum(ensemble, now)
    quorum = allow_for_unseen_voters(quorum, ensemble, members, config, now)

    if quorum.health is QuorumHealth.UNKNOWN:
        config_read = snapshot.configs.get(ensemble.key)
        reason = config_read.reason if config_read is not None and config is None else quorum.reason
        reason = describe_separate_servers(members) or reason
        yield Finding(FindingLevel.STOP, f"Quorum of {name} is unknown: {reason}", code="quorum-unknown")
        return
    if quorum.health is QuorumHealth.NO_QUORUM:
        text = f"{name} has no quorum: {quorum.reason}"
        yield Finding(FindingLevel.STOP, text, "restore quorum before you evict a member", code="no-quorum")

    if differing := describe_voter_conflicts(members, config):
        text = f"The members of {name} have different voter lists: {'; '.join(differing)}"
        remedy = "check the configuration; each member reloads it when it restarts"
        yield Finding(FindingLevel.WARN, text, remedy, code="voter-lists-differ")

    if quorum.voters in (1, 2) and quorum.weighted is None:
        text = f"{name} has only {format_count(quorum.voters, 'voter')}. Each eviction causes an outage of 5s to 40s"
        yield _build_outage_finding(text, options)
    elif quorum.health is QuorumHealth.QUORUM and quorum.serving < quorum.voters:
        yield _build_degraded_finding(snapshot, ensemble, quorum, name)


def _build_outage_finding(text: str, options: StopOptions) -> Finding:
    if options.accept_outage:
        return Finding(FindingLevel.WARN, text, code=OUTAGE_CODE, remedy_kind=RemedyKind.OPTION)
    return Finding(FindingLevel.STOP, text, "use --accept-outage", code=OUTAGE_CODE, remedy_kind=RemedyKind.OPTION)


def _build_degraded_finding(snapshot: ClusterSnapshot, ensemble: Ensemble, quorum: QuorumStatus, name: str) -> Finding:
    members = snapshot.list_members(ensemble)
    if unknown := [member.pod.name for member in members if member.is_unknown]:
        text = f"The state of {summarize_names(unknown)} is unknown. {name} has {quorum.serving}/{quorum.voters} up"
        return Finding(FindingLevel.WARN, text, "plan again when all members respond", code="degraded")

    tolerance = format_count(quorum.failure_tolerance, "more failure")
    outlook = f"Tolerates {tolerance}" if quorum.failure_tolerance else "One more failure can lose quorum"
    text = f"{name} is degraded: {quorum.serving}/{quorum.voters} up. {outlook}"
    if leftovers := find_leftover_voters(ensemble, members, snapshot.get_config(ensemble)):
        remedy, command = describe_removal(ensemble, leftovers)
        return Finding(FindingLevel.WARN, text, remedy, code="degraded", command=command)
    return Finding(FindingLevel.WARN, text, "bring all members up first", code="degraded")


def _check_budgets(
    snapshot: ClusterSnapshot, ensemble: Ensemble, namespace: str, *, has_moves: bool
) -> Iterator[Finding]:
    local_part = next(part for part in (ensemble, *ensemble.parts) if part.namespace == namespace)
    name = f"{namespace}/{local_part.name}"
    budgets = snapshot.get_budgets(namespace)
    if budgets.value is None:
        yield Finding(FindingLevel.STOP, budgets.reason, code="budgets-unknown")
        return

    pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.namespace == namespace]
    covering = {budget.name: budget for pod in pods for budget in find_pod_budgets(pod, budgets.value)}
    limit = describe_proposed_limit(ensemble, snapshot.get_config(ensemble), namespace)
    if pods and not covering:
        text = f"{name} has no PDB. Other tools can evict several members at once"
        description = f"create a PodDisruptionBudget with {limit} for {name}"
        action = Action(ActionKind.CREATE_BUDGET, name, description)
        remedy = f"{description}; or --acknowledge no-budget"
        yield replace(Finding.to_acknowledge(FindingLevel.WARN, text, remedy, "no-budget"), action=action)

    closed_level = FindingLevel.STOP if has_moves else FindingLevel.WARN
    for budget in covering.values():
        if budget.error:
            text = f"PDB {budget.name} allows 0 disruptions: {budget.error}"
            remedy = f"set an integer minAvailable on {budget.name}, which works with any controller"
            yield Finding(closed_level, text, remedy, code="budget-closed")
            continue
        if budget.unhealthy_policy == "AlwaysAllow":
            text = f"PDB {budget.name} does not protect members that are not Ready (AlwaysAllow)"
            yield Finding(
                FindingLevel.WARN, text, "set unhealthyPodEvictionPolicy: IfHealthyBudget", code="always-allow"
            )
        if budget.is_current and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
            requirement = f"{budget.expected_pods} pods, minimum {budget.desired_healthy}"
            text = f"PDB {budget.name} of {name} never allows a disruption ({requirement})"
            remedy = f"set {limit} on {budget.name}"
            yield Finding(closed_level, text, remedy, code="budget-closed")


def check_member(
    snapshot: ClusterSnapshot, ensemble: Ensemble, member: Member, options: StopOptions
) -> Iterator[Finding]:
    """Yield what the member's gates will require before it is evicted."""
    pod = member.pod
    config = snapshot.get_config(ensemble)
    if config is not None and config.is_hierarchical and is_indispensable(config, member.myid):
        text = f"Evicting {pod.name} causes an outage of 5s to 40s. The groups and weights allow no quorum without it"
        yield _build_outage_finding(text, options)

    if is_crashed(snapshot, ensemble, member):
        text = f"{pod.name} is already down ({pod.status}). The maintenance of its node does not wait for it"
        yield Finding(FindingLevel.INFO, text, code="already-down")

    group = ensemble.get_owner_group(pod)
    owner = snapshot.get_statefulset(group).value
    if owner is not None:
        group_pods = [other for other in snapshot.get_member_pods(ensemble) if group.owns(other)]
        missing = unready_ordinals_reason(owner, group_pods, pod)
        if missing:
            yield Finding(
                FindingLevel.WARN,
                missing,
                "wait for the lower ordinals to become Ready",
                code="lower-ordinal-not-ready",
            )
        revision = get_next_revision(owner, pod)
        if pod.revision and revision and pod.revision != revision:
            text = f"Evicting {pod.name} also upgrades it: revision {pod.revision} → {revision}"
            yield Finding(FindingLevel.WARN, text, _CONFIRM_REMEDY, code=UPGRADE_CODE)

    yield from _check_data_size(snapshot, ensemble, pod)


def check_member_data(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, options: StopOptions, *, is_drain: bool
) -> Iterator[Finding]:
    """Report what the eviction does to the member's data."""
    if shared := check_shared_volume(snapshot, ensemble, pod, options.acknowledged, is_drain=is_drain):
        yield shared

    leaves_node = data_loss.can_leave_host_path(snapshot, pod)
    loses_node = data_loss.is_node_removed(snapshot, pod, options)
    volatile = data_loss.find_volatile_data(snapshot, ensemble, pod, leaves_node=leaves_node, loses_node=loses_node)
    loss = data_loss.check_data_loss(
        snapshot, ensemble, pod, options.acknowledged, leaves_node=leaves_node, loses_node=loses_node
    )

    if (
        loss is not None
        and loss.level is FindingLevel.STOP
        and data_loss.is_loss_accepted(snapshot, ensemble, pod, options)
    ):
        yield Finding(FindingLevel.WARN, f"{loss.text} (accepted by --delete-emptydir-data)", code=VOLATILE_DATA_CODE)
    elif loss is not None:
        yield loss
    elif volatile:
        occasion = "when it is evicted"
        if loses_node:
            occasion = f"when {pod.node} is deleted"
        elif data_loss.is_on_host_path(volatile):
            occasion = "on any other node"
        text = f"{pod.name} loses its local data {occasion}: {data_loss.describe_dirs(volatile)}"
        in_statefulset = ensemble.get_owner_group(pod).controller is None
        needs_confirmation = in_statefulset and data_loss.is_on_scratch_volume(volatile)
        remedy = _CONFIRM_REMEDY if needs_confirmation else "the run evicts it only while all other members are up"
        yield Finding(FindingLevel.WARN, text, remedy, code=VOLATILE_DATA_CODE)


def _check_data_size(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod) -> Iterator[Finding]:
    """Warn if a snapshot transfer may exceed initLimit ticks, in which case the member would never join."""
    members = snapshot.list_members(ensemble)
    inspections = [snapshot.storage[member.pod.uid] for member in members if member.pod.uid in snapshot.storage]
    size = find_data_size((member.report for member in members), inspections)
    if size is None:
        size = max((storage.snapshot_bytes for storage in inspections), default=0)
    limit = ensemble.init_limit * ensemble.tick_time / 1000
    if size / SNAPSHOT_BYTES_PER_SECOND > limit:
        text = f"{pod.name} may not rejoin: syncing {format_size(size)} can exceed initLimit ({format_duration(limit)})"
        yield Finding(FindingLevel.WARN, text, "increase initLimit", code="init-limit")


def check_permissions(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for permission, observation in snapshot.permissions.items():
        if observation.value is False:
            text = f"Missing permission: {permission}"
            yield Finding(
                FindingLevel.STOP, text, "ask your cluster administrator for this permission", code="permission"
            )
        elif observation.value is None:
            text = f"Cannot verify the permission to {permission}. {observation.reason}"
            yield Finding(FindingLevel.WARN, text, code="permission-unknown")
