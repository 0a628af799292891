"""The editor within the screen, for a user who has none of their own."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen
from textual.widgets import TextArea

from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import Pane


class TextBox(Contained, ModalScreen[str]):
    """Ends with the text as it was left, or as it was given."""

    SUBJECT = "This editor"
    REMEDY = "esc leaves it; nothing has been written."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("ctrl+s", "done", "Review the change"),
        Binding("escape", "discard", "Discard"),
    ]
    DEFAULT_CSS = "TextBox { background: $background; }"

    def __init__(self, text: str, name: str) -> None:
        super().__init__()
        self._text, self._subject = text, name

    def compose(self) -> ComposeResult:
        pane = Pane(TextArea(self._text, compact=True))
        pane.titled(f"Edit {self._subject}")
        yield pane
        yield KeyBar()

    def action_done(self) -> None:
        self.dismiss(self.query_one(TextArea).text)

    def action_discard(self) -> None:
        self.dismiss(self._text)
