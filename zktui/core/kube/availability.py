"""Which Ready pods a StatefulSet's controller does not yet call available.

It waits for `minReadySeconds` of readiness before it goes on. How many have come so far is its own count: the clock of
anyone who reads it is not asked.
"""

from __future__ import annotations

from collections.abc import Iterable

from zktui.core.kube.objects import Pod, StatefulSet


def not_yet_available(owner: StatefulSet, pods: Iterable[Pod]) -> tuple[Pod, ...]:
    """Of all its pods those that are Ready, but not for long enough: the ones that became so last."""
    if not owner.min_ready_seconds:
        return ()
    # Its count has those that terminate as well, as long as they are Ready.
    ready = sorted((pod for pod in pods if pod.ready), key=lambda pod: pod.ready_since or 0.0)
    return tuple(pod for pod in ready[owner.available_replicas :] if not pod.terminating)


def awaited(owner: StatefulSet, pods: Iterable[Pod], besides: str = "") -> str:
    """The same in words, without the pod of this UID; empty when there is none. `pods` are all of them."""
    names = [pod.name for pod in not_yet_available(owner, pods) if pod.uid != besides]
    if not names:
        return ""
    return f"{', '.join(names)} not available yet: Ready for less than minReadySeconds ({owner.min_ready_seconds} s)"
