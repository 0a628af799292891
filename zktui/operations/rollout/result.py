"""How a rollout ends."""

import enum

from msgspec import Struct

from zktui.operations.rollout.detour import Detour
from zktui.operations.rollout.takeover import (
    Takeover,
)
from zktui.safety.model.client_sessions import SessionCount
from zktui.safety.model.finding import Finding
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions


class RolloutStatus(enum.StrEnum):
    DONE = "done"
    STOPPED = "stopped"
    """Stopped on request, with the remaining members held, or taken over by another client."""
    BLOCKED = "blocked"
    """A gate stayed closed, or a member did not rejoin. The members that were not replaced yet stay held."""
    FAILED = "failed"


class AbortCause(enum.Enum):
    """The reason why a rollout did not complete."""

    REQUESTED = enum.auto()
    LEASE = enum.auto()
    """The Lease could not be acquired, or was lost."""
    READ_FAILED = enum.auto()
    TIMEOUT = enum.auto()
    """A gate stayed closed, or the controller did not act."""
    NOT_REJOINED = enum.auto()
    UNACKNOWLEDGED = enum.auto()
    DATA_LOSS = enum.auto()
    DATA_DIFFERS = enum.auto()
    SPLIT_POSSIBLE = enum.auto()
    TWO_LEADERS = enum.auto()
    EVICTION_REJECTED = enum.auto()
    PATCH_REJECTED = enum.auto()
    OUTCOME_UNKNOWN = enum.auto()
    """The reply to a patch was lost, and the StatefulSet does not show that it was applied."""
    PARTITION_CHANGED = enum.auto()
    """Another client changed the partition, the strategy or the template."""
    RECREATED = enum.auto()


SPLIT_CAUSES = (AbortCause.SPLIT_POSSIBLE, AbortCause.TWO_LEADERS)
ABORT_STATUSES = {
    AbortCause.REQUESTED: RolloutStatus.STOPPED,
    AbortCause.PARTITION_CHANGED: RolloutStatus.STOPPED,
    AbortCause.LEASE: RolloutStatus.BLOCKED,
    AbortCause.TIMEOUT: RolloutStatus.BLOCKED,
    AbortCause.NOT_REJOINED: RolloutStatus.BLOCKED,
    AbortCause.UNACKNOWLEDGED: RolloutStatus.BLOCKED,
    AbortCause.EVICTION_REJECTED: RolloutStatus.BLOCKED,
    AbortCause.SPLIT_POSSIBLE: RolloutStatus.BLOCKED,
    AbortCause.TWO_LEADERS: RolloutStatus.FAILED,
    AbortCause.READ_FAILED: RolloutStatus.FAILED,
    AbortCause.DATA_LOSS: RolloutStatus.FAILED,
    AbortCause.DATA_DIFFERS: RolloutStatus.FAILED,
    AbortCause.PATCH_REJECTED: RolloutStatus.FAILED,
    AbortCause.OUTCOME_UNKNOWN: RolloutStatus.FAILED,
    AbortCause.RECREATED: RolloutStatus.FAILED,
}


class RolloutResult(Struct, frozen=True):
    """The result of a rollout. The statistics come from polls about one second apart."""

    status: RolloutStatus
    message: str
    seconds: float
    replaced: tuple[str, ...] = ()
    outdated: tuple[str, ...] = ()
    """The members that still run the old template."""
    elections: int = 0
    min_serving: int | None = None
    """The fewest voters that were known to be serving in any poll, or None if no poll was complete."""
    forbidden: bool = False
    min_serving_uncertain: bool = False
    """Whether the minimum occurred only while running members were unreachable, so that more may have been serving."""
    rollback: bool = False
    """Whether the update restored an earlier template, so that an undo would bring back the rejected one."""
    cause: AbortCause | None = None
    """None if the rollout is complete."""
    manager: str = ""
    """The operator or GitOps controller that manages the StatefulSet."""
    takeover: Takeover | None = None
    changed: bool = True
    """False if the rollout ended before it changed the StatefulSet."""
    paused: bool = False
    """Whether zktui's partition was left in place."""
    resume_options: StopOptions = DEFAULT_OPTIONS
    """The options that a resume or an undo needs in the state in which the rollout ended."""
    resume_stops: tuple[Finding, ...] = ()
    """What those options accept about that state."""
    sessions: SessionCount | None = None
    """None if the rollout ended before it changed the StatefulSet."""
    is_resumable: bool = True
    """False if the ensemble has split, or if the rest of the rollout can split it."""
    detour: Detour | None = None
    """The way on if a member that is down cannot get the new template in the order of the ordinals."""


class RolloutAbortedError(Exception):
    """Ends a rolling update early. `RollingUpdate.run` turns it into a result."""

    def __init__(self, cause: AbortCause, message: str, *, forbidden: bool = False) -> None:
        super().__init__(message)
        self.cause = cause
        self.forbidden = forbidden
