"""Containers in Linux namespaces, with real processes that are not Java; and what is done where there are none."""

from __future__ import annotations

import asyncio
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any, cast

import pytest

from tests.deadline import DEADLINE
from zktui.demo.cluster import DemoCluster, IsolationError
from zktui.demo.kubelet import namespaces, zk_distribution
from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.namespaces import NamespaceSandbox
from zktui.demo.kubelet.process import ChildProcess, ProcessSupervisor, list_child_pids
from zktui.demo.kubelet.runtime import ExecStartError
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution

HEARS = """
import signal, sys, time
def end(*_):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    time.sleep(1)  # whoever sent this ends before us: with process 1 all go
    sys.exit(143)
signal.signal(signal.SIGTERM, end)
print("ready", flush=True)
time.sleep(600)
"""


@pytest.fixture
async def guard() -> AsyncIterator[ProcessSupervisor]:
    made = ProcessSupervisor()
    yield made
    await made.close()


@pytest.fixture
async def spaces(guard: ProcessSupervisor, tmp_path: Path) -> NamespaceSandbox:
    found = await namespaces.detect_sandbox(guard, tmp_path, [Path(sys.executable)])
    if isinstance(found, str):
        pytest.skip(f"no namespaces here: {found}")
    return found


async def contained(guard: ProcessSupervisor, spaces: NamespaceSandbox, *command: str) -> ChildProcess:
    return await guard.spawn(spaces.wrap_command(command, 1000, 1000), sandboxed=True)


async def inside(
    guard: ProcessSupervisor, spaces: NamespaceSandbox, child: ChildProcess, *command: str
) -> tuple[str, int]:
    assert child.init_pid is not None
    ran = await guard.spawn(spaces.wrap_exec(child.init_pid, command), env=namespaces.CONTAINER_ENV)
    out = b"\n".join([line async for line in ran.iter_lines()]).decode()
    return out, await ran.wait()


def state(pid: int) -> str:
    """The process's state letter; empty when it is gone or only waits to be reaped."""
    try:
        found = re.search(r"^State:\s+(\S)", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
    except OSError:
        return ""
    return "" if found is None or found[1] in "ZX" else found[1]


async def until(met: Callable[[], bool]) -> None:
    async with asyncio.timeout(DEADLINE):
        while not met():  # noqa: ASYNC110 - processes of the system tell nobody
            await asyncio.sleep(0.02)


async def until_gone(*pids: int) -> None:
    await until(lambda: not any(map(state, pids)))


async def test_a_container_shows_its_own_processes_under_their_users_name(
    guard: ProcessSupervisor, spaces: NamespaceSandbox
):
    child = await contained(guard, spaces, "sh", "-c", "echo ready; sleep 600 & wait")
    assert await anext(child.iter_lines()) == b"ready"
    out, code = "", 0
    deadline = time.monotonic() + DEADLINE
    while " sleep 600\n" not in out:  # the shell says so before its child has become another program
        assert time.monotonic() < deadline, out
        out, code = await inside(guard, spaces, child, "ps", "-ef")
    rows = [line.split(maxsplit=7) for line in out.splitlines()[1:]]
    assert code == 0
    assert [(row[0], row[1], row[2]) for row in rows[:2]] == [("zookeep+", "1", "0"), ("zookeep+", "2", "1")]
    assert [row[7] for row in rows] == ["sh -c echo ready; sleep 600 & wait", "sleep 600", "ps -ef"]


async def test_signals_reach_the_container_and_nothing_else(guard: ProcessSupervisor, spaces: NamespaceSandbox):
    beside = await guard.spawn(["sleep", "600"])
    children = [await contained(guard, spaces, "sh", "-c", "echo ready; sleep 600; sleep 1; exit 7") for _ in range(2)]
    for child in children:
        assert await anext(child.iter_lines()) == b"ready"
    assert (await inside(guard, spaces, children[0], "kill", str(beside.pid)))[1] == 1, "it is not to be seen there"
    assert (await inside(guard, spaces, children[0], "pkill", "sleep"))[1] == 0
    assert await children[0].wait() == 7
    assert children[1].is_running and beside.is_running


async def test_process_1_hears_only_what_it_listens_to(guard: ProcessSupervisor, spaces: NamespaceSandbox):
    deaf = await contained(guard, spaces, "sleep", "600")
    assert await deaf.stop(0.6) == 137
    hears = await contained(guard, spaces, sys.executable, "-c", HEARS)
    assert await anext(hears.iter_lines()) == b"ready"
    assert (await inside(guard, spaces, hears, "kill", "-9", "1"))[1] == 0
    assert hears.is_running, "the kernel keeps a process 1 from its own SIGKILL"
    assert (await inside(guard, spaces, hears, "kill", "1"))[1] == 0
    assert await hears.wait() == 143


async def test_asked_to_end_before_it_listens_it_ends_when_it_does(guard: ProcessSupervisor, spaces: NamespaceSandbox):
    child = await contained(guard, spaces, sys.executable, "-c", HEARS)
    assert await child.stop(DEADLINE) == 143


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
async def test_a_process_1_that_ends_while_it_is_signalled_is_no_fault(
    guard: ProcessSupervisor, spaces: NamespaceSandbox, monkeypatch: pytest.MonkeyPatch, number: signal.Signals
):
    """It was there when it was looked at, and is gone at the next look."""
    child = await contained(guard, spaces, "sh", "-c", "echo ready; sleep 600")
    assert await anext(child.iter_lines()) == b"ready"
    looks = iter([child.init_pid])
    monkeypatch.setattr(ChildProcess, "init_pid", property(lambda _: next(looks, None)))
    if number is signal.SIGTERM:
        child.terminate()
    else:
        child.send_signal(number)
    monkeypatch.undo()
    assert await child.stop(1.0) == 137


async def test_exit_codes_pass_and_what_a_container_left_running_ends_with_it(
    guard: ProcessSupervisor, spaces: NamespaceSandbox
):
    child = await contained(guard, spaces, "sh", "-c", "setsid sleep 600 & sleep 0.2; echo ready; wait; exit 3")
    assert await anext(child.iter_lines()) == b"ready"
    first = cast("int", child.init_pid)
    sleeping = list_child_pids(first)
    assert sleeping
    child.send_signal(signal.SIGKILL)
    assert await child.wait() == 137
    await until_gone(first, *sleeping)
    assert await (await contained(guard, spaces, "sh", "-c", "exit 3")).wait() == 3


async def test_nothing_is_run_on_the_machine_in_place_of_a_container_that_has_ended(
    guard: ProcessSupervisor, spaces: NamespaceSandbox, tmp_path: Path
):
    child = await contained(guard, spaces, "sh", "-c", "exit 3")
    assert await child.wait() == 3
    nothing: Any = None
    ended = RunningContainer(
        pod=nothing,
        spec=nothing,
        files=nothing,
        ip="",
        hosts_file=tmp_path,
        server=None,
        main_process=child,
        started_at=0.0,
        distribution=nothing,
        supervisor=guard,
        sandbox=spaces,
    )
    with pytest.raises(ExecStartError, match="cannot exec in a stopped container"):
        await ended.spawn(["touch", str(tmp_path / "outside")])
    assert not (tmp_path / "outside").exists()


async def test_a_container_is_frozen_and_goes_on(guard: ProcessSupervisor, spaces: NamespaceSandbox):
    child = await contained(guard, spaces, "sh", "-c", "echo ready; sleep 600; exit 7")
    assert await anext(child.iter_lines()) == b"ready"
    await until(lambda: Path(f"/proc/{child.pid}/comm").read_text() == "sleep\n")
    pid = child.pid
    child.send_signal(signal.SIGSTOP)
    await until(lambda: state(pid) == "T")
    child.send_signal(signal.SIGCONT)
    await until(lambda: state(pid) == "S")


async def test_a_server_shows_the_command_line_of_its_image(
    guard: ProcessSupervisor, spaces: NamespaceSandbox, tmp_path: Path
):
    java = tmp_path / "java"
    java.write_text('#!/bin/sh\ncat "${1#@}"; sleep 600; exit 143\n')
    java.chmod(0o755)
    title, shell = "java -Xmx512m QuorumPeerMain /conf/zoo.cfg", ["sh", "-c", "start-zookeeper --servers=3"]
    command = [str(java), '-Dword=a "quoted\\one"', "zoo.cfg"]
    made = spaces.wrap_server(command, title, shell, tmp_path, 1000, 1000)
    child = await guard.spawn(made, sandboxed=True)
    lines = child.iter_lines()
    assert [await anext(lines), await anext(lines)] == [b'"-Dword=a \\"quoted\\\\one\\""', b'"zoo.cfg"']
    out, _ = await inside(guard, spaces, child, "ps", "-efww")
    first, server, *_ = [line.split(maxsplit=7)[7] for line in out.splitlines()[1:]]
    assert first == f"sh -c start-zookeeper --servers=3 {tmp_path}/command.sh"
    # A script's own name is the kernel's affair; a JVM's is the title.
    assert server.endswith(f"{java} @{tmp_path}/java.args")
    await inside(guard, spaces, child, "pkill", "sleep")
    assert await child.wait() == 143, "the shell ends as its server did"


PARENT = """
import asyncio, sys
from pathlib import Path
from zktui.demo.kubelet.container import Container
from zktui.demo.kubelet.namespaces import Namespaces
from zktui.demo.kubelet.process import ProcessGuard
async def main():
    spaces, guard = Namespaces(sys.argv[1], sys.argv[2], Path(sys.argv[3])), ProcessGuard()
    child = await guard.start(spaces.contain(["sh", "-c", "echo; sleep 600 & wait"], 1000, 1000), contained=True)
    await anext(child.lines())
    beside = await guard.start(spaces.enter(child.first, ["sleep", "600"]))
    while child.pid == child.first or not beside.running:
        await asyncio.sleep(0.01)
    print(child.session, child.first, child.pid, beside.pid, flush=True)
    await asyncio.Event().wait()
asyncio.run(main())
"""


async def test_a_killed_parent_takes_its_containers_along(spaces: NamespaceSandbox):
    command = [sys.executable, "-c", PARENT, spaces.unshare, spaces.nsenter, str(spaces.passwd)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as parent:  # noqa: ASYNC220 - nothing waits
        assert parent.stdout is not None
        pids = [int(word) for word in parent.stdout.readline().split()]
        assert len(pids) == 4 and all(map(state, pids))
        parent.kill()
        parent.wait(DEADLINE)
    await until_gone(*pids)


# -- where they are not allowed ----------------------------------------------------------------------------


@pytest.fixture
def forbidden(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An unshare as in a container without the right to it."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "unshare").write_text("#!/bin/sh\necho 'unshare: unshare failed: Operation not permitted' >&2\nexit 1\n")
    (tools / "unshare").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:{os.environ['PATH']}")

    def find(_progress: zk_distribution.ProgressCallback) -> ZooKeeperDistribution:
        return ZooKeeperDistribution(Path("/bin/false"), "", "3.9.4")

    monkeypatch.setattr(zk_distribution, "find_distribution", find)


@pytest.mark.usefixtures("forbidden")
async def test_what_is_not_allowed_is_told_in_the_systems_words(guard: ProcessSupervisor, tmp_path: Path):
    found = await namespaces.detect_sandbox(guard, tmp_path, [])
    assert found == "unshare: unshare failed: Operation not permitted"


@pytest.mark.usefixtures("forbidden")
async def test_a_cluster_without_them_emulates_and_says_so():
    told: list[str] = []
    async with DemoCluster(nodes=1, members=0, on_progress=told.append):
        words = "unshare: unshare failed: Operation not permitted"
        assert f"pods are contained by emulation of their commands ({words})" in told
    with pytest.raises(IsolationError, match="Operation not permitted"):
        async with DemoCluster(nodes=1, members=0, isolation="namespaces"):
            pass


@pytest.mark.usefixtures("spaces")
async def test_a_user_who_could_not_read_the_programs_is_noticed(guard: ProcessSupervisor, tmp_path: Path):
    missing = tmp_path / "missing.jar"
    assert await namespaces.detect_sandbox(guard, tmp_path, [missing]) == f"its user could not read {missing}"
