from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.inventories import NAMES, check_of, healthy, results
from zktui.core.zookeeper.types import Zxid
from zktui.core.zookeeper.write_check import ReadResult, StepFailure, WriteCheckResult, WriteResult
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckResult
from zktui.operations.checks.registry import run_checks
from zktui.operations.checks.rules.sanity import check_sanity

ZXIDS = {name: Zxid(0x500000010 + n) for n, name in enumerate(NAMES)}
ONE_FAILS = {"zk-0": CheckResult.PASS, "zk-1": CheckResult.FAIL, "zk-2": CheckResult.PASS}
ONE_UNKNOWN = {**ONE_FAILS, "zk-1": CheckResult.UNKNOWN}
ONE_WARNS = {**ONE_FAILS, "zk-1": CheckResult.WARN}
CUT = StepFailure("the connection was lost")
SHUT = StepFailure("not permitted by its ACL", member_at_fault=False)


def whole() -> WriteCheckResult:
    writes = tuple(WriteResult(name, f"/zktui-sanity-1-{name}", 0.004, ZXIDS[name]) for name in NAMES)
    reads = tuple(ReadResult(r, w, 0.003, 0.002, ZXIDS[w], matches=True) for r in NAMES for w in NAMES if r != w)
    return WriteCheckResult(writes, reads, (), 15.0)


def played(round_: WriteCheckResult) -> Inventory:
    return replace(healthy(), write_check=Lookup(round_, ""))


def with_write(member: str, **changes: object) -> WriteCheckResult:
    round_ = whole()
    writes = tuple(replace(w, **changes) if w.member == member else w for w in round_.writes)  # pyright: ignore[reportArgumentType]  # fields by name
    return replace(round_, writes=writes)


def with_reads(member: str, **changes: object) -> WriteCheckResult:
    """What this member has read from zk-0."""
    round_ = whole()
    reads = tuple(
        replace(r, **changes) if (r.member, r.writer) == (member, "zk-0") else r  # pyright: ignore[reportArgumentType]  # fields by name
        for r in round_.reads
    )
    return replace(round_, reads=reads)


def of(inventory: Inventory, name: str) -> Check:
    return check_of(check_sanity, inventory, f"sanity.{name}")


def test_a_round_that_went_well() -> None:
    checks = list(check_sanity(played(whole())))
    assert [c.code for c in checks] == ["sanity.sync", "sanity.write", "sanity.read", "sanity.cleared"]
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert checks[1].evidence[0].text == "created /zktui-sanity-1-zk-0 in 4.0 ms, zxid 5:00000010"
    assert checks[2].evidence[1].text == (
        "has zk-0's at zxid 5:00000010, zk-2's at zxid 5:00000012; at most sync 3.0 ms, read 2.0 ms"
    )
    assert checks[3].evidence[0].text == "3 znodes were made and deleted again"


def test_without_a_round_its_checks_are_skipped_by_name() -> None:
    found = run_checks(healthy(), (Chapter.SANITY,))
    assert [c.code for c in found.checks] == ["sanity.sync"]
    assert [(s.code, s.chapter) for s in found.skipped] == [
        ("sanity.write", Chapter.SANITY),
        ("sanity.read", Chapter.SANITY),
    ]
    assert found.result is CheckResult.PASS
    assert run_checks(healthy(), (Chapter.IDENTITY,)).skipped == ()
    assert run_checks(played(whole())).skipped == ()


def test_a_member_that_does_not_sync() -> None:
    silent = {**healthy().synced, "zk-1": Lookup[bool](None, "a synced read: no answer in 5 s")}
    found = of(replace(healthy(), synced=silent), "sync")
    assert results(found) == ONE_UNKNOWN
    assert found.evidence[1].text == "a synced read: no answer in 5 s"


def test_a_member_that_does_not_run_is_a_failure() -> None:
    inventory = healthy()
    pods = tuple(replace(p, phase="Pending") if p.name == "zk-1" else p for p in inventory.pods)
    found = whole()
    two = WriteCheckResult(
        tuple(w for w in found.writes if w.member != "zk-1"),
        tuple(r for r in found.reads if "zk-1" not in (r.member, r.writer)),
    )
    inventory = replace(inventory, pods=pods, synced={}, write_check=Lookup(two, ""))
    assert results(of(inventory, "write")) == results(of(inventory, "read")) == ONE_FAILS
    assert results(of(inventory, "sync"))["zk-1"] is CheckResult.FAIL
    assert of(inventory, "write").evidence[1].text == "it does not run (Pending)"


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"trouble": CUT}, ONE_FAILS),
        ({"trouble": SHUT}, ONE_UNKNOWN),
        ({"seconds": 1.0}, ONE_WARNS),
    ],
)
def test_a_write_that_fails_is_not_permitted_or_is_slow(
    changes: dict[str, object], expected: dict[str, CheckResult]
) -> None:
    assert results(of(played(with_write("zk-1", **changes)), "write")) == expected


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"trouble": StepFailure("it is not there after a sync")}, ONE_FAILS),
        ({"trouble": SHUT}, ONE_UNKNOWN),
        ({"matches": False}, ONE_FAILS),
        ({"sync_seconds": 0.9, "seconds": 0.1}, ONE_WARNS),
    ],
)
def test_a_read_that_finds_nothing_or_something_else_or_is_slow(
    changes: dict[str, object], expected: dict[str, CheckResult]
) -> None:
    assert results(of(played(with_reads("zk-1", **changes)), "read")) == expected


def test_a_failure_is_told_before_what_could_not_be_asked() -> None:
    round_ = with_reads("zk-1", failure=SHUT)
    reads = tuple(replace(r, failure=CUT) if (r.member, r.writer) == ("zk-1", "zk-2") else r for r in round_.reads)
    found = of(played(replace(round_, reads=reads)), "read")
    assert (found.evidence[1].result, found.evidence[1].text) == (
        CheckResult.FAIL,
        "written through zk-2: the connection was lost",
    )


def test_one_member_alone_has_nobody_to_read_from() -> None:
    inventory = healthy()
    one = WriteCheckResult((whole().writes[0],))
    inventory = replace(inventory, pods=inventory.pods[:1], write_check=Lookup(one, ""))
    assert results(of(inventory, "read")) == {"zk-0": CheckResult.UNKNOWN}


def test_what_is_left_behind_is_named() -> None:
    found = of(played(replace(whole(), leftover_paths=("/zktui-sanity-1-zk-2",))), "cleared")
    assert found.result is CheckResult.WARN
    assert "/zktui-sanity-1-zk-2" in found.evidence[0].text
    assert "within 15 s" in found.evidence[0].text
