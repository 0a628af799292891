"""Tests for the order of the start: the members come first, and no key is lost meanwhile."""

from unittest import mock

import pytest
from textual.screen import Screen
from textual.widgets import Input

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.pane import LogPane
from zktui.tui.screens import main
from zktui.tui.screens.help import HelpScreen
from zktui.tui.widgets.ordered_keys import build_key_event

KEY_NAMES = {"?": "question_mark", "/": "slash"}
UNPOLLED = (ServerMode.UNKNOWN,) * 3


@pytest.fixture(autouse=True)
def without_start_timeout(monkeypatch):
    """In virtual time, the timeout would hide that the start and a waiting key block each other."""
    monkeypatch.setattr(main, "START_TIMEOUT", None)


class TypedAheadApp(ZktuiApp):
    """An app whose terminal already holds keys when it starts."""

    keys = ""

    def on_load(self):
        for key in self.keys:
            self.post_message(build_key_event(KEY_NAMES.get(key, key), key, 0.0))


async def test_first_frame_has_the_members_and_the_lower_panes_follow(session):
    frames = []

    class RecordingApp(ZktuiApp):
        def record_full_frame(self, screen: Screen):
            frames.append((bool(screen.query("#ensemble")), bool(screen.query(LogPane))))

    async with RecordingApp(session).run_test(size=(120, 36)) as pilot:
        await wait_until(pilot, lambda: "2 Logs" in read_screen(pilot))
    assert frames[0] == (True, False)


async def test_initial_theme_does_not_parse_the_styles_again(session):
    app = ZktuiApp(session)
    with mock.patch.object(app.stylesheet, "reparse") as reparse:
        async with app.run_test(size=(120, 36)) as pilot:
            await wait_for_paint(pilot)
    assert not reparse.called


@pytest.mark.parametrize(("keys", "pane"), [("4", "#checks"), ("l", "#logs")])
async def test_key_typed_before_the_first_frame_reaches_a_lower_pane(session, keys, pane):
    app = TypedAheadApp(session)
    app.keys = keys
    async with app.run_test(size=(80, 23)) as pilot:
        await wait_until(pilot, lambda: any(widget.has_focus_within for widget in app.screen.query(pane)))


@pytest.mark.parametrize(("keys", "pane"), [("2/fsync", "#logs"), ("3gfsync", "#znodes"), ("4/fsync", "#checks")])
async def test_later_keys_go_to_the_pane_that_the_first_one_chose(session, keys, pane):
    app = TypedAheadApp(session)
    app.keys = keys
    async with app.run_test(size=(120, 36)) as pilot:
        await wait_until(pilot, lambda: isinstance(app.focused, Input) and app.focused.value.endswith("fsync"))
        assert app.screen.query_one(pane).has_focus_within


async def test_lower_panes_are_added_below_a_screen_that_was_opened_at_once(session):
    app = TypedAheadApp(session)
    app.keys = "?"
    async with app.run_test(size=(120, 36)) as pilot:
        await wait_until(pilot, lambda: isinstance(app.screen, HelpScreen))
        await pilot.press("escape")
        await wait_until(pilot, lambda: "2 Logs" in read_screen(pilot))


@pytest.mark.parametrize(
    ("mode", "errors"), [(ServerMode.FOLLOWER, {}), (ServerMode.UNKNOWN, {0: "timed out"})], ids=["reply", "failure"]
)
async def test_logs_start_once_one_poll_has_ended(tmp_path, mode, errors):
    world = FakeWorld()
    world.set_ensemble()
    world.poll(*UNPOLLED)
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        assert "Waiting for logs" in read_screen(pilot)
        assert world.logs.open_streams == []
        world.poll(mode, errors=errors)
        await wait_until(pilot, lambda: len(world.logs.open_streams) == 3)


async def test_signal_right_after_the_first_frame_causes_no_error(session):
    class SignalledApp(ZktuiApp):
        def record_full_frame(self, screen: Screen):
            self.exit(return_code=130)

    app = SignalledApp(session)
    await app.run_async(headless=True, size=(120, 36))
    assert app.return_code == 130
    assert list(session.settings.state_dir.glob("fault-*")) == []
