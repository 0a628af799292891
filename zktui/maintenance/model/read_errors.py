"""What could not be read. Of that nothing is known: neither that something is there, nor that nothing is."""

from __future__ import annotations

from msgspec import Struct

from zktui.core.cache.view import ClusterView, SourceState
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import Rejection, Reply, Success


class Unread(Struct, frozen=True):
    what: str
    """In words: `leases in default`, `nodes`."""
    why: str
    """The server's own words, which name the right that is missing; or why there is no answer."""
    denied: bool = False
    """A right is missing, or the credentials are: waiting can't help."""

    def __str__(self) -> str:
        return f"{self.what}: {self.why}"


def unread(reply: Reply[object], what: str) -> Unread | None:
    """None for an answer, and for a server that says that there is none."""
    match reply:
        case Success() | Rejection(code=404):
            return None
        case Rejection(code=code, message=message):
            return Unread(what, message, denied=code in (401, 403))
        case _:
            return Unread(what, reply.error)


def never_listed(view: ClusterView, kind: SourceKind) -> Unread | None:
    """What a view can't tell of, since it has not been listed once; None when it has been."""
    fresh = view.sources.get(kind)
    if fresh is None or fresh.state is SourceState.STARTING:
        return Unread(kind.value, "no answer in time")
    if fresh.last_seen_at == float("-inf"):
        return Unread(kind.value, fresh.error or "no answer", denied=fresh.state is SourceState.DENIED)
    return None
