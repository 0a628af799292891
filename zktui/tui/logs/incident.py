"""What happened to the ensemble: a timeline, and the lines behind the entry under the cursor."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import EnsembleView
from zktui.logs.incident.collect import IncidentSources, collect_evidence
from zktui.logs.incident.model import IncidentEvent
from zktui.logs.parser import parse_log_line
from zktui.logs.timestamps import TIME_EXAMPLES, format_log_stamp, parse_time
from zktui.session import Session
from zktui.tui.logs.line_renderer import Stamps
from zktui.tui.support import timezone
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.widgets.table import Cell, Grid, TableLayout, cell
from zktui.util.text import format_count, format_datetime

SINCE = "1h"


class IncidentScreen(Fed, Screen[str | None]):
    """Its result is the time whose logs are to be shown."""

    SUBJECT = "The timeline"
    REMEDY = "r reads it again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "logs", "Logs of that time"),
        Binding("g", "go", "Since"),
        Binding("r", "again", "Read again"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    IncidentScreen #all { height: 2fr; min-height: 7; }
    IncidentScreen #one { height: 1fr; }
    """

    def __init__(self, session: Session, view: EnsembleView) -> None:
        super().__init__()
        self._session = session
        self._view = view
        self._sources = IncidentSources(
            session.logs, session.objects, session.settings.state_dir, session.context.server
        )
        self._since = SINCE
        self._told: dict[str, IncidentEvent] = {}
        self._grid = Grid(TABLE.columns, empty="Reading …")
        self._page = Page()
        self._list = GridPane(self._grid, id="all")
        self._one = Pane(self._page, id="one")
        self._prompt = Prompt()

    def compose(self) -> ComposeResult:
        yield self._list
        yield self._one
        yield self._prompt
        yield KeyBar()

    def on_mount(self) -> None:
        self._list.titled("What happened")
        self._one.titled("Behind it")
        self._grid.focus()
        self.action_again()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (self._prompt.is_open and action in ("logs", "go", "again", "back"))

    def action_again(self) -> None:
        self.run_worker(self._load, name="incident", exclusive=True)

    async def _load(self) -> None:
        now = self._session.clock.timestamp()
        since = parse_time(self._since, now)
        begun = f"{format_datetime(since)} {timezone.label(since)}"
        self._list.titled("What happened ", Piece(f"since {begun}, reading …", Tone.WAITING))
        evidence = await collect_evidence(self._sources, self._view, since, now)
        self._told = {str(number): each for number, each in enumerate(evidence.timeline)}
        self._grid.set_empty("Nothing is told of that time by logs, Events or maintenances.")
        self._grid.set_rows([TABLE.build_row(uid, event) for uid, event in self._told.items()])
        missing = [Piece(f" · ⚠ not read: {'; '.join(evidence.missing)}", Tone.BLOCKED)] if evidence.missing else []
        words = f"since {begun}, {format_count(len(self._told), 'event')}"
        self._list.titled("What happened ", Piece(words, Tone.DIM), *missing)
        self._show()

    def on_grid_moved(self) -> None:
        self._show()

    def _show(self) -> None:
        each = self._told.get(self._grid.cursor_uid)
        lines = each.lines if each is not None else ()
        self._page.show(
            [
                row([Piece(f" {Stamps.TIME.of(line.stamp)} ", Tone.DIM)], parse_log_line(line.text).message)
                for line in lines
            ]
        )
        self._page.scroll_home(animate=False)
        if each is None:
            self._one.titled("Behind it")
        else:
            where = format_count(each.count, "line") if each.lines else f"told by {each.source}"
            self._one.titled("Behind it ", Piece(where, Tone.DIM))

    def action_logs(self) -> None:
        """The members' logs from this entry on."""
        each = self._told.get(self._grid.cursor_uid)
        if each is not None:
            self.dismiss(format_log_stamp(each.timestamp))

    def action_go(self) -> None:
        self._prompt.ask("since", "since", f"{TIME_EXAMPLES} ({timezone.label(self._session.clock.timestamp())})")

    def on_prompt_entered(self, event: Prompt.Entered) -> None:
        event.stop()
        self._grid.focus()
        if not event.text.strip():
            return
        try:
            parse_time(event.text, self._session.clock.timestamp())
        except ValueError as error:
            self.notify(f"{error}.", severity="warning", markup=False)
            return
        self._since = event.text
        self.action_again()

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        self._grid.focus()

    def action_back(self) -> None:
        self.dismiss(None)


def _build_count_cell(event: IncidentEvent) -> Cell:
    return cell(str(event.count) if event.count > 1 else "", Tone.DIM, event.count)


TABLE = TableLayout[IncidentEvent](
    (Column("TIME", 19), lambda event: cell(format_datetime(event.timestamp), Tone.DIM, event.timestamp)),
    (Column("MEMBER", 6, 24), lambda event: cell(event.member or "–")),
    (Column("WHAT", 20, 200), lambda event: cell(event.text, Tone.WAITING if event.severe else Tone.PLAIN)),
    (Column("TIMES", 5, align="right", priority=1), _build_count_cell),
)
