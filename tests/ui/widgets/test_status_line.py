"""Tests for the layout of the status line and for the key hints in the footer."""

import pytest
from textual.binding import ActiveBinding, Binding
from textual.dom import DOMNode

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.footer import build_key_hints, collapse_digit_ranges, format_key, merge_groups
from zktui.tui.widgets.status_line import StatusLine, StatusPart, layout_line
from zktui.util.short_names import ShortNames


def make_part(text: str, priority: int = 0) -> StatusPart:
    return StatusPart((Span(text, Tone.SAFE),), priority)


LINE = StatusLine(
    (make_part("here"), make_part("demo", 6)), (make_part("quorum"), make_part("leader", 1), make_part("epoch", 4))
)


@pytest.mark.parametrize(
    ("width", "expected"),
    [
        (40, "here  demo" + " " * 9 + "quorum  leader  epoch"),
        (31, "here" + " " * 6 + "quorum  leader  epoch"),
        (20, "here  quorum  leader"),
        (19, "here" + " " * 9 + "quorum"),
        (12, "here  quorum"),
    ],
)
def test_parts_are_dropped_by_priority_and_right_parts_align_to_edge(width: int, expected: str) -> None:
    assert layout_line(LINE, width).plain == expected
    assert len(layout_line(LINE, width).plain) == width


def test_required_parts_stay_even_if_they_do_not_fit() -> None:
    assert layout_line(LINE, 3).plain == "here  quorum"


def test_truncatable_part_shortens_its_names_before_it_loses_its_end() -> None:
    names = ShortNames(["my-cluster-zookeeper-0", "my-cluster-zookeeper-1"])
    line = StatusLine((StatusPart((Span("my-cluster-zookeeper-0 is down"),), truncatable=True),), (make_part("2/3"),))
    assert layout_line(line, 25, names).plain == "…zookeeper-0 is down  2/3"
    assert layout_line(line, 21, names).plain == "…zookeeper-0 is…  2/3"


def test_dropped_part_is_replaced_by_its_fallback() -> None:
    line = StatusLine((StatusPart((Span("READ-ONLY"),), 2, fallback=StatusPart((Span("RO"),), 1)), make_part("3/3")))
    assert [layout_line(line, width).plain for width in (14, 13, 6)] == ["READ-ONLY  3/3", "RO  3/3", "3/3"]


def test_markup_and_control_characters_are_escaped() -> None:
    assert layout_line(StatusLine((make_part("[/x]\x1b"),)), 40).plain == "[/x]␛"


def make_binding(
    key: str, action: str, description: str, *, show: bool = True, group: Binding.Group | None = None
) -> ActiveBinding:
    return ActiveBinding(DOMNode(), Binding(key, action, description, show=show, group=group), True)


def test_keys_of_one_action_merge_under_shown_key() -> None:
    keys = build_key_hints([make_binding("ctrl+q", "quit", "Quit", show=False), make_binding("q", "quit", "Quit")])
    assert [(key.keys, key.description, key.show) for key in keys] == [("q", "Quit", True)]


def test_merge_groups_collapses_group_into_one_hint() -> None:
    panes = Binding.Group("Panes")
    keys = build_key_hints(
        [make_binding("m", "maintain", "Maintain")]
        + [
            make_binding(key, f"focus_pane({key})", description, group=panes)
            for key, description in (("1", "Ensemble"), ("2", "Logs"))
        ]
    )
    assert [(key.keys, key.description) for key in merge_groups(keys)] == [("m", "Maintain"), ("1 2", "Panes")]
    assert merge_groups(keys[:2]) == keys[:2], "a lone member keeps its own name"


@pytest.mark.parametrize(
    ("key", "expected"),
    [("slash", "/"), ("ctrl+p", "^p"), ("question_mark", "?"), ("shift+tab", "shift+tab"), ("a", "a")],
)
def test_format_key_shows_key_as_typed(key: str, expected: str) -> None:
    assert format_key(key) == expected


@pytest.mark.parametrize(
    ("keys", "expected"),
    [("1 2 3 4 n", "1-4 n"), ("1 2 n", "1 2 n"), ("n 1 2 3", "n 1-3"), ("1 2 4 5 6", "1 2 4-6"), ("x", "x")],
)
def test_consecutive_digits_collapse_into_range(keys: str, expected: str) -> None:
    assert collapse_digit_ranges(keys) == expected
