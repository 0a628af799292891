"""Classification of eviction replies. It follows the table in docs/maintenance.md, observed on Kubernetes 1.37."""

import enum
import re
from typing import Any, NamedTuple

from msgspec import Struct

from zktui.core.interfaces import EvictionReceipt, Rejection, Reply, Success
from zktui.util.structs import replace

_ADMISSION_DENIAL_PATTERN = re.compile(
    r"""admission webhook "([^"]+)" denied|ValidatingAdmissionPolicy '([^']+)' .*denied request"""
)
"""Applies to any status code: a webhook chooses its own (400 to 599), and a policy uses 422, 403, 413 or 401."""
SERVER_RETRY_DELAY = 10.0
"""The server's Retry-After in seconds when a PDB rejects an eviction. It sends 0 if the PDB's status is stale."""
KUBECTL_RETRY_DELAY = 5.0
"""The seconds after which `kubectl drain` repeats an eviction that got a 429."""


def is_outcome_unknown(reply: Reply[Any]) -> bool:
    """Return whether the request may have taken effect: it was sent and got no response, or got a 5xx.

    A gateway that replies with a 5xx may already have forwarded the request.
    """
    match reply:
        case Success():
            return False
        case Rejection(code=code):
            return code >= 500
        case _:
            return reply.sent


class EvictionOutcome(enum.StrEnum):
    GRANTED = "granted"
    """201. Wait until the pod is absent or has another UID."""
    GONE = "gone"
    """404. Read the pod to confirm."""
    REPLAN = "replan"
    """409. The pod has another UID, but the PDB's allowance was spent anyway."""
    BLOCKED_BY_PDB = "closed"
    """429 from the PDB. Wait for the PDB to change."""
    THROTTLED = "throttled"
    """429 from anything else. Wait for the Retry-After period."""
    REJECTED = "held"
    """Rejected with a cause, by an admission webhook or policy, or with a 401. Report the reply and retry later."""
    FORBIDDEN = "forbidden"
    """A permission is missing."""
    MULTIPLE_PDBS = "broken"
    """500. More than one PDB covers the pod."""
    UNKNOWN = "unknown"
    """The eviction may have happened. Read the cluster before anything else."""
    NOT_SENT = "not-sent"


class EvictionResult(Struct, frozen=True):
    outcome: EvictionOutcome
    message: str
    retry_delay: float = 0.0
    """Seconds before the next attempt, unless the PDB changes first."""

    def describe(self, pod: str) -> str:
        """Describe the result of evicting this pod in one line."""
        match self.outcome:
            case EvictionOutcome.GRANTED:
                return f"Eviction of {pod} accepted"
            case EvictionOutcome.UNKNOWN:
                return f"Eviction of {pod} has an unknown outcome: {self.message}"
            case EvictionOutcome.NOT_SENT:
                return f"Eviction of {pod} not sent: {self.message}"
            case _:
                return f"Eviction of {pod} rejected: {self.message}"


def classify_reply(reply: Reply[EvictionReceipt], attempts: int) -> EvictionResult:
    """Classify the reply to an eviction.

    `attempts` includes this attempt. The delay after a rejection doubles with each one, from 1 s up to
    `SERVER_RETRY_DELAY`.
    """
    backoff = min(SERVER_RETRY_DELAY, 2.0 ** min(attempts - 1, 5))
    match reply:
        case Success(value=value):
            return EvictionResult(EvictionOutcome.GRANTED, value.message or "accepted")
        case Rejection():
            return _classify_rejection(reply, backoff)
        case _:
            message = f"no response ({reply.error})"
            if reply.sent:
                return EvictionResult(EvictionOutcome.UNKNOWN, message, retry_delay=2.0)
            return EvictionResult(EvictionOutcome.NOT_SENT, message, backoff)


def classify_ordinary_reply(reply: Reply[EvictionReceipt], attempts: int) -> EvictionResult:
    """Classify the reply for a pod that does not run ZooKeeper. Any 429 is retried as `kubectl drain` does it."""
    result = classify_reply(reply, attempts)
    if isinstance(reply, Rejection) and reply.code == 429:
        return replace(result, retry_delay=reply.retry_after or KUBECTL_RETRY_DELAY)
    return result


def _classify_rejection(reply: Rejection, backoff: float) -> EvictionResult:
    causes = "; ".join(cause.message or cause.reason for cause in reply.causes)
    details = f" {causes}" if causes and causes not in reply.message else ""
    message = f"{reply.message}{details} (HTTP {reply.code})"

    denial = _ADMISSION_DENIAL_PATTERN.search(reply.message)
    if denial is not None:
        webhook_or_policy = denial[1] or denial[2]
        retry_after = reply.retry_after if reply.code == 429 else None
        delay = retry_after or 3 * SERVER_RETRY_DELAY
        return EvictionResult(EvictionOutcome.REJECTED, f"denied by {webhook_or_policy}: {message}", delay)

    match reply.code:
        case 401:
            # The transport has tried to renew the credentials, so the next attempt may succeed.
            cause = "" if reply.message in ("", "Unauthorized", "HTTP 401") else f": {reply.message.rstrip('.')}"
            action = "The pod was not evicted. Retrying. If this repeats, log in again"
            return EvictionResult(
                EvictionOutcome.REJECTED,
                f"the API server rejected the credentials (HTTP 401){cause}. {action}",
                backoff,
            )
        case 404:
            return EvictionResult(EvictionOutcome.GONE, message, retry_delay=2.0)
        case 409:
            return EvictionResult(EvictionOutcome.REPLAN, message, backoff)
        case 429 if reply.has_cause("DisruptionBudget"):
            return EvictionResult(EvictionOutcome.BLOCKED_BY_PDB, message, max(backoff, reply.retry_after or 0.0))
        case 429:
            return EvictionResult(
                EvictionOutcome.THROTTLED, message, reply.retry_after if reply.retry_after is not None else backoff
            )
        case 403 if reply.causes:
            return EvictionResult(EvictionOutcome.REJECTED, message, SERVER_RETRY_DELAY)
        case 403:
            return EvictionResult(EvictionOutcome.FORBIDDEN, f"no permission to create pods/eviction: {message}")
        case 500 if "more than one PodDisruptionBudget" in reply.message or "more than one" in causes:
            return EvictionResult(EvictionOutcome.MULTIPLE_PDBS, message, 3 * SERVER_RETRY_DELAY)
        case code if code >= 500:
            # A gateway or an overloaded server may have forwarded the request, so read first.
            return EvictionResult(EvictionOutcome.UNKNOWN, message, backoff)
        case _:
            return EvictionResult(EvictionOutcome.REJECTED, message, 3 * SERVER_RETRY_DELAY)


class EvictionRejection(NamedTuple):
    """The API server's last refusal of a pod's eviction."""

    message: str
    budget_version: str
    """The resourceVersion of the pod's PDB at that time."""


NO_REJECTION = EvictionRejection(message="", budget_version="")
