"""What became of a request: it was answered, the server said no, or nobody knows."""

from __future__ import annotations

from typing import Generic, TypeVar

from msgspec import Struct

T_co = TypeVar("T_co", covariant=True)


class Answer(Struct, Generic[T_co], frozen=True):
    """The server did it or told it. `at` is monotonic, taken before the request was sent."""

    value: T_co
    at: float
    code: int = 200
    warnings: tuple[str, ...] = ()


class Cause(Struct, frozen=True):
    """One entry of a Status's details.causes."""

    reason: str
    message: str
    field: str = ""


class Refused(Struct, frozen=True):
    """The server answered with a Status that is not success; nothing was changed by this request.

    (One exception: an eviction refused by its UID precondition has still spent the budget, see docs/maintenance.md.)
    """

    code: int
    reason: str
    message: str
    at: float
    causes: tuple[Cause, ...] = ()
    retry_after: float | None = None
    """Seconds, from the Retry-After header or details.retryAfterSeconds."""

    def caused_by(self, reason: str) -> bool:
        return any(cause.reason == reason for cause in self.causes)

    @property
    def not_found(self) -> bool:
        return self.code == 404

    @property
    def forbidden(self) -> bool:
        return self.code == 403


class Unanswered(Struct, frozen=True):
    """No answer: the request may or may not have been carried out (`sent`), or never left (`sent` False)."""

    why: str
    at: float
    sent: bool = True
    cut: bool = False
    """The connection broke, and the next one may hold."""
    pending: bool = False
    """It was asked for the first time, and may still be answered."""


Reply = Answer[T_co] | Refused | Unanswered


def why_not(reply: Reply[object]) -> str:
    """Why there is no answer, as a clause: in the server's words where it refused."""
    match reply:
        case Refused():
            return reply.message.rstrip(".")
        case Unanswered():
            return reply.why
        case _:
            return ""
