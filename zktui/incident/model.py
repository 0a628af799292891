"""The events of the incident timeline, and their sources."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, LogSource, MemberClient
from zktui.core.logs.log_buffer import LogLine
from zktui.readers.load.client_pods import PodLocator

MAX_EVIDENCE_LINES = 50
"""The number of log lines that are kept for one event. `IncidentEvent.count` has the total."""
EXIT_KIND = "exited"
REPEATED_KIND = "repeated"
_PROBLEM_LABELS = {
    "fsync": "slow disk",
    "pause": "JVM pause",
    "expired": "expired sessions",
    "connections": "connection limit reached",
    "oversized": "oversized requests",
    "auth": "failed authentication",
    "quota": "exceeded quota",
    "digest": "digest mismatches",
    "later-zxid": "clients with a later zxid",
    "trunc": "transaction log truncated",
    "memory": "out of memory",
    "disk": "disk full",
    "severe": "thread failure",
    EXIT_KIND: "container exit",
    "evict": "maintenance eviction",
    "Killing": "container stop",
    "FailedScheduling": "scheduling failure",
    "Evicted": "kubelet eviction",
    "Preempted": "preemption",
    "TaintManagerEviction": "taint eviction",
    "Unhealthy": "failed probe",
    "BackOff": "container back-off",
    "OOMKilling": "OOM kill",
    "SystemOOM": "node out of memory",
    "NodeNotReady": "node NotReady",
    "Rebooted": "node reboot",
}


def get_problem_label(kind: str) -> str:
    """Return a noun phrase for a kind of event. The reason of an unknown Kubernetes Event stands for itself."""
    return _PROBLEM_LABELS.get(kind, kind)


class LoggedClient(NamedTuple):
    ip: str
    first_seen: float
    host: str | None = None
    """Its pod or node, such as `pod shop/cart-7`."""


class IncidentEvent(Struct, frozen=True):
    timestamp: float
    """When the event started, in seconds since the epoch."""
    until: float
    """When the event was last reported."""
    kind: str
    """A one-word identifier that is stable across releases, such as leads, fsync or expired."""
    member: str
    """The pod name, or "" if the event concerns no single member."""
    text: str
    """One sentence, without a final period."""
    severe: bool = False
    """Whether clients may have noticed the event, or it needs action."""
    count: int = 1
    """How often the event was reported."""
    lines: tuple[LogLine, ...] = ()
    """The first log lines of the event, and the last one."""
    source: str = "log"
    """The source: log, event, pod, server or maintenance."""
    node: str = ""
    """The node of a node's Event, or of a step of a maintenance."""
    clients: tuple[LoggedClient, ...] = ()
    """The addresses that the text names."""
    is_planned: bool = False
    """Whether the event is a step of a maintenance, or an expected effect of one."""


class IncidentSources(Struct, frozen=True, kw_only=True):
    """The sources from which an incident timeline is read."""

    logs: LogSource
    objects: DynamicClient | None
    members: MemberClient
    pods: PodLocator
    clock: Clock
    state_dir: Path
    """The directory that holds the journals of maintenance runs."""
    server: str
    """The API server's address, which is used to exclude the runs of other clusters."""
