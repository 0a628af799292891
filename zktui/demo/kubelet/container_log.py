"""Container logs, stored as a kubelet stores them: in size-limited files, with a timestamp on each line."""

import asyncio
import contextlib
import io
import time
from collections import deque
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime
from pathlib import Path

from zktui.demo.kubelet.runtime import PodLogOptions

MAX_LOG_BYTES = 8 << 20
"""The size at which a log file is rotated. Like the kubelet, `read` never serves a rotated file."""


def format_rfc3339_nano(nanoseconds: int) -> str:
    """Format a Unix time in nanoseconds as the kubelet does, with all nine digits so that text order is time order."""
    seconds, fraction = divmod(nanoseconds, 1_000_000_000)
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S") + f".{fraction:09d}Z"


class ContainerLog:
    """The log of one run of a container. Timestamps increase strictly, even if the clock is set back."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._rotated_path = path.with_suffix(".older")
        path.parent.mkdir(parents=True, exist_ok=True)
        self._file = path.open("ab", buffering=0)
        self._size = self._file.tell()
        self._last_timestamp = 0
        self._rotations = 0
        self._closed = False
        self._updated = asyncio.Event()

    def append(self, line: bytes) -> None:
        """Append one line, given without its newline. As on a real node, the line is lost if the disk is full."""
        self._last_timestamp = max(time.time_ns(), self._last_timestamp + 1)
        if self._size > MAX_LOG_BYTES:
            self.rotate()
        entry = format_rfc3339_nano(self._last_timestamp).encode() + b" " + line + b"\n"
        with contextlib.suppress(OSError):
            self._size += self._file.write(entry)
        self._wake_followers()

    def rotate(self) -> None:
        """Start a new file. Only readers that already follow the log get the rest of the old one."""
        self._file.close()
        self._path.replace(self._rotated_path)
        self._file = self._path.open("wb", buffering=0)
        self._size = 0
        self._rotations += 1

    def exists(self) -> bool:
        """Return whether the log file exists, which it does until the container is removed."""
        return self._path.exists()

    def close(self) -> None:
        """Mark the container as exited. Followers receive the remaining lines and then EOF."""
        if not self._closed:
            self._closed = True
            self._file.close()
            self._wake_followers()

    def delete(self) -> None:
        """Remove the files."""
        self.close()
        self._path.unlink(missing_ok=True)
        self._rotated_path.unlink(missing_ok=True)

    def _wake_followers(self) -> None:
        self._updated.set()
        self._updated = asyncio.Event()

    def _read_entries(self) -> Iterator[bytes]:
        """Return a snapshot of the current file's entries, which later writes do not affect."""
        return io.BytesIO(self._path.read_bytes() if self.exists() else b"")

    async def read(self, options: PodLogOptions) -> AsyncIterator[bytes]:
        """Yield the selected lines with their newlines. `tail` applies after the `since` filter."""
        remaining = options.limit_bytes
        async for entry in self._select_entries(options):
            timestamp, _, line = entry.partition(b" ")
            output = timestamp + b" " + line if options.timestamps else line
            if remaining is not None:
                output = output[:remaining]
                remaining -= len(output)
            if output:
                yield output
            if remaining == 0:
                return

    async def _select_entries(self, options: PodLogOptions) -> AsyncIterator[bytes]:
        rotations = self._rotations
        offset = self._size
        entries = self._read_entries()
        if options.since is not None:
            earliest = format_rfc3339_nano(int(options.since * 1e9)).encode()
            entries = (entry for entry in entries if entry[: len(earliest)] >= earliest)
        selected = entries if options.tail is None else deque(entries, maxlen=options.tail)
        for entry in selected:
            yield entry

        while options.follow:
            if self._rotations != rotations:
                # Read the unread rest of the rotated file, or all of it if more than one rotation has happened.
                start = offset if self._rotations == rotations + 1 else 0
                rest = self._rotated_path.read_bytes()[start:]
                rotations = self._rotations
                offset = 0
                for entry in io.BytesIO(rest):
                    yield entry
                continue

            updated = self._updated
            if offset < self._size:
                with self._path.open("rb") as file:
                    file.seek(offset)
                    new_data = file.read(self._size - offset)
                offset += len(new_data)
                for entry in io.BytesIO(new_data):
                    yield entry
            elif self._closed:
                return
            else:
                await updated.wait()
