"""Tests for the checks that sync, write and read through each member."""

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.builders import (
    ONE_FAILS,
    ONE_UNKNOWN,
    ONE_WARNS,
    get_member_results,
    list_names,
    list_numbers,
    make_healthy_inventory,
    run_check,
)
from tests.unit.operations.checks.rules.samples import ZXIDS, make_check_with_read, make_write_check
from zktui.core.zookeeper.write_check import StepFailure, WriteCheckResult
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckResult
from zktui.operations.checks.rules.sanity import check_sanity
from zktui.operations.checks.runner import run_checks

CONNECTION_LOST = StepFailure("the connection was lost")
ACL_DENIED = StepFailure("not permitted by its ACL", member_at_fault=False)


def make_inventory_with_write_check(write_check: WriteCheckResult) -> Inventory:
    return replace(make_healthy_inventory(), write_check=Lookup(write_check, ""))


def make_check_with_write(member: str, **changes: object) -> WriteCheckResult:
    write_check = make_write_check()
    writes = tuple(replace(w, **changes) if w.member == member else w for w in write_check.writes)  # pyright: ignore[reportArgumentType]  # fields by name
    return replace(write_check, writes=writes)


def run_sanity_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_sanity, inventory, f"sanity.{name}")


def test_successful_write_check_passes() -> None:
    checks = list(check_sanity(make_inventory_with_write_check(make_write_check())))
    assert [c.code for c in checks] == ["sanity.sync", "sanity.write", "sanity.read", "sanity.cleared"]
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert all(str(part) in checks[1].evidence[0].text for part in ("/zktui-sanity-1-zk-0", "4.0ms", ZXIDS["zk-0"]))
    assert list_names(checks[2].evidence[1].text) == ["zk-0", "zk-2"]
    assert list_numbers(checks[3].evidence[0].text) == [3]


def test_write_and_read_checks_are_skipped_without_write_check() -> None:
    report = run_checks(make_healthy_inventory(), (Chapter.SANITY,))
    assert [c.code for c in report.checks] == ["sanity.sync"]
    assert [(s.code, s.chapter) for s in report.skipped if s.needs_writes] == [
        ("sanity.write", Chapter.SANITY),
        ("sanity.read", Chapter.SANITY),
    ]
    assert report.result is CheckResult.PASS
    assert run_checks(make_healthy_inventory(), (Chapter.IDENTITY,)).skipped == ()
    assert not any(s.needs_writes for s in run_checks(make_inventory_with_write_check(make_write_check())).skipped)


def test_sync_timeout_is_unknown() -> None:
    synced = {**make_healthy_inventory().synced, "zk-1": Lookup[bool](None, "a synced read: no answer in 5 s")}
    check = run_sanity_check(replace(make_healthy_inventory(), synced=synced), "sync")
    assert get_member_results(check) == ONE_UNKNOWN
    assert check.evidence[1].text == synced["zk-1"].reason


def test_member_that_is_not_running_fails() -> None:
    inventory = make_healthy_inventory()
    pods = tuple(replace(p, phase="Pending") if p.name == "zk-1" else p for p in inventory.pods)
    full_check = make_write_check()
    partial_check = WriteCheckResult(
        tuple(w for w in full_check.writes if w.member != "zk-1"),
        tuple(r for r in full_check.reads if "zk-1" not in (r.member, r.writer)),
    )
    inventory = replace(inventory, pods=pods, synced={}, write_check=Lookup(partial_check, ""))
    assert (
        get_member_results(run_sanity_check(inventory, "write"))
        == get_member_results(run_sanity_check(inventory, "read"))
        == ONE_FAILS
    )
    assert get_member_results(run_sanity_check(inventory, "sync"))["zk-1"] is CheckResult.FAIL
    assert "Pending" in run_sanity_check(inventory, "write").evidence[1].text


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"failure": CONNECTION_LOST}, ONE_FAILS),
        ({"failure": ACL_DENIED}, ONE_UNKNOWN),
        ({"seconds": 1.0}, ONE_WARNS),
    ],
)
def test_failed_denied_or_slow_write_is_reported(changes: dict[str, object], expected: dict[str, CheckResult]) -> None:
    inventory = make_inventory_with_write_check(make_check_with_write("zk-1", **changes))
    assert get_member_results(run_sanity_check(inventory, "write")) == expected


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"failure": StepFailure("it is not there after a sync")}, ONE_FAILS),
        ({"failure": ACL_DENIED}, ONE_UNKNOWN),
        ({"matches": False}, ONE_FAILS),
        ({"sync_seconds": 0.9, "seconds": 0.1}, ONE_WARNS),
    ],
)
def test_failed_denied_mismatched_or_slow_read_is_reported(
    changes: dict[str, object], expected: dict[str, CheckResult]
) -> None:
    inventory = make_inventory_with_write_check(make_check_with_read("zk-1", **changes))
    assert get_member_results(run_sanity_check(inventory, "read")) == expected


def test_read_failure_takes_precedence_over_denial() -> None:
    write_check = make_check_with_read("zk-1", failure=ACL_DENIED)
    reads = tuple(
        replace(r, failure=CONNECTION_LOST) if (r.member, r.writer) == ("zk-1", "zk-2") else r
        for r in write_check.reads
    )
    check = run_sanity_check(make_inventory_with_write_check(replace(write_check, reads=reads)), "read")
    assert (check.evidence[1].result, list_names(check.evidence[1].text)) == (CheckResult.FAIL, ["zk-2"])
    assert CONNECTION_LOST.reason in check.evidence[1].text


def test_read_check_is_unknown_for_single_member() -> None:
    inventory = make_healthy_inventory()
    write_check = WriteCheckResult((make_write_check().writes[0],))
    inventory = replace(inventory, pods=inventory.pods[:1], write_check=Lookup(write_check, ""))
    assert get_member_results(run_sanity_check(inventory, "read")) == {"zk-0": CheckResult.UNKNOWN}


def test_leftover_znodes_are_reported() -> None:
    inventory = make_inventory_with_write_check(replace(make_write_check(), leftover_paths=("/zktui-sanity-1-zk-2",)))
    check = run_sanity_check(inventory, "cleared")
    assert check.result is CheckResult.WARN
    assert "/zktui-sanity-1-zk-2" in check.evidence[0].text
    assert list_numbers(check.evidence[0].text) == [15]
