"""Under OrderedReady a pod is made again only while all lower ordinals are Ready."""

from __future__ import annotations

import pytest

from tests.unit.core.builders import pod, statefulset
from zktui.maintenance.gates.recovery import unready_ordinals_reason


@pytest.mark.parametrize(
    ("first", "there", "unready"),
    [
        (0, (0, 1, 2), ""),
        (0, (1, 2), "zk-0"),
        (5, (5, 6, 7), ""),
        (5, (5, 7), "zk-6"),
        (5, (7,), "zk-5, zk-6"),
    ],
)
def test_which_pods_are_awaited_first(first: int, there: tuple[int, ...], unready: str) -> None:
    owner = statefulset(pod_management="OrderedReady", first_ordinal=first)
    found = unready_ordinals_reason(owner, tuple(pod(f"zk-{n}") for n in there), pod(f"zk-{first + 2}"))
    assert found.partition(" not Ready")[0] == unready
    assert unready_ordinals_reason(statefulset(pod_management="Parallel"), (), pod("zk-2")) == ""
