"""The built-in text editor, used when no external editor is available."""

from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen
from textual.widgets import TextArea

from zktui.tui.support.text import elide_middle, sanitize
from zktui.tui.widgets.discard_edit import confirm_discard
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.pane import Pane

TITLE_OVERHEAD = len("┏━ Edit  ━┓")


class EditorScreen(ErrorBoundaryMixin, ModalScreen[str]):
    """A text editor that returns the edited text, or the original text if the user discards the edit."""

    ERROR_SUBJECT = "This editor"
    ERROR_HINT = "Nothing was written. Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("ctrl+s", "done", "Review the change"),
        Binding("escape", "discard", "Discard"),
    ]
    DEFAULT_CSS = "EditorScreen { background: $background; }"

    def __init__(self, text: str, path: str) -> None:
        super().__init__()
        self._text = text
        self._path = path
        self._area = TextArea(text, compact=True)
        self._pane = Pane(self._area)
        self._unedited = self._area.text  # The editor makes line endings uniform.

    @property
    def has_edit(self) -> bool:
        return self._area.text != self._unedited

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_resize(self, event: events.Resize) -> None:
        path = elide_middle(sanitize(self._path), event.size.width - TITLE_OVERHEAD)
        self._pane.set_title_spans(f"Edit {path}")

    def action_done(self) -> None:
        self.dismiss(self._area.text)

    def action_discard(self) -> None:
        if self.has_edit:
            confirm_discard(self, lambda: self.dismiss(self._text))
        else:
            self.dismiss(self._text)
