"""The screen that lists past runs and shows the report of the run under the cursor."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING, PastRun, list_runs
from zktui.maintenance.report.model import STATUS_UNATTENDED, RunReport
from zktui.maintenance.report.outages import BELOW_MAJORITY, QUORUM_UNKNOWN, SINGLE_POLL_SECONDS
from zktui.maintenance.report.outline import ReportCell, ReportSection, TextStyle, build_outline
from zktui.maintenance.report.probe_gaps import list_open_gaps
from zktui.maintenance.state.journal_metadata import parse_context, to_connection_flags
from zktui.maintenance.state.lease import parse_holder
from zktui.session import Session
from zktui.tui.support.format import LEADER_MARK, CellContent, format_table
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, TableRow, build_cell
from zktui.util.text import format_duration, format_path, format_time

BLANK_ROW = build_row()
STYLE_TONES = {
    TextStyle.PLAIN: Tone.PLAIN,
    TextStyle.STRONG: Tone.STRONG,
    TextStyle.MUTED: Tone.DIM,
    TextStyle.GOOD: Tone.SAFE,
    TextStyle.WARNING: Tone.WAITING,
    TextStyle.BAD: Tone.BLOCKED,
    TextStyle.LEADER: Tone.LEADER,
}
STATUS_TONES = {"done": Tone.SAFE, "failed": Tone.BLOCKED, STATUS_BROKEN: Tone.BLOCKED, STATUS_RUNNING: Tone.STRONG}
STATUS_MARKS = {"done": "✓ ", "failed": "✖ ", STATUS_BROKEN: "✖ ", STATUS_RUNNING: "▸ "}


def build_run_row(run: PastRun) -> TableRow:
    return RUNS_TABLE.build_row(run.id, run)


def _build_begun_cell(run: PastRun) -> TableCell:
    return (
        build_cell(run.id)
        if run.report is None
        else build_cell(_format_date(run.report.started_at), sort_value=run.report.started_at)
    )


def _build_status_cell(run: PastRun) -> TableCell:
    return build_cell(f"{STATUS_MARKS.get(run.status, '! ')}{run.status}", STATUS_TONES.get(run.status, Tone.WAITING))


def _build_nodes_cell(report: RunReport) -> TableCell:
    return build_cell(", ".join(get_strings(report.plan, "nodes")) or "–")


def _build_moved_cell(report: RunReport) -> TableCell:
    return build_cell(str(len(report.member_moves)), sort_value=len(report.member_moves))


def _build_duration_cell(report: RunReport) -> TableCell:
    seconds = report.ended_at - report.started_at
    return build_cell(format_duration(seconds), sort_value=seconds)


def _build_holder_cell(report: RunReport) -> TableCell:
    return build_cell(parse_holder(report.user).identity or "–", Tone.DIM)


def _build_below_majority_cell(report: RunReport) -> TableCell:
    min_seconds, max_seconds = report.sum_outage_seconds(BELOW_MAJORITY)
    outages = report.list_outages(BELOW_MAJORITY)
    if not outages:
        fully_observed = max_seconds == 0 and not report.list_outages(QUORUM_UNKNOWN)
        return (
            build_cell("never seen", Tone.SAFE, 0) if fully_observed else build_cell("partly unknown", Tone.WAITING, 0)
        )
    if not all(outage.has_ended for outage in outages):
        return build_cell(f"{min_seconds:.1f} s, open", Tone.BLOCKED, min_seconds)
    return build_cell(
        "seen once" if min_seconds < SINGLE_POLL_SECONDS else f"{min_seconds:.1f} s at least", Tone.WAITING, min_seconds
    )


def _build_gap_cell(report: RunReport) -> TableCell:
    probe = report.probe
    if probe is None or not probe.sessions:
        return build_cell("–", Tone.DIM)
    return build_cell(
        format_duration(probe.longest_gap) + (", open" if list_open_gaps(probe) else ""), sort_value=probe.longest_gap
    )


def _require_report(cell_builder: Callable[[RunReport], TableCell]) -> Callable[[PastRun], TableCell]:
    """Wrap `cell_builder` so that a run whose report cannot be read shows a dash."""
    return lambda run: build_cell("–", Tone.DIM) if run.report is None else cell_builder(run.report)


RUNS_TABLE = TableLayout[PastRun](
    (Column("BEGUN", 16), _build_begun_cell),
    (Column("STATUS", 8, 12), _build_status_cell),
    (Column("NODES", 8, 30), _require_report(_build_nodes_cell)),
    (Column("MOVED", 5, align="right"), _require_report(_build_moved_cell)),
    (Column("TOOK", 8, 13, align="right"), _require_report(_build_duration_cell)),
    (Column("BELOW MAJORITY", 14, 16, drop_priority=1), _require_report(_build_below_majority_cell)),
    (Column("LONGEST GAP", 11, drop_priority=2, align="right"), _require_report(_build_gap_cell)),
    (Column("BY", 8, 24, drop_priority=3), _require_report(_build_holder_cell)),
)


def build_report_rows(run: PastRun) -> list[PageRow]:
    """Build the rows of a run's whole report."""
    report = run.report
    problem = [build_row([Span(" ! ", Tone.WAITING)], [Span(run.problem, Tone.WAITING)])] if run.problem else []
    if report is None:
        return [*problem, build_row(" ", [Span("Nothing of this run could be read.", Tone.DIM)])]
    rows = [*problem, *_build_header_rows(run, report)]
    for section in (_build_cordoned_rows(report), *map(_build_section_rows, build_outline(report))):
        rows += [BLANK_ROW, *section] if section else []
    return rows


def _build_section_rows(section: ReportSection) -> list[PageRow]:
    lines = [build_row([Span(f" {section.title}", Tone.STRONG)])]
    rows = [[_to_span(cell) for cell in cells] for cells in section.rows]
    if section.headers:
        rows.insert(0, [Span(name.upper(), Tone.DIM) for name in section.headers])
    if section.rows:
        lines += [build_row(line) for line in format_table([_indent_cells(cells) for cells in rows])]
    for line in section.lines:
        time_spans = [Span(f"{format_time(line.timestamp)}  ", Tone.DIM)] if line.timestamp is not None else []
        lines.append(build_row([Span("   "), *time_spans], [Span(line.text, STYLE_TONES[line.style])]))
    return lines


def _indent_cells(cells: Sequence[Span]) -> list[CellContent]:
    return [[Span("   "), cells[0]], *cells[1:]]


def _to_span(cell: ReportCell) -> Span:
    sign = f"{LEADER_MARK} " if cell.style is TextStyle.LEADER else ""
    return Span(f"{sign}{cell.text}", STYLE_TONES[cell.style])


def _build_header_rows(run: PastRun, report: RunReport) -> list[PageRow]:
    tone = STATUS_TONES.get(run.status, Tone.WAITING)
    started, duration = _format_date(report.started_at), format_duration(report.ended_at - report.started_at)
    lines = [
        build_row(" ", [Span(report.message, tone)]),
        build_row(" ", f"{started}, {duration}, by {report.user or 'an unknown user'}"),
    ]
    if report.parts > 1:
        lines.append(build_row(" ", [Span(f"resumed: {report.parts} programs worked at it", Tone.DIM)]))
    lines += [build_row([Span(" note  ", Tone.DIM)], [Span(note, Tone.STRONG)]) for note in report.notes]
    if (context := parse_context(report.plan)) is not None:
        lines.append(build_row([Span(" context  ", Tone.DIM)], [Span(context.context)]))
    lines.append(build_row([Span(" file  ", Tone.DIM)], [Span(format_path(run.markdown_path), Tone.DIM)]))
    return lines


def _build_cordoned_rows(report: RunReport) -> list[PageRow]:
    if not report.cordoned:
        return []
    caveat = ", as far as its journal goes" if report.status == STATUS_UNATTENDED else ""
    lines = [build_row([Span(" ! ", Tone.WAITING)], [Span(f"Left cordoned by this run{caveat}:", Tone.WAITING)])]
    # The run may belong to a different cluster from the one that is displayed.
    command = to_connection_flags(parse_context(report.plan)).format_kubectl("uncordon", *report.cordoned)
    return [*lines, build_row("   ", [Span(command, Tone.KEY)])]


def _format_date(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(timestamp))


RunLister = Callable[[Path], tuple[PastRun, ...]]


class RunsScreen(CancelOnRemoveMixin, Screen[PastRun | None]):
    """Lists past runs, and returns the run whose logs the user wants to see, or None.

    It reads the state directory in a thread, on opening and on request.
    """

    ERROR_SUBJECT = "The list of runs"
    ERROR_HINT = "r reads them again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "toggle_zoom", "Whole report"),
        Binding("tab", "app.focus_next", "Next pane", show=False),
        Binding("shift+tab", "app.focus_previous", "Previous pane", show=False),
        Binding("l", "logs", "Logs"),
        Binding("r", "reload", "Read again"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    RunsScreen #runs { height: 2fr; min-height: 7; }
    RunsScreen #report { height: 3fr; }
    RunsScreen.-zoomed #runs { display: none; }
    """

    def __init__(self, session: Session, read_runs: RunLister = list_runs, initial_run_id: str = "") -> None:
        """`read_runs` lists the runs in a state directory, newest first, and may block."""
        super().__init__()
        self._session = session
        self._initial_run_id = initial_run_id
        self._state_dir = session.settings.state_dir
        self._runs_dir_label = format_path(self._state_dir / "runs")
        self._read_runs = read_runs
        self._runs: dict[str, PastRun] = {}
        self._grid = RunGrid(RUNS_TABLE.columns, empty_message="Reading …")
        self._page = Page()
        self._list_pane = GridPane(self._grid, id="runs")
        self._report_pane = Pane(self._page, id="report")

    def compose(self) -> ComposeResult:
        yield self._list_pane
        yield self._report_pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._list_pane.set_title_spans("Runs")
        self._report_pane.set_title_spans("Report")
        self._grid.focus()
        self.action_reload()

    def action_reload(self) -> None:
        self.run_worker(self._load, name="runs", exclusive=True)

    async def _load(self) -> None:
        runs = await asyncio.to_thread(self._read_runs, self._state_dir)
        self._runs = {run.id: run for run in runs}
        self._grid.set_empty_message(f"No run yet. Each leaves its journal and its report in {self._runs_dir_label}.")
        self._grid.set_rows([build_run_row(run) for run in runs])
        if self._initial_run_id in self._runs:
            self._grid.move_to(self._initial_run_id)
        self._initial_run_id = ""
        self._list_pane.set_title_spans("Runs ", Span(f"{len(runs)} in {self._runs_dir_label}", Tone.DIM))
        self._show_report()

    def on_grid_cursor_moved(self) -> None:
        self._show_report()

    def _show_report(self) -> None:
        run = self._runs.get(self._grid.cursor_uid)
        if run is None:
            self._page.show([])
            self._report_pane.set_title_spans("Report")
            return
        self._page.show(build_report_rows(run))
        self._page.scroll_home(animate=False)
        tone = STATUS_TONES.get(run.status, Tone.WAITING)
        self._report_pane.set_title_spans(f"Report  {run.id} ", Span(run.status, tone))

    def action_toggle_zoom(self) -> None:
        """Toggle between the report in full screen and the report below the list."""
        if not self._runs:
            return
        self.toggle_class("-zoomed")
        (self._page if self.has_class("-zoomed") else self._grid).focus()

    def action_logs(self) -> None:
        """Close the screen and show what the members logged during the selected run."""
        run = self._runs.get(self._grid.cursor_uid)
        if run is None or run.report is None:
            return
        context = parse_context(run.report.plan)
        if context is not None and context.server != self._session.context.server:
            self.notify(f"That run was made in another cluster, by context {context.context}.", markup=False)
            return
        self.dismiss(run)

    def action_back(self) -> None:
        if self.has_class("-zoomed"):
            self.action_toggle_zoom()
        else:
            self.dismiss()


class RunGrid(Grid):
    """The table of past runs, whose bindings leave out marking."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("s", "sort(1)", "Sort")]
