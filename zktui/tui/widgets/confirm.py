"""The confirmation dialog. A key confirms a reversible action, and a typed word confirms an irreversible one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Protocol, runtime_checkable

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.page import PageRow


@runtime_checkable
class GuardedApp(Protocol):
    """An app that can require a typed word, the name of a production context, in place of a one-key confirmation."""

    guard_confirmation: str


class ConfirmScreen(ErrorBoundaryMixin, ModalScreen[bool]):
    """A dialog that returns True if the user confirms.

    If `confirmation` is set, the user must type it in full and press Enter.
    """

    ERROR_SUBJECT = "This question"
    ERROR_HINT = "esc leaves it; nothing has been done."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "yes", "yes", show=False),
        Binding("n,escape", "no", "no", show=False),
    ]
    DEFAULT_CSS = """
    ConfirmScreen { align: center middle; background: $background 60%; }
    ConfirmScreen > Vertical {
        width: 74; max-width: 95%; height: auto; max-height: 100%; overflow-y: auto;
        background: $surface; border: round $primary; border-title-style: bold; padding: 1 2;
    }
    ConfirmScreen.danger > Vertical { border: round $error; }
    ConfirmScreen .line { height: auto; }
    ConfirmScreen Input { margin: 1 0 0 0; padding: 0 1; background: $panel; }
    ConfirmScreen #keys { margin: 1 0 0 0; }
    """

    def __init__(
        self,
        title: str,
        lines: Sequence[PageRow],
        yes_label: str,
        no_label: str = "go back",
        *,
        confirmation: str = "",
        danger: bool = False,
        unguarded: bool = False,
    ) -> None:
        """Pass `unguarded` if confirming only stops or skips something, which the app's guard must not slow down."""
        super().__init__(classes="danger" if danger else None)
        self._title = title
        self._lines = lines
        self._yes_label = yes_label
        self._no_label = no_label
        self.confirmation = confirmation
        self._unguarded = unguarded

    def compose(self) -> ComposeResult:
        if not self.confirmation and not self._unguarded and isinstance(app := get_app(self), GuardedApp):
            self.confirmation = app.guard_confirmation
        with Vertical() as box:
            box.border_title = to_content(self._title)
            for line in self._lines:
                yield Static(line.head + line.body, classes="line")
            if self.confirmation:
                yield Input(placeholder=self.confirmation, compact=True)
            yield Static(id="keys")

    def on_mount(self) -> None:
        self._update_hints("")

    def _update_hints(self, entered: str) -> None:
        cancel_hint = [Span("esc ", Tone.KEY), Span(self._no_label)]
        if not self.confirmation:
            hints = [Span("y ", Tone.KEY), Span(f"{self._yes_label}   "), Span("n ", Tone.KEY), Span(self._no_label)]
        elif entered == self.confirmation:
            hints = [Span("enter ", Tone.KEY), Span(f"{self._yes_label}   "), *cancel_hint]
        else:
            hints = [Span(f"type {self.confirmation} to {self._yes_label}   "), *cancel_hint]
        self.query_one("#keys", Static).update(to_content(*hints))

    def on_input_changed(self, event: Input.Changed) -> None:
        self._update_hints(event.value.strip())

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.value.strip() == self.confirmation:
            self.dismiss(True)

    def action_yes(self) -> None:
        if not self.confirmation:
            self.dismiss(True)

    def action_no(self) -> None:
        self.dismiss(False)
