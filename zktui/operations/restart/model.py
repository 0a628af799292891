"""The immutable types of a restart: its clients, request, review and result."""

import enum
from collections.abc import Callable

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, EventRecorder, KubeClient, LogSource, MemberClient, PodExecutor
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode
from zktui.operations.summary import ProgressEvent
from zktui.safety.lease.holder import LeaseObservations
from zktui.safety.model.client_sessions import SessionCount
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.safety.model.review import Review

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
    options: StopOptions = DEFAULT_OPTIONS


class RestartReview(Struct, frozen=True):
    """Whether one member can be restarted now."""

    ensemble: Ensemble
    request: RestartRequest
    safety: Review
    """Its options replace those of the request."""
    member: Member | None = None
    """None if the request names no member that exists now."""

    @property
    def name(self) -> str:
        return self.member.pod.name if self.member is not None else self.request.member

    @property
    def is_follower(self) -> bool:
        return self.member is not None and self.member.role is ServerMode.FOLLOWER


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
