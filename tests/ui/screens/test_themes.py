"""Themes, and what the configuration file changes on the screen."""

from __future__ import annotations

from dataclasses import replace

import pytest
from textual.color import BLACK, WHITE, Color

from tests.ui.pilots import painted, screen_text, until
from tests.ui.znodes.memory_tree import Shared, session_over
from zktui.config.loader import read_config
from zktui.config.settings import ContextSettings, ScreenSettings
from zktui.tui.app import ZktuiApp
from zktui.tui.support.theme import compute_contrast_ratio
from zktui.tui.widgets.confirm import ConfirmScreen

WIDE = (120, 36)


@pytest.fixture
def configured(session, tmp_path):
    def made(text):
        (tmp_path / "config.toml").write_text(text)
        return replace(session, config=read_config(tmp_path / "config.toml"))

    return made


def test_the_ratio_is_that_of_wcag():
    assert compute_contrast_ratio(BLACK, WHITE) == pytest.approx(21)
    assert compute_contrast_ratio(Color.parse("#767676"), WHITE) == pytest.approx(4.54, abs=0.01)


@pytest.mark.slow
async def test_every_word_on_screen_is_readable_in_every_theme(session):
    app, faint = ZktuiApp(session), set()
    async with app.run_test(size=(80, 23)) as pilot:
        await painted(pilot)
        for name, theme in app.available_themes.items():
            app.theme = name
            await pilot.pause(0)
            await pilot.pause(0)
            words = [one for strip in app.screen._compositor.render_strips() for one in strip if one.text.strip(" ─│")]
            assert len(words) > 50
            assert any(style.reverse for _, style, _ in words) == theme.ansi, "the cursor, where it has no tint"
            for text, style, _ in () if theme.ansi else words:
                if (
                    compute_contrast_ratio(Color.from_rich_color(style.color), Color.from_rich_color(style.bgcolor))
                    < 4.45
                ):
                    faint.add((name, text))
    assert not faint


async def test_a_chosen_theme_stays_until_the_file_names_another(configured):
    session = configured('[screen]\ntheme = "zktui-light"')
    app, kept = ZktuiApp(session), session.settings.state_dir / "theme"
    async with app.run_test(size=WIDE) as pilot:
        await painted(pilot)
        assert app.theme == "zktui-light"
        app.theme = "nord"
        await until(pilot, lambda: kept.exists() and kept.read_text())
    assert ZktuiApp(session).theme == "nord"
    assert ZktuiApp(configured('[screen]\ntheme = "zktui-contrast"')).theme == "zktui-contrast"
    assert ZktuiApp(configured('[screen]\ntheme = "none"')).theme == "zktui-dark"


async def test_columns_and_keys_of_the_users_own(configured):
    session = configured('[screen]\ncolumns = ["id", "nod", "NODE"]\nreduced_motion = true\n[keys]\nx = "/"')
    async with ZktuiApp(session).run_test(size=(80, 23), notifications=True) as pilot:
        await until(pilot, lambda: "'nod'" in screen_text(pilot))
        assert ["MEMBER", "ROLE", "ID", "NODE"] in [line.split() for line in screen_text(pilot).splitlines()]
        await pilot.press("x", "x")
        await until(pilot, lambda: "Nothing matches “x”" in screen_text(pilot))
        assert not pilot.app.focused.cursor_blink


async def test_a_key_can_be_an_alias_for_the_comma(configured):
    app = ZktuiApp(configured('[keys]\nx = ","'))
    app.bind("comma", "help")
    async with app.run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("x")
        assert type(app.screen).__name__ == "HelpScreen"


async def test_in_production_a_change_takes_the_contexts_name_and_stopping_does_not(configured):
    answers = []
    app = ZktuiApp(configured('[[context]]\nname = "prod-*"\nconfirm = true\nbanner = "red"'))
    async with app.run_test(size=WIDE) as pilot:
        await painted(pilot)
        assert screen_text(pilot).startswith("█ zktui")
        await app.push_screen(ConfirmScreen("Drain?", [], "start"), answers.append)
        await pilot.press("y", "enter")
        assert not answers
        await pilot.press("backspace", *"prod-eu1", "enter")
        await until(pilot, lambda: answers == [True])
        await app.push_screen(ConfirmScreen("Stop?", [], "stop", unguarded=True), answers.append)
        await pilot.press("y")
        await until(pilot, lambda: answers == [True, True])


async def test_a_wrong_line_is_named_and_never_takes_a_guard_away(configured):
    config = configured(
        '[[context]]\nname = "prod"\nbanner = red\nread_only = yes\nconfirm = "no"\n'
        '[[context]]\nname = "*"\nread_only = false\n'
        '[screen]\ntime_zone = "Mars/Base"\nthem = 1\ntheme = "nord"\n[keys]\nf2 = "m"\nf3 = "maintain"\n'
    ).config
    assert [int(each.split(" line ")[1].split(":")[0]) for each in config.warnings] == [3, 4, 5, 10, 11, 15]
    assert config.resolve_context("prod") == ContextSettings("prod", read_only=True, confirm=True)
    assert config.resolve_context("test") == ContextSettings("test")
    assert (config.screen, config.keys) == (ScreenSettings(theme="nord"), (("f2", "m"),))


async def test_the_screen_explains_an_error_that_disables_changes(configured):
    session = configured('[screen]\nthem = 1\n[[context]]\nname = "prod-*"\nread-only = true\n')
    app = ZktuiApp(session)
    async with app.run_test(size=WIDE, notifications=True) as pilot:
        await until(pilot, lambda: "zktui is read-only because of an error" in screen_text(pilot))
        assert any("config.toml line 5" in notification.message for notification in app._notifications)


@pytest.mark.parametrize("served", [False, True])
async def test_a_browser_reaches_no_file_program_or_other_context(world, tmp_path, served):
    session = session_over(world, Shared(), tmp_path)
    app = ZktuiApp(replace(session, settings=replace(session.settings, served=served)))
    async with app.run_test(size=WIDE) as pilot:
        await painted(pilot)
        for pane, keys in (("2", {"w", "K"}), ("3", {"w", "X", "I", "L", "vertical_line", "equals_sign"})):
            await pilot.press(pane)
            assert keys & app.screen.active_bindings.keys() == (set() if served else keys)
