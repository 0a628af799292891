"""The evictions made by earlier processes of a resumed run, read from their journals."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import get_string
from zktui.maintenance.model.run import JournalEvent, JournalKind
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
        elif event.kind == JournalKind.PLAN:
            evictions |= {u: replace(e, spans_resume=True) for u, e in evictions.items() if e.rejoined_at is None}
        elif uid not in evictions:
            continue
        elif event.kind == JournalKind.REPLY and event.data.get("outcome") == "granted":
            evictions[uid] = replace(evictions[uid], evicted_at=event.timestamp)
        elif event.kind == JournalKind.DELETED:
            evictions[uid] = replace(evictions[uid], deleted_at=event.timestamp)
        elif event.kind == JournalKind.REJOINED:
            evictions[uid] = replace(evictions[uid], rejoined_at=event.timestamp)
    return evictions
