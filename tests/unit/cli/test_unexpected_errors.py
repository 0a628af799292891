"""An unexpected error is reported in one line, saved as a crash report, and never mistaken for another error."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.cli.commands import status
from zktui.cli.main import main
from zktui.util.concurrency import spawn_task
from zktui.util.crash_report import CrashReporter, report_crash


@pytest.fixture
def state_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path / "zktui"


def patch_status_to_raise(monkeypatch: pytest.MonkeyPatch, error: BaseException) -> None:
    def run(*_: object, **__: object) -> int:
        raise error

    monkeypatch.setattr(status, "run", run)


def list_crash_reports(state_dir: Path) -> list[Path]:
    return list(state_dir.glob("fault-*.txt"))


def get_only_crash_report(state_dir: Path) -> Path:
    (file,) = list_crash_reports(state_dir)
    return file


def test_unexpected_error_prints_one_line_and_saves_crash_report(
    state_dir: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    patch_status_to_raise(monkeypatch, ZeroDivisionError("from\x1b[2J outside"))
    assert main(["status"]) == 1
    file = get_only_crash_report(state_dir)
    captured = capsys.readouterr()
    assert captured.out == ""
    (line,) = captured.err.splitlines()
    assert "ZeroDivisionError: from␛[2J outside" in line and line.endswith(f" {file}")
    details = file.read_text()
    assert "Traceback" in details
    assert "raise error\nZeroDivisionError: from\x1b[2J outside" in details
    assert file.stat().st_mode & 0o777 == 0o600


def test_crash_is_reported_even_if_report_cannot_be_saved(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "file").write_text("")
    report_crash(ValueError("x" * 500), tmp_path / "file" / "zktui")
    err = capsys.readouterr().err
    assert f"ValueError: {'x' * 188}…" in err and str(tmp_path / "file" / "zktui") in err
    assert err.endswith(": Not a directory.\n")


def test_broken_pipe_other_than_stdout_is_reported(
    state_dir: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    patch_status_to_raise(monkeypatch, BrokenPipeError(32, "Broken pipe"))
    assert main(["status"]) == 1
    assert "BrokenPipeError" in capsys.readouterr().err
    assert get_only_crash_report(state_dir)


@pytest.mark.parametrize("size", [10, 1_000_000])
def test_closed_stdout_exits_silently(state_dir: Path, size: int) -> None:
    program = (
        "import sys; from zktui.cli import main as cli; from zktui.cli.commands import status\n"
        "from zktui.cli.handlers.output import echo\n"
        f"status.run = lambda *_: echo('x' * {size})\n"
        "sys.exit(cli.main(['status']))"
    )
    read_fd, write_fd = os.pipe()
    os.close(read_fd)
    try:
        result = subprocess.run([sys.executable, "-c", program], stdout=write_fd, stderr=subprocess.PIPE, check=False)
    finally:
        os.close(write_fd)
    assert (result.returncode, result.stderr) == (1, b"")
    assert not state_dir.exists()


async def test_unawaited_task_failure_is_reported_while_still_referenced(tmp_path: Path) -> None:
    async def fail() -> None:
        raise LookupError("gone")

    reporter, crashed = CrashReporter(tmp_path), asyncio.Event()
    reporter.install_hooks(crashed.set)
    task = spawn_task(fail(), "a stream")
    async with asyncio.timeout(DEADLINE):
        await crashed.wait()
    assert task.done()
    assert reporter.has_crashes


async def test_cancelled_or_finished_task_is_not_a_crash(tmp_path: Path) -> None:
    reporter = CrashReporter(tmp_path)
    reporter.install_hooks()
    done, cancelled = spawn_task(asyncio.sleep(0), "done"), spawn_task(asyncio.sleep(60), "cancelled")
    await done
    cancelled.cancel()
    await asyncio.gather(cancelled, return_exceptions=True)
    await asyncio.sleep(0)
    assert not reporter.has_crashes


async def test_each_crash_is_printed_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    reporter = CrashReporter(tmp_path)
    reporter.install_hooks()
    asyncio.get_running_loop().call_soon(lambda: 1 // 0)
    await asyncio.sleep(0)
    reporter.add(KeyError("second"))
    reporter.print_pending()
    reporter.print_pending()
    first, second = capsys.readouterr().err.splitlines()
    assert "ZeroDivisionError" in first
    assert "KeyError: 'second'" in second
    assert len(list_crash_reports(tmp_path)) == 2


async def test_asyncio_transport_error_is_not_a_crash(tmp_path: Path) -> None:
    reporter = CrashReporter(tmp_path)
    reporter.install_hooks()
    loop = asyncio.get_running_loop()
    loop.call_exception_handler({"message": "peer", "exception": ConnectionResetError(), "transport": object()})
    assert not reporter.has_crashes
