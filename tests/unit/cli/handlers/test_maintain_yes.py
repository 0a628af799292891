"""What `zktui maintain --yes` accepts beforehand."""

from __future__ import annotations

import pytest

from tests.unit.maintenance.plans import DRAIN, planned, world
from zktui.cli.handlers.maintain import MaintainRequest, resolve_options


@pytest.mark.parametrize("yes", [True, False])
def test_a_budget_that_can_never_open_is_accepted_with_yes_alone(yes: bool) -> None:
    """As kubectl drain, it then waits for somebody who opens it."""
    request = MaintainRequest(("node-1",), DRAIN, yes=yes, plan_only=True)
    found = planned(world(web_budget=0), ("node-1",), resolve_options(request, 1))
    assert found.can_start and [finding.code for finding in found.unacknowledged] == ([] if yes else ["budget-never"])
