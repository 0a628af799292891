"""`zktui incident`: print a summary of what happened to an ensemble, and a timeline with its log lines."""

import asyncio
import math
import shutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.select_ensemble import select_ensemble
from zktui.cli.handlers.status_json import build_problem_document
from zktui.cli.styled_text import format_paragraph, get_styled_width, measure_line
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.diagnosis.problem import Problem
from zktui.core.logs.parser import parse_log_line
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.metrics import CounterAccess
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.incident.collect import IncidentEvidence, collect_evidence
from zktui.incident.entries.build import is_shortened, list_entries
from zktui.incident.model import EventKind, IncidentEvent
from zktui.incident.summary import build_summary_document, list_measurement_notes
from zktui.logs.timestamps import StampFormatter, format_log_stamp, parse_time
from zktui.monitoring.current_problems import measure_problems
from zktui.readers.waits import wait_for_polls
from zktui.session import Session
from zktui.util.document import Document, Section, Styled, TextStyle
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK, UsageError
from zktui.util.text import format_count, sanitize
lazy from zktui.safety.journal.event import JsonValue

OutputFormat = Literal["text", "json"]

# The parts of a formatted time stamp.
_DATE = slice(0, 10)
_TIME = slice(11, 19)
_TIME_WITH_MILLIS = slice(11, 23)
_ZONE = slice(23, None)
_ROWS_AFTER_SUMMARY = 3
"""The rows that a warning and the shell's prompt may take."""


class IncidentRequest(Struct, frozen=True):
    """The arguments of `zktui incident`."""

    since: str = "1h"
    lines: int = 2
    """The number of log lines shown for each problem, or with `verbose` for each event."""
    utc: bool = False
    verbose: bool = False
    output: OutputFormat = "text"


async def run_incident(session: Session, request: IncidentRequest) -> int:
    """Print the timeline and return the exit code. Raises ZktuiError.

    The code is 0 if everything was read, 1 if not, and 4 if a permission is missing.
    """
    until = session.clock.timestamp()
    try:
        since = parse_time(request.since, until)
    except ValueError as error:
        raise UsageError(f"--since: {error}.") from None

    view = await select_ensemble(session)
    polled_view = asyncio.create_task(_wait_for_polled_view(session, view))
    try:
        evidence = await collect_evidence(session.incident_sources, view, since, until, polled_view)
    finally:
        polled_view.cancel()
    # This comes last, because reading long logs delays the polls.
    problems = await measure_problems(session, view.key)
    view = await _wait_for_counter_access(session, view)

    if request.output == "json":
        echo_json(_encode_incident(view, evidence, problems, since=since, until=until), indent=2)
    else:
        echo(_format_incident(view, evidence, problems, request, since=since, until=until))

    for problem in evidence.missing:
        warn(f"The timeline is incomplete. Cannot read {sanitize(problem).rstrip('.')}.")
    if evidence.denied:
        return EXIT_FORBIDDEN
    return EXIT_FAILED if evidence.missing else EXIT_OK


async def _wait_for_polled_view(session: Session, view: EnsembleView) -> EnsembleView:
    await wait_for_polls(session.store, view.key)
    return session.store.get_view().get_ensemble(view.key) or view


async def _wait_for_counter_access(session: Session, view: EnsembleView) -> EnsembleView:
    """Wait for the poll that tells whether the measurement could read the counters, unless that is known."""

    def is_known(cluster: ClusterView) -> bool:
        reports = (member.report for member in (cluster.get_ensemble(view.key) or view).members)
        return not any(report.has_serving_role and report.counter_access is CounterAccess.UNKNOWN for report in reports)

    with suppress(TimeoutError):
        await session.store.wait_for(is_known, EVIDENCE_MAX_AGE)
    return session.store.get_view().get_ensemble(view.key) or view


def _format_incident(
    view: EnsembleView,
    evidence: IncidentEvidence,
    problems: Sequence[Problem],
    request: IncidentRequest,
    *,
    since: float,
    until: float,
) -> str:
    stamp_formatter = StampFormatter(utc=request.utc)

    def format_time(timestamp: float) -> str:
        text = stamp_formatter.format(format_log_stamp(timestamp))
        return f"{text[_DATE]} {text[_TIME]}{text[_ZONE]}"

    entries = list_entries(evidence.timeline, view, verbose=request.verbose)
    name = sanitize(f"{view.ensemble.namespace}/{view.ensemble.name}")
    count = format_count(len(evidence.timeline), "event")
    hint = " (--verbose lists each)" if is_shortened(entries, evidence.timeline) else ""
    title = f"Timeline of {name} from {format_time(since)} to {format_time(until)}: {count}{hint}"
    width = get_styled_width(sys.stdout)
    rows = [format_paragraph(Styled(title, TextStyle.STRONG), width)]

    member_width = max((len(sanitize(entry.member)) for entry in entries), default=0)
    for entry in entries:
        mark = "!" if entry.is_problem else " "
        member = sanitize(entry.member).ljust(member_width)
        style = TextStyle.WARNING if entry.is_problem else TextStyle.PLAIN
        head = (Styled(format_time(entry.timestamp), TextStyle.MUTED), " ", Styled(mark, style), f" {member}  ")
        text = entry.text
        event = entry.event
        if event is not None and event.count > 1:
            text += f" ({event.count} times, last at {format_time(event.until)[_TIME]})"
        rows.append(format_paragraph(Styled(text, style), width, head=head))
        # The text of a repeated message is its log line.
        if event is not None and event.kind is not EventKind.REPEATED and (entry.is_problem or request.verbose):
            rows += _format_log_lines(event, request.lines, stamp_formatter, width)

    summary = build_summary_document(view, evidence, format_time, problems)
    timeline = "\n".join(rows)
    if sys.stdout.isatty():
        return f"{timeline}\n\n{_keep_headline_on_screen(summary)}"
    return f"{format_for_stdout(summary)}\n\n{timeline}"


def _keep_headline_on_screen(summary: Document) -> str:
    """Format the summary, with its first block at the end if the rest would scroll that away."""
    columns, height = shutil.get_terminal_size()
    text = format_for_stdout(summary)
    row_count = sum(math.ceil(measure_line(line) / max(1, columns)) for line in text.split("\n"))
    if row_count + _ROWS_AFTER_SUMMARY <= height:
        return text
    (section,) = summary
    headline, *details = section.blocks
    return format_for_stdout((Section(section.title, (*details, headline)),))


def _format_log_lines(
    event: IncidentEvent, limit: int, stamp_formatter: StampFormatter, width: int | None
) -> list[str]:
    """Format the event's first `limit` log lines, with their times below the event's, and count the others."""
    indent = " " * _TIME.start
    shown = event.lines[:limit]
    rows: list[str] = []
    for line in shown:
        line_time = stamp_formatter.format(line.stamp)[_TIME_WITH_MILLIS]
        message = sanitize(parse_log_line(line.text).message, 8)
        rows.append(format_paragraph(message, width, head=(indent, Styled(line_time, TextStyle.MUTED), "  ")))
    total = max(event.count, len(event.lines))
    if shown and total > limit:
        omitted = format_count(total - len(shown), "more line")
        rows.append(f"{indent}… and {omitted}")
    return rows


def _encode_incident(
    view: EnsembleView, evidence: IncidentEvidence, problems: Sequence[Problem], *, since: float, until: float
) -> dict[str, JsonValue]:
    return {
        "apiVersion": "zktui/v1",
        "kind": "Incident",
        "namespace": view.ensemble.namespace,
        "name": view.ensemble.name,
        "since": format_log_stamp(since),
        "until": format_log_stamp(until),
        "problems": [build_problem_document(problem) for problem in problems],
        "events": [_encode_event(event) for event in evidence.timeline],
        "missing": [*evidence.missing],
        "notes": [*evidence.notes, *list_measurement_notes(view)],
        "quotes": [_encode_quote(member.name, member.quote) for member in evidence.members if member.quote is not None],
    }


def _encode_event(event: IncidentEvent) -> dict[str, JsonValue]:
    return {
        "time": format_log_stamp(event.timestamp),
        "until": format_log_stamp(event.until),
        "kind": event.kind,
        "pod": event.member or None,
        "message": event.text,
        "grave": event.severe,
        "count": event.count,
        "source": event.source,
        "lines": [{"time": line.stamp, "pod": line.pod, "text": line.text} for line in event.lines],
    }


def _encode_quote(pod: str, quote: LogQuote) -> dict[str, JsonValue]:
    return {"pod": pod, "label": quote.label, "lines": [*quote.lines], "advice": quote.advice or None}
