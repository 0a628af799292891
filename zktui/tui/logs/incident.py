"""The incident screen, with a summary, a timeline of the ensemble's events, and the details of the selected one."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.problem import Problem
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import parse_log_line
from zktui.incident.collect import collect_evidence
from zktui.incident.model import IncidentEvent
from zktui.incident.summary import build_summary_document
from zktui.logs.timestamps import TIME_EXAMPLES, format_log_stamp, parse_time
from zktui.session import Session
from zktui.tui.logs.line_renderer import TimestampFormat
from zktui.tui.support import timezone
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, build_cell
from zktui.util.short_names import COMPACT_WIDTH
from zktui.util.text import format_count, format_datetime

DEFAULT_SINCE = "1h"
SOURCE_LABELS = {
    "event": "Kubernetes Event",
    "pod": "pod status",
    "server": "server metric",
    "maintenance": "maintenance journal",
}


class IncidentScreen(CancelOnRemoveMixin, Screen[str | None]):
    """Shows the incident timeline, and returns the time whose logs the user wants to see, or None."""

    ERROR_SUBJECT = "The timeline"
    ERROR_HINT = "Press r to reload."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "logs", "Show logs"),
        Binding("g", "set_since", "Since"),
        Binding("r", "reload", "Reload"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    IncidentScreen #summary { height: auto; }
    IncidentScreen #summary Page { height: auto; min-height: 1; max-height: 45vh; }
    IncidentScreen #timeline { height: 2fr; min-height: 5; }
    IncidentScreen #evidence { height: 1fr; min-height: 4; }
    """

    def __init__(
        self, session: Session, ensemble: EnsembleView, get_problems: Callable[[], Sequence[Problem]] = tuple
    ) -> None:
        super().__init__()
        self._get_problems = get_problems
        self._session = session
        self._ensemble = ensemble
        self._since = DEFAULT_SINCE
        self._events: dict[str, IncidentEvent] = {}
        self._grid = Grid(TIMELINE_TABLE.columns, empty_message="Loading…")
        self._page = Page()
        self._summary = Page()
        self._summary_pane = Pane(self._summary, id="summary")
        self._timeline_pane = GridPane(self._grid, id="timeline")
        self._evidence_pane = Pane(self._page, id="evidence")
        self._prompt = Prompt()

    def compose(self) -> ComposeResult:
        yield self._summary_pane
        yield self._timeline_pane
        yield self._evidence_pane
        yield self._prompt
        yield KeyBar()

    def on_mount(self) -> None:
        self._summary_pane.set_title_spans("Incident summary")
        self._timeline_pane.set_title_spans("Timeline")
        self._evidence_pane.set_title_spans("Details")
        self._grid.focus()
        self.action_reload()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (self._prompt.is_open and action in ("logs", "set_since", "reload", "back"))

    def action_reload(self) -> None:
        self.run_worker(self._load, name="incident", exclusive=True)

    async def _load(self) -> None:
        now = self._session.clock.timestamp()
        since = parse_time(self._since, now)
        since_text = f"{format_datetime(since)} {timezone.get_zone_abbreviation(since)}"
        self._summary_pane.set_title_spans("Incident summary ", Span(f"since {since_text}, loading…", Tone.WAITING))

        self._ensemble = self._session.store.get_view().get_ensemble(self._ensemble.key) or self._ensemble
        evidence = await collect_evidence(self._session.incident_sources, self._ensemble, since, now)
        self._summary_pane.set_title_spans("Incident summary ", Span(f"since {since_text}", Tone.DIM))
        summary = build_summary_document(self._ensemble, evidence, format_datetime, self._get_problems())
        self._summary.show(build_document_rows(summary))

        self._events = {str(index): event for index, event in enumerate(evidence.timeline)}
        self._grid.set_empty_message("No events in this period. Press g to choose an earlier start.")
        today = format_datetime(now)[: len("YYYY-MM-DD ")]
        common_date = today if format_datetime(since).startswith(today) else ""
        self._grid.set_rows([TIMELINE_TABLE.build_row(uid, event, common_date) for uid, event in self._events.items()])
        self._timeline_pane.set_title_spans("Timeline ", Span(format_count(len(self._events), "event"), Tone.DIM))
        self._show_evidence()

    def on_grid_cursor_moved(self) -> None:
        self._show_evidence()

    def _show_evidence(self) -> None:
        event = self._events.get(self._grid.cursor_uid)
        if event is None:
            self._page.show([])
            self._evidence_pane.set_title_spans("Details")
            return

        heading = build_row(" ", Span(f"{event.member}: {event.text}" if event.member else event.text, Tone.STRONG))
        self._page.show([heading, *map(_build_log_row, event.lines)])
        self._page.scroll_home(animate=False)
        source = format_count(event.count, "log line") if event.lines else SOURCE_LABELS.get(event.source, "")
        self._evidence_pane.set_title_spans("Details ", Span(source, Tone.DIM))

    def action_logs(self) -> None:
        """Close the screen and show the members' logs from the selected event on."""
        event = self._events.get(self._grid.cursor_uid)
        if event is not None:
            self.dismiss(format_log_stamp(event.timestamp))

    def action_set_since(self) -> None:
        zone = timezone.get_zone_abbreviation(self._session.clock.timestamp())
        self._prompt.ask("since", "since", f"{TIME_EXAMPLES} ({zone})")

    def on_prompt_submitted(self, event: Prompt.Submitted) -> None:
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
        self.action_reload()

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        self._grid.focus()

    def action_back(self) -> None:
        self.dismiss(None)


def _build_log_row(line: LogLine) -> PageRow:
    time = Span(f" {TimestampFormat.TIME.format(line.stamp)} ", Tone.DIM)
    return build_row([time], parse_log_line(line.text).message)


def _build_time_cell(event: IncidentEvent, common_date: str) -> TableCell:
    """Build the time, without the date if the whole timeline has the same."""
    return build_cell(format_datetime(event.timestamp).removeprefix(common_date), Tone.DIM, sort_value=event.timestamp)


def _build_text_cell(event: IncidentEvent, _common_date: str) -> TableCell:
    return build_cell(f"! {event.text}", Tone.WAITING) if event.severe else build_cell(f"  {event.text}")


def _build_count_cell(event: IncidentEvent, _common_date: str) -> TableCell:
    return build_cell(str(event.count) if event.count > 1 else "", Tone.DIM, sort_value=event.count)


TIMELINE_TABLE = TableLayout[IncidentEvent, str](
    (Column("TIME", min_width=8, max_width=19), _build_time_cell),
    (Column("MEMBER", min_width=6, max_width=COMPACT_WIDTH), lambda event, _: build_cell(event.member or "–")),
    (Column("  EVENT", min_width=20, max_width=30), _build_text_cell),
    (Column("COUNT", min_width=5, align="right", drop_priority=1), _build_count_cell),
)
