"""Filters the events of a merged log by member, level and text, optionally with context lines."""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass

from msgspec import Struct, field

from zktui.core.logs.events import EventGrouper, infer_event_level, infer_level, is_frame
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LEVEL_RANKS, LogLevel, expand_json
from zktui.core.logs.polls import PollTraceFinder, is_bookkeeping, is_poll
from zktui.core.zookeeper.own_sessions import mentions_own_session
from zktui.logs.markers import get_marker_run_id, split_marker
from zktui.logs.query import SearchQuery


class LogFilter(Struct, frozen=True):
    """A filter that accepts or rejects whole events, so that a stack trace stays with its message."""

    query: SearchQuery = field(default_factory=SearchQuery)
    level: LogLevel = LogLevel.NONE
    """The minimum level. NONE accepts every level."""
    hidden_pods: frozenset[str] = frozenset()
    """The names of the pods whose lines are excluded."""
    show_polls: bool = False
    """Whether to include the lines that only log four-letter words and zktui's own sessions."""
    fold_frames: bool = False

    @property
    def is_restrictive(self) -> bool:
        """Whether the filter excludes more than polls."""
        return bool(self.query or self.level or self.hidden_pods)

    def folds(self, text: str) -> bool:
        """Return whether a line gets no row, because it is a stack frame that does not hold the query's match."""
        return self.fold_frames and is_frame(text) and not (self.query and self.query.find_spans(text))

    def matches_line(self, line: LogLine) -> bool:
        """Return whether an event that consists of this line passes the filter."""
        if line.pod in self.hidden_pods:
            return False
        if line.marker:
            return self._matches_marker(line)
        if self.query and not self.query.matches(expand_json(line.text), line.pod):
            return False
        if self.level and LEVEL_RANKS[infer_level(line.text)] < LEVEL_RANKS[self.level]:
            return False
        return not self.hides_poll(line.text)

    def hides_poll(self, text: str) -> bool:
        """Return whether the line is hidden as a poll. A query still finds the start and end of a client's session."""
        if self.show_polls or not is_poll(text):
            return False
        text = expand_json(text)
        if is_bookkeeping(text) and self.query.find_spans(text):
            return mentions_own_session(text)
        return True

    def hides_source(self, line: LogLine) -> bool:
        """Return whether the member filter excludes a line. It keeps only the run steps that concern a shown member."""
        if line.pod in self.hidden_pods:
            return True
        is_step_without_member = not line.pod and bool(get_marker_run_id(line))
        return bool(self.hidden_pods) and is_step_without_member

    def _matches_marker(self, marker: LogLine) -> bool:
        if self.hides_source(marker):
            return False
        level, message = split_marker(marker)
        if not level:
            return True
        if self.level and LEVEL_RANKS[level] < LEVEL_RANKS[self.level]:
            return False
        return not self.query or self.query.matches(message, marker.pod)

    def __call__(self, event: Sequence[LogLine]) -> bool:
        """Return whether an event passes the filter, based on all its lines so far."""
        first = event[0]
        if len(event) == 1 or first.marker or first.pod in self.hidden_pods:
            return self.matches_line(first)
        if self.level and LEVEL_RANKS[infer_event_level(event)] < LEVEL_RANKS[self.level]:
            return False
        if self.query and not self.query.matches("\n".join(expand_json(line.text) for line in event), first.pod):
            return False
        return not self.hides_poll(first.text)


@dataclass(slots=True)
class _Entry:
    number: int
    """The line's position among those that could be emitted."""
    line: LogLine
    emitted: bool = False


class StreamFilter:
    """Applies a `LogFilter` to a stream. A matching event is emitted whole, even if only a late line of it matches."""

    def __init__(self, log_filter: LogFilter, context: int = 0) -> None:
        """Create a filter that also emits `context` lines before and after each match."""
        self._filter = log_filter
        self._before: deque[_Entry] = deque(maxlen=context)
        self._context = context
        self._after = 0
        """The number of context lines that remain to be emitted after the last match."""
        self._grouper = EventGrouper()
        self._poll_traces = PollTraceFinder()
        self._number = 0
        self._events: dict[str, list[_Entry]] = {}
        """The open event of each pod that has not matched so far, by pod UID."""
        self._matched: set[str] = set()
        """The UIDs of the pods whose open event has matched."""
        self._last_emitted = -1

    def feed(self, lines: Sequence[LogLine]) -> list[LogLine | None]:
        """Return the lines to emit, which may include earlier ones. None marks a gap of omitted lines."""
        log_filter = self._filter
        lines = lines if log_filter.show_polls else self._poll_traces.drop(lines)
        if not log_filter.is_restrictive:
            return [line for line in lines if log_filter.show_polls or line.marker or not is_poll(line.text)]
        if not (log_filter.query or log_filter.level):
            return [line for line in lines if log_filter.matches_line(line)]

        output: list[_Entry] = []
        for line in lines:
            if log_filter.hidden_pods and log_filter.hides_source(line):
                continue
            number = self._number
            starts_event = self._grouper.find_head(number, line) == number
            if starts_event and not line.marker and log_filter.hides_poll(line.text):
                self._grouper.end_event(line.uid)
                continue
            self._number += 1
            self._feed_entry(_Entry(number, line), starts_event, output)
        return self._mark_gaps(output)

    def _feed_entry(self, entry: _Entry, starts_event: bool, output: list[_Entry]) -> None:
        uid = entry.line.uid
        if starts_event:
            self._matched.discard(uid)
            self._events[uid] = []

        if uid in self._matched:
            self._emit(entry, output)
            self._after = self._context
            return

        event = self._events.setdefault(uid, [])
        event.append(entry)
        if self._filter([queued.line for queued in event]):
            self._matched.add(uid)
            self._emit_match(event, output)
        elif self._after:
            self._after -= 1
            self._emit(entry, output)
        elif self._context:
            self._before.append(entry)

    def _emit_match(self, event: list[_Entry], output: list[_Entry]) -> None:
        """Emit the queued lines of an event that has just matched, with the context before it."""
        by_number = {queued.number: queued for queued in (*self._before, *event)}
        for queued in sorted(by_number.values(), key=_get_number):
            self._emit(queued, output)
        self._before.clear()
        event.clear()
        self._after = self._context

    def _emit(self, entry: _Entry, output: list[_Entry]) -> None:
        if not entry.emitted:
            entry.emitted = True
            output.append(entry)

    def _mark_gaps(self, entries: Sequence[_Entry]) -> list[LogLine | None]:
        lines: list[LogLine | None] = []
        for entry in entries:
            if self._context and self._last_emitted >= 0 and entry.number > self._last_emitted + 1:
                lines.append(None)
            self._last_emitted = max(self._last_emitted, entry.number)
            lines.append(entry.line)
        return lines


def _get_number(entry: _Entry) -> int:
    return entry.number
