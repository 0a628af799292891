"""Tests that the demo's emulated shell and filters give the same results as this machine's real programs."""

import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.local_shell import LocalExecutor
from zktui.core.inspection.probes import build_search_command
from zktui.demo.kubelet import exec_shell
from zktui.demo.kubelet.exec_commands import start_command


@pytest.fixture
def container(tmp_path: Path):
    (tmp_path / "file").write_bytes(b"a = 1 \r\nb:x\\=y\0c=(3)\n\nlast")
    return SimpleNamespace(
        server=None, sandbox=None, spec={}, files=SimpleNamespace(to_host_path=lambda _, name: tmp_path / name)
    )


@pytest.mark.parametrize(
    "script",
    [
        r"""cat "$1" | tr '\0' '\n' | grep -a -o -E -e '[a-c][[:space:]=:]+[^ ]'""",
        r"""cat missing "$1" | tr -d ' \t\r\n' | grep -a '(3)'""",
        r"""cat "$1" | tr '\0' '\n' | sed -n -E -e 's/^(a|b)[[:space:]]*[=:]//p' | tail -n 1""",
        r"""cat "$1" | tr '\0' '\n' | tail -n 9 | grep . | sed -E -e 's/[[:space:]]+$//' -e 's/\\(.)/\1/g'""",
        """grep -a -E -e '^nothing' "$1" """,
        "grep -a -e a missing",
        """r() { { "$@"; echo "end $?"; } | head -c 12; echo . >&2; }\nr cat "$1"; r false; r no-vim 'it'"'"'s'""",
        r"""a=$(cat "$1" | head -n 1) && printf '%s\n' "$a/x" "$unset" | sed -E -e 's/A = /\/b\//I'""",
        """a=$(cat missing) && echo found; echo "$?" "$a" """,
        'test -d .; echo "$?"; test -d file; echo "$?"; test -w .; echo "$?"; test -w missing',
        "false && echo a || echo b; true || echo c && echo d",
        """cat fi* 'fi*' none* 2>/dev/null | head -n 2""",
        """{ echo "$1"x"$2"; cat missing; } 2>&1 | grep -a -E -e '^cat|x'""",
    ],
)
async def test_script_matches_real_programs(container, tmp_path: Path, script: str) -> None:
    argv = ["sh", "-c", script, "sh", "file"]
    real = (await LocalExecutor(tmp_path).run(None, "", argv)).value
    process = await start_command(container, argv)
    stdout, stderr = [b"".join([chunk async for chunk in stream]) for stream in (process.stdout, process.stderr)]
    assert (stdout.decode(), await process.wait(), bool(stderr)) == (real.stdout, real.exit_code, bool(real.stderr))


@pytest.mark.parametrize(
    "script", ["grep a $(id)", "grep a file > b", "cat a |", "{ id", "id; }", "& b", "a=$(id", "id)", "{ " * 999]
)
def test_unsupported_scripts_are_not_emulated(script: str) -> None:
    with pytest.raises(exec_shell.UnsupportedScriptError):
        exec_shell.parse_script(script)


async def test_probe_script_is_searched_as_by_real_programs(container, tmp_path: Path) -> None:
    (tmp_path / "live").write_text("# Mode\necho 'mntr' |\n nc localhost 2181 | grep zk_synced_followers\n")
    argv = ["sh", "-c", f"true; {shlex.join(build_search_command('./live'))}"]
    real = (await LocalExecutor(tmp_path).run(None, "", argv)).value
    process = await start_command(container, argv)
    stdout = b"".join([chunk async for chunk in process.stdout])
    assert "synced_followers" in real.stdout
    assert (stdout.decode(), await process.wait()) == (real.stdout, 0)
