"""Converts the Kubernetes Events of the members' pods and nodes into incident events."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from zktui.core.interfaces import ApiResource
from zktui.core.kube.unstructured import Document, find_timestamp, get_int, get_text
from zktui.logs.incident.model import IncidentEvent

EVENTS = ApiResource("/api/v1", "events")
NODE_EVENTS_NAMESPACE = "default"
_ROUTINE_REASONS = frozenset(
    {"Pulling", "Pulled", "Created", "SuccessfulCreate", "SuccessfulAttachVolume", "RegisteredNode"}
)
"""The Event reasons that are irrelevant to an incident."""
_REASON_DESCRIPTIONS = {
    "Killing": "its container was told to stop",
    "Started": "its container was started",
    "Scheduled": "a node was found for it",
    "FailedScheduling": "no node can take it",
    "Evicted": "the kubelet evicted it",
    "Preempted": "it had to make room for a pod of higher priority",
    "TaintManagerEviction": "a taint of its node drove it out",
    "Unhealthy": "a probe failed",
    "BackOff": "its container keeps ending",
    "OOMKilling": "the kernel ended a process for want of memory",
    "SystemOOM": "the node ran out of memory",
    "NodeNotReady": "the node is not ready",
    "Rebooted": "the node was rebooted",
}


def convert_kube_events(
    documents: Iterable[Document], pods: Collection[str], nodes: Collection[str], since: float, until: float
) -> list[IncidentEvent]:
    """Return the incident events for the named pods and nodes that were reported between `since` and `until`."""
    events: list[IncidentEvent] = []
    for document in documents:
        kind, name = get_text(document, "involvedObject", "kind"), get_text(document, "involvedObject", "name")
        if name not in (pods if kind == "Pod" else nodes if kind == "Node" else ()):
            continue
        reason = get_text(document, "reason")
        last = find_timestamp(document, ("series", "lastObservedTime"), ("lastTimestamp",), ("eventTime",))
        first = find_timestamp(document, ("firstTimestamp",), ("eventTime",)) or last
        if reason in _ROUTINE_REASONS or last is None or first is None or last < since or first > until:
            continue
        description = _REASON_DESCRIPTIONS.get(reason, reason)
        message = " ".join(get_text(document, "message").split())
        text = f"{description}: {message}" if message else description
        count = get_int(document, "series", "count") or get_int(document, "count") or 1
        warning = get_text(document, "type") == "Warning" or reason == "Killing"
        member = name if kind == "Pod" else ""
        sentence = text if kind == "Pod" else f"{name}: {text}"
        events.append(IncidentEvent(max(first, since), last, reason, member, sentence, warning, count, (), "event"))
    return events
