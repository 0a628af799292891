"""Keeps a bounded sample of the log events that may show a recurring fault, however fast a server logs."""

from collections.abc import Sequence
from itertools import takewhile

from zktui.core.health.history import ClientFaultKind
from zktui.core.logs.events import is_trace_line, starts_event
from zktui.core.logs.log_buffer import LogLine
from zktui.incident.model import EventKind
from zktui.incident.signatures import SIGNATURES
from zktui.logs.sort_keys import stamp_sort_key
from zktui.util.text import parse_timestamp

CLIENT_FAULTS: dict[str, ClientFaultKind] = {
    EventKind.OVERSIZED_REQUEST: ClientFaultKind.OVERSIZED_REQUESTS,
    EventKind.FAILED_AUTHENTICATION: ClientFaultKind.FAILED_AUTHENTICATION,
    EventKind.QUOTA_EXCEEDED: ClientFaultKind.QUOTA_EXCEEDED,
    EventKind.LATER_ZXID: ClientFaultKind.LATER_ZXID,
}
WINDOW_SECONDS = 180.0
MAX_SLOT_EVENTS = 6
"""The most events with one keyword that are kept from a slot, which is ten seconds of one log."""
MAX_EVENT_LINES = 3
"""The lines of an event that are kept, which are enough for its message and its exception."""
MAX_LINE_CHARS = 20_000
_SLOT_CHARS = len("2026-01-31T14:05:0")
_MAX_SLOTS = int(WINDOW_SECONDS / 10) + 1
_KEYWORDS = (
    *(signature.substring for signature in SIGNATURES if signature.kind in CLIENT_FAULTS),
    "ERROR",
    "FATAL",
    '"error"',
)

_Event = tuple[LogLine, ...]
_Slot = dict[str, _Event]
"""The events by the stamp of the line with the keyword, so that a line that arrives again adds nothing."""


class MessageSample:
    """The sample of one pod's log. Each keyword has its own share, so that a flood of one hides no other."""

    def __init__(self) -> None:
        self._slots: dict[str, dict[str, _Slot]] = {}
        """By keyword, and then by the start of the lines' stamps."""
        self._last_lines: Sequence[LogLine] = ()
        """A message and its exception can arrive in different batches."""

    def add(self, new_lines: Sequence[LogLine]) -> None:
        """Take the next lines. This runs for all of a healthy log, so it searches them as one text first."""
        lines = [*self._last_lines, *new_lines]
        self._last_lines = lines[1 - MAX_EVENT_LINES :]
        text = "\n".join([line.text for line in lines])
        for keyword in _KEYWORDS:
            if keyword in text:
                self._add_events(keyword, lines)

    def _add_events(self, keyword: str, lines: Sequence[LogLine]) -> None:
        slots = self._slots.setdefault(keyword, {})
        for index, line in enumerate(lines):
            if keyword not in line.text:
                continue
            slot = slots.setdefault(line.stamp[:_SLOT_CHARS], {})
            known = slot.get(line.stamp, ())
            if known or len(slot) < MAX_SLOT_EVENTS:
                event = max(known, _cut_event(lines, index), key=len)
                if event:
                    slot[line.stamp] = event

        for name in sorted(slots)[:-_MAX_SLOTS]:
            del slots[name]

    def list_events(self, since: float) -> list[_Event]:
        """Forget the events before this time, and return the others in order."""
        events: dict[LogLine, _Event] = {}
        for slots in self._slots.values():
            for name, slot in list(slots.items()):
                recent = [event for event in slot.values() if (parse_timestamp(event[0].stamp) or 0.0) >= since]
                events.update((event[0], event) for event in recent)
                if not recent:
                    del slots[name]
        return sorted(events.values(), key=lambda event: stamp_sort_key(event[0].stamp))


def _cut_event(lines: Sequence[LogLine], index: int) -> _Event:
    """Return the first lines of the event that a line belongs to, or none if the line is not among those."""
    candidates = range(index, max(index - MAX_EVENT_LINES, -1), -1)
    head = next((candidate for candidate in candidates if starts_event(lines[candidate].text)), None)
    if head is None:  # In an unknown layout, each line stands for itself.
        return () if is_trace_line(lines[index].text) else (_shorten(lines[index]),)
    rest = takewhile(lambda line: not starts_event(line.text), lines[head + 1 : head + MAX_EVENT_LINES])
    return tuple(map(_shorten, (lines[head], *rest)))


def _shorten(line: LogLine) -> LogLine:
    return LogLine(line.pod, line.uid, line.stamp, line.text[:MAX_LINE_CHARS])
