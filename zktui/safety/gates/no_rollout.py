"""The No rollout gate: the evicted pod is terminated, and is recreated as it was."""

from collections.abc import Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.availability import describe_not_yet_available
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.safety.gates.phrases import describe_not_ready_node, describe_stale
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.gates.request import GateInput, Verdict
from zktui.safety.gates.rollout_in_progress import (
    describe_active_update,
    describe_paused_update,
    describe_rollout_holder,
)
from zktui.safety.model.finding import UPGRADE_CODE, Action, ActionKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Rule
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.recreation import (
    check_recreation,
    describe_update_in_progress,
    format_rollout_status_command,
)
from zktui.safety.snapshot.scheduling.successor import get_next_revision
from zktui.util.text import summarize_names


def iter_no_rollout_verdicts(
    snapshot: ClusterSnapshot, request: GateInput, stop: Stop, pod: Pod, now: float
) -> Iterator[Verdict]:
    """Yield each reason why the member's pod would not be recreated as it is, and then the open gate.

    No rolling update may be in progress, all other pods must be available, no lower ordinal may be missing under
    OrderedReady, and the revision must stay the same.
    """
    ensemble = request.ensemble
    if not_ready_gate := check_node_ready(snapshot, pod):
        yield Verdict(Rule.NODE_READY, not_ready_gate)

    if pod.spec.restart_policy != "Always":
        reason = f"{pod.name} has the restartPolicy {pod.spec.restart_policy}, so its server may not be restarted"
        yield Verdict(Rule.CONTAINER_RESTART, Gate(GateName.NO_ROLLOUT, GateStatus.BLOCKED, reason, snapshot.at))

    all_pods = snapshot.get_member_pods(ensemble)
    for owner_group in ensemble.parts:
        group_pods = [other for other in all_pods if owner_group.owns(other)]
        yield from _iter_group_verdicts(snapshot, ensemble, owner_group, group_pods, pod, now)

    group = ensemble.get_owner_group(pod)
    observation = snapshot.get_statefulset(group)
    if group.controller is not None:
        yield Verdict(Rule.RECREATION, check_recreation(group, pod, snapshot.at))
    elif observation.value is not None:
        pods = [other for other in all_pods if group.owns(other)]
        yield from _iter_recreation_verdicts(request, observation.value, pods, pod, observation.at)

    if stop.applies(Rule.NO_UPDATE):
        evidence = f"No update in progress (revision {pod.revision or 'unchanged'})"
    else:
        evidence = f"Nothing keeps {pod.name} from being replaced"
    at = observation.at if group.controller is None else snapshot.at
    yield Verdict(None, Gate(GateName.NO_ROLLOUT, GateStatus.OK, evidence, at))


def _iter_recreation_verdicts(
    request: GateInput, statefulset: StatefulSet, pods: Sequence[Pod], pod: Pod, at: float
) -> Iterator[Verdict]:
    """Under OrderedReady, Kubernetes 1.37 did not recreate an evicted ordinal 2 while ordinal 0 was unready."""
    name = GateName.NO_ROLLOUT
    if missing := unready_ordinals_reason(statefulset, pods, pod):
        if _is_recovering(request):
            gate = Gate(name, GateStatus.WAITING, missing, at, remedy="Waiting for the lower ordinals to become Ready")
        else:
            gate = Gate(name, GateStatus.BLOCKED, missing, at, remedy="Restore the lower ordinals first")
        yield Verdict(Rule.RECREATION, gate)

    if sum(1 for other in pods if not other.is_terminating) > statefulset.replicas:
        reason = f"{statefulset.name} is scaling down to {statefulset.replicas}, so {pod.name} may not be recreated"
        yield Verdict(Rule.RECREATION, Gate(name, GateStatus.WAITING, reason, at))

    revision = get_next_revision(statefulset, pod)
    if pod.revision and revision and pod.revision != revision:
        reason = f"Evicting {pod.name} also upgrades it: revision {pod.revision} → {revision}"
        action = Action(ActionKind.OVERRIDE, pod.name, f"evict and upgrade {pod.name}")
        yield Verdict(Rule.SAME_REVISION, Gate.blocked_until(action, name, reason, at, code=UPGRADE_CODE))


def _is_recovering(request: GateInput) -> bool:
    """Return whether a member of this ensemble that the operation has moved has not rejoined yet."""
    return any(moved.ensemble_uid == request.ensemble.key.uid and not moved.has_rejoined for moved in request.moved)


def _iter_group_verdicts(
    snapshot: ClusterSnapshot, ensemble: Ensemble, group: Ensemble, pods: Sequence[Pod], pod: Pod, now: float
) -> Iterator[Verdict]:
    """Yield a closed gate while an update replaces this group's pods, and while one of them is not yet available.

    A rolling update deletes pods without consulting any PDB.
    """
    name = GateName.NO_ROLLOUT
    if group.controller is not None:
        if reason := describe_update_in_progress(group, pods):
            command = format_rollout_status_command(group)
            gate = Gate(name, GateStatus.WAITING, reason, snapshot.at, remedy=command, command=command)
            yield Verdict(Rule.NO_UPDATE, gate)
        return

    observation = snapshot.get_statefulset(group)
    at = observation.at
    if observation.value is None or not observation.is_fresh(now):
        status = GateStatus.BLOCKED if observation.denied or observation.absent else GateStatus.WAITING
        reason = observation.reason or describe_stale("StatefulSet")
        yield Verdict(None, Gate(name, status, reason, at, is_unread=observation.has_failed))
        return

    statefulset = observation.value
    if reason := _update_reason(snapshot, ensemble, statefulset, pods):
        resource = f"sts/{statefulset.name}"
        command = command_hints.format_kubectl("rollout", "status", resource, namespace=statefulset.namespace)
        yield Verdict(Rule.NO_UPDATE, Gate(name, GateStatus.WAITING, reason, at, remedy=command, command=command))

    if reason := describe_not_yet_available(statefulset, pods, pod.uid):
        remedy = "Waiting for minReadySeconds to pass"
        yield Verdict(Rule.RECREATION, Gate(name, GateStatus.WAITING, reason, at, remedy=remedy))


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
