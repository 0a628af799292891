"""Writes export files atomically, and loads them in walk order."""

import gzip
import io
import os
import sys
import threading
import zlib
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import IO, Any, NamedTuple

from zktui.core.interfaces.znodes import ZnodeClient
from zktui.util.atomic_file import commit_draft, open_draft
from zktui.znodes.acl import is_masked
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError, StorageError
from zktui.znodes.path_store import PathStore
from zktui.znodes.progress import Progress, StoppedError
from zktui.znodes.transfer.export_format import (
    MAX_LINE_BYTES,
    ZnodeRecord,
    decode_export,
    encode_export,
    has_export_header,
    read_subtree,
)

_GZIP_MAGIC = b"\x1f\x8b"


class ExportStream:
    """The lines of a subtree's export. The counters are final once all lines have been read."""

    def __init__(
        self, client: ZnodeClient, root: str, progress: Progress, *, acls: bool = True, excluded: tuple[str, ...] = ()
    ) -> None:
        self.count = 0
        self.unreadable = 0
        self.masked = 0
        records = self._count(read_subtree(client, root, progress, acls=acls, excluded=excluded))
        now = datetime.now(UTC).isoformat(timespec="seconds")
        self._lines = encode_export(records, top=root, place=client.ensemble_id, at=now)

    def __iter__(self) -> Iterator[bytes]:
        return self._lines

    @property
    def is_complete(self) -> bool:
        return not (self.unreadable or self.masked)

    def _count(self, records: Iterable[ZnodeRecord]) -> Iterator[ZnodeRecord]:
        for record in records:
            self.count += 1
            if record.read_error:
                self.unreadable += 1
            if is_masked(record.acl):
                self.masked += 1
            yield record


class SavedExport(NamedTuple):
    file: Path
    """Where it was written. This differs from the requested file if that holds a more complete export."""
    replaced: bool


def save_export(file: Path, export: ExportStream) -> SavedExport:
    """Write the export to a file that only its owner can read. Raises `StorageError` or `ChangeRefusedError`.

    Only an empty file or an earlier export is replaced, and only after the new one is on disk. A complete export is
    never replaced by an incomplete one.
    """
    compress = file.suffix == ".gz"
    try:
        _require_replaceable(file)
        if file.exists() and not file.is_file():  # a pipe or a device must not be replaced
            with file.open("wb") as stream:
                _write(stream, export, compress=compress)
            return SavedExport(file, replaced=False)
        return _save_atomically(file, export, compress=compress)
    except OSError as error:
        reason = error.strerror or error
        raise StorageError(f"Cannot write {file}: {reason}. No existing file was changed.") from error


def _save_atomically(file: Path, export: ExportStream, *, compress: bool) -> SavedExport:
    destination = Path(os.path.realpath(file))
    with open_draft(destination.parent) as draft:
        _write(draft, export, compress=compress)

        if not export.is_complete and _is_complete_export(destination):
            destination = destination.with_stem(f"{destination.stem}.incomplete")
            file = destination
        _require_replaceable(destination)  # The name may be another now, and a long export leaves time to create it.
        replaced = destination.exists()
        commit_draft(draft, destination)
    return SavedExport(file, replaced)


def _require_replaceable(file: Path) -> None:
    has_other_content = file.is_file() and file.stat().st_size > 0 and not _is_export(file)
    if has_other_content or file.is_block_device():
        raise ChangeRefusedError(f"{file} exists and is not a zktui export.", "Choose another file.")


def _is_export(file: Path) -> bool:
    try:
        with file.open("rb") as stream, _open_lines(stream) as lines:
            return has_export_header(lines)
    except InvalidExportError:
        return False


def _write(stream: IO[bytes], lines: Iterable[bytes], *, compress: bool) -> None:
    with gzip.GzipFile("", "wb", fileobj=stream, mtime=0) if compress else nullcontext(stream) as output:
        for line in lines:
            output.write(line)


def _is_complete_export(file: Path) -> bool:
    try:
        with load_export(str(file)) as records:
            return not any(record.read_error or is_masked(record.acl) for record in records)
    except OSError, InvalidExportError:
        return False


def load_export(file: str, stop: threading.Event | None = None) -> PathStore[ZnodeRecord]:
    """Read and check a whole export, from standard input if `file` is `-`. The caller closes the store.

    The lines may be in any order. Raises `InvalidExportError`, `OSError`, `StorageError`, or `StoppedError` once
    `stop` is set.
    """
    with ExitStack() as on_error:
        records = on_error.enter_context(PathStore[ZnodeRecord]())
        with (
            nullcontext(sys.stdin.buffer) if file == "-" else Path(file).open("rb") as stream,
            _open_lines(stream) as lines,
        ):
            for line, record in decode_export(lines):
                if stop is not None and stop.is_set():
                    raise StoppedError
                if not records.add(record.path, record):
                    raise InvalidExportError(
                        f"Line {line} repeats the path {record.path}. Remove one of the two lines."
                    )
        on_error.pop_all()
    return records


@contextmanager
def _open_lines(stream: IO[bytes]) -> Generator[Iterator[bytes]]:
    """Provide the lines, decompressed if necessary. Raises `InvalidExportError` if that fails."""
    magic = stream.read(len(_GZIP_MAGIC))
    buffered = io.BufferedReader(_RewoundStream(magic, stream))
    with gzip.GzipFile(fileobj=buffered, mode="rb") if magic == _GZIP_MAGIC else buffered as source:
        try:
            read_line = partial(source.readline, MAX_LINE_BYTES + 1)
            yield iter(read_line, b"")
        except EOFError, zlib.error, gzip.BadGzipFile:
            raise InvalidExportError("The export is damaged or truncated: it cannot be decompressed.") from None


class _RewoundStream(io.RawIOBase):
    """A stream with the bytes that were already read put back in front, because a pipe cannot seek."""

    def __init__(self, head: bytes, rest: IO[bytes]) -> None:
        self._head = io.BytesIO(head)
        self._rest = rest

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = self._head.read(len(buffer)) or self._rest.read(len(buffer))
        buffer[: len(data)] = data
        return len(data)
