"""Tests that a taint patch, applied as the API server applies it, leaves other taints intact."""

from typing import Any

import pytest

from zktui.clients.kube.api.taints import build_taint_patch
from zktui.core.kube.objects import Node, Taint
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.patch import apply_json_patch

OUT_OF_SERVICE = Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown")
TEAM_TAINT = {"key": "team", "value": "blue", "effect": "NoSchedule"}
UNREACHABLE_TAINT = {
    "key": "node.kubernetes.io/unreachable",
    "effect": "NoExecute",
    "timeAdded": "2026-01-01T00:00:00Z",
}
OWN_TAINT = {"key": OUT_OF_SERVICE.key, "value": OUT_OF_SERVICE.value, "effect": OUT_OF_SERVICE.effect}


def make_node_json(*taints: dict[str, str]) -> dict[str, Any]:
    metadata = {"name": "node-4", "uid": "u", "resourceVersion": "7"}
    return {"metadata": metadata, "spec": {"taints": [*taints]} if taints else {}}


def make_node(*taints: dict[str, str]) -> Node:
    decoded = tuple(Taint(taint["key"], taint["effect"], taint.get("value", "")) for taint in taints)
    return Node("node-4", "u", "7", taints=decoded)


def test_patch_preserves_other_taints_with_all_fields() -> None:
    patch = build_taint_patch(make_node(TEAM_TAINT, UNREACHABLE_TAINT), OUT_OF_SERVICE)
    tainted = apply_json_patch(make_node_json(TEAM_TAINT, UNREACHABLE_TAINT), patch)
    assert tainted["spec"]["taints"] == [TEAM_TAINT, UNREACHABLE_TAINT, OWN_TAINT]
    patch = build_taint_patch(make_node(), OUT_OF_SERVICE)
    assert apply_json_patch(make_node_json(), patch)["spec"]["taints"] == [OWN_TAINT]
    patch = build_taint_patch(make_node(TEAM_TAINT, UNREACHABLE_TAINT, OWN_TAINT), OUT_OF_SERVICE, present=False)
    assert apply_json_patch(tainted, patch)["spec"]["taints"] == [TEAM_TAINT, UNREACHABLE_TAINT]


def test_removal_keeps_taint_added_concurrently() -> None:
    current = make_node_json(TEAM_TAINT, OWN_TAINT, UNREACHABLE_TAINT)
    patch = build_taint_patch(make_node(TEAM_TAINT, OWN_TAINT), OUT_OF_SERVICE, present=False)
    assert apply_json_patch(current, patch)["spec"]["taints"] == [TEAM_TAINT, UNREACHABLE_TAINT]


def test_removal_is_rejected_when_taint_index_has_shifted() -> None:
    """The node controller has removed its own taint. The patch must fail and be rebuilt, not remove another taint."""
    current = make_node_json(OWN_TAINT, TEAM_TAINT)
    patch = build_taint_patch(make_node(UNREACHABLE_TAINT, OWN_TAINT), OUT_OF_SERVICE, present=False)
    with pytest.raises(ApiError) as exc_info:
        apply_json_patch(current, patch)
    assert exc_info.value.code == 422
