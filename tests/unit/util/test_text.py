"""Tests for the text formatting helpers."""

from __future__ import annotations

from pathlib import Path

import pytest

from zktui.util.text import format_path


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/home/ann/.local/state/zktui/runs", "~/.local/state/zktui/runs"),
        ("/home/ann", "~"),
        ("/home/anna/runs", "/home/anna/runs"),
        ("/var/lib/zktui", "/var/lib/zktui"),
    ],
)
def test_format_path_abbreviates_home(monkeypatch: pytest.MonkeyPatch, path: str, expected: str) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    assert format_path(Path(path)) == expected
