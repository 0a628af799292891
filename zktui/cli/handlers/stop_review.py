"""Prints the review of any operation other than a maintenance, and decides whether the command goes on."""

import sys
from collections.abc import Callable

from zktui.cli.handlers.document import format_for_stdout
from zktui.cli.handlers.output import echo, warn
from zktui.cli.handlers.plan_json import finding_to_json, gate_to_json
from zktui.operations.summary import INVALID_REQUEST_CODE, NOT_FOUND_CODE, READ_FAILED_CODE, OperationPreview
from zktui.safety.journal.event import JsonValue
from zktui.safety.model.errors import LeaseDeniedError, RunStartError
from zktui.safety.model.finding import PERMISSION_CODE, Finding, FindingLevel, format_acknowledgment
from zktui.safety.model.review import Review
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_OK,
    BlockedError,
    ConnectionFailedError,
    NoEnsembleError,
    NotPermittedError,
    UsageError,
    ZktuiError,
)
from zktui.util.text import capitalize_first, format_count, sanitize, to_sentence

type JsonFields = dict[str, JsonValue]

_ERROR_TYPES: dict[str, type[ZktuiError]] = {
    INVALID_REQUEST_CODE: UsageError,
    NOT_FOUND_CODE: NoEnsembleError,
    PERMISSION_CODE: NotPermittedError,
    READ_FAILED_CODE: ConnectionFailedError,
}
"""The error for each stop that has an exit code of its own."""


def present_review(
    preview: OperationPreview, *, plan_only: bool, print_json: Callable[[JsonFields], None] | None
) -> int | None:
    """Print the review, and return the exit code of --plan, or None if the operation may start.

    `print_json` is given for JSON output, which has the review only if the command ends here. Raises ZktuiError if the
    operation was meant to start, and cannot.
    """
    review = preview.review
    if print_json is None:
        echo(format_for_stdout(preview.document))
    elif plan_only or review.problems:
        print_json(_build_fields(review))
    else:
        _print_warnings(review)

    if plan_only:
        if ways_on := _list_ways_on(review):
            warn(_join_lines("", *ways_on))
        if review.problems:
            return _get_error_type(review).exit_code
        return EXIT_OK if review.is_clear else EXIT_BLOCKED

    if print_json is None:
        echo()
    if review.problems:
        raise _build_refusal(review, is_shown=print_json is None and sys.stdout.isatty())
    return None


def _join_lines(*lines: str) -> str:
    return "\n".join(map(sanitize, lines))


def build_stop_error(stop: Finding) -> ZktuiError:
    """Return the error, with its exit code, for one stop that no option lifts."""
    error_type = _ERROR_TYPES.get(stop.code, BlockedError)
    return error_type(f"{sanitize(stop.text)}. Nothing was changed.", sanitize(stop.remedy))


def build_start_error(error: RunStartError) -> ZktuiError:
    """Return the error, with its exit code, for an operation that was refused after its review."""
    error_type = NotPermittedError if isinstance(error, LeaseDeniedError) else BlockedError
    return error_type(sanitize(error.message), _join_lines(*error.hint.splitlines()))


def _get_error_type(review: Review) -> type[ZktuiError]:
    """Return the error that all blockers share. So the exit code is 4 only if nothing but permissions blocks."""
    error_types = {_ERROR_TYPES.get(blocker.code, BlockedError) for blocker in review.blockers}
    return error_types.pop() if len(error_types) == 1 else BlockedError


def _build_refusal(review: Review, *, is_shown: bool) -> ZktuiError:
    """Return the error for a review with problems. Unless they are on the terminal right above, it repeats them."""
    if is_shown:
        message = f"Blocked by {format_count(len(review.problems), 'problem')}."
        hints = _list_ways_on(review)
    else:
        message = f"Blocked: {' '.join(to_sentence(problem.text) for problem in review.problems)}"
        with_command = (stop for stop in review.unacknowledged if stop.command)
        remedies = (capitalize_first(problem.remedy) for problem in (*review.blockers, *with_command))
        hints = [*dict.fromkeys(filter(None, remedies)), *_list_ways_on(review)]
    return _get_error_type(review)(f"{sanitize(message)} Nothing was changed.", _join_lines(*hints))


def _list_ways_on(review: Review) -> list[str]:
    """Say how to get past each stop, which the preview leaves to its front end."""
    lines = list(dict.fromkeys(capitalize_first(stop.remedy) for stop in review.unacknowledged if not stop.command))
    if len(review.missing_codes) > 1 and not review.blockers:
        lines.append(f"To accept these risks, add: {' '.join(format_acknowledgment(*review.missing_codes))}")
    return lines


def _print_warnings(review: Review) -> None:
    for finding in review.findings:
        if finding.needs_acknowledgment:
            warn(sanitize(f"Acknowledged: {to_sentence(finding.text)}"))
        else:
            label = "Note" if finding.level is FindingLevel.INFO else "Warning"
            remedy = f" {finding.remedy}" if finding.command else ""
            warn(sanitize(f"{label}: {to_sentence(finding.text)}{remedy}"))


def _build_fields(review: Review) -> JsonFields:
    """Return the JSON fields of a review. The keys are stable."""
    waiting = {gate.name: gate for gate in review.waiting_gates}
    gates = (waiting.get(gate.name, gate) if gate.is_open else gate for gate in review.gates)
    return {
        "go": review.is_clear,
        "blockers": [_blocker_to_json(blocker) for blocker in review.blockers],
        "unacknowledged": [*review.missing_codes],
        "findings": [finding_to_json(finding) for finding in review.findings if not finding.is_blocker],
        "gates": [gate_to_json(gate) for gate in gates],
    }


def _blocker_to_json(blocker: Finding) -> JsonValue:
    return {
        "code": blocker.code,
        "message": blocker.text,
        "unblock": capitalize_first(blocker.advice) or None,
        "command": blocker.command or None,
    }
