"""Finds the Ready pods that the StatefulSet controller does not yet count as available.

The controller waits until a pod has been Ready for `minReadySeconds`. This module relies on the controller's own count,
never on the local clock.
"""

from collections.abc import Iterable

from zktui.core.kube.objects import Pod, StatefulSet


def find_pods_not_yet_available(owner: StatefulSet, pods: Iterable[Pod]) -> tuple[Pod, ...]:
    """Return the pods that are Ready but not yet available, which are those that became Ready last."""
    if not owner.min_ready_seconds:
        return ()
    # availableReplicas includes terminating pods while they are Ready.
    ready = sorted((pod for pod in pods if pod.ready), key=lambda pod: pod.ready_since or 0.0)
    return tuple(pod for pod in ready[owner.available_replicas :] if not pod.is_terminating)


def describe_not_yet_available(owner: StatefulSet, pods: Iterable[Pod], exclude_uid: str = "") -> str:
    """Return a message that names the Ready pods that are not yet available, or "" if there are none.

    `pods` must be all pods of the StatefulSet.
    """
    names = [pod.name for pod in find_pods_not_yet_available(owner, pods) if pod.uid != exclude_uid]
    if not names:
        return ""
    return f"{', '.join(names)} not available yet: Ready for less than minReadySeconds ({owner.min_ready_seconds}s)"
