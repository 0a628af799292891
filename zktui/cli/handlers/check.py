"""`zktui check`: the tutorial's chapters, each check with its evidence, member by member."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Sequence

from zktui.cli.handlers.output import say, say_json
from zktui.cli.handlers.status import nothing_found, settle
from zktui.maintenance.model.run import JsonValue
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, UsageError
from zktui.util.text import format_count, sanitize

MARKS = {CheckResult.PASS: "✓", CheckResult.WARN: "!", CheckResult.FAIL: "✗", CheckResult.UNKNOWN: "?"}
FEW = 2
"""As many checks each say by themselves why they are unknown."""


async def check(session: Session, chapters: Sequence[str], output: str = "text", *, writes: bool = False) -> int:
    """Print every check and return the exit code: 0 none fails, 1 one fails, 3 one could not be told.

    A warning does not fail, and what was skipped counts for nothing. `writes` asks for sanity's round too, which naming
    that chapter does by itself. Raises ZktuiError for an unknown chapter, when there is no ensemble, and for `writes`
    where nothing may be changed.
    """
    wanted = chapters_of(chapters)
    if writes and session.settings.read_only:
        raise UsageError(session.settings.read_only_reason, "Nothing was changed. Omit --writes to only read.")
    if writes:
        wanted = (*wanted, Chapter.SANITY) if wanted else tuple(Chapter)
    await settle(session, "what is missing is shown as unknown")
    view = session.store.rebuild_view()
    if not view.ensembles:
        raise nothing_found(session)
    reports = [await session.inspector.inspect(e.ensemble, wanted) for e in view.ensembles]
    if output == "json":
        say_json({"apiVersion": "zktui/v1", "kind": "Check", "ensembles": [document(r) for r in reports]}, indent=2)
    else:
        say("\n\n".join(text(report) for report in reports))
    return exit_code(reports)


def chapters_of(names: Sequence[str]) -> tuple[Chapter, ...]:
    """Chapters by number or by (the beginning of) their name. Raises UsageError."""
    found: list[Chapter] = []
    for name in names:
        wanted = name.lower().replace(" ", "-")
        by_name = [c for c in Chapter if c.name.lower().replace("_", "-").startswith(wanted)]
        exact = [c for c in by_name if c.name.lower().replace("_", "-") == wanted]
        chosen = [c for c in Chapter if wanted == str(int(c))] or exact or by_name
        if len(chosen) != 1:
            known = ", ".join(f"{int(c)} {c.name.lower().replace('_', '-')}" for c in Chapter)
            raise UsageError(f"There is no chapter {sanitize(name)}.", f"Choose of: {known}.")
        found += chosen
    return tuple(dict.fromkeys(found))


def exit_code(reports: Sequence[CheckReport]) -> int:
    results = {report.result for report in reports}
    if CheckResult.FAIL in results:
        return EXIT_FAILED
    return EXIT_BLOCKED if CheckResult.UNKNOWN in results else EXIT_OK


def text(report: CheckReport) -> str:
    lines = [f"{sanitize(report.namespace)}/{sanitize(report.name)}   {_tally(report)}"]
    common = _common(report)
    lines += [f"{_seen(seen)} ({format_count(checks, 'check')})" for seen, checks in common.items()]
    for chapter in Chapter:
        checks = report.list_checks(chapter)
        skipped = report.list_skipped(chapter)
        if checks or skipped:
            lines += ["", f"{int(chapter)}. {chapter.title}"]
        for item in checks:
            lines += _check(item, common)
        for left in skipped:
            lines += [f"  - {sanitize(left.title)}", f"      {_left(left)}"]
    return "\n".join(lines)


def _left(left: SkippedCheck) -> str:
    return sanitize(f"skipped: {left.reason}" if left.applies else left.reason)


def _tally(report: CheckReport) -> str:
    counts = {result: sum(1 for c in report.checks if c.result is result) for result in CheckResult}
    words = [f"{number} {result.value}" for result, number in counts.items() if number] or ["nothing was checked"]
    return ", ".join([*words, *([f"{len(report.skipped)} skipped"] if report.skipped else [])])


def _common(report: CheckReport) -> dict[CheckEvidence, int]:
    """What keeps many checks from an answer, such as a missing right, and how many: it is told once."""
    unknown = (seen for item in report.checks for seen in set(item.evidence) if seen.result is CheckResult.UNKNOWN)
    return {seen: checks for seen, checks in Counter(unknown).items() if checks > FEW}


def _seen(seen: CheckEvidence) -> str:
    mark = "" if seen.result is CheckResult.PASS else f"{MARKS[seen.result]} "
    who = f"{sanitize(seen.member)}: " if seen.member else ""
    return f"{mark}{who}{sanitize(seen.text)}"


def _check(item: Check, told: Container[CheckEvidence] = ()) -> list[str]:
    lines = [f"  {MARKS[item.result]} {sanitize(item.title)}"]
    lines += [f"      {_seen(seen)}" for seen in item.evidence if seen not in told]
    if item.result in (CheckResult.WARN, CheckResult.FAIL):
        lines += [f"      {sanitize(item.advice)}"] if item.advice else []
        lines += [f"      $ {sanitize(line)}" for line in item.fix_commands]
    return lines


def document(report: CheckReport) -> dict[str, JsonValue]:
    """One ensemble in `zktui check -o json`; its keys are stable."""
    return {
        "namespace": report.namespace,
        "name": report.name,
        "result": report.result.value,
        "checks": [_document(item) for item in report.checks],
        "skipped": [
            {"code": item.code, "chapter": int(item.chapter), "title": item.title, "message": item.reason}
            for item in report.skipped
        ],
    }


def _document(item: Check) -> dict[str, JsonValue]:
    return {
        "code": item.code,
        "chapter": int(item.chapter),
        "title": item.title,
        "result": item.result.value,
        "evidence": [{"member": e.member or None, "result": e.result.value, "message": e.text} for e in item.evidence],
        "advice": item.advice,
        "patch": list(item.fix_commands),
        "byHand": item.manual_command or None,
    }
