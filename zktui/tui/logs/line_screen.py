"""The dialog that shows one log line in full."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from zktui.core.log_buffer import LogLine
from zktui.logs.markers import split_marker
from zktui.tui.logs.line_renderer import TimestampFormat
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, build_row, wrap_row
from zktui.tui.widgets.pane import Pane

FRAME_WIDTH, FRAME_HEIGHT = 4, 2
"""The border, and in the width also the margin and the scrollbar."""


class LogLineScreen(ErrorBoundaryMixin, ModalScreen[None]):
    """Shows the line as it was written, wrapped, below its member and time."""

    ERROR_SUBJECT = "This dialog"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,enter", "dismiss", "Back", key_display="esc")]
    DEFAULT_CSS = """
    LogLineScreen { align: center middle; background: $background 60%; }
    LogLineScreen Pane, LogLineScreen Pane:focus-within { background: $background; border: round $primary !important; }
    """

    def __init__(self, line: LogLine) -> None:
        super().__init__()
        self._line = line
        self._row = build_row(" ", sanitize(split_marker(line)[1] if line.marker else line.text, 8))
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        stamp = TimestampFormat.FULL.format(self._line.stamp).strip()
        self._pane.set_title_spans(Span(self._line.pod or "zktui", Tone.STRONG), Span(f" · {stamp}", Tone.DIM))
        self._page.show([self._row])
        self._page.focus()
        self.on_resize()

    def on_resize(self) -> None:
        width, height = get_app(self).size
        self._pane.styles.height = min(height - 1, len(wrap_row(self._row, width - FRAME_WIDTH)) + FRAME_HEIGHT)
