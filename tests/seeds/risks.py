"""Tells whether a run stopped for the very risk that a code acknowledges. Does no I/O."""

from tests.seeds.attempt import Attempt
from tests.seeds.spec import Operation, get_member_name
from zktui.util.errors import EXIT_BLOCKED, EXIT_OK

GIVEN_BACK = "node-given-back"
TIMEOUT = "timeout"


def has_risk_come_true(code: str, attempt: Attempt, operation: Operation) -> bool:
    """A code that is not listed here, such as `no-budget` or `terminating-node`, excuses no stop."""
    if attempt.result.exit_code == EXIT_OK:
        return False
    if operation is Operation.DRAIN:
        return _has_stopped_drain(code, attempt)

    kind, _, subject = code.partition(":")
    member = get_member_name(subject.rpartition("/")[2])
    if kind == "no-return":
        return attempt.result.exit_code == EXIT_BLOCKED and member in attempt.aftermath.pending_members
    return kind == "data-loss" and bool(attempt.lost_znodes)


def _has_stopped_drain(code: str, attempt: Attempt) -> bool:
    kind, _, subject = code.partition(":")
    name = subject.rpartition("/")[2]
    member = get_member_name(name)
    failure = attempt.result.failure_code
    pending = attempt.aftermath.pending_members
    is_blocked = attempt.result.exit_code == EXIT_BLOCKED
    match kind:
        case "no-return":
            return failure in (TIMEOUT, GIVEN_BACK) and member in pending
        case "new-node" | "two-waiting":
            return is_blocked and failure == GIVEN_BACK and not attempt.aftermath.added_nodes
        case "replace-local-volume":
            return bool(pending) and bool(attempt.aftermath.requested_nodes)
        case "data-loss":
            has_lost_its_node = member in pending and bool(attempt.aftermath.requested_nodes)
            return failure == "data-loss" or has_lost_its_node
        case "pdb-deadlock":
            # A seed's PDB has the name with which the names of its pods begin.
            return failure in (TIMEOUT, GIVEN_BACK) and name in attempt.result.failure_text
        case "later-gate-closed" | "unready-address":
            return failure == TIMEOUT
        case _:
            return False
