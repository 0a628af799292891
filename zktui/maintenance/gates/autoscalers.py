"""The signs by which a node autoscaler shows itself."""

from zktui.core.kube.objects import Node
from zktui.maintenance.model.object_names import SAVED_AUTOSCALER_ANNOTATION

KARPENTER_LABEL = "karpenter.sh/nodepool"
AUTOSCALER_TAINTS = frozenset({"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted", "karpenter.sh/disruption"})
"""The taint keys with which an autoscaler announces that it is removing a node."""
CANDIDATE_TAINT = "DeletionCandidateOfClusterAutoscaler"
_ANNOTATION_PREFIXES = ("cluster-autoscaler.kubernetes.io/", "karpenter.sh/")


def is_karpenter_node(node: Node) -> bool:
    """Return whether Karpenter manages the node. It adds a node for a Pending pod, but never to replace one."""
    return KARPENTER_LABEL in node.labels


def is_being_scaled_down(node: Node) -> bool:
    return any(taint.key in AUTOSCALER_TAINTS for taint in node.taints)


def has_autoscaler_sign(node: Node) -> bool:
    """Return whether the node shows that the cluster has an autoscaler. A run's own annotations do not."""
    is_candidate = any(taint.key == CANDIDATE_TAINT for taint in node.taints)
    is_annotated = any(key.startswith(_ANNOTATION_PREFIXES) for key in node.annotations)
    is_annotated_by_others = is_annotated and SAVED_AUTOSCALER_ANNOTATION not in node.annotations
    return is_karpenter_node(node) or is_being_scaled_down(node) or is_candidate or is_annotated_by_others
