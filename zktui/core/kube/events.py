"""Decodes Kubernetes Events."""

from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.unstructured import Unstructured, find_timestamp, get_int, get_message, get_text

NODE_EVENTS_NAMESPACE = "default"
EVICTED = "Evicted"
"""The reason of the Event, and of the pod's status, after an eviction by the kubelet."""


class ObservedEvent(Struct, frozen=True, kw_only=True):
    """An Event that was read from the cluster. Its times are in epoch seconds, by the cluster's clocks."""

    reason: str
    message: str
    """Redacted, but not escaped. It may have several lines."""
    is_warning: bool
    object_kind: str = ""
    object_name: str = ""
    object_uid: str = ""
    field_path: str = ""
    count: int = 1
    first_seen: float | None = None
    last_seen: float | None = None
    created_at: float | None = None

    @property
    def timestamp(self) -> float:
        """The last occurrence, or else the Event's creation, or else 0."""
        return self.last_seen or self.created_at or 0.0


def decode_event(document: Unstructured) -> ObservedEvent:
    """Decode an Event. One that was written through events.k8s.io has its times and its count in other fields."""
    return ObservedEvent(
        reason=get_text(document, "reason"),
        message=get_message(document),
        is_warning=get_text(document, "type") == "Warning",
        object_kind=get_text(document, "involvedObject", "kind"),
        object_name=get_text(document, "involvedObject", "name"),
        object_uid=get_text(document, "involvedObject", "uid"),
        field_path=get_text(document, "involvedObject", "fieldPath"),
        count=get_int(document, "series", "count") or get_int(document, "count") or 1,
        first_seen=find_timestamp(document, ("firstTimestamp",), ("eventTime",)),
        last_seen=find_timestamp(document, ("series", "lastObservedTime"), ("lastTimestamp",), ("eventTime",)),
        created_at=find_timestamp(document, ("metadata", "creationTimestamp")),
    )


def is_kubelet_eviction(event: ObservedEvent) -> bool:
    """Karpenter gives its own evictions the same reason, but not as a warning."""
    return event.reason == EVICTED and event.is_warning


def select_own_events(events: Iterable[ObservedEvent], uid: str) -> list[ObservedEvent]:
    """Return the Events of one object, without those of an earlier object with the same name."""
    return [event for event in events if event.object_uid == uid]
