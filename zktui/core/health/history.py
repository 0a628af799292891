"""What has happened to an ensemble in the last ten minutes."""

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.logs.advice import KnownError

HISTORY_SECONDS = 600.0
MIN_ELECTIONS = 3
"""The number of unexplained elections that is a problem."""
AFTERMATH_SECONDS = 60.0
"""For so long after the last of those, they explain a member that is looking."""


class SyncState(enum.Enum):
    """How a sync keeps a member from serving, whether as the follower or as the leader that waits for it."""

    IN_PROGRESS = enum.auto()
    TIMES_OUT = enum.auto()


class ClientFaultKind(enum.StrEnum):
    """The values are the codes of the problems."""

    OVERSIZED_REQUESTS = "oversized-requests"
    FAILED_AUTHENTICATION = "failed-authentication"
    QUOTA_EXCEEDED = "quota-exceeded"
    LATER_ZXID = "later-zxid"


class ClientFault(Struct, frozen=True):
    """Something that the servers keep logging about their clients."""

    kind: ClientFaultKind
    culprits: tuple[str, ...]
    """The clients, or the paths whose quotas are exceeded. Empty if the log names none."""


class RecurringError(Struct, frozen=True):
    text: str
    """The level and the quoted message. It stays the same while the error recurs."""
    members: tuple[str, ...]


class RecentHistory(Struct, frozen=True, kw_only=True):
    elections: tuple[float, ...] = ()
    """The times of the elections that no restart, eviction or run explains, oldest first."""
    fatal_errors: Mapping[str, KnownError] = {}
    """By the pod's name, the last error that ends a leader's term but not its server. Read only after elections."""
    syncs: Mapping[str, SyncState] = {}
    """By pod UID."""
    client_faults: tuple[ClientFault, ...] = ()
    error: RecurringError | None = None

    @property
    def has_repeated_elections(self) -> bool:
        return len(self.elections) >= MIN_ELECTIONS

    def are_elections_ongoing(self, timestamp: float) -> bool:
        return self.has_repeated_elections and timestamp - self.elections[-1] < AFTERMATH_SECONDS
