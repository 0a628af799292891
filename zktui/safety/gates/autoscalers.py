"""The signs by which a node autoscaler shows itself."""

from zktui.core.kube.objects import Node

KARPENTER_LABEL = "karpenter.sh/nodepool"
AUTOSCALER_TAINTS = frozenset({"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted", "karpenter.sh/disruption"})
"""The taint keys with which an autoscaler announces that it is removing a node."""
CANDIDATE_TAINT = "DeletionCandidateOfClusterAutoscaler"


def is_karpenter_node(node: Node) -> bool:
    """Return whether Karpenter manages the node. It adds a node for a Pending pod, but never to replace one."""
    return KARPENTER_LABEL in node.labels


def is_being_scaled_down(node: Node) -> bool:
    return any(taint.key in AUTOSCALER_TAINTS for taint in node.taints)


POOL_LABELS = (
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
    "agentpool",
    "kops.k8s.io/instancegroup",
)


def find_pool(node: Node) -> str | None:
    """Return `label=value` for the node's pool, "" if it has none, or None if the node needs no replacement."""
    if is_karpenter_node(node):
        return None
    return next((f"{label}={node.labels[label]}" for label in POOL_LABELS if label in node.labels), "")
