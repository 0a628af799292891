"""What Kubernetes tells in its Events about the members' pods and nodes."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from zktui.core.interfaces import ApiResource
from zktui.core.kube.unstructured import Document, find_timestamp, get_int, get_text
from zktui.logs.incident.model import Happening

EVENTS = ApiResource("/api/v1", "events")
HOME = "default"
"""Namespace of the Events about nodes."""
_USUAL = frozenset({"Pulling", "Pulled", "Created", "SuccessfulCreate", "SuccessfulAttachVolume", "RegisteredNode"})
"""What tells nothing of an incident."""
_WORDS = {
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


def from_events(
    documents: Iterable[Document], pods: Collection[str], nodes: Collection[str], since: float, until: float
) -> list[Happening]:
    """Those about these pods and nodes, by name, that were told in this time."""
    found: list[Happening] = []
    for each in documents:
        kind, name = get_text(each, "involvedObject", "kind"), get_text(each, "involvedObject", "name")
        if name not in (pods if kind == "Pod" else nodes if kind == "Node" else ()):
            continue
        reason = get_text(each, "reason")
        last = find_timestamp(each, ("series", "lastObservedTime"), ("lastTimestamp",), ("eventTime",))
        first = find_timestamp(each, ("firstTimestamp",), ("eventTime",)) or last
        if reason in _USUAL or last is None or first is None or last < since or first > until:
            continue
        words = _WORDS.get(reason, reason)
        message = " ".join(get_text(each, "message").split())
        told = f"{words}: {message}" if message else words
        count = get_int(each, "series", "count") or get_int(each, "count") or 1
        warning = get_text(each, "type") == "Warning" or reason == "Killing"
        about = name if kind == "Pod" else ""
        sentence = told if kind == "Pod" else f"{name}: {told}"
        found.append(Happening(max(first, since), last, reason, about, sentence, warning, count, (), "event"))
    return found
