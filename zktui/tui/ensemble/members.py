"""The pane that lists an ensemble's members with their live roles, readiness, lag and load."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.exits import judge_exit
from zktui.core.health.unmeasured import CounterGap, find_counter_gap
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import TEMPLATE_HASH_LABELS
from zktui.core.load.history import LoadHistory
from zktui.core.load.model import NO_LOAD, EnsembleLoad, MemberLoad
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.styles import get_role_style
from zktui.core.zookeeper.types import Member, MemberReport, ServerMode
from zktui.tui.ensemble.load_format import (
    NO_VALUE,
    STALLED,
    build_latency_span,
    build_load_part,
    format_milliseconds,
    format_rate,
)
from zktui.tui.ensemble.pdb import build_tolerance_span, find_budget_problem
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.document import STYLE_TONES
from zktui.tui.widgets.pane import SECONDARY_FILTER, GridPane
from zktui.tui.widgets.status_line import StatusBar, StatusLine, StatusPart
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, TableRow, build_cell
from zktui.util.cells import measure_width
from zktui.util.short_names import COMPACT_WIDTH
from zktui.util.text import format_age

ROLE_MARKS = {
    ServerMode.LEADER: "★",
    ServerMode.FOLLOWER: "●",
    ServerMode.OBSERVER: "○",
    ServerMode.STANDALONE: "●",
    ServerMode.READ_ONLY: "◌",
    ServerMode.LOOKING: "◌",
    ServerMode.UNREACHABLE: "✗",
    ServerMode.UNKNOWN: "?",
}
PANE_KEY = Span("1 ", Tone.KEY)
RECENT_EXIT_SECONDS = 3600.0
NO_MEMBERS_MESSAGE = "This ensemble has no pods."
_RENAMING_OWNER_KINDS = (*TEMPLATE_HASH_LABELS.values(), "ReplicaSet", "ReplicationController")
"""The owners that give a replacement pod a new name. An ensemble has one of them for each member."""
_TITLE_MARGIN = 6
"""The cells of the top border that a title cannot use."""


def build_role_span(member: Member, now: float) -> Span:
    """Format the member's role with its mark, or with a question mark if the report is stale."""
    mark = "✗" if member.report.separate else ROLE_MARKS[member.role]
    if not is_report_current(member.report, now):
        return Span(f"? {member.role.label}", Tone.STALE)
    return Span(f"{mark} {member.role.label}", STYLE_TONES[get_role_style(member)])


def is_report_current(report: MemberReport, now: float) -> bool:
    """Return whether the report still applies. An unresponsive member stays so until a reply arrives."""
    return report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN) or report.is_fresh(now)


def _build_name_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    outdated = is_stale(view, SourceKind.PODS) or member.pod.is_terminating
    return build_cell(member.pod.name, Tone.STALE if outdated else Tone.STRONG)


def _build_node_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    return build_cell(member.pod.node or NO_VALUE, Tone.STALE if is_stale(view, SourceKind.PODS) else Tone.PLAIN)


def _build_ready_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    pod = member.pod
    total = max(1, len(pod.spec.containers))
    tone = Tone.PLAIN if pod.ready else Tone.WAITING
    if is_stale(view, SourceKind.PODS):
        tone = Tone.STALE

    spans = [Span(f"{pod.containers_ready}/{total}", tone)]
    if pod.status != "Running":
        spans.append(Span(f" {pod.status}", Tone.WAITING))
    elif not pod.ready:
        spans.append(Span(" NotReady", Tone.WAITING))
    return TableCell(tuple(spans))


def _build_zxid_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    return _build_number_cell(member.report.zxid, _choose_report_tone(member, view))


def _build_lag_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    lag = NO_VALUE if member.lag is None or member.role is ServerMode.LEADER else str(member.lag)
    return build_cell(lag, Tone.WAITING if member.lag else _choose_report_tone(member, view), sort_value=member.lag)


def _build_connections_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    return _build_number_cell(member.report.connections, _choose_report_tone(member, view))


def _build_requests_cell(member: Member, view: ClusterView, load: MemberLoad) -> TableCell:
    return build_cell(
        format_rate(load.request_rate), _choose_report_tone(member, view), sort_value=_round(load.request_rate)
    )


def _build_latency_cell(member: Member, view: ClusterView, load: MemberLoad) -> TableCell:
    if load.is_stalled:
        return build_cell(STALLED.text, STALLED.tone, sort_value=math.inf)
    if (average := _get_lifetime_latency(member.report, load)) is not None:
        return build_cell(f"{format_milliseconds(average)}*", Tone.DIM, sort_value=_round(average))
    span = build_latency_span(load.latency)
    return build_cell(span.text, span.tone or _choose_report_tone(member, view), sort_value=load.latency)


def _get_lifetime_latency(report: MemberReport, load: MemberLoad) -> float | None:
    """Return the average in `srvr` if the server has no better figure, and has finished a request."""
    if not load.missing_source or report.latency is None:
        return None
    _, average, maximum = report.latency
    return average if maximum else None


def _round(sort_value: float | None) -> int | None:
    """Drop the noise from a sort value, because a row that differs is repainted."""
    return None if sort_value is None else math.ceil(sort_value)


def _build_restarts_cell(member: Member, _view: ClusterView, _load: MemberLoad) -> TableCell:
    return _build_number_cell(member.pod.restarts, Tone.WAITING if member.pod.restarts else Tone.DIM)


def _build_age_cell(member: Member, view: ClusterView, _load: MemberLoad) -> TableCell:
    created_at = member.pod.created_at
    age = NO_VALUE if created_at is None else format_age(view.timestamp - created_at)
    # Sort by the creation time, which is constant, because a row that differs is repainted.
    return build_cell(age, Tone.DIM, sort_value=-(created_at or 0))


def _build_number_cell(value: int | None, tone: Tone) -> TableCell:
    return build_cell(NO_VALUE if value is None else str(value), tone, sort_value=value)


def _choose_report_tone(member: Member, view: ClusterView) -> Tone:
    return Tone.PLAIN if is_report_current(member.report, view.at) else Tone.STALE


MEMBERS_TABLE = TableLayout[Member, ClusterView, MemberLoad](
    (Column("MEMBER", min_width=6, max_width=COMPACT_WIDTH), _build_name_cell),
    (
        Column("ROLE", min_width=10, max_width=13, protected=True),
        lambda member, view, _: TableCell((build_role_span(member, view.at),)),
    ),
    (Column("NODE", min_width=6, max_width=COMPACT_WIDTH), _build_node_cell),
    (Column("READY", min_width=12, max_width=22), _build_ready_cell),
    (Column("ZXID", min_width=10, max_width=17, align="right", drop_priority=5), _build_zxid_cell),
    (Column("LAG", min_width=3, max_width=9, align="right", drop_priority=1), _build_lag_cell),
    (Column("CONNS", min_width=5, max_width=7, align="right", drop_priority=4), _build_connections_cell),
    (Column("REQ/S", min_width=5, max_width=7, align="right", drop_priority=3), _build_requests_cell),
    (Column("LAT", min_width=4, max_width=7, align="right", drop_priority=2), _build_latency_cell),
    (Column("RST", min_width=3, max_width=5, align="right", drop_priority=6), _build_restarts_cell),
    (Column("AGE", min_width=4, max_width=7, align="right", drop_priority=7), _build_age_cell),
    (
        Column("ID", min_width=2, max_width=4, align="right", drop_priority=8),
        lambda member, _view, _load: _build_number_cell(member.myid, Tone.DIM),
    ),
)


def is_stale(view: ClusterView, kind: SourceKind) -> bool:
    freshness = view.sources.get(kind)
    return freshness is not None and freshness.state in (SourceState.STALE, SourceState.DENIED)


def build_detail_line(
    member: Member | None,
    view: ClusterView,
    *,
    config_known: bool,
    container: str = "",
    load: MemberLoad = NO_LOAD,
    events: Sequence[ObservedEvent] = (),
) -> StatusLine:
    """Build the line of details for the member at the cursor: its errors, and its last exit if that is recent.

    `config_known` means that the running configuration and this member's server id are both known. `container` runs the
    server. `events` are the pod's, if they have been read.
    """
    if member is None:
        return StatusLine()

    parts = [_build_detail(member.pod.name, Tone.STRONG)]
    parts += _iter_problem_details(member, view, events, container=container, config_known=config_known)
    parts += _iter_server_details(member, view, load)
    return StatusLine(tuple(parts))


def _build_detail(text: str, tone: Tone, *, drop_priority: int = 0) -> StatusPart:
    return StatusPart((Span(text, tone),), drop_priority)


def _iter_problem_details(
    member: Member, view: ClusterView, events: Sequence[ObservedEvent], *, container: str, config_known: bool
) -> Iterator[StatusPart]:
    report = member.report
    pod = member.pod
    if exits := pod.list_exits(view.timestamp - RECENT_EXIT_SECONDS):
        last = max(exits, key=lambda candidate: (candidate.container == container, candidate.finished_at))
        age = format_age(view.timestamp - last.finished_at)
        yield _build_detail(f"{judge_exit(last, events).describe(container)} {age} ago", Tone.WAITING)

    if report.error:
        yield _build_detail(f"✗ {report.error}", Tone.BLOCKED)
    if report.note:
        for note in report.note.split("; "):
            yield _build_detail(note, Tone.DIM, drop_priority=1)

    if pod.message and not pod.ready:
        yield _build_detail(pod.message, Tone.WAITING)
    elif pod.is_terminating and pod.deleting_since is not None:
        elapsed = format_age(view.timestamp - pod.deleting_since)
        yield _build_detail(f"terminating for {elapsed}{format_finalizer_hint(pod)}", Tone.WAITING)

    if config_known and member.server is None and report.mode is not ServerMode.UNKNOWN:
        yield _build_detail("not in the running configuration", Tone.WAITING)


def _iter_server_details(member: Member, view: ClusterView, load: MemberLoad) -> Iterator[StatusPart]:
    report = member.report
    if _get_lifetime_latency(report, load) is not None:
        yield _build_detail("* lifetime average", Tone.DIM, drop_priority=1)
    if member.server is not None:
        yield _build_detail(f"myid {member.server.myid}", Tone.DIM, drop_priority=1)
    if report.source and not report.is_fresh(view.at):
        yield _build_detail(f"last response {format_age(report.age(view.at))} ago", Tone.STALE, drop_priority=1)

    if report.version:
        yield _build_detail(f"ZooKeeper {report.version}", Tone.DIM, drop_priority=2)
    if report.znodes is not None:
        yield _build_detail(f"{report.znodes} znodes", Tone.DIM, drop_priority=3)
    if report.outstanding:
        yield _build_detail(f"{report.outstanding} outstanding", Tone.WAITING)
    if member.pod.ip:
        yield _build_detail(member.pod.ip, Tone.DIM, drop_priority=4)


def _build_gap_span(gap: CounterGap, width: int) -> Span:
    """Build the longest form of the note on what is not measured that fits, or else the shortest."""
    full, brief = gap.requirement
    forms = (
        f" · {gap.describe()}",
        f" · Not measured{gap.scope}: fsync, latency, sessions (needs {full})",
        f" · Not measured{gap.scope}: fsync, latency (needs {full})",
        f" · fsync not measured{gap.scope}: needs {full}",
        f" · fsync not measured{gap.scope}: needs {brief}",
    )
    return Span(next((text for text in forms if measure_width(text) <= width), forms[-1]), Tone.DIM)


class EnsemblePane(GridPane):
    """Shows the members by ordinal, the details of the member at the cursor, and the ensemble's load."""

    BINDINGS: ClassVar[list[BindingType]] = [SECONDARY_FILTER]
    ERROR_SUBJECT = "The member list"
    SHOWS_FULL_NAME = False
    DEFAULT_CSS = """
    EnsemblePane > StatusBar { background: $background; }
    EnsemblePane > #summary { background: $surface; }
    EnsemblePane > ErrorNotice { max-height: 2; }
    """

    def __init__(self, columns: Sequence[str] = ()) -> None:
        """`columns` lists the column titles in the desired order. The name and role columns always come first."""
        titles = [column.title.lower() for column in MEMBERS_TABLE.columns]
        requested = [*titles[:2], *(columns or titles)]
        selected = dict.fromkeys(name.lower() for name in requested)
        self._table = MEMBERS_TABLE.select(selected)
        self.warnings = [
            f"config.toml: unknown column {name!a} (known: {', '.join(titles)})"
            for name in selected
            if name not in titles
        ]

        super().__init__(Grid(self._table.columns, empty_message=NO_MEMBERS_MESSAGE, name_column=0), id="ensemble")
        self._view: ClusterView | None = None
        self._ensemble: EnsembleView | None = None
        self._detail = StatusBar(id="detail")
        self._summary = StatusBar(id="summary")
        self._load = EnsembleLoad(0.0, {})
        self._load_part = StatusPart(())
        self.pod_events: Mapping[str, Sequence[ObservedEvent]] = {}
        """By pod UID. They show whether a probe has caused an exit."""

    def compose_below(self) -> ComposeResult:
        yield self._detail
        yield self._summary

    def show(
        self, view: ClusterView, ensemble: EnsembleView | None, history: LoadHistory | None, *, tabbed: bool
    ) -> None:
        """Update the pane. In the `tabbed` layout, the banner shows how many failures the ensemble tolerates."""
        self._view = view
        self._ensemble = ensemble
        if history is not None and history.samples[-1] is not self._load:
            self._load = history.samples[-1]
            self._load_part = build_load_part(history.samples)

        if is_stale(view, SourceKind.PODS):
            self.grid.set_empty_message(f"Cannot list pods: {view.sources[SourceKind.PODS].error}")
        else:
            self.grid.set_empty_message(NO_MEMBERS_MESSAGE)
        members = ensemble.members if ensemble else ()
        self.grid.set_rows([self._build_row(member, view) for member in members])
        self._update_title()
        self._update_detail()
        self._summary.show(*self._build_summary_lines(view, ensemble, tabbed=tabbed))

    def _build_row(self, member: Member, view: ClusterView) -> TableRow:
        pod = member.pod
        owner_kind, owner_name = pod.workload
        slot = owner_name if owner_kind in _RENAMING_OWNER_KINDS else pod.name
        return self._table.build_row(pod.uid, member, view, self._get_load(member), slot=slot)

    def _get_load(self, member: Member | None) -> MemberLoad:
        if member is None or member.report.requests is None:
            return NO_LOAD
        return self._load.get_member(member.pod.name)

    def _build_summary_lines(
        self, view: ClusterView, ensemble: EnsembleView | None, *, tabbed: bool
    ) -> list[StatusLine]:
        if ensemble is None:
            return []
        tolerance: tuple[StatusPart, ...] = ()
        if not tabbed and ensemble.quorum.health is QuorumHealth.QUORUM:  # Otherwise the banner explains the state.
            tolerance = (StatusPart((build_tolerance_span(ensemble),)),)

        lines = [StatusLine((self._load_part,), tolerance)]
        problem = find_budget_problem(view, ensemble)
        if problem is not None and (problem.tone is Tone.BLOCKED or not tabbed):
            lines.append(StatusLine((StatusPart((problem,)),)))
        return lines

    @property
    def lines_needed(self) -> int:
        """The height at which all members are visible, with the frame, the header and the lines below them."""
        error_lines = 2 if self.has_errors else 0
        return 4 + len(self.grid.rows) + len(self._summary.lines) + error_lines

    def _update_title(self) -> None:
        if self._ensemble is None:
            self.set_title_spans(PANE_KEY, "Ensemble")
            return

        spans = [PANE_KEY, Span("Ensemble "), Span(self._ensemble.ensemble.name)]
        if self._ensemble.ensemble.statefulset.is_updating:
            spans.append(Span(" · rolling update", Tone.WAITING))
        # If no member is serving, that is why the configuration was not read, and the banner reports it.
        any_serving = any(member.role.is_serving for member in self._ensemble.members)
        if any_serving and self._ensemble.config is None and self._ensemble.config_error:
            spans.append(Span(f" · cannot read configuration: {self._ensemble.config_error}", Tone.WAITING))
        if (gap := find_counter_gap(self._ensemble.members)) is not None:
            used = _TITLE_MARGIN + sum(measure_width(span.text) for span in spans)
            spans.append(_build_gap_span(gap, self.outer_size.width - used))
        self.set_title_spans(*spans)

    def _update_detail(self) -> None:
        if self._view is None:
            return
        uid = self.grid.cursor_uid
        ensemble_view = self._ensemble
        members = ensemble_view.members if ensemble_view else ()
        member = next((member for member in members if member.pod.uid == uid), None)
        if ensemble_view is None or member is None:
            self._detail.show(StatusLine())
            return

        config_known = ensemble_view.config is not None and uid in ensemble_view.config.server_ids
        container = ensemble_view.ensemble.get_owner_group(member.pod).container
        load = self._get_load(member)
        line = build_detail_line(
            member,
            self._view,
            config_known=config_known,
            container=container,
            load=load,
            events=self.pod_events.get(uid, ()),
        )
        self._detail.show(line)

    @on(Grid.CursorMoved)
    def _follow_cursor(self) -> None:
        self._update_detail()
