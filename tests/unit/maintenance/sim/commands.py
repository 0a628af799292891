"""Fake --exec commands that run in virtual time, and that outlive the engine as real ones do."""

import asyncio
from dataclasses import dataclass, field

from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult
from zktui.maintenance.state.exec_process import NOT_FOUND, STOPPED


@dataclass
class FakeProcess:
    clock: object
    line: str = ""
    result: NodeCommandResult | None = None
    stopped: bool = False

    async def wait(self, on_output):
        on_output([f"output of {self.line}"])
        while self.result is None:
            await self.clock.sleep(0.5)
        return self.result

    def stop(self):
        if self.result is None:
            self.stopped, self.result = True, STOPPED


@dataclass
class FakeLauncher:
    """Runs `script(node)` in place of each command. The script is a coroutine function that returns the exit code."""

    clock: object
    script: object = None
    processes: dict = field(default_factory=dict)
    """The processes by (node, attempt), in the order of their start."""
    tasks: list = field(default_factory=list)

    def start(self, command, run_id, node, attempt):
        assert (node.name, attempt) not in self.processes, "an attempt was started twice"
        process = self.processes[node.name, attempt] = FakeProcess(self.clock, command.render(node.name))
        self.tasks.append(asyncio.ensure_future(self._run(process, self.script(node.name))))
        return process

    def attach(self, run_id, node, attempt):
        return self.processes.get((node, attempt)) or FakeProcess(self.clock, result=NOT_FOUND)

    async def _run(self, process, script):
        code = await script
        process.result = process.result or NodeCommandResult(ExecStatus.FAILED if code else ExecStatus.SUCCEEDED, code)
