"""Tests for the text formatting helpers."""

from __future__ import annotations

from pathlib import Path

import pytest

from zktui.util.text import format_duration, format_path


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


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.21, "0.2s"), (9.96, "10s"), (59.4, "59s"), (59.6, "1m00s"), (192, "3m12s"), (7500, "2h05m")],
)
def test_format_duration_uses_readable_units(seconds: float, text: str) -> None:
    assert format_duration(seconds) == text
