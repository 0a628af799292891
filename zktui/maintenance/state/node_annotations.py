"""The annotations that mark a node as cordoned by a run.

The PATCH that cordons a node also writes the run's id, and the PATCH that uncordons it removes the id. If a reply is
lost, any zktui process can therefore read the node to tell the run's cordon from someone else's.

`kubectl uncordon` leaves the id on the node. The id therefore counts only while no other field manager owns the cordon.
"""

import json
from collections.abc import Mapping

from zktui.core.kube.objects import FIELD_MANAGER, Node
from zktui.core.kube.unstructured import get_mapping
from zktui.maintenance.model.outcome import RestoredValues
from zktui.safety.model.object_names import RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION

AUTOSCALER_ANNOTATIONS = {
    "cluster-autoscaler.kubernetes.io/scale-down-disabled": "true",
    "karpenter.sh/do-not-disrupt": "true",
}
"""The annotations that keep the cluster autoscaler and Karpenter from removing a node."""

AnnotationPatch = Mapping[str, str | None]
"""Annotations for a merge patch, in which None removes a key."""
ANONYMOUS_MANAGERS = frozenset({"ancient-changes", "before-first-apply"})
"""The entries in which the API server keeps fields whose writers it has forgotten, as it does beyond ten managers."""


def get_cordon_run_id(node: Node) -> str:
    """Return the id of the run that cordoned this node, or "" if no run is known to have."""
    is_own = node.unschedulable and all(m in (FIELD_MANAGER, *ANONYMOUS_MANAGERS) for m in node.cordon_managers)
    return node.annotations.get(RUN_ANNOTATION, "") if is_own and not get_unproven_run_id(node) else ""


def get_unproven_run_id(node: Node) -> str:
    """Return the id of the run that may or may not own the cordon, because its manager is forgotten. Otherwise ""."""
    is_anonymous = bool(node.cordon_managers) and ANONYMOUS_MANAGERS.issuperset(node.cordon_managers)
    return node.annotations.get(RUN_ANNOTATION, "") if node.unschedulable and is_anonymous else ""


def may_have_run_cordon(node: Node, run_id: str) -> bool:
    """Return whether nothing shows that the run's cordon was removed or replaced."""
    return run_id in (get_cordon_run_id(node), get_unproven_run_id(node))


def build_cordon_annotations(node: Node, run_id: str, *, keep_node: bool) -> AnnotationPatch:
    """Return the run's id and, with `keep_node`, the protection from autoscalers."""
    return {RUN_ANNOTATION: run_id, **(build_protection(node) if keep_node else {})}


def build_protection(node: Node) -> AnnotationPatch:
    """Return the autoscalers' annotations, and their previous values."""
    previous = {key: node.annotations.get(key) for key in AUTOSCALER_ANNOTATIONS}
    # After a kubectl uncordon, the node still has the protection of the earlier cordon.
    previous.update(find_restored_values(node) or {})
    return {SAVED_AUTOSCALER_ANNOTATION: json.dumps(previous, sort_keys=True), **AUTOSCALER_ANNOTATIONS}


def build_uncordon_annotations(node: Node) -> AnnotationPatch:
    """Return the patch that reverts `build_cordon_annotations`."""
    patch: dict[str, str | None] = {}
    if RUN_ANNOTATION in node.annotations:
        patch[RUN_ANNOTATION] = None
    patch.update(build_protection_removal(node))
    return patch


def build_protection_removal(node: Node) -> AnnotationPatch:
    """Return the patch that reverts `build_protection`."""
    restored = find_restored_values(node)
    return {} if restored is None else {SAVED_AUTOSCALER_ANNOTATION: None, **restored}


def find_restored_values(node: Node) -> RestoredValues | None:
    """Return what ending the node's protection restores, or None if it has none. What others have changed stays."""
    if SAVED_AUTOSCALER_ANNOTATION not in node.annotations:
        return None
    try:
        saved = select_autoscaler_values(json.loads(node.annotations[SAVED_AUTOSCALER_ANNOTATION]))
    except ValueError, RecursionError:
        return {}
    return {key: value for key, value in saved.items() if node.annotations.get(key) == AUTOSCALER_ANNOTATIONS[key]}


def select_autoscaler_values(stored: object) -> RestoredValues:
    """Return the values of `AUTOSCALER_ANNOTATIONS` in a stored JSON object, and ignore everything else."""
    values = get_mapping(stored)
    entries = ((key, values[key]) for key in AUTOSCALER_ANNOTATIONS if key in values)
    return {key: value for key, value in entries if value is None or isinstance(value, str)}
