"""Who makes a pod, and recreates it: its controller, or the Deployment behind that.

A Deployment makes another ReplicaSet with each change of its template. Its own UID is not told by its pods, so it is
known by its name.
"""

from __future__ import annotations

from zktui.core.kube.objects import TEMPLATE_HASHES, Owner, Pod

BARE = "Pod"
"""Kind of the maker of a pod without a controller: nobody recreates it, but by hand under the same name."""
_BY_NAME = (BARE, *TEMPLATE_HASHES.values())
"""Kinds of makers that are known by their names."""


def maker_of(pod: Pod) -> Owner:
    """The UID is that of the pod's controller, also where the maker stands behind that."""
    kind, name = pod.workload
    return Owner(kind, name, pod.owner.uid if pod.owner is not None else pod.uid)


def made_by(maker: Owner, pod: Pod) -> bool:
    """Whether this is one of the maker's pods; both are of one namespace."""
    return (pod.owner is not None and pod.owner.uid == maker.uid) or same_maker(maker, maker_of(pod))


def same_maker(one: Owner, other: Owner) -> bool:
    """Within one namespace."""
    return one.uid == other.uid or (one.kind in _BY_NAME and (one.kind, one.name) == (other.kind, other.name))


def is_statefulset(owner: Owner | None) -> bool:
    """Kubernetes' own, and not another group's kind of that name."""
    return owner is not None and owner.kind == "StatefulSet" and owner.api_version in ("", "apps/v1")
