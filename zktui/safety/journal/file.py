"""The write-ahead journal of a run or a drill, which records each change on disk before it is made.

Each line is one JSON object, written and fsynced before the next change. An operation that cannot write its journal
makes no changes, because it could not be finished later.
"""

import fcntl
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import cast

from zktui.core.advice import command_hints
from zktui.core.kube.unstructured import MAX_EPOCH_SECONDS, dump_json, parse_object
from zktui.safety.journal.context import CONTEXT_KEY, context_to_json
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.util.bounded_read import iter_lines, open_regular_file
from zktui.util.structs import replace

JOURNAL_VERSION = 2
"""Raise it with each change that a reader of the previous one would reject or misread.

`maintenance.state.migrate` converts the earlier ones.
"""

MAX_JOURNAL_LINE_BYTES = 64 << 20
MAX_JOURNAL_LINES = 2_000_000
"""A journal has no limit in bytes, because its copies of the run's state grow with the number of nodes."""
_KINDS = {kind.value: kind for kind in JournalKind}
JOURNAL_ERROR_HINT = (
    "zktui makes no changes without a journal. Free disk space, or set XDG_STATE_HOME to a writable directory."
)


class JournalError(Exception):
    """The journal cannot be read or reliably written. The message gives the reason, and nothing was changed."""


class NewerJournalError(ValueError):
    """A line begins a journal of a later format, which this version could misread."""


class Journal:
    """An append-only list of events in memory, read by the wizard and by the headless command."""

    def __init__(self) -> None:
        self._events: list[JournalEvent] = []

    @property
    def events(self) -> tuple[JournalEvent, ...]:
        return tuple(self._events)

    def append(self, event: JournalEvent, *, sync: bool = True) -> JournalEvent:  # noqa: ARG002 - for FileJournal
        """Number the event and store it. After a `JournalError`, the caller must make no more changes.

        Without `sync`, the event is durable only after the next append that syncs.
        """
        self._events.append(replace(event, seq=len(self._events) + 1))
        return self._events[-1]

    def tail(self, after_seq: int) -> tuple[JournalEvent, ...]:
        """Return the events with a sequence number above `after_seq`. Numbers start at 1 and have no gaps."""
        return tuple(self._events[max(0, after_seq) :])


class FileJournal(Journal):
    """A journal of JSON lines in a file with mode 0600.

    `append` blocks for one write and one fsync, a few milliseconds, right before a change. Each new or resumed run gets
    a new file, so `path` must be missing or empty. After a failed append, all later ones are rejected, because a
    partial line may be on disk. The file stays locked while the process lives, which `has_live_writer` tests.
    """

    def __init__(self, path: Path) -> None:
        """Open and lock the file. The first line records the format and the connected cluster."""
        super().__init__()
        self.path = path
        self._context = command_hints.get_cluster_context()
        self._error = ""
        self._closed = False

        if path.is_relative_to(os.devnull):
            raise JournalError("Cannot create the journal: no home directory. Nothing was changed.")
        try:
            path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            self._fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        except OSError as error:
            raise JournalError(f"Cannot open the journal {path}: {error.strerror}. Nothing was changed.") from error
        if os.fstat(self._fd).st_size or _is_locked_elsewhere(self._fd):
            os.close(self._fd)
            raise JournalError(f"The journal {path} already belongs to another run. Nothing was changed.")

    def append(self, event: JournalEvent, *, sync: bool = True) -> JournalEvent:
        if self._error:
            raise JournalError(self._error)

        if not self._events:
            event = replace(event, version=JOURNAL_VERSION)
            if self._context is not None:
                event = replace(event, data={**event.data, CONTEXT_KEY: context_to_json(self._context)})
        numbered = replace(event, seq=len(self._events) + 1)
        line = _encode_line(numbered)

        try:
            _write_all(self._fd, line)
            if sync:
                os.fsync(self._fd)
        except OSError as error:
            self._error = f"Cannot write the journal {self.path}: {error.strerror}. No further changes are made."
            raise JournalError(self._error) from error
        self._events.append(numbered)
        return numbered

    def close(self) -> None:
        """Close the file. Further appends are rejected."""
        if not self._closed:
            self._closed = True
            os.close(self._fd)
        self._error = f"The journal {self.path} is closed."


def append_after_end(path: Path, event: JournalEvent) -> None:
    """Add an event to a closed journal, unless it is in use or ends in a partial line. May raise `OSError`."""
    with path.open("r+b") as file:
        if _is_locked_elsewhere(file.fileno()):
            return
        last_bytes = [line[-1:] for line in iter_lines(file, MAX_JOURNAL_LINE_BYTES)]
        if last_bytes and last_bytes[-1] == b"\n":
            file.write(_encode_line(replace(event, seq=len(last_bytes) + 1)))


def _encode_line(event: JournalEvent) -> bytes:
    return dump_json(to_json(event)).encode() + b"\n"


def _write_all(fd: int, line: bytes) -> None:
    while line:
        line = line[os.write(fd, line) :]


def to_json(event: JournalEvent) -> dict[str, JsonValue]:
    """Encode an event as one line's JSON object, omitting empty fields."""
    fields: dict[str, JsonValue] = {"seq": event.seq, "time": event.timestamp, "kind": event.kind, "text": event.text}
    for name, value in (("node", event.node), ("pod", event.pod), ("uid", event.uid)):
        if value:
            fields[name] = value
    if event.version is not None:
        fields["v"] = event.version
    if event.is_routine:
        fields["routine"] = True
    if event.data:
        fields["data"] = dict(event.data)
    return fields


def parse_line(line: bytes) -> JournalEvent:
    """Decode the event of one line as it is stored. Raise `ValueError` if it is no event."""
    fields = cast("Mapping[str, JsonValue]", parse_object(line))
    version = fields.get("v")
    if not isinstance(version, int | None):
        raise ValueError("invalid version")
    if version is not None and version > JOURNAL_VERSION:
        raise NewerJournalError(f"written by a newer zktui (version {version}; supported up to {JOURNAL_VERSION})")

    seq = fields.get("seq")
    timestamp = fields.get("time")
    kind = fields.get("kind")
    text = fields.get("text")
    if not isinstance(seq, int) or not isinstance(timestamp, int | float):
        raise ValueError("not an event with seq and time")
    if not 0 <= timestamp < MAX_EPOCH_SECONDS:
        raise ValueError("time out of range")
    if not isinstance(kind, str) or not isinstance(text, str):
        raise ValueError("missing kind or text")

    data = fields.get("data")
    return JournalEvent(
        seq=seq,
        timestamp=float(timestamp),
        kind=_KINDS.get(kind, JournalKind.UNKNOWN),
        text=text,
        node=str(fields.get("node", "")),
        pod=str(fields.get("pod", "")),
        uid=str(fields.get("uid", "")),
        data=data if isinstance(data, dict) else {},
        is_routine=fields.get("routine") is True,
        version=version,
    )


def read_events(path: Path) -> tuple[JournalEvent, ...]:
    """Read the events of a journal file as they are stored, omitting a partial last line left by a crash.

    Raise `JournalError` if the file cannot be read, or if a complete line is not an event or is out of order.
    """
    events: list[JournalEvent] = []
    for number, line in enumerate(iter_journal_lines(path), 1):
        try:
            event = parse_line(line)
        except NewerJournalError as error:
            raise JournalError(f"The journal {path} was {error}.") from error
        except ValueError as error:
            raise JournalError(f"The journal {path} is corrupted at line {number}: {error}.") from error
        if event.seq != number:
            raise JournalError(f"The journal {path} is corrupted at line {number}: unexpected seq {event.seq}.")
        events.append(event)
    return tuple(events)


def iter_journal_lines(path: Path) -> Iterator[bytes]:
    """Yield the complete lines. Raise `JournalError` if the file cannot be read, or exceeds a limit."""
    try:
        with open_regular_file(path) as file:
            for number, line in enumerate(iter_lines(file, MAX_JOURNAL_LINE_BYTES), 1):
                if number > MAX_JOURNAL_LINES:
                    raise JournalError(f"Cannot read the journal {path}: it has more than {MAX_JOURNAL_LINES:,} lines.")
                if line.endswith(b"\n"):
                    yield line
    except OSError as error:
        raise JournalError(f"Cannot read the journal {path}: {error.strerror}.") from error


def _is_locked_elsewhere(fd: int) -> bool:
    """Try to lock the open journal, and return whether another process holds the lock.

    Return False on a file system without locks.
    """
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:
        return False
    return False


def has_live_writer(path: Path) -> bool:
    """Return whether a running process may still write this journal. Return True if that cannot be determined."""
    try:
        fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    except OSError:
        return True
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError:
        return True
    finally:
        os.close(fd)
    return False
