"""The ensemble's members, live: who leads, who follows, who is silent, and how far behind."""

from __future__ import annotations

from collections.abc import Sequence

from textual import on
from textual.app import ComposeResult

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.deltas import SourceKind
from zktui.core.zookeeper.types import Member, MemberReport, ServerMode
from zktui.tui.ensemble.pdb import BudgetLines
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.status_line import Line, Lines, Part
from zktui.tui.widgets.table import Cell, Grid, TableLayout, cell
from zktui.util.text import format_age

MARKS = {
    ServerMode.LEADER: ("★", Tone.LEADER),
    ServerMode.FOLLOWER: ("●", Tone.SAFE),
    ServerMode.OBSERVER: ("○", Tone.SAFE),
    ServerMode.STANDALONE: ("●", Tone.SAFE),
    ServerMode.READ_ONLY: ("◌", Tone.WAITING),
    ServerMode.LOOKING: ("◌", Tone.WAITING),
    ServerMode.UNREACHABLE: ("✗", Tone.BLOCKED),
    ServerMode.UNKNOWN: ("?", Tone.DIM),
}
NOT_TOLD = "–"


def role_piece(member: Member, now: float) -> Piece:
    """The role with its mark; with a question mark once the answer is too old to count."""
    mark, tone = ("✗", Tone.BLOCKED) if member.report.separate else MARKS[member.role]
    if not stands(member.report, now):
        return Piece(f"? {member.role}", Tone.STALE)
    return Piece(f"{mark} {member.role}", tone)


def stands(report: MemberReport, now: float) -> bool:
    """Whether what it says still holds. Silence does: it lasts until there is an answer, also while that is awaited."""
    return report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN) or report.is_fresh(now)


def _build_name_cell(member: Member, view: ClusterView) -> Cell:
    outdated = is_stale(view, SourceKind.PODS) or member.pod.is_terminating
    return cell(member.pod.name, Tone.STALE if outdated else Tone.STRONG)


def _build_node_cell(member: Member, view: ClusterView) -> Cell:
    return cell(member.pod.node or NOT_TOLD, Tone.STALE if is_stale(view, SourceKind.PODS) else Tone.PLAIN)


def _build_ready_cell(member: Member, view: ClusterView) -> Cell:
    pod = member.pod
    total = max(1, len(pod.spec.containers))
    tone = Tone.STALE if is_stale(view, SourceKind.PODS) else Tone.PLAIN if pod.ready else Tone.WAITING
    pieces = [Piece(f"{pod.containers_ready}/{total}", tone)]
    if pod.status != "Running":
        pieces.append(Piece(f" {pod.status}", Tone.WAITING))
    elif not pod.ready:
        pieces.append(Piece(" not ready", Tone.WAITING))
    return Cell(tuple(pieces))


def _build_zxid_cell(member: Member, view: ClusterView) -> Cell:
    return _build_number_cell(member.report.zxid, _choose_report_tone(member, view))


def _build_lag_cell(member: Member, view: ClusterView) -> Cell:
    lag = NOT_TOLD if member.lag is None or member.role is ServerMode.LEADER else str(member.lag)
    return cell(lag, Tone.WAITING if member.lag else _choose_report_tone(member, view), member.lag)


def _build_connections_cell(member: Member, view: ClusterView) -> Cell:
    return _build_number_cell(member.report.connections, _choose_report_tone(member, view))


def _build_latency_cell(member: Member, view: ClusterView) -> Cell:
    average = member.report.latency[1] if member.report.latency else None
    return cell(NOT_TOLD if average is None else f"{average:.1f}", _choose_report_tone(member, view), average)


def _build_restarts_cell(member: Member, _view: ClusterView) -> Cell:
    return _build_number_cell(member.pod.restarts, Tone.WAITING if member.pod.restarts else Tone.DIM)


def _build_age_cell(member: Member, view: ClusterView) -> Cell:
    created_at = member.pod.created_at
    # The rank is the creation time, which is constant: a row that differs is painted again.
    return cell(
        NOT_TOLD if created_at is None else format_age(view.timestamp - created_at), Tone.DIM, -(created_at or 0)
    )


def _build_number_cell(value: int | None, tone: Tone) -> Cell:
    return cell(NOT_TOLD if value is None else str(value), tone, value)


def _choose_report_tone(member: Member, view: ClusterView) -> Tone:
    return Tone.PLAIN if stands(member.report, view.at) else Tone.STALE


TABLE = TableLayout[Member, ClusterView](
    (Column("MEMBER", 6, 24), _build_name_cell),
    (Column("ROLE", 10, 12), lambda member, view: Cell((role_piece(member, view.at),))),
    (Column("NODE", 6, 20), _build_node_cell),
    (Column("READY", 15, 22), _build_ready_cell),
    (Column("ZXID", 10, 17, "right", priority=2), _build_zxid_cell),
    (Column("LAG", 3, 9, "right", priority=1), _build_lag_cell),
    (Column("CONNS", 5, 7, "right", priority=3), _build_connections_cell),
    (Column("LAT", 4, 7, "right", priority=4), _build_latency_cell),
    (Column("RST", 3, 5, "right", priority=5), _build_restarts_cell),
    (Column("AGE", 4, 7, "right", priority=6), _build_age_cell),
    (Column("ID", 2, 4, "right", priority=7), lambda member, _: _build_number_cell(member.myid, Tone.DIM)),
)


def is_stale(view: ClusterView, kind: SourceKind) -> bool:
    fresh = view.sources.get(kind)
    return fresh is not None and fresh.state in (SourceState.STALE, SourceState.DENIED)


def detail_line(member: Member | None, view: ClusterView, *, configured: bool) -> Line:
    """What the table has no room for, of the member at the cursor: who says it, how old it is, what is wrong.

    `configured`: the running configuration is known, and which server this is.
    """
    if member is None:
        return Line()
    report, pod = member.report, member.pod
    parts = [Part((Piece(pod.name, Tone.STRONG),))]
    if report.error:
        parts.append(Part((Piece(f"✗ {report.error}", Tone.BLOCKED),)))
    if report.note:
        parts += [Part((Piece(note, Tone.DIM),), 1) for note in report.note.split("; ")]
    if pod.message and not pod.ready:
        parts.append(Part((Piece(pod.message, Tone.WAITING),)))
    elif pod.is_terminating and pod.deleting_since is not None:
        parts.append(Part((Piece(f"terminating for {format_age(view.timestamp - pod.deleting_since)}", Tone.WAITING),)))
    if configured and member.server is None and report.mode is not ServerMode.UNKNOWN:
        parts.append(Part((Piece("not in the running configuration", Tone.WAITING),)))
    if member.server is not None:
        parts.append(Part((Piece(f"myid {member.server.myid}", Tone.DIM),), 1))
    if report.source:
        age = report.age(view.at)
        now = f"at most {format_age(report.metrics_age)} ago" if report.metrics_age else "just now"
        asked = now if age < 1.5 else f"{format_age(age + report.metrics_age)} ago"
        parts.append(
            Part((Piece(f"{report.source}, {asked}", Tone.DIM if report.is_fresh(view.at) else Tone.STALE),), 1)
        )
    if report.version:
        parts.append(Part((Piece(f"ZooKeeper {report.version}", Tone.DIM),), 2))
    if report.znodes is not None:
        parts.append(Part((Piece(f"{report.znodes} znodes", Tone.DIM),), 3))
    if report.outstanding:
        parts.append(Part((Piece(f"{report.outstanding} outstanding", Tone.WAITING),)))
    if pod.ip:
        parts.append(Part((Piece(pod.ip, Tone.DIM),), 4))
    return Line(tuple(parts))


class EnsemblePane(GridPane):
    """Members by ordinal, what is known of the one at the cursor, and the budgets."""

    SUBJECT = "The list of members"
    DEFAULT_CSS = """
    EnsemblePane > Lines { background: $background; }
    EnsemblePane > BudgetLines { background: $surface; }
    EnsemblePane > FaultNote { max-height: 2; }
    """

    def __init__(self, columns: Sequence[str] = ()) -> None:
        """`columns` by their titles, in the order wanted; a member's name and role always come first."""
        titles = [column.title.lower() for column in TABLE.columns]
        wanted = dict.fromkeys(name.lower() for name in (*titles[:2], *(columns or titles)))
        self._table = TABLE.select(wanted)
        self.warnings = [
            f"config.toml: there is no column {name!a} (known: {', '.join(titles)})"
            for name in wanted
            if name not in titles
        ]
        super().__init__(Grid(self._table.columns, empty="No member's pod exists now."), id="ensemble")
        self._view: ClusterView | None = None
        self._ensemble: EnsembleView | None = None
        self._detail = Lines(id="detail")
        self._budgets = BudgetLines(id="budgets")

    def below(self) -> ComposeResult:
        yield self._detail
        yield self._budgets

    def show(self, view: ClusterView, ensemble: EnsembleView | None, *, figures: bool = True) -> None:
        """`figures`: the budgets' figures stand here, not in the banner."""
        self._view, self._ensemble = view, ensemble
        if is_stale(view, SourceKind.PODS):
            self.grid.set_empty(f"Pods can't be listed: {view.sources[SourceKind.PODS].error}")
        else:
            self.grid.set_empty("No member's pod exists now.")
        members = ensemble.members if ensemble else ()
        self.grid.set_rows([self._table.build_row(member.pod.uid, member, view) for member in members])
        self._title()
        self._detail_shown()
        self._budgets.paint(view, ensemble, figures=figures)

    @property
    def lines_needed(self) -> int:
        """Lines in which every member and budget is seen: the rule, the heading and the detail included."""
        return 3 + len(self.grid.rows) + len(self._budgets.lines) + 2 * self.faulty

    def _title(self) -> None:
        if self._ensemble is None:
            self.titled("Ensemble")
            return
        pieces = [Piece("Ensemble "), Piece(self._ensemble.ensemble.name)]
        if self._ensemble.ensemble.statefulset.is_updating:
            pieces.append(Piece(" · … rolling update", Tone.WAITING))
        # Where nobody serves, that is why, and the banner says so.
        serves = any(member.role.is_serving for member in self._ensemble.members)
        if serves and self._ensemble.config is None and self._ensemble.config_error:
            pieces.append(Piece(f" · configuration not read: {self._ensemble.config_error}", Tone.WAITING))
        self.titled(*pieces)

    def _detail_shown(self) -> None:
        if self._view is None:
            return
        uid = self.grid.cursor_uid
        members = self._ensemble.members if self._ensemble else ()
        member = next((m for m in members if m.pod.uid == uid), None)
        config = self._ensemble.config if self._ensemble is not None else None
        configured = config is not None and uid in config.server_ids
        self._detail.show(detail_line(member, self._view, configured=configured))

    @on(Grid.Moved)
    def _moved(self) -> None:
        self._detail_shown()
