"""The thin frame around a pane, and the pane that is one table with a filter."""

from __future__ import annotations

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.geometry import Region
from textual.widgets import Input

from zktui.tui.support.text import Piece, content
from zktui.tui.support.textual_internals import get_border_title, set_border_title_without_refresh
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.table import Grid


class Pane(Contained, Vertical):
    """A rule with a title above, and nothing else; the rule is lit while the focus is inside."""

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

    _title_pieces: tuple[Piece | str, ...] = ()

    def titled(self, *pieces: Piece | str) -> None:
        """The title in the rule; the texts may be raw."""
        if pieces != self._title_pieces:
            self._title_pieces = pieces
            self.set_title(content(*pieces))

    def set_title(self, title: Content) -> None:
        """Only the rule is painted again, and only for a title that looks different.

        Setting Textual's `border_title` paints the whole widget, and with it all that stands in it.
        """
        if title.is_same(get_border_title(self) or Content()):
            return
        set_border_title_without_refresh(self, title)
        edge = self.content_offset
        self.refresh(Region(-edge.x, -edge.y, self.outer_size.width, 1))


class FilterBar(Input):
    """One line to type a filter into; there only while it is used."""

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
        # At once: what is typed behind it is meant for the table.
        if isinstance(self.parent, GridPane):
            self.screen.set_focus(self.parent.grid)
        await super().action_submit()

    async def action_clear_filter(self) -> None:
        self.value = ""
        await self.action_submit()


class GridPane(Pane):
    """A pane around one Grid; `/` filters it. Subclasses compose more below the grid by `below`."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("slash", "filter", "Filter")]

    def __init__(self, grid: Grid, *, id: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id)
        self.grid = grid

    def compose(self) -> ComposeResult:
        yield self.grid
        yield from self.below()

    def below(self) -> ComposeResult:
        yield from ()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (action == "filter" and isinstance(self.screen.focused, FilterBar))

    async def action_filter(self) -> None:
        bars = self.query(FilterBar)
        if not bars:
            await self.mount(FilterBar(self.grid.needle), after=self.grid)
        # Widget.focus waits for its turn, and what is typed fast would be taken for keys of the table.
        self.screen.set_focus(self.query_one(FilterBar))

    @on(Input.Changed)
    def _typed(self, event: Input.Changed) -> None:
        event.stop()
        self.grid.filter(event.value)

    @on(Input.Submitted)
    async def _kept(self, event: Input.Submitted) -> None:
        event.stop()
        if not event.value:
            self.grid.filter("")
            await self.query(FilterBar).remove()
