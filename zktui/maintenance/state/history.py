"""What earlier programs of a run did with each pod, by their journals."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import get_string
from zktui.maintenance.model.run import Event


class Earlier(Struct, frozen=True):
    """One pod whose eviction was sent. Wall seconds; None where it did not come to that."""

    pod: PodKey
    node: str
    evicted: float | None = None
    """When the server granted it."""
    gone: float | None = None
    rejoined: float | None = None


def evicted_in(events: Sequence[Event]) -> dict[str, Earlier]:
    """By the UID with which it was evicted; what became of its successor is told with that."""
    found: dict[str, Earlier] = {}
    for event in events:
        uid = get_string(event.data, "was") or event.uid
        if event.kind == "evict":
            found.setdefault(uid, Earlier(PodKey(get_string(event.data, "namespace"), event.pod, uid), event.node))
        elif uid not in found:
            continue
        elif event.kind == "reply" and event.data.get("outcome") == "granted":
            found[uid] = replace(found[uid], evicted=event.wall)
        elif event.kind == "gone":
            found[uid] = replace(found[uid], gone=event.wall)
        elif event.kind == "rejoined":
            found[uid] = replace(found[uid], rejoined=event.wall)
    return found
