"""Problems that only the last ten minutes show."""

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.advice.command_hints import format_zktui
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Cause, Problem, Severity, SubjectKind
from zktui.core.health.history import ClientFault, ClientFaultKind, RecurringError
from zktui.core.logs.advice import find_known_error
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.util.structs import replace
from zktui.util.text import format_time, summarize_names

REPEATED_ELECTIONS = "repeated-elections"
REPEATED_ERROR = "repeated-error"


class _Wording(NamedTuple):
    summary: str
    next_step: str


_CLIENT_FAULTS = {
    ClientFaultKind.OVERSIZED_REQUESTS: _Wording(
        "Requests keep exceeding jute.maxbuffer",
        "make the client send less at once, or raise jute.maxbuffer on all servers and clients.",
    ),
    ClientFaultKind.FAILED_AUTHENTICATION: _Wording(
        "Clients keep failing to authenticate",
        "check the client's credentials, and that the servers accept its scheme.",
    ),
    ClientFaultKind.QUOTA_EXCEEDED: _Wording(
        "Writes keep exceeding a quota",
        "delete unused znodes under that path, or raise its quota.",
    ),
    ClientFaultKind.LATER_ZXID: _Wording(
        "Clients with a later zxid are refused",
        "find out whether the ensemble has lost data, and then restart those clients.",
    ),
}


def find_repeated_problems(facts: Facts) -> Iterator[Problem]:
    history = facts.health.history
    if history.has_repeated_elections:
        yield _build_elections_problem(facts)
    if facts.view.quorum.health is QuorumHealth.NO_QUORUM:
        return

    for fault in history.client_faults:
        yield _build_client_problem(fault, facts)
    if history.error is not None and not history.has_repeated_elections:  # Each election causes errors.
        yield from _iter_error_problem(history.error, facts)


def _build_problem(code: str, wording: _Wording, facts: Facts) -> Problem:
    ensemble = facts.ensemble
    return Problem(
        code=code,
        severity=Severity.WARNING,
        kind=SubjectKind.ENSEMBLE,
        subject=ensemble.name,
        summary=wording.summary,
        next_step=wording.next_step,
        command=format_zktui("incident", "--since", "10m", "--ensemble", ensemble.name, namespace=ensemble.namespace),
    )


def _build_elections_problem(facts: Facts) -> Problem:
    elections = facts.health.history.elections
    wording = _Wording(
        "Leader elections keep repeating",
        "check the network between the members, and the leaders for pauses and slow disks.",
    )
    problem = _build_problem(REPEATED_ELECTIONS, wording, facts)
    errors = facts.health.history.fatal_errors
    if not errors:
        figure = f"{len(elections)} in 10 minutes, the last at {format_time(elections[-1])}"
        return replace(problem, figure=figure, evidence=("No restart or eviction explains them",))

    error = next(iter(errors.values()))
    names = summarize_names(name for name, own in errors.items() if own == error)
    cause = Cause(error.reason, f"{error.fault} on {names}")
    return replace(problem, cause=cause, next_step=error.next_step)


def _build_client_problem(fault: ClientFault, facts: Facts) -> Problem:
    problem = _build_problem(fault.kind.value, _CLIENT_FAULTS[fault.kind], facts)
    return replace(problem, figure=summarize_names(fault.culprits)) if fault.culprits else problem


def _iter_error_problem(error: RecurringError, facts: Facts) -> Iterator[Problem]:
    """The problem of a member that is down quotes its log itself."""
    names = [member.pod.name for member in facts.members if member.pod.name in error.members and not member.is_down]
    if names:
        known = find_known_error(error.text)
        next_step = "read the whole message, and check whether clients are affected."
        wording = _Wording(f"Repeated {error.text}", next_step if known is None else known.next_step)
        problem = _build_problem(REPEATED_ERROR, wording, facts)
        yield replace(problem, severity=Severity.INFO, evidence=(f"Logged by {summarize_names(names)}",))
