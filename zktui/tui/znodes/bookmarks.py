"""The znode browser's navigation history, and its bookmarks, which persist across restarts."""

import contextlib
import json
from collections.abc import Sequence
from pathlib import Path

from zktui.core.kube.unstructured import get_strings, parse_object
from zktui.util.atomic_file import write_atomically
from zktui.util.bounded_read import read_regular_file
from zktui.znodes.paths import find_path_error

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
            paths = self._read().get(f"{self._cluster} {self._ensemble}", ())
            self._cached_bookmarks = [path for path in paths if not find_path_error(path)]
        return self._cached_bookmarks

    def _read(self) -> dict[str, Sequence[str]]:
        try:
            document = parse_object(read_regular_file(self._file))
        except OSError:
            return {}
        return {key: get_strings(document, key) for key in document}

    def _write(self, bookmarks: dict[str, Sequence[str]]) -> None:
        """Replace the file atomically, because another zktui process may be reading it."""
        self._file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self._file, json.dumps(bookmarks, indent=2).encode(), sync=False)
