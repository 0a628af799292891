"""Text snapshots of each state of a run, with the names of GKE and EKS clusters."""

import dataclasses

import pytest
from msgspec.structs import replace

from tests.real_names import GKE, REAL_NAMES
from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import read_screen
from tests.ui.maintenance import run_scenes, run_states, work_states
from tests.ui.maintenance.run_scenes import rename
from zktui.core.interfaces import Success
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import NodeStep
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName, GateStatus
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.util.text import format_rfc3339

SIZES = [(80, 23), (140, 40)]
DOWN, LOOKING = ServerMode.UNREACHABLE, ServerMode.LOOKING
EVENTS = (
    ("Scheduled", "Successfully assigned default/zk-2 to node-4"),
    ("Pulled", 'Container image "zookeeper:3.9.4" already present on machine'),
    ("Started", "Started container zookeeper"),
)
LOG = ("Reading configuration from: /conf/zoo.cfg", "Snapshot loaded in 112 ms", "LOOKING", "New election. My id = 3")


def make_blocked_run():
    gates = (run_states.make_blocked_run(name).blocked_gates[0] for name in (GateName.QUORUM, GateName.BUDGET))
    quorum, budget = gates
    budget = replace(budget, status=GateStatus.WAITING, action=None, remedy="")
    pod = run_states.make_zk2_run(run_states.PodStep.GATE, gates=run_states.make_gates(quorum, budget))
    return run_states.make_run_at_node_3(NodeStep.DRAIN, (*run_states.make_drained_pods(), pod))


SCENES = {
    "cordoning": (run_states.STATES["cordon"], {}),
    "checks": (run_states.STATES["waiting"], {}),
    "blocked": (make_blocked_run, {0: DOWN}),
    "moving": (run_states.STATES["scheduled"], {}),
    "hold": (lambda: work_states.update_node(run_states.make_hold_run(), health=work_states.UNCHANGED), {}),
    "exec": (work_states.STATES["running"], {}),
    "not-rebooting": (work_states.STATES["not-rebooting"], {}),
    "aborted": (run_states.STATES["aborted"], {}),
    "done": (run_states.STATES["done"], {}),
    "degraded": (run_states.STATES["degraded"], {0: DOWN}),
    "quorum-lost": (run_states.STATES["scheduled"], {0: DOWN, 1: LOOKING}),
}


class FakeEvents:
    def __init__(self, names):
        self._names = names

    async def list(self, *_args, **_kwargs):
        events = [
            {"reason": reason, "message": rename(text, self._names), "lastTimestamp": format_rfc3339(TIMESTAMP - 5 + n)}
            for n, (reason, text) in enumerate(EVENTS)
        ]
        return Success(tuple(events), 0.0)


def open_scene(folder, run, names, size, modes=None, members=3):
    run = rename(run, names)
    world, engine = run_scenes.make_world(run, names, members, modes), run_scenes.make_engine(run, names)
    if run.plan.options.exec is not None:
        engine.exec_output = rename(work_states.OUTPUT, names)
        engine.journal.append(JournalEvent(0, TIMESTAMP - 9, "exec", rename("Running the command for node-3", names)))
    prefix = "2026-09-21 14:13:18,000 [myid:3] - INFO  [main:QuorumPeer@1] - "
    world.logs.history["uid-new"] = [LogLine("", "uid-new", format_rfc3339(TIMESTAMP - 2), prefix + x) for x in LOG]
    return run_scenes.open_run_screen(
        folder, engine, world, size, prepare_session=lambda s: dataclasses.replace(s, objects=FakeEvents(names))
    )


async def read_settled_screen(wizard):
    await wizard.wait_until(lambda: "Loading…" not in read_screen(wizard.pilot))
    return read_screen(wizard.pilot)


@pytest.mark.sweep(keep=11)
@pytest.mark.parametrize("size", SIZES, ids=str)
@pytest.mark.parametrize("cloud", REAL_NAMES)
@pytest.mark.parametrize("scene", SCENES)
async def test_run(tmp_path, snapshot, scene, cloud, size):
    make_run, modes = SCENES[scene]
    async with open_scene(tmp_path, make_run(), REAL_NAMES[cloud], size, modes) as wizard:
        assert await read_settled_screen(wizard) == snapshot


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [*SIZES, (60, 20)], ids=str)
async def test_thirty_nodes_and_seven_members(tmp_path, snapshot, size):
    run = run_scenes.add_nodes(run_states.STATES["scheduled"](), 30)
    async with open_scene(tmp_path, run, GKE, size, {6: ServerMode.OBSERVER}, members=7) as wizard:
        assert await read_settled_screen(wizard) == snapshot


def make_aborted_run_with_many_cordons():
    run = run_scenes.add_nodes(run_states.make_ended_run(RunStatus.ABORTED), 30)
    return replace(run, nodes=(run.nodes[0], *(replace(node, cordoned_by_us=True) for node in run.nodes[1:])))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("make_run", "key"),
    [(make_blocked_run, "o"), (make_aborted_run_with_many_cordons, "u")],
    ids=["override", "uncordon"],
)
async def test_dialog(tmp_path, snapshot, make_run, key):
    async with open_scene(tmp_path, make_run(), GKE, SIZES[0]) as wizard:
        await wizard.press(key)
        await wizard.wait_for_screen(ConfirmScreen)
        assert read_screen(wizard.pilot) == snapshot
