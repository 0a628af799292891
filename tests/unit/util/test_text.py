"""Tests for the text formatting helpers."""

from pathlib import Path

import pytest

from zktui.util.text import format_duration, format_path, format_size, sanitize, sanitize_all


@pytest.mark.parametrize(
    ("size", "expected"),
    [
        (9_999, "9,999 B"),
        (20_480, "20 KiB"),
        (2**20 - 1, "1 MiB"),
        (1_500_000, "1.4 MiB"),
        (400_000_000, "381 MiB"),
        (2**30 - 1, "1 GiB"),
        (21_000_000_000, "19.6 GiB"),
    ],
)
def test_format_size(size: int, expected: str) -> None:
    assert format_size(size) == expected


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


def test_sanitize_all_agrees_with_sanitize_on_every_ascii_character() -> None:
    for char in (*map(chr, range(0x100)), "\u202e", "\udc80"):
        texts = ["plain", f"a{char}b"]
        assert list(sanitize_all(texts, 8)) == [sanitize(text, 8) for text in texts]
