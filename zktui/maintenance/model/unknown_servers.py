"""ZooKeeper servers that belong to no known ensemble, and how the successor of one is known.

Nobody tells who is in quorum with whom there: what is left is that never two of them are away at once.
"""

from __future__ import annotations

from msgspec import Struct

from zktui.core.discovery.detect import detect_server
from zktui.core.kube.objects import Pod, PodKey

CODE = "unknown-zookeeper"
DATA_LOSS = "data-loss"


class Lineage(Struct, frozen=True):
    """Of one such server: who makes pods like it, and which there were before it went."""

    owner: str = ""
    """UID of its controller; empty for a bare pod, which nobody makes again."""
    maker: str = ""
    """Name of the controller's own controller: a Deployment makes another ReplicaSet with each revision."""
    kin: frozenset[str] = frozenset()
    """UIDs of the pods of this lineage as last read before it went, its own among them."""
    answers: bool = False
    """It, or one of its kin, has answered `srvr`: then its successor has to as well."""


def code_of(pod: Pod | PodKey) -> str:
    """What is acknowledged by `--acknowledge`: this very pod."""
    return f"{CODE}:{pod.namespace}/{pod.name}"


def word_of(code: str) -> str:
    """The name that must be typed to accept a finding of this code; empty where a key is enough."""
    return code.rpartition("/")[2] if code.startswith((f"{CODE}:", f"{DATA_LOSS}:")) else ""


def looks_like_a_server(pod: Pod) -> tuple[str, ...]:
    """Why the pod is taken for a ZooKeeper server, in words; empty when it is not."""
    found = detect_server(pod)
    return found.evidence if found is not None else ()


def lineage_of(pod: Pod) -> Lineage:
    if pod.owner is None:
        return Lineage()
    kind, name = pod.workload
    return Lineage(pod.owner.uid, name if kind != pod.owner.kind else "")


def related(gone: PodKey, lineage: Lineage, pod: Pod) -> bool:
    """Of the same owner, of its owner, or of the same name: also a bare pod may be recreated by hand."""
    if pod.namespace != gone.namespace or pod.is_finished:
        return False
    other = lineage_of(pod)
    same_owner = bool(lineage.owner) and other.owner == lineage.owner
    return same_owner or (bool(lineage.maker) and other.maker == lineage.maker) or pod.name == gone.name
