"""The `control-plane` and `volumes` node checks, and what all node checks share. Each is a function of a snapshot.

The rule: what was healthy before a node was cordoned must be healthy again before the run goes on. What was already
broken never blocks, except on the control plane. A failed read leaves a check unmet, unless it can never succeed. Each
`check_*` function returns None if the snapshot's scope lacks what the check needs.
"""

from collections.abc import Sequence

from zktui.core.kube.objects import Node, PersistentVolume, Pod
from zktui.maintenance.model.node_checks import CheckStatus, NodeCheckResult, WaitReason
from zktui.maintenance.model.options import NodeCheck
from zktui.safety.gates.no_rollout import is_up
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Pods
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state

ETCD_LABEL = "node-role.kubernetes.io/etcd"
API_SERVER_LABELS = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",  # RKE1
    "node.kubernetes.io/microk8s-controlplane",
)
MAX_NAMED_PROBLEMS = 3
MAX_MESSAGE_LENGTH = 200
NOT_RECORDED = "nothing was recorded before the drain"


def build_result(check: NodeCheck, problems: Sequence[WaitReason], success: str) -> NodeCheckResult:
    """Return the result that names the first problems, or that says `success` if there are none."""
    if not problems:
        return NodeCheckResult(check, CheckStatus.PASSED, success)

    named = problems[:MAX_NAMED_PROBLEMS]
    detail = "; ".join(map(str, named))
    if hidden := len(problems) - len(named):
        detail += f"; and {hidden} more"

    # The problems after the first that has a changing state tend to come and go too.
    lasting = next((named[: index + 1] for index, problem in enumerate(named) if problem.state), ())
    return NodeCheckResult(check, CheckStatus.UNMET, detail, tuple(problem.summary for problem in lasting))


def describe_unready(pod: Pod, prefix: str = "") -> WaitReason:
    """Return a clause on a pod that is not up, with the reason that kubectl would show."""
    reason = "its readiness check does not pass" if pod.status == "Running" else pod.status
    message = f": {pod.message[:MAX_MESSAGE_LENGTH].rstrip('. ')}" if pod.message else ""
    return WaitReason(f"{prefix}pod {pod.namespace}/{pod.name} is not Ready", f"{reason}{message}")


# --- control-plane ----------------------------------------------------------------------------------------------------


def is_control_plane(node: Node) -> bool:
    return any(label in node.labels for label in (ETCD_LABEL, *API_SERVER_LABELS))


def list_control_plane(snapshot: ClusterSnapshot) -> list[Node]:
    return [node for node in snapshot.nodes.value or () if is_control_plane(node)]


def is_needed_for_api(snapshot: ClusterSnapshot, name: str, *, assume_ready: bool) -> bool:
    """Return whether etcd has no majority without this node, or no API server runs.

    `assume_ready` counts the other nodes even if they are NotReady now.
    """
    nodes = list_control_plane(snapshot)
    voters = {node.name for node in nodes if ETCD_LABEL in node.labels} or {node.name for node in nodes}
    servers = {node.name for node in nodes if any(label in node.labels for label in API_SERVER_LABELS)}
    up = {node.name for node in nodes if node.name != name and (assume_ready or node.ready is True)}

    loses_etcd_majority = name in voters and 2 * len(voters & up) <= len(voters)
    loses_last_api_server = name in servers and not servers & up
    return loses_etcd_majority or loses_last_api_server


def check_control_plane(snapshot: ClusterSnapshot, name: str) -> NodeCheckResult | None:
    """Require every control-plane node other than this one, and each of its static pods, to be Ready."""
    problems = [WaitReason(snapshot.nodes.reason)] if snapshot.nodes.value is None else []
    others = [node for node in list_control_plane(snapshot) if node.name != name]
    for node in others:
        pods = snapshot.pods_by_node.get(node.name)
        if pods is None:
            return None
        if node.ready is not True:
            problems.append(WaitReason(f"control-plane node {node.name} is NotReady"))
        elif pods.value is None:
            problems.append(WaitReason(pods.reason))
        else:
            static = (pod for pod in pods.value if pod.mirror and pod.phase != "Succeeded")
            problems += [describe_unready(pod, "static ") for pod in static if not is_up(pod)]

    success = "the other control-plane nodes are Ready" if others else ""
    return build_result(NodeCheck.CONTROL_PLANE, problems, success)


# --- volumes ----------------------------------------------------------------------------------------------------------


def list_volume_users(node: Node, pods: Pods) -> list[Pod]:
    """Return the pods on a drained node that could explain a volume that is still in use."""
    if not node.volumes_in_use:
        return []
    return [pod for pod in pods if pod.spec.claims and not pod.is_finished and not pod.is_terminating]


def check_volumes(snapshot: ClusterSnapshot, node: Node, pods: Pods) -> NodeCheckResult | None:
    """Require that only the pods that stay on the node use a volume.

    Kubernetes waits six minutes before it detaches a volume from a node that has not reported it unmounted.
    """
    users = list_volume_users(node, pods)
    if any(pod.namespace not in snapshot.claims for pod in users):
        return None
    for pod in users:
        for read in (snapshot.claims[pod.namespace], snapshot.volumes):
            if read.value is None:
                status = CheckStatus.NOT_CHECKED if read.denied else CheckStatus.UNMET
                return NodeCheckResult(NodeCheck.VOLUMES, status, read.reason)

    remaining = list(node.volumes_in_use)
    # A volume without a handle matches any name of its driver, so it must choose last.
    for volume in sorted(_list_volumes(snapshot, users), key=lambda volume: not volume.handle):
        if own := next((name for name in remaining if _is_attached_as(volume, name)), None):
            remaining.remove(own)

    problems = [WaitReason(f"volume {name.removeprefix('kubernetes.io/csi/')} is still in use") for name in remaining]
    return build_result(NodeCheck.VOLUMES, problems, "no volume of an evicted pod is in use")


def _list_volumes(snapshot: ClusterSnapshot, pods: Sequence[Pod]) -> list[PersistentVolume]:
    """Return the distinct volumes that the pods' PVCs are bound to."""
    by_claim = build_scheduling_state(snapshot).volumes
    by_name: dict[str, PersistentVolume] = {}
    for pod in pods:
        for claim in pod.spec.claims:
            volume = by_claim.get((pod.namespace, claim))
            if volume is not None:
                by_name[volume.name] = volume
    return list(by_name.values())


def _is_attached_as(volume: PersistentVolume, name: str) -> bool:
    """Return whether `name` can be the volume's. Each driver derives the handle of a legacy volume in its own way."""
    prefix = f"kubernetes.io/csi/{volume.driver}^"
    return name == prefix + volume.handle if volume.handle else name.startswith(prefix)
