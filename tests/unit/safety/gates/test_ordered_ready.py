"""Tests that under OrderedReady a pod is recreated only while all lower ordinals are Ready."""

import re

import pytest

from tests.unit.core.builders import make_pod, make_statefulset
from zktui.safety.gates.no_rollout import unready_ordinals_reason


@pytest.mark.parametrize(
    ("first_ordinal", "present", "unready"),
    [
        (0, (0, 1, 2), ""),
        (0, (1, 2), "zk-0"),
        (5, (5, 6, 7), ""),
        (5, (5, 7), "zk-6"),
        (5, (7,), "zk-5, zk-6"),
    ],
)
def test_unready_ordinals_reason_lists_missing_lower_ordinals(
    first_ordinal: int, present: tuple[int, ...], unready: str
) -> None:
    owner = make_statefulset(pod_management="OrderedReady", first_ordinal=first_ordinal)
    reason = unready_ordinals_reason(
        owner, tuple(make_pod(f"zk-{n}") for n in present), make_pod(f"zk-{first_ordinal + 2}")
    )
    assert ", ".join(re.findall(r"zk-\d", reason)[1:]) == unready, "the first name is the pod's own"
    assert unready_ordinals_reason(make_statefulset(pod_management="Parallel"), (), make_pod("zk-2")) == ""
