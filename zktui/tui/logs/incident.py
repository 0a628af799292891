"""The incident screen, with a summary, a timeline of the ensemble's events, and the details of the selected one."""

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
from zktui.incident.entries.build import find_incident, is_shortened, list_entries
from zktui.incident.entries.entry import Entry
from zktui.incident.model import EventSource, IncidentEvent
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
    EventSource.KUBERNETES: "Kubernetes Event",
    EventSource.POD: "pod status",
    EventSource.SERVER: "server metric",
    EventSource.MAINTENANCE: "maintenance journal",
}


class IncidentScreen(CancelOnRemoveMixin, Screen[str | None]):
    """Shows the incident timeline, and returns the time whose logs the user wants to see, or None."""

    ERROR_SUBJECT = "The timeline"
    ERROR_HINT = "Press r to reload."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "logs", "Show logs"),
        Binding("v", "toggle_verbose", "Verbose"),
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
        self._timeline: Sequence[IncidentEvent] = ()
        self._entries: list[Entry] = []
        self._is_verbose = False
        self._common_date = ""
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
        return not (self._prompt.is_open and action in ("logs", "toggle_verbose", "set_since", "reload", "back"))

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

        self._timeline = evidence.timeline
        today = format_datetime(now)[: len("YYYY-MM-DD ")]
        self._common_date = today if format_datetime(since).startswith(today) else ""
        self._show_timeline()
        self._select(find_incident(self._entries, self._timeline, self._ensemble))

    def _show_timeline(self) -> None:
        self._entries = list_entries(self._timeline, self._ensemble, verbose=self._is_verbose)
        if self._timeline:
            self._grid.set_empty_message("No notable events in this period. Press v to list the others.")
        else:
            self._grid.set_empty_message("No events in this period. Press g to choose an earlier start.")
        entries = enumerate(self._entries)
        self._grid.set_rows(
            [TIMELINE_TABLE.build_row(str(index), entry, self._common_date) for index, entry in entries]
        )

        hint = " (v lists each)" if is_shortened(self._entries, self._timeline) else ""
        count = format_count(len(self._timeline), "event")
        self._timeline_pane.set_title_spans("Timeline ", Span(f"{count}{hint}", Tone.DIM))

    def _select(self, index: int) -> None:
        """Move the cursor to a line from below, so that the lines after it are in view."""
        self._grid.move_to(str(len(self._entries) - 1))
        self._grid.move_to(str(index))
        self._show_evidence()

    def action_toggle_verbose(self) -> None:
        selected = self._get_selected()
        self._is_verbose = not self._is_verbose
        self._show_timeline()
        if selected is None:
            self._select(len(self._entries) - 1)
        else:
            distances = [abs(entry.timestamp - selected.timestamp) for entry in self._entries]
            self._select(min(range(len(distances)), key=distances.__getitem__, default=0))

    def _get_selected(self) -> Entry | None:
        uid = self._grid.cursor_uid
        return self._entries[int(uid)] if uid else None

    def on_grid_cursor_moved(self) -> None:
        self._show_evidence()

    def _show_evidence(self) -> None:
        entry = self._get_selected()
        if entry is None:
            self._page.show([])
            self._evidence_pane.set_title_spans("Details")
            return

        heading = build_row(" ", Span(f"{entry.member}: {entry.text}" if entry.member else entry.text, Tone.STRONG))
        lines = entry.event.lines if entry.event is not None else ()
        self._page.show([heading, *map(_build_log_row, lines), *map(_build_event_row, entry.folded)])
        self._page.scroll_home(animate=False)
        self._evidence_pane.set_title_spans("Details ", Span(_describe_source(entry), Tone.DIM))

    def action_logs(self) -> None:
        """Close the screen and show the members' logs from the selected event on."""
        if (entry := self._get_selected()) is not None:
            self.dismiss(format_log_stamp(entry.timestamp))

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


def _build_event_row(event: IncidentEvent) -> PageRow:
    time = Span(f" {TimestampFormat.TIME.format(format_log_stamp(event.timestamp))} ", Tone.DIM)
    return build_row([time], event.text)


def _describe_source(entry: Entry) -> str:
    event = entry.event
    if event is None:
        return format_count(len(entry.folded), "event") if entry.folded else ""
    if event.lines:
        return format_count(max(event.count, len(event.lines)), "log line")
    return SOURCE_LABELS.get(event.source, "")


def _build_time_cell(entry: Entry, common_date: str) -> TableCell:
    """Build the time, without the date if the whole timeline has the same."""
    return build_cell(format_datetime(entry.timestamp).removeprefix(common_date), Tone.DIM, sort_value=entry.timestamp)


def _build_text_cell(entry: Entry, _common_date: str) -> TableCell:
    return build_cell(f"! {entry.text}", Tone.WAITING) if entry.is_problem else build_cell(f"  {entry.text}")


def _build_count_cell(entry: Entry, _common_date: str) -> TableCell:
    count = entry.event.count if entry.event is not None else 1
    return build_cell(str(count) if count > 1 else "", Tone.DIM, sort_value=count)


TIMELINE_TABLE = TableLayout[Entry, str](
    (Column("TIME", min_width=8, max_width=19), _build_time_cell),
    (Column("MEMBER", min_width=6, max_width=COMPACT_WIDTH), lambda entry, _: build_cell(entry.member or "–")),
    (Column("  EVENT", min_width=20, max_width=30), _build_text_cell),
    (Column("COUNT", min_width=5, align="right", drop_priority=1), _build_count_cell),
)
