"""A followed log's bytes as lines, and how far they have been read.

Each line begins with the kubelet's time (`timestamps=true`), RFC 3339 with nanoseconds. A resumed log is asked for from
the cursor's second on, since sinceTime knows whole seconds only, and what had been seen is dropped here.
"""

from __future__ import annotations

import re

from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.util.fast_tuple import make_tuple
from zktui.util.text import parse_timestamp

_KUBELET_ERROR = re.compile(
    r"unable to retrieve container logs|failed to (?:try resolving symlinks|\w+ log file|create fsnotify|watch dir)",
    re.IGNORECASE,
)


class LogBlocks:
    """Turns a log's bytes into lines, in blocks, and keeps the cursor."""

    def __init__(self, pod: PodKey, cursor: LogCursor | None) -> None:
        self.cursor = cursor
        self._pod = pod.name
        self._uid = pod.uid
        self._tail: list[bytes] = []
        self._after = cursor
        self._skip = cursor.skip if cursor is not None else 0
        self._skipped_any = False
        self._error = ""

    def resume(self) -> None:
        """A new stream begins, which may repeat lines up to the cursor. An unfinished line is told again whole."""
        self._tail.clear()
        self._after = self.cursor
        self._skip = self.cursor.skip if self.cursor is not None else 0
        self._skipped_any = False
        self._error = ""

    def find_kubelet_error(self) -> str:
        """Return the error that ended this stream, or "".

        The kubelet sends status 200 before it opens the log. It then writes any error to the body, without a timestamp
        or a newline.
        """
        rest = b"".join(self._tail)
        return rest.decode("utf-8", "replace") if rest[:1].isalpha() else self._error

    def feed(self, data: bytes) -> tuple[LogLine, ...]:
        end = data.rfind(b"\n")
        if end < 0:
            self._tail.append(data)
            return ()
        block = b"".join((*self._tail, data[:end]))
        self._tail = [data[end + 1 :]]
        return self._lines(block)

    def finish(self) -> tuple[LogLine, ...]:
        """The last line, when the log ended without a newline."""
        block = b"".join(self._tail)
        self._tail.clear()
        return self._lines(block) if block else ()

    def _lines(self, block: bytes) -> tuple[LogLine, ...]:
        pod, uid = self._pod, self._uid
        lines: list[LogLine] = []
        for raw in block.decode("utf-8", "replace").split("\n"):
            stamp, _, text = raw.partition(" ")
            # A complaint of the kubelet's own comes without a time.
            if stamp[10:11] != "T":
                stamp, text = "", raw
            lines.append(make_tuple(LogLine, (pod, uid, stamp, text, False)))
        last = lines[-1]
        self._error = last.text if not last.stamp and _KUBELET_ERROR.match(last.text) else ""
        if self._after is not None:
            lines = self._unseen(lines, self._after)
        self._advance(lines)
        return tuple(lines)

    def _unseen(self, lines: list[LogLine], after: LogCursor) -> list[LogLine]:
        """Without the lines before the cursor, and without as many at its very stamp as had been seen.

        A line without a timestamp is dropped only if it continues a dropped line.
        """
        limit = _instant(after.stamp)
        leading: list[LogLine] = []
        for number, line in enumerate(lines):
            here = _instant(line.stamp)
            if here is None:
                if not self._skipped_any:
                    leading.append(line)
                continue
            if here == limit and self._skip > 0:
                self._skip -= 1
            elif limit is not None and here >= limit:
                self._after = None
                return leading + lines[number:]
            self._skipped_any = True
        return leading

    def _advance(self, lines: list[LogLine]) -> None:
        last = next((line.stamp for line in reversed(lines) if line.stamp), None)
        if last is None:
            return
        seen = 0
        for line in reversed(lines):
            if line.stamp and line.stamp != last:
                break
            seen += line.stamp == last
        else:
            if self.cursor is not None and self.cursor.stamp == last:
                seen += self.cursor.skip
        self.cursor = LogCursor(last, seen)


def since_time(stamp: str) -> str:
    """A stamp as sinceTime takes it: without its fraction of a second."""
    head, dot, fraction = stamp.partition(".")
    return head + fraction.lstrip("0123456789") if dot else head


def _instant(stamp: str) -> tuple[float, int] | None:
    """Whole seconds and nanoseconds: one float can't hold both."""
    seconds = parse_timestamp(since_time(stamp))
    _, _, fraction = stamp.partition(".")
    digits = fraction[: len(fraction) - len(fraction.lstrip("0123456789"))]
    return None if seconds is None else (seconds, int(digits.ljust(9, "0")[:9]))
