"""The summary with which `zktui incident` and the incident screen open."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.problem import Problem, Severity, drop_repetitions
from zktui.core.zookeeper.log_quote import iter_quote_blocks
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.logs.incident.collect import IncidentEvidence
from zktui.logs.incident.model import EXIT_KIND, IncidentEvent, get_problem_label
from zktui.logs.incident.quorum_loss import ROLE_KINDS, QuorumLoss, find_quorum_losses, list_role_changes
from zktui.util.document import Document, Fields, Paragraph, Styled, Text, TextStyle, build_section
from zktui.util.text import format_count, format_duration, summarize_names

TimeFormatter = Callable[[float], str]
MAX_LEADERS = 3
MAX_PROBLEMS = 4
MAX_EXITS = 6


def build_summary_document(
    view: EnsembleView, evidence: IncidentEvidence, format_time: TimeFormatter, problems_now: Sequence[Problem] = ()
) -> Document:
    """Summarize what happened, to which members, when and for how long. Its length is bounded."""
    members = {member.pod.name for member in view.members}
    # A maintenance also evicts pods that have nothing to do with the ensemble.
    severe = [e for e in evidence.timeline if e.severe and (e.source != "maintenance" or e.member in members)]
    losses = list(find_quorum_losses(evidence.timeline, view.quorum.voters or len(members)))
    elections = sum(event.count for event in severe if event.kind == "leads")
    problems = _group_problems(severe)
    exits = [_describe_exit(event) for event in severe if event.kind == EXIT_KIND]

    current = [problem for problem in drop_repetitions(problems_now) if problem.severity is not Severity.INFO]

    # The present, the gaps and the quotes come first, because a small screen shows only a few rows.
    rows = list(_iter_current_rows(current))
    if evidence.missing:
        rows.append(("Incomplete", Styled(f"Cannot read {summarize_names(evidence.missing, 1)}", TextStyle.BAD)))
    rows += _iter_quote_rows(evidence)
    rows += _iter_note_rows(evidence, elections, format_time)

    if severe:
        end_times = [event.until for event in severe]
        end_times += [loss.ended_at for loss in losses if loss.ended_at is not None]
        rows.append(("When", _format_period(severe[0].timestamp, max(end_times), format_time)))
    if affected := sorted({event.member for event in severe} - {""}):
        rows.append(("Members", summarize_names(affected, 4)))
    if len(exits) > 1:  # The headline has a single one.
        rows += [("Exit", Styled(text, TextStyle.WARNING)) for text in exits[-MAX_EXITS:]]
    if problems:
        rows.append(("Problems", Styled(_describe_problems(problems), TextStyle.WARNING)))
    if severe:
        rows.append(("Elections", _describe_elections(severe, elections)))
        rows.append(("Quorum", _describe_quorum(losses, evidence, format_time)))

    headline = _build_headline(
        view,
        losses,
        elections,
        _describe_cause(exits, list(problems)),
        has_events=bool(severe),
        evidence=evidence,
        current=current,
    )
    fields = Fields(tuple(rows)) if rows else None
    return (build_section("", Paragraph(headline), fields),)


def _iter_current_rows(problems: Sequence[Problem]) -> Iterator[tuple[str, Text]]:
    for problem in problems[:MAX_PROBLEMS]:
        style = TextStyle.BAD if problem.severity is Severity.CRITICAL else TextStyle.WARNING
        yield "Now", Styled(problem.message, style)
    if len(problems) > MAX_PROBLEMS:
        yield "Now", format_count(len(problems) - MAX_PROBLEMS, "more problem")


def _describe_exit(event: IncidentEvent) -> str:
    clause = event.text[0].lower() + event.text[1:]
    return f"{event.member} {clause}"


def _describe_problems(problems: dict[str, list[str]]) -> str:
    descriptions: list[str] = []
    for label, names in list(problems.items())[:MAX_PROBLEMS]:
        descriptions.append(f"{label} ({summarize_names(names, 2)})" if names else label)
    if len(problems) > MAX_PROBLEMS:
        descriptions.append(f"{len(problems) - MAX_PROBLEMS} more")
    return "; ".join(descriptions)


def _iter_quote_rows(evidence: IncidentEvidence) -> Iterator[tuple[str, Text]]:
    quoted = [(member.name, member.quote) for member in evidence.members if member.quote is not None]
    for heading, lines in iter_quote_blocks(quoted):
        yield "Quote", heading
        yield from (("", Styled(line, TextStyle.WARNING)) for line in lines)


def _iter_note_rows(
    evidence: IncidentEvidence, elections: int, format_time: TimeFormatter
) -> Iterator[tuple[str, Text]]:
    if evidence.quiet_members and not elections:
        for member in evidence.members:
            if member.elected_at is not None:
                yield "Leader", f"{member.name}, without an election since {format_time(member.elected_at)}"
    yield from (("Note", note) for note in evidence.notes)


def _group_problems(events: Sequence[IncidentEvent]) -> dict[str, list[str]]:
    """Return the affected members of each problem, in the order of the problems' first occurrence."""
    problems: dict[str, list[str]] = {}
    for event in events:
        if event.kind not in (*ROLE_KINDS, EXIT_KIND):
            names = problems.setdefault(get_problem_label(event.kind), [])
            if event.member and event.member not in names:
                names.append(event.member)
    return problems


def _describe_cause(exits: Sequence[str], problems: Sequence[str]) -> str:
    if len(exits) > 1:
        return f"{len(exits)} container exits."
    if exits:
        return f"{exits[0]}."
    if len(problems) > 1:
        return f"First problem: {problems[0]}."
    if problems:
        return f"Problem: {problems[0]}."
    return ""


def _build_headline(
    view: EnsembleView,
    losses: Sequence[QuorumLoss],
    elections: int,
    cause: str,
    *,
    has_events: bool,
    evidence: IncidentEvidence,
    current: Sequence[Problem],
) -> Styled:
    sentences = list(_iter_loss_sentences(view, losses))
    style = TextStyle.BAD if sentences else TextStyle.WARNING
    if elections:
        sentences.append(f"{format_count(elections, 'leader election')}.")
    if cause:
        sentences.append(cause)
    sentences += _iter_state_sentences(evidence)
    if sentences:
        return Styled(" ".join(sentences), style)

    if has_events:
        return Styled("A member lost its connection to the leader.", style)
    if current:
        return Styled(f"The ensemble has {format_count(len(current), 'problem')} now.", style)
    if evidence.missing:
        return Styled("No incident found, but some sources could not be read.", style)
    if evidence.quiet_members:
        return Styled("The logs say too little to rule out an incident.", style)
    return Styled("No incident found.", TextStyle.GOOD)


def _iter_state_sentences(evidence: IncidentEvidence) -> Iterator[str]:
    down = [member.name for member in evidence.members if member.is_down and not member.is_silent]
    silent = [member.name for member in evidence.members if member.is_silent]
    for names, state in ((down, "down"), (silent, "unreachable")):
        if names:
            verb = "are" if len(names) > 1 else "is"
            yield f"{summarize_names(names, 3)} {verb} {state} now."


def _iter_loss_sentences(view: EnsembleView, losses: Sequence[QuorumLoss]) -> Iterator[str]:
    """Describe the losses. The current state counts too, because the logs need not show a loss."""
    if view.quorum.late:
        yield "Quorum is unconfirmed now: members are not responding."
    elif view.quorum.health is QuorumHealth.NO_QUORUM:
        yield "The ensemble has no quorum now."
    elif losses and losses[-1].ended_at is None:
        is_restored = view.quorum.health is QuorumHealth.QUORUM
        yield "Quorum was lost and is now restored." if is_restored else "Quorum was lost; no recovery found."
    elif losses:
        yield f"Quorum was lost for about {format_duration(_sum_seconds(losses))}."


def _sum_seconds(losses: Sequence[QuorumLoss]) -> float:
    return sum(loss.ended_at - loss.started_at for loss in losses if loss.ended_at is not None)


def _describe_elections(events: Sequence[IncidentEvent], count: int) -> str:
    if not count:
        return "none found"

    winners = [change.member for change in list_role_changes(events) if change.kind == "leads"]
    leaders = [name for name, _ in groupby(winners)]
    if len(leaders) > MAX_LEADERS:
        leaders = ["…", *leaders[-MAX_LEADERS:]]

    text = f"{count}, won by {' → '.join(leaders)}"
    is_lower_bound = any(event.source == "server" for event in events)
    return f"at least {text}" if is_lower_bound else text


def _describe_quorum(losses: Sequence[QuorumLoss], evidence: IncidentEvidence, format_time: TimeFormatter) -> Text:
    if not losses and evidence.quiet_members:
        return "unknown"
    if not losses:
        return "no loss found in the logs"

    loss = losses[-1]
    if loss.ended_at is not None:
        loss = max(losses, key=lambda candidate: _sum_seconds([candidate]))
    if loss.ended_at is None:
        period = f"{format_time(loss.started_at)}, no later election in the logs"
        qualifier = "last"
    else:
        period = _format_period(loss.started_at, loss.ended_at, format_time)
        qualifier = "longest"

    if len(losses) > 1:
        return Styled(f"lost {len(losses)} times; {qualifier} {period}", TextStyle.BAD)
    return Styled(f"lost {period}", TextStyle.BAD)


def _format_period(start: float, end: float, format_time: TimeFormatter) -> str:
    """Format a period. `format_time` returns a date and a time, and the end omits the date if it is the same."""
    first = format_time(start)
    last = format_time(end)
    if first == last:
        return first if end == start else f"{first} ({format_duration(end - start)})"
    date = f"{first.partition(' ')[0]} "
    return f"{first} to {last.removeprefix(date)} ({format_duration(end - start)})"
