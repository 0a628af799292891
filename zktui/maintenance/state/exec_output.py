"""The output file of an --exec command: its header, following it as it grows, and trimming it afterwards.

The command can print anything, at any rate. Every read is bounded, and every line is made safe to display.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from zktui.maintenance.state.exec_files import replace_private_file
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize

KEPT_LINES = 200
"""The number of output lines that remain in the file after the command has ended."""
MAX_KEPT_BYTES = 1 << 20
MAX_READ_BYTES = 64 << 10
MAX_LINES_PER_READ = 2000
MAX_LINE_LENGTH = 1000
SKIPPED_MARKER = "[output skipped]"


def format_header(command: str) -> bytes:
    """Return the file's first line, which names the command."""
    return f"$ {sanitize(command)}\n".encode()


class OutputReader:
    """Reads the lines that were added to an output file since the last read."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._offset = 0
        self._partial = b""
        """The start of a line whose end has not been written yet."""

    def read_lines(self, *, final: bool = False) -> list[str]:
        """Return the new lines. Never raises.

        An unfinished line, such as a prompt, is returned once a read finds nothing new, or if `final` is set.
        """
        data, skipped = self._read_new_bytes()
        lines = ((b"" if skipped else self._partial) + data).splitlines(keepends=True)
        has_partial = bool(data) and not final and not data.endswith(b"\n") and len(lines[-1]) <= MAX_LINE_LENGTH
        self._partial = lines.pop() if has_partial else b""
        marker = [SKIPPED_MARKER] if skipped or len(lines) > MAX_LINES_PER_READ else []
        texts = [_decode_line(line) for line in lines[-MAX_LINES_PER_READ:]]
        redacted = redact_secrets("\n".join(texts)).split("\n") if texts else []
        return [*marker, *(sanitize(text, tab_size=8) for text in redacted)]

    def _read_new_bytes(self) -> tuple[bytes, bool]:
        """Return the newest unread bytes after the header, and whether older ones were skipped."""
        try:
            with self._path.open("rb") as file:
                unread = self._offset or len(file.readline(MAX_KEPT_BYTES))
                start = max(unread, os.fstat(file.fileno()).st_size - MAX_READ_BYTES)
                file.seek(start)
                data = file.read(MAX_READ_BYTES)
        except OSError:
            return b"", False
        self._offset = start + len(data)
        return data, start > unread


def _decode_line(line: bytes) -> str:
    text = line.rstrip(b"\r\n").decode(errors="replace")
    return text if len(text) <= MAX_LINE_LENGTH else f"{text[:MAX_LINE_LENGTH]}…"


def trim_output(path: Path) -> None:
    """Keep only the header and the last lines. Never raises."""
    with contextlib.suppress(OSError):
        with path.open("rb") as file:
            header = file.readline(MAX_KEPT_BYTES)
            size = os.fstat(file.fileno()).st_size
            file.seek(max(len(header), size - MAX_KEPT_BYTES))
            tail = file.read(MAX_KEPT_BYTES)
        line_limit = KEPT_LINES + tail.endswith(b"\n")
        kept = header + b"\n".join(tail.rsplit(b"\n", line_limit)[-line_limit:])
        if len(kept) < size:
            replace_private_file(path, kept)
