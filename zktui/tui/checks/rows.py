"""Format check results as the rows of the pane's list."""

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from msgspec import Struct

from zktui.operations.checks.document import RESULT_MARKS
from zktui.operations.checks.model import Chapter, Check, CheckReport, CheckResult, SkippedCheck, take_next_commands
from zktui.tui.support.text import Span, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.document import STYLE_TONES
from zktui.tui.widgets.table import TableCell, TableLayout, TableRow, build_cell
from zktui.util.text import format_age


class _Entry(NamedTuple):
    """One row of the table: a chapter's heading, a check or a skipped check."""

    result: Span
    title: TableCell
    code: str
    age: float | None = None


def _build_age_cell(entry: _Entry) -> TableCell:
    return build_cell("") if entry.age is None else build_cell(format_age(entry.age), Tone.DIM, sort_value=entry.age)


TABLE = TableLayout[_Entry](
    (Column("RESULT", min_width=9), lambda entry: TableCell((entry.result,))),
    (Column("CHECK", min_width=24, max_width=64), lambda entry: entry.title),
    (Column("AGE", min_width=4, max_width=6, align="right"), _build_age_cell),
    (Column("CODE", min_width=10, max_width=30, drop_priority=1), lambda entry: build_cell(entry.code, Tone.DIM)),
)
JUST_NOW_SECONDS = 1.5


class ChapterOutcome(Struct, frozen=True):
    """The checks of one chapter, and when they were run in monotonic seconds."""

    checks: tuple[Check, ...]
    at: float
    skipped: tuple[SkippedCheck, ...] = ()

    @property
    def result(self) -> CheckResult | None:
        """The worst result, or None if the chapter has no checks."""
        return max((check.result for check in self.checks), key=lambda result: result.severity, default=None)


ChapterResults = Mapping[Chapter, ChapterOutcome]
"""The outcomes for one ensemble, by chapter. A chapter that was never run is missing."""


def merge_report(
    previous: ChapterResults, report: CheckReport, chapters: Collection[Chapter], now: float
) -> ChapterResults:
    """Return `previous` with these chapters replaced from the report, or all chapters if none is given."""
    outcomes = {
        chapter: ChapterOutcome(report.list_checks(chapter), now, report.list_skipped(chapter))
        for chapter in chapters or Chapter
    }
    return {**previous, **outcomes}


def list_all_checks(results: ChapterResults) -> tuple[Check, ...]:
    checks: list[Check] = []
    for chapter in Chapter:
        if chapter in results:
            checks += results[chapter].checks
    return tuple(checks)


def all_unknown_reason(results: ChapterResults) -> str:
    """Return the first reason if the result of every check is unknown, or else ""."""
    checks = list_all_checks(results)
    if not checks or any(check.result is not CheckResult.UNKNOWN for check in checks):
        return ""
    return next((check.evidence[0].text for check in checks if check.evidence), "no reason given")


def format_ago(seconds: float) -> str:
    return "just now" if seconds < JUST_NOW_SECONDS else f"{format_age(seconds)} ago"


def format_result(result: CheckResult) -> Span:
    """Return the result's mark and name in its color."""
    mark = RESULT_MARKS[result]
    return Span(f"{mark.text} {result.value}", STYLE_TONES[mark.style])


def get_heading_uid(chapter: Chapter) -> str:
    return f"chapter {int(chapter)}"


def build_list_rows(
    results: ChapterResults, now: float, *, running: Collection[Chapter], show_passed: bool
) -> list[TableRow]:
    """Return a heading for each chapter, followed by its checks. Passing checks need `show_passed`."""
    rows: list[TableRow] = []
    for chapter in Chapter:
        outcome = results.get(chapter)
        checks = outcome.checks if outcome is not None else ()
        visible = [check for check in checks if show_passed or check.result is not CheckResult.PASS]

        if show_passed or visible or outcome is None:
            rows.append(_build_heading_row(chapter, outcome, now, is_running=chapter in running))
            rows += [_build_check_row(check) for check in visible]
        if show_passed and outcome is not None:
            rows += [_build_skipped_row(skipped) for skipped in outcome.skipped]
    return rows


def _build_heading_row(chapter: Chapter, outcome: ChapterOutcome | None, now: float, *, is_running: bool) -> TableRow:
    if outcome is None:
        result = Span("… running", Tone.WAITING) if is_running else Span("· not run", Tone.DIM)
        age = None
    elif outcome.result is None:
        result = Span("– skipped" if outcome.skipped else "– none", Tone.DIM)
        age = None
    else:
        result = format_result(outcome.result)
        age = now - outcome.at
    title = build_cell(chapter.heading, Tone.STRONG, sort_value=float(chapter))
    return TABLE.build_row(get_heading_uid(chapter), _Entry(result, title, chapter.cli_name, age))


def _build_check_row(check: Check) -> TableRow:
    title = TableCell((Span("  "), Span(check.title)))
    return TABLE.build_row(check.code, _Entry(format_result(check.result), title, check.code))


def _build_skipped_row(skipped: SkippedCheck) -> TableRow:
    title = TableCell((Span("  "), Span(skipped.title, Tone.DIM)))
    return TABLE.build_row(skipped.code, _Entry(Span(_format_skipped_label(skipped), Tone.DIM), title, skipped.code))


def _format_skipped_label(skipped: SkippedCheck) -> str:
    return "– n/a" if not skipped.applies else "– skipped"


def format_result_counts(checks: Iterable[Check], *, with_labels: bool) -> list[Span]:
    """Return the number of checks with each result, worst first. Without `with_labels`, only marks identify them."""
    results = [check.result for check in checks]
    spans: list[Span] = []
    for result, mark in RESULT_MARKS.items():
        count = results.count(result)
        if count:
            separator = "  " if spans else ""
            label = f" {result.value}" if with_labels else ""
            spans.append(Span(f"{separator}{mark.text} {count}{label}", STYLE_TONES[mark.style]))
    return spans


def format_for_clipboard(check: Check) -> str:
    """Return the text that `y` copies: the next fix commands, or else the tutorial's command.

    Each command is on one line, with no hidden characters.
    """
    if check.guard_commands is not None:
        return " && ".join(map(sanitize, check.fix_steps))
    commands = take_next_commands(check.fix_commands)
    if not commands and check.manual_command:
        commands = [check.manual_command]
    return "\n".join(sanitize(command) for command in commands)
