"""The budget's judgement, as the server's eviction handler makes it."""

from __future__ import annotations

import pytest

from tests.unit.core.builders import budget, pod
from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction


@pytest.mark.parametrize(
    ("one", "budgets", "allowance", "spends"),
    [
        (pod(), [budget()], EvictionAllowance.YES, True),
        (pod(), [budget(disruptions_allowed=0)], EvictionAllowance.NO, False),
        (pod(), [], EvictionAllowance.YES, False),
        (pod(), [budget(namespace="other")], EvictionAllowance.YES, False),
        (pod(), [budget(observed_generation=0)], EvictionAllowance.STALE, False),
        (pod(), [budget(), budget(name="second", uid="2")], EvictionAllowance.MULTIPLE_BUDGETS, False),
        (pod(ready=False), [budget(disruptions_allowed=0, current_healthy=2)], EvictionAllowance.YES, False),
        (pod(ready=False), [budget(disruptions_allowed=0, current_healthy=1)], EvictionAllowance.NO, False),
        (
            pod(ready=False),
            [budget(disruptions_allowed=0, current_healthy=0, unhealthy_policy="AlwaysAllow")],
            EvictionAllowance.YES,
            False,
        ),
        (pod(phase="Pending", ready=False), [budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
        (pod(phase="Succeeded"), [budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
        (pod(deleting_since=5.0), [budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
    ],
)
def test_what_the_server_would_say(
    one: Pod, budgets: list[DisruptionBudget], allowance: EvictionAllowance, spends: bool
) -> None:
    verdict = predict_eviction(one, budgets)
    assert (verdict.allowance, verdict.consumes_disruption) == (allowance, spends)
    assert verdict.reason


def test_a_pod_that_dies_with_phase_failed_is_terminating_not_finished() -> None:
    dying = pod(phase="Failed", deleting_since=5.0)
    assert dying.is_terminating
    assert not dying.is_finished
