"""The results of a write check, which writes through each member and reads the write back through every other.

It is the tutorial's sanity test (`create /hello world` on one member, `get /hello` on the next) for all members at
once.
"""

from msgspec import Struct

from zktui.core.zookeeper.types import Zxid


class StepFailure(Struct, frozen=True):
    """The reason why one step of a write check failed."""

    reason: str
    """A one-line message for the user."""
    member_at_fault: bool = True
    """False if the member could not be queried, because the connection was refused or an ACL denied the request.

    Such a failure is no evidence about the member.
    """


class WriteResult(Struct, frozen=True):
    """The result of creating one znode through one member."""

    member: str
    """The member's pod name."""
    path: str
    seconds: float = 0.0
    """The time from the request until a majority acknowledged it."""
    zxid: Zxid | None = None
    """The znode's czxid."""
    failure: StepFailure | None = None


class ReadResult(Struct, frozen=True):
    """The result of reading, after a `sync`, a znode that was written through another member."""

    member: str
    """The pod name of the member that served the read."""
    writer: str
    """The pod name of the member that served the write."""
    sync_seconds: float = 0.0
    seconds: float = 0.0
    """The duration of the read after the `sync`."""
    zxid: Zxid | None = None
    """The czxid that this member returned."""
    matches: bool = False
    """Whether the data and the czxid equal those that were written."""
    failure: StepFailure | None = None


class WriteCheckResult(Struct, frozen=True):
    """All writes and reads of one write check, in the order of the members."""

    writes: tuple[WriteResult, ...] = ()
    reads: tuple[ReadResult, ...] = ()
    leftover_paths: tuple[str, ...] = ()
    """The znodes whose deletion was not confirmed. They are ephemeral, so they disappear when their sessions expire."""
    session_timeout: float = 0.0
    """The seconds of inactivity after which those sessions expire."""


class SyncedZnode(Struct, frozen=True):
    """A znode as read through one member after a `sync` with the leader."""

    data: bytes
    zxid: Zxid
    """The czxid, which identifies the transaction that created the znode."""
