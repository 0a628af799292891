"""Converts the Kubernetes Events of the members' pods and nodes into incident events."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

from zktui.core.interfaces import ApiResource
from zktui.core.kube.unstructured import Document, find_timestamp, get_int, get_text
from zktui.logs.incident.model import IncidentEvent
from zktui.util.text import format_age

EVENTS = ApiResource("/api/v1", "events")
NODE_EVENTS_NAMESPACE = "default"
_ROUTINE_REASONS = frozenset(
    {"Pulling", "Pulled", "Created", "SuccessfulCreate", "SuccessfulAttachVolume", "RegisteredNode"}
)
"""The Event reasons that are irrelevant to an incident."""
_REASON_DESCRIPTIONS = {
    "FailedScheduling": "Cannot be scheduled",
    "Evicted": "Evicted by the kubelet",
    "Preempted": "Preempted by a higher-priority pod",
    "TaintManagerEviction": "Evicted because of a node taint",
    "OOMKilling": "Process killed: out of memory",
    "SystemOOM": "Node out of memory",
}
_SELF_EXPLANATORY_REASONS = frozenset({"Killing", "Started", "Unhealthy", "BackOff", "NodeNotReady", "Rebooted"})
"""The reasons whose messages say everything, such as "Readiness probe failed"."""
_SCHEDULED_PATTERN = re.compile(r"Successfully assigned \S+ to (\S+)")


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
        text = _describe_event(reason, " ".join(get_text(document, "message").split()).removesuffix(":"))
        count = get_int(document, "series", "count") or get_int(document, "count") or 1
        warning = get_text(document, "type") == "Warning" or reason == "Killing"
        member = name if kind == "Pod" else ""
        sentence = text if kind == "Pod" else f"{name}: {text}"
        if first < since:  # Only its last occurrence is known to lie in the period.
            sentence += f" (the last of {count} in {format_age(last - first)})" if count > 1 else ""
            first, count = last, 1
        events.append(IncidentEvent(first, last, reason, member, sentence, warning, count=count, source="event"))
    return events


def _describe_event(reason: str, message: str) -> str:
    if reason == "Scheduled" and (match := _SCHEDULED_PATTERN.fullmatch(message)):
        return f"Scheduled on {match[1]}"
    if message and reason in _SELF_EXPLANATORY_REASONS:
        return message
    description = _REASON_DESCRIPTIONS.get(reason, reason)
    return f"{description}: {message}" if message else description
