"""The help screen, which lists the keys of the previous screen by task, and explains the marks."""

from collections.abc import Mapping, Sequence
from itertools import zip_longest
from textwrap import wrap
from typing import ClassVar, NamedTuple

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.geometry import Size
from textual.screen import ModalScreen
from textual.strip import Strip

from zktui.tui.screens.key_topics import describe_keys
from zktui.tui.support.text import Span, fit_to_width, to_segments
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar, KeyHint, format_key
from zktui.tui.widgets.line_view import LineView
from zktui.tui.widgets.page import SCROLL_BINDINGS
from zktui.util.cells import measure_width

MIN_COLUMN_WIDTH = 39
"""Two columns fit into 80 cells, and three into 120."""
MAX_COLUMNS = 3
MARGIN = " "
TITLE = (Span(f"{MARGIN}Keys and symbols", Tone.STRONG), Span(" · each pane and screen has its own keys", Tone.DIM))
MARK_LEGEND = (
    (Span("●", Tone.SAFE), "up, or safe to continue"),
    (Span("★", Tone.LEADER), "leader"),
    (Span("○", Tone.SAFE), "observer (up, does not vote)"),
    (Span("◌", Tone.WAITING), "no quorum (looking or read-only)"),
    (Span("▲", Tone.WAITING), "one more failure loses quorum"),
    (Span("✗", Tone.BLOCKED), "unreachable, failed or blocked"),
    (Span("?", Tone.STALE), "unknown (no recent response)"),
    (Span("⊘", Tone.WAITING), "cordoned (takes no new pods)"),
    (Span("⚠", Tone.BLOCKED), "needs attention"),
    (Span("…", Tone.DIM), "shortened name (y copies it all)"),
)


class HelpSection(NamedTuple):
    heading: str
    entries: Sequence[tuple[Span, str]]
    """Keys or a mark, and what they mean."""


def build_sections(hints: Sequence[KeyHint], aliases: Mapping[str, str]) -> list[HelpSection]:
    """Group the keys by task. Keys with the same phrase share an entry."""
    topics: dict[str, dict[str, list[KeyHint]]] = {}
    for hint, topic, phrase in describe_keys(hints):
        topics.setdefault(topic, {}).setdefault(phrase, []).append(hint)

    sections = [
        HelpSection(topic, [(_join_keys(same), phrase) for phrase, same in phrases.items()])
        for topic, phrases in topics.items()
    ]
    if aliases:
        entries = [(Span(format_key(key), Tone.KEY), f"Same as {format_key(to)}") for key, to in aliases.items()]
        sections.append(HelpSection("Your keys", entries))
    return [*sections, HelpSection("Symbols", MARK_LEGEND)]


def _join_keys(hints: Sequence[KeyHint]) -> Span:
    keys = dict.fromkeys(key for hint in hints for key in hint.keys.split())
    is_enabled = any(hint.enabled for hint in hints)
    return Span(" ".join(keys), Tone.KEY if is_enabled else Tone.STALE)


def lay_out_columns(sections: Sequence[HelpSection], width: int) -> list[list[Span]]:
    """Return the lines of the page. Each section goes into the shortest column, so the first ones are at the top."""
    count = max(1, min(MAX_COLUMNS, width // MIN_COLUMN_WIDTH))
    column_width = width // count
    columns: list[list[list[Span]]] = [[] for _ in range(count)]
    blank = [Span(" " * column_width)]
    for section in sections:
        shortest = min(columns, key=len)
        shortest += [blank, *_lay_out_section(section, column_width)]
    return [[span for cell in cells for span in cell] for cells in zip_longest(*columns, fillvalue=blank)]


def _lay_out_section(section: HelpSection, width: int) -> list[list[Span]]:
    """Return lines of exactly `width` cells."""
    longest_keys = max(measure_width(keys.text) for keys, _ in section.entries)
    keys_width = min(longest_keys, width // 2) + 2 * len(MARGIN)
    phrase_width = max(1, width - keys_width - len(MARGIN))

    lines = [[Span(fit_to_width(MARGIN + section.heading, width), Tone.STRONG)]]
    for keys, phrase in section.entries:
        for label, text in zip_longest([keys.text], wrap(phrase, phrase_width), fillvalue=""):
            head = Span(fit_to_width(MARGIN + label, keys_width), keys.tone)
            lines.append([head, Span(fit_to_width(MARGIN + text, phrase_width + len(MARGIN)))])
    return lines


class _HelpPage(LineView):
    BINDINGS: ClassVar[list[BindingType]] = SCROLL_BINDINGS
    DEFAULT_CSS = "_HelpPage { height: 1fr; overflow-x: hidden; scrollbar-gutter: stable; }"

    def __init__(self, sections: Sequence[HelpSection]) -> None:
        super().__init__()
        self._sections = sections
        self._lines: list[Sequence[Span]] = []
        self._width = 0

    def _lay_out(self) -> None:
        width = self.scrollable_content_region.width
        if width != self._width:
            self._width = width
            self._lines = [TITLE, *lay_out_columns(self._sections, width)]

    def on_resize(self) -> None:
        self._lay_out()
        self.virtual_size = Size(self._width, len(self._lines))

    def paint_line(self, y: int) -> Strip:
        self._lay_out()  # Textual paints before it reports a new size
        number = self.scroll_offset.y + y
        spans = self._lines[number] if number < len(self._lines) else ()
        return Strip(to_segments(spans, self._width, self.get_tone_styles()), self._width)


class HelpScreen(ErrorBoundaryMixin, ModalScreen[None]):
    """An opaque page, which spares Textual from painting and dimming the screen below."""

    ERROR_SUBJECT = "This help"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,question_mark,q", "dismiss(None)", "Back")]
    DEFAULT_CSS = "HelpScreen { background: $background; }"

    def __init__(self, hints: Sequence[KeyHint], aliases: Mapping[str, str]) -> None:
        """`hints` are the keys of the screen from which help was opened, and `aliases` those of the configuration."""
        super().__init__()
        self._sections = build_sections(hints, aliases)

    def compose(self) -> ComposeResult:
        yield _HelpPage(self._sections)
        yield KeyBar()

    def on_screen_resume(self, event: events.ScreenResume) -> None:
        event.refresh_styles = False  # the styles have just been applied
