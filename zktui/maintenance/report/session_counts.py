"""Reads the counts of expired sessions from a run's journal."""

from collections.abc import Iterable

from zktui.core.kube.unstructured import get_objects
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.model.client_sessions import JSON_KEY, SessionCount
from zktui.util.structs import replace


def collect_session_counts(events: Iterable[JournalEvent]) -> tuple[SessionCount, ...]:
    """Return each ensemble's count. A journal may have none.

    A `sessions` event has only the steps that changed, and a run's last event has the whole count. Without that last
    event, the end of the run was not counted.
    """
    counts: dict[str, SessionCount] = {}
    has_ended = False
    for event in events:
        if event.kind in (JournalKind.PLAN, JournalKind.SESSIONS):
            has_ended = False
        elif JSON_KEY in event.data:
            has_ended = True

        for count in map(SessionCount.from_json, get_objects(event.data, JSON_KEY)):
            earlier = counts.get(count.ensemble, count).steps
            steps = {(step.step, step.subject): step for step in (*earlier, *count.steps)}
            counts[count.ensemble] = replace(count, steps=tuple(steps.values()))

    if has_ended:
        return tuple(counts.values())
    return tuple(replace(count, is_partial=True, is_pending=False, ephemerals_after=None) for count in counts.values())
