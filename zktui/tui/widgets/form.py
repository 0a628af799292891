"""A few labelled lines to fill in, checked before the form closes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar, Generic, NamedTuple, TypeVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import Contained

T = TypeVar("T")
Given = Mapping[str, str]
"""What was typed, by the name of each entry."""


class Entry(NamedTuple):
    name: str
    label: str
    hint: str = ""
    """Shown in grey while the line is empty."""
    value: str = ""
    secret: bool = False
    exact: bool = False
    """Blanks around it count, as they do for a secret."""


class Form(Contained, ModalScreen[T | None], Generic[T]):
    """Ends with what `read` makes of the lines, or None. A sentence from `read` is shown, and the form stays."""

    SUBJECT = "This form"
    REMEDY = "esc leaves it; nothing has been done."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Back"),
        Binding("down", "app.focus_next", "Next line"),
        Binding("up", "app.focus_previous", "Previous line"),
    ]
    DEFAULT_CSS = """
    Form { align: center middle; background: $background 60%; }
    Form > Vertical {
        width: 76; max-width: 98%; height: auto; background: $surface; border: round $primary;
        border-title-style: bold; padding: 1 2;
    }
    Form Horizontal { height: 1; }
    Form Horizontal > Static { width: auto; }
    Form Input { width: 1fr; padding: 0 1; background: $panel; }
    Form #told { height: auto; margin-top: 1; }
    """

    def __init__(self, title: str, entries: Sequence[Entry], verb: str, read: Callable[[Given], T | str]) -> None:
        super().__init__()
        self._title, self._entries, self._verb, self._read = title, entries, verb, read

    def compose(self) -> ComposeResult:
        widest = max(len(entry.label) for entry in self._entries) + 2
        with Vertical() as box:
            box.border_title = content(self._title)
            for one in self._entries:
                with Horizontal():
                    yield Static(content(Piece(one.label.ljust(widest), Tone.STRONG)))
                    yield Input(
                        one.value, one.hint, password=one.secret, compact=True, select_on_focus=False, id=one.name
                    )
            yield Static(id="told")

    def on_mount(self) -> None:
        self._say("")

    def _say(self, problem: str) -> None:
        keys = (Piece("enter ", Tone.KEY), f"{self._verb}   ", Piece("tab ", Tone.KEY), "next line   ")
        said = (Piece(f"✗ {problem}", Tone.BLOCKED),) if problem else (*keys, Piece("esc ", Tone.KEY), "back")
        self.query_one("#told", Static).update(content(*said))

    def on_input_changed(self) -> None:
        self._say("")

    def on_input_submitted(self) -> None:
        typed = ((entry, self.query_one(f"#{entry.name}", Input).value) for entry in self._entries)
        made = self._read({one.name: text if one.secret or one.exact else text.strip() for one, text in typed})
        if isinstance(made, str):
            self._say(made)
        elif self.is_active:
            self.dismiss(made)
