"""The tutorial's checks in words: their lines in the list, and what is told about the one under the cursor."""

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
from zktui.tui.support.text import Piece, fit, sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.page import Row, row
from zktui.tui.widgets.table import Cell, TableLayout, cell
from zktui.util.text import format_age, format_count


class _Entry(NamedTuple):
    """One line of the table: a chapter's heading, a check or a skipped check."""

    result: Piece
    title: Cell
    code: str
    age: float | None = None


def _build_age_cell(entry: _Entry) -> Cell:
    return cell("") if entry.age is None else cell(format_age(entry.age), Tone.DIM, entry.age)


TABLE = TableLayout[_Entry](
    (Column("RESULT", 9), lambda entry: Cell((entry.result,))),
    (Column("CHECK", 24, 64), lambda entry: entry.title),
    (Column("AGE", 4, 6, "right"), _build_age_cell),
    (Column("CODE", 10, 30, priority=1), lambda entry: cell(entry.code, Tone.DIM)),
)
SIGNS = {
    CheckResult.PASS: ("✓", Tone.SAFE),
    CheckResult.WARN: ("!", Tone.WAITING),
    CheckResult.FAIL: ("✗", Tone.BLOCKED),
    CheckResult.UNKNOWN: ("?", Tone.STALE),
}
WORST_FIRST = (CheckResult.FAIL, CheckResult.UNKNOWN, CheckResult.WARN, CheckResult.PASS)
VERBS = {
    Chapter.DEPLOY: ("deploy --diff", "deploy"),
    Chapter.STORAGE: ("drill storage",),
    Chapter.PROCESS_FAILURE: ("drill process zk-0",),
    Chapter.PROCESS: ("rollout status", "rollout history", "set-resources --requests cpu=300m"),
    Chapter.MAINTENANCE: ("maintain --ensemble-nodes --plan",),
}
"""What else of zktui does a chapter's work."""
BLANK = row()
JUST_NOW = 1.5
"""Seconds."""


class Looked(Struct, frozen=True):
    """What was found in one chapter, and when: seconds by the program's clock."""

    checks: tuple[Check, ...]
    at: float
    skipped: tuple[SkippedCheck, ...] = ()

    @property
    def result(self) -> CheckResult | None:
        """The worst; None where there is nothing to check."""
        return max((c.result for c in self.checks), key=lambda r: r.severity, default=None)


Findings = Mapping[Chapter, Looked]
"""Of one ensemble, by chapter; a chapter that was never looked at is not in it."""


def merged(known: Findings, report: CheckReport, asked: Collection[Chapter], now: float) -> Findings:
    """With the chapters that were asked for (all when none was named) as they are now."""
    looked = {
        chapter: Looked(report.list_checks(chapter), now, report.list_skipped(chapter)) for chapter in asked or Chapter
    }
    return {**known, **looked}


def every(findings: Findings) -> tuple[Check, ...]:
    return tuple(check for chapter in Chapter if chapter in findings for check in findings[chapter].checks)


def nothing_told(findings: Findings) -> str:
    """Why, where not one check could be told; else empty."""
    checks = every(findings)
    if not checks or any(check.result is not CheckResult.UNKNOWN for check in checks):
        return ""
    return next((seen.text for check in checks for seen in check.evidence), "no reason given")


def ago(seconds: float) -> str:
    return "just now" if seconds < JUST_NOW else f"{format_age(seconds)} ago"


# -- the list


def sign(result: CheckResult) -> Piece:
    """The sign and the word, in the colour of the result."""
    mark, tone = SIGNS[result]
    return Piece(f"{mark} {result.value}", tone)


def heading_uid(chapter: Chapter) -> str:
    return f"chapter {int(chapter)}"


def list_rows(findings: Findings, now: float, *, passed: bool = True) -> list[table.Row]:
    """A line for each chapter, with its checks below it; without what passes, where that is not wanted."""
    lines: list[table.Row] = []
    for chapter in Chapter:
        looked = findings.get(chapter)
        wanted = [c for c in looked.checks if passed or c.result is not CheckResult.PASS] if looked else []
        if passed or wanted:
            lines.append(_heading(chapter, looked, now))
            lines += [_line(check) for check in wanted]
        if passed and looked is not None:
            lines += [_skipped_line(item) for item in looked.skipped]
    return lines


def _heading(chapter: Chapter, looked: Looked | None, now: float) -> table.Row:
    if looked is None:
        result, age = Piece("· not run", Tone.DIM), None
    elif looked.result is None:
        result, age = Piece("– skipped" if looked.skipped else "– none", Tone.DIM), None
    else:
        result, age = sign(looked.result), now - looked.at
    title = cell(f"{int(chapter)} {chapter.title}", Tone.STRONG, float(chapter))
    return TABLE.build_row(heading_uid(chapter), _Entry(result, title, _name(chapter), age))


def _line(check: Check) -> table.Row:
    title = Cell((Piece("  "), Piece(check.title)))
    return TABLE.build_row(check.code, _Entry(sign(check.result), title, check.code))


def _skipped_line(item: SkippedCheck) -> table.Row:
    title = Cell((Piece("  "), Piece(item.title, Tone.DIM)))
    return TABLE.build_row(item.code, _Entry(Piece(_left(item), Tone.DIM), title, item.code))


def _left(item: SkippedCheck) -> str:
    return "– n/a" if not item.applies else "– skipped"


def _name(chapter: Chapter) -> str:
    """As the command line knows it."""
    return chapter.name.lower().replace("_", "-")


def tally(checks: Iterable[Check], *, words: bool) -> list[Piece]:
    """How many of each result, the worst first; without `words` only the signs."""
    found = [check.result for check in checks]
    pieces: list[Piece] = []
    for result in WORST_FIRST:
        number = found.count(result)
        if number:
            mark, tone = SIGNS[result]
            pieces.append(Piece(f"{'  ' if pieces else ''}{mark} {number}{f' {result.value}' if words else ''}", tone))
    return pieces


# -- the detail


def check_rows(check: Check, looked: Looked, now: float) -> list[Row]:
    """All of one check."""
    chapter = check.chapter
    lines = [
        row(" ", [sign(check.result), Piece("  "), Piece(check.title, Tone.STRONG)]),
        row(" ", [Piece(f"{int(chapter)} {chapter.title} · {check.code} · {ago(now - looked.at)}", Tone.DIM)]),
        BLANK,
        *_evidence(check.evidence),
    ]
    if check.advice and check.result is not CheckResult.PASS:
        lines += [BLANK, _title("What to know"), row("   ", check.advice)]
    if check.fix_commands:
        key = "y copies" if take_next_commands(check.fix_commands) == check.fix_commands else "y copies the first step"
        lines += [BLANK, _title("Fix", key), *(_command(line, Tone.STRONG) for line in check.fix_commands)]
    if check.manual_command:
        lines += [BLANK, _title("By hand"), _command(check.manual_command, Tone.DIM)]
    return lines


def skipped_rows(item: SkippedCheck) -> list[Row]:
    """A check that was not made."""
    lines = [
        row(" ", [Piece(f"{_left(item)}  ", Tone.DIM), Piece(item.title, Tone.STRONG)]),
        row(" ", [Piece(f"{int(item.chapter)} {item.chapter.title} · {item.code}", Tone.DIM)]),
        BLANK,
    ]
    if not item.applies:
        return [*lines, row(" ", f"It {item.reason}.")]
    return [
        *lines,
        row(" ", f"This check was not run: {item.reason}."),
        row(" ", [Piece("c runs this chapter", Tone.KEY), Piece(", and asks before anything is written.", Tone.DIM)]),
    ]


def _title(words: str, key: str = "") -> Row:
    return row([Piece(f" {words}", Tone.STRONG), Piece(f"   {key}" if key else "", Tone.KEY)])


def _command(line: str, tone: Tone) -> Row:
    return row([Piece("   $ ", Tone.DIM)], [Piece(line, tone)])


def _evidence(evidence: Sequence[CheckEvidence]) -> list[Row]:
    """One line for each; the members' names as one column."""
    names = max((width(sanitize(seen.member)) for seen in evidence), default=0)
    lines: list[Row] = []
    for seen in evidence:
        mark, tone = SIGNS[seen.result]
        name = [Piece(fit(seen.member, names)), Piece("  ")] if seen.member else []
        told = tone if seen.result in (CheckResult.WARN, CheckResult.FAIL) else Tone.PLAIN
        lines.append(row([Piece(f" {mark} ", tone), *name], [Piece(seen.text, told)]))
    return lines


def chapter_rows(chapter: Chapter, looked: Looked | None, now: float) -> list[Row]:
    """What a chapter's own line tells: what was found wrong, and how to run it."""
    lines = [row(" ", [Piece(f"{int(chapter)} {chapter.title}", Tone.STRONG)])]
    if looked is None:
        lines.append(row(" ", [Piece("Not run yet: c runs this chapter, r runs all.", Tone.DIM)]))
    elif not looked.checks and looked.skipped:
        lines.append(row(" ", [Piece("Nothing of it was checked: c runs this chapter.", Tone.DIM)]))
    elif not looked.checks:
        lines.append(row(" ", [Piece("There is nothing to check in this chapter.", Tone.DIM)]))
    else:
        age = Piece(f"   {ago(now - looked.at)}", Tone.DIM)
        lines.append(row(" ", [*tally(looked.checks, words=True), age]))
        lines += [BLANK, *_wrong(looked.checks)]
    verbs = (f"check {_name(chapter)}", *VERBS.get(chapter, ()))
    commands = (command_hints.format_zktui(*verb.split()) for verb in verbs)
    return [*lines, BLANK, _title("Without a screen"), *(_command(command, Tone.DIM) for command in commands)]


def _wrong(checks: Sequence[Check]) -> list[Row]:
    wrong = [check for check in checks if check.result is not CheckResult.PASS]
    if not wrong:
        return [row(" ", [Piece(f"{format_count(len(checks), 'check')}, and all of them pass.", Tone.SAFE)])]
    lines: list[Row] = []
    for check in wrong:
        lines.append(row([Piece(" "), sign(check.result), Piece("  ")], [Piece(check.title)]))
        told = (seen for seen in check.evidence if seen.result is check.result)
        lines += [row("      ", [Piece(_said(seen), Tone.DIM)]) for seen in told]
    return lines


def _said(seen: CheckEvidence) -> str:
    return f"{seen.member}: {seen.text}" if seen.member else seen.text


def to_copy(check: Check) -> str:
    """What `y` copies: the next lines that repair it, else the tutorial's own. One line each, nothing hidden."""
    return "\n".join(
        sanitize(line)
        for line in take_next_commands(check.fix_commands) or ([check.manual_command] if check.manual_command else [])
    )
