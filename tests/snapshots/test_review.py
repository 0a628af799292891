"""Snapshots of the node picker, the review, its dialogs and `--plan`, on 30 nodes with real names."""

import pytest
from msgspec.structs import replace

from tests.real_names import EKS, GKE, REAL_NAMES
from tests.ui.helpers import read_screen
from tests.ui.maintenance.named_cluster import SIZES, start_named_wizard
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, edit_node_labels, make_drain_plan, make_named_world
from zktui.cli.handlers.maintain import format_plan
from zktui.core.zookeeper.types import MemberSessions
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Options, Until
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.widgets.confirm import ConfirmScreen

SELECT_ALL = ("l", "exclamation_mark", "x", "enter")
SELECT_FOUR = ("space", "down") * 4
REBOOT = replace(PLAN_OPTIONS, exec=ExecCommand("ssh {node} sudo reboot"), until=Until.REBOOTED, hold=NO_HOLD)
on_every_cluster = pytest.mark.parametrize(
    ("names", "size"),
    [pytest.param(names, size, id=f"{key}-{size[0]}") for key, names in REAL_NAMES.items() for size in SIZES],
)


def with_long_sessions(snapshot):
    return replace(snapshot, sessions=dict.fromkeys(snapshot.reports, MemberSessions(shortest_timeout=30_000)))


def with_zones(names):
    zones = {name: f"europe-west1-{'bcd'[index % 3]}" for index, name in enumerate(names.nodes)}
    return edit_node_labels("topology.kubernetes.io/zone", zones)


async def capture(wizard, screen_type, *keys):
    await wizard.press(*keys)
    await wizard.wait_for_screen(screen_type)
    if screen_type is ReviewScreen:
        await wizard.wait_until(lambda: wizard.app.screen.plan is not None)
    return read_screen(wizard.pilot)


@pytest.mark.sweep(keep=1)
@on_every_cluster
async def test_ready(tmp_path, snapshot, names, size):
    async with start_named_wizard(tmp_path, names, size, edit=with_long_sessions) as wizard:
        assert read_screen(wizard.pilot) == snapshot(name="picker")
        assert await capture(wizard, ReviewScreen, *SELECT_FOUR, "enter") == snapshot(name="review")
        assert await capture(wizard, ReviewScreen, "v") == snapshot(name="unfolded")
        assert await capture(wizard, OptionsScreen, "v", "o") == snapshot(name="options")
        await wizard.press("escape", "x")
        assert await capture(wizard, OptionsScreen, "j", "space", *"ssh {node} sudo reboot") == snapshot(name="work")


@pytest.mark.sweep(keep=1)
@on_every_cluster
async def test_warnings(tmp_path, snapshot, names, size):
    async with start_named_wizard(tmp_path, names, size, edit=with_zones(names)) as wizard:
        await wizard.press(*SELECT_ALL)
        assert read_screen(wizard.pilot) == snapshot(name="picker")
        assert await capture(wizard, ReviewScreen, "enter") == snapshot(name="review")
        assert await capture(wizard, ConfirmScreen, "s") == snapshot(name="confirmation")


@pytest.mark.sweep(keep=1)
@on_every_cluster
async def test_blocked(tmp_path, snapshot, names, size):
    async with start_named_wizard(tmp_path, names, size, Options()) as wizard:
        assert await capture(wizard, ReviewScreen, *SELECT_ALL, "enter") == snapshot


async def test_confirmation_with_command_and_data_loss(tmp_path, snapshot):
    async with start_named_wizard(tmp_path, GKE, SIZES[0], replace(REBOOT, delete_emptydir_data=True)) as wizard:
        await capture(wizard, ReviewScreen, *SELECT_ALL, "enter")
        assert await capture(wizard, ConfirmScreen, "s") == snapshot


@pytest.mark.parametrize("options", [REBOOT, Options()], ids=["ready", "blocked"])
def test_printed_plan(snapshot, options):
    assert format_plan(make_drain_plan(make_named_world(GKE.nodes), GKE.nodes, options, with_zones(GKE))) == snapshot


def test_printed_explanation(snapshot):
    world = make_named_world(EKS.nodes)
    for name in EKS.nodes[10:]:
        world.nodes[name].unschedulable = True
    assert format_plan(make_drain_plan(world, EKS.nodes[:2]), explain=True) == snapshot
