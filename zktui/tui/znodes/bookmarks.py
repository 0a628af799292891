"""Where in the tree one has been, and bookmarks, which stay from one start of the program to the next."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Sequence
from pathlib import Path

from zktui.core.kube.unstructured import Document, get_strings, parse_object

FILE = "bookmarks.json"
WAY = 100
"""Places remembered on the way back."""


class Places:
    """Of one ensemble at a time. A file that can't be read or written costs bookmarks, and nothing else."""

    def __init__(self, folder: Path, cluster: str) -> None:
        self._file = folder / FILE
        self._cluster = cluster
        self._ensemble = ""
        self._way: list[str] = []
        self._marks: list[str] | None = None

    def aim(self, ensemble: str) -> None:
        self._ensemble, self._marks = ensemble, None
        self._way.clear()

    @property
    def way_back(self) -> bool:
        return bool(self._way)

    @property
    def offers(self) -> Sequence[str]:
        """Bookmarks, then places left, the last one first."""
        return tuple(dict.fromkeys((*self._bookmarks, *reversed(self._way))))

    def leave(self, path: str) -> None:
        """One goes elsewhere from here."""
        if self._way[-1:] != [path]:
            self._way = [*self._way[1 - WAY :], path]

    def back(self) -> str | None:
        return self._way.pop() if self._way else None

    def mark(self, path: str) -> bool:
        """Bookmark it, or take its bookmark back; returns whether it has one now."""
        marks = self._bookmarks
        if path in marks:
            marks.remove(path)
        else:
            marks.append(path)
        with contextlib.suppress(OSError):
            self._write({**self._read(), f"{self._cluster} {self._ensemble}": marks})
        return path in marks

    @property
    def _bookmarks(self) -> list[str]:
        if self._marks is None:
            paths = get_strings(self._read(), f"{self._cluster} {self._ensemble}")
            self._marks = [path for path in paths if path.startswith("/")]
        return self._marks

    def _read(self) -> Document:
        try:
            return parse_object(self._file.read_text("utf-8"))
        except (OSError, ValueError):
            return {}

    def _write(self, marks: dict[str, object]) -> None:
        """Whole or not at all: another zktui may read it at the same time."""
        self._file.parent.mkdir(parents=True, exist_ok=True)
        new = self._file.with_suffix(f".{os.getpid()}")
        new.write_text(json.dumps(marks, indent=2), "utf-8")
        new.replace(self._file)
