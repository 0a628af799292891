"""Tests for the words and keys that users of k9s type."""

import random

import pytest
from textual import events

from tests.ui.helpers import get_main_screen, record_exits, wait_for_paint, wait_until
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.pane import LogPane
from zktui.tui.widgets.command_palette import Command, ViewCommand, rank_commands

pytestmark = pytest.mark.slow

CHANGES = ("Drill: delete and recreate the StatefulSet (pods keep running)", "Restart all members", "Uncordon")
COMMANDS = [*(Command(title, "", print) for title in CHANGES), ViewCommand("Rollout status", "", print)]


async def type_command(pilot, word):
    """Type in one burst, so that Enter arrives before the palette has listed the matches."""
    await pilot.press("colon")
    for key in (*word, "enter"):
        pilot.app.post_message(events.Key(key, key if len(key) == 1 else None))
    await pilot.pause()


@pytest.mark.parametrize("start", ["3", "H"])
async def test_words_lead_to_their_pane_from_any_screen(world, session, start):
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        main = get_main_screen(pilot)
        for word, name in {"no": "nodes", "po": "ensemble", "logs": "logs", "pods": "ensemble"}.items():
            await pilot.press(start)
            await type_command(pilot, word)
            assert pilot.app.screen is main
            assert main.query_one(f"#{name}") in main.focused.ancestors


@pytest.mark.parametrize(("word", "screen"), [("ctx", "Contexts"), ("ns", "Form"), ("pdb", "Details")])
async def test_words_open_their_screen(world, session, word, screen):
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        await type_command(pilot, word)
        await wait_until(pilot, lambda: type(pilot.app.screen).__name__ == f"{screen}Screen")
        await pilot.press("escape")
        assert pilot.app.screen is get_main_screen(pilot)


@pytest.mark.parametrize(
    ("name", "target"),
    [("kafka", ("kafka", False)), ("a_b", None), ("*", (None, True))],
    ids=["name", "invalid", "all"],
)
async def test_ns_with_a_name_switches_at_once(session, monkeypatch, name, target):
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        record_exits(pilot, monkeypatch)
        await type_command(pilot, f"ns {name}")

        settings = pilot.app.next_settings
        assert (settings and (settings.namespace, settings.all_namespaces)) == target


async def test_palette_survives_keys_that_arrive_before_its_list(session):
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("colon", *"zzz", "pagedown")
        for key in ("escape", "colon", "pageup"):
            pilot.app.post_message(events.Key(key, None))
        await pilot.pause()
        await pilot.press("escape")
        assert pilot.app.screen is get_main_screen(pilot)


def test_a_change_comes_first_only_by_its_first_word():
    rng = random.Random(1)
    for title in CHANGES:
        assert rank_commands(COMMANDS, title.split()[0])[0].title == title
        for query in ("", title[:2], *title.split()[1:]):
            first, *others = (command.title for command in rank_commands(COMMANDS, query))
            assert first not in CHANGES and title in others, query
        for _ in range(100):
            query = "".join(letter for letter in title[1:] if rng.random() < 0.15)
            assert not any(command.title in CHANGES for command in rank_commands(COMMANDS, query)[:1]), query


@pytest.mark.smoke
async def test_member_has_keys_for_details_and_logs_and_pages_scroll(world, session):
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("j", "d")
        assert type(pilot.app.screen).__name__ == "DetailsScreen"
        await pilot.press("escape", "l")
        view = get_main_screen(pilot).query_one(LogPane).log_view
        assert view.has_focus and view.line_filter.hidden_pods == {"zk-0", "zk-2"}
        await pilot.press("question_mark", "j", "j", "k")
        assert pilot.app.focused.scroll_target_y == 1
