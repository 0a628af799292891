"""The outcomes of a request: success, rejection, or no response."""

from typing import Generic, TypeVar

from msgspec import Struct

T_co = TypeVar("T_co", covariant=True)
"""Declared, because pyright infers that a type parameter of a Struct is invariant."""


class Success(Struct, Generic[T_co], frozen=True):  # noqa: UP046
    """The request succeeded. `at` is the monotonic time just before it was sent."""

    value: T_co
    at: float
    warnings: tuple[str, ...] = ()


class StatusCause(Struct, frozen=True):
    """One entry of a Status's details.causes."""

    reason: str
    message: str
    field: str = ""


class Rejection(Struct, frozen=True):
    """The server replied with a failure Status, so the request changed nothing.

    There is one exception: an eviction that fails its UID precondition still consumes a disruption from the PDB (see
    docs/maintenance.md).
    """

    code: int
    reason: str
    message: str
    at: float
    causes: tuple[StatusCause, ...] = ()
    retry_after: float | None = None
    """The delay in seconds from the Retry-After header or from details.retryAfterSeconds."""
    warnings: tuple[str, ...] = ()

    def has_cause(self, reason: str) -> bool:
        return any(cause.reason == reason for cause in self.causes)

    @property
    def is_not_found(self) -> bool:
        return self.code == 404

    @property
    def is_forbidden(self) -> bool:
        return self.code == 403


class NoResponse(Struct, frozen=True):
    """No reply arrived. If `sent` is true, the request may have taken effect. Otherwise it was never sent."""

    error: str
    at: float
    sent: bool = True
    disconnected: bool = False
    """Whether the connection broke, so that a new connection may succeed."""
    pending: bool = False
    """Whether this was the first request, and its reply may still arrive."""


type Reply[T] = Success[T] | Rejection | NoResponse


def failure_reason(reply: Reply[object]) -> str:
    """Return why a request failed as a clause, or "" if it succeeded. A rejection yields the server's message."""
    match reply:
        case Rejection():
            return reply.message.rstrip(".")
        case NoResponse():
            return reply.error
        case _:
            return ""
