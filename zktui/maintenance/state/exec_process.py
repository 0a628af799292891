"""The process of an --exec command, which survives zktui and which a later zktui can find again.

A small supervising shell leads a new session and runs the command. It holds the lock on the status file for as long as
it lives, and writes its process group and then the command's exit code to that file. The file's first line is a copy of
the output's header.
"""

import asyncio
import contextlib
import fcntl
import os
import signal
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Protocol

from zktui.core.interfaces import Clock, ClusterContext
from zktui.core.kube.objects import Node
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.state.exec_files import create_private_file, get_output_path, get_status_path
from zktui.maintenance.state.exec_output import MAX_KEPT_BYTES, OutputReader, format_header, trim_output
from zktui.safety.journal.file import has_live_writer
from zktui.util.bounded_read import open_regular_file

KILL_DELAY = 10.0
"""Seconds between SIGTERM and SIGKILL."""
POLL_INTERVAL = 0.2
SHELL = "/bin/sh"
SUPERVISOR_SCRIPT = f'trap exit TERM; echo "group $$" >&0; {SHELL} -c "$1" </dev/null; echo "exit $?" >&0'
"""The status file is the supervisor's standard input, so neither the command nor its children inherit the lock.

After SIGTERM from anyone, the shell waits for the command and exits without a code, because the outcome is unknown.
"""
MAX_STATUS_BYTES = 4096

STOPPED = NodeCommandResult(ExecStatus.UNKNOWN, reason="it was stopped, and remote work may continue")
NOT_FOUND = NodeCommandResult(
    ExecStatus.UNKNOWN, reason="this machine has no record of it, and it may still be running"
)
LOST = NodeCommandResult(ExecStatus.UNKNOWN, reason="it left no exit code, and may still be running")


class ExecProcess(Protocol):
    """One attempt of the command."""

    async def wait(self, on_output: Callable[[list[str]], None]) -> NodeCommandResult:
        """Pass on the output until the command ends. Cancellation leaves it running, unless it is being stopped."""
        ...

    def stop(self) -> None:
        """Send SIGTERM to the command's process group. `wait` sends SIGKILL after `KILL_DELAY`."""
        ...


class ExecLauncher(Protocol):
    """Starts commands on this machine. A failure is the result of the returned process, and is never raised."""

    def start(self, command: ExecCommand, run_id: str, node: Node, attempt: int) -> ExecProcess: ...

    def attach(self, run_id: str, node: str, attempt: int) -> ExecProcess:
        """Return the attempt that an earlier zktui process started, whether or not it is still running."""
        ...


class ShellLauncher:
    """The `ExecLauncher` that runs commands through the shell. `context` is the cluster under maintenance."""

    def __init__(self, state_folder: Path, context: ClusterContext, clock: Clock) -> None:
        self._folder = state_folder
        self._context = context
        self._clock = clock

    def start(self, command: ExecCommand, run_id: str, node: Node, attempt: int) -> ExecProcess:
        process = _ShellProcess(get_output_path(self._folder, run_id, node.name, attempt), self._clock)
        variables = {
            "ZKTUI_NODE": node.name,
            "ZKTUI_NODE_IP": node.address,
            "ZKTUI_PROVIDER_ID": node.provider_id,
            "ZKTUI_KUBECONFIG": self._context.kubeconfig,
            "ZKTUI_CONTEXT": self._context.name,
            "ZKTUI_RUN": run_id,
            "SSH_ASKPASS_REQUIRE": "never",
        }
        process.spawn(command.render(node.name), {**os.environ, **variables})
        return process

    def attach(self, run_id: str, node: str, attempt: int) -> ExecProcess:
        return _ShellProcess(get_output_path(self._folder, run_id, node, attempt), self._clock)


def read_attempt_result(state_folder: Path, run_id: str, node: str, attempt: int) -> NodeCommandResult:
    """Return the current state of an attempt that another zktui process started, without waiting for it."""
    status_path = get_status_path(get_output_path(state_folder, run_id, node, attempt))
    return NodeCommandResult(ExecStatus.RUNNING) if _is_locked(status_path) else _read_result(status_path)


def has_run_other_command(state_folder: Path, run_id: str, node: str, attempt: int, command: ExecCommand) -> bool:
    """Return whether this machine's files show that the attempt ran a command other than this one."""
    header, _ = _read_status(get_status_path(get_output_path(state_folder, run_id, node, attempt)))
    return header.endswith(b"\n") and header != format_header(command.render(node))


def _is_locked(status_path: Path) -> bool:
    return status_path.is_file() and has_live_writer(status_path)


def _read_status(status_path: Path) -> tuple[bytes, dict[str, int]]:
    """Return the status file's header and its entries."""
    try:
        with open_regular_file(status_path) as status:
            header = status.readline(MAX_KEPT_BYTES)
            text = status.read(MAX_STATUS_BYTES).decode("ascii", errors="replace")
    except OSError:
        return b"", {}
    entries = [line.partition(" ") for line in text.splitlines()]
    return header, {key: int(value) for key, _, value in entries if value.isdecimal()}


def _read_result(status_path: Path) -> NodeCommandResult:
    """Return the result of a command whose supervisor has exited."""
    _, status = _read_status(status_path)
    if "stopped" in status:
        return STOPPED
    if "exit" in status:
        return NodeCommandResult(ExecStatus.SUCCEEDED if status["exit"] == 0 else ExecStatus.FAILED, status["exit"])
    return LOST if status_path.exists() else NOT_FOUND


class _ShellProcess:
    def __init__(self, output_path: Path, clock: Clock) -> None:
        self._output_path = output_path
        self._status_path = get_status_path(output_path)
        self._clock = clock
        self._child: subprocess.Popen[bytes] | None = None
        self._spawn_error = ""
        self._kill_at: float | None = None
        """The time for SIGKILL, once a stop was requested."""
        self._stopped_group: int | None = None
        """The process group that has received SIGTERM."""

    def spawn(self, command: str, environment: Mapping[str, str]) -> None:
        try:
            with (
                os.fdopen(create_private_file(self._output_path), "wb", buffering=0) as output,
                os.fdopen(create_private_file(self._status_path, os.O_RDWR), "wb") as status,
            ):
                output.write(format_header(command))
                status.write(format_header(command))
                status.flush()
                fcntl.flock(status, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._child = subprocess.Popen(  # noqa: S603 - the user's own command
                    [SHELL, "-c", SUPERVISOR_SCRIPT, "zktui-exec", command],
                    stdin=status,
                    stdout=output,
                    stderr=subprocess.STDOUT,
                    env=environment,
                    start_new_session=True,
                )
        except OSError as error:
            self._spawn_error = error.strerror or type(error).__name__
        except ValueError:
            self._spawn_error = "the command or one of the node's values contains an invalid character"

    async def wait(self, on_output: Callable[[list[str]], None]) -> NodeCommandResult:
        if self._spawn_error:
            return NodeCommandResult(ExecStatus.FAILED, reason=f"it could not be started: {self._spawn_error}")

        header, _ = await asyncio.to_thread(_read_status, self._status_path)
        reader = OutputReader(self._output_path, header)
        try:
            while self._is_active():
                self._continue_stop()
                on_output(await asyncio.to_thread(reader.read_lines))
                await self._clock.sleep(POLL_INTERVAL)
        finally:
            # This reaches the processes that ignored SIGTERM, also if zktui exits before the delay has passed.
            self._signal_stopped_group(signal.SIGKILL)
        if self._child is not None:
            await asyncio.to_thread(self._child.wait)
        on_output(await asyncio.to_thread(reader.read_lines, final=True))
        await asyncio.to_thread(trim_output, self._output_path, header)

        result = STOPPED if self._stopped_group is not None else _read_result(self._status_path)
        return LOST if result is NOT_FOUND and self._child is not None else result

    def stop(self) -> None:
        if self._kill_at is None:
            self._kill_at = self._clock.now() + KILL_DELAY
            self._continue_stop()

    def _is_active(self) -> bool:
        """Return whether to keep waiting: for the supervisor, or after SIGTERM for the whole group."""
        if self._child is not None:
            self._child.poll()  # A zombie would still count as a member of the group.
        if self._kill_at is not None and self._clock.now() >= self._kill_at:
            return False
        return self._is_supervisor_alive() or self._signal_stopped_group(0)

    def _is_supervisor_alive(self) -> bool:
        if self._child is not None:
            return self._child.poll() is None
        return _is_locked(self._status_path)

    def _continue_stop(self) -> None:
        """Send a requested SIGTERM as soon as the group is known. Its ID can be trusted only while its leader lives."""
        if self._kill_at is None or self._stopped_group is not None or not self._is_supervisor_alive():
            return

        if self._child is not None:
            group = self._child.pid
        else:
            _, entries = _read_status(self._status_path)
            group = entries.get("group", 0)

        if group > 1:
            with contextlib.suppress(OSError), self._status_path.open("a", encoding="ascii") as status:
                status.write(f"stopped {signal.SIGTERM.value}\n")
            self._stopped_group = group
            self._signal_stopped_group(signal.SIGTERM)

    def _signal_stopped_group(self, signum: int) -> bool:
        """Send the signal to the group that is being stopped, and return whether any process is left in it."""
        if self._stopped_group is None:
            return False
        try:
            os.killpg(self._stopped_group, signum)
        except OSError, OverflowError:
            return False
        return True
