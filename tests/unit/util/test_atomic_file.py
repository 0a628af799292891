"""Atomic writes: permissions, and what a failure leaves behind."""

import errno
import os
from pathlib import Path

import pytest

from zktui.util.atomic_file import write_atomically


def refuse(*_: object) -> None:
    raise OSError(errno.EPERM, "refused")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "file"
    path.write_bytes(b"old")
    path.chmod(0o640)
    return path


@pytest.mark.parametrize(("keep_permissions", "mode"), [(False, 0o600), (True, 0o640)])
def test_replaces_file(file: Path, keep_permissions: bool, mode: int) -> None:
    write_atomically(file, b"new", keep_permissions=keep_permissions)
    assert file.read_bytes() == b"new"
    assert file.stat().st_mode & 0o777 == mode


def test_other_group_gets_no_access(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "fchown", refuse)
    write_atomically(file, b"new", keep_permissions=True)
    assert file.stat().st_mode & 0o777 == 0o600


def test_failed_sync_leaves_only_old_file(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "fsync", refuse)
    with pytest.raises(OSError, match="refused"):
        write_atomically(file, b"new")
    assert file.read_bytes() == b"old"
    assert list(file.parent.iterdir()) == [file]
