"""The errors of a ZooKeeper session, and types for the parts of kazoo that zktui calls."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

if TYPE_CHECKING:
    from zktui.core.interfaces.znodes import WatchListener


LONGEST_DIAL = 10.0
"""Seconds: no Dialer takes longer."""


T_co = TypeVar("T_co", covariant=True)


class SessionLost(Exception):
    """There is no session (any more), or it gave no answer in time. The message is one line for people."""


class NotForUs(SessionLost):
    """The server gives clients like us no sessions: there is no use in trying again."""


class SessionExpired(SessionLost):
    """The session that was to be taken up again is no more."""


class Refusal(Exception):
    """The server answered with an error, and the session stands. `gone`: no such znode; `closed`: not permitted."""

    def __init__(self, reason: str, *, gone: bool = False, closed: bool = False, code: int = 0) -> None:
        super().__init__(reason)
        self.gone = gone
        self.closed = closed
        self.code = code
        """As org.apache.zookeeper.KeeperException.Code has it."""


SessionId = tuple[int, bytes]
"""A session's id and password: by these it can be taken up again through another member before it expires."""


class Pending(Protocol[T_co]):
    """kazoo's IAsyncResult, as far as it is used here."""

    def get(self, block: bool = True, timeout: float | None = None) -> T_co: ...


class RawStat(Protocol):
    """The fields of kazoo's ZnodeStat that zktui reads."""

    czxid: int
    mtime: int


class Client(Protocol):
    """The calls of KazooClient that are used; kazoo has no types of its own.

    `create_async`, `set_async` and `delete_async` write: only the probe and rounds send them, to znodes of their own.
    """

    @property
    def connected(self) -> bool: ...
    @property
    def client_id(self) -> SessionId | None: ...
    @property
    def client_state(self) -> str: ...
    @property
    def past(self) -> bool:
        """The member has no quorum: it answers reads alone."""
        ...

    def get_async(self, path: str) -> Pending[tuple[bytes, RawStat]]: ...
    def exists_async(self, path: str) -> Pending[RawStat | None]: ...
    def sync_async(self, path: str) -> Pending[str]: ...
    def create_async(self, path: str, value: bytes, *, ephemeral: bool) -> Pending[str]: ...
    def set_async(self, path: str, value: bytes) -> Pending[RawStat]: ...
    def delete_async(self, path: str) -> Pending[bool]: ...
    def add_auth_async(self, scheme: str, credential: str) -> Pending[bool]: ...
    def request(self, record: Any) -> Pending[Any]:
        """Send a record of `clients.zookeeper.protocol.requests`; its `deserialize` makes the answer."""
        ...

    def listen(self, listener: WatchListener) -> None:
        """Of every event that any watch of this session brings, and of the session's end."""
        ...

    def start_async(self) -> threading.Event: ...
    def stop(self) -> None: ...
    def close(self) -> None: ...
