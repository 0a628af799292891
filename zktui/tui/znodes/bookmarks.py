"""The znode browser's navigation history, and its bookmarks, which persist across restarts."""

import contextlib
import json
import os
from collections.abc import Sequence
from pathlib import Path

from zktui.core.kube.unstructured import Unstructured, get_strings, parse_object
from zktui.util.bounded_read import read_regular_file

BOOKMARKS_FILE = "bookmarks.json"
MAX_HISTORY = 100
"""The maximum number of paths in the history."""


class NavigationHistory:
    """The history and bookmarks of one ensemble at a time. If the file is inaccessible, only bookmarks are lost."""

    def __init__(self, folder: Path, cluster: str) -> None:
        self._file = folder / BOOKMARKS_FILE
        self._cluster = cluster
        self._ensemble = ""
        self._history: list[str] = []
        self._cached_bookmarks: list[str] | None = None

    def set_ensemble(self, ensemble: str) -> None:
        self._ensemble = ensemble
        self._cached_bookmarks = None
        self._history.clear()

    @property
    def can_go_back(self) -> bool:
        return bool(self._history)

    @property
    def suggestions(self) -> Sequence[str]:
        """The bookmarks, followed by the visited paths with the most recent first."""
        return tuple(dict.fromkeys((*self._bookmarks, *reversed(self._history))))

    def push(self, path: str) -> None:
        """Record the path that the user is leaving."""
        if not self._history or self._history[-1] != path:
            self._history = [*self._history, path][-MAX_HISTORY:]

    def pop(self) -> str | None:
        return self._history.pop() if self._history else None

    def toggle_bookmark(self, path: str) -> bool:
        """Add or remove the path's bookmark, and return whether the path is now bookmarked."""
        bookmarks = self._bookmarks
        if path in bookmarks:
            bookmarks.remove(path)
        else:
            bookmarks.append(path)
        with contextlib.suppress(OSError):
            self._write({**self._read(), f"{self._cluster} {self._ensemble}": bookmarks})
        return path in bookmarks

    @property
    def _bookmarks(self) -> list[str]:
        if self._cached_bookmarks is None:
            paths = get_strings(self._read(), f"{self._cluster} {self._ensemble}")
            self._cached_bookmarks = [path for path in paths if path.startswith("/")]
        return self._cached_bookmarks

    def _read(self) -> Unstructured:
        try:
            return parse_object(read_regular_file(self._file).decode())
        except OSError, ValueError:
            return {}

    def _write(self, bookmarks: dict[str, object]) -> None:
        """Replace the file atomically, because another zktui process may be reading it."""
        self._file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        temp_file = self._file.with_suffix(f".{os.getpid()}")
        temp_file.write_text(json.dumps(bookmarks, indent=2), "utf-8")
        temp_file.replace(self._file)
