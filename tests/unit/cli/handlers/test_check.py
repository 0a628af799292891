"""The text report, JSON document, exit code and chapter selection of `zktui check`."""

from __future__ import annotations

import pytest

from zktui.cli.handlers.check import build_document, format_report, get_exit_code, parse_chapters
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck
from zktui.util.errors import UsageError

FAILED_CHECK = Check(
    "identity.myid",
    Chapter.IDENTITY,
    "myid is what the ensemble expects",
    (CheckEvidence("zk-0", CheckResult.PASS, "myid 1"), CheckEvidence("zk-1", CheckResult.FAIL, "myid \x1b[31m7")),
    advice="It never joins.",
    fix_commands=("kubectl delete pod zk-1",),
    manual_command="kubectl exec zk-1 -- cat myid",
)


def make_report(*results: CheckResult) -> CheckReport:
    checks = (Check("a.b", Chapter.SANITY, "a", (CheckEvidence("", result, "seen"),)) for result in results)
    return CheckReport("default", "zk", tuple(checks))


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
def test_exit_code_reflects_worst_result(results: list[CheckResult], code: int) -> None:
    assert get_exit_code([make_report(*results)]) == code
    assert get_exit_code([make_report(CheckResult.PASS), make_report(*results)]) == code


def test_parse_chapters_accepts_number_name_and_prefix() -> None:
    assert parse_chapters([]) == ()
    assert parse_chapters(["3", "ident", "IDENTITY", "node failure"]) == (
        Chapter.DISCOVERY,
        Chapter.IDENTITY,
        Chapter.NODE_FAILURE,
    )
    # An exact name wins, although it is also a prefix of another chapter.
    assert parse_chapters(["process"]) == (Chapter.PROCESS,)
    assert parse_chapters(["process-"]) == (Chapter.PROCESS_FAILURE,)


@pytest.mark.parametrize("name", ["12", "0", "d", "zk", ""])
def test_unknown_chapter_error_lists_valid_chapters(name: str) -> None:
    with pytest.raises(UsageError, match="There is no chapter") as exc_info:
        parse_chapters([name])
    assert "10 node-failure" in str(exc_info.value.hint)


def test_text_report_shows_evidence_advice_and_fix() -> None:
    assert format_report(CheckReport("default", "zk", (FAILED_CHECK,))).splitlines() == [
        "default/zk   1 fail",
        "",
        "2. Identity",
        "  ✗ myid is what the ensemble expects",
        "      zk-0: myid 1",
        "      ✗ zk-1: myid ␛[31m7",
        "      It never joins.",
        "      $ kubectl delete pod zk-1",
    ]


def test_passing_check_shows_no_advice() -> None:
    passing = Check("a.b", Chapter.IDENTITY, "a", (CheckEvidence("", CheckResult.PASS, "seen"),), "advice", ("patch",))
    assert format_report(CheckReport("default", "zk", (passing,))).splitlines()[-1] == "      seen"


def test_json_document_has_all_check_fields() -> None:
    document = build_document(CheckReport("default", "zk", (FAILED_CHECK,)))
    assert document["result"] == "fail"
    assert document["checks"] == [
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
    assert document["skipped"] == []


def test_skipped_check_is_listed_but_not_counted() -> None:
    skipped = SkippedCheck("sanity.write", Chapter.SANITY, "A write is acknowledged", "it writes")
    passing = Check("identity.a", Chapter.IDENTITY, "a", (CheckEvidence("", CheckResult.PASS, "seen"),))
    report = CheckReport("default", "zk", (passing,), (skipped,))
    assert get_exit_code([report]) == 0
    assert format_report(report).splitlines() == [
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
    assert build_document(report)["skipped"] == [
        {"code": "sanity.write", "chapter": 4, "title": "A write is acknowledged", "message": "it writes"}
    ]
    # A report with only skipped checks is inconclusive.
    assert get_exit_code([CheckReport("default", "zk", (), (skipped,))]) == 3


def test_error_shared_by_many_checks_is_printed_once() -> None:
    shared = CheckEvidence("", CheckResult.UNKNOWN, "pods: not permitted")
    distinct = CheckEvidence("zk-0", CheckResult.UNKNOWN, "no answer")
    checks = [Check(f"a.{n}", Chapter.DEPLOY, f"Title {n}", (shared,)) for n in range(26)]
    checks.append(Check("b", Chapter.SANITY, "Other", (distinct,)))
    text = format_report(CheckReport("ns", "zk", tuple(checks)))
    assert text.splitlines()[:2] == ["ns/zk   27 unknown", "? pods: not permitted (26 checks)"]
    assert text.count("not permitted") == 1
    assert text.endswith("  ? Other\n      ? zk-0: no answer")
