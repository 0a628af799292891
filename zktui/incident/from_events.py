"""Converts the Kubernetes Events of the members' pods and nodes into incident events."""

import re
from collections.abc import Collection, Iterable, Iterator

from zktui.core.kube.events import ObservedEvent, decode_event, is_kubelet_eviction
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.incident.episodes import EPISODE_GAP
from zktui.incident.lifecycles import Lifecycles
from zktui.incident.model import EventSource, IncidentEvent
from zktui.safety.journal.event import JournalKind
from zktui.util.structs import replace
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
    "Preempted": "Preempted by a higher-priority pod",
    "TaintManagerEviction": "Evicted because of a node taint",
    "OOMKilling": "Process killed: out of memory",
    "SystemOOM": "Node out of memory",
}
_SELF_EXPLANATORY_REASONS = frozenset({"Killing", "Started", "Unhealthy", "BackOff", "NodeNotReady", "Rebooted"})
"""The reasons whose messages say everything, such as "Readiness probe failed"."""
_RESTART_STEPS = {"ZktuiEvicted": JournalKind.EVICT, "ZktuiVerified": JournalKind.REJOINED}
"""The Events that `zktui restart` writes on a pod, and the steps of a maintenance that they correspond to."""
_DISTINCT_REASONS = ("Started", "Killing", "Starting", "Rebooted")
"""Each occurrence of these is an event of its own, however soon it follows the one before."""
MAX_REPEAT_INTERVAL = 30.0
"""The most seconds, on average, between the reports of a condition that lasts, such as a failing probe."""
PULL_WARNING_REASON = "FailedToRetrieveImagePullSecret"
"""The kubelet repeats this for a running pod too, although it pulls no image."""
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
    failed_pulls = {event.object_uid for event in events if event.reason == "Failed"}

    converted: list[IncidentEvent] = []
    for event in events:
        if event.reason in _ROUTINE_REASONS:
            continue
        is_harmless = event.reason == PULL_WARNING_REASON and event.object_uid not in failed_pulls
        for part in _split_event(event, since, lifecycles):
            if part.until >= since and part.timestamp <= until:
                converted.append(replace(part, severe=False) if is_harmless else part)
    return converted


def _split_event(event: ObservedEvent, since: float, lifecycles: Lifecycles) -> Iterator[IncidentEvent]:
    """Yield the Event as a whole if its occurrences belong together, and otherwise its first and its last.

    Kubernetes counts equal Events however far apart they are, and dates only those two.
    """
    last = event.last_seen
    if last is None:
        return
    first = event.first_seen or last
    first_part = _convert_occurrence(event, first, lifecycles)
    last_part = _convert_occurrence(event, last, lifecycles)

    ends_normal_start = last_part.severe and not first_part.severe
    if first == last or (first >= since and _is_continuous(event, last - first) and not ends_normal_start):
        yield replace(first_part, until=last, count=event.count)
        return

    if event.count > 1:
        yield first_part
    is_first_listed = event.count == 2 and first >= since
    if event.count == 1 or is_first_listed:
        yield last_part
    else:
        yield replace(last_part, text=f"{last_part.text} (the last of {event.count} in {format_age(last - first)})")


def _is_continuous(event: ObservedEvent, seconds: float) -> bool:
    if event.reason in _DISTINCT_REASONS:
        return False
    return seconds <= max(EPISODE_GAP, MAX_REPEAT_INTERVAL * (event.count - 1))


def _convert_occurrence(event: ObservedEvent, time: float, lifecycles: Lifecycles) -> IncidentEvent:
    message = " ".join(event.message.split()).removesuffix(":")
    text = _describe_event(event, message)
    is_abnormal = event.is_warning and not lifecycles.explains(event, time)
    converted = IncidentEvent(
        timestamp=time,
        until=time,
        kind=event.reason,
        member=event.object_name,
        text=text,
        severe=is_abnormal or event.reason == "Killing",
        source=EventSource.KUBERNETES,
    )
    if event.object_kind != "Pod":
        return replace(converted, member="", node=event.object_name, text=f"{event.object_name}: {text}")
    if event.reason in _RESTART_STEPS:
        return replace(converted, kind=_RESTART_STEPS[event.reason], text=message)
    if event.reason == "Scheduled" and (match := _SCHEDULED_PATTERN.fullmatch(message)):
        return replace(converted, node=match[1], text=f"Scheduled on {match[1]}")
    return converted


def _describe_event(event: ObservedEvent, message: str) -> str:
    if message and event.reason in _SELF_EXPLANATORY_REASONS:
        return message
    description = _REASON_DESCRIPTIONS.get(event.reason, event.reason)
    if is_kubelet_eviction(event):
        description = "Evicted by the kubelet"
    return f"{description}: {message}" if message else description
