"""Finds the expiries that a leader logged after it had lost its quorum. It could not commit them."""

from collections.abc import Iterator, Sequence

from zktui.incident.model import EventKind, IncidentEvent, RoleChange
from zktui.incident.quorum_loss import QuorumLoss, list_role_changes
from zktui.incident.signatures import describe_expiries, is_expiry_wave
from zktui.util.structs import replace
from zktui.util.text import format_count, parse_timestamp


def separate_uncommitted_expiries(
    timeline: Sequence[IncidentEvent], losses: Sequence[QuorumLoss]
) -> Iterator[IncidentEvent]:
    """Yield the events, with such expiries as events of their own that are not severe."""
    changes = list_role_changes(timeline)
    for event in timeline:
        lost_at = _find_end_of_term(event, changes, losses) if event.kind is EventKind.SESSIONS_EXPIRED else None
        if lost_at is None or event.until < lost_at:
            yield event
        else:
            yield from _split(event, lost_at)


def _find_end_of_term(
    event: IncidentEvent, changes: Sequence[RoleChange], losses: Sequence[QuorumLoss]
) -> float | None:
    """Return when the leader that logged the event lost its quorum, if it stepped down afterwards."""
    own = [change for change in changes if change.member == event.member]
    elected_at = max((change.timestamp for change in own if change.timestamp <= event.timestamp), default=0.0)
    following = next((change for change in own if change.timestamp > event.timestamp), None)
    if following is None or following.kind is not EventKind.STEPPED_DOWN:
        return None
    return next((loss.started_at for loss in losses if elected_at < loss.noticed_at <= following.timestamp), None)


def _split(event: IncidentEvent, lost_at: float) -> Iterator[IncidentEvent]:
    times = [parse_timestamp(line.stamp) or event.timestamp for line in event.lines]
    committed = sum(time < lost_at for time in times)
    if committed == len(times) - 1 and event.count > len(times):
        yield event  # The lines that were not kept may lie on either side.
        return

    if committed:
        yield replace(
            event,
            until=times[committed - 1],
            text=describe_expiries(committed),
            severe=is_expiry_wave(committed),
            count=committed,
            lines=event.lines[:committed],
        )
    uncommitted = event.count - committed
    yield replace(
        event,
        timestamp=times[committed],
        text=f"Tried to expire {format_count(uncommitted, 'session')} after it had lost the quorum",
        severe=False,
        count=uncommitted,
        lines=event.lines[committed:],
    )
