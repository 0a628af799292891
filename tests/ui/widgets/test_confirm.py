"""The confirmation dialog: what stays in view, and which keys may answer it."""

import asyncio

import pytest
from textual import events
from textual.binding import Binding
from textual.screen import Screen
from textual.widgets import Input, Static

from tests.real_names import EKS, GKE
from tests.ui.ensemble.states import build_drain_dialog, open_state
from tests.ui.helpers import read_screen, wait_until
from tests.ui.pane_app import PaneApp
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.form import FormField, FormScreen
from zktui.tui.widgets.ordered_keys import build_key_event
from zktui.tui.widgets.page import Page, build_row
from zktui.tui.widgets.type_ahead import REPEAT_INTERVAL, TypeAheadGuardMixin


class AskingApp(PaneApp):
    """Opens a dialog on `s` and on `y`. Without a focused Page, the keys bubble up to their bindings."""

    BINDINGS = (Binding("s,y", "ask"),)

    def __init__(self, pane, confirmation=""):
        super().__init__(pane)
        self.confirmation, self.answers = confirmation, []

    def action_ask(self):
        dialog = ConfirmScreen("Drain?", [build_row("One node.")], "start", confirmation=self.confirmation)
        self.push_screen(dialog, self.answers.append)

    def type_at_once(self, *keys):
        for key in keys:
            self.post_message(events.Key(key, None))


class FirstFrameApp(AskingApp):
    """Records when its dialog is first displayed."""

    first_frame_at = None

    def post_display_hook(self):
        if isinstance(self.screen, ConfirmScreen) and self.first_frame_at is None:
            self.first_frame_at = asyncio.get_running_loop().time()


class GuardedScreen(TypeAheadGuardMixin, Screen):
    GUARDED_KEYS = frozenset("y")
    BINDINGS = (Binding("y", "record('y')"), Binding("x", "record('x')"))

    def __init__(self):
        super().__init__()
        self.pressed = []

    def action_record(self, key):
        self.pressed.append(key)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [(80, 23), (60, 20)])
@pytest.mark.parametrize("confirmation", ["", GKE.nodes[0]])
async def test_summary_context_and_keys_stay_in_view_while_body_scrolls(tmp_path, size, confirmation):
    async with open_state("healthy", EKS, size, tmp_path) as pilot:
        await pilot.app.push_screen(build_drain_dialog(EKS.nodes, confirmation=confirmation))
        for keys, node in (((), EKS.nodes[0]), (("pagedown",) * 5, EKS.nodes[-1])):
            await pilot.press(*keys)
            await pilot.pause()
            text = "".join(read_screen(pilot).replace("│", "").split())
            assert all(part in text for part in ("30nodeswill", EKS.context, confirmation, "start", "cancel", node))


async def test_title_that_does_not_fit_into_the_border_is_shown_in_full():
    async with PaneApp(Static()).run_test(size=(60, 20)) as pilot:
        await pilot.app.push_screen(ConfirmScreen(f"Uncordon {GKE.nodes[0]} anyway?", [], "uncordon"))
        await pilot.pause()
        assert GKE.nodes[0] in read_screen(pilot)


@pytest.mark.parametrize("pane", [Page, Static])
@pytest.mark.parametrize("alias", ["y", "j"])
async def test_key_that_was_typed_ahead_does_not_confirm(pane, alias):
    app = AskingApp(pane())
    app.aliases = {"j": "y"}
    async with app.run_test() as pilot:
        await pilot.pause()
        app.type_at_once("s", alias)
        await asyncio.sleep(2 * REPEAT_INTERVAL)
        assert isinstance(app.screen, ConfirmScreen) and app.answers == []
        await pilot.press("y")
        assert app.answers == [True]


@pytest.mark.parametrize("pane", [Page, Static])
async def test_key_that_follows_the_first_frame_confirms(pane):
    app = FirstFrameApp(pane())
    async with app.run_test() as pilot:
        await pilot.press("s")
        await wait_until(pilot, lambda: app.first_frame_at is not None)
        await pilot.pause()

        # A busy app handles a key several frames after it was pressed.
        app.post_message(build_key_event("y", "y", app.first_frame_at + 0.001))
        await pilot.pause()

        assert app.answers == [True]


async def test_held_key_does_not_confirm_until_it_is_released():
    app = AskingApp(Page())
    async with app.run_test() as pilot:
        await pilot.press("y")
        for delay in (0.5, *[0.03] * 30):
            await asyncio.sleep(delay)
            app.type_at_once("y")
        await asyncio.sleep(2 * REPEAT_INTERVAL)
        assert app.answers == []
        await pilot.press("y")
        assert app.answers == [True]


async def test_field_starts_empty_and_accepts_only_the_exact_word():
    app = AskingApp(Page(), "zk")
    async with app.run_test() as pilot:
        await pilot.pause()
        app.type_at_once("s", "z", "k", "enter")
        await asyncio.sleep(2 * REPEAT_INTERVAL)
        field = app.screen.query_one(Input)
        assert (field.value, field.placeholder, app.answers) == ("", "", [])
        await pilot.press("z", "enter")
        assert app.answers == []
        await pilot.press("k", "enter")
        assert app.answers == [True]


async def test_second_press_for_a_dialog_does_not_reach_the_guarded_screen_below():
    app, screen = AskingApp(Page()), GuardedScreen()
    async with app.run_test() as pilot:
        await app.push_screen(screen)
        await pilot.press("s", "y", "y", "x")
        assert (app.answers, screen.pressed) == ([True], ["x"])
        app.simulate_key("y")
        await wait_until(pilot, lambda: screen.pressed == ["x", "y"])


async def test_long_form_scrolls_to_the_focused_field():
    fields = [FormField(f"f{n}", f"field {n}") for n in range(25)]
    async with PaneApp(Static()).run_test(size=(80, 23)) as pilot:
        await pilot.app.push_screen(FormScreen("Form", fields, "save", dict))
        await pilot.press("up")
        await wait_until(pilot, lambda: "field 24" in read_screen(pilot) and "save" in read_screen(pilot))
