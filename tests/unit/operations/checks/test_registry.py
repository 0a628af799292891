from __future__ import annotations

from msgspec.structs import replace

from tests.unit.operations.checks.inventories import healthy
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.registry import run_checks


def test_pods_that_may_not_be_listed_are_not_none() -> None:
    """Of an ensemble without pods several rules would say that it fails, and some that it passes."""
    seen = healthy()
    unread = Inventory(
        seen.ensemble, seen.timestamp, pods_error="not permitted: pods is forbidden", services=seen.services
    )
    told = run_checks(unread)
    assert {check.result for check in told.checks} == {CheckResult.UNKNOWN}
    assert all("pods is forbidden" in each.text for check in told.checks for each in check.evidence)
    assert not any(check.fix_commands for check in told.checks)
    assert run_checks(replace(unread, pods_error="")).result is CheckResult.FAIL
