"""The output file of an --exec command: its header, following it as it grows, and trimming it afterwards.

The command can print anything, at any rate. Every read is bounded, and every line is made safe to display.
It can also overwrite the file, header included: on Linux, `echo text > /dev/stderr` opens it again and truncates it.
"""

import contextlib
import os
from pathlib import Path

from zktui.util.atomic_file import write_atomically
from zktui.util.bounded_read import open_regular_file
from zktui.util.redact import redact_message, redact_secrets
from zktui.util.text import find_common_prefix, sanitize

KEPT_LINES = 200
"""The number of output lines that remain in the file after the command has ended."""
MAX_KEPT_BYTES = 1 << 20
MAX_READ_BYTES = 64 << 10
MAX_LINES_PER_READ = 2000
MAX_LINE_LENGTH = 1000
SKIPPED_MARKER = "[output skipped]"
OVERLAP_BYTES = 256
"""The number of bytes that each read repeats, to detect that the file was overwritten."""


def format_header(command: str) -> bytes:
    """Return the file's first line, which names the command."""
    return f"$ {sanitize(command)}\n".encode()


class OutputReader:
    """Reads the lines that were added to an output file since the last read."""

    def __init__(self, path: Path, header: bytes) -> None:
        self._path = path
        self._offset = len(header)
        self._overlap = header[-OVERLAP_BYTES:]
        """The bytes that the file had just before `_offset`."""
        self._partial = b""
        """The start of a line whose end has not been written yet."""
        self._shown_start = ""
        """The start of an unfinished line that was already returned. It may name a secret that is still to come."""

    def read_lines(self, *, final: bool = False) -> list[str]:
        """Return the new lines. Never raises.

        An unfinished line, such as a prompt, is returned once a read finds nothing new, or if `final` is set.
        """
        data, skipped = self._read_new_bytes()
        if skipped:
            self._partial = b""
            self._shown_start = ""
            # A secret is not recognizable without the start of its line.
            data = data.partition(b"\n")[2] or data
        lines = (self._partial + data).splitlines(keepends=True)
        has_partial = bool(data) and not final and not data.endswith(b"\n") and len(lines[-1]) <= MAX_LINE_LENGTH
        self._partial = lines.pop() if has_partial else b""

        marker = [SKIPPED_MARKER] if skipped or len(lines) > MAX_LINES_PER_READ else []
        if len(lines) > MAX_LINES_PER_READ:
            self._shown_start = ""
        texts = self._redact(lines[-MAX_LINES_PER_READ:])
        return [*marker, *(sanitize(_shorten(text), tab_size=8) for text in texts)]

    def _redact(self, lines: list[bytes]) -> list[str]:
        """Return the lines as text without secrets. The first one is judged together with its earlier part."""
        if not lines:
            return []
        shown_start = self._shown_start
        texts = [line.rstrip(b"\r\n").decode(errors="replace") for line in lines]
        texts[0] = shown_start + texts[0]
        is_finished = lines[-1].endswith((b"\r", b"\n"))
        self._shown_start = "" if is_finished else texts[-1][-MAX_LINE_LENGTH:]

        # A private key spans lines, so it is hidden first.
        without_keys = redact_secrets("\n".join(texts)).split("\n")
        first, *others = map(redact_message, without_keys)
        already_shown = find_common_prefix((redact_message(shown_start), first))
        return [first.removeprefix(already_shown), *others]

    def _read_new_bytes(self) -> tuple[bytes, bool]:
        """Return the newest unread bytes, and whether older ones were skipped."""
        try:
            with open_regular_file(self._path) as file:
                file.seek(self._offset - len(self._overlap))
                was_overwritten = file.read(len(self._overlap)) != self._overlap
                first_unread = 0 if was_overwritten else self._offset
                start = max(first_unread, os.fstat(file.fileno()).st_size - MAX_READ_BYTES)
                file.seek(start)
                data = file.read(MAX_READ_BYTES)
        except OSError:
            return b"", False

        preceding = self._overlap if start == self._offset else b""
        self._overlap = (preceding + data)[-OVERLAP_BYTES:]
        self._offset = start + len(data)
        return data, start > first_unread


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_LINE_LENGTH else f"{text[:MAX_LINE_LENGTH]}…"


def trim_output(path: Path, header: bytes) -> None:
    """Keep only the header and the last lines. Never raises."""
    with contextlib.suppress(OSError):
        with open_regular_file(path) as file:
            has_header = file.read(len(header)) == header
            size = os.fstat(file.fileno()).st_size
            file.seek(max(len(header) if has_header else 0, size - MAX_KEPT_BYTES))
            tail = file.read(MAX_KEPT_BYTES)

        # A final newline leaves an empty piece after the last line.
        pieces = KEPT_LINES + 1 if tail.endswith(b"\n") else KEPT_LINES
        last_lines = tail.rsplit(b"\n", pieces)[-pieces:]
        kept = header + b"\n".join(last_lines)
        if len(kept) < size or not has_header:
            write_atomically(path, kept)
