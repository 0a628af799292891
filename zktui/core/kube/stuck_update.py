"""Finds the pod on which the rolling update of a StatefulSet is stuck.

With OrderedReady, the controller updates no pod until all are Ready. A pod that a bad template keeps from becoming
Ready therefore outlives the rollback or the correction of that template, until someone deletes it.
"""

from collections.abc import Sequence

from zktui.core.kube.objects import ContainerExit, Pod, StatefulSet

ROUTINE_WAITS = ("", "ContainerCreating", "PodInitializing", "CrashLoopBackOff")
"""The reasons for which a container waits that name no fault of their own."""


def find_stuck_pod(statefulset: StatefulSet, pods: Sequence[Pod]) -> Pod | None:
    """Return the pod that the controller waits for and does not replace, although it would get another revision.

    The current revision is the last one with which all pods were Ready, so a pod of it must show a fault. For a pod of
    a revision that was given up, it is enough that it has not been Ready since it started.
    """
    is_ordered = statefulset.pod_management == "OrderedReady" and statefulset.update_strategy == "RollingUpdate"
    is_observed = statefulset.observed_generation >= statefulset.generation
    if not is_ordered or not is_observed:
        return None

    pods_by_name = {pod.name: pod for pod in pods}
    for index in range(statefulset.replicas):
        pod = pods_by_name.get(f"{statefulset.name}-{statefulset.first_ordinal + index}")
        if pod is None or pod.is_terminating or pod.is_finished:
            return None  # The controller creates this pod before it looks at a higher one.
        if not pod.ready:
            return pod if _is_stuck(statefulset, pod, index) else None
    return None


def _is_stuck(statefulset: StatefulSet, pod: Pod, index: int) -> bool:
    is_held = index < statefulset.partition
    next_revision = statefulset.current_revision if is_held else statefulset.update_revision
    if not pod.revision or not next_revision or pod.revision == next_revision:
        return False

    is_given_up = pod.revision not in (statefulset.current_revision, statefulset.update_revision)
    return has_fault(pod) or (is_given_up and not _has_been_ready(pod))


def has_fault(pod: Pod) -> bool:
    """Return whether a pod that is not Ready fits no node, cannot start a container, or crashes before it is Ready."""
    if pod.is_unschedulable or any(wait.reason not in ROUTINE_WAITS for wait in pod.waits):
        return True

    exits = [*pod.exits, *pod.terminated]
    if pod.init_container is not None and pod.init_container.last_exit is not None:
        exits.append(pod.init_container.last_exit)
    return any(_get_start(ended) >= (pod.unready_since or 0.0) for ended in exits)


def _get_start(ended: ContainerExit) -> float:
    """The runtime reports no start for a command that it could not run."""
    return ended.finished_at if ended.reason == "StartError" else ended.started_at


def _has_been_ready(pod: Pod) -> bool:
    """Return whether the pod has been Ready since the latest start of a container."""
    starts = [started_at for _, started_at in pod.start_times]
    starts += map(_get_start, (*pod.exits, *pod.terminated))
    return bool(starts) and pod.unready_since is not None and pod.unready_since > max(starts)
