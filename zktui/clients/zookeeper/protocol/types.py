"""The errors of a ZooKeeper session, and types for the parts of kazoo that zktui calls."""

import threading
from collections.abc import Callable
from typing import Any, Protocol

lazy from zktui.core.interfaces.znodes import WatchListener

MAX_DIAL_SECONDS = 10.0
"""The upper bound on the time that any `Dialer` takes."""


class SessionLostError(Exception):
    """The session could not be opened, was lost, or timed out. The message is one line for the user."""


class SessionDeniedError(SessionLostError):
    """The server does not grant sessions to this kind of client, so a retry is pointless."""


class NoTunnelError(SessionLostError):
    """No tunnel to the member could be opened, so nothing is known about its server."""


class SessionExpiredError(SessionLostError):
    """The session to resume has expired."""


class RequestRejectedError(Exception):
    """The server replied with an error, and the session is still open.

    `no_node` means that the znode does not exist, and `no_auth` that its ACL denies the request.
    """

    def __init__(self, reason: str, *, no_node: bool = False, no_auth: bool = False, code: int = 0) -> None:
        super().__init__(reason)
        self.no_node = no_node
        self.no_auth = no_auth
        self.code = code
        """The error's org.apache.zookeeper.KeeperException.Code."""


SessionId = tuple[int, bytes]
"""A session's id and password, with which it can be resumed through another member before it expires."""


class PendingResult[T](Protocol):
    """The part of kazoo's IAsyncResult that zktui uses."""

    def get(self, block: bool = True, timeout: float | None = None) -> T: ...


class RawStat(Protocol):
    """The fields of kazoo's ZnodeStat that zktui reads."""

    czxid: int
    mtime: int


class KazooClientProtocol(Protocol):
    """The methods of KazooClient that zktui uses, because kazoo has no type hints.

    `create_async`, `set_async` and `delete_async` write. Only the client probe and the write check call them, on their
    own znodes.
    """

    @property
    def connected(self) -> bool: ...
    @property
    def client_id(self) -> SessionId | None: ...
    @property
    def client_state(self) -> str: ...
    @property
    def is_read_only(self) -> bool:
        """Whether the member has no quorum and serves only reads."""
        ...

    def get_async(self, path: str) -> PendingResult[tuple[bytes, RawStat]]: ...
    def exists_async(self, path: str) -> PendingResult[RawStat | None]: ...
    def sync_async(self, path: str) -> PendingResult[str]: ...
    def create_async(self, path: str, value: bytes, *, ephemeral: bool) -> PendingResult[str]: ...
    def set_async(self, path: str, value: bytes) -> PendingResult[RawStat]: ...
    def delete_async(self, path: str) -> PendingResult[bool]: ...
    def add_auth_async(self, scheme: str, credential: str) -> PendingResult[bool]: ...
    def request(self, record: Any) -> PendingResult[Any]:
        """Send a record from `clients.zookeeper.protocol.requests`. Its `deserialize` builds the result."""
        ...

    def listen(self, listener: WatchListener) -> None:
        """Register a listener for the events of all watches of this session, and for the session's end."""
        ...

    def track_connection(self, listener: Callable[[int, bool], None]) -> None:
        """Pass the session's id with True when it connects, and with False when it disconnects without a close."""
        ...

    def track_replies(self, get_time: Callable[[], float], listener: Callable[[float], None]) -> None:
        """When a request or a ping is answered, pass the time at which it was sent. A reply can be read much later."""
        ...

    def start_async(self) -> threading.Event: ...
    def stop(self) -> None: ...
    def close(self) -> None: ...
