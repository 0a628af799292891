"""Detection of disruptions by others: their taints, their cordons, and pods that they have marked for disruption."""

from collections.abc import Collection, Iterable

from zktui.core.kube.objects import Taint
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.autoscalers import AUTOSCALER_TAINTS, CANDIDATE_TAINT
from zktui.safety.model.finding import TERMINATING_NODE_CODE
from zktui.safety.model.options import StopOptions
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot

KURED_TAINT = "weave.works/kured-node-reboot"
"""Marks a node that waits for kured's lock. kured announces the reboot itself only by its cordon."""
TERMINATION_TAINTS = AUTOSCALER_TAINTS | {
    "cloud.google.com/impending-node-termination",
    "aws-node-termination-handler/spot-itn",
    "aws-node-termination-handler/scheduled-maintenance",
}
"""The taint keys of a node that still runs, and that another program intends to remove."""
SHUTDOWN_TAINTS = frozenset({"node.kubernetes.io/out-of-service", "node.cloudprovider.kubernetes.io/shutdown"})
DISRUPTION_TAINTS = TERMINATION_TAINTS | SHUTDOWN_TAINTS
"""The taint keys with which other programs announce that they are removing a node."""
_CONDITION_TAINTS = frozenset(
    f"node.kubernetes.io/{name}" for name in ("not-ready", "unreachable", "unschedulable", "network-unavailable")
)


def is_lifecycle_taint(key: str) -> bool:
    """Return whether the taint reports a passing state of the node, instead of reserving it for certain pods."""
    is_pressure = key.startswith("node.kubernetes.io/") and key.endswith("-pressure")
    is_from_cloud = key.startswith("node.cloudprovider.kubernetes.io/")
    return is_pressure or is_from_cloud or key in _CONDITION_TAINTS or key in DISRUPTION_TAINTS


def _describe_notice(taint: Taint) -> str:
    """Describe a taint that only announces a possible disruption and never pauses a run. Return "" for any other."""
    if taint.key == CANDIDATE_TAINT:
        return "the cluster autoscaler may delete it"
    if taint.key == KURED_TAINT:
        return "kured is waiting to reboot it"
    return ""


def find_disruption_notices(snapshot: ClusterSnapshot, nodes: Iterable[str]) -> tuple[PauseReason, ...]:
    """Return a notice for each of these nodes that another program may disrupt later."""
    reasons: list[PauseReason] = []
    for name in sorted(set(nodes)):
        for taint in _get_taints(snapshot, name):
            if notice := _describe_notice(taint):
                code = "kured" if taint.key == KURED_TAINT else "candidate"
                reasons.append(PauseReason(code, name, f"{build_taint_reason(name, taint.key).text}: {notice}"))
    return tuple(reasons)


def find_foreign_disruptions(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    evicted: frozenset[str],
    drained: str = "",
    waived: Collection[str] = (),
) -> tuple[PauseReason, ...]:
    """Return the disruptions of this ensemble by others. `evicted` has the UIDs of the pods that this run evicted.

    An autoscaler may remove the node that this run has `drained`, because that is what it does with an empty node. The
    termination taints of the `waived` nodes do not count either.
    """
    reasons: list[PauseReason] = []
    pods = snapshot.get_member_pods(ensemble)
    for pod in pods:
        if pod.disruption_target and pod.uid not in evicted:
            text = f"{pod.name} is being disrupted by someone else ({pod.disruption_target})"
            reasons.append(PauseReason("disrupted", f"{pod.uid} {pod.disruption_target}", text))

    member_nodes = {pod.node for pod in pods if pod.node} | set(snapshot.target_nodes)
    for name in sorted(member_nodes):
        taints = _get_taints(snapshot, name)
        foreign = DISRUPTION_TAINTS
        if name in waived:
            foreign = SHUTDOWN_TAINTS
        elif name == drained:
            foreign -= AUTOSCALER_TAINTS
        if keys := sorted({taint.key for taint in taints} & foreign):
            reasons.append(build_taint_reason(name, keys[0]))
    return tuple(reasons)


def format_terminating_code(node: str) -> str:
    return f"{TERMINATING_NODE_CODE}:{node}"


def list_waived_nodes(nodes: Iterable[str], options: StopOptions) -> frozenset[str]:
    """Return those of a run's nodes whose termination taint the user has acknowledged."""
    return frozenset(name for name in nodes if format_terminating_code(name) in options.acknowledged)


def find_termination_taint(snapshot: ClusterSnapshot, node: str) -> str | None:
    """Return the key of the node's taint that an acknowledgment can waive. A node that is shut down has none."""
    keys = {taint.key for taint in _get_taints(snapshot, node)}
    if keys & SHUTDOWN_TAINTS:
        return None
    return min(keys & TERMINATION_TAINTS, default=None)


def _get_taints(snapshot: ClusterSnapshot, name: str) -> tuple[Taint, ...]:
    node = snapshot.find_any_node(name).value
    return node.taints if node is not None else ()


def build_taint_reason(node: str, key: str) -> PauseReason:
    return PauseReason("taint", f"{node} {key}", f"{node} has the taint {key}")
