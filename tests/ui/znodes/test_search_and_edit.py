"""Tests for searching and editing znodes with keys, including the cases in which nothing may be written."""

import gzip
import zlib
from pathlib import Path

import pytest
from textual.widgets import Input

from tests.ui.fakes import FakeWorld
from tests.ui.pane_app import read_lines, type_text
from tests.ui.znodes.driver import open_znode_pane, stub_editor, wait_for_texts
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from tests.waiting import wait_until
from zktui.core.interfaces.znodes import CreateMode, SetDataOp, WatchEventType
from zktui.tui.znodes.diff import DiffScreen
from zktui.znodes.edit.conflict import has_conflict_markers, merge_with_markers

pytestmark = pytest.mark.slow


@pytest.fixture
def memory() -> FakeSharedClient:
    client = FakeSharedClient().populate(
        app__one=b"red", app__two=b"blue", app__two__deep=b"Red wine", other=b"x" * 500
    )
    assert isinstance(client, FakeSharedClient)
    return client


@pytest.mark.smoke
async def test_find_streams_matches_and_enter_goes_to_znode(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path
) -> None:
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await pilot.press("F")
        await type_text(pilot, "red")
        await pilot.press("enter")
        await wait_for_texts(driver, "/app/one", "/app/two/deep", "…Red wine…", "2 found", "complete")
        await pilot.press("down", "enter")
        await wait_until(lambda: driver.tree.cursor == "/app/two/deep", "the cursor to reach the match")


async def test_subtree_sizes_are_listed(world: FakeWorld, memory: FakeSharedClient, tmp_path: Path) -> None:
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await pilot.press("T")
        await wait_for_texts(driver, "/other", "500 B", "/app", "15 B", "complete")
        await pilot.press("escape")


@pytest.mark.smoke
async def test_edit_shows_diff_and_undo_restores_value(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    editor_inputs = stub_editor(monkeypatch, lambda text: f"{text}der\n")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "-red", "+redder", "/app/one · v0")
        assert memory.nodes["/app/one"].data == b"red", "nothing is written before the confirmation"
        await pilot.press("y")
        await wait_for_texts(driver, "version 1", "Press U")
        assert memory.nodes["/app/one"].data == b"redder", "the editor's trailing newline is stripped"
        assert editor_inputs == ["red"]
        await wait_until(lambda: read_lines(driver.data_view)[0][1:] == "redder", "the new value")
        await pilot.press("U")
        await wait_for_texts(driver, "Undo 'set /app/one'", "-redder", "+red")
        await pilot.press("y")
        await wait_until(lambda: memory.nodes["/app/one"].data == b"red", "the old value")


async def test_concurrent_change_is_merged_and_never_overwritten(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    editor_inputs = stub_editor(monkeypatch, lambda _: "mine", lambda _: "both")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "+mine")
        memory.commit_as_other_client(SetDataOp("/app/one", b"theirs", 0))
        await pilot.press("y")
        await wait_until(lambda: len(editor_inputs) == 2, "the editor to reopen")
        assert editor_inputs[1] == merge_with_markers("mine", "theirs")
        assert has_conflict_markers(editor_inputs[1])
        await wait_for_texts(driver, "-theirs", "+both", "Another client")
        assert memory.nodes["/app/one"].data == b"theirs"
        await pilot.press("down", "y")  # without another key between them, two presses of y count as one held key
        await wait_until(lambda: memory.nodes["/app/one"].data == b"both", "the merged value")


async def test_review_warns_of_broken_json_until_it_is_repaired(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    memory.commit_as_other_client(SetDataOp("/app/one", b'{"a": 1}', 0))
    stub_editor(monkeypatch, lambda _: '{"a": 2', lambda text: text + "}")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "was valid JSON", '+{"a": 2')
        await pilot.press("e")
        await wait_for_texts(driver, '+{"a": 2}')
        assert "JSON" not in driver.read_screen()


async def test_cancelling_diff_writes_nothing(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub_editor(monkeypatch, lambda _: "mine")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_until(lambda: isinstance(driver.app.screen, DiffScreen), "the diff screen")
        await pilot.press("escape")
        assert memory.nodes["/app/one"].data == b"red"
        assert not memory.commits


async def test_delete_counts_znodes_and_requires_full_path(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path
) -> None:
    memory.put("/app/live", b"", CreateMode.EPHEMERAL)
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down")
        await pilot.press("D")
        await wait_for_texts(driver, "Delete /app?", "5 znodes", "/app/live", "10.0.0.7")
        await type_text(pilot, "/ap")
        await pilot.press("enter")
        assert "/app" in memory.nodes
        await type_text(pilot, "p")
        await pilot.press("enter")
        await wait_until(lambda: "/app" not in memory.nodes, "the deletion")
        await wait_for_texts(driver, "Deleted /app", "app  deleted")
        await pilot.press("U")
        await wait_for_texts(driver, "Undo 'rm -r /app'")
        await pilot.press("y")
        await wait_until(lambda: "/app/two/deep" in memory.nodes, "the restored znodes")
        assert "/app/live" not in memory.nodes, "an ephemeral znode is not restored"


async def test_delete_warns_about_protected_descendant(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path
) -> None:
    memory.put("/kafka/brokers/ids/1", b"{}")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await pilot.press("g")
        await type_text(pilot, "kafka")
        await driver.press(pilot, "enter")
        await pilot.press("D")
        await wait_for_texts(driver, "/kafka/brokers/ids is protected")
        assert "/kafka/brokers/ids/1" in memory.nodes


async def test_create_adds_znode_and_selects_it(world: FakeWorld, memory: FakeSharedClient, tmp_path: Path) -> None:
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down")
        await pilot.press("C")
        await wait_for_texts(driver, "Create a znode")
        assert driver.app.screen.query_one("#path", Input).value == "/app/"
        await type_text(pilot, "new")
        await pilot.press("enter")
        await wait_until(lambda: driver.tree.cursor == "/app/new", "the new znode")
        assert memory.nodes["/app/new"].data is None


@pytest.mark.smoke
async def test_read_only_mode_disables_edit_keys(world: FakeWorld, memory: FakeSharedClient, tmp_path: Path) -> None:
    session = make_shared_session(world, memory, tmp_path, read_only=True)
    async with open_znode_pane(world, session, size=(250, 20)) as (driver, pilot):
        assert "search" in driver.list_footer_hints()
        assert not {"edit", "create", "delete", "undo"} & set(driver.list_footer_hints())
        await driver.press(pilot, "down", "E", "C", "D", "delete", "U")
        assert not driver.app.query_one(Input).has_focus
        assert not memory.commits


async def test_watched_subtree_updates_without_polling(
    world: FakeWorld, memory: FakeSharedClient, tmp_path: Path
) -> None:
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        driver.pane.recheck()
        await wait_until(lambda: "/app" in memory.watches, "a watch")
        await driver.wait_for_idle(pilot)
        stat_paths: list[str] = []
        original = world.znodes.get_stat
        world.znodes.get_stat = lambda path: (stat_paths.append(path), original(path))[1]
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert not [path for path in stat_paths if path.startswith("/app")]
        memory.commit_as_other_client(SetDataOp("/app/one", b"green", 0))
        memory.fire_watch(WatchEventType.CHANGED, "/app/one")
        await wait_until(lambda: read_lines(driver.data_view)[0][1:] == "green", "the new value")
        memory.put("/app/three", b"")
        memory.fire_watch(WatchEventType.CREATED, "/app/three")
        await wait_until(lambda: "      three" in driver.read_rows(), "the new child")


async def test_filter_without_a_match_leads_to_the_search(world, memory, tmp_path):
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "slash", *"deep")
        await wait_for_texts(driver, "no match; ^f")
        await pilot.press("ctrl+f", "enter")
        await wait_for_texts(driver, "/app/two/deep")


async def test_find_shows_the_match_in_a_compressed_value(world, memory, tmp_path):
    memory.put("/packed", gzip.compress(("ß" * 200 + " GRÜN").encode()))
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await pilot.press("F", *"grün", "enter")
        await wait_for_texts(driver, "/packed", "ßß GRÜN", "1 found")


async def test_conflict_in_compressed_json_is_merged_as_indented_text(world, memory, tmp_path, monkeypatch):
    memory.commit_as_other_client(SetDataOp("/app/one", gzip.compress(b'{"a":1,"b":2.0}'), 0))
    theirs = zlib.compress(b'{"a":5,"b":2.0}')
    inputs = stub_editor(monkeypatch, lambda text: text.replace("1", "7"), str, lambda _: '{"a": 12, "b": 2.0}')
    session = make_shared_session(world, memory, tmp_path)
    async with open_znode_pane(world, session, size=(120, 23)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, '-  "a": 1,', '+  "a": 7,', "gzip")
        memory.commit_as_other_client(SetDataOp("/app/one", theirs, 1))
        await pilot.press("y")
        await wait_for_texts(driver, "Conflict markers remain")
        assert inputs[1] == '{\n<<<<<<< yours\n  "a": 7,\n=======\n  "a": 5,\n>>>>>>> theirs\n  "b": 2.0\n}'

        await pilot.press("e")
        await wait_for_texts(driver, '+  "a": 12,')
        await pilot.press("y")
        await wait_for_texts(driver, "Press U")
        assert zlib.decompress(memory.nodes["/app/one"].data) == b'{"a":12,"b":2.0}'

        await pilot.press("U")
        await wait_for_texts(driver, '-  "a": 12,', '+  "a": 5,')
        await pilot.press("y")
        await wait_until(lambda: memory.nodes["/app/one"].data == theirs, "the old bytes")


async def test_new_white_space_in_compact_json_writes_nothing(world, memory, tmp_path, monkeypatch):
    memory.commit_as_other_client(SetDataOp("/app/one", gzip.compress(b"[1,2]"), 0))
    stub_editor(monkeypatch, lambda _: "[ 1, 2 ]\n")
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "No changes to /app/one")


async def test_review_of_one_long_line_starts_at_the_change(world, memory, tmp_path, monkeypatch):
    memory.commit_as_other_client(SetDataOp("/app/one", str(list(range(5000))).encode(), 0))
    stub_editor(monkeypatch, lambda text: text.replace("4000", "98765"))
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "- 4000,", "+ 98765,")


@pytest.mark.parametrize("editor", ["", "true"])
@pytest.mark.parametrize("data", [b"[" + b"1," * 20_000 + b"1]", gzip.compress(b"a\n" * 20_000)], ids=["json", "gzip"])
async def test_long_value_is_expanded_only_for_an_external_editor(world, memory, tmp_path, monkeypatch, editor, data):
    monkeypatch.setenv("VISUAL", editor)
    monkeypatch.setenv("EDITOR", editor)
    memory.commit_as_other_client(SetDataOp("/app/one", data, 0))
    inputs = stub_editor(monkeypatch, str)
    async with open_znode_pane(world, make_shared_session(world, memory, tmp_path)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await wait_for_texts(driver, "No changes", "" if editor else "$EDITOR")
    assert (inputs[0].count("\n") >= 20_000) == bool(editor)
