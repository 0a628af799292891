"""Reads files and streams up to a limit, so that a device, a pipe or a wrong file cannot exhaust the memory.

Every refusal is an `OSError`, whose `strerror` completes a message such as "Cannot read FILE: ".
"""

import errno
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from zktui.util.text import format_size

MAX_KUBECONFIG_BYTES = 32 << 20
"""Room for about 5,000 clusters with their certificates."""
MAX_CREDENTIAL_BYTES = 8 << 20
"""The limit for certificates, keys, tokens and the output of a credential plugin. A system's CAs take under 1 MiB."""
MAX_STATE_FILE_BYTES = 16 << 20
"""The limit for the files in the state directory that are read whole."""


class TooLargeError(OSError):
    """The input, or one of its lines, exceeds its limit."""

    def __init__(self, limit: int, subject: str = "it") -> None:
        super().__init__(errno.EFBIG, f"{subject} is larger than {format_size(limit)}")


def read_stream(stream: IO[bytes], limit: int) -> bytes:
    """Return the rest of a buffered stream. Raises `TooLargeError` once it has read more than `limit` bytes."""
    data = stream.read(limit + 1)
    if len(data) > limit:
        raise TooLargeError(limit)
    return data


def read_file(path: Path | str, limit: int) -> bytes:
    """Return the content of a file that the user named, which may be a pipe."""
    with Path(path).open("rb") as stream:
        return read_stream(stream, limit)


def open_regular_file(path: Path) -> IO[bytes]:
    """Open a file that zktui wrote. A pipe in its place is refused, because opening it could wait forever."""
    if not stat.S_ISREG(path.stat().st_mode):
        raise OSError(errno.EINVAL, "it is not a regular file")
    return path.open("rb")


def read_regular_file(path: Path, limit: int = MAX_STATE_FILE_BYTES) -> bytes:
    with open_regular_file(path) as stream:
        return read_stream(stream, limit)


def iter_lines(stream: IO[bytes], limit: int) -> Iterator[bytes]:
    """Yield the lines with their ends. Raises `TooLargeError` at the first that has more than `limit` bytes."""
    while line := stream.readline(limit + 1):
        if len(line) > limit:
            raise TooLargeError(limit, "a line")
        yield line
