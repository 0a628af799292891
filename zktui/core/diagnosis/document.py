"""Problems in full, for `status`, `where`, `--plain` and the UI's list."""

from collections.abc import Iterable, Iterator
from itertools import zip_longest

from zktui.core.diagnosis.problem import Problem, Severity
from zktui.core.diagnosis.repetitions import drop_repeated_advice, drop_repetitions
from zktui.util.document import BULLET, FAILED, WARNING, Block, Command, Paragraph, Styled, TextStyle
from zktui.util.text import capitalize_first, to_sentence

_MARKS = {Severity.CRITICAL: FAILED, Severity.WARNING: WARNING, Severity.INFO: BULLET}


def iter_problem_blocks(problems: Iterable[Problem]) -> Iterator[Block]:
    """Yield each problem with its details. Equal quotes, and equal next steps in a row, are not repeated."""
    first_quoted: dict[tuple[str, ...], str] = {}
    shown = drop_repetitions(problems)
    for problem, following in zip_longest(shown, shown[1:]):
        yield Paragraph(Styled(to_sentence(problem.message), TextStyle.STRONG), _MARKS[problem.severity])
        yield from _iter_evidence(problem, first_quoted)
        if following is None or following.next_step != problem.next_step:
            yield from _iter_advice(problem)


def iter_detail_blocks(problem: Problem) -> Iterator[Paragraph | Command]:
    """Yield all that follows the problem's message."""
    yield from _iter_evidence(drop_repeated_advice(problem), first_quoted={})
    yield from _iter_advice(problem)


def _iter_evidence(problem: Problem, first_quoted: dict[tuple[str, ...], str]) -> Iterator[Paragraph]:
    for line in problem.evidence:
        yield Paragraph(to_sentence(line), indent=1)

    quote = problem.quote
    if quote is None:
        return
    heading = f"{capitalize_first(quote.label)}:"
    first_subject = first_quoted.setdefault(quote.lines, problem.subject)
    if first_subject != problem.subject:
        yield Paragraph(f"{heading} the same as for {first_subject}.", indent=1)
        return

    yield Paragraph(Styled(heading, TextStyle.MUTED), indent=1)
    for line in quote.lines:
        yield Paragraph(line, mark=">", indent=1)
    if quote.advice:
        yield Paragraph(to_sentence(quote.advice), indent=1)


def _iter_advice(problem: Problem) -> Iterator[Paragraph | Command]:
    yield Paragraph(f"Next: {problem.next_step}", indent=1)
    if problem.caution is not None:
        yield Paragraph(Styled(problem.caution, TextStyle.WARNING), indent=1)
    if problem.command is not None:
        yield Command(problem.command, indent=1)
