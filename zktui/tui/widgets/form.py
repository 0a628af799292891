"""A form of labeled text fields, which is validated before it closes."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar, NamedTuple

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin

FormValues = Mapping[str, str]
"""The entered text, by field name."""


class FormField(NamedTuple):
    name: str
    label: str
    placeholder: str = ""
    value: str = ""
    secret: bool = False
    keep_whitespace: bool = False
    """Whether surrounding whitespace is preserved. It always is for a secret."""


class OneLineInput(Input):
    """An input that refuses several pasted lines. Textual would keep the first, which for a command is dangerous."""

    def paste(self, text: str) -> None:
        """Insert the text. Lines that end with a backslash are joined, as in a shell."""
        joined = re.sub(r"(?<!\\)\\(\r\n?|\n)", "", text)
        lines = joined.strip("\r\n").splitlines()
        if len(lines) > 1:
            self.notify("Nothing was pasted: this field takes only one line.", severity="warning")
        elif lines:
            self.replace(lines[0], *self.selection)


class FormScreen[T](ErrorBoundaryMixin, ModalScreen[T | None]):
    """A form that returns the result of `parse`, or None if cancelled.

    If `parse` returns a string, the form shows it as an error and stays open.
    """

    ERROR_SUBJECT = "This form"
    ERROR_HINT = "Nothing was changed. Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Back"),
        Binding("down", "app.focus_next", "Next field"),
        Binding("up", "app.focus_previous", "Previous field"),
    ]
    DEFAULT_CSS = """
    FormScreen { align: center middle; background: $background 60%; }
    FormScreen > Vertical {
        width: 76; max-width: 98%; height: auto; max-height: 100%; overflow-y: auto;
        background: $surface; border: round $primary; border-title-style: bold; padding: 1 2;
    }
    FormScreen Horizontal { height: 1; }
    FormScreen Horizontal > Static { width: auto; }
    FormScreen Input { width: 1fr; padding: 0 1; background: $panel; }
    FormScreen #status { dock: bottom; height: auto; padding-top: 1; background: $surface; }
    """

    def __init__(
        self, title: str, fields: Sequence[FormField], submit_label: str, parse: Callable[[FormValues], T | str]
    ) -> None:
        super().__init__()
        self._title = title
        self._fields = fields
        self._submit_label = submit_label
        self._parse = parse

    def compose(self) -> ComposeResult:
        label_width = max(len(field.label) for field in self._fields) + 2
        with Vertical() as box:
            box.border_title = to_content(self._title)
            for field in self._fields:
                with Horizontal():
                    yield Static(to_content(Span(field.label.ljust(label_width), Tone.STRONG)))
                    yield OneLineInput(
                        field.value,
                        field.placeholder,
                        password=field.secret,
                        compact=True,
                        select_on_focus=False,
                        id=field.name,
                    )
            yield Static(id="status")

    def on_mount(self) -> None:
        self._update_status("")

    def _update_status(self, error: str) -> None:
        hints = (Span("enter ", Tone.KEY), f"{self._submit_label}   ", Span("tab ", Tone.KEY), "next field   ")
        spans = (Span(f"✗ {error}", Tone.BLOCKED),) if error else (*hints, Span("esc ", Tone.KEY), "cancel")
        self.query_one("#status", Static).update(to_content(*spans))

    def on_input_changed(self) -> None:
        self._update_status("")

    def on_input_submitted(self) -> None:
        values: dict[str, str] = {}
        for field in self._fields:
            text = self.query_one(f"#{field.name}", Input).value
            values[field.name] = text if field.secret or field.keep_whitespace else text.strip()

        result = self._parse(values)
        if isinstance(result, str):
            self._update_status(result)
        elif self.is_active:
            self.dismiss(result)
