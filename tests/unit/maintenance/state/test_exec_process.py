"""The --exec command as a real process: what it gets, how it is stopped, and how a later zktui finds it."""

import asyncio
import os
import shlex
import signal
import stat
import subprocess
import sys
from collections.abc import Callable, Generator
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.gated_command import GatedCommand, is_group_alive
from tests.scenarios.cluster import run_in_pty
from tests.unit.clocks import FakeClock
from tests.waiting import wait_until
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import Node
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.state.exec_files import get_output_path
from zktui.maintenance.state.exec_process import LOST, NOT_FOUND, STOPPED, ExecProcess, ShellLauncher

RUN = "20260101-000000-abcd"
NODE = Node("node-1", "uid-1", address="10.0.0.1", provider_id="aws:///eu-west-1a/i-1")
CONTEXT = ClusterContext("prod", "prod", "https://prod", "ann", "default", "/kube/a:/kube/b")
SUCCEEDED = NodeCommandResult(ExecStatus.SUCCEEDED, 0)
EARLIER_ZKTUI = f"""
import os, pathlib, sys
from zktui.core.interfaces import ClusterContext
from zktui.util.system_clock import SystemClock
from zktui.core.kube.objects import Node
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.state.exec_process import ShellLauncher
launcher = ShellLauncher(pathlib.Path(sys.argv[1]), {CONTEXT!r}, SystemClock())
process = launcher.start(ExecCommand(sys.argv[2]), "{RUN}", Node("{NODE.name}", "uid"), 1)
os._exit(0)
"""
"""Starts a command and exits without any cleanup."""


class SleepCountingClock(FakeClock):
    """A clock that only the test advances. Its sleeps are short and real."""

    sleep_count = 0

    async def sleep(self, seconds: float) -> None:
        self.sleep_count += 1
        await asyncio.sleep(min(seconds, 0.01))


class Shell:
    """A launcher with its own state folder, which collects the output that it is shown."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.clock = SleepCountingClock(0.0)
        self.launcher = ShellLauncher(folder, CONTEXT, self.clock)
        self.lines: list[str] = []
        self.output_path = get_output_path(folder, RUN, NODE.name, 1)

    def start(self, command: str, node: Node = NODE) -> ExecProcess:
        return self.launcher.start(ExecCommand(command), RUN, node, 1)

    def start_and_exit(self, command: str) -> ExecProcess:
        """Start the command from another process that exits at once, and attach to it."""
        subprocess.run([sys.executable, "-c", EARLIER_ZKTUI, self.folder, command], check=True, timeout=DEADLINE)
        return self.attach()

    def attach(self) -> ExecProcess:
        return self.launcher.attach(RUN, NODE.name, 1)

    def follow(self, process: ExecProcess) -> asyncio.Task[NodeCommandResult]:
        return asyncio.create_task(process.wait(self.lines.extend))

    async def run(self, command: str, node: Node = NODE) -> NodeCommandResult:
        return await self.follow(self.start(command, node))

    async def assert_still_waiting(self, task: asyncio.Task[NodeCommandResult]) -> None:
        target = self.clock.sleep_count + 3
        await wait_until(lambda: task.done() or self.clock.sleep_count >= target)
        assert not task.done()


@pytest.fixture
def shell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shell:
    monkeypatch.chdir(tmp_path)
    return Shell(tmp_path / "state")


@pytest.fixture
def gated(tmp_path: Path) -> Generator[GatedCommand]:
    command = GatedCommand(tmp_path)
    yield command
    command.release()


@pytest.mark.parametrize("name", ["node-1", "a" * 253, "a b; touch x", "$(touch x)`touch x`", "it's", r"\1{node}", "*"])
async def test_node_name_is_one_literal_word(shell: Shell, name: str) -> None:
    assert await shell.run("printf '%s\\n' {node} pre-{node}", Node(name, "uid")) == SUCCEEDED
    assert shell.lines == [name, f"pre-{name}"]
    assert not (shell.folder.parent / "x").exists()


async def test_other_braces_are_left_alone(shell: Shell) -> None:
    await shell.run("node=own; echo '{} {0} {nodes} {NODE} { node } {{node}}' ${node} | awk '{print $0}'")
    assert shell.lines == ["{} {0} {nodes} {NODE} { node } {node-1} own"]


async def test_environment_describes_the_node(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSH_ASKPASS_REQUIRE", "force")
    monkeypatch.setenv("INHERITED", "kept")
    names = "ZKTUI_NODE ZKTUI_NODE_IP ZKTUI_PROVIDER_ID ZKTUI_CONTEXT ZKTUI_RUN SSH_ASKPASS_REQUIRE INHERITED"
    await shell.run(f"for name in ZKTUI_KUBECONFIG {names}; do printenv $name; done")
    assert shell.lines == [
        "/kube/a:/kube/b",
        "node-1",
        "10.0.0.1",
        "aws:///eu-west-1a/i-1",
        "prod",
        RUN,
        "never",
        "kept",
    ]


async def test_command_has_a_new_session_no_input_and_a_file_for_output(shell: Shell) -> None:
    code = "import os, sys; print(os.getsid(0), os.fstat(1).st_ino, os.fstat(2).st_ino, len(sys.stdin.read()))"
    assert await shell.run(shlex.join([sys.executable, "-c", code])) == SUCCEEDED
    session, stdout, stderr, input_size = map(int, shell.lines[0].split())
    assert session != os.getsid(0)
    assert (stdout, stderr, input_size) == (shell.output_path.stat().st_ino, stdout, 0)


async def test_password_prompt_fails_although_zktui_has_a_terminal(shell: Shell) -> None:
    take_terminal = "import os; os.login_tty(os.dup(0)); open('/dev/tty').close()"
    starter = [sys.executable, "-c", take_terminal + EARLIER_ZKTUI, str(shell.folder), "read password </dev/tty"]
    assert run_in_pty(starter, os.environ).code == 0
    assert (await shell.follow(shell.attach())).status is ExecStatus.FAILED
    assert "/dev/tty" in shell.lines[0]


@pytest.mark.parametrize(
    ("command", "code"), [("exit 7", 7), ("exit 255", 255), ("no-such-program", 127), ("if", 2), ("kill -9 $$", 137)]
)
async def test_failure_has_the_exit_code(shell: Shell, command: str, code: int) -> None:
    assert await shell.run(command) == NodeCommandResult(ExecStatus.FAILED, code)


async def test_output_is_shown_while_the_command_runs(shell: Shell, gated: GatedCommand) -> None:
    task = shell.follow(shell.start(f"echo out; echo err >&2; {gated.build('printf last')}"))
    await wait_until(lambda: shell.lines == ["out", "err"])
    gated.release()
    assert (await task, shell.lines) == (SUCCEEDED, ["out", "err", "last"])


async def test_output_file_is_private_names_the_command_and_is_trimmed(shell: Shell, gated: GatedCommand) -> None:
    def list_modes() -> set[int]:
        return {stat.S_IMODE(path.stat().st_mode) for path in shell.output_path.parent.iterdir()}

    command = gated.build("seq 1000")
    task = shell.follow(shell.start(command))
    assert list_modes() == {0o600}
    gated.release()
    await task
    assert list_modes() == {0o600}
    assert shell.lines == [str(number) for number in range(1, 1001)]
    assert shell.output_path.read_text().splitlines() == [
        f"$ {ExecCommand(command).render('node-1')}",
        *shell.lines[800:],
    ]


@pytest.mark.parametrize("start", [Shell.start, Shell.start_and_exit])
async def test_redirection_to_dev_stderr_loses_neither_its_line_nor_the_header(
    shell: Shell, start: Callable[[Shell, str], ExecProcess]
) -> None:
    await shell.follow(start(shell, "echo failed >/dev/stderr; echo more"))
    assert shell.lines == ["failed", "more"]
    assert shell.output_path.read_text() == "$ echo failed >/dev/stderr; echo more\nfailed\nmore\n"


async def test_flood_is_neither_shown_in_full_nor_kept(shell: Shell) -> None:
    assert await shell.run("yes | head -c 20000000; echo end") == SUCCEEDED
    assert shell.lines[-1] == "end" and "[output skipped]" in shell.lines
    assert shell.output_path.read_text().splitlines()[1:] == [*["y"] * 199, "end"]


@pytest.mark.parametrize("start", [Shell.start, Shell.start_and_exit])
async def test_stop_sends_sigterm_to_the_whole_group(
    shell: Shell, gated: GatedCommand, start: Callable[[Shell, str], ExecProcess]
) -> None:
    process = start(shell, f"(trap 'echo cleaned up; exit' TERM; {gated.build()}) & wait")
    await wait_until(lambda: gated.started)
    group = gated.get_group()
    process.stop()
    await wait_until(lambda: not is_group_alive(group))
    shell.clock.time = 10.0  # Orphans remain in the group as zombies for as long as init takes to reap them.
    assert await shell.follow(process) == STOPPED
    assert "cleaned up" in shell.lines
    assert await shell.follow(shell.attach()) == STOPPED, "a later resume must not take it for a failure"


@pytest.mark.parametrize("template", ["trap '' TERM; {}", "(trap '' TERM; {}) & wait"], ids=["command", "child"])
async def test_sigkill_follows_after_ten_seconds(shell: Shell, gated: GatedCommand, template: str) -> None:
    process = shell.start(template.format(gated.build()))
    task = shell.follow(process)
    await wait_until(lambda: gated.started)
    group = gated.get_group()
    process.stop()
    shell.clock.time = 9.9
    process.stop()  # does not extend the delay
    await shell.assert_still_waiting(task)
    assert is_group_alive(group)
    shell.clock.time = 10.0
    assert await task == STOPPED
    await wait_until(lambda: not is_group_alive(group))


async def test_stop_right_after_the_start_ends_the_command(shell: Shell, gated: GatedCommand) -> None:
    process = shell.start(gated.build())
    process.stop()
    shell.clock.time = 10.0
    assert (await shell.follow(process), gated.passed) == (STOPPED, [])


async def test_cancellation_leaves_the_command_running_unless_it_is_being_stopped(
    shell: Shell, gated: GatedCommand
) -> None:
    async def follow_and_cancel() -> None:
        task = shell.follow(process)
        await shell.assert_still_waiting(task)
        task.cancel()
        await asyncio.wait({task})

    process = shell.start_and_exit(f"trap '' TERM; {gated.build()}")
    await wait_until(lambda: gated.started)
    group = gated.get_group()
    await follow_and_cancel()
    process.stop()
    await follow_and_cancel()
    await wait_until(lambda: not is_group_alive(group))


async def test_background_child_is_neither_awaited_nor_ended(shell: Shell, gated: GatedCommand) -> None:
    assert await shell.run(f"({gated.build()}) &") == SUCCEEDED
    assert await shell.follow(shell.attach()) == SUCCEEDED
    gated.release()
    await wait_until(lambda: gated.passed)


async def test_later_zktui_waits_for_the_command_and_gets_its_result(shell: Shell, gated: GatedCommand) -> None:
    task = shell.follow(shell.start_and_exit(f"echo before; {gated.build('echo after; exit 7')}"))
    await wait_until(lambda: gated.started)
    await shell.assert_still_waiting(task)
    gated.release()
    assert (await task, shell.lines) == (NodeCommandResult(ExecStatus.FAILED, 7), ["before", "after"])

    ended = shell.attach()
    ended.stop()  # too late to have any effect
    assert await shell.follow(ended) == NodeCommandResult(ExecStatus.FAILED, 7)
    assert gated.started == ["node-1"]


@pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGKILL])
async def test_outcome_is_unknown_if_someone_else_ends_the_group(
    shell: Shell, gated: GatedCommand, signum: signal.Signals
) -> None:
    """A shutdown of the operator's machine does this. A resume repeats a failed command, but must not repeat this."""
    process = shell.start(gated.build())
    await wait_until(lambda: gated.started)
    os.killpg(gated.get_group(), signum)
    assert (await shell.follow(process), await shell.follow(shell.attach())) == (LOST, LOST)


async def test_outcome_is_unknown_if_only_the_supervisor_is_killed(shell: Shell, gated: GatedCommand) -> None:
    process = shell.start(gated.build())
    await wait_until(lambda: gated.started)
    os.kill(gated.get_group(), signal.SIGKILL)
    assert await shell.follow(process) == LOST
    assert "may still be running" in LOST.reason and is_group_alive(gated.get_group())


async def test_attempt_without_files_is_unknown(shell: Shell) -> None:
    assert await shell.follow(shell.attach()) == NOT_FOUND
    assert not shell.folder.exists()


async def test_command_is_not_run_without_its_output_file(shell: Shell) -> None:
    shell.folder.touch()  # unlike a mode, this also stops root
    assert await shell.run("touch x") == NodeCommandResult(
        ExecStatus.FAILED, reason="it could not be started: Not a directory"
    )
    assert not (shell.folder.parent / "x").exists()


async def test_null_byte_from_the_cluster_is_a_failure(shell: Shell) -> None:
    result = await shell.run("touch x", Node("node-1", "uid", provider_id="a\0b"))
    assert result.status is ExecStatus.FAILED and "invalid character" in result.reason
    assert not (shell.folder.parent / "x").exists()
