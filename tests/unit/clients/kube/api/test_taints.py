"""What one taint's patch leaves of the others', applied as the API server does."""

from __future__ import annotations

from typing import Any

import pytest

from zktui.clients.kube.api.taints import build_taint_patch
from zktui.core.kube.objects import Node, Taint
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.patch import apply_json_patch

OUT = Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown")
BLUE = {"key": "team", "value": "blue", "effect": "NoSchedule"}
SILENT = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute", "timeAdded": "2026-01-01T00:00:00Z"}
OURS = {"key": OUT.key, "value": OUT.value, "effect": OUT.effect}


def document(*taints: dict[str, str]) -> dict[str, Any]:
    metadata = {"name": "node-4", "uid": "u", "resourceVersion": "7"}
    return {"metadata": metadata, "spec": {"taints": [*taints]} if taints else {}}


def read(*taints: dict[str, str]) -> Node:
    found = tuple(Taint(each["key"], each["effect"], each.get("value", "")) for each in taints)
    return Node("node-4", "u", "7", taints=found)


def test_others_keep_theirs_with_every_field() -> None:
    put = apply_json_patch(document(BLUE, SILENT), build_taint_patch(read(BLUE, SILENT), OUT))
    assert put["spec"]["taints"] == [BLUE, SILENT, OURS]
    assert apply_json_patch(document(), build_taint_patch(read(), OUT))["spec"]["taints"] == [OURS]
    assert apply_json_patch(put, build_taint_patch(read(BLUE, SILENT, OURS), OUT, present=False))["spec"]["taints"] == [
        BLUE,
        SILENT,
    ]


def test_one_that_came_meanwhile_stays_when_ours_goes() -> None:
    now = document(BLUE, OURS, SILENT)
    assert apply_json_patch(now, build_taint_patch(read(BLUE, OURS), OUT, present=False))["spec"]["taints"] == [
        BLUE,
        SILENT,
    ]


def test_ours_is_not_taken_for_another_that_stands_there_now() -> None:
    """The node controller took its own off meanwhile: refused, to be read again, and nobody's is removed instead."""
    now = document(OURS, BLUE)
    with pytest.raises(ApiError) as refused:
        apply_json_patch(now, build_taint_patch(read(SILENT, OURS), OUT, present=False))
    assert refused.value.code == 422
