"""The confirmation dialog. A key confirms a reversible action, and a typed word confirms an irreversible one."""

from collections.abc import Sequence
from typing import ClassVar, Protocol, runtime_checkable

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.page import Page, PageRow, build_row, wrap_row
from zktui.tui.widgets.page_table import TableLine
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin

DIALOG_WIDTH = 76
"""The dialog's width in cells. It is wider only for a table, so that names stay complete."""
FRAME_WIDTH = 6
"""The cells of the border, the padding and the scrollbar."""
FRAME_HEIGHT = 4
"""The lines of the border and two blank lines."""
MAX_PINNED_LINES = 4
"""The most lines that the title, the summary or the word to type takes outside the scrolling body."""


@runtime_checkable
class GuardedApp(Protocol):
    """An app that can require a typed word, the name of a production context, in place of a one-key confirmation."""

    context_name: str
    guard_confirmation: str


class ConfirmScreen(TypeAheadGuardMixin, ErrorBoundaryMixin, ModalScreen[bool]):
    """A dialog that returns True if the user confirms.

    The first row is the summary. It stays in view with the context and the keys, and the other rows scroll. If
    `confirmation` is set, the user must type it in full and press Enter.
    """

    ERROR_SUBJECT = "This dialog"
    ERROR_HINT = "Nothing was changed. Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "yes", "yes", show=False),
        Binding("n,escape", "no", "no", show=False),
        Binding("up,k", "scroll_body(-1)", "Scroll up", show=False),
        Binding("down,j", "scroll_body(1)", "Scroll down", show=False),
        Binding("pageup", "page_body(-1)", "Page up", show=False),
        Binding("pagedown", "page_body(1)", "Page down", show=False),
    ]
    DEFAULT_CSS = """
    ConfirmScreen { align: center middle; background: $background 60%; }
    ConfirmScreen > Vertical {
        background: $surface; border: round $primary; border-title-style: bold; padding: 1 1 0 2;
    }
    ConfirmScreen.danger > Vertical { border: round $error; }
    ConfirmScreen Static { height: auto; }
    ConfirmScreen Page { background: $surface; }
    ConfirmScreen #prompt { margin-top: 1; }
    ConfirmScreen Horizontal { height: 1; margin-right: 1; }
    ConfirmScreen Horizontal > Static { width: 2; }
    ConfirmScreen Input { width: 1fr; background: $panel; }
    """

    def __init__(
        self,
        title: str,
        lines: Sequence[PageRow],
        yes_label: str,
        no_label: str = "cancel",
        *,
        confirmation: str = "",
        danger: bool = False,
        unguarded: bool = False,
    ) -> None:
        """Pass `unguarded` if confirming only stops or skips something, which the app's guard must not slow down."""
        super().__init__(classes="danger" if danger else None)
        self._title = title
        self._lines = lines
        self._yes_label: str | None = yes_label
        self._no_label = no_label
        self.confirmation = confirmation
        self._unguarded = unguarded
        self._context_name = ""
        self._is_scrollable = False
        self._page = Page()
        self._page.can_focus = False

    def is_guarded_key(self, key: str) -> bool:
        """Guard every key that does not cancel, so that the field is also empty when it appears."""
        cancel_keys = ("escape",) if self.confirmation else ("escape", "n")
        return key not in cancel_keys

    def compose(self) -> ComposeResult:
        if isinstance(app := get_app(self), GuardedApp):
            self._context_name = app.context_name
            if not self.confirmation and not self._unguarded:
                self.confirmation = app.guard_confirmation

        with Vertical():
            yield Static(id="summary")
            yield self._page
            yield Static(id="prompt")
            if self.confirmation:
                with Horizontal():
                    yield Static(to_content(Span(">", Tone.KEY)))
                    yield Input(compact=True)
            yield Static(id="keys")

    def on_mount(self) -> None:
        self._lay_out()

    def on_resize(self) -> None:
        self._lay_out()

    def update_content(self, title: str, lines: Sequence[PageRow], yes_label: str | None) -> None:
        """Replace the text. Without `yes_label`, the dialog can only be closed."""
        has_same_lines = len(lines) == len(self._lines) and all(map(PageRow.is_same, lines, self._lines, strict=True))
        if has_same_lines and (title, yes_label) == (self._title, self._yes_label):
            return
        self._title = title
        self._lines = lines
        self._yes_label = yes_label
        self._lay_out()

    def _lay_out(self) -> None:
        """Size the dialog to its content, and give the body the lines that the pinned parts leave."""
        screen = get_app(self).size
        box = self.query_one(Vertical)
        names = get_short_names(self)
        tables = (row.source.full_width + FRAME_WIDTH for row in self._lines if isinstance(row.source, TableLine))
        outer_width = min(screen.width, max([DIALOG_WIDTH, *tables]))
        box.styles.width = outer_width
        width = max(1, outer_width - FRAME_WIDTH)

        pinned: list[Content] = []
        title = to_content(self._title)
        if title.cell_length <= width:
            box.border_title = title
        else:
            box.border_title = Content("Confirm")
            pinned += _wrap_pinned(build_row(Span(self._title, Tone.STRONG)), width)

        body = list(self._lines)
        if body and len(wrap_row(body[0], width, names)) <= MAX_PINNED_LINES:
            pinned += wrap_row(body.pop(0), width, names)
        prompt: list[Content] = []
        for row in self._build_prompt_rows():
            prompt += _wrap_pinned(row, width)

        for selector, lines in (("#summary", pinned), ("#prompt", prompt)):
            static = self.query_one(selector, Static)
            static.update(Content("\n").join(lines))
            static.styles.height = len(lines)
        self._page.show(body)
        self._page.display = bool(body)

        input_height = 1 if self.confirmation else 0
        height = FRAME_HEIGHT + len(pinned) + len(prompt) + input_height
        height += sum(len(wrap_row(row, width, names)) for row in body)
        height += len(to_content(*self._build_hints(scrollable=False)).wrap(width + 1))
        max_height = screen.height - 1  # below the top line
        box.styles.height = min(height, max_height)
        self._is_scrollable = height > max_height
        self._update_hints()

    def _build_prompt_rows(self) -> list[PageRow]:
        rows: list[PageRow] = []
        if self._context_name:
            rows.append(build_row(Span("Context: ", Tone.DIM), Span(self._context_name, Tone.STRONG)))
        if self.confirmation and self._yes_label is not None:
            rows.append(build_row(["Type ", Span(self.confirmation, Tone.KEY), " to confirm:"]))
        return rows

    def _build_hints(self, *, scrollable: bool) -> list[Span]:
        if self._yes_label is None:
            return [Span("esc ", Tone.KEY), Span("close")]

        yes_key = "enter" if self.confirmation else "y"
        no_key = "esc" if self.confirmation else "n"
        enabled = not self.confirmation or self.query_one(Input).value.strip() == self.confirmation

        hints = [
            Span(f"{yes_key} ", Tone.KEY if enabled else Tone.STALE),
            Span(self._yes_label, Tone.PLAIN if enabled else Tone.STALE),
            Span(f"   {no_key} ", Tone.KEY),
            Span(self._no_label),
        ]
        if scrollable:
            hints += [Span("   ↑↓ ", Tone.KEY), Span("scroll")]
        return hints

    def _update_hints(self) -> None:
        self.query_one("#keys", Static).update(to_content(*self._build_hints(scrollable=self._is_scrollable)))

    def on_input_changed(self) -> None:
        self._update_hints()

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.value.strip() == self.confirmation:
            self.confirm()
        elif self._yes_label is not None:
            error = Span("✗ The text does not match.   ", Tone.BLOCKED)
            self.query_one("#keys", Static).update(to_content(error, Span("esc ", Tone.KEY), self._no_label))

    def confirm(self) -> None:
        if self._yes_label is not None and self.is_active:
            self.dismiss(True)

    def action_scroll_body(self, step: int) -> None:
        self._page.scroll_relative(y=step, animate=False)

    def action_page_body(self, step: int) -> None:
        self.action_scroll_body(step * max(1, self._page.size.height - 1))

    def action_yes(self) -> None:
        if not self.confirmation:
            self.confirm()

    def action_no(self) -> None:
        self.dismiss(False)


def _wrap_pinned(row: PageRow, width: int) -> list[Content]:
    """Wrap a row to at most `MAX_PINNED_LINES`. A longer one keeps its start and its end."""
    lines = wrap_row(row, width)
    if len(lines) <= MAX_PINNED_LINES:
        return lines
    return [*lines[: MAX_PINNED_LINES - 2], Content("…"), lines[-1]]
