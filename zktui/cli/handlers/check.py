"""`zktui check`: run the checks of the tutorial's chapters, and print a summary and the problems."""

import sys
from collections.abc import Sequence

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_json, echo_stderr, show_activity
from zktui.cli.handlers.select_ensemble import require_ensembles
from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.document import build_report_document
from zktui.operations.checks.model import Chapter, Check, CheckReport, CheckResult
from zktui.safety.journal.event import JsonValue
from zktui.session import Session
from zktui.util import terminal
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_OK, UsageError
from zktui.util.text import sanitize


async def run_check(
    session: Session, chapters: Sequence[str], output: str = "text", *, writes: bool = False, verbose: bool = False
) -> int:
    """Print the results and return the exit code: 0 if none fails, 1 if one fails, 3 if one is unknown.

    Warnings and skipped checks do not affect the exit code. `writes` adds the write check of the sanity chapter, as
    naming that chapter does. Raises ZktuiError for an unknown chapter, if there is no ensemble, and for `writes` in
    read-only mode.
    """
    selected = parse_chapters(chapters)
    if writes and session.settings.read_only:
        raise UsageError(
            session.settings.read_only_reason, "Nothing was changed. Omit --writes to run the read-only checks."
        )
    if writes:
        selected = (*selected, Chapter.SANITY) if selected else tuple(Chapter)

    await sync_or_warn(session, "missing data is reported as unknown")
    views = await require_ensembles(session, writes=Chapter.SANITY in selected and not session.settings.read_only)

    def on_progress(ensemble: Ensemble, step: str) -> None:
        if output != "json":
            _show_step(f"Checking {ensemble.namespace}/{ensemble.name}: {step}")

    try:
        reports = await session.inspector.inspect_all([view.ensemble for view in views], selected, on_progress)
    finally:
        terminal.erase_status()

    if output == "json":
        entries: list[JsonValue] = [build_report_json(report) for report in reports]
        echo_json({"apiVersion": "zktui/v1", "kind": "Check", "ensembles": entries}, indent=2)
    else:
        echo(format_for_stdout(build_report_document(reports, verbose=verbose)))
    return get_exit_code(reports)


def _show_step(text: str) -> None:
    """Show the step on standard error. A terminal that cannot redraw a line, as in plain mode, gets one for each."""
    if terminal.get_status_width(sys.stderr):
        show_activity(text)
    elif sys.stderr.isatty():
        echo_stderr(sanitize(text))


def parse_chapters(names: Sequence[str]) -> tuple[Chapter, ...]:
    """Return the chapters given by number, name or name prefix. Raises UsageError."""
    return tuple(dict.fromkeys(_parse_chapter(name) for name in names))


def _parse_chapter(name: str) -> Chapter:
    query = name.lower().replace(" ", "-")
    for chapter in Chapter:
        if query in (str(int(chapter)), chapter.cli_name):
            return chapter

    by_prefix = [chapter for chapter in Chapter if chapter.cli_name.startswith(query)]
    if len(by_prefix) == 1:
        return by_prefix[0]

    available = ", ".join(f"{int(chapter)} {chapter.cli_name}" for chapter in Chapter)
    problem = "Ambiguous" if name and by_prefix else "Unknown"
    raise UsageError(f"{problem} chapter '{sanitize(name)}'.", f"Use one of: {available}.")


def get_exit_code(reports: Sequence[CheckReport]) -> int:
    results = {report.result for report in reports}
    if CheckResult.FAIL in results:
        return EXIT_FAILED
    return EXIT_BLOCKED if CheckResult.UNKNOWN in results else EXIT_OK


def build_report_json(report: CheckReport) -> dict[str, JsonValue]:
    """Return one ensemble's entry in `zktui check -o json`. Its keys are stable."""
    return {
        "namespace": report.namespace,
        "name": report.name,
        "result": report.result.value,
        "checks": [_build_check_json(check) for check in report.checks],
        "skipped": [
            {"code": skipped.code, "chapter": int(skipped.chapter), "title": skipped.title, "message": skipped.reason}
            for skipped in report.skipped
        ],
    }


def _build_check_json(check: Check) -> dict[str, JsonValue]:
    return {
        "code": check.code,
        "chapter": int(check.chapter),
        "title": check.title,
        "result": check.result.value,
        "evidence": [{"member": e.member or None, "result": e.result.value, "message": e.text} for e in check.evidence],
        "advice": _format_advice(check),
        "patch": list(check.fix_commands),
        "byHand": check.manual_command or None,
    }


def _format_advice(check: Check) -> str:
    command = None if check.next_command is None else f"Run: {check.next_command}"
    return " ".join(filter(None, (check.advice, check.revert_note, command)))
