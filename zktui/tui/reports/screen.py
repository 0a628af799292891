"""The screen that lists past runs and shows the report of the run under the cursor."""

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
from zktui.maintenance.report.document import build_report_document, list_report_names
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.report.outage_text import SINGLE_POLL_SECONDS, format_bound
from zktui.maintenance.report.probe_gaps import list_open_gaps
from zktui.maintenance.state.journal_metadata import parse_context
from zktui.safety.lease.holder import parse_holder
from zktui.safety.monitor.outages import BELOW_MAJORITY, QUORUM_UNKNOWN
from zktui.session import Session
from zktui.tui.support.app_access import NO_NAMES, get_short_names
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.footer import SECONDARY, KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, TableRow, build_cell
from zktui.util.cells import measure_width
from zktui.util.document import WARNING, Paragraph, build_section
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.text import format_duration, format_path

MIN_NODES_WIDTH = COMPACT_WIDTH + 4
"""The width of the NODES column on a narrow screen, which fits one name and a count."""
OTHER_COLUMNS_WIDTH = 100
STATUS_TONES = {"done": Tone.SAFE, "failed": Tone.BLOCKED, STATUS_BROKEN: Tone.BLOCKED, STATUS_RUNNING: Tone.STRONG}
STATUS_MARKS = {"done": "✓ ", "failed": "✖ ", STATUS_BROKEN: "✖ ", STATUS_RUNNING: "▸ "}


class RunRow(TableRow, frozen=True):
    """A run's row. The filter also finds its id and the nodes that its cell shortens or only counts."""

    keywords: str = ""

    def matches(self, query: str) -> bool:
        return TableRow(self.uid, (*self.cells, build_cell(self.keywords))).matches(query)


def build_run_row(run: PastRun, names: ShortNames = NO_NAMES, nodes_width: int = MIN_NODES_WIDTH) -> TableRow:
    """Build a run's row. `names` has the nodes of past runs, which the table itself does not know."""
    nodes = get_strings(run.report.plan, "nodes") if run.report is not None else ()
    row = RUNS_TABLE.build_row(run.id, run, _format_nodes(nodes, names, nodes_width))
    return RunRow(row.uid, row.cells, keywords=" ".join((run.id, *nodes)))


def _format_nodes(nodes: Sequence[str], names: ShortNames, width: int) -> str:
    """List the nodes if they fit, and otherwise name the first and count the others."""
    if not nodes:
        return "–"

    (text,) = names.fit([", ".join(nodes[:width])], width, can_wrap=True)
    if measure_width(text) <= width:
        return text
    others = f" +{len(nodes) - 1}" if len(nodes) > 1 else ""
    return names.shorten(nodes[0], width - len(others)) + others


def _build_started_cell(run: PastRun, _nodes: str) -> TableCell:
    if run.report is None:
        return build_cell(run.id)
    started_at = run.report.started_at
    return build_cell(time.strftime("%Y-%m-%d %H:%M", time.localtime(started_at)), sort_value=started_at)


def _build_status_cell(run: PastRun, _nodes: str) -> TableCell:
    mark = STATUS_MARKS.get(run.status, "! ")
    return build_cell(f"{mark}{run.status}", STATUS_TONES.get(run.status, Tone.WAITING))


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
    fully_observed = bool(report.quorums) and max_seconds is not None and not report.list_outages(QUORUM_UNKNOWN)
    if fully_observed and not report.list_other_outages(BELOW_MAJORITY):
        return build_cell("election only" if outages else "no", Tone.SAFE, sort_value=min_seconds)
    if not outages:
        return build_cell("unknown", Tone.WAITING, sort_value=0)

    duration = format_bound(min_seconds, upper=False)
    if not all(outage.has_ended for outage in outages):
        return build_cell(f"{duration}, ongoing", Tone.BLOCKED, sort_value=min_seconds)
    if min_seconds >= SINGLE_POLL_SECONDS:
        return build_cell(f"at least {duration}", Tone.WAITING, sort_value=min_seconds)
    upper_bound = "yes" if max_seconds is None else f"up to {format_bound(max_seconds, upper=True)}"
    return build_cell(upper_bound, Tone.WAITING, sort_value=min_seconds)


def _build_gap_cell(report: RunReport) -> TableCell:
    probe = report.probe
    if probe is None or not probe.sessions:
        return build_cell("–", Tone.DIM)
    text = format_duration(probe.longest_gap)
    if list_open_gaps(probe):
        text += ", ongoing"
    elif probe.unmeasured:
        text += ", partial"
    return build_cell(text, sort_value=probe.longest_gap)


def _require_report(cell_builder: Callable[[RunReport], TableCell]) -> Callable[[PastRun, str], TableCell]:
    """Wrap `cell_builder` so that a run whose report cannot be read shows a dash."""
    return lambda run, _: build_cell("–", Tone.DIM) if run.report is None else cell_builder(run.report)


RUNS_TABLE = TableLayout[PastRun, str](
    (Column("STARTED", min_width=16), _build_started_cell),
    (Column("STATUS", min_width=8, max_width=12), _build_status_cell),
    (Column("NODES", min_width=8, max_width=MIN_NODES_WIDTH), lambda _, nodes: build_cell(nodes)),
    (Column("MOVED", min_width=5, align="right", drop_priority=1), _require_report(_build_moved_cell)),
    (Column("DURATION", min_width=8, align="right"), _require_report(_build_duration_cell)),
    (Column("NO QUORUM", min_width=11, max_width=16), _require_report(_build_below_majority_cell)),
    (Column("PROBE GAP", min_width=10, max_width=16, drop_priority=2, align="right"), _require_report(_build_gap_cell)),
    (Column("USER", min_width=8, max_width=24, drop_priority=3), _require_report(_build_holder_cell)),
)


def build_report_rows(run: PastRun, *, verbose: bool = True) -> list[PageRow]:
    problem = build_section("", Paragraph(run.problem, WARNING) if run.problem else None)
    if run.report is None:
        return build_document_rows((problem, build_section("", Paragraph("No report: the journal is unreadable."))))
    file = build_section("Report file", None if run.report.in_progress else Paragraph(format_path(run.markdown_path)))
    return build_document_rows((problem, *build_report_document(run.report, verbose=verbose), file))


RunLister = Callable[[Path], tuple[PastRun, ...]]


class RunsScreen(CancelOnRemoveMixin, Screen[PastRun | None]):
    """Lists past runs, and returns the run whose logs the user wants to see, or None.

    It reads the state directory in a thread, on opening and on request.
    """

    ERROR_SUBJECT = "The list of runs"
    ERROR_HINT = "Press r to reload."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "toggle_zoom", "Full screen"),
        Binding("v", "toggle_verbose", "Verbose"),
        Binding("tab", "app.focus_next", "Next pane", show=False),
        Binding("shift+tab", "app.focus_previous", "Previous pane", show=False),
        Binding("l", "logs", "Logs"),
        Binding("r", "reload", "Reload"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    RunsScreen #runs { height: 1fr; min-height: 6; }
    RunsScreen #report { height: 3fr; }
    RunsScreen.-zoomed #runs { display: none; }
    """

    def __init__(
        self, session: Session, read_runs: RunLister = list_runs, initial_run_id: str = "", *, only_report: bool = False
    ) -> None:
        """`read_runs` lists the runs in a state directory, newest first, and may block."""
        super().__init__(classes="-zoomed" if only_report else None)
        self._only_report = only_report
        self._verbose = False
        self._session = session
        self._initial_run_id = initial_run_id
        self._state_dir = session.settings.state_dir
        self._runs_dir_label = format_path(self._state_dir / "runs")
        self._read_runs = read_runs
        self._runs: dict[str, PastRun] = {}
        self._node_names: list[str] = []
        """The nodes of all listed runs."""
        self._grid = RunGrid(RUNS_TABLE.columns, empty_message="Loading…")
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
        (self._page if self._only_report else self._grid).focus()
        self.action_reload()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        return not (self._only_report and action in ("toggle_zoom", "logs"))

    def action_toggle_verbose(self) -> None:
        self._verbose = not self._verbose
        self._show_report()

    def action_reload(self) -> None:
        self.run_worker(self._load, name="runs", exclusive=True)

    async def _load(self) -> None:
        runs = await asyncio.to_thread(self._read_runs, self._state_dir)
        self._runs = {run.id: run for run in runs}
        node_names: set[str] = set()
        for run in runs:
            if run.report is not None:
                nodes, _ = list_report_names(run.report)
                node_names.update(nodes)
        self._node_names = sorted(node_names)

        self._grid.set_empty_message(f"No runs yet. Reports are saved in {self._runs_dir_label}.")
        self._show_runs()
        if self._initial_run_id in self._runs:
            self._grid.move_to(self._initial_run_id)
        self._initial_run_id = ""
        self._list_pane.set_title_spans("Runs ", Span(f"{len(runs)} in {self._runs_dir_label}", Tone.DIM))
        self._show_report()

    def _show_runs(self) -> None:
        names = get_short_names(self).extend(self._node_names)
        nodes_width = max(MIN_NODES_WIDTH, self.size.width - OTHER_COLUMNS_WIDTH)
        self._grid.set_rows([build_run_row(run, names, nodes_width) for run in self._runs.values()])

    def on_resize(self) -> None:
        self._show_runs()

    def on_grid_cursor_moved(self) -> None:
        self._show_report()

    def _show_report(self) -> None:
        run = self._runs.get(self._grid.cursor_uid)
        if run is None:
            notice = build_row(" ", "This run has no journal on this machine.")
            self._page.show([notice] if self._only_report else [])
            self._report_pane.set_title_spans("Report")
            return

        members: Sequence[str] = ()
        if run.report is not None:
            _, members = list_report_names(run.report)
        self._page.add_names(self._node_names, members)
        self._page.show(build_report_rows(run, verbose=self._verbose))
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
            self.notify(f"This run belongs to context {context.name}. Switch to it to see the logs.", markup=False)
            return
        self.dismiss(run)

    def action_back(self) -> None:
        if self.has_class("-zoomed") and not self._only_report:
            self.action_toggle_zoom()
        else:
            self.dismiss()


class RunGrid(Grid):
    """The table of past runs, whose bindings leave out marking."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("s", "sort(1)", "Sort", group=SECONDARY)]
