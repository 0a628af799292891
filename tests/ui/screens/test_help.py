"""Tests for the help page and its phrases."""

import pytest
from textual.app import App
from textual.binding import Binding
from textual.dom import DOMNode
from textual.screen import ModalScreen
from textual.widgets import Input

from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint
from tests.ui.screens.all_classes import list_subclasses
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.options import OptionRow
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.screens.help import MARK_LEGEND, build_sections, lay_out_columns
from zktui.tui.screens.key_topics import GENERAL_TOPICS, OTHER_TOPIC, TASK_TOPICS, describe_keys
from zktui.tui.support.text import to_plain_text
from zktui.tui.widgets.footer import KeyHint, build_key_hints, format_key
from zktui.tui.widgets.prompt import Prompt
from zktui.util.cells import measure_width

WITHOUT_HELP = (ModalScreen, OptionRow, Input, Prompt)
"""In a dialog or a text field, ? does not open the help."""


def list_hints(owner):
    bindings = [binding for base in owner.__mro__ for binding in Binding.make_bindings(vars(base).get("BINDINGS", []))]
    return [
        KeyHint(format_key(b.key), b.description, b.key, enabled=True, owner=owner, action=b.action, show=b.show)
        for b in bindings
        if b.description
    ]


@pytest.fixture(scope="module")
def all_hints():
    owners = [owner for owner in list_subclasses(DOMNode) if not issubclass(owner, (App, *WITHOUT_HELP))]
    return [hint for owner in (*owners, ZktuiApp) for hint in list_hints(owner)]


def test_every_key_has_a_phrase(all_hints):
    missing = [key.hint for key in describe_keys(all_hints) if key.topic == OTHER_TOPIC]
    assert {f"{hint.owner.__name__}.{hint.action}" for hint in missing} == set()


def test_every_phrase_has_a_key(all_hints):
    phrases = {(topic, text) for topic, texts in (TASK_TOPICS | GENERAL_TOPICS).items() for text in texts.values()}
    assert phrases - {(key.topic, key.phrase) for key in describe_keys(all_hints)} == set()


def test_an_action_is_listed_once_with_all_of_its_keys():
    review, *_, aliases, _ = build_sections(list_hints(ReviewScreen), {"ctrl+g": "m"})
    assert [keys.text for keys, phrase in review.entries if phrase.startswith("Start")] == ["⏎ s"]
    assert [(keys.text, phrase) for keys, phrase in aliases.entries] == [("^g", "Same as m")]


@pytest.mark.parametrize("width", [59, 79, 119, 159])
def test_no_phrase_is_cut(all_hints, width):
    sections = build_sections(all_hints, {})
    lines = [to_plain_text(line) for line in lay_out_columns(sections, width)]
    assert max(map(measure_width, lines)) <= width
    assert {word for section in sections for _, phrase in section.entries for word in phrase.split()} <= set(
        " ".join(lines).split()
    )


async def test_keys_of_each_main_pane_fit_on_one_opaque_page(session):
    first_topics = {"1": "Find what is wrong", "2": "Read the logs", "3": "Find a znode", "4": "Check the setup"}
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        for pane, topic in first_topics.items():
            await pilot.press(pane)
            keys = describe_keys(build_key_hints(pilot.app.screen.active_bindings.values()))
            await pilot.press("question_mark")

            text = read_screen(pilot)
            assert text.splitlines()[3].startswith(f" {topic}")
            assert [key.phrase for key in keys if key.phrase not in text] == []
            assert all(f"{mark.text}  {meaning}" in text for mark, meaning in MARK_LEGEND)
            assert pilot.app.focused.max_scroll_y == 0
            assert pilot.app.hides_background_screens()
            await pilot.press("escape")
            assert pilot.app.screen is get_main_screen(pilot)
