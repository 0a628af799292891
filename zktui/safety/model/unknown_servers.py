"""ZooKeeper servers that belong to no known ensemble, and the identification of their successors.

Their quorum is unknown, so the only possible guarantee is that no two of them are down at once.
"""

from msgspec import Struct

from zktui.core.discovery.detect import detect_server
from zktui.core.kube.objects import Pod, PodKey

UNKNOWN_SERVER_CODE = "unknown-zookeeper"
DATA_LOSS_CODE = "data-loss"


class ReplacementTracker(Struct, frozen=True):
    """The owner and the sibling pods of a server before its eviction, by which its replacement is recognized."""

    owner_uid: str = ""
    """The UID of the pod's controller, or "" for a bare pod, which is not recreated."""
    workload_name: str = ""
    """The name of the controller's own controller. A Deployment creates a new ReplicaSet for each revision."""
    siblings: frozenset[str] = frozenset()
    """The UIDs of the related pods as last read before the eviction, including the pod's own."""
    responds: bool = False
    """Whether the server or a sibling has responded to `srvr`. If so, the successor must respond too."""


def format_unknown_server_code(pod: Pod | PodKey) -> str:
    """Return the `--acknowledge` code that accepts the eviction of this pod."""
    return f"{UNKNOWN_SERVER_CODE}:{pod.namespace}/{pod.name}"


def get_confirmation(code: str) -> str:
    """Return the pod name that the user must type to acknowledge this code, or "" if a key press is enough."""
    if not code.startswith((f"{UNKNOWN_SERVER_CODE}:", f"{DATA_LOSS_CODE}:")):
        return ""
    _, _, pod_name = code.rpartition("/")
    return pod_name


def find_server_evidence(pod: Pod) -> tuple[str, ...]:
    """Return the evidence that the pod runs a ZooKeeper server, or nothing if it does not."""
    detection = detect_server(pod)
    return detection.evidence if detection is not None else ()


def create_tracker(pod: Pod) -> ReplacementTracker:
    if pod.owner is None:
        return ReplacementTracker()
    kind, name = pod.workload
    return ReplacementTracker(owner_uid=pod.owner.uid, workload_name=name if kind != pod.owner.kind else "")


def is_related(original: PodKey, tracker: ReplacementTracker, pod: Pod) -> bool:
    """Return whether the pod has the original's owner, workload or name. A bare pod may be recreated manually."""
    if pod.namespace != original.namespace or pod.is_finished:
        return False
    other = create_tracker(pod)
    same_owner = bool(tracker.owner_uid) and other.owner_uid == tracker.owner_uid
    same_workload = bool(tracker.workload_name) and other.workload_name == tracker.workload_name
    return same_owner or same_workload or pod.name == original.name
