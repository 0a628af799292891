"""A disk-backed mapping from znode paths to objects, iterated in walk order."""

import pickle
import sqlite3
from collections.abc import Iterator
from typing import Self

from zktui.znodes.errors import StorageError


class PathStore[T]:
    """A path-keyed store that holds a million entries in a few megabytes of memory.

    It is a temporary SQLite database. A small one never leaves memory. A large one spills to a file that only its owner
    can read and that is unlinked as soon as it is opened. Methods raise `StorageError` if that file cannot be written.
    """

    def __init__(self) -> None:
        self._database = sqlite3.connect("", check_same_thread=False)
        self._execute("PRAGMA journal_mode = OFF")
        self._execute("CREATE TABLE entries (path BLOB PRIMARY KEY, value BLOB)")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._database.close()

    def add(self, path: str, value: T) -> bool:
        """Store the value unless the path is already there. Return whether it was stored."""
        cursor = self._execute("INSERT OR IGNORE INTO entries VALUES (?, ?)", _to_key(path), pickle.dumps(value))
        return cursor.rowcount > 0

    def put(self, path: str, value: T) -> None:
        self._execute("INSERT OR REPLACE INTO entries VALUES (?, ?)", _to_key(path), pickle.dumps(value))

    def get(self, path: str) -> T | None:
        row = self._execute("SELECT value FROM entries WHERE path = ?", _to_key(path)).fetchone()
        return None if row is None else _load(row[0])

    def remove(self, path: str) -> None:
        self._execute("DELETE FROM entries WHERE path = ?", _to_key(path))

    def __iter__(self) -> Iterator[T]:
        """Yield the values, parents first."""
        return self._select("SELECT value FROM entries ORDER BY path")

    def __reversed__(self) -> Iterator[T]:
        return self._select("SELECT value FROM entries ORDER BY path DESC")

    def _select(self, query: str) -> Iterator[T]:
        try:
            for (value,) in self._database.execute(query):
                yield _load(value)
        except sqlite3.Error as error:
            raise _to_storage_error(error) from error

    def _execute(self, statement: str, *parameters: bytes) -> sqlite3.Cursor:
        try:
            return self._database.execute(statement, parameters)
        except sqlite3.Error as error:
            raise _to_storage_error(error) from error


def _to_key(path: str) -> bytes:
    """Return a key that sorts a znode's descendants before its next sibling."""
    return path.replace("/", "\0").encode("utf-8", "surrogatepass")


def _load[T](value: bytes) -> T:  # pyright: ignore[reportInvalidTypeVarUse]
    return pickle.loads(value)  # noqa: S301  # only this process has written it


def _to_storage_error(error: sqlite3.Error) -> StorageError:
    return StorageError(f"Temporary storage failed: {error}. Set TMPDIR to a directory with more free space.")
