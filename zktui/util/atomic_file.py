"""Replaces a file atomically, so that a reader or a crash finds the old content or the new one, but never a part.

Every function raises OSError and waits for the disk, so call it in a thread. A symlink is replaced like any other file.
To write through one, resolve the path first.
"""

import os
import stat
import tempfile
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import IO


def write_atomically(path: Path, content: bytes, *, keep_permissions: bool = False, sync: bool = True) -> None:
    """Replace the file with one that only the user can read, or with one that has the old file's mode and owner.

    Without `sync` it does not wait for the disk, which suits a file that is of no use after a crash.
    """
    with open_draft(path.parent) as draft:
        if keep_permissions:
            _copy_permissions(path.stat(), draft.fileno())
        draft.write(content)
        commit_draft(draft, path, sync=sync)


def open_draft(folder: Path) -> AbstractContextManager[IO[bytes]]:
    """Create a temporary file that only the user can read. It is removed on exit, unless it was committed."""
    return tempfile.NamedTemporaryFile(dir=folder, prefix=".zktui-", delete_on_close=False)


def commit_draft(draft: IO[bytes], path: Path, *, sync: bool = True) -> None:
    """Rename the draft to `path`, which must be in the same folder. After an error, the old file is unchanged."""
    draft.flush()
    if sync:
        os.fsync(draft.fileno())
    Path(draft.name).replace(path)
    if sync:
        with suppress(OSError):  # The file has been replaced, and some file systems cannot sync a folder.
            sync_folder(path.parent)


def sync_folder(folder: Path) -> None:
    """Wait until the names in the folder are on disk."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _copy_permissions(original: os.stat_result, descriptor: int) -> None:
    mode = original.st_mode & 0o777
    try:
        os.fchown(descriptor, -1, original.st_gid)
    except OSError:
        mode &= ~stat.S_IRWXG  # The content must not become readable by another group.
    os.fchmod(descriptor, mode)
    with suppress(OSError):  # Only root can give a file away.
        os.fchown(descriptor, original.st_uid, -1)
