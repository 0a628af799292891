"""Builds JSON patches that add or remove one node taint and leave the others unchanged.

`spec.taints` is an atomic list: core/v1 NodeSpec has no merge key or patch strategy for it. A merge patch, even a
strategic one, therefore replaces the whole list, while a JSON patch changes one item.

A patch that adds a taint sets the resourceVersion that was read. It is rejected with a 409 if the node has changed
since, because the node may have recovered. A patch that removes a taint only requires the taint to be at the same index
(otherwise 422), because the kubelet of a node that has just recovered writes often.
"""

from collections.abc import Mapping

from zktui.core.kube.objects import Node, Taint

PatchOperation = dict[str, object]


def build_taint_patch(
    node: Node, taint: Taint, *, present: bool = True, annotations: Mapping[str, str | None] | None = None
) -> list[PatchOperation]:
    """Return a patch that adds the taint to the node as it was read, or removes it if `present` is false.

    The same patch sets `annotations`. A value of None removes that annotation.
    """
    taint_ops = _build_add_ops(node, taint) if present else _build_remove_ops(node, taint)
    return [*taint_ops, *_build_annotation_ops(node, annotations or {})]


def _build_add_ops(node: Node, taint: Taint) -> list[PatchOperation]:
    pin_version: PatchOperation = {"op": "replace", "path": "/metadata/resourceVersion", "value": node.resource_version}
    if _find_indexes(node, taint):
        return [pin_version]
    entry = {"key": taint.key, "value": taint.value, "effect": taint.effect}
    if node.taints:
        return [pin_version, {"op": "add", "path": "/spec/taints/-", "value": entry}]
    return [pin_version, {"op": "add", "path": "/spec/taints", "value": [entry]}]


def _build_remove_ops(node: Node, taint: Taint) -> list[PatchOperation]:
    """Return operations that remove the matching taints, last first, so that the other indexes stay valid."""
    operations: list[PatchOperation] = [{"op": "test", "path": "/metadata/uid", "value": node.uid}]
    for index in reversed(_find_indexes(node, taint)):
        operations += _build_remove_at(index, taint)
    return operations


def _build_remove_at(index: int, taint: Taint) -> list[PatchOperation]:
    return [
        {"op": "test", "path": f"/spec/taints/{index}/key", "value": taint.key},
        {"op": "test", "path": f"/spec/taints/{index}/effect", "value": taint.effect},
        {"op": "remove", "path": f"/spec/taints/{index}"},
    ]


def _find_indexes(node: Node, taint: Taint) -> list[int]:
    """Return the indexes of the node's taints that have the same key and effect."""
    return [
        index
        for index, existing in enumerate(node.taints)
        if (existing.key, existing.effect) == (taint.key, taint.effect)
    ]


def _build_annotation_ops(node: Node, annotations: Mapping[str, str | None]) -> list[PatchOperation]:
    to_set = {key: value for key, value in annotations.items() if value is not None}
    if to_set and not node.annotations:
        return [{"op": "add", "path": "/metadata/annotations", "value": to_set}]

    operations: list[PatchOperation] = []
    for key, value in to_set.items():
        operations.append({"op": "add", "path": _to_annotation_pointer(key), "value": value})
    for key, value in annotations.items():
        if value is None and key in node.annotations:
            operations.append({"op": "remove", "path": _to_annotation_pointer(key)})
    return operations


def _to_annotation_pointer(key: str) -> str:
    """Return the JSON pointer of an annotation, with `/` and `~` escaped as in RFC 6901."""
    escaped = key.replace("~", "~0").replace("/", "~1")
    return f"/metadata/annotations/{escaped}"
