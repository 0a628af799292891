from __future__ import annotations

import pytest

from zktui.cli.handlers.check import build_document, format_report, get_exit_code, parse_chapters
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck
from zktui.util.errors import UsageError

FAILED = Check(
    "identity.myid",
    Chapter.IDENTITY,
    "myid is what the ensemble expects",
    (CheckEvidence("zk-0", CheckResult.PASS, "myid 1"), CheckEvidence("zk-1", CheckResult.FAIL, "myid \x1b[31m7")),
    advice="It never joins.",
    fix_commands=("kubectl delete pod zk-1",),
    manual_command="kubectl exec zk-1 -- cat myid",
)


def report(*results: CheckResult) -> CheckReport:
    found = (Check("a.b", Chapter.SANITY, "a", (CheckEvidence("", result, "seen"),)) for result in results)
    return CheckReport("default", "zk", tuple(found))


@pytest.mark.parametrize(
    ("results", "code"),
    [
        ([CheckResult.PASS, CheckResult.PASS], 0),
        ([CheckResult.PASS, CheckResult.WARN], 0),
        ([CheckResult.WARN, CheckResult.UNKNOWN], 3),
        ([CheckResult.UNKNOWN, CheckResult.FAIL], 1),
        ([], 3),
    ],
)
def test_the_exit_code_is_that_of_the_worst(results: list[CheckResult], code: int) -> None:
    assert get_exit_code([report(*results)]) == code
    assert get_exit_code([report(CheckResult.PASS), report(*results)]) == code


def test_chapters_by_number_by_name_and_by_its_beginning() -> None:
    assert parse_chapters([]) == ()
    assert parse_chapters(["3", "ident", "IDENTITY", "node failure"]) == (
        Chapter.DISCOVERY,
        Chapter.IDENTITY,
        Chapter.NODE_FAILURE,
    )
    # The whole name of one, though another begins with it.
    assert parse_chapters(["process"]) == (Chapter.PROCESS,)
    assert parse_chapters(["process-"]) == (Chapter.PROCESS_FAILURE,)


@pytest.mark.parametrize("name", ["12", "0", "d", "zk", ""])
def test_what_is_no_chapter_is_said_with_those_that_are(name: str) -> None:
    with pytest.raises(UsageError, match="There is no chapter") as refused:
        parse_chapters([name])
    assert "10 node-failure" in str(refused.value.hint)


def test_for_people() -> None:
    assert format_report(CheckReport("default", "zk", (FAILED,))).splitlines() == [
        "default/zk   1 fail",
        "",
        "2. Identity",
        "  ✗ myid is what the ensemble expects",
        "      zk-0: myid 1",
        "      ✗ zk-1: myid ␛[31m7",
        "      It never joins.",
        "      $ kubectl delete pod zk-1",
    ]


def test_what_passes_is_not_advised() -> None:
    passing = Check("a.b", Chapter.IDENTITY, "a", (CheckEvidence("", CheckResult.PASS, "seen"),), "advice", ("patch",))
    assert format_report(CheckReport("default", "zk", (passing,))).splitlines()[-1] == "      seen"


def test_for_programs() -> None:
    found = build_document(CheckReport("default", "zk", (FAILED,)))
    assert found["result"] == "fail"
    assert found["checks"] == [
        {
            "code": "identity.myid",
            "chapter": 2,
            "title": "myid is what the ensemble expects",
            "result": "fail",
            "evidence": [
                {"member": "zk-0", "result": "pass", "message": "myid 1"},
                {"member": "zk-1", "result": "fail", "message": "myid \x1b[31m7"},
            ],
            "advice": "It never joins.",
            "patch": ["kubectl delete pod zk-1"],
            "byHand": "kubectl exec zk-1 -- cat myid",
        }
    ]
    assert found["skipped"] == []


def test_what_was_skipped_is_named_and_counts_for_nothing() -> None:
    left = SkippedCheck("sanity.write", Chapter.SANITY, "A write is acknowledged", "it writes")
    passing = Check("identity.a", Chapter.IDENTITY, "a", (CheckEvidence("", CheckResult.PASS, "seen"),))
    found = CheckReport("default", "zk", (passing,), (left,))
    assert get_exit_code([found]) == 0
    assert format_report(found).splitlines() == [
        "default/zk   1 pass, 1 skipped",
        "",
        "2. Identity",
        "  ✓ a",
        "      seen",
        "",
        "4. Sanity",
        "  - A write is acknowledged",
        "      skipped: it writes",
    ]
    assert build_document(found)["skipped"] == [
        {"code": "sanity.write", "chapter": 4, "title": "A write is acknowledged", "message": "it writes"}
    ]
    # Nothing but what was skipped has shown nothing.
    assert get_exit_code([CheckReport("default", "zk", (), (left,))]) == 3


def test_what_many_checks_lack_is_told_once() -> None:
    why = CheckEvidence("", CheckResult.UNKNOWN, "pods: not permitted")
    own = CheckEvidence("zk-0", CheckResult.UNKNOWN, "no answer")
    checks = [Check(f"a.{n}", Chapter.DEPLOY, f"Title {n}", (why,)) for n in range(26)]
    checks.append(Check("b", Chapter.SANITY, "Other", (own,)))
    shown = format_report(CheckReport("ns", "zk", tuple(checks)))
    assert shown.splitlines()[:2] == ["ns/zk   27 unknown", "? pods: not permitted (26 checks)"]
    assert shown.count("not permitted") == 1
    assert shown.endswith("  ? Other\n      ? zk-0: no answer")
