"""Predict how an evicted pod is recreated when it has no StatefulSet and only its controller's name is known.

A ReplicaSet creates the next pod at once, under another name. A custom set reuses the name. A bare pod is not
recreated.
"""

from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.manager_profiles import STRIMZI, STRIMZI_ROLL_ANNOTATION
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.owners import BARE_POD_KIND, keeps_name
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.finding import Action, ActionKind, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.unknown_servers import ReplacementTracker, create_tracker, is_related
from zktui.util.structs import replace


def describe_update_in_progress(group: Ensemble, pods: Sequence[Pod]) -> str:
    """Return a message if the group's Deployment is replacing its pods, or else "". Each ReplicaSet is a revision."""
    replicaset_uids = {pod.owner.uid for pod in pods if pod.owner is not None and group.owns(pod)}
    if group.controller is None or len(replicaset_uids) < 2:
        return ""
    return f"{group.owner_names[0]} has a rollout in progress ({len(replicaset_uids)} revisions)"


def format_rollout_status_command(group: Ensemble) -> str:
    """Return the kubectl command that shows the progress of the group's update."""
    return command_hints.format_kubectl("rollout", "status", group.owner_names[0], namespace=group.namespace)


def check_recreation(group: Ensemble, pod: Pod, at: float) -> Gate:
    """Evaluate the No rollout gate for a pod that does not belong to a StatefulSet."""
    if group.controller is not None and group.controller.kind == BARE_POD_KIND:
        action = Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to evict it permanently")
        reason = f"{pod.name} has no controller and will not be recreated"
        return Gate.blocked_until(action, GateName.NO_ROLLOUT, reason, at)
    return Gate(GateName.NO_ROLLOUT, GateStatus.OK, f"{group.owner_names[0]} will recreate the pod", at)


def list_recreation_findings(ensemble: Ensemble) -> list[Finding]:
    """Return the review's findings about owners that are not StatefulSets."""
    findings: list[Finding] = []
    for group in ensemble.owner_groups or (ensemble,):
        if group.controller is not None and group.controller.kind == STRIMZI.pod_set_kind:
            text = (
                f"The Strimzi operator recreates the evicted pods of {group.owner_names[0]}. "
                f"It also restarts any pod annotated with {STRIMZI_ROLL_ANNOTATION}"
            )
            findings.append(Finding(FindingLevel.INFO, text, code="strimzi"))
    return findings


# --- successors ---


def build_replacement_tracker(pod: Pod) -> ReplacementTracker | None:
    """Return a tracker that identifies the pod's successor.

    Return None if the successor has the same name.
    """
    if keeps_name(pod):
        return None
    return replace(create_tracker(pod), siblings=frozenset((pod.uid,)))


def record_siblings(tracker: ReplacementTracker, pod: PodKey, pods: Sequence[Pod]) -> ReplacementTracker:
    """Return the tracker with the pod's current siblings, none of which is its successor.

    Call this while the pod still exists.
    """
    siblings = frozenset(other.uid for other in pods if is_related(pod, tracker, other))
    return replace(tracker, siblings=siblings | {pod.uid})


def find_successors(deleted: PodKey, tracker: ReplacementTracker | None, pods: Sequence[Pod]) -> list[Pod]:
    if tracker is None:
        return [
            pod
            for pod in pods
            if (pod.namespace, pod.name) == (deleted.namespace, deleted.name) and pod.uid != deleted.uid
        ]
    return [pod for pod in pods if pod.uid not in tracker.siblings and is_related(deleted, tracker, pod)]
