"""Tests of how each reply to an eviction is classified, and of the retry delays."""

import pytest

from zktui.core.interfaces import EvictionReceipt, NoResponse, Rejection, Reply, StatusCause, Success
from zktui.safety.model.eviction_result import EvictionOutcome, classify_reply

PDB_CAUSE = StatusCause("DisruptionBudget", "The disruption budget zk-pdb needs 2 healthy pods and has 2 currently")
WEBHOOK_MESSAGE = 'admission webhook "drain.example.com" denied the request: my operator does it'
POLICY_MESSAGE = (
    "pods \"zk-0\" is forbidden: ValidatingAdmissionPolicy 'keep' with binding 'all' denied request: not today"
)


@pytest.mark.parametrize(
    ("reply", "outcome", "expected_text"),
    [
        (Success(EvictionReceipt(), 0), EvictionOutcome.GRANTED, "accepted"),
        (Rejection(404, "NotFound", 'pods "zk-0" not found', 0), EvictionOutcome.GONE, "404"),
        (Rejection(409, "Conflict", "the UID does not match", 0), EvictionOutcome.REPLAN, "409"),
        (
            Rejection(429, "TooManyRequests", "Cannot evict pod", 0, (PDB_CAUSE,)),
            EvictionOutcome.BLOCKED_BY_PDB,
            "needs 2 healthy",
        ),
        (Rejection(429, "TooManyRequests", "slow down", 0, retry_after=7), EvictionOutcome.THROTTLED, "slow down"),
        (Rejection(403, "Forbidden", "no", 0, (PDB_CAUSE,)), EvictionOutcome.REJECTED, "needs 2 healthy"),
        (
            Rejection(403, "Forbidden", "no", 0, (StatusCause("NamespaceTerminating", "goes"),)),
            EvictionOutcome.REJECTED,
            "goes",
        ),
        (Rejection(403, "Forbidden", WEBHOOK_MESSAGE, 0), EvictionOutcome.REJECTED, "denied by drain.example.com"),
        (Rejection(400, "BadRequest", WEBHOOK_MESSAGE, 0), EvictionOutcome.REJECTED, "denied by drain.example.com"),
        (
            Rejection(429, "TooManyRequests", WEBHOOK_MESSAGE, 0),
            EvictionOutcome.REJECTED,
            "denied by drain.example.com",
        ),
        (Rejection(500, "InternalError", WEBHOOK_MESSAGE, 0), EvictionOutcome.REJECTED, "denied by drain.example.com"),
        (Rejection(403, "Forbidden", POLICY_MESSAGE, 0), EvictionOutcome.REJECTED, "denied by keep"),
        (Rejection(422, "Invalid", POLICY_MESSAGE, 0), EvictionOutcome.REJECTED, "denied by keep"),
        (Rejection(403, "Forbidden", "cannot create", 0), EvictionOutcome.FORBIDDEN, "create pods/eviction"),
        (
            Rejection(500, "InternalError", "This pod has more than one PodDisruptionBudget", 0),
            EvictionOutcome.MULTIPLE_PDBS,
            "more than one",
        ),
        (Rejection(503, "ServiceUnavailable", "down", 0), EvictionOutcome.UNKNOWN, "down"),
        (NoResponse("connection reset", 0), EvictionOutcome.UNKNOWN, "connection reset"),
        (NoResponse("refused", 0, sent=False), EvictionOutcome.NOT_SENT, "refused"),
    ],
)
def test_classify_reply_maps_each_reply_to_outcome(
    reply: Reply[EvictionReceipt], outcome: EvictionOutcome, expected_text: str
) -> None:
    result = classify_reply(reply, 1)
    assert result.outcome is outcome
    assert expected_text in result.message


def test_retry_after_is_honored_when_throttled() -> None:
    assert classify_reply(Rejection(429, "TooManyRequests", "slow down", 0, retry_after=7), 1).retry_delay == 7


def test_pdb_rejection_backs_off_within_bounds() -> None:
    delays = [
        classify_reply(Rejection(429, "TooManyRequests", "no", 0, (PDB_CAUSE,)), n).retry_delay for n in range(1, 9)
    ]
    assert delays == sorted(delays) and delays[0] == 1 and delays[-1] == 10
