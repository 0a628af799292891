"""A single-pane app and helpers for tests of one pane or widget."""

from typing import cast

from textual.app import ComposeResult
from textual.content import Content
from textual.pilot import Pilot
from textual.widget import Widget

from zktui.core.logs.log_buffer import LogLine
from zktui.tui.support.theme import THEMES
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.ordered_keys import OrderedKeysApp


class PaneApp(OrderedKeysApp):
    """An app that shows one widget above the key bar, in zktui's default theme."""

    def __init__(self, pane: Widget) -> None:
        super().__init__()
        for theme in THEMES:
            self.register_theme(theme)
        self.theme = THEMES[0].name
        self.pane = pane
        self.copied: list[str] = []

    def compose(self) -> ComposeResult:
        yield self.pane
        yield KeyBar()

    def copy_to_clipboard(self, text: str) -> None:
        self.copied.append(text)


async def type_text(pilot: Pilot[None], text: str) -> None:
    key_names = {"/": "slash", "-": "minus", "!": "exclamation_mark", " ": "space", ".": "full_stop"}
    await pilot.press(*(key_names.get(char, char) for char in text))


def read_lines(widget: Widget) -> list[str]:
    """Return the lines that the widget renders, without trailing whitespace."""
    return [widget.render_line(y).text.rstrip() for y in range(widget.size.height)]


def get_border_title(widget: Widget) -> str:
    """Return the widget's border title as plain text.

    The public `border_title` returns markup, which cannot always be parsed back.
    """
    content = cast("Content | None", getattr(widget, "_border_title", None))
    return content.plain if content is not None else ""


def make_log_line(number: int, pod: str = "zk-0", text: str = "", *, marker: bool = False) -> LogLine:
    stamp = f"2026-09-21T14:{number // 60 % 60:02d}:{number % 60:02d}.000000000Z"
    return LogLine(pod, f"uid-{pod}", "" if marker else stamp, text or f"line {number}", marker)
