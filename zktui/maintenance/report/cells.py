"""Small pieces of text that several sections of a report use."""

import re
from collections.abc import Iterable, Iterator

from zktui.maintenance.report.repeats import group_repeats, mask_durations
from zktui.safety.journal.event import JournalEvent
from zktui.util.document import Paragraph, Styled, TextStyle
from zktui.util.text import format_time

EMPTY_CELL = Styled("–", TextStyle.MUTED)
_SESSIONS_PATTERN = re.compile(r" Sessions expired.{0,2000}?Ephemeral znodes: [^.]*\.")


def to_time_cell(timestamp: float | None, style: TextStyle = TextStyle.PLAIN) -> Styled:
    return EMPTY_CELL if timestamp is None else Styled(format_time(timestamp), style)


def format_repeats(count: int, last_timestamp: float) -> Styled:
    """Return the suffix for an event that occurred `count` times. It is empty for a single event."""
    return Styled(f" ({count} times, last at {format_time(last_timestamp)})" if count > 1 else "", TextStyle.MUTED)


def strip_session_counts(outcome: str) -> str:
    """Return a journaled outcome without the counts that the report's summary has."""
    return _SESSIONS_PATTERN.sub("", outcome)


def describe_events(events: Iterable[JournalEvent]) -> Iterator[Paragraph]:
    """Yield each event with its time, and count its repetitions."""
    for group in group_repeats(events, lambda event: (event.kind, event.node, event.pod, mask_durations(event.text))):
        text = strip_session_counts(group[0].text), format_repeats(len(group), group[-1].timestamp)
        yield Paragraph(text, to_time_cell(group[0].timestamp, TextStyle.MUTED))
