"""A run that is not over: found at start, shown, taken up or left."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

import pytest
from msgspec.structs import replace
from textual import events

from tests.ui.fakes import NOW, WALL, World
from tests.ui.maintenance import run_states as states
from tests.ui.maintenance.driver import SMALL, WIDE, Wizard
from tests.ui.maintenance.test_wizard import FakeDesk
from tests.ui.pilots import main_screen, painted, screen_text, until
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.service import MaintenanceService
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import unfinished
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.maintenance.unfinished import UnfinishedScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import PageRow


class Found(Wizard):
    desk: FakeDesk
    world: World


@asynccontextmanager
async def started(
    folder: Path, *left: UnfinishedRun, size: tuple[int, int] = WIDE, read_only: bool = False
) -> AsyncGenerator[Found]:
    """The program started while these runs are not over."""
    world = World()
    world.ensemble()
    desk = FakeDesk(read_only=read_only)
    desk.left = left
    app = ZktuiApp(world.session(folder, desk=cast(MaintenanceService, desk)))
    async with app.run_test(size=size) as pilot:
        await painted(pilot)
        wizard = Found(pilot, app)
        wizard.desk, wizard.world = desk, world
        await wizard.until(lambda: desk.looks > 0)
        if left:
            await wizard.on(UnfinishedScreen)
        yield wizard


def said(rows: Sequence[PageRow]) -> str:
    return "\n".join(each.head.plain + each.body.plain for each in rows)


async def test_at_start_it_is_shown_with_whose_it_is_and_where_it_stands(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished()) as wizard:
        assert wizard.word == "UNATTENDED"
        text = wizard.page("one")
        for words in ("ann@desk/4242", "from this machine", "swapping the disk", "zk-2 waits", "2 h 00 min ago"):
            assert words in text
        assert "kubectl uncordon node-3" in text
        assert {"Resume", "Abort", "Leave it"} <= set(wizard.keys)


async def test_at_start_it_is_shown_though_the_screen_comes_up_while_it_is_looked_for(tmp_path: Path) -> None:
    """What is looked for then anew takes the place of the first look."""

    class Slow(FakeDesk):
        async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
            self.looks += 1
            await self.answer.wait()
            return self.left

    world, desk = World(), Slow()
    world.ensemble()
    desk.left = (states.unfinished(),)
    desk.answer.clear()
    app = ZktuiApp(world.session(tmp_path, desk=cast(MaintenanceService, desk)))
    async with app.run_test(size=WIDE) as pilot:
        await until(pilot, lambda: desk.looks > 0)
        before = desk.looks
        main_screen(pilot).post_message(events.ScreenResume())
        await until(pilot, lambda: desk.looks > before)
        desk.answer.set()
        await until(pilot, lambda: isinstance(app.screen, UnfinishedScreen))


async def test_what_can_t_be_read_is_not_called_over(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished()) as wizard:
        wizard.desk.read_failures = (
            ReadFailure("the lease default/zktui-maintenance", "leases is forbidden", denied=True),
        )
        wizard.desk.left = ()
        await wizard.until(lambda: wizard.word == "NOT KNOWN")
        assert "leases is forbidden" in screen_text(wizard.pilot)
        wizard.desk.read_failures = ()
        await wizard.until(lambda: wizard.word == "ALL OVER")


async def test_without_one_nothing_is_shown(tmp_path: Path) -> None:
    async with started(tmp_path) as wizard:
        await wizard.press("u")
        assert isinstance(wizard.app.screen, MainScreen)
        assert "unfinished" not in screen_text(wizard.pilot)


async def test_what_is_open_already_is_not_covered(tmp_path: Path) -> None:
    async with started(tmp_path) as wizard:
        await wizard.press("m")
        await wizard.on(SelectNodesScreen)
        wizard.desk.left = (states.unfinished(),)
        await wizard.press("escape")
        await wizard.on(MainScreen)
        await wizard.until(lambda: "⚠ unfinished run u" in screen_text(wizard.pilot))
        await wizard.press("u")
        await wizard.on(UnfinishedScreen)


@pytest.mark.parametrize("size", [WIDE, SMALL])
async def test_left_it_stays_in_the_banner_and_can_be_shown_again(tmp_path: Path, size: tuple[int, int]) -> None:
    async with started(tmp_path, states.unfinished(), size=size) as wizard:
        await wizard.press("escape")
        await wizard.on(MainScreen)
        assert "⚠ unfinished run u" in screen_text(wizard.pilot).splitlines()[0]
        assert wizard.desk.taken == []
        await wizard.press("u")
        await wizard.on(UnfinishedScreen)


async def test_ours_is_resumed_by_a_key(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished()) as wizard:
        await wizard.press("r")
        await wizard.on(ConfirmScreen)
        await wizard.press("n")
        await wizard.on(UnfinishedScreen)
        assert wizard.desk.taken == []
        await wizard.press("r")
        await wizard.on(ConfirmScreen)
        wizard.desk.left = ()
        await wizard.press("y")
        await wizard.on(RunScreen)
        assert wizard.desk.taken == [("resume", "20260921-141008-k7", "")]
        await wizard.press("d")
        await wizard.on(MainScreen)
        await wizard.until(lambda: "unfinished" not in screen_text(wizard.pilot))


async def test_anothers_takes_its_typed_word(tmp_path: Path) -> None:
    one = states.UNFINISHED["expired"]()
    async with started(tmp_path, one) as wizard:
        await wizard.press("r")
        await wizard.on(ConfirmScreen)
        await wizard.press("y", "enter")
        assert isinstance(wizard.app.screen, ConfirmScreen)
        assert "bob@bastion/77 may still be working on it" in " ".join(screen_text(wizard.pilot).split())
        await wizard.press("backspace", *("minus" if char == "-" else char for char in one.confirmation), "enter")
        await wizard.on(RunScreen)
        assert wizard.desk.taken == [("resume", one.run_id, one.confirmation)]


async def test_abort_ends_it_and_shows_what_stays_cordoned(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished()) as wizard:
        await wizard.press("a")
        await wizard.on(ConfirmScreen)
        assert "node-3 stays cordoned" in screen_text(wizard.pilot)
        await wizard.press("y")
        await wizard.on(RunScreen)
        assert wizard.desk.taken == [("abandon", "20260921-141008-k7", "")]
        await wizard.until(lambda: wizard.word == "ABORTED")


@pytest.mark.parametrize("state", ["held", "at-work"])
async def test_what_somebody_holds_can_only_be_left(tmp_path: Path, state: str) -> None:
    async with started(tmp_path, states.UNFINISHED[state]()) as wizard:
        assert wizard.word == "HELD"
        assert not {"Resume", "Abort"} & set(wizard.keys)
        await wizard.press("r", "a")
        assert isinstance(wizard.app.screen, UnfinishedScreen)


async def test_once_it_is_free_it_can_be_taken(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.01)
    async with started(tmp_path, states.UNFINISHED["held"]()) as wizard:
        assert wizard.word == "HELD"
        wizard.desk.left = (states.UNFINISHED["expired"](),)
        await wizard.until(lambda: "Resume" in wizard.keys)
        assert wizard.word == "UNATTENDED"
        wizard.desk.left = ()
        await wizard.until(lambda: wizard.word == "ALL OVER")
        assert not {"Resume", "Abort"} & set(wizard.keys)


async def test_one_that_cannot_be_resumed_can_be_ended(tmp_path: Path) -> None:
    async with started(tmp_path, states.UNFINISHED["refused"]()) as wizard:
        assert wizard.word == "BY HAND"
        assert "Resume" not in wizard.keys
        assert "Abort" in wizard.keys
        assert "written by a newer zktui" in wizard.page("one")


async def test_a_refusal_is_told_and_nothing_is_lost(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished()) as wizard:
        wizard.desk.refused = RunStartError("Somebody took it a moment ago.", "Look again: zktui where")
        await wizard.press("r")
        await wizard.on(ConfirmScreen)
        await wizard.press("y")
        await wizard.on(UnfinishedScreen)
        await wizard.until(lambda: wizard.word == "NOT DONE")
        assert "Somebody took it a moment ago." in screen_text(wizard.pilot)
        wizard.desk.refused = None
        await wizard.press("r")
        await wizard.on(ConfirmScreen)
        await wizard.press("y")
        await wizard.on(RunScreen)


async def test_of_several_the_one_under_the_cursor_is_taken(tmp_path: Path) -> None:
    other = replace(states.unfinished(), run_id="20260921-120001-b2", namespace="prod", cordoned=("node-9",))
    async with started(tmp_path, states.unfinished(), other) as wizard:
        assert "2 unfinished runs" in screen_text(wizard.pilot)
        await wizard.press("down")
        assert "20260921-120001-b2" in wizard.page("one")
        await wizard.press("a")
        await wizard.on(ConfirmScreen)
        assert "node-9 stays cordoned" in screen_text(wizard.pilot)
        await wizard.press("y")
        await wizard.on(RunScreen)
        assert wizard.desk.taken == [("abandon", "20260921-120001-b2", "")]


async def test_read_only_shows_and_takes_nothing(tmp_path: Path) -> None:
    async with started(tmp_path, states.unfinished(), read_only=True) as wizard:
        assert not {"Resume", "Abort"} & set(wizard.keys)
        await wizard.press("r", "a")
        assert isinstance(wizard.app.screen, UnfinishedScreen)
        assert wizard.desk.taken == []


async def test_a_real_desk_finds_none_where_there_is_no_lease(tmp_path: Path) -> None:
    world = World()
    world.ensemble()
    app = ZktuiApp(world.session(tmp_path))
    async with app.run_test(size=WIDE) as pilot:
        await painted(pilot)
        assert main_screen(pilot).is_current


@pytest.mark.parametrize(
    ("state", "light", "word"),
    [
        ("mine", Severity.WAITING, "UNATTENDED"),
        ("expired", Severity.WAITING, "UNATTENDED"),
        ("held", Severity.WAITING, "HELD"),
        ("at-work", Severity.WAITING, "HELD"),
        ("released", Severity.WAITING, "LEFT BEHIND"),
        ("refused", Severity.BLOCKED, "BY HAND"),
    ],
)
def test_one_word_for_every_standing(state: str, light: Severity, word: str) -> None:
    one = states.UNFINISHED[state]()
    told = unfinished.build_unfinished_headline(one, WALL)
    assert (told.severity, told.label) == (light, word)
    assert told.message
    text = said(unfinished.build_rows(one, WALL))
    assert ("resume: " in text) == (one.free and not one.blocking_reason)
    assert ("abort: " in text) == one.free
    assert "esc" in text


def test_what_is_not_known_is_not_made_up() -> None:
    bare = states.unfinished(
        started=0.0, renewed=0.0, nodes=(), members_down=(), cordoned=(), note="", manual_commands=()
    )
    text = said(unfinished.build_rows(bare, WALL + NOW))
    assert "begun     not known" in text
    assert "renewed" not in text
    assert "cordoned  nothing" in text
