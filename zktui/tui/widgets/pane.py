"""The frame around a pane, and the panes that consist of one table or text with a filter."""

import math
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.geometry import Region
from textual.widgets import Input, Static

from zktui.tui.support.text import Span, to_content
from zktui.tui.support.textual_internals import get_border_title, set_border_title_without_refresh
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import SECONDARY
from zktui.tui.widgets.table import Grid
from zktui.tui.widgets.text_lines import TextLines

FULL_FRAME_HEIGHT = 30
"""The terminal height from which a frame has a bottom edge. The app gives lower screens the CSS class `-low`."""
SECONDARY_FILTER = Binding("slash", "filter", "Filter", group=SECONDARY)
"""For a `FilterPane` with few rows, so that the footer shows the screen's keys first."""


class Pane(ErrorBoundaryMixin, Vertical):
    """A container with a titled frame, which is heavy and colored while the focus is inside."""

    DEFAULT_CSS = """
    Pane {
        width: 1fr; height: 1fr;
        border: round $border-blurred;
        border-title-color: $foreground-muted;
        border-subtitle-color: $foreground-muted;
        border-title-style: none;
        &:focus-within { border: heavy $primary; border-title-color: $text-primary; border-title-style: bold; }
    }
    .-low Pane, .-low Pane:focus-within { border-bottom: none; }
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
        Binding("enter", "submit", "Apply filter"),
    ]
    DEFAULT_CSS = """
    FilterBar { border: none; height: 1; padding: 0 1; background: $panel; &:focus { border: none; } }
    """

    def __init__(self, value: str = "") -> None:
        super().__init__(value, placeholder="Filter (enter applies, esc clears)", select_on_focus=False)

    async def action_submit(self) -> None:
        # Move the focus at once, because the keys that follow are meant for the table.
        if isinstance(self.parent, FilterPane):
            self.screen.set_focus(self.parent.filtered)
        await super().action_submit()

    async def action_clear_filter(self) -> None:
        self.value = ""
        await self.action_submit()


class FilterPane(Pane):
    """A pane with a table or a text that `/` filters."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("slash", "filter", "Filter")]

    def __init__(self, filtered: Grid | TextLines, *, id: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id)
        self.filtered = filtered

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (action == "filter" and isinstance(self.screen.focused, FilterBar))

    async def action_filter(self) -> None:
        bars = self.query(FilterBar)
        if not bars:
            await self.mount(FilterBar(self.filtered.filter_text), after=self.filtered)
        # Widget.focus is deferred, so fast typing would trigger the table's bindings.
        self.screen.set_focus(self.query_one(FilterBar))

    @on(Input.Changed)
    def _apply_filter(self, event: Input.Changed) -> None:
        event.stop()
        self.filtered.filter(event.value)

    @on(Input.Submitted)
    async def _submit_filter(self, event: Input.Submitted) -> None:
        event.stop()
        if not event.value:
            self.filtered.filter("")
            await self.query(FilterBar).remove()


class GridPane(FilterPane):
    """A pane with one Grid, which `/` filters. Subclasses add widgets under the grid in `compose_below`.

    While the grid shortens the names in its `name_column`, the selected row's full name is shown below it.
    """

    DEFAULT_CSS = """
    GridPane > .full-name { display: none; padding: 0 1; text-style: bold; background: $surface; }
    """
    SHOWS_FULL_NAME: ClassVar[bool] = True
    """False if a subclass shows the full name itself."""

    def __init__(self, grid: Grid, *, id: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(grid, id=id)
        self.grid = grid
        self._full_name = Static(classes="full-name") if self.SHOWS_FULL_NAME and grid.name_column is not None else None

    def compose(self) -> ComposeResult:
        yield self.grid
        if self._full_name is not None:
            yield self._full_name
        yield from self.compose_below()

    @property
    def full_name_height(self) -> int:
        """The lines for the full name. The longest name decides, so that the table does not move with the cursor."""
        width = self.content_size.width - 2
        if self._full_name is None or width <= 0:
            return 0
        return math.ceil(self.grid.longest_shortened_name / width)

    @on(Grid.CursorMoved)
    @on(Grid.ColumnsChanged)
    def _update_full_name(self) -> None:
        if self._full_name is None:
            return
        height = self.full_name_height
        self._full_name.display = bool(height)
        if height:
            lines = to_content(self.grid.cursor_name).fold(self.content_size.width - 2)
            self._full_name.styles.height = height
            self._full_name.update(Content("\n").join(lines), layout=False)

    def compose_below(self) -> ComposeResult:
        yield from ()
