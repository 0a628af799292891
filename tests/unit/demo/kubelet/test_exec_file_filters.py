"""Tests that the demo's emulated pipelines give the same results as this machine's real programs."""

from __future__ import annotations

import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet import exec_file_filters


@pytest.fixture
def container(tmp_path: Path):
    (tmp_path / "file").write_bytes(b"a = 1 \r\nb:x\\=y\0c=(3)\n\nlast")
    return SimpleNamespace(server=None, spec={}, files=SimpleNamespace(to_host_path=lambda _, name: tmp_path / name))


@pytest.mark.parametrize(
    "script",
    [
        r"""cat "$1" | tr '\0' '\n' | grep -a -o -E -e '[a-c][[:space:]=:]+[^ ]'""",
        r"""cat missing "$1" | tr -d ' \t\r\n' | grep -a '(3)'""",
        r"""cat "$1" | tr '\0' '\n' | sed -n -E -e 's/^(a|b)[[:space:]]*[=:]//p' | tail -n 1""",
        r"""cat "$1" | tr '\0' '\n' | tail -n 9 | grep . | sed -E -e 's/[[:space:]]+$//' -e 's/\\(.)/\1/g'""",
        """grep -a -E -e '^nothing' "$1" """,
        "grep -a -e a missing",
    ],
)
def test_pipeline_matches_real_programs(container, tmp_path: Path, script: str) -> None:
    argv = ["sh", "-c", script, "sh", "file"]
    real = subprocess.run(argv, cwd=tmp_path, capture_output=True, check=False, timeout=DEADLINE)
    emulated = exec_file_filters.run_pipeline(container, argv)
    assert (emulated.stdout, emulated.exit_code, bool(emulated.stderr)) == (
        real.stdout.decode(),
        real.returncode,
        bool(real.stderr),
    )


@pytest.mark.parametrize("script", ["cat file | vim", "grep a file; id", "grep a $(id)", "grep a file > b", "cat a |"])
def test_unsupported_scripts_are_not_emulated(container, script: str) -> None:
    assert exec_file_filters.run_pipeline(container, ["sh", "-c", script]) is None
