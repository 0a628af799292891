"""The order of merged logs: by the kubelets' times, and each member's lines as it wrote them."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.log_buffer import LogLine
from zktui.logs.parser import LONGEST, YEAR, all_headed, begins


def sort_key(stamp: str) -> str:
    """Orders RFC 3339 stamps in UTC, with any number of digits of a second, as text: `…:20Z` before `…:20.5Z`."""
    return stamp.removesuffix("Z")


class Order:
    """Keys for the lines of one member. They never fall, so that merging by them keeps its order, also when its node's
    clock was set back; all lines of an event have its first one's, so that none of another member comes between.
    """

    __slots__ = ("_headed", "_more", "key")

    def __init__(self) -> None:
        self.key = ""
        """The newest one given."""
        self._headed = False
        self._more = 0

    def of_all(self, lines: Sequence[LogLine]) -> list[str]:
        """As `of` for each."""
        keys = [line[2].removesuffix("Z") for line in lines]
        if keys and self.key <= keys[0] and keys == sorted(keys) and all_headed(lines):
            self.of(lines[-1])
            return keys
        return [self.of(line) for line in lines]

    def of(self, line: LogLine) -> str:
        _, _, stamp, text, marker = line
        if marker:
            self._headed = False
            return self.key
        if text[:3] == YEAR or begins(text):
            self._headed, self._more = True, 0
        elif self._headed and self._more < LONGEST:
            self._more += 1
            return self.key
        if (key := sort_key(stamp)) > self.key:
            self.key = key
        return self.key
