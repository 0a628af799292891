"""The immutable types of a restart: its clients, request, review and result."""

import enum
from collections.abc import Callable

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, EventRecorder, KubeClient, LogSource, MemberClient, PodExecutor
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode
from zktui.operations.summary import Obstacle, ProgressEvent
from zktui.safety.lease.holder import LeaseObservations
from zktui.safety.model.client_sessions import SessionCount
from zktui.safety.model.finding import Finding
from zktui.safety.model.gate import Gate

LEADER = "leader"
"""The name that stands for the current leader."""
DEFAULT_TIMEOUT = 300.0


class RestartClients(Struct, frozen=True):
    cluster: KubeClient
    members: MemberClient
    objects: DynamicClient
    clock: Clock
    identity: str
    """The holder's name in the Lease, such as `ann@laptop/1`."""
    logs: LogSource | None = None
    executor: PodExecutor | None = None
    event_recorder: EventRecorder | None = None
    lease_observations: LeaseObservations = {}
    """Earlier observations of other holders' Leases."""


class RestartRequest(Struct, frozen=True):
    member: str
    """The name of the member's pod, or `LEADER`."""
    timeout: float = DEFAULT_TIMEOUT
    """The seconds for which the gates are awaited, and then again the rejoin."""
    spare: int | None = None
    acknowledged: frozenset[str] = frozenset()


class RestartReview(Struct, frozen=True):
    """Whether one member can be restarted now."""

    ensemble: Ensemble
    request: RestartRequest
    member: Member | None = None
    """None if the request names no member that exists now."""
    gates: tuple[Gate, ...] = ()
    """The gates as the request's acknowledgments leave them."""
    waiting_gates: tuple[Gate, ...] = ()
    """The gates that the restart would wait for once every stop is acknowledged."""
    obstacles: tuple[Obstacle, ...] = ()
    findings: tuple[Finding, ...] = ()
    """The notes, warnings and stops. A stop is listed whether or not it is acknowledged."""

    @property
    def name(self) -> str:
        return self.member.pod.name if self.member is not None else self.request.member

    @property
    def is_follower(self) -> bool:
        return self.member is not None and self.member.role is ServerMode.FOLLOWER

    @property
    def unacknowledged(self) -> tuple[Finding, ...]:
        stops = (finding for finding in self.findings if finding.needs_acknowledgment)
        return tuple(stop for stop in stops if stop.code not in self.request.acknowledged)

    @property
    def has_open_wait(self) -> bool:
        """Whether a gate waits for more than time to pass."""
        return any(gate.progress is None for gate in self.waiting_gates)

    @property
    def is_clear(self) -> bool:
        """Whether the eviction would follow at once, or after a wait whose end is known."""
        return not (self.obstacles or self.unacknowledged or self.has_open_wait)


class RestartControls(Struct, frozen=True):
    """How a front end follows and steers a restart."""

    on_progress: Callable[[ProgressEvent], None]
    should_stop: Callable[[], bool]
    """Once this returns True, the restart ends after the request in progress."""
    should_wait: Callable[[], bool] = lambda: False
    """While this returns True, the member is not evicted, and no time counts toward the timeout."""


class RestartStatus(enum.StrEnum):
    """How a restart ended. The values appear in JSON."""

    DONE = "done"
    STOPPED = "stopped"
    """The user has stopped it."""
    BLOCKED = "blocked"
    """A gate stayed closed, or the member did not rejoin."""
    FORBIDDEN = "forbidden"
    FAILED = "failed"
    """The member came back with other data, or the outcome of its eviction is unknown."""


class EvictionState(enum.Enum):
    NOT_EVICTED = enum.auto()
    UNKNOWN = enum.auto()
    """An eviction got no reply, and no later read has shown its effect."""
    EVICTED = enum.auto()


class RestartEndedError(Exception):
    """The restart ends before the member has rejoined. The message has no final period."""

    def __init__(self, status: RestartStatus, message: str, hint: str = "", command: str | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.message = message
        self.hint = hint
        self.command = command


class RestartResult(Struct, frozen=True):
    """How a restart ended. The figures cover the time since the eviction."""

    status: RestartStatus
    message: str
    eviction: EvictionState
    hint: str = ""
    command: str | None = None
    """The command that the hint introduces."""
    replacement: str | None = None
    """The name of the replacement pod. A Deployment gives it a new one."""
    seconds: float = 0.0
    elections: int = 0
    seconds_without_quorum: float = 0.0
    seconds_unknown: float = 0.0
    leader: str | None = None
    sessions: SessionCount | None = None
