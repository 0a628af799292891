"""A past run in words: its line in the list, and its report.

Past runs: the list, and what is told about the one under the cursor.
"""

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
from zktui.maintenance.report import outline as outlined
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING, PastRun, list_runs
from zktui.maintenance.report.model import STATUS_UNATTENDED, RunReport
from zktui.maintenance.report.outages import BELOW_MAJORITY, QUORUM_UNKNOWN, SINGLE_POLL_SECONDS
from zktui.maintenance.report.outline import ReportSection, TextStyle, build_outline
from zktui.maintenance.report.probe_gaps import list_open_gaps
from zktui.maintenance.state.journal_header import parse_context, to_connection_flags
from zktui.maintenance.state.lease import parse_holder
from zktui.session import Session
from zktui.tui.support.format import LEADER_SIGN, Cell, format_duration, table
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table as grid
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, Row, row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.widgets.table import Grid
from zktui.util.text import format_path, format_time

BLANK = row()
LOOKS = {
    TextStyle.PLAIN: Tone.PLAIN,
    TextStyle.STRONG: Tone.STRONG,
    TextStyle.MUTED: Tone.DIM,
    TextStyle.GOOD: Tone.SAFE,
    TextStyle.WARNING: Tone.WAITING,
    TextStyle.BAD: Tone.BLOCKED,
    TextStyle.LEADER: Tone.LEADER,
}
STATUS_TONES = {"done": Tone.SAFE, "failed": Tone.BLOCKED, STATUS_BROKEN: Tone.BLOCKED, STATUS_RUNNING: Tone.STRONG}
SIGNS = {"done": "✓ ", "failed": "✖ ", STATUS_BROKEN: "✖ ", STATUS_RUNNING: "▸ "}


def row_of(run: PastRun) -> grid.Row:
    """One line of the list."""
    return TABLE.build_row(run.id, run)


def _build_begun_cell(run: PastRun) -> grid.Cell:
    return (
        grid.cell(run.id) if run.report is None else grid.cell(_date(run.report.started_at), rank=run.report.started_at)
    )


def _build_status_cell(run: PastRun) -> grid.Cell:
    return grid.cell(f"{SIGNS.get(run.status, '! ')}{run.status}", STATUS_TONES.get(run.status, Tone.WAITING))


def _build_nodes_cell(report: RunReport) -> grid.Cell:
    return grid.cell(", ".join(get_strings(report.plan, "nodes")) or "–")


def _build_moved_cell(report: RunReport) -> grid.Cell:
    return grid.cell(str(len(report.member_moves)), rank=len(report.member_moves))


def _build_duration_cell(report: RunReport) -> grid.Cell:
    seconds = report.ended_at - report.started_at
    return grid.cell(format_duration(seconds), rank=seconds)


def _build_holder_cell(report: RunReport) -> grid.Cell:
    return grid.cell(parse_holder(report.user).identity or "–", Tone.DIM)


def _below(report: RunReport) -> grid.Cell:
    least, most = report.sum_outage_seconds(BELOW_MAJORITY)
    outages = report.list_outages(BELOW_MAJORITY)
    if not outages:
        watched = most == 0 and not report.list_outages(QUORUM_UNKNOWN)
        return grid.cell("never seen", Tone.SAFE, 0) if watched else grid.cell("partly unknown", Tone.WAITING, 0)
    if not all(outage.has_ended for outage in outages):
        return grid.cell(f"{least:.1f} s, open", Tone.BLOCKED, least)
    return grid.cell("seen once" if least < SINGLE_POLL_SECONDS else f"{least:.1f} s at least", Tone.WAITING, least)


def _format_gap(report: RunReport) -> grid.Cell:
    probe = report.probe
    if probe is None or not probe.sessions:
        return grid.cell("–", Tone.DIM)
    return grid.cell(
        format_duration(probe.longest_gap) + (", open" if list_open_gaps(probe) else ""), rank=probe.longest_gap
    )


def _require_report(build_cell: Callable[[RunReport], grid.Cell]) -> Callable[[PastRun], grid.Cell]:
    """Wrap `build_cell` so that a run whose report cannot be read shows a dash."""
    return lambda run: grid.cell("–", Tone.DIM) if run.report is None else build_cell(run.report)


TABLE = grid.TableLayout[PastRun](
    (Column("BEGUN", 16), _build_begun_cell),
    (Column("STATUS", 8, 12), _build_status_cell),
    (Column("NODES", 8, 30), _require_report(_build_nodes_cell)),
    (Column("MOVED", 5, align="right"), _require_report(_build_moved_cell)),
    (Column("TOOK", 8, 13, align="right"), _require_report(_build_duration_cell)),
    (Column("BELOW MAJORITY", 14, 16, priority=1), _require_report(_below)),
    (Column("LONGEST GAP", 11, priority=2, align="right"), _require_report(_format_gap)),
    (Column("BY", 8, 24, priority=3), _require_report(_build_holder_cell)),
)


def rows(run: PastRun) -> list[Row]:
    """The whole report."""
    told = run.report
    problem = [row([Piece(" ! ", Tone.WAITING)], [Piece(run.problem, Tone.WAITING)])] if run.problem else []
    if told is None:
        return [*problem, row(" ", [Piece("Nothing of this run could be read.", Tone.DIM)])]
    lines = [*problem, *_head(run, told)]
    for section in (_left(told), *map(_section, build_outline(told))):
        lines += [BLANK, *section] if section else []
    return lines


def _section(section: ReportSection) -> list[Row]:
    lines = [row([Piece(f" {section.title}", Tone.STRONG)])]
    rows = [[_piece(cell) for cell in cells] for cells in section.rows]
    if section.headers:
        rows.insert(0, [Piece(name.upper(), Tone.DIM) for name in section.headers])
    if section.rows:
        lines += [row(line) for line in table([_indented(cells) for cells in rows])]
    for line in section.lines:
        at = [
            Piece("   "),
            *([Piece(f"{format_time(line.timestamp)}  ", Tone.DIM)] if line.timestamp is not None else []),
        ]
        lines.append(row(at, [Piece(line.text, LOOKS[line.style])]))
    return lines


def _indented(cells: Sequence[Piece]) -> list[Cell]:
    return [[Piece("   "), cells[0]], *cells[1:]]


def _piece(cell: outlined.ReportCell) -> Piece:
    sign = f"{LEADER_SIGN} " if cell.style is TextStyle.LEADER else ""
    return Piece(f"{sign}{cell.text}", LOOKS[cell.style])


def _head(run: PastRun, told: RunReport) -> list[Row]:
    tone = STATUS_TONES.get(run.status, Tone.WAITING)
    lines = [
        row(" ", [Piece(told.message, tone)]),
        row(
            " ",
            f"{_date(told.started_at)}, {format_duration(told.ended_at - told.started_at)}, by {told.user or 'an unknown user'}",
        ),
    ]
    if told.parts > 1:
        lines.append(row(" ", [Piece(f"resumed: {told.parts} programs worked at it", Tone.DIM)]))
    lines += [row([Piece(" note  ", Tone.DIM)], [Piece(note, Tone.STRONG)]) for note in told.notes]
    if (place := parse_context(told.plan)) is not None:
        lines.append(row([Piece(" context  ", Tone.DIM)], [Piece(place.context)]))
    lines.append(row([Piece(" file  ", Tone.DIM)], [Piece(format_path(run.markdown_path), Tone.DIM)]))
    return lines


def _left(told: RunReport) -> list[Row]:
    if not told.cordoned:
        return []
    perhaps = ", as far as its journal goes" if told.status == STATUS_UNATTENDED else ""
    lines = [row([Piece(" ! ", Tone.WAITING)], [Piece(f"Left cordoned by this run{perhaps}:", Tone.WAITING)])]
    # It may be a run of another cluster than the one on the screen.
    undo = to_connection_flags(parse_context(told.plan)).format_kubectl("uncordon", *told.cordoned)
    return [*lines, row("   ", [Piece(undo, Tone.KEY)])]


def _date(wall: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(wall))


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
        self._folder = session.settings.state_dir
        self._place = format_path(self._folder / "runs")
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
        place = parse_context(run.report.plan)
        if place is not None and place.server != self._session.context.server:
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
