"""Lines as text for a file or the clipboard, and where they are saved."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from pathlib import Path

from zktui.core.log_buffer import LogLine
from zktui.util.text import sanitize


def written(line: LogLine) -> str:
    """Time, member and the line as it was logged; tabs stay, and what a terminal would obey is made visible."""
    text = "\t".join(map(sanitize, line.text.split("\t")))
    return " ".join(filter(None, (sanitize(line.stamp), sanitize(line.pod), f"── {text} ──" if line.marker else text)))


def file_name(ensemble: str, wall: float) -> str:
    return f"{ensemble or 'zookeeper'}-{time.strftime('%Y%m%d-%H%M%S', time.gmtime(wall))}Z.log"


def path_of(name: str) -> Path:
    """The file that was typed, with ~ for the home folder. Raises RuntimeError where there is none."""
    return Path(name.strip()).expanduser().absolute()


def save(path: Path, lines: Iterable[LogLine]) -> int:
    """Write a new file that only its user can read. Returns its lines; raises OSError, also where there is one."""
    count = 0
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8", errors="backslashreplace") as file:
        for line in lines:
            file.write(written(line) + "\n")
            count += 1
    return count
