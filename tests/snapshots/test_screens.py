"""Text snapshots of whole screens, from fixed data and a frozen clock. Update them with `pytest --snapshot-update`.

The snapshots are text rather than images, so a Textual release that only draws differently does not change them.
"""

from pathlib import Path
from typing import cast

import pytest
from syrupy.assertion import SnapshotAssertion

from tests.ui.checks import sample_reports
from tests.ui.checks.driver import open_checks_pane, run_checks_in_pane, select_row
from tests.ui.fakes import FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.service import MaintenanceService
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import RunScreen

SIZES = [(120, 36), (80, 24), (60, 20)]
LARGE = (160, 45)


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("leader", [1, None])
async def test_main(tmp_path: Path, snapshot: SnapshotAssertion, size: tuple[int, int], leader: int | None) -> None:
    world = FakeWorld()
    world.set_ensemble(leader=leader)
    if leader is None:
        world.poll(ServerMode.LOOKING, ServerMode.UNREACHABLE, ServerMode.LOOKING)
    app = ZktuiApp(world.make_session(tmp_path))
    async with app.run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        assert read_screen(pilot) == snapshot


@pytest.mark.sweep(keep=4)
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("state", ["gates", "blocked-landing", "hold", "done"])
async def test_wizard(tmp_path: Path, snapshot: SnapshotAssertion, size: tuple[int, int], state: str) -> None:
    assert await read_run_screen(tmp_path, run_states.make_engine(run_states.STATES[state]()), size) == snapshot


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("size", [(80, 23), (140, 40)])
@pytest.mark.parametrize("state", ["running", "failed", "held"])
async def test_work(tmp_path: Path, snapshot: SnapshotAssertion, size: tuple[int, int], state: str) -> None:
    assert await read_run_screen(tmp_path, work_states.make_engine(work_states.STATES[state]()), size) == snapshot


async def read_run_screen(folder: Path, engine: run_states.FakeEngine, size: tuple[int, int]) -> str:
    world = FakeWorld()
    world.set_ensemble()
    service = FakeMaintenanceService()
    service.engine = engine
    app = ZktuiApp(world.make_session(folder, maintenance=cast(MaintenanceService, service)))
    async with app.run_test(size=size) as pilot:
        app.push_screen(RunScreen(app.session, service.engine))
        while not isinstance(app.screen, RunScreen):
            await pilot.pause()
        await wait_for_paint(pilot)
        return read_screen(pilot)


@pytest.mark.slow
@pytest.mark.parametrize("size", [*SIZES, LARGE])
@pytest.mark.parametrize("state", ["empty", "running", "chapter", "check", "nothing-told"])
async def test_checks(tmp_path: Path, snapshot: SnapshotAssertion, size: tuple[int, int], state: str) -> None:
    world = FakeWorld()
    world.set_ensemble()
    app = ZktuiApp(world.make_session(tmp_path))
    async with app.run_test(size=size) as pilot:
        if state in ("empty", "running"):
            await open_checks_pane(pilot)
        else:
            await run_checks_in_pane(
                pilot, world, sample_reports.UNKNOWN_REPORT if state == "nothing-told" else sample_reports.MIXED_REPORT
            )
        if state == "running":
            world.inspector.gate.clear()
            await pilot.press("r")
        elif state == "chapter":
            await select_row(pilot, "chapter 2")
        elif state == "check":
            await select_row(pilot, "discovery.publish-not-ready")
        world.clock.advance(42)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        await wait_for_paint(pilot)
        app.painter.paint(world.store.rebuild_view())
        await pilot.pause()
        assert read_screen(pilot) == snapshot
