"""A fake maintenance service, and helpers that open the app and the wizard on it."""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

from textual.events import Key
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint
from tests.ui.maintenance import run_states
from tests.ui.maintenance.driver import WIDE, WizardDriver
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.options import OptionChanges, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.document import seems_active
from zktui.maintenance.service import MaintenanceService
from zktui.safety.model.errors import NoNodesError, RunInProgressError, RunStartError
from zktui.safety.model.finding import Action
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import open_wizard
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.maintenance.unfinished import UnfinishedScreen


class FakeMaintenanceService:
    """A maintenance service that returns the results set by the test and records its calls."""

    def __init__(self, plan: Plan | None = None, *, read_only: bool = False) -> None:
        self.plan = plan or run_states.make_review_plan()
        self.read_only = read_only
        self.can_exec = True
        self.engine: run_states.FakeEngine | None = None
        self.reviews: list[tuple[tuple[str, ...], Options]] = []
        self.start_error: RunInProgressError | None = None
        self.gate = asyncio.Event()
        self.gate.set()
        self.read_failures: tuple[ReadFailure, ...] = ()
        self.unfinished_runs: tuple[UnfinishedRun, ...] = ()
        self.scan_count = 0
        self.cordon_calls: list[tuple[str, bool]] = []
        self.cordon_errors: dict[str, RunStartError] = {}
        self.takeovers: list[tuple[str, str, str]] = []
        """The action, run ID and confirmation of each call to `resume` or `abandon`."""
        self.resume_changes: list[OptionChanges | None] = []
        self.action_error: RunStartError | None = None
        self.notes: list[str] = []
        """The note that each run was started with."""
        self.remediations: list[tuple[Action, str]] = []
        """The action and confirmation of each call to `remediate`."""
        self.selected_nodes: tuple[str, ...] | NoNodesError = ("node-1", "node-2", "node-3")
        """The result or error of `select_nodes`, which blocks until `gate` is set."""

    async def select_nodes(
        self, selector: str = "", *, ensemble_nodes: bool = False, ensemble: EnsembleKey | None = None
    ) -> tuple[str, ...]:
        assert (selector, ensemble_nodes) == ("", True)
        await self.gate.wait()
        if isinstance(self.selected_nodes, NoNodesError):
            raise self.selected_nodes
        return self.selected_nodes

    async def set_cordon(self, node: Node, *, unschedulable: bool, only_run_id: str = "") -> str:
        self.cordon_calls.append((node.name, unschedulable))
        if node.name in self.cordon_errors:
            raise self.cordon_errors[node.name]
        return ""

    async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
        self.scan_count += 1
        return self.unfinished_runs

    async def remediate(self, action: Action, confirmation: str = "", acknowledged=frozenset()) -> str:
        self.remediations.append((action, confirmation))
        if self.action_error is not None:
            raise self.action_error
        self.plan = run_states.make_review_plan()
        return "Done: a budget for zk."

    async def resume(
        self, run: UnfinishedRun, confirmation: str = "", *, changes: OptionChanges | None = None
    ) -> run_states.FakeEngine:
        self.resume_changes.append(changes)
        return self._take_over("resume", run, confirmation)

    async def abandon(self, run: UnfinishedRun, confirmation: str = "") -> run_states.FakeEngine:
        return self._take_over("abandon", run, confirmation)

    def _take_over(self, action: str, run: UnfinishedRun, confirmation: str) -> run_states.FakeEngine:
        self.takeovers.append((action, run.run_id, confirmation))
        if self.action_error is not None:
            raise self.action_error
        self.engine = run_states.make_engine(
            run_states.STATES["hold-unschedulable" if action == "resume" else "aborted"]()
        )
        return self.engine

    async def review(self, nodes: Sequence[str], options: Options) -> Plan:
        self.reviews.append((tuple(nodes), options))
        await self.gate.wait()
        return self.plan

    def start(self, plan: Plan, note: str = "") -> run_states.FakeEngine:
        assert (plan.nodes, plan.unacknowledged) == (self.plan.nodes, ())
        if self.start_error is not None:
            raise self.start_error
        self.notes.append(note)
        self.engine = run_states.make_engine(run_states.STATES["acquire"]())
        return self.engine


class FakeServiceWizardDriver(WizardDriver):
    """Drives the wizard on a `FakeMaintenanceService`."""

    def __init__(self, pilot: Pilot[None], app: ZktuiApp, service: FakeMaintenanceService, world: FakeWorld) -> None:
        super().__init__(pilot, app)
        self.service = service
        self.world = world

    @property
    def engine(self) -> run_states.FakeEngine:
        assert self.service.engine is not None
        return self.service.engine


@asynccontextmanager
async def start_wizard(
    state_dir: Path, service: FakeMaintenanceService | None = None, run_state: str = "", size: tuple[int, int] = WIDE
) -> AsyncGenerator[FakeServiceWizardDriver]:
    """Open the wizard on a healthy ensemble. If `run_state` is given, open it on a run in that state."""
    world = FakeWorld()
    world.set_ensemble()
    service = service or FakeMaintenanceService()
    if run_state:
        service.engine = run_states.make_engine(run_states.STATES[run_state]())
    app = ZktuiApp(world.make_session(state_dir, maintenance=cast(MaintenanceService, service)))
    async with app.run_test(size=size) as pilot:
        wizard = FakeServiceWizardDriver(pilot, app, service, world)
        if run_state and service.engine and service.engine.run.status.has_ended:
            app.push_screen(RunScreen(app.session, service.engine))
        else:
            open_wizard(app, app.session, world.key)
        await wizard.wait_for_screen(RunScreen if run_state else SelectNodesScreen)
        yield wizard


class UnfinishedRunDriver(WizardDriver):
    service: FakeMaintenanceService
    world: FakeWorld


@asynccontextmanager
async def start_app(
    folder: Path, *runs: UnfinishedRun, size: tuple[int, int] = WIDE, read_only: bool = False
) -> AsyncGenerator[UnfinishedRunDriver]:
    """Start the app with the given unfinished runs."""
    world = FakeWorld()
    world.set_ensemble()
    service = FakeMaintenanceService(read_only=read_only)
    service.unfinished_runs = runs
    app = ZktuiApp(world.make_session(folder, maintenance=cast(MaintenanceService, service)))
    async with app.run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        wizard = UnfinishedRunDriver(pilot, app)
        wizard.service, wizard.world = service, world
        await wizard.wait_until(lambda: service.scan_count > 0)
        if runs and all(seems_active(run, TIMESTAMP) for run in runs):
            await wizard.wait_until(lambda: "u show run" in read_screen(pilot))
            await wizard.press("u")
        if runs:
            await wizard.wait_for_screen(UnfinishedScreen)
        yield wizard


@asynccontextmanager
async def open_review(folder, options=None, *, can_exec=True):
    service = FakeMaintenanceService(run_states.make_plan(options))
    service.can_exec = can_exec
    async with start_wizard(folder, service, size=(80, 23)) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        yield wizard


async def edit_work(wizard, *keys):
    """Type the keys into the work's options in one burst, and return the options of the review that follows."""
    reviews = len(wizard.service.reviews)
    await wizard.press("x")
    await wizard.wait_for_screen(OptionsScreen)
    for key in (*keys, "enter"):
        wizard.app.post_message(Key(key, " " if key == "space" else key if len(key) == 1 else None))
    await wizard.wait_for_screen(ReviewScreen)
    assert len(wizard.service.reviews) == reviews + 1
    return wizard.service.reviews[-1][1]
