"""Reduces the events of one container's log to the lines that are worth quoting."""

import re
from collections.abc import Iterator, Sequence
from itertools import dropwhile, pairwise

from msgspec import Struct

from zktui.core.logs.events import (
    MAX_EVENT_LINES,
    EventGrouper,
    continues_trace,
    is_frame,
    is_trace_line,
    is_unlogged_error,
    starts_event,
    starts_trace,
)
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LEVEL_RANKS, LogLevel, parse_log_line, strip_colors, strip_trailing_source
from zktui.core.logs.polls import drop_polls
from zktui.util.text import parse_timestamp

MAX_TEXT_CHARS = 2_000
"""A longer line is cut before patterns are matched against it."""
_CAUSE_PREFIX = "Caused by: "
_EXIT_ANNOUNCEMENTS = (
    r"Exiting JVM with code",
    r"Unexpected exception, exiting abnormally$",
    r"(?i:exiting(?: normally| abnormally| now)?\W*$)",
    r"Error: Could not create the Java Virtual Machine",
    r"Error: A fatal exception has occurred",
    r"Thread \S+ exits, error code",
    r"As I'm leaving the listener thread",
    r"ZooKeeper audit is \w+abled",
    r"Usage: (?:ZooKeeperServerMain|QuorumPeerMain)",
    r"Starting zookeeper \.\.\. FAILED TO START",
    r"Command \[.*\] FAILED",
    r"\++ exit\b",
    r"\W*$",
)
_EXIT_PATTERN = re.compile("|".join(_EXIT_ANNOUNCEMENTS))
"""Matches the lines that only announce or accompany an exit, and those without any word."""


class Excerpt(Struct, frozen=True):
    """One event without its stack frames."""

    texts: tuple[str, ...]
    """Its lines. Of a stack trace, only the message, the exception and the innermost cause remain."""
    level: LogLevel
    timestamp: float
    """When it was written, or 0 if that is unknown."""
    has_exception: bool
    is_logged: bool
    """Whether it came from a logger, rather than directly from a script or the JVM."""

    @property
    def is_error(self) -> bool:
        return LEVEL_RANKS[self.level] >= LEVEL_RANKS[LogLevel.ERROR]

    def matches(self, pattern: re.Pattern[str]) -> bool:
        return any(map(pattern.search, self.texts))


class ExcerptStream:
    """Builds the excerpts of a log that arrives in parts, which may end within an event."""

    def __init__(self, *, is_cut: bool = False) -> None:
        """`is_cut` says that the first lines may be the rest of an event."""
        self._is_cut = is_cut
        self._is_in_key = False
        self._pending: list[LogLine] = []

    @property
    def position(self) -> float:
        """The time of the first line that is held back, or 0 if that is unknown."""
        if not self._pending:
            return 0.0
        return parse_timestamp(self._pending[0].stamp) or 0.0

    def feed(self, lines: Sequence[LogLine]) -> list[Excerpt]:
        """Return the excerpts of the events that are now complete."""
        pending = [*self._pending, *self._drop_private_keys(lines)]
        if self._is_cut:
            # The rest of an event whose message was cut off would look like an uncaught exception.
            pending = list(dropwhile(lambda line: is_trace_line(line.text), pending))
            self._is_cut = not pending
        start = _find_last_event(pending)
        self._pending = pending[start:]
        return _build_excerpts(pending[:start])

    def finish(self) -> list[Excerpt]:
        return _build_excerpts(self._pending)

    def _drop_private_keys(self, lines: Sequence[LogLine]) -> Iterator[LogLine]:
        """Leave out the body of each PEM key, whose lines cannot be recognized one by one."""
        for line in lines:
            if not self._is_in_key:
                yield line
            if "PRIVATE KEY-----" in line.text:
                self._is_in_key = "-----END" not in line.text


def _find_last_event(lines: Sequence[LogLine]) -> int:
    """Return the index of the last line with a header. Output without headers is held back only up to a limit."""
    earliest = max(0, len(lines) - MAX_EVENT_LINES)
    indexes = reversed(range(earliest, len(lines)))
    return next((index for index in indexes if starts_event(lines[index].text)), earliest)


def _build_excerpts(lines: Sequence[LogLine]) -> list[Excerpt]:
    excerpts: list[Excerpt] = []
    for event in _iter_events(drop_polls(lines)):
        excerpt = _build_excerpt(event)
        # ZooKeeper prints a fatal message once more on standard error.
        is_echo = not excerpt.is_logged and bool(excerpts) and excerpt.texts == excerpts[-1].texts[:1]
        if excerpt.texts and not is_echo:
            excerpts.append(excerpt)
    return excerpts


def _iter_events(lines: Sequence[LogLine]) -> Iterator[list[LogLine]]:
    grouper = EventGrouper()
    event: list[LogLine] = []
    for number, line in enumerate(lines):
        is_head = grouper.find_head(number, line) == number
        if event and (is_head or _is_separate_output(line.text, event)):
            yield event
            event = []
        event.append(line)
    if event:
        yield event


def _is_separate_output(text: str, event: Sequence[LogLine]) -> bool:
    """Return whether a line without a header is a script's or the JVM's own, and only happens to follow the event."""
    if continues_trace(text):
        return False
    if is_frame(event[-1].text):
        return True
    head = event[0].text
    if head.startswith(("#", "Exception in thread")):
        return False
    if LEVEL_RANKS[parse_log_line(head).level] >= LEVEL_RANKS[LogLevel.WARN] and starts_event(head):
        return False
    return not starts_trace(text) or "OutOfMemoryError" in text


def _build_excerpt(event: Sequence[LogLine]) -> Excerpt:
    head = event[0]
    parsed = parse_log_line(head.text)
    is_logged = bool(parsed.level) and starts_event(head.text)
    later_lines = [strip_colors(line.text) for line in event[1:]]
    if is_logged and not parsed.source:
        later_lines = [strip_trailing_source(text) for text in later_lines]
    rest = [*parsed.trace.splitlines()[1:], *later_lines]
    texts = [text[:MAX_TEXT_CHARS] for text in (parsed.message, *rest) if not is_frame(text)]

    if is_logged:
        is_out_of_memory = any("OutOfMemoryError:" in text for text in (parsed.trace, *texts[1:]))
        level = LogLevel.ERROR if is_out_of_memory else parsed.level
    else:
        level = LogLevel.ERROR if any(map(is_unlogged_error, texts)) else LogLevel.NONE

    exceptions = _select_exceptions(texts[1:])
    if exceptions:
        texts = [texts[0], *exceptions]
    if texts:
        texts[-1] = _add_origin(texts[-1], [parsed.message, *rest])
    return Excerpt(
        texts=tuple(text for text in texts if not _EXIT_PATTERN.match(text)),
        level=level,
        timestamp=parse_timestamp(head.stamp) or 0.0,
        has_exception=bool(exceptions or parsed.trace) or any(map(is_frame, rest)),
        is_logged=is_logged,
    )


def _add_origin(text: str, event_texts: Sequence[str]) -> str:
    """Append the first frame to an exception without a message, which says little by itself."""
    if not text.endswith(("Exception", "Error", ": null")):
        return text
    frames = [following for line, following in pairwise(event_texts) if line == text and is_frame(following)]
    return f"{text} {frames[-1][:MAX_TEXT_CHARS]}" if frames else text


def _select_exceptions(texts: Sequence[str]) -> list[str]:
    """Return the outermost exception and the innermost cause, where the lines have them."""
    exceptions: list[str] = []
    causes: list[str] = []
    for text, following in pairwise([*texts, ""]):
        is_continued = text.rstrip().endswith(":") and not following.startswith(_CAUSE_PREFIX)
        whole = f"{text} {following}" if is_continued else text
        if text.startswith(_CAUSE_PREFIX):
            causes.append(whole)
        elif starts_trace(text):
            exceptions.append(whole)
    return [*exceptions[:1], *causes[-1:]]
