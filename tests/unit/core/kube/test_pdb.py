"""Tests that eviction predictions follow the PDB rules of the API server's eviction handler."""

import pytest

from tests.unit.core.builders import make_budget, make_pod
from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction


@pytest.mark.parametrize(
    ("pod", "budgets", "allowance", "consumes"),
    [
        (make_pod(), [make_budget()], EvictionAllowance.YES, True),
        (make_pod(), [make_budget(disruptions_allowed=0)], EvictionAllowance.NO, False),
        (make_pod(), [], EvictionAllowance.YES, False),
        (make_pod(), [make_budget(namespace="other")], EvictionAllowance.YES, False),
        (make_pod(), [make_budget(observed_generation=0)], EvictionAllowance.STALE, False),
        (make_pod(), [make_budget(), make_budget(name="second", uid="2")], EvictionAllowance.MULTIPLE_BUDGETS, False),
        (make_pod(ready=False), [make_budget(disruptions_allowed=0, current_healthy=2)], EvictionAllowance.YES, False),
        (make_pod(ready=False), [make_budget(disruptions_allowed=0, current_healthy=1)], EvictionAllowance.NO, False),
        (
            make_pod(ready=False),
            [make_budget(disruptions_allowed=0, current_healthy=0, unhealthy_policy="AlwaysAllow")],
            EvictionAllowance.YES,
            False,
        ),
        (make_pod(phase="Pending", ready=False), [make_budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
        (make_pod(phase="Succeeded"), [make_budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
        (make_pod(deleting_since=5.0), [make_budget(disruptions_allowed=0)], EvictionAllowance.YES, False),
    ],
)
def test_predict_eviction_matches_api_server(
    pod: Pod, budgets: list[DisruptionBudget], allowance: EvictionAllowance, consumes: bool
) -> None:
    verdict = predict_eviction(pod, budgets)
    assert (verdict.allowance, verdict.consumes_disruption) == (allowance, consumes)
    assert verdict.reason


def test_failed_pod_being_deleted_is_terminating_not_finished() -> None:
    pod = make_pod(phase="Failed", deleting_since=5.0)
    assert pod.is_terminating
    assert not pod.is_finished
