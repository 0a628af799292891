"""Znodes as a browser reads them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Children, Ensemble, Stat


class Znode(Struct, frozen=True):
    path: str
    data: bytes | None
    """None is null, as `zkCli.sh create /x` leaves it, and Kafka the parents of its own: other than empty."""
    stat: Stat
    acl: tuple[str, ...] = ()
    """Each entry as `scheme:id:perms`; empty when it could not be read."""
    truncated: bool = False


class TreeError(Exception):
    """A znode could not be read or the session is gone; the message is one line for people.

    `gone` is true if the znode does not exist, and `denied` if its ACL forbids the request.
    """

    def __init__(self, reason: str, *, gone: bool = False, denied: bool = False) -> None:
        super().__init__(reason)
        self.reason = reason
        self.gone = gone
        self.denied = denied


class Tree(Protocol):
    """A read session for the znode browser, through any serving member. Raises TreeError."""

    async def children(self, path: str) -> Children: ...
    async def stat(self, path: str) -> Znode:
        """Return the stat and the ACL, with empty data."""
        ...

    async def get(self, path: str, limit: int = 1_048_576) -> Znode: ...
    async def close(self) -> None: ...

    @property
    def through(self) -> str:
        """Pod name of the member the session talks to; empty while there is none."""
        ...


class Trees(Protocol):
    def open(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Tree:
        """A lazily connected tree over the given pods, in the order of preference."""
        ...
