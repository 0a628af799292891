"""Tests that drive the wizard with keys against the real engine, on a simulated cluster in virtual time."""

import dataclasses
import math
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.ui import fakes
from tests.ui.helpers import list_notifications, read_screen, shows_run
from tests.ui.maintenance.driver import WIDE, WizardDriver
from tests.ui.maintenance.simulated_store import sync_store
from tests.unit.maintenance.sim.cluster import SimNode, SimPod
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.readers.store import Store
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import open_wizard
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.table import Grid


class SimulatedWizardDriver(WizardDriver):
    """Drives the wizard on a simulated cluster. Virtual time passes only while a test waits for the engine."""

    harness: Harness

    @property
    def engine(self) -> Engine:
        assert self.harness.service.engine is not None
        return self.harness.service.engine

    @property
    def leader(self) -> SimPod:
        return self.harness.world.pods[self.harness.world.leader]

    def sync_store(self) -> None:
        sync_store(self.app.session.store, self.harness)

    async def wait_for_paint(self) -> None:
        """Wait until the engine's latest state is on the screen."""
        self.sync_store()
        screen = self.app.screen
        assert isinstance(screen, RunScreen)
        await self.wait_until(lambda: shows_run(screen, self.engine.run))

    async def review_nodes(self, *nodes: str) -> None:
        """Select the nodes with keys and review them."""
        grid = self.app.screen.query_one(Grid)
        await self.wait_until(lambda: len(grid.rows) == len(self.harness.world.nodes))
        for node in nodes:
            row_index = next(n for n, row in enumerate(grid.rows) if any(cell.text == node for cell in row.cells))
            await self.press("home", *["down"] * row_index, "space")
        await self.press("enter")
        await self.wait_for_review()

    async def review_node(self, node: str) -> None:
        """Review one node, with DaemonSets ignored."""
        await self.review_nodes(node)
        assert not self.plan.can_start
        await self.press("o")
        await self.wait_for_screen(OptionsScreen)
        await self.press("space", "enter")
        await self.wait_for_review()

    async def wait_for_review(self) -> None:
        await self.wait_for_screen(ReviewScreen)
        screen = self.app.screen
        assert isinstance(screen, ReviewScreen)
        await self.wait_until(lambda: screen.plan is None)
        await self.harness.clock.advance_until(lambda: screen.plan is not None)
        await self.pilot.pause()

    @property
    def plan(self) -> Plan:
        return self.app.screen.plan

    @property
    def view(self) -> RunView:
        return self.app.screen.view

    async def start_run(self) -> None:
        await self.press("s")
        await self.wait_for_screen(ConfirmScreen)
        await self.press("y")
        await self.wait_for_screen(RunScreen)


@asynccontextmanager
async def open_simulated_wizard(folder: Path, seed: int = 1) -> AsyncGenerator[SimulatedWizardDriver]:
    harness = make_harness(folder, seed)
    store = Store(harness.clock)
    session = dataclasses.replace(
        fakes.FakeWorld().make_session(folder),
        clock=harness.clock,
        store=store,
        cluster=harness.cluster,
        members=harness.members,
        make_maintenance=lambda: harness.service,
    )
    app = ZktuiApp(session)
    async with app.run_test(size=WIDE) as pilot:
        wizard = SimulatedWizardDriver(pilot, app)
        wizard.harness = harness
        wizard.sync_store()
        open_wizard(app, session, harness.world.get_ensemble().key)
        await wizard.wait_for_screen(SelectNodesScreen)
        yield wizard


async def test_leader_node_is_maintained_from_selection_to_done(tmp_path: Path) -> None:
    async with open_simulated_wizard(tmp_path) as wizard:
        leader, world = wizard.leader, wizard.harness.world
        node = leader.node
        await wizard.review_node(node)
        assert wizard.plan.can_start
        await wizard.start_run()
        engine, clock = wizard.engine, wizard.harness.clock

        def get_member_steps() -> set[PodStep]:
            return {pod.step for node_run in engine.run.nodes for pod in node_run.pods if pod.member}

        await clock.advance_until(lambda: PodStep.SCHEDULED in get_member_steps())
        await wizard.wait_for_paint()
        assert wizard.banner_label in ("WAITING", "NO QUORUM")
        assert leader.name in str(wizard.app.screen.query_one("#output").border_title)
        await clock.advance_until(lambda: engine.run.node is not None and engine.run.node.step is NodeStep.HOLD)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "DRAINED"
        assert world.nodes[node].unschedulable
        await wizard.press("u")
        await clock.advance_until(lambda: engine.run.status.has_ended)
        await wizard.wait_for_paint()
        assert (engine.run.status, wizard.banner_label) == (RunStatus.DONE, "DONE")
        assert not world.nodes[node].unschedulable
        assert not wizard.view.cordoned
        assert "node-4" in wizard.read_page("now")
        assert "Lease" not in wizard.read_page("journal")
        await wizard.press("v")
        journal, texts = wizard.read_page("journal"), {event.kind: event.text for event in engine.journal.events}
        entries = [texts[kind] for kind in ("cordon", "evict", "gone", "uncordon")]
        assert [journal.index(entry) for entry in entries] == sorted(journal.index(entry) for entry in entries)
        assert world.elections == 1
        await wizard.press("enter")
        await wizard.wait_for_screen(MainScreen)


@pytest.mark.slow
async def test_run_is_paused_resumed_aborted_and_uncordoned_with_keys(tmp_path: Path) -> None:
    async with open_simulated_wizard(tmp_path, seed=2) as wizard:
        node, clock = wizard.leader.node, wizard.harness.clock
        await wizard.review_node(node)
        await wizard.start_run()
        engine = wizard.engine
        await clock.advance_until(lambda: node in engine.run.cordoned)
        await wizard.press("space")
        await clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "PAUSED"
        evicted = len(wizard.harness.world.evicted)
        later = clock.now() + 60
        await clock.advance_until(lambda: clock.now() > later)
        assert len(wizard.harness.world.evicted) == evicted
        await wizard.wait_for_paint()
        await wizard.press("space")
        assert engine.run.status is RunStatus.RUNNING
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await clock.advance_until(lambda: engine.run.status.has_ended)
        await wizard.wait_for_screen(RunScreen)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "ABORTED"
        assert f"kubectl uncordon {node}" in wizard.read_page("now")
        world = wizard.harness.world
        assert world.nodes[node].unschedulable
        for pod in world.list_members():  # an uncordon needs no quorum
            world.freeze(pod, math.inf)
        await wizard.wait_for_paint()
        await wizard.press("u")
        await clock.advance_until(lambda: isinstance(wizard.app.screen, ConfirmScreen))
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await clock.advance_until(lambda: not world.nodes[node].unschedulable)
        await wizard.wait_for_paint()
        await wizard.wait_until(lambda: not wizard.view.cordoned)
        assert "kubectl" not in wizard.read_page("now")
        assert "Uncordon" not in wizard.enabled_hints


@pytest.mark.slow
async def test_unresponsive_member_blocks_run_until_it_is_serving(tmp_path: Path) -> None:
    async with open_simulated_wizard(tmp_path, seed=3) as wizard:
        world, clock = wizard.harness.world, wizard.harness.clock
        target, frozen = [pod for pod in world.list_members() if pod.uid != world.leader]
        await wizard.review_node(target.node)
        world.freeze(frozen, math.inf)
        await wizard.start_run()
        engine = wizard.engine
        await clock.advance_until(lambda: any(not gate.is_open for gate in engine.run.gates))
        later = clock.now() + 30
        await clock.advance_until(lambda: clock.now() > later)
        await wizard.wait_for_paint()
        assert wizard.banner_label in ("WAITING", "BLOCKED")
        assert frozen.name in wizard.read_page("now")
        assert target.name not in {key.name for key in world.evicted}
        assert not world.nodes[target.node].unschedulable
        frozen.frozen_until = clock.now()
        await clock.advance_until(lambda: engine.run.node is not None and engine.run.node.step is NodeStep.HOLD)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "DRAINED"
        assert target.name in {key.name for key in world.evicted}


@pytest.mark.slow
async def test_second_u_does_not_release_next_node(tmp_path: Path) -> None:
    async with open_simulated_wizard(tmp_path) as wizard:
        world, clock = wizard.harness.world, wizard.harness.clock
        # The next hold follows at once on a node without pods.
        for name in ("node-5", "node-6"):
            world.nodes[name] = SimNode(name, f"uid-{name}")
        wizard.sync_store()
        await wizard.review_nodes("node-5", "node-6")
        await wizard.start_run()
        engine = wizard.engine
        first, second = (node.name for node in engine.run.nodes)
        await clock.advance_until(lambda: engine.run.nodes[0].is_held)
        await wizard.wait_for_paint()
        await wizard.press("u")
        await clock.advance_until(lambda: engine.run.nodes[1].is_held)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "DRAINED"
        locked_message = wizard.view.headline.message
        await wizard.press("u")
        assert second in wizard.view.notice
        later = clock.now() + 60
        await clock.advance_until(lambda: clock.now() > later)
        await wizard.wait_for_paint()
        assert (world.nodes[first].unschedulable, world.nodes[second].unschedulable) == (False, True)
        assert wizard.view.headline.message != locked_message
        assert wizard.banner_label == "DRAINED"
        await wizard.press("u")
        await clock.advance_until(lambda: engine.run.status is RunStatus.DONE)
        assert not world.nodes[second].unschedulable


@pytest.mark.slow
async def test_closing_wizard_does_not_stop_run(tmp_path: Path) -> None:
    async with open_simulated_wizard(tmp_path, seed=4) as wizard:
        await wizard.review_node(wizard.leader.node)
        await wizard.start_run()
        engine = wizard.engine
        await wizard.press("d")
        await wizard.wait_for_screen(MainScreen)
        await wizard.harness.clock.advance_until(
            lambda: engine.run.node is not None and engine.run.node.step is NodeStep.HOLD
        )
        wizard.sync_store()
        await wizard.press("m")
        await wizard.wait_for_screen(RunScreen)
        await wizard.wait_for_paint()
        assert wizard.banner_label == "DRAINED"
        assert next(event.text for event in engine.journal.events if event.kind == "rejoined") in wizard.read_page(
            "journal"
        )


@pytest.mark.slow
async def test_no_message_outlives_the_run(tmp_path: Path) -> None:
    """The answer to `u` was a toast, which stayed over the summary."""
    async with open_simulated_wizard(tmp_path) as wizard:
        await wizard.review_node(wizard.leader.node)
        await wizard.start_run()
        engine, clock = wizard.engine, wizard.harness.clock
        await clock.advance_until(lambda: engine.run.nodes[0].is_held)
        await wizard.wait_for_paint()
        await wizard.press("u")
        await clock.advance_until(lambda: engine.run.status.has_ended)
        await wizard.wait_for_paint()
        assert (wizard.view.notice, list_notifications(wizard.pilot)) == ("", [])


@pytest.mark.slow
@pytest.mark.parametrize("is_cordoned", [True, False])
async def test_aborted_run_leads_to_its_report_and_its_resume(tmp_path, is_cordoned):
    async with open_simulated_wizard(tmp_path) as wizard:
        node, clock = wizard.leader.node, wizard.harness.clock
        await wizard.review_node(node)
        await wizard.start_run()
        engine = wizard.engine
        await clock.advance_until(lambda: engine.run.node.is_held)
        engine.send_command(RunCommand(CommandKind.ABORT))
        await clock.advance_until(wizard.harness.service.task.done)
        wizard.harness.world.nodes[node].unschedulable = is_cordoned
        await wizard.wait_for_paint()
        await wizard.press("p")
        await wizard.wait_until(lambda: f"Report  {engine.run.id} aborted" in read_screen(wizard.pilot))
        await wizard.press("escape")
        await wizard.wait_for_screen(RunScreen)
        await wizard.press("R")
        await wizard.harness.run_until_complete(clock.sleep(5))
        await wizard.wait_for_screen(ConfirmScreen)
        assert wizard.engine is engine
        await wizard.press("y")
        await clock.advance_until(lambda: wizard.engine is not engine)
        await wizard.wait_for_screen(RunScreen)
        assert wizard.engine.run.id == engine.run.id
        wizard.engine.send_command(RunCommand(CommandKind.ABORT))
        await clock.advance_until(wizard.harness.service.task.done)
