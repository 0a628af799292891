"""Tests of containers in Linux namespaces, with real processes but no Java, and of the fallback without namespaces."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, cast

import pytest

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import find_stub_distribution
from tests.waiting import wait_until
from zktui.demo.cluster import DemoCluster, IsolationError
from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.process import ChildProcess, ProcessSupervisor, list_child_pids
from zktui.demo.kubelet.runtime import ExecStartError
from zktui.demo.kubelet.sandbox import CONTAINER_ENV, NamespaceSandbox, detect_sandbox

SIGTERM_HANDLER_SCRIPT = """
import signal, sys, time
def on_sigterm(*_):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    time.sleep(1)  # let the sender exit first, because all processes die with PID 1
    sys.exit(143)
signal.signal(signal.SIGTERM, on_sigterm)
print("ready", flush=True)
time.sleep(600)
"""


@pytest.fixture
async def supervisor() -> AsyncIterator[ProcessSupervisor]:
    supervisor = ProcessSupervisor()
    yield supervisor
    await supervisor.close()


@pytest.fixture
async def sandbox(supervisor: ProcessSupervisor, tmp_path: Path) -> NamespaceSandbox:
    result = await detect_sandbox(supervisor, tmp_path, [Path(sys.executable)])
    if isinstance(result, str):
        pytest.skip(f"no namespaces here: {result}")
    return result


async def spawn_container(supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, *command: str) -> ChildProcess:
    return await supervisor.spawn(sandbox.wrap_command(command, 1000, 1000), sandboxed=True)


async def exec_in_container(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, child: ChildProcess, *command: str
) -> tuple[str, int]:
    assert child.init_pid is not None
    process = await supervisor.spawn(sandbox.wrap_exec(child.init_pid, command), env=CONTAINER_ENV)
    out = b"\n".join([line async for line in process.iter_lines()]).decode()
    return out, await process.wait()


def read_process_state(pid: int) -> str:
    """Return the process's state letter, or "" if the process has exited or is a zombie."""
    try:
        match = re.search(r"^State:\s+(\S)", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
    except OSError:
        return ""
    return "" if match is None or match[1] in "ZX" else match[1]


async def wait_for_exit(*pids: int) -> None:
    await wait_until(lambda: not any(map(read_process_state, pids)))


async def test_ps_shows_only_container_processes_with_user_name(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox
):
    child = await spawn_container(supervisor, sandbox, "sh", "-c", "echo ready; sleep 600 & wait")
    assert await anext(child.iter_lines()) == b"ready"
    out, code = "", 0
    deadline = time.monotonic() + DEADLINE
    while " sleep 600\n" not in out:  # the shell prints "ready" before its child calls exec
        assert time.monotonic() < deadline, out
        out, code = await exec_in_container(supervisor, sandbox, child, "ps", "-ef")
    rows = [line.split(maxsplit=7) for line in out.splitlines()[1:]]
    assert code == 0
    assert [(row[0], row[1], row[2]) for row in rows[:2]] == [("zookeep+", "1", "0"), ("zookeep+", "2", "1")]
    assert [row[7] for row in rows] == ["sh -c echo ready; sleep 600 & wait", "sleep 600", "ps -ef"]


async def test_signals_reach_only_own_container(supervisor: ProcessSupervisor, sandbox: NamespaceSandbox):
    host_process = await supervisor.spawn(["sleep", "600"])
    children = [
        await spawn_container(supervisor, sandbox, "sh", "-c", "echo ready; sleep 600; sleep 1; exit 7")
        for _ in range(2)
    ]
    for child in children:
        assert await anext(child.iter_lines()) == b"ready"
    _, code = await exec_in_container(supervisor, sandbox, children[0], "kill", str(host_process.pid))
    assert code == 1, "a host process must be invisible in the container"
    assert (await exec_in_container(supervisor, sandbox, children[0], "pkill", "sleep"))[1] == 0
    assert await children[0].wait() == 7
    assert children[1].is_running and host_process.is_running


async def test_pid_1_receives_only_signals_it_handles(supervisor: ProcessSupervisor, sandbox: NamespaceSandbox):
    without_handler = await spawn_container(supervisor, sandbox, "sleep", "600")
    assert await without_handler.stop(0.6) == 137
    with_handler = await spawn_container(supervisor, sandbox, sys.executable, "-c", SIGTERM_HANDLER_SCRIPT)
    assert await anext(with_handler.iter_lines()) == b"ready"
    assert (await exec_in_container(supervisor, sandbox, with_handler, "kill", "-9", "1"))[1] == 0
    assert with_handler.is_running, "the kernel ignores a SIGKILL sent to PID 1 from its own namespace"
    assert (await exec_in_container(supervisor, sandbox, with_handler, "kill", "1"))[1] == 0
    assert await with_handler.wait() == 143


async def test_stop_delivers_sigterm_once_handler_is_installed(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox
):
    child = await spawn_container(supervisor, sandbox, sys.executable, "-c", SIGTERM_HANDLER_SCRIPT)
    assert await child.stop(DEADLINE) == 143


@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGKILL])
async def test_pid_1_exiting_while_being_signaled_is_not_an_error(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, monkeypatch: pytest.MonkeyPatch, signum: signal.Signals
):
    """PID 1 exists at the first lookup and has exited by the second."""
    child = await spawn_container(supervisor, sandbox, "sh", "-c", "echo ready; sleep 600")
    assert await anext(child.iter_lines()) == b"ready"
    init_pids = iter([child.init_pid])
    monkeypatch.setattr(ChildProcess, "init_pid", property(lambda _: next(init_pids, None)))
    if signum is signal.SIGTERM:
        child.terminate()
    else:
        child.send_signal(signum)
    monkeypatch.undo()
    assert await child.stop(1.0) == 137


async def test_exit_code_propagates_and_background_processes_die_with_container(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox
):
    child = await spawn_container(
        supervisor, sandbox, "sh", "-c", "setsid sleep 600 & sleep 0.2; echo ready; wait; exit 3"
    )
    assert await anext(child.iter_lines()) == b"ready"
    init_pid = cast("int", child.init_pid)
    child_pids = list_child_pids(init_pid)
    assert child_pids
    child.send_signal(signal.SIGKILL)
    assert await child.wait() == 137
    await wait_for_exit(init_pid, *child_pids)
    assert await (await spawn_container(supervisor, sandbox, "sh", "-c", "exit 3")).wait() == 3


async def test_exec_in_stopped_container_does_not_run_on_host(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, tmp_path: Path
):
    child = await spawn_container(supervisor, sandbox, "sh", "-c", "exit 3")
    assert await child.wait() == 3
    unused: Any = None
    stopped = RunningContainer(
        pod=unused,
        spec=unused,
        files=unused,
        ip="",
        hosts_file=tmp_path,
        server=None,
        main_process=child,
        started_at=0.0,
        distribution=unused,
        supervisor=supervisor,
        sandbox=sandbox,
    )
    with pytest.raises(ExecStartError, match="cannot exec in a stopped container"):
        await stopped.spawn(["touch", str(tmp_path / "outside")])
    assert not (tmp_path / "outside").exists()


async def test_container_can_be_frozen_and_resumed(supervisor: ProcessSupervisor, sandbox: NamespaceSandbox):
    child = await spawn_container(supervisor, sandbox, "sh", "-c", "echo ready; sleep 600; exit 7")
    assert await anext(child.iter_lines()) == b"ready"
    await wait_until(lambda: Path(f"/proc/{child.pid}/comm").read_text() == "sleep\n")
    pid = child.pid
    child.send_signal(signal.SIGSTOP)
    await wait_until(lambda: read_process_state(pid) == "T")
    child.send_signal(signal.SIGCONT)
    await wait_until(lambda: read_process_state(pid) == "S")


async def test_ps_shows_server_command_line_of_image(
    supervisor: ProcessSupervisor, sandbox: NamespaceSandbox, tmp_path: Path
):
    java = tmp_path / "java"
    java.write_text('#!/bin/sh\ncat "${1#@}"; sleep 600; exit 143\n')
    java.chmod(0o755)
    title, shell = "java -Xmx512m QuorumPeerMain /conf/zoo.cfg", ["sh", "-c", "start-zookeeper --servers=3"]
    command = [str(java), '-Dword=a "quoted\\one"', "zoo.cfg"]
    argv = sandbox.wrap_server(command, title, shell, tmp_path, 1000, 1000)
    child = await supervisor.spawn(argv, sandboxed=True)
    lines = child.iter_lines()
    assert [await anext(lines), await anext(lines)] == [b'"-Dword=a \\"quoted\\\\one\\""', b'"zoo.cfg"']
    out, _ = await exec_in_container(supervisor, sandbox, child, "ps", "-efww")
    init_command, server_command, *_ = [line.split(maxsplit=7)[7] for line in out.splitlines()[1:]]
    assert init_command == f"sh -c start-zookeeper --servers=3 {tmp_path}/command.sh"
    # The kernel chooses the name of a script's process. A real JVM would show the title.
    assert server_command.endswith(f"{java} @{tmp_path}/java.args")
    await exec_in_container(supervisor, sandbox, child, "pkill", "sleep")
    assert await child.wait() == 143, "the shell must exit with the server's exit code"


PARENT_SCRIPT = """
import asyncio, sys
from pathlib import Path
from zktui.demo.kubelet.sandbox import NamespaceSandbox
from zktui.demo.kubelet.process import ProcessSupervisor
async def main():
    sandbox, supervisor = NamespaceSandbox(sys.argv[1], sys.argv[2], Path(sys.argv[3])), ProcessSupervisor()
    command = sandbox.wrap_command(["sh", "-c", "echo; sleep 600 & wait"], 1000, 1000)
    child = await supervisor.spawn(command, sandboxed=True)
    await anext(child.iter_lines())
    sibling = await supervisor.spawn(sandbox.wrap_exec(child.init_pid, ["sleep", "600"]))
    while child.pid == child.init_pid or not sibling.is_running:
        await asyncio.sleep(0.01)
    print(child.session_id, child.init_pid, child.pid, sibling.pid, flush=True)
    await asyncio.Event().wait()
asyncio.run(main())
"""


async def test_containers_die_when_parent_is_killed(sandbox: NamespaceSandbox):
    command = [sys.executable, "-c", PARENT_SCRIPT, sandbox.unshare, sandbox.nsenter, str(sandbox.passwd)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as parent:  # noqa: ASYNC220 - blocking is fine
        assert parent.stdout is not None
        pids = [int(word) for word in parent.stdout.readline().split()]
        assert len(pids) == 4 and all(map(read_process_state, pids))
        parent.kill()
        parent.wait(DEADLINE)
    await wait_for_exit(*pids)


# -- without permission to create namespaces --


@pytest.fixture
def forbidden_unshare(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Install an `unshare` that fails as it does in an unprivileged container."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "unshare").write_text("#!/bin/sh\necho 'unshare: unshare failed: Operation not permitted' >&2\nexit 1\n")
    (tools / "unshare").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:{os.environ['PATH']}")

    monkeypatch.setattr(zk_distribution, "find_distribution", find_stub_distribution)


@pytest.mark.usefixtures("forbidden_unshare")
async def test_detect_sandbox_returns_unshare_error(supervisor: ProcessSupervisor, tmp_path: Path):
    reason = await detect_sandbox(supervisor, tmp_path, [])
    assert reason == "unshare: unshare failed: Operation not permitted"


@pytest.mark.usefixtures("forbidden_unshare")
async def test_cluster_falls_back_to_emulation_unless_namespaces_are_required():
    messages: list[str] = []
    async with DemoCluster(nodes=1, members=0, on_progress=messages.append):
        reason = "unshare: unshare failed: Operation not permitted"
        assert any("emulated" in message and reason in message for message in messages)
    with pytest.raises(IsolationError, match="Operation not permitted"):
        async with DemoCluster(nodes=1, members=0, isolation="namespaces"):
            pass


@pytest.mark.usefixtures("sandbox")
async def test_detect_sandbox_reports_unreadable_programs(supervisor: ProcessSupervisor, tmp_path: Path):
    missing = tmp_path / "missing.jar"
    assert (await detect_sandbox(supervisor, tmp_path, [missing])).endswith(f"read {missing}")
