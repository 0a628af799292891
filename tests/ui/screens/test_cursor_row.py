"""In every table, sorted and filtered, a key acts on the row that the screen shows under the cursor."""

import dataclasses
import re
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

import zktui.tui
from tests.ui.checks.driver import read_details, run_checks_in_pane
from tests.ui.fakes import TIMESTAMP, FakeFaultInjector, FakeWorld, add_ensemble
from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from tests.ui.maintenance.fake_service import start_app, start_wizard
from tests.ui.reports.past_runs import BROKEN_RUN, DONE_RUN, UNATTENDED_RUN, make_reader, open_runs_screen
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.tui.app import ZktuiApp
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.screens.contexts import ContextsScreen
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Grid
from zktui.tui.znodes.transfer import ComparisonScreen
from zktui.tui.znodes.tree import ZnodeTree
from zktui.util.short_names import ShortNames
from zktui.znodes.edit.apply_diff import Comparison
from zktui.znodes.transfer.diff import Difference, DifferenceKind
from zktui.znodes.transfer.export_format import ZnodeRecord

pytestmark = pytest.mark.slow

SIZE = (160, 45)
TESTED_MODULES = {
    "checks/pane.py",
    "ensemble/members.py",
    "ensemble/nodes.py",
    "ensemble/picker.py",
    "logs/incident.py",
    "maintenance/panels/node_table.py",
    "maintenance/select_nodes.py",
    "maintenance/unfinished.py",
    "reports/screen.py",
    "screens/contexts.py",
    "screens/fault_injection.py",
    "znodes/search.py",
    "znodes/transfer.py",
}


@pytest.mark.smoke
def test_every_table_is_tested_here():
    root = Path(zktui.tui.__file__).parent
    with_table = {str(p.relative_to(root)) for p in root.rglob("*.py") if re.search(r"Grid\(|\(Grid,", p.read_text())}
    assert with_table - {"widgets/table.py"} == TESTED_MODULES


@pytest.fixture(params=["sorted", "filtered"])
def point(request):
    """Return a function that moves a row to another line and puts the cursor on it. It returns the row's name."""

    async def point_at_moved_row(pilot, name_pattern, *, can_filter=True):
        await wait_until(pilot, lambda: isinstance(pilot.app.focused, Grid) and len(pilot.app.focused.rows) > 1)
        grid = pilot.app.focused
        assert isinstance(grid.parent, GridPane) is can_filter

        def list_names():
            lines = (grid.render_line(y).text for y in range(1, min(grid.size.height, len(grid.rows) + 1)))
            return [match[0] if (match := re.search(name_pattern, line)) else "" for line in lines]

        def list_moved():
            return [name for name, old in zip(list_names(), before, strict=False) if name and name != old]

        before = list_names()
        if request.param == "filtered" and can_filter:
            await pilot.press("slash", *next(filter(None, reversed(before))), "enter")
        else:
            for key in "sS" * len(grid.columns):
                await pilot.press(key) if not list_moved() else None
        await pilot.pause()
        name = list_moved()[0]
        await pilot.press("home", *["down"] * list_names().index(name))
        assert any("▸" in line and name in line for line in read_screen(pilot).splitlines())
        return name

    return point_at_moved_row


@asynccontextmanager
async def run_app(session, **options):
    async with ZktuiApp(session, **options).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        yield pilot


async def wait_for_title(pilot, name):
    """Wait until the details screen, and not the table, names the object in its first lines."""
    await wait_until(pilot, lambda: pilot.app.screen is not get_main_screen(pilot))
    await wait_until(pilot, lambda: name in "".join(read_screen(pilot).splitlines()[:2]))


@pytest.mark.smoke
@pytest.mark.parametrize(("key", "pattern"), [("1", r"zk-\d"), ("n", r"node-\d")], ids=["members", "nodes"])
async def test_main_screen(session, point, key, pattern):
    async with run_app(session) as pilot:
        await pilot.press(key)
        name = await point(pilot, pattern)
        await pilot.press("y")
        assert pilot.app.clipboard == name
        await pilot.press("enter")
        await wait_for_title(pilot, name)


async def test_ensembles(world, session, point):
    add_ensemble(world)
    async with run_app(session) as pilot:
        await pilot.press("e")
        name = await point(pilot, r"\b(zk|zoo)\b")
        await pilot.press("enter")
        await wait_until(pilot, lambda: pilot.app.screen is get_main_screen(pilot))
        assert get_main_screen(pilot).ensemble.key.name == name


async def test_contexts(session, point):
    context = dataclasses.replace(session.context, contexts=("ctx-a", "ctx-b", "ctx-c"))
    async with run_app(session) as pilot:
        chosen = []
        pilot.app.push_screen(ContextsScreen(session.settings, context, ShortNames()), chosen.append)
        name = await point(pilot, r"ctx-\w")
        await pilot.press("enter")
        await wait_until(pilot, lambda: bool(chosen))
        assert chosen[0].context == name


async def test_faults(session, point):
    injector = FakeFaultInjector()
    async with run_app(session, fault_injector=injector) as pilot:
        await pilot.press("b")
        name = await point(pilot, "kill-member|nothing")
        await pilot.press("enter")
        await wait_until(pilot, lambda: bool(injector.applied))
        assert [choice.name for choice in injector.applied] == [name]


@pytest.mark.parametrize("point", ["filtered"], indirect=True)  # The checks stay in the order of their chapters.
async def test_checks(world, session, point):
    async with run_app(session) as pilot:
        await run_checks_in_pane(pilot, world)
        results = get_main_screen(pilot).query_one("#checks").results.values()
        titles = [re.escape(check.title) for result in results for check in result.checks]
        assert await point(pilot, "|".join(titles)) in read_details(pilot).splitlines()[0]


async def test_incident_timeline(world, session, point):
    text = "2026-09-21 14:13:18,000 [myid:1] - WARN  [main:Log@1] - fsync-ing the write ahead log in SyncThread:1 took"
    for n in range(3):
        line = LogLine(f"zk-{n}", f"uid-zk-{n}", format_log_stamp(TIMESTAMP - 900 + 300 * n), f"{text} 4210ms which")
        world.logs.history[line.uid] = [line]
    async with run_app(session) as pilot:
        await pilot.press("2", "i")
        name = await point(pilot, r"zk-\d")
        assert pilot.app.screen.query_one("#evidence Page").text.split(":")[0].strip() == name


async def test_past_runs(session, point):
    runs = {"done": DONE_RUN, "unattended": UNATTENDED_RUN, "broken": BROKEN_RUN}
    async with run_app(session) as pilot:
        await open_runs_screen(pilot, RunsScreen(session, make_reader(*runs.values())), rows=3)
        name = await point(pilot, "|".join(runs))
        await pilot.press("enter")
        assert f"Report  {runs[name].id}" in read_screen(pilot)


@pytest.mark.parametrize("keys", [("F", "x", "enter"), ("T",)], ids=["search", "sizes"])
async def test_znode_results(tmp_path, point, keys):
    world = FakeWorld()
    world.set_ensemble()
    memory = FakeSharedClient().populate(aa=b"xxx", bb=b"xx", cc=b"x")
    async with run_app(make_shared_session(world, memory, tmp_path)) as pilot:
        await pilot.press("3")
        await wait_until(pilot, lambda: "cc" in read_screen(pilot))
        await pilot.press(*keys)
        await wait_until(pilot, lambda: "complete" in read_screen(pilot))
        name = await point(pilot, r"/(aa|bb|cc)")
        await pilot.press("enter")
        await wait_until(pilot, lambda: get_main_screen(pilot).query_one(ZnodeTree).cursor == name)


async def test_comparison(session, point):
    differences = [
        Difference(path, (DifferenceKind.DATA,), ZnodeRecord(path, f"old {path}".encode()), ZnodeRecord(path, b"new"))
        for path in ("/aa", "/bb", "/cc")
    ]
    async with run_app(session) as pilot:
        applied = []
        screen = ComparisonScreen(Comparison("/", "", differences), "/other", read_only=False)
        pilot.app.push_screen(screen, applied.append)
        name = await point(pilot, r"/(aa|bb|cc)")
        assert f"-old {name}" in read_screen(pilot)
        await pilot.press("space", "enter")
        await wait_until(pilot, lambda: bool(applied))
        assert [difference.path for difference in applied[0]] == [name]


@pytest.mark.parametrize("point", ["sorted"], indirect=True)
@pytest.mark.parametrize("keys", [("enter",), ("space", "down", "enter")], ids=["cursor", "mark"])
async def test_node_selection(tmp_path, point, keys):
    async with start_wizard(tmp_path, size=SIZE) as wizard:
        name = await point(wizard.pilot, r"node-\d", can_filter=False)
        await wizard.press(*keys)
        await wizard.wait_until(lambda: bool(wizard.service.reviews))
        assert wizard.service.reviews[0][0] == (name,)


@pytest.mark.parametrize("point", ["sorted"], indirect=True)
async def test_unfinished_runs(tmp_path, point):
    runs = [run_states.make_unfinished_run(run_id=f"run-{letter}") for letter in "abc"]
    async with start_app(tmp_path, *runs, size=SIZE) as wizard:
        name = await point(wizard.pilot, r"run-\w", can_filter=False)
        await wizard.press("a")
        await wizard.press("y")
        await wizard.wait_until(lambda: bool(wizard.service.takeovers))
        assert [run_id for _, run_id, _ in wizard.service.takeovers] == [name]


async def test_nodes_of_a_run_keep_their_order(tmp_path):
    async with start_wizard(tmp_path, run_state="gates", size=SIZE) as wizard:
        table = wizard.app.screen.query_one(Grid)
        order = [row.uid for row in table.rows]
        await wizard.pilot.click(table, offset=(4, 1))
        await wizard.press("S", "down", "y")
        assert [row.uid for row in table.rows] == order
        assert re.search(rf"▸ {wizard.app.clipboard} ", read_screen(wizard.pilot))
