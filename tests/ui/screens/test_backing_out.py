"""Ctrl-C and Escape always lead out, without losing an edit or closing the wrong screen."""

import time

import pytest
from textual import events
from textual.widgets._toast import Toast  # Textual does not export the toast widget

from tests.ui.helpers import get_main_screen, read_screen, record_exits, wait_for_paint, wait_until
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.help import HelpScreen
from zktui.tui.widgets.builtin_editor import EditorScreen
from zktui.tui.widgets.form import FormField, FormScreen
from zktui.tui.znodes.diff import DiffScreen

pytestmark = pytest.mark.slow

SIZE = (120, 36)
QUESTION = "Discard your edit?"


@pytest.mark.parametrize("keys", ["?", "K", "Kn", ":", "/", "2/", "2s"])
async def test_ctrl_c_closes_a_dialog_or_field_and_then_quits(session, monkeypatch, keys):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        exits = record_exits(pilot, monkeypatch)
        await pilot.press(*keys)

        await pilot.press("ctrl+c")
        if keys == "Kn":
            await pilot.press("ctrl+c")
        assert pilot.app.screen is get_main_screen(pilot)
        assert not exits

        await pilot.press("ctrl+c")
        assert exits


@pytest.mark.parametrize(("is_secret", "copied"), [(False, "text"), (True, "")])
async def test_ctrl_c_copies_a_selection_unless_it_is_a_secret(session, is_secret, copied):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        form = FormScreen("Form", [FormField("field", "field", value="text", secret=is_secret)], "save", dict)
        await pilot.app.push_screen(form)

        await pilot.press("end", "shift+home", "ctrl+c")

        assert pilot.app.clipboard == copied
        assert pilot.app.screen is form


@pytest.mark.parametrize("key", ["escape", "ctrl+c"])
async def test_editor_asks_before_it_discards_an_edit(session, key):
    results = []
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await pilot.app.push_screen(EditorScreen("old", "config"), results.append)
        await pilot.press("x", key)
        assert QUESTION in read_screen(pilot)

        await pilot.press(key)
        assert "xold" in read_screen(pilot)

        await pilot.press(key)
        await pilot.press("y")
        assert results == ["old"]


async def test_editor_closes_at_once_without_an_edit(session):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await pilot.app.push_screen(EditorScreen("old", "config"))
        await pilot.press("escape")
        assert pilot.app.screen is get_main_screen(pilot)


@pytest.mark.smoke
async def test_quitting_from_the_review_of_an_edit_asks_first(session, monkeypatch):
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        exits = record_exits(pilot, monkeypatch)
        await pilot.app.push_screen(DiffScreen(("Edit",), ()))

        await pilot.press("q")
        assert QUESTION in read_screen(pilot)
        assert not exits

        await pilot.press("y")
        assert exits


async def test_covered_screen_closes_only_itself_and_only_once(session):
    results = []
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        editor = EditorScreen("old", "config")
        await pilot.app.push_screen(editor, results.append)
        await pilot.app.push_screen(HelpScreen([], {}))

        editor.dismiss("first")
        editor.dismiss("second")
        assert isinstance(pilot.app.screen, HelpScreen)

        await pilot.press("escape")
        editor.dismiss("third")
        assert results == ["first"]
        assert pilot.app.screen is get_main_screen(pilot)


async def test_toast_that_expires_while_it_is_created_gets_a_timer_that_fires(session, monkeypatch):
    create = Toast.__init__
    timeouts = []

    def create_late(toast, notification):
        notification.raised_at = time.time() - notification.timeout - 1
        timeouts.append(notification.time_left)
        if timeouts[-1] <= 0:
            notification.raised_at = time.time()  # A negative timer would hang the test instead of failing it.
        create(toast, notification)

    monkeypatch.setattr(Toast, "__init__", create_late)
    async with ZktuiApp(session).run_test(size=SIZE, notifications=True) as pilot:
        pilot.app.notify("Copied")
        await wait_until(pilot, lambda: timeouts)
        assert timeouts[0] > 0
        await wait_until(pilot, lambda: not pilot.app.screen.query(Toast))


@pytest.mark.parametrize("keys", ["Kn", "/x", "?", "m"])
@pytest.mark.parametrize("is_typed_before", [True, False])
async def test_keys_around_an_exit_cause_no_error(session, keys, is_typed_before):
    """Without a crash reporter, any error in a handler fails the test."""
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        if is_typed_before:
            await pilot.app.run_action("contexts(True)")
        pilot.app.exit()
        for key in keys:
            await pilot.app.on_event(events.Key("slash" if key == "/" else key, key))

    assert pilot.app.return_code == 0
