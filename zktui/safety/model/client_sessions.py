"""What a run or a rollout found out about the sessions of an ensemble's clients. zktui's own are left out."""

import enum
from collections.abc import Iterable
from typing import Any

from msgspec import Struct

from zktui.core.kube.unstructured import (
    Unstructured,
    get_bool,
    get_epoch_seconds,
    get_int,
    get_objects,
    get_string,
)
from zktui.util.text import format_count

JSON_KEY = "clientSessions"
MAX_NAMED_STEPS = 3
NO_SOURCE_REASON = "no count from mntr, the AdminServer or a log at INFO"


class ExpiryStep(enum.StrEnum):
    """The step of a run or a rollout in which sessions expired. The values appear in JSON."""

    WAIT = "wait"
    DRAIN = "drain"
    REJOIN = "rejoin"
    HOLD = "hold"
    UNCORDON = "uncordon"
    END = "end"
    START = "start"
    RESTART = "restart"


_STEP_PHRASES: dict[str, str] = {
    ExpiryStep.WAIT: "before the drain of {}",
    ExpiryStep.DRAIN: "during the drain of {}",
    ExpiryStep.REJOIN: "during the rejoin after {}",
    ExpiryStep.HOLD: "during the hold of {}",
    ExpiryStep.UNCORDON: "during the uncordon of {}",
    ExpiryStep.END: "after the last node",
    ExpiryStep.START: "before the first restart",
    ExpiryStep.RESTART: "during the restart of {}",
}


class StepExpiries(Struct, frozen=True):
    """The sessions that expired during one step."""

    step: str
    subject: str
    """The node of a run, or the member of a rollout."""
    count: int
    timestamp: float
    """When zktui counted the first of them."""

    def describe_step(self) -> str:
        return _STEP_PHRASES.get(self.step, "at {}").format(self.subject)

    def describe(self) -> str:
        return f"{format_count(self.count, 'session')} expired {self.describe_step()}"


class SessionCount(Struct, frozen=True):
    """The sessions that one ensemble expired, for whatever reason, and its ephemeral znodes."""

    ensemble: str
    """The ensemble's `namespace/name`."""
    steps: tuple[StepExpiries, ...] = ()
    has_source: bool = False
    is_partial: bool = False
    """Whether the expiries of some period could not be read."""
    is_pending: bool = False
    """Whether sessions that the last election or eviction cut off can still expire."""
    ephemerals_before: int | None = None
    ephemerals_after: int | None = None
    has_local_sessions: bool = False
    """Whether a server has sessions that end with it. No server counts those."""
    maybe_own: int = 0
    """How many of the expired sessions may be zktui's own, because it had asked for one and got no reply in time."""

    @property
    def expired(self) -> int | None:
        return sum(step.count for step in self.steps) if self.has_source else None

    @property
    def is_lower_bound(self) -> bool:
        return self.has_source and (self.is_partial or self.is_pending or self.has_local_sessions)

    def describe_expired(self, *, with_steps: bool = True) -> str:
        """Return the number, the steps with the most expiries, and why the number is a lower bound or unknown."""
        if not self.has_source:
            return f"unknown ({NO_SOURCE_REASON})"

        details: list[str] = []
        if self.steps and with_steps:
            details.append(self._describe_steps())
        if self.maybe_own:
            subject = "it" if self.expired == 1 else self.maybe_own
            details.append(f"{subject} may be zktui's own")
        if self.has_local_sessions:
            details.append("local sessions are not counted")
        if self.is_partial:
            details.append("not counted all the time")
        if self.is_pending and self.expired:
            details.append("more can still expire")

        total = format_expired((self,))
        return f"{total} ({'; '.join(details)})" if details else total

    def _describe_steps(self) -> str:
        if len(self.steps) == 1:
            return self.steps[0].describe_step()
        worst_first = sorted(self.steps, key=lambda step: -step.count)
        phrases = [f"{step.count} {step.describe_step()}" for step in worst_first[:MAX_NAMED_STEPS]]
        if len(self.steps) > MAX_NAMED_STEPS:
            phrases.append("the rest in other steps")
        return ", ".join(phrases)

    def describe_ephemerals(self) -> str:
        if self.ephemerals_before is None and self.ephemerals_after is None:
            return "unknown"
        before = "unknown" if self.ephemerals_before is None else self.ephemerals_before
        after = "unknown" if self.ephemerals_after is None else self.ephemerals_after
        return f"{before} before, {after} after"

    def describe(self, *, with_name: bool = False) -> str:
        """Describe the expired sessions and the ephemeral znodes in whole sentences."""
        name = f" in {self.ensemble}" if with_name else ""
        return f"Sessions expired{name}: {self.describe_expired()}. Ephemeral znodes: {self.describe_ephemerals()}."

    def to_json(self) -> dict[str, Any]:
        return {
            "ensemble": self.ensemble,
            "expired": self.expired,
            "atLeast": self.is_lower_bound,
            "partial": self.is_partial,
            "pending": self.is_pending,
            "localSessions": self.has_local_sessions,
            "maybeOwn": self.maybe_own,
            "ephemeralsBefore": self.ephemerals_before,
            "ephemeralsAfter": self.ephemerals_after,
            "steps": [
                {"time": step.timestamp, "step": step.step, "subject": step.subject or None, "expired": step.count}
                for step in self.steps
            ],
        }

    @classmethod
    def from_json(cls, document: Unstructured) -> SessionCount:
        """Read what `to_json` wrote. A missing or damaged value becomes unknown."""
        steps: list[StepExpiries] = []
        for step in get_objects(document, "steps"):
            count = get_int(step, "expired")
            if count is None:
                continue
            expiries = StepExpiries(
                step=get_string(step, "step"),
                subject=get_string(step, "subject"),
                count=count,
                timestamp=get_epoch_seconds(step, "time"),
            )
            steps.append(expiries)

        return cls(
            ensemble=get_string(document, "ensemble"),
            steps=tuple(steps),
            has_source=get_int(document, "expired") is not None,
            is_partial=get_bool(document, "partial"),
            is_pending=get_bool(document, "pending"),
            ephemerals_before=get_int(document, "ephemeralsBefore"),
            ephemerals_after=get_int(document, "ephemeralsAfter"),
            has_local_sessions=get_bool(document, "localSessions"),
            maybe_own=get_int(document, "maybeOwn") or 0,
        )


def format_expired(counts: Iterable[SessionCount]) -> str:
    """Return the total of these ensembles: "3", "at least 3", "none so far" or "unknown"."""
    counts = tuple(counts)
    known = [count.expired for count in counts if count.expired is not None]
    if not known:
        return "unknown"
    if all(count.has_source and not count.is_lower_bound for count in counts):
        return str(sum(known))
    return f"at least {sum(known)}" if any(known) else "none so far"
