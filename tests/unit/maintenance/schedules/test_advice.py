"""Seeded random schedules in which a run is stopped anywhere, others change the nodes, and the advice is followed.

The simulated cluster and the fake processes judge the engine. `SCHEDULES` multiplies the number of seeds.
"""

import contextlib
import os
import random
import shlex

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import list_advice, start_run
from tests.unit.maintenance.engine.work_helpers import REBOOT, advance_time, choose, make_work_harness
from tests.unit.maintenance.resume.interrupted_runs import kill_run
from zktui.core.interfaces import Rejection, Success
from zktui.maintenance.engine.hold import exec_steps
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.resume import from_leases
from zktui.maintenance.rules.exec_checks import ExecVerdict
from zktui.maintenance.state import node_annotations
from zktui.safety.journal.file import JournalError
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError

OPTIONS = replace(REBOOT, hold_timeout=30.0, timeout=30.0, acknowledged=frozenset({"elections"}))
READ_SECONDS = 0.3
"""The time between the last read of a node and the start of its command, in which no client can see a change."""
FORBIDDEN = Rejection(403, "Forbidden", "forbidden", 0.0)


class AdviceSchedule:
    def __init__(self, state_dir, seed):
        self.rng = random.Random(seed)
        self.harness = make_work_harness(state_dir, spare_nodes=self.rng.choice((1, 2, 3)), ordered=False)
        self.world, self.clock, self.launcher = self.harness.world, self.harness.clock, self.harness.launcher
        self.world.heartbeat_interval, self.harness.cluster.watch_lag = 2.0, self.rng.choice((0.0, 2.0))
        self.options = OPTIONS
        self.nodes = tuple(self.rng.sample(sorted(self.world.nodes), 3))
        self.is_calm = False
        self.rebooted, self.finished_by_others = set(), set()
        self.known_finished = set()
        """The nodes that a later run has finished, unless the Lease that proves it was deleted."""
        self.changed_at = {}
        self.violations, self.log = [], []
        self.launcher.script = self._start_command
        self._cordon, self.world.cordon = self.world.cordon, self._check_cordon

    # -- the invariants

    def _expect(self, condition, text):
        if not condition:  # An exception would only become the engine's "unknown outcome".
            self.violations.append(f"{self.clock.now():.1f}: {text}")

    def _start_command(self, name):
        node, pods = (
            self.world.nodes[name],
            [p.name for p in self.world.pods.values() if p.node == name and not p.is_daemon],
        )
        if self.clock.now() - self.changed_at.get(name, -1.0) > READ_SECONDS:
            self._expect(not pods, f"the command runs on {name} with {pods}")
            self._expect(node.unschedulable and node.cordoned_by_engine, f"{name} does not have the run's cordon")
        self._expect(name not in self.rebooted | self.known_finished, f"the command runs again on {name}")
        self.log.append(f"{self.clock.now():.1f} command {name}")
        return self._run_command(name, next(reversed(self.launcher.processes.values())))

    async def _run_command(self, name, process):
        works = self.is_calm or self.rng.random() < 0.6
        await self.clock.sleep(self.rng.choice((1.0, 6.0)))
        if works or process.stopped:  # A stopped command goes on remotely.
            self.world.boot_node(name)
            self.rebooted.add(name)
        return 0 if works else 1

    def _check_cordon(self, node, unschedulable, annotations):
        was_foreign = self.world.nodes[node.name].unschedulable and not self.world.nodes[node.name].cordoned_by_engine
        reply = self._cordon(node, unschedulable, annotations)
        self._expect(not (isinstance(reply, Success) and was_foreign), f"the foreign cordon of {node.name} was changed")
        return reply

    # -- stops, and the outside actor

    async def _stop(self):
        service, engine = self.harness.service, self.harness.service.engine
        match how := self.rng.choice(("SIGTERM", "SIGTERM", "SIGHUP", "SIGKILL", "disk", "403", "Lease deleted")):
            case "SIGTERM":
                engine.send_command(RunCommand(CommandKind.ABORT, text=how))
            case "SIGHUP":
                await self.harness.run_until_complete(service.detach())
            case "SIGKILL":
                await kill_run(self.harness, engine)
            case "disk":
                engine.journal.append = _fail_to_write
            case "403":
                until = self.clock.now() + self.rng.choice((5, 50))
                self.harness.cluster.on_lease_write = lambda: FORBIDDEN if self.clock.now() < until else None
            case _:
                self.world.leases.clear()
                self.known_finished.clear()
        self.log.append(f"{self.clock.now():.1f} {how}")

    def _interfere(self):
        cordoned = [name for name in self.nodes if self.world.nodes[name].unschedulable]
        name = self.rng.choice(cordoned or self.nodes)
        actions = self.rng.choice(("u", "up", "upc", "uc", "c", "p", "t"))
        for action in actions:
            if action in "uc":
                self.world.kubectl_cordon(name, unschedulable=action == "c")
            elif action == "t" or not self.world.nodes[name].unschedulable:
                self.world.add_web_pod(self.world.new_uid("job"), name, tolerates_cordon=action == "t")
        self.changed_at[name] = self.clock.now()
        self.log.append(f"{self.clock.now():.1f} {actions} {name}")

    async def _run_other_maintenance(self):
        """Drain one of the run's nodes from another machine, if zktui allows that."""
        name = self.rng.choice(self.nodes)
        other = self.harness.create_service(self.harness.state_dir / "other", None, "bob@desk")
        plan = await self.harness.run_until_complete(
            other.review((name,), replace(self.options, exec=None, until=None))
        )
        if self.world.nodes[name].unschedulable or not plan.can_start or plan.unacknowledged or plan.closed_gate:
            return
        other.start(plan).continue_without_terminal()
        run = await self.harness.run_until_complete(other.task)
        self.log.append(f"{self.clock.now():.1f} other run on {name}: {run.message}")
        for node in run.cordoned:
            self.world.kubectl_uncordon(node)
        self.finished_by_others.update(run.outcome.finished)
        self.known_finished.update(run.outcome.finished)

    # -- the operator

    async def _follow_advice(self):
        """Run what the ending or `zktui where` suggests: perhaps the manual steps, and then the resume."""
        service, run = self.harness.service, self.harness.service.engine.run
        listed = [r for r in await self.harness.run_until_complete(service.list_unfinished()) if r.run_id == run.id]
        advice = list_advice(run) if run.outcome is not None else []
        manual = [*advice, *(command for r in listed for command in r.manual_commands)]
        for words in (shlex.split(line, comments=True) for line in manual if self.rng.random() < 0.3):
            for name in words[2:] if words[:2] == ["kubectl", "uncordon"] else ():
                self.world.kubectl_uncordon(name)
        if self.rng.random() < 0.3 and not self.is_calm:
            await self._run_other_maintenance()
        found = await self.harness.run_until_complete(service.find_stopped(run.id))
        self._expect(found is not None or not advice, f"the advice {advice} finds no run")
        if found is None:
            return False
        with contextlib.suppress(RunStartError):
            (await self.harness.run_until_complete(service.resume(found))).continue_without_terminal()
            self.log.append(f"{self.clock.now():.1f} resumed")
        return True

    async def _advance(self, seconds):
        """Let time pass, and act as a run without a terminal does. Return False once the run is over for good."""
        await advance_time(self.harness, seconds)
        service, run = self.harness.service, self.harness.service.engine.run
        self._expect(run.reason_code != "internal-error", run.message)
        if service.task.done():
            self.log.append(f"{self.clock.now():.1f} ended: {run.message}")
            return run.status is not RunStatus.DONE and await self._follow_advice()
        if run.node is not None and run.node.active_work is not None and run.node.work.problem:
            choose(service.engine, WorkChoice.STOP)
        return True

    async def run(self):
        (await start_run(self.harness, self.nodes, self.options)).continue_without_terminal()
        await self.clock.advance_until(lambda: bool(self.world.leases))
        is_open = True
        for _ in range(25):
            if not (is_open := is_open and await self._advance(self.rng.choice((0.05, 0.3, 1.0, 3.0, 6.0)))):
                break
            if (chance := self.rng.random()) < 0.25:
                self._interfere()
            elif chance < 0.5 and not self.harness.service.task.done():
                await self._stop()
        self.is_calm = True
        for _ in range(60):
            for node in self.world.nodes.values():
                if not node.cordoned_by_engine:
                    self.world.kubectl_uncordon(node.name)
            if not (is_open := is_open and await self._advance(10.0)):
                break
        await self.harness.run_until_complete(self.harness.service.detach())
        for task in self.launcher.tasks:
            task.cancel()
        finished = self.rebooted | self.finished_by_others
        self._expect(not is_open and finished >= {*self.nodes}, "the advice did not lead to the end of the run")
        return self.violations


def _fail_to_write(event, *, sync=True):
    raise JournalError("The disk is full.")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("seed", range(8 * int(os.environ.get("SCHEDULES", "1"))))
async def test_following_the_advice_is_safe_and_completes_the_run(tmp_path, seed):
    schedule = AdviceSchedule(tmp_path, seed)
    assert not await schedule.run(), "\n".join(schedule.log[:80])


class AnyManager:
    def __eq__(self, other):
        return True

    __hash__ = None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("patch", "violation", "first_seed"),
    [
        ((exec_steps, "check_exec", lambda ctx: ExecVerdict()), "runs on", 10),
        ((from_leases, "skip_finished_nodes", lambda record, *_: record), "runs again", 4),
        ((node_annotations, "FIELD_MANAGER", AnyManager()), "foreign cordon", 11),
    ],
    ids=["drained", "finished", "cordon"],
)
async def test_schedules_detect_a_broken_rule(tmp_path, monkeypatch, patch, violation, first_seed):
    monkeypatch.setattr(*patch)
    for seed in range(first_seed, first_seed + 60):
        if any(violation in text for text in await AdviceSchedule(tmp_path / str(seed), seed).run()):
            return
    pytest.fail("no schedule detected it")
