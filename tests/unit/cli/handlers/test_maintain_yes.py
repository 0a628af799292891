"""The findings that `zktui maintain --yes` acknowledges in advance."""

import pytest

from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, make_drain_plan, make_world
from zktui.cli.handlers.maintain import MaintainRequest, resolve_options


@pytest.mark.parametrize("yes", [True, False])
def test_yes_acknowledges_pdb_that_never_allows_disruptions(yes: bool) -> None:
    """Like kubectl drain, the run then waits until the PDB is changed."""
    request = MaintainRequest(("node-1",), PLAN_OPTIONS, yes=yes, plan_only=True)
    plan = make_drain_plan(make_world(web_budget=0), ("node-1",), resolve_options(request, 1))
    assert plan.can_start and [finding.code for finding in plan.unacknowledged] == ([] if yes else ["budget-never"])
