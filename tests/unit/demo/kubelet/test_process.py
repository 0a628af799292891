"""Tests with real processes: children that cannot outlive their parent, container logs, and the state directory."""

import asyncio
import os
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.demo.kubelet import process
from zktui.demo.kubelet.container_log import ContainerLog, format_rfc3339_nano
from zktui.demo.kubelet.process import WATCHDOG_SCRIPT, ProcessSupervisor
from zktui.demo.kubelet.runtime import PodLogOptions
from zktui.demo.state_dir import StateDir, StateDirInUseError


def is_alive(pid: int) -> bool:
    """Return whether the process is running. A zombie that awaits reaping by its new parent is not."""
    ps = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True, check=False)
    return ps.stdout.strip() not in ("",) and not ps.stdout.startswith("Z")


def wait_for_exit(pid: int) -> None:
    deadline = time.monotonic() + DEADLINE
    while is_alive(pid):
        assert time.monotonic() < deadline, f"process {pid} is still running"
        time.sleep(0.02)


PARENT_SCRIPT = """
import asyncio, sys
from zktui.demo.kubelet.process import ProcessSupervisor
async def main():
    child = await ProcessSupervisor().spawn(["sleep", "600"])
    print(child.pid, flush=True)
    await asyncio.Event().wait()
asyncio.run(main())
"""


@pytest.mark.skipif(not process.IS_LINUX, reason="only Linux has a parent-death signal")
@pytest.mark.parametrize("signum", [signal.SIGKILL, signal.SIGTERM])
def test_children_die_when_parent_is_killed(signum: signal.Signals):
    with subprocess.Popen([sys.executable, "-c", PARENT_SCRIPT], stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout is not None
        child_pid = int(parent.stdout.readline())
        assert is_alive(child_pid)
        parent.send_signal(signum)
        parent.wait(DEADLINE)
    wait_for_exit(child_pid)


def test_watchdog_kills_registered_children_when_pipe_closes():
    children = [subprocess.Popen(["sleep", "600"]) for _ in range(2)]
    watchdog = subprocess.Popen([sys.executable, "-c", WATCHDOG_SCRIPT], stdin=subprocess.PIPE, text=True)
    commands = f"+{children[0].pid}\n+{children[1].pid}\n-{children[1].pid}\n"
    watchdog.communicate(commands, timeout=DEADLINE)
    assert children[0].wait(DEADLINE) == -signal.SIGKILL
    assert children[1].poll() is None, "an unregistered child must not be killed"
    children[1].kill()
    children[1].wait()


async def test_exit_codes_match_container_runtime():
    supervisor = ProcessSupervisor()
    assert await (await supervisor.spawn(["sh", "-c", "exit 3"])).wait() == 3
    child = await supervisor.spawn(["sleep", "600"])
    assert await child.stop(DEADLINE) == 143
    script = textwrap.dedent("""
        trap '' TERM
        echo ready
        while :; do sleep 0.05; done
    """)
    stubborn = await supervisor.spawn(["sh", "-c", script])
    assert await anext(stubborn.iter_lines()) == b"ready"
    assert await stubborn.stop(0.2) == 137
    with pytest.raises(FileNotFoundError):
        await supervisor.spawn(["/no/such/program"])
    await supervisor.close()


async def test_ignores_sigterm_applies_to_stop_but_not_to_send_signal():
    supervisor = ProcessSupervisor()
    child = await supervisor.spawn(["sleep", "600"], ignores_sigterm=True)
    assert await child.stop(0.2) == 137
    child = await supervisor.spawn(["sleep", "600"], ignores_sigterm=True)
    child.send_signal(signal.SIGTERM)  # as pkill within the container sends it
    assert await child.wait() == 143


async def test_child_has_own_session_that_is_killed_as_a_whole():
    supervisor = ProcessSupervisor()
    child = await supervisor.spawn(["sh", "-c", "sleep 600 & echo $!; wait"])
    grandchild = int(await anext(child.iter_lines()))
    assert os.getsid(child.pid) == child.pid != os.getsid(0)
    await supervisor.close()
    await asyncio.to_thread(wait_for_exit, grandchild)


async def test_close_kills_all_children():
    supervisor = ProcessSupervisor()
    children = [await supervisor.spawn(["sleep", "600"]) for _ in range(3)]
    await supervisor.close()
    assert [await child.wait() for child in children] == [137, 137, 137]
    assert not any(child.is_running for child in children)


async def test_iter_lines_splits_only_at_newlines_or_length_limit():
    supervisor = ProcessSupervisor()
    script = "import sys; sys.stdout.write('a\\nb\\rc\\n' + 'x' * 3_000_000 + '\\nlast')"
    child = await supervisor.spawn([sys.executable, "-c", script])
    lines = [line async for line in child.iter_lines()]
    assert lines[:2] == [b"a", b"b\rc"]
    assert lines[-1] == b"last"
    assert sum(len(line) for line in lines[2:-1]) == 3_000_000
    await supervisor.close()


# -- logs --


async def read_log(log: ContainerLog, **options: object) -> list[bytes]:
    return [chunk async for chunk in log.read(PodLogOptions(**options))]  # type: ignore[arg-type] # the caller passes valid options


@pytest.fixture
def log(tmp_path: Path) -> Iterator[ContainerLog]:
    log = ContainerLog(tmp_path / "c" / "0.log")
    for number in range(5):
        log.append(f"line {number}".encode())
    yield log
    log.close()


async def test_log_read_honors_tail_and_limit_bytes(log: ContainerLog):
    assert await read_log(log) == [f"line {number}\n".encode() for number in range(5)]
    assert await read_log(log, tail=2) == [b"line 3\n", b"line 4\n"]
    assert await read_log(log, tail=0) == []
    assert b"".join(await read_log(log, limit_bytes=10)) == b"line 0\nlin"


async def test_log_timestamps_increase_in_nanoseconds_and_since_filters(log: ContainerLog):
    timestamps = [entry.split(b" ")[0] for entry in await read_log(log, timestamps=True)]
    assert timestamps == sorted(set(timestamps)) and len(timestamps[0]) == len(b"2026-01-01T00:00:00.000000000Z")
    assert await read_log(log, since=time.time() + 60) == []
    assert len(await read_log(log, since=time.time() - 60)) == 5
    assert format_rfc3339_nano(1_700_000_000_000_000_001) == "2023-11-14T22:13:20.000000001Z"


async def test_follow_yields_new_lines_and_ends_when_log_closes(log: ContainerLog):
    chunks: list[bytes] = []
    first_received = asyncio.Event()

    async def follow() -> None:
        async for chunk in log.read(PodLogOptions(follow=True, tail=1)):
            chunks.append(chunk)
            first_received.set()

    task = asyncio.ensure_future(follow())
    async with asyncio.timeout(DEADLINE):
        await first_received.wait()
        log.append(b"more\rof it")
        log.append(b"")
        log.close()
        await task
    assert chunks == [b"line 4\n", b"more\rof it\n", b"\n"]


def _file_sizes(directory: Path) -> list[int]:
    return [path.stat().st_size for path in directory.iterdir()]


async def test_log_size_is_bounded_and_follow_survives_rotation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("zktui.demo.kubelet.container_log.MAX_LOG_BYTES", 2000)
    log = ContainerLog(tmp_path / "0.log")
    chunks: list[bytes] = []

    async def follow() -> None:
        async for chunk in log.read(PodLogOptions(follow=True)):
            chunks.append(chunk)

    task = asyncio.ensure_future(follow())
    for number in range(400):
        log.append(f"{number:04}".encode())
        if number % 30 == 0:  # many lines at once, but less than a whole file
            await asyncio.sleep(0)
    log.close()
    async with asyncio.timeout(DEADLINE):
        await task
    assert chunks == [f"{number:04}\n".encode() for number in range(400)]
    assert sum(_file_sizes(tmp_path)) < 2 * 2000 + 200
    log.delete()
    assert _file_sizes(tmp_path) == []


# -- the state directory --


def test_persistent_state_dir_is_exclusive_and_keeps_volumes(tmp_path: Path):
    first = StateDir(tmp_path)
    (tmp_path / "volumes").mkdir()
    (tmp_path / "pods").mkdir()
    with pytest.raises(StateDirInUseError, match="--keep"):
        StateDir(tmp_path)
    first.close()
    StateDir(tmp_path).close()
    assert (tmp_path / "volumes").is_dir()
    assert not (tmp_path / "pods").exists()


def test_stale_state_dirs_are_removed_and_active_ones_kept(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    running = StateDir(None)
    stale = tmp_path / "zktui-demo-dead"
    stale.mkdir()
    (stale / "lock").touch()
    other = StateDir(None)
    assert sorted(tmp_path.iterdir()) == sorted([running.path, other.path])
    running.close()
    other.close()
    assert list(tmp_path.iterdir()) == []
