"""The results of checks as documents, which `zktui check` and the checks pane both render."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.zookeeper.types import EnsembleKey
from zktui.operations.checks.model import (
    Chapter,
    Check,
    CheckEvidence,
    CheckReport,
    CheckResult,
    SkippedCheck,
    take_next_commands,
)
from zktui.util.document import (
    FAILED,
    PASSED,
    UNKNOWN,
    WARNING,
    Block,
    Command,
    Document,
    Hint,
    Paragraph,
    Section,
    Styled,
    TextStyle,
    build_section,
)
from zktui.util.text import format_count

RESULT_MARKS = {
    CheckResult.FAIL: FAILED,
    CheckResult.UNKNOWN: UNKNOWN,
    CheckResult.WARN: WARNING,
    CheckResult.PASS: PASSED,
}
"""The mark of each result, worst first."""
SKIPPED_MARK = Styled("–", TextStyle.MUTED)
MAX_REPEATED_EVIDENCE = 2
"""The number of checks that may be unknown for the same reason. More than that are listed together."""
RELATED_COMMANDS = {
    Chapter.DEPLOY: ("deploy --diff", "deploy"),
    Chapter.STORAGE: ("drill storage",),
    Chapter.PROCESS_FAILURE: ("drill process POD",),
    Chapter.PROCESS: ("rollout status", "rollout history", "set-resources --requests cpu=300m"),
    Chapter.MAINTENANCE: ("maintain --ensemble-nodes --plan",),
}
"""The other zktui commands that relate to each chapter."""


def build_report_document(reports: Sequence[CheckReport], *, verbose: bool = False) -> Document:
    """Build a summary of each ensemble, followed by its problems, or by all of its checks if `verbose` is set."""
    sections: list[Section] = []
    for report in reports:
        name = Styled(f"{report.namespace}/{report.name}: ", TextStyle.STRONG)
        summary = Paragraph((name, summarize_results(report.checks, report.skipped)))
        sections.append(build_section("", summary, _build_revert_note(report.checks)))
        sections += _build_chapter_sections(report) if verbose else _build_problem_sections(report.checks)
    if not verbose:
        sections.append(build_section("", Hint("see every check", command="add --verbose")))
    return tuple(sections)


def build_chapter_document(
    ensemble: EnsembleKey, chapter: Chapter, checks: Sequence[Check] | None, skipped: Sequence[SkippedCheck]
) -> Document:
    """Build a chapter's summary, its problems and the related commands. `checks` is None if it has not been run."""
    summary = "not run yet" if checks is None else summarize_results(checks, skipped)
    can_run_more = checks is None or any(item.needs_writes for item in skipped)
    commands = (
        command_hints.format_zktui(*subcommand.split(), "--ensemble", ensemble.name, namespace=ensemble.namespace)
        for subcommand in (f"check {chapter.cli_name}", *RELATED_COMMANDS.get(chapter, ()))
    )

    return (
        build_section(
            "",
            Paragraph((Styled(f"{chapter.heading}: ", TextStyle.STRONG), summary)),
            _build_revert_note(checks or ()),
            Hint("run this chapter", key="c") if can_run_more else None,
        ),
        *_build_problem_sections(checks or ()),
        build_section("Related commands", map(Command, commands)),
    )


def build_check_document(check: Check) -> Document:
    """Build one check with all of its evidence, and the tutorial's command for it."""
    step = "the fix" if take_next_commands(check.fix_commands) == check.fix_commands else "the first step of the fix"
    has_fix = bool(check.fix_commands) and check.result is not CheckResult.PASS
    copy_hint = Hint(f"copy {step}", key="y", indent=1) if has_fix else None
    return (
        build_section("", _build_check_blocks(check, check.evidence), _build_revert_note((check,)), copy_hint),
        build_section("Tutorial command", Command(check.manual_command) if check.manual_command else None),
    )


def build_skipped_document(skipped: SkippedCheck) -> Document:
    return (build_section("", _build_skipped_blocks(skipped)),)


def summarize_results(checks: Iterable[Check], skipped: Sequence[SkippedCheck]) -> str:
    """Count the results, worst first: `1 failed, 2 warnings, 40 passed, 2 skipped`."""
    counts = Counter(check.result for check in checks)
    labels = {
        CheckResult.FAIL: "failed",
        CheckResult.UNKNOWN: "unknown",
        CheckResult.WARN: "warning" if counts[CheckResult.WARN] == 1 else "warnings",
        CheckResult.PASS: "passed",
    }
    parts = [f"{counts[result]} {label}" for result, label in labels.items() if counts[result]]
    if not parts:
        parts.append("no checks ran")
    if skipped:
        parts.append(f"{len(skipped)} skipped")
    return ", ".join(parts)


def _build_chapter_sections(report: CheckReport) -> Iterator[Section]:
    for chapter in Chapter:
        yield build_section(
            chapter.heading,
            *(_build_check_blocks(check, check.evidence) for check in report.list_checks(chapter)),
            *map(_build_skipped_blocks, report.list_skipped(chapter)),
        )


def _build_problem_sections(checks: Iterable[Check]) -> Iterator[Section]:
    """Yield a section for each problem, worst first. Many checks that are unknown for one reason share a section."""
    problems = [check for check in checks if check.result is not CheckResult.PASS]
    problems.sort(key=lambda check: -check.result.severity)
    by_cause = _group_unknown_checks(problems)

    for check in problems:
        evidence = _list_problem_evidence(check)
        group = by_cause.get(evidence, [])
        if len(group) <= MAX_REPEATED_EVIDENCE or check not in group:
            yield build_section("", _build_check_blocks(check, evidence))
        elif check is group[0]:
            yield _build_unknown_group_section(group, evidence)


def _group_unknown_checks(problems: Iterable[Check]) -> dict[tuple[CheckEvidence, ...], list[Check]]:
    """Group the checks that have only unknown results and no fix, by their evidence."""
    by_cause: dict[tuple[CheckEvidence, ...], list[Check]] = {}
    for check in problems:
        evidence = _list_problem_evidence(check)
        if evidence and not check.fix_commands and all(item.result is CheckResult.UNKNOWN for item in evidence):
            by_cause.setdefault(evidence, []).append(check)
    return by_cause


def _build_unknown_group_section(checks: Sequence[Check], evidence: Iterable[CheckEvidence]) -> Section:
    heading = f"{format_count(len(checks), 'check')} could not be completed"
    codes = ", ".join(check.code for check in checks)
    return build_section(
        "",
        Paragraph(Styled(heading, TextStyle.STRONG), UNKNOWN),
        _build_evidence_blocks(evidence),
        Paragraph(Styled(f"Affected: {codes}", TextStyle.MUTED), indent=1),
    )


def _list_problem_evidence(check: Check) -> tuple[CheckEvidence, ...]:
    return tuple(item for item in check.evidence if item.result is not CheckResult.PASS)


def _build_revert_note(checks: Iterable[Check]) -> Paragraph | None:
    for check in checks:
        if check.result is not CheckResult.PASS and check.revert_note:
            return Paragraph(check.revert_note)
    return None


def _build_heading(mark: Styled, title: str, code: str) -> Paragraph:
    return Paragraph((Styled(title, TextStyle.STRONG), Styled(f" ({code})", TextStyle.MUTED)), mark)


def _build_check_blocks(check: Check, evidence: Iterable[CheckEvidence]) -> Iterator[Block]:
    yield _build_heading(RESULT_MARKS[check.result], check.title, check.code)
    yield from _build_evidence_blocks(evidence)
    if check.result is CheckResult.PASS:
        return
    if check.advice:
        yield Paragraph(check.advice, indent=1)
    if check.next_command is not None:
        yield Command(check.next_command, indent=1)
    if check.fix_commands:
        yield Paragraph(Styled("Fix:", TextStyle.STRONG), indent=1)
        yield from (Command(line, indent=1) for line in check.fix_steps)


def _build_skipped_blocks(skipped: SkippedCheck) -> Iterator[Block]:
    yield _build_heading(SKIPPED_MARK, skipped.title, skipped.code)
    yield Paragraph(skipped.reason, indent=1)
    if skipped.needs_writes:
        yield Hint("run this chapter with writes, after a confirmation", key="c", indent=1)


def _build_evidence_blocks(evidence: Iterable[CheckEvidence]) -> Iterator[Block]:
    """Yield a line for each distinct observation, with the members for which it was made."""
    members_by_observation: dict[tuple[CheckResult, str, bool], list[str]] = {}
    for item in evidence:
        observation = (item.result, item.text, bool(item.member))
        members_by_observation.setdefault(observation, []).append(item.member)

    for (result, text, has_members), members in members_by_observation.items():
        names = ", ".join(dict.fromkeys(members))
        yield Paragraph(f"{names}: {text}" if has_members else text, RESULT_MARKS[result], indent=1)
