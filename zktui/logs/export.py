"""Formats log lines for a file or the clipboard, and saves them."""

import os
import time
from collections.abc import Iterable
from pathlib import Path

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.redaction import redact_line
from zktui.logs.markers import split_marker
from zktui.util.text import sanitize


def format_log_line(line: LogLine) -> str:
    """Return the time, the member and the text without secrets. Control characters but tabs are made visible."""
    line = redact_line(line)
    raw = split_marker(line)[1] if line.marker else line.text
    text = "\t".join(map(sanitize, raw.split("\t")))
    if line.marker:
        text = f"── {text} ──"
    return " ".join(filter(None, (sanitize(line.stamp), sanitize(line.pod), text)))


def suggest_file_name(ensemble: str, timestamp: float) -> str:
    name = ensemble or "zookeeper"
    stamp = time.strftime("%Y%m%d-%H%M%S", time.gmtime(timestamp))
    return f"{name}-{stamp}Z.log"


def expand_path(name: str) -> Path:
    """Return the absolute path for a typed file name. Raises RuntimeError if it starts with ~ and there is no home."""
    return Path(name.strip()).expanduser().absolute()


def save_lines(path: Path, lines: Iterable[LogLine]) -> int:
    """Write the lines to a new file with mode 0600, and return their number. Raises OSError, as when it exists."""
    count = 0
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "w", errors="backslashreplace") as file:
        for line in lines:
            file.write(format_log_line(line) + "\n")
            count += 1
    return count
