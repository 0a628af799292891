"""The protocols through which the znode browser reads znodes."""

from collections.abc import Sequence
from typing import Protocol

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat, ZnodeChildren


class Znode(Struct, frozen=True):
    path: str
    data: bytes | None
    """None means null data, which differs from empty data. `zkCli.sh create /x` and Kafka's parent znodes have it."""
    stat: Stat
    acl: tuple[str, ...] = ()
    """The entries as `scheme:id:perms`. Empty if the ACL could not be read."""
    truncated: bool = False


class BrowserError(Exception):
    """A znode could not be read, or the session was lost. The message is one line for the user.

    `not_found` is true if the znode does not exist, and `denied` if its ACL forbids the request.
    """

    def __init__(self, reason: str, *, not_found: bool = False, denied: bool = False) -> None:
        super().__init__(reason)
        self.reason = reason
        self.not_found = not_found
        self.denied = denied


class BrowserSession(Protocol):
    """A read-only session for the znode browser, through any serving member. Its methods raise `BrowserError`."""

    async def get_children(self, path: str) -> ZnodeChildren: ...
    async def stat(self, path: str) -> Znode:
        """Return the stat and the ACL, with empty data."""
        ...

    async def get(self, path: str, limit: int = 1_048_576) -> Znode: ...
    async def close(self) -> None: ...

    @property
    def member_name(self) -> str:
        """The pod name of the connected member, or "" while disconnected."""
        ...


class BrowserConnector(Protocol):
    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> BrowserSession:
        """Return a session that connects on first use, and tries the pods in the given order."""
        ...
