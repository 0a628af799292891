"""Searches and changes by keys: what is found, what is written, and what is not."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from textual.widgets import Input

from tests.ui.fakes import World
from tests.ui.pane_app import seen, type_in, until
from tests.ui.znodes.driver import Desk, desk
from tests.ui.znodes.memory_tree import Shared, session_over
from zktui.core.interfaces.znodes import CreateMode, SetDataOp, WatchEventType
from zktui.tui.znodes import edit as changing
from zktui.tui.znodes.progress import DiffScreen, has_conflict_markers, merge_with_markers


@pytest.fixture
def memory() -> Shared:
    made = Shared().make(app__one=b"red", app__two=b"blue", app__two__deep=b"Red wine", other=b"x" * 500)
    assert isinstance(made, Shared)
    return made


def editing(monkeypatch: pytest.MonkeyPatch, *edits: Callable[[str], str]) -> list[str]:
    """The editor makes these edits, one each time that it is opened; returns what it was given."""
    given: list[str] = []

    async def in_editor(_app: object, text: str, _name: str) -> str:
        given.append(text)
        return edits[len(given) - 1](text)

    monkeypatch.setattr(changing, "edit_text", in_editor)
    return given


async def shows(at: Desk, *texts: str) -> None:
    await until(lambda: all(text in at.screen_text() for text in texts), f"{texts} in\n{at.screen_text()}")


async def test_find_streams_names_and_values_and_enter_goes_there(world: World, memory: Shared, tmp_path: Path) -> None:
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await pilot.press("F")
        await type_in(pilot, "red")
        await pilot.press("enter")
        await shows(at, "/app/one", "/app/two/deep", "…Red wine…", "2 found in", "all read")
        await pilot.press("down", "enter")
        await until(lambda: at.tree.cursor == "/app/two/deep", "the znode that was found")


async def test_sizes_below_a_znode(world: World, memory: Shared, tmp_path: Path) -> None:
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await pilot.press("T")
        await shows(at, "/other", "500 B", "/app", "15 B", "all read")
        await pilot.press("escape")


async def test_edit_shows_the_difference_and_undo_puts_it_back(
    world: World, memory: Shared, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    given = editing(monkeypatch, lambda text: f"{text}der\n")
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await shows(at, "-red", "+redder", "/app/one · v0")
        assert memory.nodes["/app/one"].data == b"red", "nothing is written before it was asked"
        await pilot.press("y")
        await shows(at, "Wrote /app/one. U undoes it.")
        assert memory.nodes["/app/one"].data == b"redder", "without the end of line that editors add"
        assert given == ["red"]
        await until(lambda: seen(at.data_view)[0][1:] == "redder", "the new value")
        await pilot.press("U")
        await shows(at, "Undo the last change?", "set /app/one")
        await pilot.press("y")
        await until(lambda: memory.nodes["/app/one"].data == b"red", "the old value")


async def test_a_value_that_another_changed_meanwhile_is_merged_and_never_overwritten(
    world: World, memory: Shared, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    given = editing(monkeypatch, lambda _: "mine", lambda _: "both")
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await shows(at, "+mine")
        memory.by_another(SetDataOp("/app/one", b"theirs", 0))
        await pilot.press("y")
        await until(lambda: len(given) == 2, "the editor again")
        assert given[1] == merge_with_markers("mine", "theirs")
        assert has_conflict_markers(given[1])
        await shows(at, "-theirs", "+both", "Another client changed it meanwhile")
        assert memory.nodes["/app/one"].data == b"theirs"
        await pilot.press("y")
        await until(lambda: memory.nodes["/app/one"].data == b"both", "what both agree on")


async def test_leaving_the_difference_writes_nothing(
    world: World, memory: Shared, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    editing(monkeypatch, lambda _: "mine")
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down", "right", "right")
        await pilot.press("E")
        await until(lambda: isinstance(at.app.screen, DiffScreen), "the difference")
        await pilot.press("escape")
        assert memory.nodes["/app/one"].data == b"red"
        assert not memory.commits


async def test_delete_counts_first_and_wants_the_path_in_full(world: World, memory: Shared, tmp_path: Path) -> None:
    memory.put("/app/live", b"", CreateMode.EPHEMERAL)
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down")
        await pilot.press("D")
        await shows(at, "Delete /app?", "5 znodes", "1 live ephemeral znode of session", "10.0.0.7")
        await type_in(pilot, "/ap")
        await pilot.press("enter")
        assert "/app" in memory.nodes
        await type_in(pilot, "p")
        await pilot.press("enter")
        await until(lambda: "/app" not in memory.nodes, "the end of it")
        await shows(at, "Deleted 5 znodes.", "app  deleted")
        await pilot.press("U")
        await shows(at, "Undo the last change?")
        await pilot.press("y")
        await until(lambda: "/app/two/deep" in memory.nodes, "what was deleted")
        assert "/app/live" not in memory.nodes, "its session alone can make it"


async def test_what_would_cost_somebody_a_cluster_is_not_deleted_unseen(
    world: World, memory: Shared, tmp_path: Path
) -> None:
    memory.put("/kafka/brokers/ids/1", b"{}")
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await pilot.press("g")
        await type_in(pilot, "kafka")
        await at.press(pilot, "enter")
        await pilot.press("D")
        await shows(at, "/kafka/brokers/ids is protected")
        assert "/kafka/brokers/ids/1" in memory.nodes


async def test_create_makes_a_znode_and_goes_there(world: World, memory: Shared, tmp_path: Path) -> None:
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down")
        await pilot.press("C")
        await shows(at, "Create a znode")
        assert at.app.screen.query_one("#path", Input).value == "/app/"
        await type_in(pilot, "new")
        await pilot.press("enter")
        await until(lambda: at.tree.cursor == "/app/new", "the new znode")
        assert memory.nodes["/app/new"].data is None


async def test_read_only_has_no_key_that_changes(world: World, memory: Shared, tmp_path: Path) -> None:
    async with desk(world, session_over(world, memory, tmp_path, read_only=True), size=(250, 20)) as (at, pilot):
        assert "find below" in at.offered()
        assert not {"edit", "create", "delete", "undo"} & set(at.offered())
        await at.press(pilot, "down", "E", "C", "D", "delete", "U")
        assert not at.app.query_one(Input).has_focus
        assert not memory.commits


async def test_what_the_server_tells_is_shown_without_asking_again_and_again(
    world: World, memory: Shared, tmp_path: Path
) -> None:
    async with desk(world, session_over(world, memory, tmp_path)) as (at, pilot):
        await at.press(pilot, "down", "right", "right")
        at.pane.recheck()
        await until(lambda: "/app" in memory.watches, "a watch")
        await at.settle(pilot)
        asked: list[str] = []
        real = world.trees.stat_of
        world.trees.stat_of = lambda path: (asked.append(path), real(path))[1]
        at.pane.recheck()
        await at.settle(pilot)
        assert not [path for path in asked if path.startswith("/app")]
        memory.by_another(SetDataOp("/app/one", b"green", 0))
        memory.tell(WatchEventType.CHANGED, "/app/one")
        await until(lambda: seen(at.data_view)[0][1:] == "green", "the new value")
        memory.put("/app/three", b"")
        memory.tell(WatchEventType.CREATED, "/app/three")
        await until(lambda: "      three" in at.rows(), "the new child")
