"""Which lines are one event: a message that has several lines, or a stack trace with what it is about."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.logring import LogLine
from zktui.logs.events import begins

LONGEST = 1_000
"""Lines of one event; what follows is another. A log that has no heads at all is not one event for ever."""
FARTHEST = 5_000
"""Lines of all members between an event's first line and its last."""
YEAR = "202"
"""Nearly every line begins so, and needs no closer look."""
_TRACE = ("\t", " ", "Caused by: ", "Suppressed: ", "...")


def all_headed(lines: Sequence[LogLine]) -> bool:
    """Each plainly begins an event, as in most batches. Such lines can be handled together."""
    return not [line for line in lines if line[3][:3] != YEAR or line[4]]


class Grouper:
    """Tells for each line of a merged log by which line its event began. Members' lines may alternate."""

    def __init__(self) -> None:
        self._heads: dict[str, int] = {}
        """By the pod's UID, the first line of the event that may go on."""
        self._bare: set[str] = set()
        """Pods whose event began without time, level or object: only what looks like a stack trace goes on with it."""
        self._lines: dict[str, int] = {}
        """Lines that followed the first one."""

    def clear(self) -> None:
        self._heads.clear()
        self._bare.clear()
        self._lines.clear()

    def head(self, number: int, line: LogLine) -> int:
        """To be asked once for each line, in order; `number` rises by one each time. The line's own for a first one."""
        _, uid, _, text, marker = line
        if not marker and (text[:3] == YEAR or begins(text)):
            self._heads[uid] = number
            if uid in self._lines or uid in self._bare:
                self._forget(uid)
            return number
        return self._unheaded(number, line)

    def over(self, uid: str) -> None:
        """The event of this pod does not go on, whatever comes."""
        self._heads.pop(uid, None)
        self._forget(uid)

    def _forget(self, uid: str) -> None:
        self._lines.pop(uid, None)
        self._bare.discard(uid)

    def _unheaded(self, number: int, line: LogLine) -> int:
        uid = line.uid
        head, lines = self._heads.get(uid), self._lines.get(uid, 0)
        if line.marker:
            self.over(uid)  # what comes now is of another container or pod
            return number
        goes_on = uid not in self._bare or line.text.startswith(_TRACE)
        if head is None or not goes_on or lines + 1 >= LONGEST or number - head >= FARTHEST:
            if len(self._heads) >= FARTHEST:
                self.clear()  # pods that are long gone
            self._forget(uid)
            self._heads[uid] = number
            self._bare.add(uid)
            return number
        self._lines[uid] = lines + 1
        return head
