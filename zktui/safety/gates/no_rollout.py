"""The No rollout gate: the evicted pod is terminated, and is recreated as it was."""

from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.availability import describe_not_yet_available
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.safety.gates.phrases import describe_not_ready_node, describe_stale
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.gates.rollout_in_progress import (
    describe_active_update,
    describe_paused_update,
    describe_rollout_holder,
)
from zktui.safety.model.finding import UPGRADE_CODE, Action, ActionKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.recreation import (
    check_recreation,
    describe_update_in_progress,
    format_rollout_status_command,
)
from zktui.safety.snapshot.scheduling.successor import get_next_revision
from zktui.util.text import summarize_names


def evaluate_no_rollout_gate(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, now: float, *, recovering: bool = False
) -> Gate:
    """Require that the member's pod will be recreated as it is.

    No rolling update may be in progress, all other pods must be available, no lower ordinal may be missing under
    OrderedReady, and the revision must stay the same.

    A rolling update deletes pods without consulting any PDB. Under OrderedReady, Kubernetes 1.37 did not recreate an
    evicted ordinal 2 while ordinal 0 was unready. That case waits instead of blocking while a member that the run has
    moved is still `recovering`.
    """
    name = GateName.NO_ROLLOUT
    if (not_ready_gate := check_node_ready(snapshot, pod)) is not None:
        return not_ready_gate

    all_pods = snapshot.get_member_pods(ensemble)
    for owner_group in ensemble.parts:
        group_pods = [other for other in all_pods if owner_group.owns(other)]
        if closed := _check_group_stable(snapshot, ensemble, owner_group, group_pods, pod, now):
            return closed

    group = ensemble.get_owner_group(pod)
    pods = [other for other in all_pods if group.owns(other)]
    observation = snapshot.get_statefulset(group)
    if group.controller is not None or observation.value is None:
        return check_recreation(group, pod, snapshot.at)

    statefulset = observation.value
    if missing := unready_ordinals_reason(statefulset, pods, pod):
        status = GateStatus.WAITING if recovering else GateStatus.BLOCKED
        remedy = "Waiting for the lower ordinals to become Ready" if recovering else "Restore the lower ordinals first"
        return Gate(name, status, missing, observation.at, remedy=remedy)
    if sum(1 for other in pods if not other.is_terminating) > statefulset.replicas:
        reason = f"{statefulset.name} is scaling down to {statefulset.replicas}, so {pod.name} may not be recreated"
        return Gate(name, GateStatus.WAITING, reason, observation.at)

    revision = get_next_revision(statefulset, pod)
    if pod.revision and revision and pod.revision != revision:
        reason = f"Evicting {pod.name} also upgrades it: revision {pod.revision} → {revision}"
        action = Action(ActionKind.OVERRIDE, pod.name, f"evict and upgrade {pod.name}")
        return Gate.blocked_until(action, name, reason, observation.at, code=UPGRADE_CODE)
    revision_text = pod.revision or "unchanged"
    return Gate(name, GateStatus.OK, f"No update in progress (revision {revision_text})", observation.at)


def _check_group_stable(
    snapshot: ClusterSnapshot, ensemble: Ensemble, group: Ensemble, pods: Sequence[Pod], pod: Pod, now: float
) -> Gate | None:
    """Return a closed gate while an update replaces this group's pods or one of them is unavailable, else None."""
    name = GateName.NO_ROLLOUT
    if group.controller is not None:
        reason = describe_update_in_progress(group, pods)
        if not reason:
            return None
        command = format_rollout_status_command(group)
        return Gate(name, GateStatus.WAITING, reason, snapshot.at, remedy=command, command=command)

    observation = snapshot.get_statefulset(group)
    if observation.value is None or not observation.is_fresh(now):
        status = GateStatus.BLOCKED if observation.denied or observation.absent else GateStatus.WAITING
        reason = observation.reason or describe_stale("StatefulSet")
        return Gate(name, status, reason, observation.at, is_unread=observation.has_failed)

    statefulset = observation.value
    reason = _update_reason(snapshot, ensemble, statefulset, pods)
    if reason:
        resource = f"sts/{statefulset.name}"
        command = command_hints.format_kubectl("rollout", "status", resource, namespace=statefulset.namespace)
        return Gate(name, GateStatus.WAITING, reason, observation.at, remedy=command, command=command)

    if reason := describe_not_yet_available(statefulset, pods, pod.uid):
        return Gate(name, GateStatus.WAITING, reason, observation.at, remedy="Waiting for minReadySeconds to pass")
    return None


def _update_reason(snapshot: ClusterSnapshot, ensemble: Ensemble, statefulset: StatefulSet, pods: Sequence[Pod]) -> str:
    """Return which update is replacing the StatefulSet's pods, or "" if none is."""
    if active := describe_active_update(statefulset, pods):
        return active
    if describe_paused_update(statefulset, pods):
        # A zktui rollout advances by lowering the partition, so its update only looks paused.
        return describe_rollout_holder(snapshot, ensemble)
    return ""


def check_node_ready(snapshot: ClusterSnapshot, pod: Pod) -> Gate | None:
    """Return a blocked gate if the pod's node is not Ready, because its kubelet could not terminate the pod.

    Return None if the node is Ready or is not in the snapshot.
    """
    observation = snapshot.find_any_node(pod.node)
    node = observation.value
    if node is None or node.ready is True:
        return None
    action = build_out_of_service_action(node.name)
    reason = describe_not_ready_node(node.name)
    remedy = f"Restore the node, or {action.text}"
    return Gate(GateName.NO_ROLLOUT, GateStatus.BLOCKED, reason, observation.at, remedy=remedy, action=action)


def unready_ordinals_reason(statefulset: StatefulSet, pods: Sequence[Pod], pod: Pod) -> str:
    """Return which unready lower ordinals would keep the pod from being recreated under OrderedReady, or ""."""
    if statefulset.pod_management != "OrderedReady":
        return ""

    by_ordinal = {parse_ordinal(other.name): other for other in pods}
    unready: list[str] = []
    for ordinal in range(statefulset.first_ordinal, parse_ordinal(pod.name)):
        if ordinal not in by_ordinal or not is_up(by_ordinal[ordinal]):
            unready.append(f"{statefulset.name}-{ordinal}")
    if not unready:
        return ""

    verb = "is" if len(unready) == 1 else "are"
    return f"With OrderedReady, {pod.name} is not recreated until {summarize_names(unready)} {verb} Ready"


def is_up(pod: Pod) -> bool:
    return pod.ready and not pod.is_terminating
