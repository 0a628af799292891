"""Tests that output works in every encoding, and that a failed write does not stop the program."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.unit.cli.terminals import use_terminal
from zktui.cli.handlers.output import echo, echo_json, echo_stderr, show_activity
from zktui.core.kube.unstructured import dump_json
from zktui.util import terminal


def use_encoding(monkeypatch: pytest.MonkeyPatch, encoding: str) -> io.BytesIO:
    written = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(written, encoding=encoding))
    terminal.init_streams()
    return written


@pytest.mark.parametrize(("encoding", "expected"), [("utf-8", "j\\udcfcrgen →\n"), ("ascii", "j\\udcfcrgen \\u2192\n")])
def test_unencodable_characters_are_escaped(encoding: str, expected: str, monkeypatch: pytest.MonkeyPatch) -> None:
    written = use_encoding(monkeypatch, encoding)
    echo("j\udcfcrgen →")
    assert written.getvalue().decode() == expected


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "utf-8"])
@pytest.mark.parametrize("name", ["küche → 🙂", "küche \udcfc"])
def test_json_is_valid_in_every_encoding(encoding: str, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    written = use_encoding(monkeypatch, encoding)
    echo_json({"name": name})
    assert json.loads(written.getvalue().decode()) == {"name": name}


def test_plain_mode_replaces_symbols_on_both_streams_but_not_in_json(capsys, monkeypatch) -> None:
    use_terminal(monkeypatch)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(terminal, "_plain", True)
    echo("✓ “a”")
    echo_json("“a”")
    echo_stderr("→ b")
    assert capsys.readouterr() == ('ok "a"\n"“a”"\n', "-> b\n")


def test_updating_line_on_standard_error_is_cut_and_erased_by_output(capsys, monkeypatch) -> None:
    monkeypatch.setattr(terminal, "get_status_width", lambda _: 6)
    show_activity("\x1b漢漢漢")
    echo_json(1)
    assert capsys.readouterr() == ("1\n", "␛漢漢…\r\x1b[K")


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
