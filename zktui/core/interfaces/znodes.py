"""The protocols and types for reading and changing znodes in bulk. All calls block, so use worker threads."""

import enum
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, runtime_checkable

from msgspec import Struct

from zktui.core.interfaces.znode_browser import BrowserError
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat

PASSWORD_ENV_VAR = "ZKTUI_PASSWORD"  # noqa: S105 - the name of a variable
ANY_VERSION = -1
"""Matches every znode version. zktui never uses it to replace or delete existing data."""


class ZnodeErrorReason(enum.StrEnum):
    """The reason why a server rejected a request. The value appears in JSON output, and must not change."""

    NO_NODE = "it does not exist"
    NO_AUTH = "not permitted by its ACL"
    BAD_VERSION = "it was changed in the meantime"
    NODE_EXISTS = "it exists already"
    NOT_EMPTY = "it has children"
    EPHEMERAL_PARENT = "an ephemeral znode can't have children"
    INVALID_ACL = "ZooKeeper does not take this ACL"
    QUOTA_EXCEEDED = "it would exceed a quota"
    READ_ONLY = "this member has no quorum: it answers reads alone"
    BAD_ARGUMENTS = "ZooKeeper does not take this name or value"
    UNIMPLEMENTED = "ZooKeeper does not know this request"
    CONNECTION_LIMIT = "zktui refuses to keep a session open for it"
    OTHER = "ZooKeeper refused it"

    @property
    def label(self) -> str:
        """The reason in text for people."""
        return _ERROR_LABELS[self]


_ERROR_LABELS = {
    ZnodeErrorReason.NO_NODE: "znode does not exist",
    ZnodeErrorReason.NO_AUTH: "permission denied by the ACL",
    ZnodeErrorReason.BAD_VERSION: "znode was modified by another client",
    ZnodeErrorReason.NODE_EXISTS: "znode already exists",
    ZnodeErrorReason.NOT_EMPTY: "znode has children",
    ZnodeErrorReason.EPHEMERAL_PARENT: "an ephemeral znode cannot have children",
    ZnodeErrorReason.INVALID_ACL: "invalid ACL",
    ZnodeErrorReason.QUOTA_EXCEEDED: "quota exceeded",
    ZnodeErrorReason.READ_ONLY: "the member is read-only (no quorum)",
    ZnodeErrorReason.BAD_ARGUMENTS: "invalid name or value",
    ZnodeErrorReason.UNIMPLEMENTED: "not supported by this ZooKeeper version",
    ZnodeErrorReason.CONNECTION_LIMIT: "session not opened because of the connection limit",
    ZnodeErrorReason.OTHER: "rejected by ZooKeeper",
}


class ZnodeError(BrowserError):
    """A server rejected a request for one znode. The session remains valid."""

    def __init__(self, path: str, code: ZnodeErrorReason, detail: str = "") -> None:
        message = f"{path}: {code.label}"
        if detail:
            message += f" ({detail})"
        super().__init__(message, not_found=code is ZnodeErrorReason.NO_NODE, denied=code is ZnodeErrorReason.NO_AUTH)
        self.path = path
        self.code = code


class ConnectionLostError(BrowserError):
    """There is no session, or no reply arrived. If `sent` is true, a change was sent and its outcome is unknown."""

    def __init__(self, reason: str, *, sent: bool = False) -> None:
        super().__init__(reason)
        self.sent = sent


@dataclass(frozen=True, slots=True)
class Login:
    scheme: str
    """The authentication scheme: digest or sasl."""
    user: str
    password: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """The paths of PEM files. Each may be empty."""

    ca: str = ""
    cert: str = ""
    key: str = ""
    """Empty if the key is in the certificate file."""
    password: str = field(default="", repr=False)
    """The password of the private key."""


class ClientCredentials(Struct, frozen=True):
    """The credentials and connection options of a ZooKeeper client."""

    login: Login | None = None
    tls: TlsFiles | None = None
    port: int | None = None
    """A port to use instead of the ensemble's client port, such as secureClientPort."""
    writable: bool = False
    """Whether to open a `WritableZnodeClient`. Other clients have no method that changes data."""


class ZnodeValue(NamedTuple):
    data: bytes | None
    """None means null data, which differs from empty data."""
    stat: Stat


class AclEntry(NamedTuple):
    """One ACL entry. `perms` holds the bits of org.apache.zookeeper.ZooDefs.Perms."""

    perms: int
    scheme: str
    id: str


class ZnodeAcl(NamedTuple):
    entries: tuple[AclEntry, ...]
    stat: Stat


class CreateMode(enum.IntEnum):
    """Flags of org.apache.zookeeper.CreateMode."""

    PERSISTENT = 0
    EPHEMERAL = 1
    SEQUENTIAL = 2
    EPHEMERAL_SEQUENTIAL = 3
    CONTAINER = 4
    TTL = 5
    TTL_SEQUENTIAL = 6

    @property
    def is_sequential(self) -> bool:
        return self in (CreateMode.SEQUENTIAL, CreateMode.EPHEMERAL_SEQUENTIAL, CreateMode.TTL_SEQUENTIAL)

    @property
    def is_ephemeral(self) -> bool:
        return self in (CreateMode.EPHEMERAL, CreateMode.EPHEMERAL_SEQUENTIAL)

    @property
    def has_ttl(self) -> bool:
        return self in (CreateMode.TTL, CreateMode.TTL_SEQUENTIAL)


class CreateOp(Struct, frozen=True):
    path: str
    data: bytes | None
    acl: tuple[AclEntry, ...]
    mode: CreateMode = CreateMode.PERSISTENT
    ttl: int = 0
    """The time to live in milliseconds."""


class SetDataOp(Struct, frozen=True):
    path: str
    data: bytes | None
    version: int


class DeleteOp(Struct, frozen=True):
    path: str
    version: int


class CheckOp(Struct, frozen=True):
    """A version check. The other operations of the transaction are applied only if the znode has this version."""

    path: str
    version: int


ZnodeOp = CreateOp | SetDataOp | DeleteOp | CheckOp


class OpResult(NamedTuple):
    """The result of one applied operation. For a sequential znode, `path` includes the assigned number."""

    path: str
    stat: Stat | None
    """The stat after the operation, or None for a delete or a check."""


class WatchEventType(enum.StrEnum):
    CREATED = "created"
    DELETED = "deleted"
    CHANGED = "changed"
    CHILDREN = "children"
    SESSION_LOST = "lost"
    """The session has ended, and no more events follow."""


WatchListener = Callable[[WatchEventType, str], None]
"""A callback that receives the event type and the path, on one of the session's threads."""


class ZnodeClient(Protocol):
    """A thread-safe, read-only session through one member. Paths are relative to the chroot, if there is one.

    Every call raises `ConnectionLostError` if no reply arrives. The client never reconnects after that, so the caller
    decides how to continue. Under a low connection limit the session may be replaced between two calls, unless it has a
    watch or an ephemeral znode.
    """

    @property
    def member_name(self) -> str:
        """The connected member, as a pod name or as host:port."""
        ...

    @property
    def ensemble_id(self) -> str:
        """A readable identifier of the ensemble, which is stable across sessions."""
        ...

    @property
    def chroot(self) -> str:
        """The server path that `/` stands for, or "" without a chroot."""
        ...

    @property
    def is_read_only(self) -> bool:
        """Whether the member has no quorum, so that its data may be stale and writes are impossible."""
        ...

    @property
    def is_alive(self) -> bool: ...

    def read(
        self, data_paths: Sequence[str], parent_paths: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[ZnodeValue | ZnodeError], list[list[str] | ZnodeError]]:
        """Return the data of `data_paths` and the child names of `parent_paths`, in one request if the server can.

        The server builds the whole reply in memory. Read several znodes only through `znodes.fetch`, which limits the
        size of the reply.
        """
        ...

    def get_stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        """Return the stats. Recent servers require the read permission for this."""
        ...

    def get_acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[ZnodeAcl | ZnodeError]:
        """Return the ACLs with the stats. This requires the read or the admin permission."""
        ...

    def sync(self) -> None:
        """Wait for the member to catch up with the leader, so that later reads are no older than this call."""
        ...

    def watch(self, path: str, listener: WatchListener) -> None:
        """Watch a znode and its descendants until the session ends (ZooKeeper 3.6 and later).

        Raises ZnodeError if the member's connection limit has no room for a session that stays open.
        """
        ...

    def who_am_i(self) -> list[tuple[str, str]]:
        """Return the schemes and ids with which this session is authenticated (ZooKeeper 3.7 and later)."""
        ...

    def get_acl_ids(self) -> list[tuple[str, str]]:
        """Return this session's schemes and ids in the form that ACL entries use. An unknown id is ""."""
        ...

    def get_client_addresses(self) -> Mapping[str, str]:
        """Return the client addresses by session id (0x…), from all members that reply to `cons`."""
        ...

    def close(self) -> None: ...


@runtime_checkable
class WritableZnodeClient(ZnodeClient, Protocol):
    """A session that can change data. Only `znodes.edit.writer` calls these methods."""

    def commit(self, ops: Sequence[ZnodeOp]) -> list[OpResult]:
        """Apply the operations atomically.

        Raises ZnodeError for the operation that was rejected, and `ConnectionLostError` with `sent` if the outcome is
        unknown.
        """
        ...

    def set_acl(self, path: str, acl: Sequence[AclEntry], version: int) -> Stat:
        """Replace the ACL if its version (`Stat.aversion`) is `version`. Raises the same errors as `commit`."""
        ...


class ZnodeConnector(Protocol):
    def open(self, ensemble: Ensemble, pods: Sequence[Pod], credentials: ClientCredentials = ...) -> ZnodeClient:
        """Open a session through the first serving pod, or else through a read-only one. This call blocks.

        Raises `ConnectionLostError` if there is neither.
        """
        ...

    def connect(self, address: str, credentials: ClientCredentials, member: str = "") -> ZnodeClient:
        """Open a session like `open`, but directly to `HOST:PORT,…/chroot` and without Kubernetes."""
        ...
