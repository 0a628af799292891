"""The summary with which `zktui incident` and the incident screen open."""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.problem import Problem, Severity
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.health.unmeasured import find_counter_gap
from zktui.core.zookeeper.log_quote import iter_quote_blocks
from zktui.incident.collect import IncidentEvidence
from zktui.incident.findings import Elections, Findings, summarize_timeline
from zktui.incident.headline import build_headline, describe_exit, describe_length, qualify
from zktui.incident.model import ROLE_KINDS, EventKind, EventSource, IncidentEvent, get_problem_label
from zktui.incident.quorum_loss import QuorumLoss, StartBasis, list_role_changes
from zktui.incident.voters import get_sync_timeout
from zktui.util.document import Document, Fields, Paragraph, Styled, Text, TextStyle, build_section
from zktui.util.text import format_count, format_duration, summarize_names

TimeFormatter = Callable[[float], str]
MAX_LEADERS = 3
MAX_PROBLEMS = 4
MAX_EXITS = 6
MAX_REPEATED = 3


def build_summary_document(
    view: EnsembleView, evidence: IncidentEvidence, format_time: TimeFormatter, problems_now: Sequence[Problem] = ()
) -> Document:
    """Summarize what happened, to which members, when and for how long. Its length is bounded."""
    findings = summarize_timeline(evidence.timeline, view)
    current = [problem for problem in drop_repetitions(problems_now) if problem.severity is not Severity.INFO]

    # The present, the gaps and the quotes come first, because a small screen shows only a few rows.
    rows = list(_iter_current_rows(current))
    if evidence.missing:
        rows.append(("Incomplete", Styled(f"Cannot read {summarize_names(evidence.missing, 1)}", TextStyle.BAD)))
    rows += _iter_quote_rows(evidence)
    rows += _iter_note_rows(evidence, findings.elections.total, format_time)
    rows += _iter_problem_rows(findings, format_time)
    rows += _iter_repeated_rows(findings.repeated)
    if findings.severe or findings.evictions or evidence.epoch_rise:
        rows.append(("Elections", _describe_elections(evidence, findings.elections)))
        rows.append(("Quorum", _describe_quorum(findings, evidence, format_time)))
        rows += (("", text) for text in _iter_start_notes(findings.losses, view))
    rows += (("Note", note) for note in list_measurement_notes(view))

    headline = build_headline(view, evidence, findings, current)
    fields = Fields(tuple(rows)) if rows else None
    return (build_section("", Paragraph(headline), fields),)


def list_measurement_notes(view: EnsembleView) -> list[str]:
    """Return sentences on what the summary cannot say about the present."""
    gap = find_counter_gap(view.members)
    return [] if gap is None else [f"{gap.describe()}."]


def _iter_problem_rows(findings: Findings, format_time: TimeFormatter) -> Iterator[tuple[str, Text]]:
    severe = findings.severe
    if (episode := findings.main_episode) is not None:
        period = _format_period(episode.start, episode.end, format_time)
        other_count = len(findings.episodes) - 1
        yield "When", f"{period}, and {format_count(other_count, 'other episode')}" if other_count else period
    if affected := sorted({event.member for event in severe} - {""}):
        yield "Members", summarize_names(affected, 4)

    exits = [event for event in severe if event.kind is EventKind.EXITED]
    is_in_headline = len(exits) == 1 and episode is not None and episode.select(exits)
    if not is_in_headline:
        yield from (("Exit", Styled(describe_exit(event), TextStyle.WARNING)) for event in exits[-MAX_EXITS:])
    if problems := _group_problems(severe):
        yield "Problems", Styled(_describe_problems(problems), TextStyle.WARNING)
    if clients := _group_clients(severe):
        yield "Clients", _describe_problems(clients)


def _iter_repeated_rows(events: Sequence[IncidentEvent]) -> Iterator[tuple[str, Text]]:
    for event in events[:MAX_REPEATED]:
        origin = f"{event.member}, " if event.member else ""
        yield "Repeated", Styled(f"{origin}{event.count:,} times {event.text}", TextStyle.WARNING)


def _iter_current_rows(problems: Sequence[Problem]) -> Iterator[tuple[str, Text]]:
    for problem in problems[:MAX_PROBLEMS]:
        style = TextStyle.BAD if problem.severity is Severity.CRITICAL else TextStyle.WARNING
        yield "Now", Styled(problem.message, style)
    if len(problems) > MAX_PROBLEMS:
        yield "Now", format_count(len(problems) - MAX_PROBLEMS, "more problem")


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
        if event.kind not in (*ROLE_KINDS, EventKind.EXITED):
            names = problems.setdefault(get_problem_label(event.kind), [])
            if event.member and event.member not in names:
                names.append(event.member)
    return problems


def _group_clients(events: Sequence[IncidentEvent]) -> dict[str, list[str]]:
    """Return the clients of each problem that has any."""
    clients: dict[str, dict[str, None]] = {}
    for event in events:
        for client in event.clients:
            clients.setdefault(get_problem_label(event.kind), {})[client.host or client.ip] = None
    return {label: list(names) for label, names in clients.items()}


def _describe_elections(evidence: IncidentEvidence, elections: Elections) -> str:
    events = evidence.timeline
    if not elections.total:
        return "none found"

    text = f"{elections.total}{qualify(elections)}"
    winners = [change.member for change in list_role_changes(events) if change.kind is EventKind.LEADS]
    leaders = [name for name, _ in groupby(winners)]
    if len(leaders) > MAX_LEADERS:
        leaders = ["…", *leaders[-MAX_LEADERS:]]
    if leaders:
        text += f", won by {' → '.join(leaders)}"
    is_from_server = any(event.source is EventSource.SERVER for event in events)
    is_lower_bound = is_from_server or evidence.epoch_rise > elections.total
    return f"at least {text}" if is_lower_bound else text


def _describe_quorum(findings: Findings, evidence: IncidentEvidence, format_time: TimeFormatter) -> Text:
    loss = findings.worst_loss
    if loss is None and findings.planned_losses:
        return f"interrupted for {describe_length(findings.planned_losses)}, as planned, to elect a leader"
    if loss is None:
        return "unknown" if evidence.quiet_members or evidence.epoch_rise else "no loss found in the logs"

    if loss.ended_at is None:
        period = f"{format_time(loss.started_at)}, no recovery in the logs"
        qualifier = "last"
    else:
        period = _format_period(loss.started_at, loss.ended_at, format_time, describe_length([loss]))
        qualifier = "longest"

    if len(findings.losses) > 1:
        return Styled(f"lost {len(findings.losses)} times; {qualifier} {period}", TextStyle.BAD)
    return Styled(f"lost {period}", TextStyle.BAD)


def _iter_start_notes(losses: Sequence[QuorumLoss], view: EnsembleView) -> Iterator[str]:
    """Say why the start of a loss is only estimated, or was earlier than it seems."""
    bases = {loss.basis for loss in losses}
    if StartBasis.TIMEOUT in bases:
        timeout = format_duration(get_sync_timeout(view) or 0.0)
        yield f"The start is estimated: servers log a silent peer only after syncLimit × tickTime, here {timeout}."
    if StartBasis.UNKNOWN_TIMEOUT in bases:
        yield "It was longer: servers log a silent peer only after syncLimit × tickTime, which could not be read."
    if StartBasis.BEFORE_LOGS in bases:
        yield "It was longer: its first sign in the logs is a failed attempt to form a quorum."
    if any(loss.ended_at is None for loss in losses[:-1]):
        yield "It was longer: the logs do not show when an earlier loss ended."
    if StartBasis.AFTER_TROUBLE in bases:
        yield "It may have been longer: a member was failing before the servers logged the loss."


def _format_period(start: float, end: float, format_time: TimeFormatter, length: str | None = None) -> str:
    """Format a period. `format_time` returns a date and a time, and the end omits the date if it is the same."""
    first = format_time(start)
    last = format_time(end)
    length = length or format_duration(end - start)
    if first == last:
        return first if end == start else f"{first} ({length})"
    date = f"{first.partition(' ')[0]} "
    return f"{first} to {last.removeprefix(date)} ({length})"
