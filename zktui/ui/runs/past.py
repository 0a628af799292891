"""A past run in words: its line in the list, and its report."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from zktui.core.documents import texts
from zktui.core.text import clock, homely
from zktui.maintenance.record.lease import signature
from zktui.maintenance.record.places import place_in, reach_of
from zktui.maintenance.report import outline as outlined
from zktui.maintenance.report.gaps import list_open_gaps
from zktui.maintenance.report.outages import BELOW, SHORT, UNKNOWN
from zktui.maintenance.report.outline import Look, Section, outline
from zktui.maintenance.report.runs import BROKEN, RUNNING, PastRun
from zktui.maintenance.report.summary import UNATTENDED, Report
from zktui.ui.kit import grid
from zktui.ui.kit.columns import Column
from zktui.ui.kit.page import Row, row
from zktui.ui.kit.text import Piece
from zktui.ui.kit.theme import Tone
from zktui.ui.kit.words import LEADER_SIGN, Cell, format_duration, table

BLANK = row()
LOOKS = {
    Look.PLAIN: Tone.PLAIN,
    Look.STRONG: Tone.STRONG,
    Look.ASIDE: Tone.DIM,
    Look.GOOD: Tone.SAFE,
    Look.WATCH: Tone.WAITING,
    Look.BAD: Tone.BLOCKED,
    Look.LEADER: Tone.LEADER,
}
STATUS_TONES = {"done": Tone.SAFE, "failed": Tone.BLOCKED, BROKEN: Tone.BLOCKED, RUNNING: Tone.STRONG}
SIGNS = {"done": "✓ ", "failed": "✖ ", BROKEN: "✖ ", RUNNING: "▸ "}


def row_of(run: PastRun) -> grid.Row:
    """One line of the list."""
    return TABLE.build_row(run.id, run)


def _build_begun_cell(run: PastRun) -> grid.Cell:
    return grid.cell(run.id) if run.report is None else grid.cell(_date(run.report.began), rank=run.report.began)


def _build_status_cell(run: PastRun) -> grid.Cell:
    return grid.cell(f"{SIGNS.get(run.status, '! ')}{run.status}", STATUS_TONES.get(run.status, Tone.WAITING))


def _build_nodes_cell(report: Report) -> grid.Cell:
    return grid.cell(", ".join(texts(report.plan, "nodes")) or "–")


def _build_moved_cell(report: Report) -> grid.Cell:
    return grid.cell(str(len(report.evicted)), rank=len(report.evicted))


def _build_duration_cell(report: Report) -> grid.Cell:
    seconds = report.ended - report.began
    return grid.cell(format_duration(seconds), rank=seconds)


def _build_holder_cell(report: Report) -> grid.Cell:
    return grid.cell(signature(report.who).who or "–", Tone.DIM)


def _below(report: Report) -> grid.Cell:
    least, most = report.outage(BELOW)
    outages = report.outages_of(BELOW)
    if not outages:
        watched = most == 0 and not report.outages_of(UNKNOWN)
        return grid.cell("never seen", Tone.SAFE, 0) if watched else grid.cell("partly unknown", Tone.WAITING, 0)
    if not all(outage.over for outage in outages):
        return grid.cell(f"{least:.1f} s, open", Tone.BLOCKED, least)
    return grid.cell("seen once" if least < SHORT else f"{least:.1f} s at least", Tone.WAITING, least)


def _format_gap(report: Report) -> grid.Cell:
    probe = report.probe
    if probe is None or not probe.sessions:
        return grid.cell("–", Tone.DIM)
    return grid.cell(
        format_duration(probe.longest_gap) + (", open" if list_open_gaps(probe) else ""), rank=probe.longest_gap
    )


def _require_report(build_cell: Callable[[Report], grid.Cell]) -> Callable[[PastRun], grid.Cell]:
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
    for section in (_left(told), *map(_section, outline(told))):
        lines += [BLANK, *section] if section else []
    return lines


def _section(section: Section) -> list[Row]:
    lines = [row([Piece(f" {section.title}", Tone.STRONG)])]
    rows = [[_piece(cell) for cell in cells] for cells in section.rows]
    if section.heads:
        rows.insert(0, [Piece(name.upper(), Tone.DIM) for name in section.heads])
    if section.rows:
        lines += [row(line) for line in table([_indented(cells) for cells in rows])]
    for line in section.lines:
        at = [Piece("   "), *([Piece(f"{clock(line.wall)}  ", Tone.DIM)] if line.wall is not None else [])]
        lines.append(row(at, [Piece(line.text, LOOKS[line.look])]))
    return lines


def _indented(cells: Sequence[Piece]) -> list[Cell]:
    return [[Piece("   "), cells[0]], *cells[1:]]


def _piece(cell: outlined.Cell) -> Piece:
    sign = f"{LEADER_SIGN} " if cell.look is Look.LEADER else ""
    return Piece(f"{sign}{cell.text}", LOOKS[cell.look])


def _head(run: PastRun, told: Report) -> list[Row]:
    tone = STATUS_TONES.get(run.status, Tone.WAITING)
    lines = [
        row(" ", [Piece(told.message, tone)]),
        row(
            " ", f"{_date(told.began)}, {format_duration(told.ended - told.began)}, by {told.who or 'an unknown user'}"
        ),
    ]
    if told.parts > 1:
        lines.append(row(" ", [Piece(f"resumed: {told.parts} programs worked at it", Tone.DIM)]))
    lines += [row([Piece(" note  ", Tone.DIM)], [Piece(note, Tone.STRONG)]) for note in told.notes]
    if (place := place_in(told.plan)) is not None:
        lines.append(row([Piece(" context  ", Tone.DIM)], [Piece(place.context)]))
    lines.append(row([Piece(" file  ", Tone.DIM)], [Piece(homely(run.markdown), Tone.DIM)]))
    return lines


def _left(told: Report) -> list[Row]:
    if not told.cordoned:
        return []
    perhaps = ", as far as its journal goes" if told.status == UNATTENDED else ""
    lines = [row([Piece(" ! ", Tone.WAITING)], [Piece(f"Left cordoned by this run{perhaps}:", Tone.WAITING)])]
    # It may be a run of another cluster than the one on the screen.
    undo = reach_of(place_in(told.plan)).kubectl("uncordon", *told.cordoned)
    return [*lines, row("   ", [Piece(undo, Tone.KEY)])]


def _date(wall: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(wall))
