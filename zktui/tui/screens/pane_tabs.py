"""The tab bar for the layout that shows one pane at a time."""

from collections.abc import Sequence

from textual import events
from textual.content import Content
from textual.message import Message
from textual.widget import Widget

from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.util.cells import measure_width


class PaneTabs(Widget):
    """Shows which pane is visible, and posts a message when a tab is clicked. The screen handles the keys."""

    DEFAULT_CSS = """
    PaneTabs { height: 1; width: 1fr; padding: 0 1; background: $surface; text-wrap: nowrap; }
    """

    class Selected(Message):
        def __init__(self, name: str) -> None:
            super().__init__()
            self.name = name

    def __init__(self, tabs: Sequence[tuple[str, str]], *, id: str | None = None) -> None:  # noqa: A002  Textual's own name
        """`tabs` are (name, label) pairs."""
        super().__init__(id=id)
        self._tabs = tuple(tabs)
        self._active = self._tabs[0][0]

    def set_active(self, name: str) -> None:
        if name != self._active:
            self._active = name
            self.refresh()

    def render(self) -> Content:
        spans: list[Span] = []
        for name, label in self._tabs:
            tab = Span(f"▸{label} ", Tone.KEY) if name == self._active else Span(f" {label} ", Tone.DIM)
            spans += [tab, Span("  ")]
        return to_content(*spans)

    def on_click(self, event: events.Click) -> None:
        left = self.styles.padding.left
        for name, label in self._tabs:
            left += measure_width(label) + 4
            if event.x < left:
                self.post_message(self.Selected(name))
                return
