"""The frame around a pane, and a pane that consists of one table with a filter."""

from __future__ import annotations

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.geometry import Region
from textual.widgets import Input

from zktui.tui.support.text import Span, to_content
from zktui.tui.support.textual_internals import get_border_title, set_border_title_without_refresh
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.table import Grid


class Pane(ErrorBoundaryMixin, Vertical):
    """A container with a titled top border, which is highlighted while the focus is inside."""

    DEFAULT_CSS = """
    Pane {
        width: 1fr; height: 1fr;
        border-top: solid $border-blurred;
        border-title-color: $foreground-muted;
        border-subtitle-color: $foreground-muted;
        border-title-style: none;
        &:focus-within { border-top: solid $primary; border-title-color: $text-primary; border-title-style: bold; }
    }
    """

    _title_spans: tuple[Span | str, ...] = ()

    def set_title_spans(self, *spans: Span | str) -> None:
        """Set the title from spans, whose text may be raw."""
        if spans != self._title_spans:
            self._title_spans = spans
            self.set_title(to_content(*spans))

    def set_title(self, title: Content) -> None:
        """Set the title if it has changed, and repaint only the top border.

        Setting Textual's `border_title` would repaint the whole widget and its children.
        """
        if title.is_same(get_border_title(self) or Content()):
            return
        set_border_title_without_refresh(self, title)
        offset = self.content_offset
        self.refresh(Region(-offset.x, -offset.y, self.outer_size.width, 1))


class FilterBar(Input):
    """A one-line filter input, which is mounted only while it is in use."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "clear_filter", "Clear filter"),
        Binding("enter", "submit", "Keep filter"),
    ]
    DEFAULT_CSS = """
    FilterBar { border: none; height: 1; padding: 0 1; background: $panel; &:focus { border: none; } }
    """

    def __init__(self, value: str = "") -> None:
        super().__init__(value, placeholder="filter: type words, Enter keeps, Esc clears", select_on_focus=False)

    async def action_submit(self) -> None:
        # Move the focus at once, because the keys that follow are meant for the table.
        if isinstance(self.parent, GridPane):
            self.screen.set_focus(self.parent.grid)
        await super().action_submit()

    async def action_clear_filter(self) -> None:
        self.value = ""
        await self.action_submit()


class GridPane(Pane):
    """A pane with one Grid, which `/` filters. Subclasses add widgets under the grid in `compose_below`."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("slash", "filter", "Filter")]

    def __init__(self, grid: Grid, *, id: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id)
        self.grid = grid

    def compose(self) -> ComposeResult:
        yield self.grid
        yield from self.compose_below()

    def compose_below(self) -> ComposeResult:
        yield from ()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (action == "filter" and isinstance(self.screen.focused, FilterBar))

    async def action_filter(self) -> None:
        bars = self.query(FilterBar)
        if not bars:
            await self.mount(FilterBar(self.grid.filter_text), after=self.grid)
        # Widget.focus is deferred, so fast typing would trigger the table's bindings.
        self.screen.set_focus(self.query_one(FilterBar))

    @on(Input.Changed)
    def _apply_filter(self, event: Input.Changed) -> None:
        event.stop()
        self.grid.filter(event.value)

    @on(Input.Submitted)
    async def _submit_filter(self, event: Input.Submitted) -> None:
        event.stop()
        if not event.value:
            self.grid.filter("")
            await self.query(FilterBar).remove()
