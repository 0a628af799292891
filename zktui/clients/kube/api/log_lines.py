"""Splits a log stream into lines, and tracks how far it has been read.

Each line starts with the kubelet's timestamp (`timestamps=true`), in RFC 3339 with nanoseconds. `sinceTime` only takes
whole seconds, so a log is resumed from the start of the cursor's second, and the repeated lines are dropped here.
"""

import re

from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.util.text import parse_timestamp

_KUBELET_ERROR_PATTERN = re.compile(
    r"unable to retrieve container logs|failed to (?:try resolving symlinks|\w+ log file|create fsnotify|watch dir)",
    re.IGNORECASE,
)


class LogLineDecoder:
    """Decodes chunks of a log into lines, and maintains the cursor."""

    def __init__(self, pod: PodKey, cursor: LogCursor | None) -> None:
        self.cursor = cursor
        self._pod_name = pod.name
        self._uid = pod.uid
        self._tail: list[bytes] = []
        self._resume_cursor = cursor
        self._lines_to_skip = cursor.skip if cursor is not None else 0
        self._skipped_any = False
        self._error = ""

    def resume(self) -> None:
        """Prepare for a new stream, which may repeat lines up to the cursor. A partial line is resent in full."""
        self._tail.clear()
        self._resume_cursor = self.cursor
        self._lines_to_skip = self.cursor.skip if self.cursor is not None else 0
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
        return self._decode_lines(block)

    def finish(self) -> tuple[LogLine, ...]:
        """Return the last line if the log ended without a newline."""
        block = b"".join(self._tail)
        self._tail.clear()
        return self._decode_lines(block) if block else ()

    def _decode_lines(self, block: bytes) -> tuple[LogLine, ...]:
        pod_name = self._pod_name
        uid = self._uid
        lines: list[LogLine] = []
        for raw in block.decode("utf-8", "replace").split("\n"):
            stamp, _, text = raw.partition(" ")
            # The kubelet's own error messages have no timestamp.
            if stamp[10:11] != "T":
                stamp = ""
                text = raw
            lines.append(LogLine(pod_name, uid, stamp, text))

        last = lines[-1]
        is_kubelet_error = not last.stamp and _KUBELET_ERROR_PATTERN.match(last.text)
        self._error = last.text if is_kubelet_error else ""

        if self._resume_cursor is not None:
            lines = self._drop_seen(lines, self._resume_cursor)
        self._advance_cursor(lines)
        return tuple(lines)

    def _drop_seen(self, lines: list[LogLine], cursor: LogCursor) -> list[LogLine]:
        """Drop the lines before the cursor, and as many lines at its exact timestamp as were already seen.

        A line without a timestamp is dropped only if it continues a dropped line.
        """
        cursor_time = _parse_instant(cursor.stamp)
        leading: list[LogLine] = []
        for index, line in enumerate(lines):
            line_time = _parse_instant(line.stamp)
            if line_time is None:
                if not self._skipped_any:
                    leading.append(line)
                continue
            if line_time == cursor_time and self._lines_to_skip > 0:
                self._lines_to_skip -= 1
            elif cursor_time is not None and line_time >= cursor_time:
                self._resume_cursor = None
                return leading + lines[index:]
            self._skipped_any = True
        return leading

    def _advance_cursor(self, lines: list[LogLine]) -> None:
        last_stamp = next((line.stamp for line in reversed(lines) if line.stamp), None)
        if last_stamp is None:
            return

        same_stamp_count = 0
        for line in reversed(lines):
            if line.stamp == last_stamp:
                same_stamp_count += 1
            elif line.stamp:
                break
        else:  # The lines with this timestamp may have begun in an earlier chunk.
            if self.cursor is not None and self.cursor.stamp == last_stamp:
                same_stamp_count += self.cursor.skip
        self.cursor = LogCursor(last_stamp, same_stamp_count)


def to_since_time(stamp: str) -> str:
    """Return the timestamp without its fractional seconds, as `sinceTime` requires."""
    head, dot, fraction = stamp.partition(".")
    return head + fraction.lstrip("0123456789") if dot else head


def _parse_instant(stamp: str) -> tuple[float, int] | None:
    """Parse a timestamp into whole seconds and nanoseconds, because one float cannot hold both."""
    seconds = parse_timestamp(to_since_time(stamp))
    if seconds is None:
        return None
    _, _, fraction = stamp.partition(".")
    time_zone = fraction.lstrip("0123456789")
    digits = fraction.removesuffix(time_zone)
    nanoseconds = int(digits.ljust(9, "0")[:9])
    return seconds, nanoseconds
