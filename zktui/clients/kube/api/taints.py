"""Changing one taint of a node, and leaving the others as they are.

`spec.taints` is an atomic list (core/v1 NodeSpec has neither a merge key nor a patch strategy for it): a merge patch, a
strategic one too, replaces all of it. A JSON patch changes one item.

A taint is added only to the node as it was read, whose resourceVersion the patch sets: it is refused (409) when anybody
has changed the node since, which may be back. To take one off, it is enough that it still stands where it was read
(else 422): the kubelet of a node that has just come back writes often.
"""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.kube.objects import Node, Taint

Operation = dict[str, object]


def taint_patch(
    node: Node, taint: Taint, *, present: bool = True, annotations: Mapping[str, str | None] | None = None
) -> list[Operation]:
    """Put this taint on the node as it was read, or take it off; annotations are set, or removed with None, with it."""
    changed = _add(node, taint) if present else _remove(node, taint)
    return [*changed, *_annotate(node, annotations or {})]


def _add(node: Node, taint: Taint) -> list[Operation]:
    pinned: Operation = {"op": "replace", "path": "/metadata/resourceVersion", "value": node.resource_version}
    if _places(node, taint):
        return [pinned]
    one = {"key": taint.key, "value": taint.value, "effect": taint.effect}
    if node.taints:
        return [pinned, {"op": "add", "path": "/spec/taints/-", "value": one}]
    return [pinned, {"op": "add", "path": "/spec/taints", "value": [one]}]


def _remove(node: Node, taint: Taint) -> list[Operation]:
    """The last goes first, so that the places of the others hold."""
    same: Operation = {"op": "test", "path": "/metadata/uid", "value": node.uid}
    return [same, *(operation for at in reversed(_places(node, taint)) for operation in _remove_at(at, taint))]


def _remove_at(at: int, taint: Taint) -> list[Operation]:
    return [
        {"op": "test", "path": f"/spec/taints/{at}/key", "value": taint.key},
        {"op": "test", "path": f"/spec/taints/{at}/effect", "value": taint.effect},
        {"op": "remove", "path": f"/spec/taints/{at}"},
    ]


def _places(node: Node, taint: Taint) -> list[int]:
    """Key and effect tell taints apart."""
    return [at for at, each in enumerate(node.taints) if (each.key, each.effect) == (taint.key, taint.effect)]


def _annotate(node: Node, annotations: Mapping[str, str | None]) -> list[Operation]:
    put = {key: value for key, value in annotations.items() if value is not None}
    if put and not node.annotations:
        return [{"op": "add", "path": "/metadata/annotations", "value": put}]
    added: list[Operation] = [{"op": "add", "path": _annotation(key), "value": value} for key, value in put.items()]
    gone = [key for key, value in annotations.items() if value is None and key in node.annotations]
    return [*added, *({"op": "remove", "path": _annotation(key)} for key in gone)]


def _annotation(key: str) -> str:
    """Its path; `/` and `~` are written as RFC 6901 has them."""
    return f"/metadata/annotations/{key.replace('~', '~0').replace('/', '~1')}"
