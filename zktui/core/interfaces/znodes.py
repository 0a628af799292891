"""Znodes in bulk: what tools read, compare and change. All of it blocks, and is for worker threads."""

from __future__ import annotations

import enum
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, runtime_checkable

from msgspec import Struct

from zktui.core.interfaces.znode_browser import TreeError
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat

PASSWORD = "ZKTUI_PASSWORD"  # noqa: S105 - the name of a variable
ANY = -1
"""A version that fits always. Nothing that replaces or deletes what exists is sent with it."""


class Why(enum.StrEnum):
    """Why a server refused a request. The value is what people read."""

    GONE = "it does not exist"
    DENIED = "not permitted by its ACL"
    CHANGED = "it was changed in the meantime"
    EXISTS = "it exists already"
    CHILDREN = "it has children"
    EPHEMERAL = "an ephemeral znode can't have children"
    ACL = "ZooKeeper does not take this ACL"
    QUOTA = "it would exceed a quota"
    READ_ONLY = "this member has no quorum: it answers reads alone"
    ARGUMENTS = "ZooKeeper does not take this name or value"
    UNKNOWN = "ZooKeeper does not know this request"
    LIMIT = "zktui refuses to keep a session open for it"
    OTHER = "ZooKeeper refused it"


class ZnodeError(TreeError):
    """A server refused something about one znode. The session stands."""

    def __init__(self, path: str, why: Why, more: str = "") -> None:
        message = f"{path}: {why.value}{f' ({more})' if more else ''}"
        super().__init__(message, gone=why is Why.GONE, denied=why is Why.DENIED)
        self.path = path
        self.why = why


class LinkLost(TreeError):
    """There is no session, or it gave no answer. `sent`: a change had left, and nobody knows what became of it."""

    def __init__(self, reason: str, *, sent: bool = False) -> None:
        super().__init__(reason)
        self.sent = sent


@dataclass(frozen=True, slots=True)
class Login:
    scheme: str
    """digest or sasl."""
    user: str
    password: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class Tls:
    """Names of PEM files; each may be empty."""

    ca: str = ""
    cert: str = ""
    key: str = ""
    """Empty: it is in the certificate's file."""
    password: str = field(default="", repr=False)
    """The key's."""


class Access(Struct, frozen=True):
    """How a client makes itself known."""

    login: Login | None = None
    tls: Tls | None = None
    port: int | None = None
    """Another one than the ensemble's own, such as secureClientPort."""
    writable: bool = False
    """Ask for a `WritableLink`. Any other link has no method that changes data."""


class Value(NamedTuple):
    data: bytes | None
    """None is null: other than empty."""
    stat: Stat


class Acl(NamedTuple):
    """One entry. `perms` has the bits of org.apache.zookeeper.ZooDefs.Perms."""

    perms: int
    scheme: str
    id: str


class Acls(NamedTuple):
    entries: tuple[Acl, ...]
    stat: Stat


class Mode(enum.IntEnum):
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
        return self in (Mode.SEQUENTIAL, Mode.EPHEMERAL_SEQUENTIAL, Mode.TTL_SEQUENTIAL)

    @property
    def is_ephemeral(self) -> bool:
        return self in (Mode.EPHEMERAL, Mode.EPHEMERAL_SEQUENTIAL)

    @property
    def has_ttl(self) -> bool:
        return self in (Mode.TTL, Mode.TTL_SEQUENTIAL)


class Create(Struct, frozen=True):
    path: str
    data: bytes | None
    acl: tuple[Acl, ...]
    mode: Mode = Mode.PERSISTENT
    ttl: int = 0
    """Milliseconds."""


class Write(Struct, frozen=True):
    path: str
    data: bytes | None
    version: int


class Delete(Struct, frozen=True):
    path: str
    version: int


class Check(Struct, frozen=True):
    """Changes nothing: those beside it are made only if the znode has this version."""

    path: str
    version: int


Change = Create | Write | Delete | Check


class Done(NamedTuple):
    """One change that was made. `path` is the name that a sequential znode was given."""

    path: str
    stat: Stat | None
    """As the change left it; None for what was deleted or only checked."""


class Happening(enum.StrEnum):
    CREATED = "created"
    DELETED = "deleted"
    CHANGED = "changed"
    CHILDREN = "children"
    LOST = "lost"
    """The session is over: nothing more will be told."""


Listener = Callable[[Happening, str], None]
"""Called in a thread of the session's, with what happened and to which path."""


class Link(Protocol):
    """One read-only session, through one member. Thread-safe. Paths are below the chroot, if there is one.

    Every call raises LinkLost when there is no answer. It never reconnects after that: who holds it decides what is
    next. Under a low connection limit the session may be replaced between two calls, unless it has a watch or an
    ephemeral znode.
    """

    @property
    def through(self) -> str:
        """The member that it talks to: a pod's name, or host:port."""
        ...

    @property
    def place(self) -> str:
        """Which ensemble this is, in words that stay the same from one session to the next."""
        ...

    @property
    def chroot(self) -> str:
        """The server path that `/` stands for, or "" without a chroot."""
        ...

    @property
    def read_only(self) -> bool:
        """The member has no quorum: what it shows may be old, and nothing can be changed."""
        ...

    @property
    def session(self) -> int:
        """The session's id: the ephemeralOwner of what is created through it."""
        ...

    @property
    def alive(self) -> bool: ...

    def read(
        self, values: Sequence[str], lists: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[Value | ZnodeError], list[list[str] | ZnodeError]]:
        """Return the data of `values` and the child names of `lists`, in one request where the server supports it.

        The server builds the whole reply in memory. Read several znodes only through `znodes.fetch`, which limits the
        size of the reply.
        """
        ...

    def stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        """Return the stats. Recent servers require the read permission for this."""
        ...

    def acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Acls | ZnodeError]:
        """Return the ACLs with the stats. This requires the read or the admin permission."""
        ...

    def sync(self, path: str = "/") -> None:
        """What is read from now on is no older than this call."""
        ...

    def watch(self, path: str, listener: Listener) -> None:
        """Everything that happens to it and below it, until the session ends (ZooKeeper 3.6 and later).

        Raises ZnodeError if the member's connection limit has no room for a session that stays open.
        """
        ...

    def who(self) -> list[tuple[str, str]]:
        """Schemes and ids by which ACLs judge this session (ZooKeeper 3.7 and later)."""
        ...

    def acl_ids(self) -> list[tuple[str, str]]:
        """Return this session's schemes and ids in the form that ACL entries use. An unknown id is ""."""
        ...

    def clients(self) -> Mapping[str, str]:
        """Addresses of all members' clients by their session (0x…), as far as the members tell (`cons`)."""
        ...

    def close(self) -> None: ...


@runtime_checkable
class WritableLink(Link, Protocol):
    """A session that can change data. Only `znodes.edit.writer` calls these methods."""

    def commit(self, changes: Sequence[Change]) -> list[Done]:
        """Apply all of the changes or none.

        Raises ZnodeError for the change that was refused, and LinkLost with `sent` if the outcome is unknown.
        """
        ...

    def set_acl(self, path: str, acl: Sequence[Acl], version: int) -> Stat:
        """Replace the ACL if its version (`Stat.aversion`) is `version`. Raises the same errors as `commit`."""
        ...


class Links(Protocol):
    def open(self, ensemble: Ensemble, pods: Sequence[Pod], access: Access = ...) -> Link:
        """A session through the first of the pods that serves, or else one that answers reads alone. It blocks.

        Raises LinkLost when there is none.
        """
        ...

    def connect(self, address: str, access: Access, member: str = "") -> Link:
        """As `open`, to `HOST:PORT,…/chroot` and without the cluster."""
        ...
