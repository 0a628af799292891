"""The review's findings about an ensemble and its members, other than their placement."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.discovery.remote_voters import allow_for_unseen_voters
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.quorum import QuorumHealth, describe_voter_conflicts, is_indispensable
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.maintenance.gates import data_loss
from zktui.maintenance.gates.foreign_disruptions import find_disruption_notices, find_foreign_disruptions
from zktui.maintenance.gates.recovery import get_next_revision, unready_ordinals_reason
from zktui.maintenance.gates.remediations import describe_proposed_limit, find_discard_action
from zktui.maintenance.gates.rollout_in_progress import check_update
from zktui.maintenance.model.run import Action, ActionKind, Finding, FindingLevel, Options, RemedyKind
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.maintenance.snapshot.recreation import list_recreation_findings

SNAPSHOT_BYTES_PER_SECOND = 20_000_000
"""The assumed rate at which a member receives a snapshot from the leader, for a slow network and disk."""


def check_ensemble(
    snapshot: ClusterSnapshot, ensemble: Ensemble, options: Options, *, has_moves: bool = True
) -> Iterator[Finding]:
    """Yield the blockers and warnings for this ensemble. `has_moves` is whether any of its members must be evicted."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    yield from _check_quorum(snapshot, ensemble, options, name)
    yield from (finding for group in ensemble.parts if (finding := check_update(snapshot, ensemble, group)) is not None)
    yield from list_recreation_findings(ensemble)
    for namespace in sorted({part.namespace for part in ensemble.parts}):
        yield from _check_budgets(snapshot, ensemble, namespace, has_moves=has_moves)
    pods = snapshot.get_member_pods(ensemble)
    for term in (pods[0].spec if pods else ensemble.statefulset.template).anti_affinity:
        if pods and not any(term.selector is not None and term.selector.matches(p.labels) for p in pods):
            text = f"{name}: its anti-affinity ({term.selector}) does not match its own pods, so it separates nothing"
            yield Finding(FindingLevel.WARN, text, "make the selector match the pods' labels", "anti-affinity")
    for pod in pods:
        action = find_discard_action(pod, snapshot)
        if action is not None:
            text = f"{pod.name} waits for a volume that is tied to a node that does not exist any more"
            yield Finding(FindingLevel.WARN, text, action.text, "lost-volume", action=action)
    for reason in find_foreign_disruptions(snapshot, ensemble, frozenset()):
        yield Finding(FindingLevel.WARN, f"{name}: {reason.text}", "wait until it is over", "stranger")
    for reason in find_disruption_notices(snapshot, (pod.node for pod in pods)):
        if reason.code == "candidate":
            remedy = "--keep-node while it is held"
            yield Finding(
                FindingLevel.INFO, f"{name}: {reason.text}", remedy, reason.code, remedy_kind=RemedyKind.OPTION
            )
        else:
            yield Finding(FindingLevel.INFO, f"{name}: {reason.text}", code=reason.code)
    lease = snapshot.leases.get(ensemble.namespace)
    if lease is not None and lease.value is not None and lease.value.holder:
        text = f"{lease.value.holder} holds the lease {ensemble.namespace}/{lease.value.name}"
        yield Finding(FindingLevel.WARN, f"{text}: a run waits until it ends", code="lease")
    elif lease is not None and lease.denied:
        yield Finding(
            FindingLevel.STOP,
            lease.reason,
            "permission to get leases.coordination.k8s.io",
            "permission",
            remedy_kind=RemedyKind.PERMISSION,
        )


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
    if config is not None and (config.value.has_pending_views if config.value is not None else config.pending):
        return True
    now = _get_evaluation_time(snapshot)
    reports = [snapshot.reports[pod.uid] for pod in snapshot.get_member_pods(ensemble) if pod.uid in snapshot.reports]
    late = any(
        report.duration >= POLL_TIMEOUT or (report.mode.is_serving and not report.is_fresh(now)) for report in reports
    )
    return late and snapshot.evaluate_quorum(ensemble, now).health is not QuorumHealth.QUORUM


def _check_quorum(snapshot: ClusterSnapshot, ensemble: Ensemble, options: Options, name: str) -> Iterator[Finding]:
    config = snapshot.configs.get(ensemble.key)
    quorum = snapshot.evaluate_quorum(ensemble, _get_evaluation_time(snapshot))
    members = snapshot.list_members(ensemble)
    quorum = allow_for_unseen_voters(
        quorum, ensemble, members, snapshot.get_config(ensemble), _get_evaluation_time(snapshot)
    )
    if quorum.health is QuorumHealth.UNKNOWN:
        reason = config.reason if config is not None and config.value is None else quorum.reason
        reason = describe_separate_servers(members) or reason
        yield Finding(FindingLevel.STOP, f"{name}: quorum is not known: {reason}", code="quorum-unknown")
        return
    if quorum.health is QuorumHealth.NO_QUORUM:
        text = f"{name} has no quorum now: {quorum.reason}"
        yield Finding(FindingLevel.STOP, text, "restore it first, before evicting any member", "no-quorum")
    differing = describe_voter_conflicts(snapshot.list_members(ensemble), snapshot.get_config(ensemble))
    if differing:
        text = f"{name}: its members count different voters: {'; '.join(differing)}"
        remedy = "each reads its configuration again when it is moved or restarted"
        yield Finding(FindingLevel.WARN, text, remedy, "counts-differ")
    if quorum.voters in (1, 2) and quorum.weighted is None:
        text = f"{name} has {quorum.voters} voter{'s'[: quorum.voters - 1]}: any eviction is an outage, 5 to 40 s each"
        level = FindingLevel.WARN if options.accept_outage else FindingLevel.STOP
        remedy = "" if options.accept_outage else "--accept-outage"
        yield Finding(level, text, remedy, "outage", remedy_kind=RemedyKind.OPTION)
    elif quorum.health is QuorumHealth.QUORUM and quorum.serving < quorum.voters:
        text = f"{name}: {quorum.serving} of {quorum.voters} voters serve ({quorum.describe()})"
        yield Finding(FindingLevel.WARN, text, "the others serve", "degraded")


def _check_budgets(
    snapshot: ClusterSnapshot, ensemble: Ensemble, namespace: str, *, has_moves: bool
) -> Iterator[Finding]:
    name = f"{namespace}/{next(part for part in (ensemble, *ensemble.parts) if part.namespace == namespace).name}"
    budgets = snapshot.get_budgets(namespace)
    if budgets.value is None:
        yield Finding(FindingLevel.STOP, budgets.reason, code="budgets-unknown")
        return
    pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.namespace == namespace]
    covering = {b.name: b for p in pods for b in find_pod_budgets(p, budgets.value)}
    if pods and not covering:
        text = f"{name}: no budget covers it, so the server grants every eviction to everyone"
        description = f"a PodDisruptionBudget with {describe_proposed_limit(ensemble)} for {name}"
        action = Action(ActionKind.CREATE_BUDGET, name, f"make {description}")
        yield Finding(
            FindingLevel.WARN,
            text,
            f"--acknowledge no-budget; or {description}",
            "no-budget",
            True,
            action,
            RemedyKind.OPTION,
        )
    for budget in covering.values():
        if budget.error:
            text = f"{budget.name} allows no disruption: {budget.error}"
            remedy = f"give {budget.name} minAvailable as a number: that counts pods, whatever their controller"
            yield Finding(FindingLevel.STOP if has_moves else FindingLevel.WARN, text, remedy, "budget-closed")
            continue
        if budget.unhealthy_policy == "AlwaysAllow":
            text = f"{budget.name} allows the eviction of every pod that is not Ready (AlwaysAllow)"
            yield Finding(FindingLevel.WARN, text, "unhealthyPodEvictionPolicy: IfHealthyBudget", "always-allow")
        if budget.is_current and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
            requirement = f"needs {budget.desired_healthy} of {budget.expected_pods}"
            text = f"{name}: its budget {budget.name} never allows a disruption ({requirement})"
            remedy = f"give {budget.name} {describe_proposed_limit(ensemble)}"
            yield Finding(FindingLevel.STOP if has_moves else FindingLevel.WARN, text, remedy, "budget-closed")


def check_member(snapshot: ClusterSnapshot, ensemble: Ensemble, member: Member, options: Options) -> Iterator[Finding]:
    """Yield what the member's gates will require before it is evicted."""
    pod, config = member.pod, snapshot.get_config(ensemble)
    if config is not None and config.is_hierarchical and is_indispensable(config, member.myid):
        text = f"by groups and weights there is no quorum without {pod.name}: its eviction is an outage, 5 to 40 s"
        level = FindingLevel.WARN if options.accept_outage else FindingLevel.STOP
        remedy = "" if options.accept_outage else "--accept-outage"
        yield Finding(level, text, remedy, "outage", remedy_kind=RemedyKind.OPTION)
    group = ensemble.get_owner_group(pod)
    owner = snapshot.get_statefulset(group).value
    if owner is not None:
        missing = unready_ordinals_reason(owner, [p for p in snapshot.get_member_pods(ensemble) if group.owns(p)], pod)
        if missing:
            yield Finding(FindingLevel.WARN, missing, "the lower ordinals become Ready", "ordered")
        revision = get_next_revision(owner, pod)
        if pod.revision and revision and pod.revision != revision:
            text = f"this drain will also upgrade it: revision {pod.revision}, it comes back as {revision}"
            yield Finding(FindingLevel.WARN, text, f"type {pod.name} when its gate asks", "upgrade")
    yield from _check_data_size(ensemble, member, pod)


def check_member_data(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, options: Options, *, leaves_node: bool
) -> Iterator[Finding]:
    """Report what the eviction does to the member's data."""
    volatile = data_loss.find_volatile_data(snapshot, ensemble, pod, leaves_node=leaves_node)
    loss = data_loss.check_data_loss(snapshot, ensemble, pod, options.acknowledged, leaves_node=leaves_node)
    if (
        loss is not None
        and loss.level is FindingLevel.STOP
        and data_loss.is_loss_accepted(snapshot, ensemble, pod, options)
    ):
        yield Finding(FindingLevel.WARN, f"{loss.text} (accepted by --delete-emptydir-data)", code="emptydir-data")
    elif loss is not None:
        yield loss
    elif volatile:
        text = f"{data_loss.describe_dirs(volatile)}: its data is lost with the pod"
        in_statefulset = ensemble.get_owner_group(pod).controller is None
        needs_confirmation = in_statefulset and data_loss.is_on_scratch_volume(volatile)
        remedy = (
            f"type {pod.name} when its gate asks" if needs_confirmation else "it is evicted only while all others serve"
        )
        yield Finding(FindingLevel.WARN, text, remedy, "emptydir-data")
    elif unknown := data_loss.check_data_dirs_known(snapshot, ensemble, pod):
        yield unknown


def _check_data_size(ensemble: Ensemble, member: Member, pod: Pod) -> Iterator[Finding]:
    """Warn if a snapshot transfer may exceed initLimit ticks, in which case the member would never join."""
    size = member.report.detail.data_bytes if member.report.detail is not None else None
    limit = ensemble.init_limit * ensemble.tick_time / 1000
    if size is not None and size / SNAPSHOT_BYTES_PER_SECOND > limit:
        text = f"{pod.name} holds {size / 1e6:.0f} MB: a full snapshot may take longer than initLimit's {limit:.0f} s"
        yield Finding(FindingLevel.WARN, text, "a larger initLimit", "init-limit")


def check_permissions(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for permission, observation in snapshot.permissions.items():
        if observation.value is False:
            text = f"not permitted: {permission}"
            yield Finding(FindingLevel.STOP, text, "ask for a role that allows it", "permission")
        elif observation.value is None:
            text = f"whether you may {permission} is not known: {observation.reason}"
            yield Finding(FindingLevel.WARN, text, code="permission-unknown")
