"""Carries out the effects of --exec for the `Engine`, and keeps the command's latest output for its readers."""

import asyncio
from collections.abc import Callable

from zktui.maintenance.model.node_work import ExecOutput, ExecStatus, NodeCommandResult
from zktui.maintenance.state.effects import AttachExec, ExecEffect, StartExec, StopExec
from zktui.maintenance.state.exec_output import MAX_LINES_PER_READ
from zktui.maintenance.state.exec_process import ExecLauncher, ExecProcess
from zktui.util.structs import replace

MAX_OUTPUT_LINES = 2 * MAX_LINES_PER_READ


class ExecDriver:
    """Runs at most one command at a time. Without a `launcher`, no process is ever started or signaled."""

    def __init__(
        self,
        launcher: ExecLauncher | None,
        run_id: str,
        on_output: Callable[[], None],
        on_ended: Callable[[NodeCommandResult], None],
    ) -> None:
        self._launcher = launcher
        self._run_id = run_id
        self._on_output = on_output
        self._on_ended = on_ended
        self._process: ExecProcess | None = None
        self._task: asyncio.Task[None] | None = None
        self._stopping = False
        self.output = ExecOutput()

    def execute(self, effect: ExecEffect) -> None:
        launcher = self._launcher
        match effect:
            case StartExec(command, node, attempt):
                process = launcher.start(command, self._run_id, node, attempt) if launcher is not None else None
                self._follow(process, node.name, attempt)
            case AttachExec(node, attempt):
                process = launcher.attach(self._run_id, node, attempt) if launcher is not None else None
                self._follow(process, node, attempt)
            case StopExec():
                self._stopping = True
                if self._process is not None:
                    self._process.stop()

    def _follow(self, process: ExecProcess | None, node: str, attempt: int) -> None:
        self._process = process
        self.output = ExecOutput(node, attempt)
        self._task = asyncio.get_running_loop().create_task(self._wait(process))

    async def _wait(self, process: ExecProcess | None) -> None:
        result = NodeCommandResult(
            ExecStatus.UNKNOWN, reason="this session cannot access the command, which may still be running"
        )
        try:
            if process is not None:
                result = await process.wait(self._add_lines)
        except Exception as error:  # noqa: BLE001 - the run must not wait forever for a result
            result = NodeCommandResult(
                ExecStatus.UNKNOWN, reason=f"zktui could not monitor the command ({type(error).__name__})"
            )
        self._process = None
        self._on_ended(result)

    def _add_lines(self, lines: list[str]) -> None:
        if lines:
            kept = (*self.output.lines, *lines)[-MAX_OUTPUT_LINES:]
            self.output = replace(self.output, lines=kept, total=self.output.total + len(lines))
            self._on_output()

    async def detach(self) -> None:
        """Stop following the command, which keeps running. A command that is being stopped is awaited."""
        if self._task is not None and not self._task.done():
            if not self._stopping:
                self._task.cancel()
            await asyncio.wait({self._task})
