"""Repairs simulated ensembles that have members down or no quorum, with nothing but the commands that zktui prints."""

import json
import re
import shlex

import pytest

from tests.unit.cli.handlers.rollout_terminal import Terminal
from tests.unit.operations.rollout.helpers import acknowledge, make_service, plan_update
from tests.unit.operations.rollout.outage_simulator import BAD_REVISION, OutageSimulator
from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION
from zktui.cli.handlers import rollout_common
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.operations.rollout.update_plan import UpdateAction

pytestmark = pytest.mark.slow

OPTIONS = "--yes --timeout 15s --dwell 1s"
COMMANDS = {
    "undo": f"zktui rollout undo zk {OPTIONS}",
    "resume": f"zktui rollout resume zk {OPTIONS}",
    "set-resources": f"zktui set-resources zk --requests memory=2Gi {OPTIONS}",
    "deploy": f"zktui deploy --memory 2Gi {OPTIONS}",
}
WORKLOADS = {
    "Parallel": ("RollingUpdate", "Parallel"),
    "OrderedReady": ("RollingUpdate", "OrderedReady"),
    "OnDelete": ("OnDelete", "Parallel"),
    "OnDelete and OrderedReady": ("OnDelete", "OrderedReady"),
}
DOWN = {
    "lowest": ["zk-0"],
    "highest": ["zk-2"],
    "lower two": ["zk-0", "zk-1"],
    "upper two": ["zk-1", "zk-2"],
    "all": ["zk-0", "zk-1", "zk-2"],
}


class User:
    """Does what zktui prints. `help` has what that took besides zktui's own commands."""

    def __init__(self, sim, monkeypatch, capsys):
        self.sim = sim
        self.help = set()
        self._terminal = Terminal(monkeypatch, capsys)
        build_printer = rollout_common.build_progress_printer

        def build_watching_printer(options):
            print_progress = build_printer(options)
            return lambda event: (print_progress(event), self._delete_pod_if_asked(event.text))

        for module in ("rollout", "deploy"):
            monkeypatch.setattr(f"zktui.cli.handlers.{module}.build_progress_printer", build_watching_printer)

    def _delete_pod_if_asked(self, text):
        match = re.search(r"kubectl .*delete pod (\S+)", text)
        if match and self.sim.servers[match[1]].deleted_at is None:
            self.help.add("deletion")
            self.sim.delete(match[1])

    async def repair(self, command):
        refused = await self._terminal.run(self.sim, command)
        assert (refused.code, self.sim.patches) == (3, []), refused
        flags = dict.fromkeys(re.findall(r"--acknowledge [\w:/-]+", refused.err))

        outcome = await self._terminal.run(self.sim, " ".join((command, *flags)))
        if outcome.code:
            await self._take_detour(outcome)

    async def _take_detour(self, stopped):
        self.help.add("detour")
        commands = re.findall(r"\$ (.*)", (stopped.out + stopped.err).partition("switch to OnDelete")[2])
        assert len(commands) == 3, stopped.out + stopped.err
        switch, resume, restore = commands

        self.sim.apply_patch(json.loads(shlex.split(switch)[-1]))
        resumed = await self._terminal.run(self.sim, resume)
        assert resumed.code == 0, resumed.out + resumed.err
        self.sim.apply_patch(json.loads(shlex.split(restore)[-1]))


def make_broken_ensemble(verb, workload, down, *, is_current):
    """Return an ensemble whose members are down on a bad revision.

    If that `is_current`, all members got it and ran with it for a while. Otherwise only those that are down have it.
    """
    strategy, pod_management = WORKLOADS[workload]
    sim = OutageSimulator(strategy, pod_management=pod_management, update_revision=BAD_REVISION)
    sim.history.append(BAD_REVISION)
    if is_current:
        sim.current_revision = BAD_REVISION
        for server in sim.servers.values():
            server.revision = BAD_REVISION
    sim.break_members(DOWN[down], BAD_REVISION)

    if verb == "resume":
        sim.update_revision = NEW_REVISION
        sim.history.append(NEW_REVISION)
    if strategy == "RollingUpdate" and (verb == "resume" or not is_current):
        sim.partition = 3
        sim.annotations[HELD_ANNOTATION] = "0"
    return sim


def needs_detour(workload, down):
    """Return whether a member below the partition must get the new template, because the current one is bad."""
    if workload == "Parallel":
        return down == "lowest"  # Without a quorum, the members above it can go first.
    return workload == "OrderedReady" and down != "highest"


CASES = [
    *((verb, down, False) for verb in COMMANDS for down in ("lowest", "upper two", "all")),
    *((verb, down, True) for verb in ("undo", "set-resources") for down in DOWN),
    *((verb, "all", True) for verb in ("resume", "deploy")),
]


@pytest.mark.parametrize(("verb", "down", "is_current"), CASES)
@pytest.mark.parametrize("workload", WORKLOADS)
async def test_printed_commands_repair_the_ensemble(monkeypatch, capsys, verb, workload, down, is_current):
    sim = make_broken_ensemble(verb, workload, down, is_current=is_current)
    user = User(sim, monkeypatch, capsys)

    await user.repair(COMMANDS[verb])

    assert all(map(sim.is_serving, sim.servers))
    assert {server.revision for server in sim.servers.values()} == {OLD_REVISION if verb == "undo" else NEW_REVISION}
    assert (sim.strategy, sim.partition or 0, sim.annotations) == (WORKLOADS[workload][0], 0, {})
    assert not sim.has_lost_quorum
    assert ("detour" in user.help) is (is_current and needs_detour(workload, down))
    if len(DOWN[down]) == 1 or (workload == "Parallel" and "zk-2" in DOWN[down]):
        assert "deletion" not in user.help, "only a PDB that refuses an eviction may need the user"


@pytest.mark.parametrize(("down", "is_announced"), [("lowest", True), ("all", False), ("highest", False)])
async def test_detour_is_announced_at_once_and_printed_after_a_stop(down, is_announced):
    sim = make_broken_ensemble("resume", "Parallel", down, is_current=True)
    plan = await plan_update(sim, UpdateAction.RESUME, acknowledge("no-quorum"))
    events = []
    stops_at = sim.time + 3

    result = await make_service(sim).execute_update(plan, events.append, lambda: sim.time >= stops_at)

    assert sum("A RollingUpdate reaches zk-0" in event.text for event in events) == is_announced
    assert not is_announced or result.detour.members == ("zk-0",)


async def test_no_detour_updates_the_members_below_the_users_own_partition():
    sim = make_broken_ensemble("resume", "Parallel", "lowest", is_current=True)
    sim.annotations[HELD_ANNOTATION] = "1"
    plan = await plan_update(sim, UpdateAction.RESUME, acknowledge("degraded", dwell=1.0))

    result = await make_service(sim).execute_update(plan, lambda _: None, timeout=2.0)

    assert (result.outdated, result.detour) == (("zk-0", "zk-1", "zk-2"), None)
