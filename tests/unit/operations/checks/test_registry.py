from __future__ import annotations

from msgspec.structs import replace

from tests.unit.operations.checks.inventories import healthy
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Result
from zktui.operations.checks.registry import judge


def test_pods_that_may_not_be_listed_are_not_none() -> None:
    """Of an ensemble without pods several rules would say that it fails, and some that it passes."""
    seen = healthy()
    unread = Inventory(seen.ensemble, seen.wall, pods_unread="not permitted: pods is forbidden", services=seen.services)
    told = judge(unread)
    assert {check.result for check in told.checks} == {Result.UNKNOWN}
    assert all("pods is forbidden" in each.text for check in told.checks for each in check.evidence)
    assert not any(check.patch for check in told.checks)
    assert judge(replace(unread, pods_unread="")).result is Result.FAIL
