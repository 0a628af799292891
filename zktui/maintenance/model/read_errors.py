"""Failed reads. A failed read means unknown, never empty."""

from msgspec import Struct

from zktui.core.cache.view import ClusterView, SourceState
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.interfaces.deltas import SourceKind


class ReadFailure(Struct, frozen=True):
    resource: str
    """A description of the resource, such as `leases in default` or `nodes`."""
    reason: str
    """The server's message, which names any missing permission, or the reason why there was no response."""
    denied: bool = False
    """Whether a permission or the credentials are missing, so that retrying cannot help."""

    def __str__(self) -> str:
        return f"{self.resource}: {self.reason}"


def to_read_failure(reply: Reply[object], resource: str) -> ReadFailure | None:
    """Return the failure in a reply, or None if the reply is a success or a 404."""
    match reply:
        case Success() | Rejection(code=404):
            return None
        case Rejection(code=code, message=message):
            return ReadFailure(resource, message, denied=code in (401, 403))
        case _:
            return ReadFailure(resource, reply.error)


def find_list_failure(view: ClusterView, kind: SourceKind) -> ReadFailure | None:
    """Return a failure if the view has never listed this kind of object, else None."""
    freshness = view.sources.get(kind)
    if freshness is None or freshness.state is SourceState.STARTING:
        return ReadFailure(kind.value, "timed out")
    if freshness.last_seen_at == float("-inf"):
        return ReadFailure(kind.value, freshness.error or "no response", denied=freshness.state is SourceState.DENIED)
    return None
