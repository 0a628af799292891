"""Tests for the znode pane: navigation, value formats, filtering and refreshing."""

import json
from collections.abc import Sequence

import pytest
from msgspec.structs import replace
from textual.widgets import Input

from tests.ui.fakes import FakeBrowserSession, FakeWorld
from tests.ui.pane_app import read_lines, type_text
from tests.ui.znodes.driver import open_znode_pane, wait_for_toasts
from tests.waiting import wait_until
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, ServerMode, Stat
from zktui.session import Session
from zktui.tui.znodes import controller
from zktui.znodes.tree_model import BranchState

KAFKA_PATHS = ("/brokers/ids/0={}", "/brokers/ids/1", "/brokers/topics/a", "/zookeeper")


async def test_first_level_is_listed_automatically_with_child_counts(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, _):
        assert driver.read_rows() == ["▾ / (2)", "  ▸ brokers (2)", "    zookeeper"]
        assert world.znodes.listed_paths == ["/"], "collapsed znodes are not listed"
        assert driver.get_title("tree") == "3 Znodes  / · via zk-0"


async def test_right_expands_and_descends_and_left_collapses_and_ascends(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "right", "right", "right", "right")
        assert driver.tree.cursor == "/brokers/ids"
        assert driver.read_rows() == [
            "▾ / (2)",
            "  ▾ brokers (2)",
            "    ▾ ids (2)",
            "        0  2 B",
            "        1",
            "    ▸ topics (1)",
            "    zookeeper",
        ]
        await driver.press(pilot, "left", "left", "left")
        assert driver.tree.cursor == "/brokers"
        assert len(driver.read_rows()) == 3


async def test_v_cycles_through_json_text_and_hex(world: FakeWorld, session: Session) -> None:
    body = json.dumps({"host": "10.2.4.7", "port": 9092})
    async with open_znode_pane(world, session, f"/a={body}") as (driver, pilot):
        await driver.press(pilot, "down")
        assert driver.get_title("data") == "/a · json · v0 · 34 B"
        assert read_lines(driver.data_view)[:4] == [" {", '   "host": "10.2.4.7",', '   "port": 9092', " }"]
        await driver.press(pilot, "v", "v")
        assert driver.get_title("data") == "/a · text · v0 · 34 B"
        assert read_lines(driver.data_view)[0] == f" {body}"
        await driver.press(pilot, "v")
        assert read_lines(driver.data_view)[0].startswith(" 000000  7b22686f")


async def test_null_data_is_distinguished_from_empty(world: FakeWorld, session: Session) -> None:
    world.znodes.data |= {"/empty": b"", "/null": None}
    async with open_znode_pane(world, session) as (driver, pilot):
        await driver.press(pilot, "down")
        assert driver.get_title("data") == "/empty · v0 · 0 B"
        assert driver.read_notice().startswith("No data: 0 bytes.\n")
        await driver.press(pilot, "down")
        assert driver.get_title("data") == "/null · v0 · null"
        assert driver.read_notice().startswith("No data (null).\n")
        await driver.press(pilot, "s")
        assert any(
            row.split() == ["dataLength", "0", "B,", "no", "data", "(null)"] for row in read_lines(driver.data_view)
        )


async def test_znode_without_data_shows_its_times_acl_and_current_children(world, session):
    async with open_znode_pane(world, session, "/jobs/[red]a", "/jobs/b") as (driver, pilot):
        await driver.press(pilot, "down")
        _, created, modified, *rest = [row.split() for row in read_lines(driver.data_view) if row]
        assert (created[0], modified[0]) == ("Created", "Modified")
        assert rest == [["ACL", "world:anyone:cdrwa"], ["Children", "2"], ["[red]a"], ["b"]]

        driver.pane._controller._reload_details()
        await driver.wait_for_idle(pilot)
        assert world.znodes.listed_paths == ["/", "/jobs"], "children that have not changed are listed once"

        world.znodes.put("/jobs/c")
        for _ in range(2):
            driver.pane.recheck()
            await driver.wait_for_idle(pilot)
        assert driver.read_notice().split()[-5:] == ["3", "[red]a", "b", "▎", "c"]


async def test_s_toggles_stat(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=data") as (driver, pilot):
        await driver.press(pilot, "down", "s")
        rows = read_lines(driver.data_view)
        assert any(row.split() == ["dataLength", "4", "B"] for row in rows)
        assert any(row.split() == ["acl", "world:anyone:cdrwa"] for row in rows)
        assert driver.get_title("data") == "/a · stat"
        await driver.press(pilot, "s")
        assert read_lines(driver.data_view)[0] == " data"


async def test_long_child_list_is_counted_and_listed_only_on_request(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(controller, "MAX_AUTO_LIST", 5)
    async with open_znode_pane(world, session, *(f"/queue/item-{n}" for n in range(6))) as (driver, pilot):
        await driver.press(pilot, "down", "right")
        assert driver.read_rows()[2] == "    6 children: ⏎ to list all, g to go to one"
        assert driver.read_notice().split()[-2:] == ["Children", "6"]
        assert world.znodes.listed_paths == ["/"]
        await driver.press(pilot, "down", "enter")
        assert world.znodes.listed_paths == ["/", "/queue"]
        assert driver.read_rows()[2:4] == ["      item-0", "      item-1"]
        assert driver.tree.cursor == "/queue/item-0"


async def test_go_to_does_not_list_long_parent(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(controller, "MAX_AUTO_LIST", 5)
    paths = [f"/queue/item-{n}" for n in range(6)]
    async with open_znode_pane(world, session, *paths, "/queue/item-3/below=x") as (driver, pilot):
        await pilot.press("g")
        await type_text(pilot, "queue/item-3/below")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/queue/item-3/below"
        assert world.znodes.listed_paths == ["/", "/queue/item-3"]
        assert driver.read_rows()[1:5] == [
            "  ▾ queue (6)",
            "    ▾ item-3 (1)",
            "        below  1 B",
            "    6 children: ⏎ to list all, g to go to one",
        ]
        assert driver.get_title("data") == "/queue/item-3/below · text · v0 · 1 B"


async def test_go_to_missing_znode_shows_error_and_keeps_cursor(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await pilot.press("g")
        await type_text(pilot, "brokers/nowhere/at/all")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/"
        assert await wait_for_toasts(pilot) == ["/brokers/nowhere does not exist"]


async def test_siblings_are_filtered_while_typing(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/alpha", "/beta", "/gamma-a", "/gamma-b") as (driver, pilot):
        await driver.press(pilot, "down", "slash")
        await type_text(pilot, "gam")
        await driver.wait_for_idle(pilot)
        assert driver.read_rows() == ["▾ / (4)", "    gamma-a", "    gamma-b", "  2 of 4 match “gam”"]
        await driver.press(pilot, "enter")
        assert driver.app.focused is driver.tree
        await driver.press(pilot, "escape")
        assert len(driver.read_rows()) == 5


async def test_error_is_shown_in_tree_and_r_retries(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        world.znodes.errors["/brokers"] = BrowserError("not permitted: /brokers")
        await driver.press(pilot, "down", "right")
        assert driver.read_rows()[2] == "    ⚠ not permitted: /brokers (press r to retry)"
        assert driver.read_notice() == "⚠ not permitted: /brokers"
        world.znodes.errors.clear()
        await driver.press(pilot, "r")
        assert driver.read_rows()[2] == "    ▸ ids (2)"
        assert driver.read_notice().startswith("No data: 0 bytes.\n")


async def test_refresh_shows_changes_and_keeps_cursor_on_its_znode(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/b", "/c=old") as (driver, pilot):
        await driver.press(pilot, "down", "down")
        assert driver.tree.cursor == "/c"
        world.znodes.put("/a")
        world.znodes.put("/c", b"newer")
        await driver.press(pilot, "r")
        assert driver.tree.cursor == "/c"
        assert driver.read_rows() == ["▾ / (3)", "    a", "    b", "    c  5 B"]
        assert read_lines(driver.data_view)[0][1:] == "newer"


async def test_new_children_appear_on_recheck(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a") as (driver, pilot):
        world.znodes.put("/new")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert driver.read_rows() == ["▾ / (2)", "    a", "    new"]


async def test_changed_data_appears_on_recheck(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = world.znodes.get_stat

    def get_stat(path: str) -> Stat:
        return original(path)._replace(mzxid=len(world.znodes.data[path] or b""))

    monkeypatch.setattr(world.znodes, "get_stat", get_stat)
    async with open_znode_pane(world, session, "/a=old") as (driver, pilot):
        await driver.press(pilot, "down")
        world.znodes.put("/a", b"newer")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert read_lines(driver.data_view)[0][1:] == "newer"


async def test_footer_lists_available_keys(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS, size=(200, 20)) as (driver, pilot):
        common_hints = ["refresh", "copy path", "copy value", "bookmark", "save value", "pipe value"]
        assert driver.list_footer_hints() == ["open", "go to", "filter siblings", "stat", "view as", *common_hints]
        await driver.press(pilot, "s", "slash")
        assert driver.list_footer_hints() == ["done", "cancel"]
        await driver.press(pilot, "b", "enter")
        assert driver.list_footer_hints() == ["open", "clear filter", "go to", "filter siblings", "data", *common_hints]


async def test_session_is_reopened_on_current_pods_only_after_failure(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened_uids: list[set[str]] = []
    original = world.znodes.open

    def record_open(ensemble: Ensemble, pods: Sequence[Pod]) -> FakeBrowserSession:
        opened_uids.append({pod.uid for pod in pods})
        return original(ensemble, pods)

    monkeypatch.setattr(world.znodes, "open", record_open)
    async with open_znode_pane(world, session, "/a=1") as (driver, pilot):
        assert opened_uids == [{"uid-zk-0", "uid-zk-1", "uid-zk-2"}]
        old = world.store.get_view().ensembles[0].members[0].pod
        world.remove(SourceKind.PODS, old.uid)
        world.upsert(SourceKind.PODS, replace(old, uid="uid-second"))
        driver.show()
        await driver.press(pilot, "down")
        assert len(opened_uids) == 1, "a working session is reused"
        world.znodes.errors["/a"] = BrowserError("no member serves")
        await driver.press(pilot, "r")
        assert opened_uids[1:] == [{"uid-second", "uid-zk-1", "uid-zk-2"}]
        assert driver.read_notice() == "⚠ no member serves"


async def test_nothing_is_read_until_member_is_serving(world: FakeWorld, session: Session) -> None:
    world.poll(ServerMode.LOOKING, ServerMode.LOOKING, ServerMode.UNREACHABLE)
    async with open_znode_pane(world, session, "/a") as (driver, pilot):
        assert world.znodes.listed_paths == []
        assert driver.read_notice().startswith("Waiting")
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
        driver.show()
        await driver.wait_for_idle(pilot)
        assert world.znodes.listed_paths == ["/"]
        assert driver.tree.model.root.state is BranchState.LISTED


async def test_markup_and_control_characters_in_names_and_data_are_escaped(world: FakeWorld, session: Session) -> None:
    world.znodes.put("/[red]\x1b[31m\u202eexe", b"[bold]x[/] \x1b]0;title\x07")
    async with open_znode_pane(world, session) as (driver, pilot):
        await driver.press(pilot, "down", "v", "v")
        assert driver.read_rows()[1].strip().startswith("[red]␛[31m\\u202eexe")
        assert "[red]␛[31m\\u202eexe" in driver.get_title("tree")
        assert read_lines(driver.data_view)[0] == " [bold]x[/] ␛]0;title␇"


async def test_y_copies_path(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "down", "y")
        assert driver.app.copied == ["/brokers"]


async def test_switching_ensemble_resets_tree(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "down", "right")
        driver.pane.show(None)
        await driver.wait_for_idle(pilot)
        assert "ensemble" in driver.read_notice()
        assert driver.tree.cursor == "/"
        assert driver.read_rows() == ["▾ /"]
        driver.show()
        await driver.wait_for_idle(pilot)
        assert driver.read_rows() == ["▾ / (2)", "  ▸ brokers (2)", "    zookeeper"]


async def test_enter_on_leaf_rereads_it_instead_of_expanding(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a") as (driver, pilot):
        await driver.press(pilot, "down", "enter")
        assert driver.read_rows() == ["▾ / (1)", "    a"]
        world.znodes.put("/a/b")
        await driver.press(pilot, "enter")
        assert driver.read_rows() == ["▾ / (1)", "  ▸ a (1)"]
        await driver.press(pilot, "enter")
        assert driver.read_rows() == ["▾ / (1)", "  ▾ a (1)", "      b"]


async def test_prompt_takes_focus_immediately(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a") as (driver, pilot):
        driver.pane.action_go()
        assert isinstance(driver.app.focused, Input)
        await pilot.press("a", "enter")
        await driver.wait_for_idle(pilot)
        assert driver.tree.cursor == "/a"


async def test_hex_dump_adapts_to_width(world: FakeWorld, session: Session) -> None:
    world.znodes.put("/blob", bytes(range(32)))
    async with open_znode_pane(world, session, size=(130, 20)) as (driver, pilot):
        await driver.press(pilot, "down")
        assert driver.data_view.virtual_size.height == 2
        await pilot.resize_terminal(80, 20)
        await wait_until(lambda: driver.data_view.virtual_size.height == 4, "a narrower hex dump")


async def test_recheck_of_unchanged_znodes_does_not_repaint(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with open_znode_pane(world, session, "/app=1", "/jobs") as (driver, pilot):
        painted: list[object] = []
        monkeypatch.setattr(driver.tree, "refresh", lambda *regions, **_: painted.append(regions))  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert not painted
        world.znodes.put("/jobs/one", b"")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert painted


async def test_json_keys_strings_and_numbers_have_their_own_colors(world, session):
    async with open_znode_pane(world, session, r'/a={"k":"x\": 1","n":[-1.5e3,"s"]}') as (driver, pilot):
        await driver.press(pilot, "down")
        colors = {part.text: part.style.color for row in range(6) for part in driver.data_view.paint_row(row)}
    assert len({colors[text] for text in ("{", '"k"', '"s"', "-1.5e3")}) == 4
    assert colors[r'"x\": 1"'] == colors['"s"']
