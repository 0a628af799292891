"""Format check results as the rows of the list and as the details of the selected row."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core import command_hints
from zktui.operations.checks.model import (
    Chapter,
    Check,
    CheckEvidence,
    CheckReport,
    CheckResult,
    SkippedCheck,
    take_next_commands,
)
from zktui.tui.support.text import Span, fit_to_width, measure_width, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.page import PageRow, build_row
from zktui.tui.widgets.table import TableCell, TableLayout, TableRow, build_cell
from zktui.util.text import format_age, format_count


class _Entry(NamedTuple):
    """One row of the table: a chapter's heading, a check or a skipped check."""

    result: Span
    title: TableCell
    code: str
    age: float | None = None


def _build_age_cell(entry: _Entry) -> TableCell:
    return build_cell("") if entry.age is None else build_cell(format_age(entry.age), Tone.DIM, entry.age)


TABLE = TableLayout[_Entry](
    (Column("RESULT", 9), lambda entry: TableCell((entry.result,))),
    (Column("CHECK", 24, 64), lambda entry: entry.title),
    (Column("AGE", 4, 6, "right"), _build_age_cell),
    (Column("CODE", 10, 30, drop_priority=1), lambda entry: build_cell(entry.code, Tone.DIM)),
)
RESULT_MARKS = {
    CheckResult.PASS: ("✓", Tone.SAFE),
    CheckResult.WARN: ("!", Tone.WAITING),
    CheckResult.FAIL: ("✗", Tone.BLOCKED),
    CheckResult.UNKNOWN: ("?", Tone.STALE),
}
WORST_FIRST = (CheckResult.FAIL, CheckResult.UNKNOWN, CheckResult.WARN, CheckResult.PASS)
RELATED_COMMANDS = {
    Chapter.DEPLOY: ("deploy --diff", "deploy"),
    Chapter.STORAGE: ("drill storage",),
    Chapter.PROCESS_FAILURE: ("drill process zk-0",),
    Chapter.PROCESS: ("rollout status", "rollout history", "set-resources --requests cpu=300m"),
    Chapter.MAINTENANCE: ("maintain --ensemble-nodes --plan",),
}
"""The other zktui commands that relate to each chapter."""
BLANK_ROW = build_row()
JUST_NOW_SECONDS = 1.5


class ChapterOutcome(Struct, frozen=True):
    """The checks of one chapter, and when they were run in monotonic seconds."""

    checks: tuple[Check, ...]
    at: float
    skipped: tuple[SkippedCheck, ...] = ()

    @property
    def result(self) -> CheckResult | None:
        """The worst result, or None if the chapter has no checks."""
        return max((c.result for c in self.checks), key=lambda r: r.severity, default=None)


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
    return tuple(check for chapter in Chapter if chapter in results for check in results[chapter].checks)


def all_unknown_reason(results: ChapterResults) -> str:
    """Return the first reason if the result of every check is unknown, or else ""."""
    checks = list_all_checks(results)
    if not checks or any(check.result is not CheckResult.UNKNOWN for check in checks):
        return ""
    return next((evidence.text for check in checks for evidence in check.evidence), "no reason given")


def format_ago(seconds: float) -> str:
    return "just now" if seconds < JUST_NOW_SECONDS else f"{format_age(seconds)} ago"


# -- the list


def format_result(result: CheckResult) -> Span:
    """Return the result's mark and name in its color."""
    mark, tone = RESULT_MARKS[result]
    return Span(f"{mark} {result.value}", tone)


def get_heading_uid(chapter: Chapter) -> str:
    return f"chapter {int(chapter)}"


def build_list_rows(results: ChapterResults, now: float, *, show_passed: bool = True) -> list[TableRow]:
    """Return a heading for each chapter, followed by its checks. Passing checks need `show_passed`."""
    rows: list[TableRow] = []
    for chapter in Chapter:
        outcome = results.get(chapter)
        visible = [c for c in outcome.checks if show_passed or c.result is not CheckResult.PASS] if outcome else []
        if show_passed or visible:
            rows.append(_build_heading_row(chapter, outcome, now))
            rows += [_build_check_row(check) for check in visible]
        if show_passed and outcome is not None:
            rows += [_build_skipped_row(skipped) for skipped in outcome.skipped]
    return rows


def _build_heading_row(chapter: Chapter, outcome: ChapterOutcome | None, now: float) -> TableRow:
    if outcome is None:
        result, age = Span("· not run", Tone.DIM), None
    elif outcome.result is None:
        result, age = Span("– skipped" if outcome.skipped else "– none", Tone.DIM), None
    else:
        result, age = format_result(outcome.result), now - outcome.at
    title = build_cell(f"{int(chapter)} {chapter.title}", Tone.STRONG, float(chapter))
    return TABLE.build_row(get_heading_uid(chapter), _Entry(result, title, _get_cli_name(chapter), age))


def _build_check_row(check: Check) -> TableRow:
    title = TableCell((Span("  "), Span(check.title)))
    return TABLE.build_row(check.code, _Entry(format_result(check.result), title, check.code))


def _build_skipped_row(skipped: SkippedCheck) -> TableRow:
    title = TableCell((Span("  "), Span(skipped.title, Tone.DIM)))
    return TABLE.build_row(skipped.code, _Entry(Span(_format_skipped_label(skipped), Tone.DIM), title, skipped.code))


def _format_skipped_label(skipped: SkippedCheck) -> str:
    return "– n/a" if not skipped.applies else "– skipped"


def _get_cli_name(chapter: Chapter) -> str:
    """Return the chapter's name on the command line."""
    return chapter.name.lower().replace("_", "-")


def format_result_counts(checks: Iterable[Check], *, with_labels: bool) -> list[Span]:
    """Return the number of checks with each result, worst first. Without `with_labels`, only marks identify them."""
    results = [check.result for check in checks]
    spans: list[Span] = []
    for result in WORST_FIRST:
        count = results.count(result)
        if count:
            mark, tone = RESULT_MARKS[result]
            separator, label = "  " if spans else "", f" {result.value}" if with_labels else ""
            spans.append(Span(f"{separator}{mark} {count}{label}", tone))
    return spans


# -- the details


def build_check_details(check: Check, outcome: ChapterOutcome, now: float) -> list[PageRow]:
    """Return the detail rows for one check."""
    chapter = check.chapter
    rows = [
        build_row(" ", [format_result(check.result), Span("  "), Span(check.title, Tone.STRONG)]),
        build_row(
            " ", [Span(f"{int(chapter)} {chapter.title} · {check.code} · {format_ago(now - outcome.at)}", Tone.DIM)]
        ),
        BLANK_ROW,
        *_build_evidence_rows(check.evidence),
    ]
    if check.advice and check.result is not CheckResult.PASS:
        rows += [BLANK_ROW, _build_title_row("What to know"), build_row("   ", check.advice)]
    if check.fix_commands:
        copies_all = take_next_commands(check.fix_commands) == check.fix_commands
        rows += [
            BLANK_ROW,
            _build_title_row("Fix", "y copies" if copies_all else "y copies the first step"),
            *(_build_command_row(line, Tone.STRONG) for line in check.fix_commands),
        ]
    if check.manual_command:
        rows += [BLANK_ROW, _build_title_row("By hand"), _build_command_row(check.manual_command, Tone.DIM)]
    return rows


def build_skipped_details(skipped: SkippedCheck) -> list[PageRow]:
    """Return the detail rows for a check that was not run."""
    rows = [
        build_row(" ", [Span(f"{_format_skipped_label(skipped)}  ", Tone.DIM), Span(skipped.title, Tone.STRONG)]),
        build_row(" ", [Span(f"{int(skipped.chapter)} {skipped.chapter.title} · {skipped.code}", Tone.DIM)]),
        BLANK_ROW,
    ]
    if not skipped.applies:
        return [*rows, build_row(" ", f"It {skipped.reason}.")]
    return [
        *rows,
        build_row(" ", f"This check was not run: {skipped.reason}."),
        build_row(
            " ", [Span("c runs this chapter", Tone.KEY), Span(", and asks before anything is written.", Tone.DIM)]
        ),
    ]


def _build_title_row(title: str, key_hint: str = "") -> PageRow:
    return build_row([Span(f" {title}", Tone.STRONG), Span(f"   {key_hint}" if key_hint else "", Tone.KEY)])


def _build_command_row(command: str, tone: Tone) -> PageRow:
    return build_row([Span("   $ ", Tone.DIM)], [Span(command, tone)])


def _build_evidence_rows(evidence: Sequence[CheckEvidence]) -> list[PageRow]:
    """Return one row for each piece of evidence, with the members' names aligned in a column."""
    name_width = max((measure_width(sanitize(item.member)) for item in evidence), default=0)
    rows: list[PageRow] = []
    for item in evidence:
        mark, tone = RESULT_MARKS[item.result]
        name = [Span(fit_to_width(item.member, name_width)), Span("  ")] if item.member else []
        text_tone = tone if item.result in (CheckResult.WARN, CheckResult.FAIL) else Tone.PLAIN
        rows.append(build_row([Span(f" {mark} ", tone), *name], [Span(item.text, text_tone)]))
    return rows


def build_chapter_details(chapter: Chapter, outcome: ChapterOutcome | None, now: float) -> list[PageRow]:
    """Return the detail rows for a chapter's heading: its problems, and how to run it."""
    rows = [build_row(" ", [Span(f"{int(chapter)} {chapter.title}", Tone.STRONG)])]
    if outcome is None:
        rows.append(build_row(" ", [Span("Not run yet: c runs this chapter, r runs all.", Tone.DIM)]))
    elif not outcome.checks and outcome.skipped:
        rows.append(build_row(" ", [Span("Nothing of it was checked: c runs this chapter.", Tone.DIM)]))
    elif not outcome.checks:
        rows.append(build_row(" ", [Span("There is nothing to check in this chapter.", Tone.DIM)]))
    else:
        age = Span(f"   {format_ago(now - outcome.at)}", Tone.DIM)
        rows.append(build_row(" ", [*format_result_counts(outcome.checks, with_labels=True), age]))
        rows += [BLANK_ROW, *_build_problem_rows(outcome.checks)]
    subcommands = (f"check {_get_cli_name(chapter)}", *RELATED_COMMANDS.get(chapter, ()))
    commands = (command_hints.format_zktui(*subcommand.split()) for subcommand in subcommands)
    return [
        *rows,
        BLANK_ROW,
        _build_title_row("Without a screen"),
        *(_build_command_row(command, Tone.DIM) for command in commands),
    ]


def _build_problem_rows(checks: Sequence[Check]) -> list[PageRow]:
    problems = [check for check in checks if check.result is not CheckResult.PASS]
    if not problems:
        return [build_row(" ", [Span(f"{format_count(len(checks), 'check')}, and all of them pass.", Tone.SAFE)])]
    rows: list[PageRow] = []
    for check in problems:
        rows.append(build_row([Span(" "), format_result(check.result), Span("  ")], [Span(check.title)]))
        worst_evidence = (evidence for evidence in check.evidence if evidence.result is check.result)
        rows += [build_row("      ", [Span(_format_evidence(evidence), Tone.DIM)]) for evidence in worst_evidence]
    return rows


def _format_evidence(evidence: CheckEvidence) -> str:
    return f"{evidence.member}: {evidence.text}" if evidence.member else evidence.text


def format_for_clipboard(check: Check) -> str:
    """Return the text that `y` copies: the next fix commands, or else the tutorial's command.

    Each command is on one line, with no hidden characters.
    """
    commands = take_next_commands(check.fix_commands) or ([check.manual_command] if check.manual_command else [])
    return "\n".join(sanitize(command) for command in commands)
