"""Reads a whole log at once."""

from collections.abc import Sequence

from zktui.core.logs.excerpts import Excerpt, ExcerptStream
from zktui.core.logs.log_buffer import LogLine


def list_excerpts(lines: Sequence[LogLine]) -> list[Excerpt]:
    """Return an excerpt for each event, except for polls and announcements of the exit."""
    stream = ExcerptStream()
    return [*stream.feed(lines), *stream.finish()]
