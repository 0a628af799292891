"""Folds a maintenance into one line for the run, and one for each member that it moved and each of their nodes."""

from collections.abc import Iterator, Sequence

from zktui.incident.entries.entry import Entry, RemainingEvents
from zktui.incident.expected import CLOCK_SLACK
from zktui.incident.model import EventKind, EventSource, IncidentEvent
from zktui.incident.timeline import sort_events
from zktui.maintenance.model.node_work import ExecStatus, WorkOutcome
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import ORDINARY_NOTE_CODES
from zktui.safety.journal.event import JournalKind
from zktui.util.text import format_count, format_duration

_MOVE_KINDS = (JournalKind.EVICT, JournalKind.DELETED, JournalKind.SCHEDULED, JournalKind.REJOINED)
_NODE_KINDS = (
    *(JournalKind.CORDON, JournalKind.DRAINED, JournalKind.HOLD, JournalKind.UNCORDON, JournalKind.VERIFIED),
    *(JournalKind.EXEC, JournalKind.EXEC_END, JournalKind.WORK),
)
NODE_STATUS_SECONDS = 15.0
"""A kubelet reports a cordon or an uncordon with its next status update."""


def fold_runs(remaining: RemainingEvents) -> Iterator[Entry]:
    """Yield the lines of each run. Its pauses, overrides, warnings and failures remain."""
    runs: dict[str, list[IncidentEvent]] = {}
    for event in remaining.list_events():
        if event.step is not None:
            runs.setdefault(event.step.run_label, []).append(event)

    for label, steps in runs.items():
        member_nodes = dict.fromkeys(step.node for step in steps if step.kind is JournalKind.EVICT)
        yield _fold_run(remaining, label, steps, member_nodes=list(member_nodes))
        for node in member_nodes:
            if node_events := _list_node_events(remaining, steps, node):
                yield remaining.fold(node_events, "", _describe_node(node, node_events))
        for move in _iter_moves(steps):
            yield _fold_move(remaining, move)


def _fold_run(
    remaining: RemainingEvents, label: str, steps: Sequence[IncidentEvent], member_nodes: Sequence[str]
) -> Entry:
    """The run's line takes the nodes that had no member, because a run can have a hundred."""
    nodes = dict.fromkeys(step.node for step in steps if step.kind in _NODE_KINDS)
    events = [step for step in steps if _is_bookkeeping(step)]
    for node in nodes:
        if node not in member_nodes:
            events += _list_node_events(remaining, steps, node)

    text = f"Maintenance {label}"
    if nodes:
        text += f": {format_count(len(nodes), 'node')}"
    if (done := next((step for step in steps if step.kind is JournalKind.DONE), None)) is not None:
        text += f", done after {format_duration(done.timestamp - steps[0].timestamp)}"
    remaining.remove(events)
    return Entry(timestamp=steps[0].timestamp, member="", text=text, folded=sort_events(events))


def _is_bookkeeping(event: IncidentEvent) -> bool:
    if event.kind is JournalKind.NOTE and event.step is not None and not event.is_leader_change:
        return event.step.entry.is_routine or event.step.entry.code in ORDINARY_NOTE_CODES
    return event.kind is JournalKind.DONE


def _list_node_events(remaining: RemainingEvents, steps: Sequence[IncidentEvent], node: str) -> list[IncidentEvent]:
    """Return the run's steps on a node, and the node's ordinary Events of that time."""
    own = [step for step in steps if step.kind in _NODE_KINDS and step.node == node and not _is_failed_command(step)]
    if not own:
        return []
    start = own[0].timestamp - CLOCK_SLACK
    end = own[-1].timestamp + NODE_STATUS_SECONDS
    reported = [
        event
        for event in remaining.list_events()
        if event.concerns_node and event.node == node and not event.is_problem and start <= event.timestamp <= end
    ]
    return [*own, *reported]


def _describe_node(node: str, events: Sequence[IncidentEvent]) -> str:
    uncordons = [event.timestamp for event in events if event.kind is JournalKind.UNCORDON]
    was_cordoned = events[0].kind is JournalKind.CORDON
    if was_cordoned and uncordons:
        text = f"{node} cordoned for {format_duration(uncordons[-1] - events[0].timestamp)}"
    elif was_cordoned:
        text = f"{node} cordoned"
    else:
        text = f"{node} uncordoned" if uncordons else f"{node} under maintenance"
    work = next(filter(None, map(_get_completed_work, events)), None)
    return f"{text}, and {work}" if work else text


def _get_completed_work(event: IncidentEvent) -> str | None:
    """Return what has happened to the node. Its Events are read only while it has a member."""
    if event.kind == "Rebooted":
        return "rebooted"
    if event.step is None or event.kind is not JournalKind.WORK:
        return None
    data = event.step.entry.data
    if data.get("outcome") != WorkOutcome.COMPLETED:
        return None
    until = data.get("until")
    return str(until) if until in (Until.REBOOTED, Until.REPLACED) else None


def _is_failed_command(event: IncidentEvent) -> bool:
    if event.step is None or event.kind is not JournalKind.EXEC_END:
        return False
    return event.step.entry.data.get("status") != ExecStatus.SUCCEEDED


def _iter_moves(steps: Sequence[IncidentEvent]) -> Iterator[list[IncidentEvent]]:
    """Yield the steps from each member's eviction to its return. A refused eviction is repeated."""
    moves: dict[str, list[IncidentEvent]] = {}
    for step in steps:
        if step.kind is JournalKind.EVICT:
            moves.setdefault(step.member, []).append(step)
        elif step.kind in _MOVE_KINDS and step.member in moves:
            moves[step.member].append(step)
            if step.kind is JournalKind.REJOINED:
                yield moves.pop(step.member)
    yield from moves.values()


def _fold_move(remaining: RemainingEvents, move: Sequence[IncidentEvent]) -> Entry:
    eviction = move[0]
    start = eviction.timestamp - CLOCK_SLACK
    end = move[-1].timestamp + CLOCK_SLACK
    effects = [
        event
        for event in remaining.list_events()
        if event.member == eviction.member and start <= event.timestamp <= end and _is_effect_of_move(event)
    ]
    return remaining.fold([*move, *effects], eviction.member, _describe_move(move))


def _is_effect_of_move(event: IncidentEvent) -> bool:
    is_own_matter = event.kind in (EventKind.LEADS, EventKind.REPEATED) or event.source is EventSource.MAINTENANCE
    return not event.is_problem and not is_own_matter


def _describe_move(move: Sequence[IncidentEvent]) -> str:
    origin = move[0].node
    steps = {step.kind: step for step in move}
    if steps.keys() == {JournalKind.EVICT}:
        return f"Eviction from {origin} requested"

    text = f"Evicted from {origin}"
    if (placement := steps.get(JournalKind.SCHEDULED)) is not None and placement.step is not None:
        destination = placement.step.entry.data.get("node")
        if destination and destination != origin:
            text = f"Moved from {origin} to {destination}"
    if (rejoin := steps.get(JournalKind.REJOINED)) is None:
        return f"{text}; the run did not see it rejoin"
    return f"{text}; rejoined after {format_duration(rejoin.timestamp - steps[JournalKind.EVICT].timestamp)}"
