"""Past runs: the list, and what is told about the one under the cursor."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.text import homely
from zktui.maintenance.record.places import place_in
from zktui.maintenance.report.runs import PastRun, list_runs
from zktui.session import Session
from zktui.ui.kit.fed import Fed
from zktui.ui.kit.grid import Grid
from zktui.ui.kit.keybar import KeyBar
from zktui.ui.kit.page import Page
from zktui.ui.kit.pane import GridPane, Pane
from zktui.ui.kit.text import Piece
from zktui.ui.kit.theme import Tone
from zktui.ui.runs.past import STATUS_TONES, TABLE, row_of, rows

List = Callable[[Path], tuple[PastRun, ...]]


class RunsScreen(Fed, Screen[PastRun | None]):
    """Reads the state folder when it opens and when it is told to, never on the event loop.

    Its result is the run whose logs are to be shown.
    """

    SUBJECT = "The list of runs"
    REMEDY = "r reads them again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "whole", "Whole report"),
        Binding("tab", "app.focus_next", "Next pane", show=False),
        Binding("shift+tab", "app.focus_previous", "Previous pane", show=False),
        Binding("l", "logs", "Logs"),
        Binding("r", "again", "Read again"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    RunsScreen #all { height: 2fr; min-height: 7; }
    RunsScreen #one { height: 3fr; }
    RunsScreen.-whole #all { display: none; }
    """

    def __init__(self, session: Session, read: List = list_runs, chosen: str = "") -> None:
        """`read` lists the runs of a state folder, newest first; it may block. `chosen` is the run to begin with."""
        super().__init__()
        self._session = session
        self._chosen = chosen
        self._folder = session.settings.state
        self._place = homely(self._folder / "runs")
        self._read = read
        self._found: dict[str, PastRun] = {}
        self._grid = RunGrid(TABLE.columns, empty="Reading …")
        self._page = Page()
        self._list = GridPane(self._grid, id="all")
        self._one = Pane(self._page, id="one")

    def compose(self) -> ComposeResult:
        yield self._list
        yield self._one
        yield KeyBar()

    def on_mount(self) -> None:
        self._list.titled("Runs")
        self._one.titled("Report")
        self._grid.focus()
        self.action_again()

    def action_again(self) -> None:
        self.run_worker(self._load, name="runs", exclusive=True)

    async def _load(self) -> None:
        found = await asyncio.to_thread(self._read, self._folder)
        self._found = {run.id: run for run in found}
        self._grid.set_empty(f"No run yet. Each leaves its journal and its report in {self._place}.")
        self._grid.set_rows([row_of(run) for run in found])
        if self._chosen in self._found:
            self._grid.move_to(self._chosen)
        self._chosen = ""
        self._list.titled("Runs ", Piece(f"{len(found)} in {self._place}", Tone.DIM))
        self._show()

    def on_grid_moved(self) -> None:
        self._show()

    def _show(self) -> None:
        run = self._found.get(self._grid.cursor_uid)
        if run is None:
            self._page.show([])
            self._one.titled("Report")
            return
        self._page.show(rows(run))
        self._page.scroll_home(animate=False)
        tone = STATUS_TONES.get(run.status, Tone.WAITING)
        self._one.titled(f"Report  {run.id} ", Piece(run.status, tone))

    def action_whole(self) -> None:
        """The report on the whole screen; again, the list beside it."""
        if not self._found:
            return
        self.toggle_class("-whole")
        (self._page if self.has_class("-whole") else self._grid).focus()

    def action_logs(self) -> None:
        """What the members logged at that time."""
        run = self._found.get(self._grid.cursor_uid)
        if run is None or run.report is None:
            return
        place = place_in(run.report.plan)
        if place is not None and place.server != self._session.place.server:
            self.notify(f"That run was made in another cluster, by context {place.context}.", markup=False)
            return
        self.dismiss(run)

    def action_back(self) -> None:
        if self.has_class("-whole"):
            self.action_whole()
        else:
            self.dismiss()


class RunGrid(Grid):
    """The grid's keys without marks, which mean nothing here."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("s", "sort(1)", "Sort")]
