"""Tests for running the registered check rules."""

from msgspec.structs import replace

from tests.unit.operations.checks.builders import make_healthy_inventory
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.runner import run_checks


def test_denied_pod_list_makes_every_check_unknown() -> None:
    """A denied list must not be treated as empty: without pods, some rules would fail and others would pass."""
    healthy = make_healthy_inventory()
    denied = Inventory(
        healthy.ensemble, healthy.timestamp, pods_error="not permitted: pods is forbidden", services=healthy.services
    )
    report = run_checks(denied)
    assert {check.result for check in report.checks} == {CheckResult.UNKNOWN}
    assert all("pods is forbidden" in evidence.text for check in report.checks for evidence in check.evidence)
    assert not any(check.fix_commands for check in report.checks)
    assert run_checks(replace(denied, pods_error="")).result is CheckResult.FAIL
