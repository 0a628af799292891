from __future__ import annotations

import pytest
from textual.binding import ActiveBinding, Binding
from textual.dom import DOMNode

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.footer import build_key_hints, collapse_digit_ranges, format_key, merge_groups
from zktui.tui.widgets.status_line import StatusLine, StatusPart, layout_line


def part(text: str, priority: int = 0) -> StatusPart:
    return StatusPart((Span(text, Tone.SAFE),), priority)


LINE = StatusLine((part("here"), part("demo", 6)), (part("quorum"), part("leader", 1), part("epoch", 4)))


@pytest.mark.parametrize(
    ("room", "shown"),
    [
        (40, "here  demo" + " " * 9 + "quorum  leader  epoch"),
        (31, "here" + " " * 6 + "quorum  leader  epoch"),
        (20, "here  quorum  leader"),
        (19, "here" + " " * 9 + "quorum"),
        (12, "here  quorum"),
    ],
)
def test_parts_give_way_by_priority_and_the_right_ones_end_at_the_edge(room: int, shown: str) -> None:
    assert layout_line(LINE, room).plain == shown
    assert len(layout_line(LINE, room).plain) == room


def test_what_may_not_be_dropped_stays_even_when_it_does_not_fit() -> None:
    assert layout_line(LINE, 3).plain == "here  quorum"


def test_the_longest_piece_gives_way_where_a_part_may_be_cut() -> None:
    names = StatusPart((Span("zktui "), Span("a-very-long-context"), Span(" / zk")), truncatable=True)
    assert layout_line(StatusLine((names,), (part("quorum 3/3"),)), 35).plain == "zktui a-very-long… / zk  quorum 3/3"


def test_text_from_outside_is_no_markup() -> None:
    assert layout_line(StatusLine((part("[/x]\x1b"),)), 40).plain == "[/x]␛"


def active(
    key: str, action: str, words: str, *, show: bool = True, group: Binding.Group | None = None
) -> ActiveBinding:
    return ActiveBinding(DOMNode(), Binding(key, action, words, show=show, group=group), True)


def test_keys_of_one_action_are_one_entry_under_the_key_that_is_shown() -> None:
    keys = build_key_hints([active("ctrl+q", "quit", "Quit", show=False), active("q", "quit", "Quit")])
    assert [(key.keys, key.description, key.show) for key in keys] == [("q", "Quit", True)]


def test_groups_become_one_entry_where_room_is_short() -> None:
    panes = Binding.Group("Panes")
    keys = build_key_hints(
        [active("m", "maintain", "Maintain")]
        + [active(key, f"focus_pane({key})", words, group=panes) for key, words in (("1", "Ensemble"), ("2", "Logs"))]
    )
    assert [(key.keys, key.description) for key in merge_groups(keys)] == [("m", "Maintain"), ("1 2", "Panes")]


@pytest.mark.parametrize(
    ("key", "shown"), [("slash", "/"), ("ctrl+p", "^p"), ("question_mark", "?"), ("shift+tab", "shift+tab"), ("a", "a")]
)
def test_keys_are_shown_as_they_are_typed(key: str, shown: str) -> None:
    assert format_key(key) == shown


@pytest.mark.parametrize(
    ("keys", "short"),
    [("1 2 3 4 n", "1-4 n"), ("1 2 n", "1 2 n"), ("n 1 2 3", "n 1-3"), ("1 2 4 5 6", "1 2 4-6"), ("x", "x")],
)
def test_digits_that_follow_each_other_are_told_by_their_ends(keys: str, short: str) -> None:
    assert collapse_digit_ranges(keys) == short
