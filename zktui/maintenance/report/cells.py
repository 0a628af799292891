"""Small pieces of text that several sections of a report use."""

from __future__ import annotations

from zktui.util.document import Styled, TextStyle
from zktui.util.text import format_time

EMPTY_CELL = Styled("–", TextStyle.MUTED)


def to_time_cell(timestamp: float | None, style: TextStyle = TextStyle.PLAIN) -> Styled:
    return EMPTY_CELL if timestamp is None else Styled(format_time(timestamp), style)


def format_repeats(count: int, last_timestamp: float) -> Styled:
    """Return the suffix for an event that occurred `count` times. It is empty for a single event."""
    return Styled(f" ({count} times, last at {format_time(last_timestamp)})" if count > 1 else "", TextStyle.MUTED)
