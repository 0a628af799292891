"""What a change replaces, in a file of its own before it is sent, so that it can be put back.

One line for each change, then one that says what became of them: a batch is made whole or not at all. A batch without
such a line was sent, and nobody knows.
"""

from __future__ import annotations

import hashlib
import json
import os
import time
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import cast

from zktui.core.frozen import frozen
from zktui.core.ports.znodes import Acl, Change, Check, Create, Delete, Done, Write
from zktui.core.zookeeper import Stat
from zktui.znodes.acls import told
from zktui.znodes.records import Record, fields, record_from

FORMAT = "zktui/znode-changes/v1"
_WORDS: dict[type[Change], str] = {Create: "create", Write: "write", Delete: "delete"}
UNDO = "undo "
"""How the words of a change begin that puts another one back."""
_FOLDER = "znodes"


class CanNotSave(Exception):
    """Nothing was sent, since what it replaces could not be kept. The message is one phrase."""


@frozen
class Saved:
    """One file. Its name without the ending is the change's id."""

    file: Path
    place: str
    """Which ensemble it was: `Link.place`."""
    what: str
    """The change, in words."""
    at: float
    undone: bool

    @property
    def id(self) -> str:
        return self.file.stem

    @property
    def is_undo(self) -> bool:
        """It put another change back. Whoever undoes once more wants to go further back, not forth again."""
        return self.what.startswith(UNDO)

    def mark_undone(self) -> None:
        """So that the next `undo` goes further back."""
        self.file.with_suffix(".undone").touch()


@frozen
class Step:
    """One change of a batch, and what it replaced."""

    do: str
    """create, write, delete or acl."""
    path: str
    was: Record | None
    mark: int | None
    """Of what it left behind: mzxid, for an ACL its version. None: nobody knows whether it was made."""
    left: str = ""
    """A digest of what it left behind (see `data_digest`): after a later change was undone, that is there again."""


class Saving:
    """Writes one file. It comes to be with the first batch."""

    def __init__(self, state: Path, place: str, what: str) -> None:
        self._folder = state / _FOLDER
        self._about = {"format": FORMAT, "place": place, "what": what}
        self._fd = -1
        self.file: Path | None = None

    def before(self, steps: Sequence[Step]) -> None:
        """Raises CanNotSave. On disk when it returns."""
        rows: list[Mapping[str, object]] = []
        for step in steps:
            was = {"was": fields(step.was)} if step.was is not None else {}
            rows.append({"do": step.do, "path": step.path, "left": step.left, **was})
        try:
            if self._fd < 0:
                self._create()
            self._write(rows)
            os.fsync(self._fd)
        except OSError as error:
            raise CanNotSave(f"{self._folder} can't be written: {error.strerror}") from error

    def made(self, marks: Sequence[tuple[str, int]]) -> None:
        """The batch was made: of each change the path that it got, and its mark."""
        self._write([{"made": marks}])

    def refused(self) -> None:
        """Nothing of the batch was made."""
        self._write([{"refused": True}])

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def _create(self) -> None:
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        now = time.time()
        name = datetime.fromtimestamp(now, UTC).strftime("%Y%m%d-%H%M%S")
        for number in range(1000):
            self.file = self._folder / f"{name}{f'-{number}' if number else ''}.jsonl"
            try:
                self._fd = os.open(self.file, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o600)
                break
            except FileExistsError:
                continue
        self._write([{**self._about, "at": now}])

    def _write(self, rows: Sequence[Mapping[str, object]]) -> None:
        data = memoryview("".join(json.dumps(row) + "\n" for row in rows).encode())
        while data:
            data = data[os.write(self._fd, data) :]


def steps_of(changes: Sequence[Change], before: Mapping[str, Record]) -> list[Step]:
    """As `Saving.before` takes them."""
    return [
        Step(_WORDS[type(change)], change.path, before.get(change.path), None, _left(change))
        for change in changes
        if not isinstance(change, Check)
    ]


def _left(change: Change) -> str:
    return data_digest(change.data) if isinstance(change, Create | Write) else ""


def data_digest(data: bytes | None) -> str:
    return "null" if data is None else hashlib.sha256(data).hexdigest()


def acl_digest(entries: Iterable[Acl]) -> str:
    return " ".join(sorted(map(told, entries)))


def marks_of(changes: Sequence[Change], done: Sequence[Done]) -> list[tuple[str, int]]:
    pairs = zip(changes, done, strict=True)
    return [(one.path, _mark(one.stat)) for change, one in pairs if not isinstance(change, Check)]


def _mark(stat: Stat | None) -> int:
    return stat.mzxid if stat is not None else 0


def saved(state: Path) -> list[Saved]:
    """The newest first. What is no such file, or can't be read, is left out."""
    found: list[Saved] = []
    for file in (state / _FOLDER).glob("*.jsonl"):
        try:
            with file.open("rb") as lines:
                about: object = json.loads(next(lines, b""))
        except (OSError, ValueError):
            continue
        if isinstance(about, dict) and cast("dict[str, object]", about).get("format") == FORMAT:
            first = cast("dict[str, object]", about)
            at = first.get("at")
            undone = file.with_suffix(".undone").exists()
            when = float(at) if isinstance(at, int | float) else 0.0
            found.append(Saved(file, str(first.get("place")), str(first.get("what")), when, undone))
    return sorted(found, key=lambda each: (each.at, each.id), reverse=True)


def backwards(change: Saved) -> Iterator[Step]:
    """Its steps, the last one first: what was made, and what nobody knows of. Raises OSError and NotAnExport."""
    with change.file.open("rb") as file:
        starts = array("Q", [0])
        for line in file:
            starts.append(starts[-1] + len(line))
        marks: list[tuple[str, int]] | None = None
        skip = False
        for at in range(len(starts) - 2, 0, -1):
            file.seek(starts[at])
            try:
                row = cast("dict[str, object]", json.loads(file.read(starts[at + 1] - starts[at])))
            except ValueError:
                continue  # cut off while it was written: it had not been sent
            if "made" in row:
                rows = cast("list[tuple[str, int]]", row["made"])
                marks, skip = [(str(path), int(mark)) for path, mark in rows], False
            elif "refused" in row:
                marks, skip = None, True
            elif not skip:
                path, mark = marks.pop() if marks else (str(row["path"]), None)
                kept = cast("Mapping[str, object] | None", row.get("was"))
                was = record_from(kept, f"Line {at + 1}") if kept else None
                yield Step(str(row["do"]), path, was, mark, str(row["left"]))
