"""Tests for sanitizing, measuring and fitting text."""

import pytest
from rich.style import Style

from zktui.tui.support.text import Span, fit_to_width, sanitize, to_content, to_segments
from zktui.tui.support.theme import Tone
from zktui.util.cells import measure_width

STYLES = {tone: Style() for tone in Tone}


@pytest.mark.parametrize(
    ("raw", "expected"),
    [
        ("zk-0.zk-hs", "zk-0.zk-hs"),
        ("\x1b[31mred\x1b[0m", "␛[31mred␛[0m"),
        ("a\tb\r\n", "a␉b␍␊"),
        ("\x9b31m", "\\x9b31m"),
        ("evil\u202etxt.exe", "evil\\u202etxt.exe"),
        ("zero\u200bwidth", "zero\\u200bwidth"),
        ("\udc80", "\\udc80"),
        ("heart\u2764\ufe0f", "heart\u2764"),
        ("日本語 é", "日本語 é"),
        ("\x7f\x00", "␡␀"),
    ],
)
def test_sanitize_makes_control_and_invisible_characters_visible(raw: str, expected: str) -> None:
    assert sanitize(raw) == expected


def test_tabs_are_expanded_only_when_asked() -> None:
    assert sanitize("a\tbé", tab_size=4) == "a   bé"


def test_wide_characters_take_two_cells() -> None:
    assert measure_width("日本") == 4
    assert fit_to_width("日本語", 5) == "日本…"
    assert fit_to_width("日本語", 4) == "日 …"
    assert [measure_width(fit_to_width("日本語", n)) for n in range(9)] == list(range(9))


def test_fit_to_width_pads_according_to_alignment() -> None:
    assert fit_to_width("7", 3, "right") == "  7"
    assert fit_to_width("7", 3) == "7  "


def test_to_content_does_not_parse_markup() -> None:
    content = to_content("[red]zk[/red] ", Span("[/x]", Tone.SAFE))
    assert content.plain == "[red]zk[/red] [/x]"
    assert [span.style for span in content.spans] == [Tone.SAFE.value]


@pytest.mark.parametrize("cells", range(1, 10))
def test_segments_fill_their_cells_exactly(cells: int) -> None:
    segments = to_segments([Span("abc"), Span("日本", Tone.SAFE)], cells, STYLES)
    assert sum(segment.cell_length for segment in segments) == cells


def test_segments_truncated_at_span_boundary_end_with_ellipsis() -> None:
    segments = to_segments([Span("abc"), Span("def", Tone.SAFE)], 3, STYLES)
    assert "".join(segment.text for segment in segments) == "ab…"
