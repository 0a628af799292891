"""A random schedule for a run with --exec and --until."""

import contextlib
import random

from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run
from tests.unit.maintenance.engine.work_helpers import EXEC, REBOOT, REPLACE, advance_time, choose, make_work_harness
from zktui.maintenance.model.node_work import ExecStatus, WorkChoice
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.object_names import RUN_ANNOTATION

COMMANDS = (CommandKind.UNCORDON, CommandKind.SKIP, CommandKind.PAUSE, CommandKind.ABORT, *[CommandKind.RESUME] * 3)


class WorkSchedule:
    def __init__(self, state_dir, seed):
        self.rng = random.Random(seed)
        self.harness = make_work_harness(state_dir, spare_nodes=self.rng.choice((0, 2, 2)))
        self.world, self.launcher = self.harness.world, self.harness.launcher
        self.world.heartbeat_interval = 2.0
        self.options = replace(self.rng.choice((EXEC, REBOOT, REBOOT, REPLACE)), hold_timeout=25.0)
        self.retries_allowed = set()
        """The attempts that may be followed by another, as (node, attempt)."""
        self.violations = []
        self.launcher.script = self._start_command
        self._cordon, self.world.cordon = self.world.cordon, self._check_cordon

    def _expect(self, condition, text):
        if not condition:  # An exception would only become the engine's "unknown outcome".
            self.violations.append(f"{self.harness.clock.now():.1f}: {text}")

    def _start_command(self, name):
        node, attempt = self.world.nodes[name], max(a for n, a in self.launcher.processes if n == name)
        self._expect(node.unschedulable and RUN_ANNOTATION in node.annotations, f"{name} is not cordoned")
        self._expect(all(pod.node != name for pod in self.world.list_members()), f"a member is on {name}")
        self._expect(attempt == 1 or (name, attempt - 1) in self.retries_allowed, f"{name} was repeated unasked")
        self._expect(sum(p.result is None for p in self.launcher.processes.values()) == 1, "two commands are running")
        return self._run_command(name)

    async def _run_command(self, name):
        await self.harness.clock.sleep(self.rng.choice((1.0, 6.0, 40.0)))
        if name in self.world.nodes and self.rng.random() < 0.7:
            if self.options.until is REPLACE.until:
                self.world.delete_node(name, replaced=True)
            else:
                self.world.boot_node(name)
        return self.rng.choice((0, 0, 1, 255))

    def _check_cordon(self, node, unschedulable, annotations):
        running = {name for (name, _), process in self.launcher.processes.items() if process.result is None}
        self._expect(node.name not in running, f"{node.name} changed while its command was running")
        return self._cordon(node, unschedulable, annotations)

    async def _act(self):
        service, action = self.harness.service, self.rng.random()
        engine, node = service.engine, service.engine.run.node
        if service.task.done():
            await self._resume()
        elif action < 0.15:
            await self.harness.run_until_complete(service.detach())
        elif action < 0.3:
            engine.send_command(RunCommand(self.rng.choice(COMMANDS)))
        elif action < 0.6 and node is not None and node.work is not None:
            choice = self.rng.choice(list(WorkChoice))
            if choice is WorkChoice.RETRY and not node.work.is_running:
                self.retries_allowed.add((node.name, node.work.attempts))
            choose(engine, choice)

    async def _resume(self):
        for run in await self.harness.run_until_complete(self.harness.service.list_unfinished()):
            failed = (
                key for key, p in self.launcher.processes.items() if p.result and p.result.status is ExecStatus.FAILED
            )
            cut_off = self.options.until is REBOOT.until
            self.retries_allowed |= {
                k for k in failed if not (cut_off and self.launcher.processes[k].result.exit_code == 255)
            }
            with contextlib.suppress(RunStartError):
                await self.harness.run_until_complete(self.harness.service.resume(run))

    async def run(self):
        await start_run(self.harness, ("node-2", self.rng.choice(sorted(self.world.nodes))), self.options)
        for _ in range(30):
            await advance_time(self.harness, self.rng.choice((0.1, 1.0, 5.0)))
            await self._act()
            run = self.harness.service.engine.run
            self._expect(run.reason_code != "internal-error", run.message)
        await self.harness.run_until_complete(self.harness.service.detach())
        for task in self.launcher.tasks:
            task.cancel()
