"""Tests for themes, and for the effects of the configuration file on the screen."""

from dataclasses import replace

import pytest
from textual.color import BLACK, WHITE, Color

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from zktui.config.loader import read_config
from zktui.config.settings import ContextSettings, ScreenSettings
from zktui.tui.app import ZktuiApp
from zktui.tui.support.theme import compute_contrast_ratio
from zktui.tui.widgets.confirm import ConfirmScreen

WIDE = (120, 36)


@pytest.fixture
def session_factory(session, tmp_path):
    def make_session(text):
        (tmp_path / "config.toml").write_text(text)
        return replace(session, config=read_config(tmp_path / "config.toml"))

    return make_session


def test_contrast_ratio_matches_wcag():
    assert compute_contrast_ratio(BLACK, WHITE) == pytest.approx(21)
    assert compute_contrast_ratio(Color.parse("#767676"), WHITE) == pytest.approx(4.54, abs=0.01)


@pytest.mark.slow
async def test_all_text_has_enough_contrast_in_every_theme(session):
    app, low_contrast = ZktuiApp(session), set()
    async with app.run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        for name, theme in app.available_themes.items():
            app.theme = name
            await pilot.pause(0)
            await pilot.pause(0)
            segments = [
                segment
                for strip in app.screen._compositor.render_strips()
                for segment in strip
                if segment.text.strip(" ─│╭╮╰╯━┃┏┓┗┛")
            ]
            assert len(segments) > 50
            assert any(style.reverse for _, style, _ in segments) == theme.ansi, "only ANSI themes use reverse video"
            for text, style, _ in () if theme.ansi else segments:
                foreground, background = Color.from_rich_color(style.color), Color.from_rich_color(style.bgcolor)
                if compute_contrast_ratio(foreground, background) < 4.45:
                    low_contrast.add((name, text))
    assert not low_contrast


async def test_chosen_theme_persists_until_config_names_another(session_factory):
    session = session_factory('[screen]\ntheme = "zktui-light"')
    app, theme_file = ZktuiApp(session), session.settings.state_dir / "theme"
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert app.theme == "zktui-light"
        app.theme = "nord"
        await wait_until(pilot, lambda: theme_file.exists() and theme_file.read_text())
    assert ZktuiApp(session).theme == "nord"
    assert ZktuiApp(session_factory('[screen]\ntheme = "zktui-contrast"')).theme == "zktui-contrast"
    assert ZktuiApp(session_factory('[screen]\ntheme = "none"')).theme == "zktui-dark"


async def test_custom_columns_and_key_aliases_are_applied(session_factory):
    session = session_factory('[screen]\ncolumns = ["id", "nod", "NODE"]\nreduced_motion = true\n[keys]\nx = "/"')
    async with ZktuiApp(session).run_test(size=(80, 23), notifications=True) as pilot:
        await wait_until(pilot, lambda: "'nod'" in read_screen(pilot))
        assert ["MEMBER", "ROLE", "ID", "NODE"] in [line.strip("┃").split() for line in read_screen(pilot).splitlines()]
        await pilot.press("x", "x")
        await wait_until(pilot, lambda: "Nothing matches “x”" in read_screen(pilot))
        assert not pilot.app.focused.cursor_blink


async def test_key_can_be_alias_for_comma(session_factory):
    app = ZktuiApp(session_factory('[keys]\nx = ","'))
    app.bind("comma", "help")
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("x")
        assert type(app.screen).__name__ == "HelpScreen"


@pytest.mark.slow
async def test_guarded_context_requires_its_name_for_changes_but_not_for_stop(session_factory):
    answers = []
    app = ZktuiApp(session_factory('[[context]]\nname = "prod-*"\nconfirm = true\nbanner = "red"'))
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert read_screen(pilot).startswith("█ zktui")
        await app.push_screen(ConfirmScreen("Drain?", [], "start"), answers.append)
        await pilot.press("y", "enter")
        assert not answers
        await pilot.press("backspace", *"prod-eu1", "enter")
        await wait_until(pilot, lambda: answers == [True])
        await app.push_screen(ConfirmScreen("Stop?", [], "stop", unguarded=True), answers.append)
        await pilot.press("y")
        await wait_until(pilot, lambda: answers == [True, True])


async def test_invalid_config_lines_are_reported_and_never_remove_guard(session_factory):
    config = session_factory(
        '[[context]]\nname = "prod"\nbanner = 1\nread_only = "yes"\nconfirm = "no"\n'
        '[[context]]\nname = "*"\nread_only = false\n'
        '[screen]\ntime_zone = "Mars/Base"\nthem = 1\ntheme = "nord"\n[keys]\nf2 = "m"\nf3 = "maintain"\n'
    ).config
    assert [int(warning.split(" line ")[1].split(":")[0]) for warning in config.warnings] == [3, 4, 5, 10, 11, 15]
    assert config.resolve_context("prod") == ContextSettings("prod", read_only=True, confirm=True)
    assert config.resolve_context("test") == ContextSettings("test")
    assert (config.screen, config.keys) == (ScreenSettings(theme="nord"), (("f2", "m"),))


async def test_screen_explains_config_error_that_disables_changes(session_factory):
    session = session_factory('[screen]\nthem = 1\n[[context]]\nname = "prod-*"\nread-only = true\n')
    app = ZktuiApp(session)
    async with app.run_test(size=WIDE, notifications=True) as pilot:
        await wait_until(pilot, lambda: "zktui is read-only because of an error" in read_screen(pilot))
        assert any("config.toml line 5" in notification.message for notification in app._notifications)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("served", [False, True])
async def test_served_app_has_no_keys_for_files_programs_or_contexts(world, tmp_path, served):
    session = make_shared_session(world, FakeSharedClient(), tmp_path)
    app = ZktuiApp(replace(session, settings=replace(session.settings, served=served)))
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        for pane, keys in (("2", {"w", "K"}), ("3", {"w", "X", "I", "L", "vertical_line", "equals_sign"})):
            await pilot.press(pane)
            assert keys & app.screen.active_bindings.keys() == (set() if served else keys)
