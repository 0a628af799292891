"""Tests that output works in every encoding, and that a failed write does not stop the program."""

import io
import json
import os
import subprocess
import sys
from operator import itemgetter
from pathlib import Path

import pytest

from zktui.cli.handlers.output import TextColumn, echo_json, format_table
from zktui.core.kube.unstructured import dump_json
from zktui.util.terminal import SCREEN_FALLBACK, TEXT_FALLBACK


@pytest.mark.parametrize(
    ("encoding", "text", "written"),
    [
        ("ascii", "zk-0 → node-4…", "zk-0 -> node-4..."),
        ("ascii", "✔ ✓ ✗ ▸ “a” ‘b’ · –", "ok ok x > \"a\" 'b' - -"),
        ("ascii", "/home/jürgen", "/home/j\\xfcrgen"),
        ("latin-1", "/home/jürgen → ★", "/home/jürgen -> *"),
        ("ascii", "␛[31m", "^[[31m"),
        ("utf-8", "j\udcfcrgen → 日本", "j\\xfcrgen → 日本"),
        ("ascii", "日", "\\u65e5"),
    ],
)
def test_unencodable_characters_are_transliterated(encoding: str, text: str, written: str) -> None:
    assert text.encode(encoding, TEXT_FALLBACK).decode(encoding) == written


@pytest.mark.parametrize("text", ["→…⚠✓", "┏━┓┃▁▔▊", "jürgen", "a日本b", "e\u0301"])
def test_screen_fallback_preserves_character_width(text: str) -> None:
    columns = sum(2 if c in "日本" else 0 if c == "\u0301" else 1 for c in text)
    assert len(text.encode("ascii", SCREEN_FALLBACK)) == columns


def test_column_width_accounts_for_transliteration(monkeypatch: pytest.MonkeyPatch) -> None:
    out = io.TextIOWrapper(io.BytesIO(), encoding="ascii", errors=TEXT_FALLBACK)
    monkeypatch.setattr(sys, "stdout", out)
    columns = TextColumn("A", itemgetter(0)), TextColumn("B", itemgetter(1))
    table = format_table([("✓", "x"), ("abc…", "y")], *columns).encode("ascii", TEXT_FALLBACK).decode()
    assert table.splitlines() == ["A        B", "ok       x", "abc...   y"]


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "utf-8"])
def test_json_is_valid_in_every_locale(encoding: str, monkeypatch: pytest.MonkeyPatch) -> None:
    raw = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(raw, encoding=encoding, errors=TEXT_FALLBACK))
    document = {"name": "küche → \udcfc"}
    echo_json(document)
    assert json.loads(raw.getvalue().decode()) == document


def test_json_keeps_non_ascii_text_if_encodable() -> None:
    assert dump_json({"a": "ü"}) == '{"a": "ü"}'


PROGRAM = """
import sys
from zktui.util import terminal
terminal.init_streams()
for number in range(3):
    terminal.write_stdout(f"line {number}\\n")
open(sys.argv[1], "w").write(f"finished, {terminal.is_stdout_lost()}")
"""


@pytest.mark.parametrize(
    ("redirection", "stderr", "is_lost"),
    [
        (">&-", "", False),
        ("2>&- >&-", "", False),
        (">/dev/full", "No space left on device.\n", True),
        (">/dev/full 2>&1", "", True),
        ("| true", "", True),
    ],
)
def test_program_continues_when_output_is_lost(redirection: str, stderr: str, is_lost: bool, tmp_path: Path) -> None:
    file = tmp_path / "result"
    # `| true` must have ended before anything is written.
    wait = "sleep 0.2; " if redirection == "| true" else ""
    command = f'({wait}exec "$0" -c "$1" "$2") {redirection}'
    process = subprocess.run(
        ["bash", "-c", command, sys.executable, PROGRAM, str(file)], capture_output=True, text=True, check=False
    )
    assert process.stderr.rpartition(": ")[2] == stderr and process.stderr.count("\n") == bool(stderr)
    assert file.read_text() == f"finished, {is_lost}"


def test_non_blocking_output_is_written_completely() -> None:
    read_fd, write_fd = os.pipe()
    os.set_blocking(write_fd, False)
    program = "from zktui.util import terminal; terminal.init_streams(); terminal.write_stdout('x' * 1_000_000)"
    with (
        subprocess.Popen([sys.executable, "-c", program], stdout=write_fd) as process,
        os.fdopen(read_fd, "rb") as reader,
    ):
        os.close(write_fd)
        assert len(reader.read()) == 1_000_000
    assert process.returncode == 0
