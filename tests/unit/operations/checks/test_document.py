"""Tests for what the document of a report includes, and in which order."""

import re

import pytest

from zktui.cli.handlers.document import format_document
from zktui.operations.checks.document import build_check_document, build_report_document
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck
from zktui.util.document import Hint

PASS, WARN, FAIL, UNKNOWN = CheckResult.PASS, CheckResult.WARN, CheckResult.FAIL, CheckResult.UNKNOWN
SKIPPED = SkippedCheck("x.skipped", Chapter.SANITY, "Title", "reason")


def make_check(name, *results, text="observed", fix=()):
    evidence = tuple(CheckEvidence(f"zk-{n}", result, text) for n, result in enumerate(results))
    return Check(f"x.{name}", Chapter.DEPLOY, "Title", evidence, f"advice-{name}", fix)


def format_report(*checks, verbose=False):
    return format_document(build_report_document([CheckReport("ns", "zk", checks, (SKIPPED,))], verbose=verbose))


def list_codes(text):
    return re.findall(r"\bx\.(\w+)", text)


MIXED = (make_check("warn", WARN), make_check("pass", PASS), make_check("unknown", UNKNOWN), make_check("fail", FAIL))


def test_summary_comes_first_and_problems_follow_worst_first():
    text = format_report(*MIXED, make_check("warn2", WARN))
    assert re.findall(r"\d+", text.splitlines()[0]) == ["1", "1", "2", "1", "1"]
    assert list_codes(text) == ["fail", "unknown", "warn", "warn2"]
    assert "--verbose" in text.splitlines()[-1]


def test_verbose_lists_everything_in_chapter_order():
    assert list_codes(format_report(*MIXED, verbose=True)) == ["warn", "pass", "unknown", "fail", "skipped"]


def test_two_warnings_take_at_most_15_lines():
    warnings = [make_check(name, WARN, WARN, WARN, fix=("kubectl patch",)) for name in ("a", "b")]
    passing = [make_check(f"p{n}", PASS, PASS, PASS) for n in range(50)]
    assert len(format_report(*warnings, *passing).splitlines()) <= 15


@pytest.mark.parametrize(
    ("verbose", "expected"),
    [(False, [("!", "zk-0, zk-2"), ("✗", "zk-3")]), (True, [("!", "zk-0, zk-2"), ("✓", "zk-1"), ("✗", "zk-3")])],
)
def test_members_share_a_line_only_with_the_same_result_and_text(verbose, expected):
    text = format_report(make_check("a", WARN, PASS, WARN, FAIL), verbose=verbose)
    assert re.findall(r"(\S) (.*): observed", text) == expected


@pytest.mark.parametrize("result", list(CheckResult))
def test_advice_and_fix_are_shown_unless_check_passes(result):
    text = format_report(make_check("a", result, fix=("kubectl patch",)), verbose=True)
    assert ("advice-a" in text, "$ kubectl patch" in text) == (result is not PASS,) * 2


def test_reason_shared_by_many_unknown_checks_is_printed_once():
    denied = [make_check(f"d{n}", UNKNOWN, text="forbidden") for n in range(26)]
    fixable = make_check("fixable", UNKNOWN, text="timeout", fix=("kubectl patch",))
    late = [make_check(f"t{n}", UNKNOWN, text="timeout") for n in range(3)]
    text = format_report(*denied, fixable, *late)
    assert (text.count("forbidden"), text.count("timeout"), text.count("$ kubectl patch")) == (1, 2, 1)
    assert list_codes(text) == [check.code[2:] for check in (*denied, fixable, *late)]


def test_check_without_evidence_is_listed_as_a_problem():
    assert list_codes(format_report(*(make_check(name) for name in "abc"))) == ["a", "b", "c"]


def test_several_ensembles_have_a_summary_each_and_one_hint():
    text = format_document(build_report_document([CheckReport("ns", name, MIXED) for name in ("first", "second")]))
    assert (re.findall(r"^ns/(\w+)", text, re.MULTILINE), text.count("--verbose")) == (["first", "second"], 1)


@pytest.mark.parametrize(("fix", "keys"), [((), []), (("kubectl patch",), ["y"])])
def test_copy_key_is_offered_only_with_a_fix(fix, keys):
    document = build_check_document(make_check("a", FAIL, fix=fix))
    assert [block.key for section in document for block in section.blocks if isinstance(block, Hint)] == keys
