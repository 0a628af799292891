"""The evictions made by earlier processes of a resumed run, read from their journals."""

from collections.abc import Sequence

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import get_string
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.structs import replace


class PastEviction(Struct, frozen=True):
    """A pod whose eviction was sent. Times are epoch seconds, or None if the pod did not reach that stage."""

    pod: PodKey
    node: str
    evicted_at: float | None = None
    """The time at which the server granted the eviction."""
    deleted_at: float | None = None
    rejoined_at: float | None = None
    spans_resume: bool = False
    """Whether the run was resumed before the pod had rejoined."""


def collect_evictions(events: Sequence[JournalEvent]) -> dict[str, PastEviction]:
    """Return the evictions in a journal, keyed by the evicted pod's UID. A successor's events count toward that pod."""
    evictions: dict[str, PastEviction] = {}
    for event in events:
        uid = get_string(event.data, "was") or event.uid
        if event.kind == JournalKind.EVICT:
            pod = PodKey(get_string(event.data, "namespace"), event.pod, uid)
            evictions.setdefault(uid, PastEviction(pod, event.node))
        elif event.kind == JournalKind.PLAN:  # each process of the run journals one when it starts
            for earlier_uid, earlier in tuple(evictions.items()):
                if earlier.rejoined_at is None:
                    evictions[earlier_uid] = replace(earlier, spans_resume=True)
        elif uid in evictions:
            evictions[uid] = _add_progress(evictions[uid], event)
    return evictions


def _add_progress(eviction: PastEviction, event: JournalEvent) -> PastEviction:
    if event.kind == JournalKind.REPLY and event.data.get("outcome") == "granted":
        return replace(eviction, evicted_at=event.timestamp)
    if event.kind == JournalKind.DELETED:
        return replace(eviction, deleted_at=event.timestamp)
    if event.kind == JournalKind.REJOINED:
        return replace(eviction, rejoined_at=event.timestamp)
    return eviction
