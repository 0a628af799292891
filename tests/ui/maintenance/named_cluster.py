"""The wizard on 30 nodes with real names, reviewed by the real planner."""

from contextlib import asynccontextmanager

from tests.real_names import ENSEMBLE
from tests.ui.fakes import FakeWorld, make_node
from tests.ui.helpers import wait_for_paint
from tests.ui.maintenance.fake_service import FakeMaintenanceService, FakeServiceWizardDriver
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, make_drain_plan, make_named_world, no_edit
from zktui.core.interfaces.deltas import SourceKind
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.select_nodes import SelectNodesScreen

SIZES = [(80, 23), (140, 40)]


class PlanningService(FakeMaintenanceService):
    def __init__(self, node_names, edit):
        super().__init__()
        self._world, self._edit = make_named_world(node_names), edit

    async def review(self, nodes, options):
        self.plan = make_drain_plan(self._world, tuple(nodes), options, self._edit)
        return await super().review(nodes, options)


@asynccontextmanager
async def start_named_wizard(folder, names, size, options=PLAN_OPTIONS, *, edit=no_edit, cursor_node=""):
    """Open the node picker. Its fifth node is cordoned."""
    world = FakeWorld(name=ENSEMBLE, context=names.context, node_names=names.nodes)
    world.set_ensemble(nodes=len(names.nodes))
    world.upsert(SourceKind.NODES, make_node(names.nodes[4], unschedulable=True))
    service = PlanningService(names.nodes, edit)
    app = ZktuiApp(world.make_session(folder, maintenance=service))
    async with app.run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        app.push_screen(SelectNodesScreen(app.session, world.key, options, cursor_node))
        wizard = FakeServiceWizardDriver(pilot, app, service, world)
        await wizard.wait_for_screen(SelectNodesScreen)
        yield wizard
