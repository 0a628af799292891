"""Tests that drive the node picker with keys."""

import re
from pathlib import Path

import pytest
from textual.events import Key
from textual.widgets import Input

from tests.real_names import GKE, REAL_NAMES
from tests.ui.fakes import make_node
from tests.ui.helpers import read_screen
from tests.ui.maintenance.fake_service import FakeMaintenanceService, start_wizard
from tests.ui.maintenance.named_cluster import SIZES, start_named_wizard
from zktui.core.interfaces.deltas import SourceKind
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.safety.model.errors import NoNodesError
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.widgets.table import Grid


async def test_marked_nodes_are_reviewed(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        grid = wizard.app.screen.query_one(Grid)
        await wizard.wait_until(lambda: len(grid.rows) == 4)
        assert [cell.text for cell in grid.rows[1].cells[3:5]] == ["zk-1", "★ leader"]
        await wizard.press("space", "down", "space")
        assert "node-1 and node-2" in wizard.read_page("selection")
        assert re.search("★ .*zk-1", wizard.read_page("selection"))
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert wizard.service.reviews == [(("node-1", "node-2"), Options())]


@pytest.mark.slow
async def test_keys_typed_fast_keep_their_order(tmp_path: Path) -> None:
    """A mark must not overtake a cursor movement, or the wrong node would be drained."""
    async with start_wizard(tmp_path) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        for key in ("down", "down", "space", "enter"):
            wizard.app.post_message(Key(key, " " if key == "space" else None))
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: bool(wizard.service.reviews))
        assert wizard.service.reviews[0][0] == ("node-3",)
        await wizard.press("o")
        await wizard.wait_for_screen(OptionsScreen)
        for key in ("down", "space", "down", "down", "down", "right", "3", "0", "enter"):
            wizard.app.post_message(Key(key, {"space": " ", "3": "3", "0": "0"}.get(key)))
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 2)
        assert wizard.service.reviews[1][1] == Options(delete_emptydir_data=True, hold=Hold(HoldKind.SECONDS, 30.0))


async def test_node_under_cursor_is_reviewed_without_marks(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        await wizard.press("down", "down", "enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.service.reviews[0][0] == ("node-3",)


async def test_e_marks_every_node_with_member(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        await wizard.press("e")
        assert "node-1, node-2 and node-3" in wizard.read_page("selection")
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.service.reviews[0][0] == ("node-1", "node-2", "node-3")


async def test_e_also_marks_empty_node_needed_for_placement(tmp_path: Path) -> None:
    """This matches `--ensemble-nodes`. A review that is requested during the read covers all of these nodes."""
    service = FakeMaintenanceService()
    service.selected_nodes = ("node-1", "node-2", "node-3", "node-4")
    service.gate.clear()
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        await wizard.press("e")
        assert wizard.read_page("selection").startswith(" … ")
        await wizard.press("enter")
        assert "review opens" in wizard.read_page("selection")
        assert not service.reviews
        service.gate.set()
        await wizard.wait_for_screen(ReviewScreen)
        assert service.reviews[0][0] == ("node-1", "node-2", "node-3", "node-4")
        await wizard.press("escape")
        await wizard.wait_for_screen(SelectNodesScreen)
        assert re.search("spare.*: node-4", wizard.read_page("selection"))


async def test_e_shows_read_error_before_review(tmp_path: Path) -> None:
    service = FakeMaintenanceService()
    service.selected_nodes = NoNodesError("The pods of default/zk can't be read: forbidden.")
    service.gate.clear()
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        await wizard.press("e", "enter")
        service.gate.set()
        await wizard.wait_until(lambda: "can't be read: forbidden." in wizard.read_page("selection"))
        assert isinstance(wizard.app.screen, SelectNodesScreen)
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert service.reviews[0][0] == ("node-1", "node-2", "node-3")


async def test_x_cancels_pending_node_selection(tmp_path: Path) -> None:
    service = FakeMaintenanceService()
    service.selected_nodes = ("node-1", "node-2", "node-3", "node-4")
    service.gate.clear()
    async with start_wizard(tmp_path, service) as wizard:
        grid = wizard.app.screen.query_one(Grid)
        await wizard.wait_until(lambda: len(grid.rows) == 4)
        await wizard.press("e", "x")
        service.gate.set()
        await wizard.pilot.pause()
        assert not grid.marks
        assert not wizard.read_page("selection").startswith(" … ")


async def test_e_reports_when_no_node_has_member(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        wizard.world.unschedule_pods()
        await wizard.press("e")
        assert wizard.read_page("selection").startswith(" ! ")
        assert not wizard.app.screen.query_one(Grid).marks


@pytest.mark.slow
async def test_label_selector_marks_nodes_while_typing(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        for name, pool in (("node-1", "a"), ("node-2", "b"), ("node-3", "zk"), ("node-4", "zk")):
            wizard.world.upsert(SourceKind.NODES, make_node(name, labels={"pool": pool}))
        grid = wizard.app.screen.query_one(Grid)
        await wizard.wait_until(lambda: len(grid.rows) == 4)
        await wizard.press("space", "l", *"pool")
        assert len(grid.marks) == 4
        await wizard.press("equals_sign", "z")
        assert grid.marks == {"uid-node-1"}
        assert re.match(" ! .*pool=z", wizard.read_page("selection"))
        await wizard.press("k")
        assert grid.marks == {"uid-node-1", "uid-node-3", "uid-node-4"}
        await wizard.press("enter")
        assert grid.has_focus
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.service.reviews[0][0] == ("node-1", "node-3", "node-4")


@pytest.mark.slow
async def test_cancelled_or_invalid_selector_marks_nothing(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        grid = wizard.app.screen.query_one(Grid)
        await wizard.wait_until(lambda: len(grid.rows) == 4)
        await wizard.press("down", "space", "l", *"pool", "equals_sign", "left_parenthesis")
        assert re.match(r" ! .*'pool=\('", wizard.read_page("selection"))
        assert grid.marks == {"uid-node-2"}
        await wizard.press("escape")
        await wizard.press("l", "exclamation_mark", *"pool")
        assert len(grid.marks) == 4
        await wizard.press("escape")
        assert grid.marks == {"uid-node-2"}
        assert isinstance(wizard.app.screen, SelectNodesScreen)
        await wizard.press("x")
        assert not grid.marks


async def test_letters_typed_into_selector_trigger_no_bindings(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        grid = wizard.app.screen.query_one(Grid)
        await wizard.wait_until(lambda: len(grid.rows) == 4)
        await wizard.press("l", *"exl")
        assert wizard.app.screen.query_one(Input).value == "exl"
        assert not grid.marks


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("names", REAL_NAMES.values(), ids=REAL_NAMES)
async def test_cursor_starts_on_given_node_whose_full_name_is_shown_and_copied(tmp_path, names, size):
    async with start_named_wizard(tmp_path, names, size, cursor_node=names.nodes[29]) as wizard:
        for name in (names.nodes[29], names.nodes[28]):
            lines = read_screen(wizard.pilot).splitlines()
            assert any(line.split()[:2] == [name, "y"] for line in lines)
            assert name.partition(".")[0][-4:] in next(line for line in lines if line.startswith("▸"))
            await wizard.press("y", "up")
            assert wizard.app.clipboard == name
        assert not wizard.app.screen.query_one(Grid).marks


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("ready", [False, None])
async def test_safety_columns_outlast_long_names_and_pressure(tmp_path, ready):
    async with start_named_wizard(tmp_path, GKE, SIZES[0]) as wizard:
        node = make_node(GKE.nodes[1], ready=ready, unschedulable=True, pressures=("MemoryPressure", "DiskPressure"))
        wizard.world.upsert(SourceKind.NODES, node)
        await wizard.wait_until(lambda: "NotReady" in read_screen(wizard.pilot))
        row = next(line for line in read_screen(wizard.pilot).splitlines() if "NotReady" in line)
        assert all(text in row for text in (GKE.nodes[1][-4:], "Cordoned", "★ leader"))


async def test_m_puts_cursor_on_node_of_selected_member_and_marks_nothing(tmp_path):
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("escape", "down", "down", "m")
        await wizard.wait_for_screen(SelectNodesScreen)
        grid = wizard.app.screen.query_one(Grid)
        assert (grid.cursor_uid, grid.marks) == ("uid-node-3", frozenset())
