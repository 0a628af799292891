"""`zktui check`: run the checks of the tutorial's chapters, and print the evidence for each member."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Sequence

from zktui.cli.handlers.output import echo, echo_json
from zktui.cli.handlers.status import build_no_ensemble_error, wait_for_sync
from zktui.maintenance.model.run import JsonValue
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, UsageError
from zktui.util.text import format_count, sanitize

MARKS = {CheckResult.PASS: "✓", CheckResult.WARN: "!", CheckResult.FAIL: "✗", CheckResult.UNKNOWN: "?"}
MAX_REPEATED_EVIDENCE = 2
"""The number of checks that may repeat one reason for an unknown result. Beyond it, the reason is printed once."""


async def run_check(session: Session, chapters: Sequence[str], output: str = "text", *, writes: bool = False) -> int:
    """Print every check and return the exit code: 0 if none fails, 1 if one fails, 3 if one is unknown.

    Warnings and skipped checks do not affect the exit code. `writes` adds the write check of the sanity chapter, as
    naming that chapter does. Raises ZktuiError for an unknown chapter, if there is no ensemble, and for `writes` in
    read-only mode.
    """
    selected = parse_chapters(chapters)
    if writes and session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "Nothing was changed. Omit --writes to only read.")
    if writes:
        selected = (*selected, Chapter.SANITY) if selected else tuple(Chapter)
    await wait_for_sync(session, "what is missing is shown as unknown")
    view = session.store.rebuild_view()
    if not view.ensembles:
        raise build_no_ensemble_error(session)
    reports = [await session.inspector.inspect(e.ensemble, selected) for e in view.ensembles]
    if output == "json":
        documents: list[JsonValue] = [build_document(report) for report in reports]
        echo_json({"apiVersion": "zktui/v1", "kind": "Check", "ensembles": documents}, indent=2)
    else:
        echo("\n\n".join(format_report(report) for report in reports))
    return get_exit_code(reports)


def parse_chapters(names: Sequence[str]) -> tuple[Chapter, ...]:
    """Return the chapters given by number, name or name prefix. Raises UsageError."""
    chapters: list[Chapter] = []
    for name in names:
        query = name.lower().replace(" ", "-")
        by_name = [c for c in Chapter if c.name.lower().replace("_", "-").startswith(query)]
        exact = [c for c in by_name if c.name.lower().replace("_", "-") == query]
        matches = [c for c in Chapter if query == str(int(c))] or exact or by_name
        if len(matches) != 1:
            available = ", ".join(f"{int(c)} {c.name.lower().replace('_', '-')}" for c in Chapter)
            raise UsageError(f"There is no chapter {sanitize(name)}.", f"Choose of: {available}.")
        chapters += matches
    return tuple(dict.fromkeys(chapters))


def get_exit_code(reports: Sequence[CheckReport]) -> int:
    results = {report.result for report in reports}
    if CheckResult.FAIL in results:
        return EXIT_FAILED
    return EXIT_BLOCKED if CheckResult.UNKNOWN in results else EXIT_OK


def format_report(report: CheckReport) -> str:
    lines = [f"{sanitize(report.namespace)}/{sanitize(report.name)}   {_format_totals(report)}"]
    common = _find_common_evidence(report)
    lines += [f"{_format_evidence(evidence)} ({format_count(count, 'check')})" for evidence, count in common.items()]
    for chapter in Chapter:
        checks = report.list_checks(chapter)
        skipped = report.list_skipped(chapter)
        if checks or skipped:
            lines += ["", f"{int(chapter)}. {chapter.title}"]
        for check in checks:
            lines += _format_check(check, common)
        for skipped_check in skipped:
            lines += [f"  - {sanitize(skipped_check.title)}", f"      {_format_skipped(skipped_check)}"]
    return "\n".join(lines)


def _format_skipped(skipped: SkippedCheck) -> str:
    return sanitize(f"skipped: {skipped.reason}" if skipped.applies else skipped.reason)


def _format_totals(report: CheckReport) -> str:
    counts = {result: sum(1 for c in report.checks if c.result is result) for result in CheckResult}
    parts = [f"{number} {result.value}" for result, number in counts.items() if number] or ["nothing was checked"]
    return ", ".join([*parts, *([f"{len(report.skipped)} skipped"] if report.skipped else [])])


def _find_common_evidence(report: CheckReport) -> dict[CheckEvidence, int]:
    """Return the evidence that makes many checks unknown, such as a missing permission, with the number of checks."""
    all_evidence = (evidence for check in report.checks for evidence in set(check.evidence))
    unknown = (evidence for evidence in all_evidence if evidence.result is CheckResult.UNKNOWN)
    return {evidence: count for evidence, count in Counter(unknown).items() if count > MAX_REPEATED_EVIDENCE}


def _format_evidence(evidence: CheckEvidence) -> str:
    mark = "" if evidence.result is CheckResult.PASS else f"{MARKS[evidence.result]} "
    prefix = f"{sanitize(evidence.member)}: " if evidence.member else ""
    return f"{mark}{prefix}{sanitize(evidence.text)}"


def _format_check(check: Check, printed: Container[CheckEvidence] = ()) -> list[str]:
    lines = [f"  {MARKS[check.result]} {sanitize(check.title)}"]
    lines += [f"      {_format_evidence(evidence)}" for evidence in check.evidence if evidence not in printed]
    if check.result in (CheckResult.WARN, CheckResult.FAIL):
        lines += [f"      {sanitize(check.advice)}"] if check.advice else []
        lines += [f"      $ {sanitize(line)}" for line in check.fix_commands]
    return lines


def build_document(report: CheckReport) -> dict[str, JsonValue]:
    """Return one ensemble's entry in `zktui check -o json`. Its keys are stable."""
    return {
        "namespace": report.namespace,
        "name": report.name,
        "result": report.result.value,
        "checks": [_build_check_document(check) for check in report.checks],
        "skipped": [
            {"code": skipped.code, "chapter": int(skipped.chapter), "title": skipped.title, "message": skipped.reason}
            for skipped in report.skipped
        ],
    }


def _build_check_document(check: Check) -> dict[str, JsonValue]:
    return {
        "code": check.code,
        "chapter": int(check.chapter),
        "title": check.title,
        "result": check.result.value,
        "evidence": [{"member": e.member or None, "result": e.result.value, "message": e.text} for e in check.evidence],
        "advice": check.advice,
        "patch": list(check.fix_commands),
        "byHand": check.manual_command or None,
    }
