"""Converts the Kubernetes Events of the members' pods and nodes into incident events."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

from zktui.core.kube.unstructured import Document, find_timestamp, get_int, get_text
from zktui.logs.incident.model import IncidentEvent
from zktui.util.text import format_age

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
    names_by_kind = {"Pod": pods, "Node": nodes}
    events: list[IncidentEvent] = []
    for document in documents:
        names = names_by_kind.get(get_text(document, "involvedObject", "kind"), ())
        if get_text(document, "involvedObject", "name") not in names:
            continue
        event = _convert_event(document, since, until)
        if event is not None:
            events.append(event)
    return events


def _convert_event(document: Document, since: float, until: float) -> IncidentEvent | None:
    """Convert the Event of a pod or a node. Return None if it is routine, or outside the period."""
    reason = get_text(document, "reason")
    if reason in _ROUTINE_REASONS:
        return None
    last = find_timestamp(document, ("series", "lastObservedTime"), ("lastTimestamp",), ("eventTime",))
    if last is None or last < since:
        return None
    first = find_timestamp(document, ("firstTimestamp",), ("eventTime",)) or last
    if first > until:
        return None

    name = get_text(document, "involvedObject", "name")
    is_pod = get_text(document, "involvedObject", "kind") == "Pod"
    message = " ".join(get_text(document, "message").split()).removesuffix(":")
    text = _describe_event(reason, message)
    if not is_pod:
        text = f"{name}: {text}"

    count = get_int(document, "series", "count") or get_int(document, "count") or 1
    if first < since:  # Only its last occurrence is known to lie in the period.
        if count > 1:
            text += f" (the last of {count} in {format_age(last - first)})"
        first = last
        count = 1

    return IncidentEvent(
        timestamp=first,
        until=last,
        kind=reason,
        member=name if is_pod else "",
        text=text,
        severe=get_text(document, "type") == "Warning" or reason == "Killing",
        count=count,
        source="event",
    )


def _describe_event(reason: str, message: str) -> str:
    if reason == "Scheduled" and (match := _SCHEDULED_PATTERN.fullmatch(message)):
        return f"Scheduled on {match[1]}"
    if message and reason in _SELF_EXPLANATORY_REASONS:
        return message
    description = _REASON_DESCRIPTIONS.get(reason, reason)
    return f"{description}: {message}" if message else description
