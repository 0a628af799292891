"""The events of the incident timeline, and their sources."""

import enum
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, LogSource, MemberClient
from zktui.core.logs.log_buffer import LogLine
from zktui.readers.load.client_pods import PodLocator
from zktui.safety.journal.event import JournalEvent, JournalKind

MAX_EVIDENCE_LINES = 50
"""The number of log lines that are kept for one event. `IncidentEvent.count` has the total."""


class EventKind(enum.StrEnum):
    """zktui's own kinds of event. The values are in the JSON output."""

    POD_CREATED = "reborn"
    EXITED = "exited"
    SERVER_STARTED = "started"

    LEADS = "leads"
    FOLLOWS = "follows"
    STEPPED_DOWN = "stepped-down"
    LEADER_LOST = "leader-lost"
    PEER_UNREACHABLE = "unreachable"
    SNAP_SYNC = "snap"
    DIFF_SYNC = "diff"
    TRUNC_SYNC = "trunc"

    SLOW_FSYNC = "fsync"
    JVM_PAUSE = "pause"
    OUT_OF_MEMORY = "memory"
    DISK_FULL = "disk"
    THREAD_FAILED = "severe"
    DIGEST_MISMATCH = "digest"

    SESSIONS_EXPIRED = "expired"
    CONNECTION_LIMIT = "connections"
    OVERSIZED_REQUEST = "oversized"
    FAILED_AUTHENTICATION = "auth"
    QUOTA_EXCEEDED = "quota"
    LATER_ZXID = "later-zxid"
    REPEATED = "repeated"


class EventSource(enum.StrEnum):
    LOG = "log"
    KUBERNETES = "event"
    POD = "pod"
    SERVER = "server"
    MAINTENANCE = "maintenance"


JOIN_KINDS = (EventKind.LEADS, EventKind.FOLLOWS)
LEAVE_KINDS = (EventKind.LEADER_LOST, EventKind.STEPPED_DOWN)
ROLE_KINDS = (*JOIN_KINDS, *LEAVE_KINDS)
SYNC_KINDS = (EventKind.SNAP_SYNC, EventKind.DIFF_SYNC, EventKind.TRUNC_SYNC)
STOP_KINDS = (EventKind.EXITED, "Killing", "Evicted", "Preempted", "TaintManagerEviction", JournalKind.EVICT)

_PROBLEM_LABELS: dict[str, str] = {
    EventKind.SLOW_FSYNC: "slow fsync",
    EventKind.JVM_PAUSE: "JVM pause",
    EventKind.SESSIONS_EXPIRED: "expired sessions",
    EventKind.CONNECTION_LIMIT: "connection limit reached",
    EventKind.OVERSIZED_REQUEST: "oversized requests",
    EventKind.FAILED_AUTHENTICATION: "failed authentication",
    EventKind.QUOTA_EXCEEDED: "exceeded quota",
    EventKind.DIGEST_MISMATCH: "digest mismatches",
    EventKind.LATER_ZXID: "clients with a later zxid",
    EventKind.TRUNC_SYNC: "transaction log truncated",
    EventKind.SNAP_SYNC: "unfinished sync",
    EventKind.OUT_OF_MEMORY: "out of memory",
    EventKind.DISK_FULL: "disk full",
    EventKind.THREAD_FAILED: "thread failure",
    EventKind.EXITED: "container exit",
    JournalKind.EVICT: "maintenance eviction",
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


class RoleChange(Struct, frozen=True):
    """A server's attempt to lead or to follow, or the end of one."""

    timestamp: float
    kind: EventKind
    member: str
    effective_at: float | None = None
    """When a server that joins began to serve, or when a leader that steps down lost its last follower."""
    has_failed: bool = False
    """Whether the attempt is known to have ended before the server served."""
    has_timed_out: bool = False
    """Whether the server waited in vain for its leader or its followers before it left."""
    has_passed_init_limit: bool = False
    """Whether a new leader gave up because too few followers had synced with it within initLimit."""
    sync_began_at: float | None = None
    """When a follower that joins began to receive a snapshot or the missed transactions."""
    leader: str | None = None
    """The first label of the lost leader's host name, if the log has it."""
    is_from_quiet_log: bool = False
    """Whether the log has no INFO lines, and so would not show that the server has joined again."""


class RunStep(NamedTuple):
    run_label: str
    """The run's id and its user, such as `20260921-140320-aaaa by ann`."""
    entry: JournalEvent


class IncidentEvent(Struct, frozen=True):
    timestamp: float
    """When the event started, in seconds since the epoch."""
    until: float
    """When the event was last reported."""
    kind: EventKind | JournalKind | str
    """A string is the reason of a Kubernetes Event."""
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
    source: EventSource = EventSource.LOG
    node: str = ""
    """The node of a node's Event or of a step of a maintenance, or the node to which a pod was assigned."""
    clients: tuple[LoggedClient, ...] = ()
    """The addresses that the text names."""
    role_changes: tuple[RoleChange, ...] = ()
    """One for each occurrence, if the event is a voter's change of role."""
    step: RunStep | None = None
    is_planned: bool = False
    """Whether the event is a step of a maintenance, or an expected effect of one."""

    @property
    def is_problem(self) -> bool:
        return self.severe and not self.is_planned

    @property
    def is_leader_change(self) -> bool:
        """Whether it is a run's note that it saw another leader."""
        return self.step is not None and self.step.entry.code == "leader-changed"

    @property
    def concerns_node(self) -> bool:
        return self.source is EventSource.KUBERNETES and not self.member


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
