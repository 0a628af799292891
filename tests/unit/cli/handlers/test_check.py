"""The output, exit code and chapter selection of `zktui check`."""

import pytest

from tests.ui.fakes import FakeWorld
from zktui.cli.handlers.check import build_report_json, get_exit_code, parse_chapters, run_check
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
    with pytest.raises(UsageError) as exc_info:
        parse_chapters([name])
    assert "10 node-failure" in str(exc_info.value.hint)


async def run_check_command(tmp_path, capsys, output, *, verbose):
    world = FakeWorld()
    world.set_ensemble()
    world.inspector.report = CheckReport("default", "zk", (*make_report(CheckResult.PASS).checks, FAILED_CHECK))
    code = await run_check(world.make_session(tmp_path), (), output, verbose=verbose)
    return code, capsys.readouterr().out


@pytest.mark.parametrize("verbose", [False, True])
async def test_passing_checks_are_printed_only_if_verbose(tmp_path, capsys, verbose) -> None:
    code, text = await run_check_command(tmp_path, capsys, "text", verbose=verbose)
    assert (code, FAILED_CHECK.code in text) == (1, True)
    assert ("(a.b)" in text, "--verbose" in text) == (verbose, not verbose)
    assert ("␛[31m7" in text, "\x1b" in text) == (True, False)


async def test_verbose_does_not_change_json(tmp_path, capsys) -> None:
    brief = await run_check_command(tmp_path, capsys, "json", verbose=False)
    assert "a.b" in brief[1]
    assert await run_check_command(tmp_path, capsys, "json", verbose=True) == brief


def test_json_document_has_all_check_fields() -> None:
    document = build_report_json(CheckReport("default", "zk", (FAILED_CHECK,)))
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
    assert build_report_json(report)["skipped"] == [
        {"code": "sanity.write", "chapter": 4, "title": "A write is acknowledged", "message": "it writes"}
    ]
    # A report with only skipped checks is inconclusive.
    assert get_exit_code([CheckReport("default", "zk", (), (skipped,))]) == 3
