"""The report of a run. It is built from the journal alone, so it can be rebuilt at any time.

Times are seconds since the epoch.
"""

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct

from zktui.core.advice.crowding import CrowdedNode
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.core.kube.unstructured import (
    Unstructured,
    get_epoch_seconds,
    get_float,
    get_objects,
    get_string,
    get_strings,
)
from zktui.maintenance.model.outcome import MAX_LISTED_NODES, RunOutcome
from zktui.maintenance.report.blind_spots import (
    BlindSpot,
    count_remote_parts,
    find_unprobed_periods,
    find_unwatched_periods,
)
from zktui.maintenance.report.journal_periods import parse_quorum_periods, split_parts
from zktui.maintenance.report.node_work import NodeEvidence, collect_evidence
from zktui.maintenance.report.outage_text import format_bound
from zktui.maintenance.report.session_counts import collect_session_counts
from zktui.maintenance.state.inferred_outcome import infer_outcome
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.monitor.outages import BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN, Outage, find_outages
from zktui.safety.monitor.quorum_periods import Election, QuorumPeriod, find_elections
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

STATUS_UNATTENDED = "unattended"
"""The status of a run whose process exited or died before the journal recorded the run's end."""
AFTER_RUN_KEY = "afterRun"
MESSAGE_KINDS = (
    JournalKind.PAUSE,
    JournalKind.RESUME,
    JournalKind.ABORT,
    JournalKind.OVERRIDE,
    JournalKind.NOTE,
    JournalKind.FAILED,
)
"""The kinds of events that the report quotes verbatim: interruptions of the run, and the user's input."""


class EvictionRecord(Struct, frozen=True):
    """One evicted pod and, for a member, its recovery. A time is None if that stage was not reached."""

    namespace: str
    pod: str
    node: str
    """The node from which the pod was evicted."""
    is_member: bool
    uid: str
    evicted_at: float
    deleted_at: float | None = None
    new_node: str = ""
    rejoined_at: float | None = None
    """When the member had been Ready, serving and caught up for the whole stabilization period."""
    replies: tuple[str, ...] = ()


class NodeTimeline(Struct, frozen=True):
    """The times of the steps that were performed on one node, and the evidence of its maintenance."""

    name: str
    cordoned_at: float | None = None
    drained_at: float | None = None
    held_at: float | None = None
    uncordoned_at: float | None = None
    verified_at: float | None = None
    evidence: NodeEvidence | None = None


class BudgetPoint(Struct, frozen=True):
    timestamp: float
    budget: str
    allowed: int
    current: int
    desired: int
    expected: int
    namespace: str = ""


class RunReport(Struct, frozen=True):
    run_id: str
    user: str
    status: str
    """One of done, aborted, failed and unattended."""
    message: str
    started_at: float
    ended_at: float
    """The time of the journal's last event."""
    parts: int = 1
    """The number of journals, which is more than one if the run was resumed or discarded."""
    resume_count: int = 0
    """How often the run was resumed. A part that only discarded it does not count."""
    remote_parts: int = 0
    """The number of earlier processes whose journals are on other machines. The report does not count their work."""
    unwatched: tuple[BlindSpot, ...] = ()
    """The periods in which no member was polled, because the run was waiting to be resumed."""
    unprobed: tuple[BlindSpot, ...] = ()
    """The periods without client probe results. Empty if the run was not probed at all."""
    notes: tuple[str, ...] = ()
    plan: Mapping[str, JsonValue] = {}
    """The data of the journal's first "plan" event."""
    nodes: tuple[NodeTimeline, ...] = ()
    moves: tuple[EvictionRecord, ...] = ()
    replies: tuple[JournalEvent, ...] = ()
    """The API server's reply to each change."""
    messages: tuple[JournalEvent, ...] = ()
    budget_points: tuple[BudgetPoint, ...] = ()
    quorums: tuple[QuorumPeriod, ...] = ()
    elections: tuple[Election, ...] = ()
    outages: tuple[Outage, ...] = ()
    probe: ProbeSummary | None = None
    poll_count: int = 0
    max_poll_interval: float = 0.0
    """The longest time between the starts of two consecutive polls by one process."""
    all_polls_counted: bool = True
    """Whether every process reported its poll count. A killed process does not."""
    outcome: RunOutcome = RunOutcome("")
    """The outcome's lists and flags. Its whole text is in `message`."""
    in_progress: bool = False
    """Whether a process on this machine is still executing the run, whose journal therefore has no end yet."""

    @property
    def cordoned(self) -> tuple[str, ...]:
        """The nodes that this run left cordoned, according to its journal."""
        return self.outcome.cordoned

    @property
    def member_moves(self) -> tuple[EvictionRecord, ...]:
        """The evictions of ensemble members."""
        return tuple(move for move in self.moves if move.is_member)

    def format_downtime(self, move: EvictionRecord) -> str:
        """Return how long a member was down, or "" if that is unknown.

        It may have been deleted, or have rejoined, at any time in a blind spot. Only the monitored time then counts.
        """
        if move.deleted_at is None or move.rejoined_at is None:
            return ""
        spots = [
            spot for spot in self.unwatched if move.evicted_at <= spot.ended_at and spot.started_at < move.rejoined_at
        ]
        if not spots:
            return format_duration(move.rejoined_at - move.deleted_at)

        end = next((spot.started_at for spot in spots if move.deleted_at <= spot.started_at), move.rejoined_at)
        seconds = end - move.deleted_at
        return f"at least {format_bound(seconds, upper=False)}" if seconds >= 1 else "not monitored"

    def sum_outage_seconds(self, kind: str) -> tuple[float, float | None]:
        """Return the lower and upper bound of the total outage time of this kind, over all ensembles.

        The upper bound is None if an outage had not ended, or if part of the run was not monitored.
        """
        outages = self.list_outages(kind)
        upper_bounds = [outage.max_seconds for outage in outages if outage.max_seconds is not None]
        is_bounded = len(upper_bounds) == len(outages) and not self.unwatched and not self.remote_parts
        lower = sum(outage.min_seconds for outage in outages)
        upper = sum(upper_bounds) if is_bounded else None
        return lower, upper

    def qualify_name(self, namespace: str, name: str) -> str:
        """Return the name of a pod or a PDB, with its namespace if the run's ensembles are in several."""
        namespaces = {period.ensemble.partition("/")[0] for period in self.quorums}
        namespaces.update(move.namespace for move in self.member_moves)
        return f"{namespace}/{name}" if namespace and name and len(namespaces) > 1 else name

    def list_outages(self, kind: str) -> tuple[Outage, ...]:
        return tuple(outage for outage in self.outages if outage.kind == kind)

    @property
    def planned_elections(self) -> tuple[Outage, ...]:
        """The times without quorum that followed the run's own evictions of a leader."""
        return tuple(outage for outage in self.list_outages(BELOW_MAJORITY) if outage.is_planned)

    def list_other_outages(self, kind: str) -> tuple[Outage, ...]:
        """Return the outages of this kind that `planned_elections` does not account for."""
        outages = self.list_outages(kind)
        return tuple(outage for outage in outages if not outage.is_planned) if self.planned_elections else outages


def build_report(events: Sequence[JournalEvent]) -> RunReport:
    """Build the report from a run's events, which for a resumed run are those of all its parts in order.

    Raises `ValueError` if `events` is empty.
    """
    if not events:
        raise ValueError("the run's journal is empty")

    all_events = events
    events = [event for event in all_events if not is_after_run(event)] or all_events
    plans = [event for event in events if event.kind == JournalKind.PLAN]
    plan: Mapping[str, JsonValue] = plans[0].data if plans else {}
    parts = tuple(split_parts(events))
    quorums = tuple(parse_quorum_periods(parts))
    outages = find_outages(quorums, kinds=(BELOW_MAJORITY, LEADERLESS, QUORUM_UNKNOWN))
    summaries = [event.data for event in events if event.kind == JournalKind.TOTALS]
    status, outcome = _find_outcome(all_events)
    probe_summary = _merge_probe_results(summaries)
    members = frozenset(member for event in plans for member in _iter_member_names(event.data))

    return RunReport(
        run_id=get_string(plan, "run"),
        user=get_string(plan, "who"),
        status=status,
        message=outcome.headline,
        started_at=events[0].timestamp,
        ended_at=events[-1].timestamp,
        parts=len(parts),
        resume_count=count_remote_parts(parts) + sum(not _only_discards(part) for part in parts[1:]),
        remote_parts=count_remote_parts(parts),
        unwatched=tuple(find_unwatched_periods(parts)),
        unprobed=tuple(find_unprobed_periods(parts)) if probe_summary is not None else (),
        notes=tuple(dict.fromkeys(get_string(event.data, "note") for event in events if "note" in event.data)),
        plan=plan,
        nodes=_build_node_timelines(all_events, get_strings(plan, "nodes")),
        moves=_build_eviction_records(events, members),
        replies=tuple(event for event in events if event.kind == JournalKind.REPLY),
        messages=tuple(event for event in events if event.kind in MESSAGE_KINDS),
        budget_points=tuple(_parse_budget_point(event) for event in events if event.kind == JournalKind.BUDGET),
        quorums=quorums,
        elections=tuple(find_elections(quorums)),
        outages=tuple(sorted(outages, key=lambda outage: outage.timestamp)),
        probe=probe_summary,
        poll_count=sum(int(get_float(data, "readings")) for data in summaries),
        max_poll_interval=max((get_float(data, "widest") for data in summaries), default=0.0),
        all_polls_counted=len(summaries) >= len(parts),
        outcome=replace(outcome, sessions=collect_session_counts(events)),
    )


def is_after_run(event: JournalEvent) -> bool:
    """Return whether the event is the uncordon of a node that the run had left cordoned when it ended."""
    return event.data.get(AFTER_RUN_KEY) is True


def _only_discards(part: Sequence[JournalEvent]) -> bool:
    """Return whether a part aborted the run without working on a node."""
    kinds = {event.kind for event in part}
    work_kinds = (JournalKind.GATE, JournalKind.EVICT, JournalKind.EXEC, JournalKind.WORK, JournalKind.REJOINED)
    return JournalKind.ABORT in kinds and kinds.isdisjoint(_NODE_STEP_KINDS + work_kinds)


def _find_outcome(events: Sequence[JournalEvent]) -> tuple[str, RunOutcome]:
    """Return the final status and the outcome. Only the newest part can end the run."""
    inferred = infer_outcome(events)
    uncordoned: list[str] = []
    for event in reversed(events):
        if is_after_run(event):
            uncordoned.append(event.node)
        if event.is_outcome:
            status = _STATUS_BY_EVENT_KIND.get(event.kind, STATUS_UNATTENDED)
            outcome = _read_outcome(event, inferred)
            return status, _drop_cordons(outcome, uncordoned, get_string(event.data, "cordonText"))
        if event.kind == JournalKind.PLAN:
            break
    return STATUS_UNATTENDED, inferred


def _read_outcome(event: JournalEvent, inferred: RunOutcome) -> RunOutcome:
    """Return the outcome that the event records, with the `inferred` values for what only the state records."""
    data = event.data
    return replace(
        inferred,
        headline=event.text,
        is_degraded=data.get("degraded") is True,
        not_back=get_strings(data, "notBack"),
        crowded=tuple(map(_read_crowded_node, get_objects(data, "crowdedNodes"))),
        is_resumable=data.get("resumable") is True,
        cordoned=get_strings(data, "cordoned"),
        finished=get_strings(data, "finished"),
        remaining=get_strings(data, "remaining"),
    )


def _drop_cordons(outcome: RunOutcome, names: Sequence[str], cordon_text: str) -> RunOutcome:
    """Return the outcome after these nodes were uncordoned. `cordon_text` is its sentence on the cordons, if known."""
    if not names:
        return outcome

    left = tuple(name for name in outcome.cordoned if name not in names)
    text = f"Uncordoned after the run: {summarize_names(sorted(names), MAX_LISTED_NODES)}."
    if left and cordon_text:
        text += f" Still cordoned: {summarize_names(left, MAX_LISTED_NODES)}."
    headline = outcome.headline.replace(cordon_text, text) if cordon_text else f"{outcome.headline} {text}"
    protected = {name: restored for name, restored in outcome.protected.items() if name not in names}
    return replace(outcome, headline=headline, cordoned=left, protected=protected)


def _read_crowded_node(data: Unstructured) -> CrowdedNode:
    return CrowdedNode(
        node=get_string(data, "node"),
        namespace=get_string(data, "namespace"),
        pods=get_strings(data, "pods"),
        voters=int(get_float(data, "voters")),
        selector=get_string(data, "selector"),
    )


_STATUS_BY_EVENT_KIND = {
    JournalKind.DONE: RunStatus.DONE.value,
    JournalKind.FAILED: RunStatus.FAILED.value,
    JournalKind.ABORT: RunStatus.ABORTED.value,
}


def _iter_member_names(plan: Mapping[str, JsonValue]) -> Iterator[str]:
    for member in get_objects(plan, "members"):
        yield f"{get_string(member, 'namespace')}/{get_string(member, 'pod')}"


_NODE_STEP_KINDS = (
    JournalKind.CORDON,
    JournalKind.DRAINED,
    JournalKind.HOLD,
    JournalKind.UNCORDON,
    JournalKind.VERIFIED,
)


def _build_node_timelines(events: Sequence[JournalEvent], planned: Sequence[str]) -> tuple[NodeTimeline, ...]:
    times_by_node: dict[str, dict[str, float]] = {name: {} for name in planned}
    for event in events:
        name = event.node
        if event.kind in (JournalKind.CORDON, JournalKind.UNCORDON):
            # Count only requests that were sent. A node that is cordoned in advance is not the event's own node.
            name = get_string(event.data, "node") if "unschedulable" in event.data else ""
        if event.kind in _NODE_STEP_KINDS and name:
            times_by_node.setdefault(name, {})[event.kind] = event.timestamp

    evidence = collect_evidence(events)
    return tuple(_build_timeline(name, times, evidence.get(name)) for name, times in times_by_node.items())


def _build_timeline(name: str, times: Mapping[str, float], evidence: NodeEvidence | None) -> NodeTimeline:
    return NodeTimeline(
        name=name,
        cordoned_at=times.get(JournalKind.CORDON),
        drained_at=times.get(JournalKind.DRAINED),
        held_at=times.get(JournalKind.HOLD),
        uncordoned_at=times.get(JournalKind.UNCORDON),
        verified_at=times.get(JournalKind.VERIFIED),
        evidence=evidence,
    )


def _build_eviction_records(events: Sequence[JournalEvent], members: frozenset[str]) -> tuple[EvictionRecord, ...]:
    """Return the evictions in order. Later events are matched to a pod by its UID."""
    moves: dict[str, EvictionRecord] = {}
    for event in events:
        uid = get_string(event.data, "was") or event.uid
        move = moves.get(uid)
        if move is None:
            if event.kind == JournalKind.EVICT:
                namespace = get_string(event.data, "namespace")
                is_member = f"{namespace}/{event.pod}" in members
                moves[uid] = EvictionRecord(
                    namespace=namespace,
                    pod=event.pod,
                    node=event.node,
                    is_member=is_member,
                    uid=uid,
                    evicted_at=event.timestamp,
                )
        elif event.kind == JournalKind.REPLY:
            moves[uid] = replace(move, replies=(*move.replies, event.text))
        elif event.kind == JournalKind.DELETED:
            moves[uid] = replace(move, deleted_at=event.timestamp)
        elif event.kind == JournalKind.SCHEDULED:
            moves[uid] = replace(move, new_node=get_string(event.data, "node"))
        elif event.kind == JournalKind.REJOINED:
            moves[uid] = replace(move, rejoined_at=event.timestamp)
    return tuple(moves.values())


def _parse_budget_point(event: JournalEvent) -> BudgetPoint:
    data = event.data
    return BudgetPoint(
        timestamp=event.timestamp,
        budget=get_string(data, "budget"),
        allowed=int(get_float(data, "allowed")),
        current=int(get_float(data, "current")),
        desired=int(get_float(data, "desired")),
        expected=int(get_float(data, "expected")),
        namespace=get_string(data, "namespace"),
    )


# --- client probe ---


def _merge_probe_results(summaries: Sequence[Mapping[str, JsonValue]]) -> ProbeSummary | None:
    """Merge the probe results of all parts. Return None if no process both probed and finished."""
    recorded = (data.get("probe") for data in summaries)
    results = [result for result in recorded if isinstance(result, dict)]
    if not results:
        return None

    sessions = tuple(_parse_session(document) for result in results for document in get_objects(result, "sessions"))
    by_member: dict[str, float] = {}
    for session in sessions:
        by_member[session.home] = max(session.longest_gap, by_member.get(session.home, 0.0))
    return ProbeSummary(
        operations=sum(session.operations for session in sessions),
        failures=sum(session.failures for session in sessions),
        longest_gap=max(by_member.values(), default=0.0),
        by_member=by_member,
        sessions=sessions,
        gaps=tuple(_parse_gap(document) for result in results for document in get_objects(result, "gaps")),
    )


def _parse_session(document: Unstructured) -> ProbeSession:
    return ProbeSession(
        namespace=get_string(document, "namespace"),
        home=get_string(document, "home"),
        through=get_string(document, "through"),
        operations=int(get_float(document, "operations")),
        failures=int(get_float(document, "failures")),
        longest_gap=get_float(document, "longest_gap"),
        expired=int(get_float(document, "expired")),
        writes=int(get_float(document, "writes")),
        lost_writes=int(get_float(document, "lost_writes")),
        refused=get_string(document, "refused"),
        unmeasured=get_float(document, "unmeasured"),
    )


def _parse_gap(document: Unstructured) -> ProbeGap:
    return ProbeGap(
        timestamp=get_epoch_seconds(document, "wall"),
        seconds=get_float(document, "seconds"),
        session=get_string(document, "session"),
        lost_member=get_string(document, "lost"),
        next_member=get_string(document, "found"),
        error=get_string(document, "why"),
        namespace=get_string(document, "namespace"),
    )
