"""Backup files. The state that a change replaces is saved to disk before the change is sent.

After a header, each batch has one line per change and then a line with its outcome. A batch is applied as a whole or
not at all. A batch without an outcome line was sent, and its result is unknown.
"""

import hashlib
import itertools
import json
import os
import time
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

from zktui.core.interfaces.znodes import AclEntry
from zktui.util.bounded_read import TooLargeError, iter_lines, open_regular_file
from zktui.znodes.acl import format_entry
from zktui.znodes.edit.actions import ChangeKind, SkippedZnode
from zktui.znodes.errors import StorageError
from zktui.znodes.transfer.export_format import ZnodeRecord, decode_record, encode_record

BACKUP_FORMAT = "zktui/znode-changes/v1"
UNDO_PREFIX = "undo "
_BACKUP_DIRECTORY = "znodes"
MAX_BACKUP_LINE_BYTES = 256 << 20
"""A line holds the previous value of a znode, which another client may have written."""
_MAX_HEADER_BYTES = 8 << 20


class Backup(NamedTuple):
    file: Path
    ensemble_id: str
    """The ensemble that was changed, as its `ZnodeClient` identifies it."""
    description: str
    created_at: float
    undone: bool

    @property
    def id(self) -> str:
        return self.file.stem

    @property
    def is_undo(self) -> bool:
        return self.description.startswith(UNDO_PREFIX)

    def mark_undone(self) -> None:
        self.file.with_suffix(".undone").touch()


class BackupEntry(NamedTuple):
    """One change, and the state that it replaced."""

    action: ChangeKind
    path: str
    previous: ZnodeRecord | None
    fingerprint: str
    """Identifies the data or the ACL after the change."""
    revision: int | None = None
    """The mzxid after the change, or the aversion for an ACL change. It is None if the outcome is unknown."""


def fingerprint_data(data: bytes | None) -> str:
    return "null" if data is None else hashlib.sha256(data).hexdigest()


def fingerprint_acl(acl: Iterable[AclEntry]) -> str:
    return " ".join(sorted(map(format_entry, acl)))


class BackupWriter:
    """Writes one backup, which only its owner can read. The file is created with the first batch."""

    def __init__(self, state_dir: Path, ensemble_id: str, description: str) -> None:
        self._directory = state_dir / _BACKUP_DIRECTORY
        self._header = {"format": BACKUP_FORMAT, "place": ensemble_id, "what": description}
        self._descriptor = -1
        self._batch_start = 0
        self._batches = 0
        self.file: Path | None = None

    def begin_batch(self, entries: Sequence[BackupEntry]) -> None:
        """Write the entries to disk. Raises `StorageError`, in which case the batch must not be sent."""
        try:
            if self.file is None:
                self._create()
            self._batch_start = os.lseek(self._descriptor, 0, os.SEEK_END)
        except OSError as error:
            raise self._to_storage_error(error) from error

        self._batches += 1
        try:
            self._write(map(_encode_entry, entries))
            os.fsync(self._descriptor)
        except OSError as error:
            self.cancel_batch()
            raise self._to_storage_error(error) from error

    def end_batch(self, results: Sequence[tuple[str, int]]) -> None:
        """Record the actual path and the revision of each change. Raises `StorageError`."""
        end = os.lseek(self._descriptor, 0, os.SEEK_END)
        try:
            self._write([{"made": results}])
        except OSError as error:
            self._truncate(end)
            raise self._to_storage_error(error) from error

    def cancel_batch(self) -> None:
        """Remove a batch that was not applied. If that fails, undo treats its outcome as unknown."""
        self._batches -= 1
        self._truncate(self._batch_start)

    def close(self) -> None:
        """Close the file, and delete it if it holds no change."""
        if self.file is None:
            return
        with suppress(OSError):
            os.close(self._descriptor)
            if not self._batches:
                file = self.file
                self.file = None
                file.unlink()

    def _create(self) -> None:
        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        now = time.time()
        name = datetime.fromtimestamp(now, UTC).strftime("%Y%m%d-%H%M%S")
        for number in itertools.count():
            suffix = f"-{number}" if number else ""
            file = self._directory / f"{name}{suffix}.jsonl"
            with suppress(FileExistsError):
                self._descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o600)
                self.file = file
                break
        self._write([{**self._header, "at": now}])

    def _write(self, rows: Iterable[Mapping[str, object]]) -> None:
        data = memoryview("".join(json.dumps(row) + "\n" for row in rows).encode())
        while data:
            data = data[os.write(self._descriptor, data) :]

    def _truncate(self, size: int) -> None:
        with suppress(OSError):
            os.ftruncate(self._descriptor, size)

    def _to_storage_error(self, error: OSError) -> StorageError:
        return StorageError(f"Cannot write the backup in {self._directory}: {error.strerror}")


def _encode_entry(entry: BackupEntry) -> dict[str, object]:
    row: dict[str, object] = {"do": entry.action.value, "path": entry.path, "left": entry.fingerprint}
    if entry.previous is not None:
        row["was"] = encode_record(entry.previous)
    return row


def list_backups(state_dir: Path) -> list[Backup]:
    """Return the backups, newest first. Other files are ignored."""
    files = (state_dir / _BACKUP_DIRECTORY).glob("*.jsonl")
    backups = [backup for backup in map(_read_header, files) if backup is not None]
    return sorted(backups, key=lambda backup: (backup.created_at, backup.id), reverse=True)


def find_last_change(state_dir: Path, ensemble_id: str) -> Backup | None:
    """Return the newest change of this ensemble that is neither undone nor an undo, so that undo walks back in time."""
    candidates = (backup for backup in list_backups(state_dir) if backup.ensemble_id == ensemble_id)
    return next((backup for backup in candidates if not backup.undone and not backup.is_undo), None)


def _read_header(file: Path) -> Backup | None:
    try:
        with open_regular_file(file) as lines:
            header: Any = json.loads(lines.readline(_MAX_HEADER_BYTES))
        if header["format"] != BACKUP_FORMAT:
            return None
        undone = file.with_suffix(".undone").exists()
        return Backup(
            file=file,
            ensemble_id=str(header["place"]),
            description=str(header["what"]),
            created_at=float(header["at"]),
            undone=undone,
        )
    except OSError, ValueError, TypeError, KeyError, OverflowError, RecursionError:
        return None


def read_entries(backup: Backup) -> Iterator[BackupEntry | SkippedZnode]:
    """Yield the changes that were or may have been made, in order, and a `SkippedZnode` for each damaged line.

    Raises `OSError` or `StorageError`.
    """
    batch: list[BackupEntry] = []
    with closing(_read_lines(backup)) as lines:
        next(lines, None)
        for number, line in enumerate(lines, 2):
            try:
                row: Any = json.loads(line)
                if "made" in row:
                    results = [(str(path), int(revision)) for path, revision in row["made"]]
                    yield from _with_results(batch, results)
                    batch = []
                elif "refused" in row:
                    batch = []
                else:
                    batch.append(_decode_entry(row, number))
            except ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError:
                if line.endswith(b"\n") and line.strip():  # an unfinished last line was never acted on
                    yield SkippedZnode(f"line {number} of backup {backup.id}", "it is damaged")
    yield from batch


def _read_lines(backup: Backup) -> Generator[bytes]:
    try:
        with open_regular_file(backup.file) as stream:
            yield from iter_lines(stream, MAX_BACKUP_LINE_BYTES)
    except TooLargeError as error:
        raise StorageError(f"Cannot read the backup {backup.file}: {error.strerror}. Nothing was changed.") from None


def _decode_entry(row: Any, line: int) -> BackupEntry:
    action = ChangeKind(row["do"])
    previous = None if action is ChangeKind.CREATE else decode_record(row["was"], line)
    return BackupEntry(action, str(row["path"]), previous, str(row["left"]))


def _with_results(batch: list[BackupEntry], results: list[tuple[str, int]]) -> Iterator[BackupEntry]:
    """Attach the results to the last entries. Any entries before them belong to a batch whose outcome is unknown."""
    first = len(batch) - len(results)
    pairs = list(zip(batch[first:], results, strict=True)) if first >= 0 else []
    if not pairs or not all(path.startswith(entry.path) for entry, (path, _) in pairs):  # a line is missing
        yield from batch
        return

    yield from batch[:first]
    for entry, (path, revision) in pairs:
        # A sequential znode's path has gained its suffix.
        yield entry._replace(path=path, revision=revision)
