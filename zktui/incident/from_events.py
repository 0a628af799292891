"""Converts the Kubernetes Events of the members' pods and nodes into incident events."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

from zktui.core.kube.events import ObservedEvent, decode_event
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.incident.lifecycles import Lifecycles
from zktui.incident.model import IncidentEvent
from zktui.util.text import format_age

_ROUTINE_REASONS = frozenset(
    {
        *("Pulling", "Pulled", "Created", "SuccessfulCreate", "SuccessfulAttachVolume", "RegisteredNode"),
        *("NodeAllocatableEnforced", "DNSConfigForming", "CheckLimitsForResolvConf"),
    }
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
    documents: Iterable[Unstructured],
    pods: Collection[str],
    nodes: Collection[str],
    since: float,
    until: float,
    current_pods: Iterable[Pod] = (),
) -> list[IncidentEvent]:
    """Return the incident events for the named pods and nodes that were reported between `since` and `until`."""
    names_by_kind = {"Pod": pods, "Node": nodes}
    decoded = map(decode_event, documents)
    events = [event for event in decoded if event.object_name in names_by_kind.get(event.object_kind, ())]
    lifecycles = Lifecycles(events, current_pods)
    converted = (_convert_event(event, since, until, lifecycles) for event in events)
    return [event for event in converted if event is not None]


def _convert_event(event: ObservedEvent, since: float, until: float, lifecycles: Lifecycles) -> IncidentEvent | None:
    """Convert the Event of a pod or a node. Return None if it is routine, or outside the period."""
    reason = event.reason
    if reason in _ROUTINE_REASONS:
        return None
    last = event.last_seen
    if last is None or last < since:
        return None
    first = event.first_seen or last
    if first > until:
        return None

    name = event.object_name
    is_pod = event.object_kind == "Pod"
    message = " ".join(event.message.split()).removesuffix(":")
    text = _describe_event(reason, message)
    if not is_pod:
        text = f"{name}: {text}"

    count = event.count
    is_first_normal = lifecycles.explains(event, first)
    is_last_normal = lifecycles.explains(event, last)
    only_last_counts = first < since or (is_first_normal and not is_last_normal)
    if only_last_counts:
        if count > 1:
            text += f" (the last of {count} in {format_age(last - first)})"
        first = last
        count = 1
    is_normal = is_last_normal and (is_first_normal or only_last_counts)

    return IncidentEvent(
        timestamp=first,
        until=last,
        kind=reason,
        member=name if is_pod else "",
        text=text,
        severe=(event.is_warning and not is_normal) or reason == "Killing",
        count=count,
        source="event",
        node="" if is_pod else name,
    )


def _describe_event(reason: str, message: str) -> str:
    if reason == "Scheduled" and (match := _SCHEDULED_PATTERN.fullmatch(message)):
        return f"Scheduled on {match[1]}"
    if message and reason in _SELF_EXPLANATORY_REASONS:
        return message
    description = _REASON_DESCRIPTIONS.get(reason, reason)
    return f"{description}: {message}" if message else description
