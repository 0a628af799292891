"""Decides why a member does not serve, from its log, its peers and what Kubernetes reports."""

from msgspec import Struct

from zktui.core.diagnosis.causes import explain_container, find_cause
from zktui.core.diagnosis.evictions import explain_eviction
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import DownState
from zktui.core.diagnosis.peer_faults import explain_peer_fault, names_unknown_host
from zktui.core.diagnosis.problem import Cause
from zktui.core.diagnosis.repetitions import DOWN
from zktui.core.diagnosis.syncs import explain_sync
from zktui.core.kube.objects import Pod
from zktui.core.logs.advice import find_known_error
from zktui.core.logs.quote_selection import MAX_CURRENT_AGE
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.structs import replace
from zktui.util.text import capitalize_first

NOT_SERVING = "does not serve"
RESTARTING = "keeps restarting"


class MemberFault(Struct, frozen=True):
    predicate: str
    """The member's state, in words that follow its name."""
    cause: Cause | None = None
    quote: LogQuote | None = None

    @property
    def has_root_cause(self) -> bool:
        return self.cause is not None and not self.cause.is_symptom


def explain_member(member: Member, state: DownState, facts: Facts) -> MemberFault:
    """Return the state of a member that does not serve, with the most specific cause that is known."""
    pod = member.pod
    quote = None if state.lacks_node or pod.is_terminating else facts.get_lookup(pod).quote
    reported = find_cause(pod, state, facts)
    fault = MemberFault(_describe_state(member, state, has_cause=reported is not None), reported, quote)

    is_looking = state is DownState.NO_LEADER
    if not fault.has_root_cause and (logged := _explain_quote(quote, facts.timestamp, is_looking=is_looking)):
        return MemberFault(NOT_SERVING if is_looking else DOWN, _add_exit(logged, reported), quote)
    if is_looking and (cause := explain_sync(member, facts) or explain_peer_fault(member, facts)):
        # Any other quote is about the connections that fail as a result.
        return MemberFault(NOT_SERVING, cause, quote if names_unknown_host(quote) else None)
    if not fault.has_root_cause and (eviction := explain_eviction(pod, state, facts)):
        return MemberFault(DOWN, eviction, quote)
    return fault


def explain_restarts(pod: Pod, facts: Facts) -> MemberFault:
    """Return why the server of a member that serves for now keeps restarting."""
    lookup = facts.get_lookup(pod)
    reported = explain_container(pod, facts.get_server_container(pod), lookup)
    fault = MemberFault(RESTARTING, reported, lookup.quote)
    if not fault.has_root_cause and (logged := _explain_quote(lookup.quote, facts.timestamp, is_looking=False)):
        return replace(fault, cause=_add_exit(logged, reported))
    return fault


def _explain_quote(quote: LogQuote | None, timestamp: float, *, is_looking: bool) -> Cause | None:
    error = find_known_error("\n".join(quote.lines)) if quote is not None else None
    if quote is None or error is None:
        return None

    age = (quote.failed_at or timestamp) - quote.timestamp
    is_stale = quote.is_old and age > MAX_CURRENT_AGE
    fits_state = error.is_fatal or (is_looking and not quote.is_previous)
    if is_stale or not fits_state:
        return None
    return Cause(error.reason, error.fault, next_step=error.next_step)


def _add_exit(logged: Cause, ended: Cause | None) -> Cause:
    """Keep what Kubernetes says about the container's end, including the reason that scripts read."""
    if ended is None:
        return logged
    evidence = (capitalize_first(ended.text), *ended.evidence)
    return replace(logged, reason=ended.reason, evidence=evidence, command=ended.command)


def _describe_state(member: Member, state: DownState, *, has_cause: bool) -> str:
    pod = member.pod
    if not pod.node:
        return "is Pending"

    match state:
        case DownState.TERMINATING:
            return "is terminating"
        case DownState.NODE_DOWN:
            return "is stuck in Terminating" if pod.is_terminating else "is unreachable"
        case DownState.CRASHED | DownState.NOT_RUNNING if has_cause:
            return "is Pending" if pod.phase == "Pending" else DOWN
        case DownState.CRASHED | DownState.NOT_RUNNING:
            return f"{DOWN} ({pod.status})"
        case _ if has_cause:
            return "has no leader after a restart" if state is DownState.NO_LEADER else "is restarting"
        case DownState.STARTING:
            return "is starting"
        case DownState.NO_LEADER:
            return "is read-only" if member.role is ServerMode.READ_ONLY else "is looking for a leader"
        case DownState.NO_CONTACT:
            return "cannot be queried"
        case _:
            return "is unreachable"
