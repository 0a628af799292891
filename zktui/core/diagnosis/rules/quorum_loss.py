"""A lost or unknown quorum: the likely cause, the members to bring back, and the members to leave alone.

The advice rests only on what was observed. A member whose state is unknown is neither blamed nor counted on.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.causes import find_cause
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import (
    NETWORK_CHECK,
    DownMember,
    DownState,
    describe_remedy,
    find_down_state,
    format_inspect_command,
    iter_missing_voters,
)
from zktui.core.diagnosis.problem import Place, Problem, Severity, SubjectKind
from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive
from zktui.core.zookeeper.quorum_verifier import is_quorum, majority_size
from zktui.core.zookeeper.standalone import describe_separate_data, describe_separate_servers
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, join_names, summarize_names

NO_QUORUM = "no-quorum"
QUORUM_UNKNOWN = "quorum-unknown"
QUORUM_CODES = (NO_QUORUM, QUORUM_UNKNOWN)


class QuorumAdvice(Struct, frozen=True):
    """What to do about a lost quorum. Names are given in full."""

    code: DownState
    cause: str
    """A phrase with the likely cause."""
    action: str
    """Sentences with the next action."""
    command: str
    """A read-only kubectl command that shows more."""
    down: tuple[str, ...] = ()
    to_restore: tuple[str, ...] = ()
    """The fewest members whose return restores the quorum, the quickest first."""
    survivors: tuple[str, ...] = ()
    place: Place | None = Place.LOGS


def find_quorum_problem(facts: Facts) -> Iterator[Problem]:
    view = facts.view
    quorum = view.quorum
    is_lost = quorum.health is QuorumHealth.NO_QUORUM
    if quorum.health is QuorumHealth.QUORUM or (not is_lost and describe_separate_servers(view.members)):
        return

    state = "No quorum" if is_lost else "Quorum unknown"
    errors = [member.report.error for member in view.members if member.role is ServerMode.UNKNOWN]
    error = next(filter(None, errors), None)
    problem = Problem(
        code=NO_QUORUM if is_lost else QUORUM_UNKNOWN,
        severity=Severity.CRITICAL if is_lost else Severity.WARNING,
        kind=SubjectKind.ENSEMBLE,
        subject=facts.ensemble.name,
        summary=f"{state}: {quorum.reason}" if quorum.reason else state,
        evidence=(f"Cannot query members: {error}",) if error else (),
        next_step="find out what each member reports, before you restart any.",
        command=command_hints.format_zktui("status", "--explain", namespace=facts.ensemble.namespace),
        place=Place.LOGS,
    )
    advice = advise_on_quorum_loss(facts)
    yield problem if advice is None else _add_advice(problem, advice)


def _add_advice(problem: Problem, advice: QuorumAdvice) -> Problem:
    summary = problem.summary
    if problem.code == NO_QUORUM and advice.down:
        down = _join_with_verb(sorted(advice.down), limit=2)
        if advice.code is DownState.NO_LEADER:  # The members that are down do not explain the loss.
            summary += f", {down} down"
        else:
            summary = f"No quorum: {down} down" if advice.to_restore else f"No quorum: {down} unreachable"

    survivors = join_names(advice.survivors, conjunction="or")
    return replace(
        problem,
        summary=summary,
        evidence=(f"Likely cause: {advice.cause}", *problem.evidence),
        next_step=advice.action,
        caution=f"Do not restart {survivors}: that delays recovery." if advice.survivors else None,
        command=advice.command,
        place=advice.place,
    )


def advise_on_quorum_loss(facts: Facts) -> QuorumAdvice | None:
    """Return the advice, or None unless the quorum is lost, or unknown because of timeouts, and the pods are current.

    Standalone servers get no advice here, because they have their own problem.
    """
    ensemble = facts.view
    is_lost = ensemble.quorum.health is QuorumHealth.NO_QUORUM
    if not (is_lost or ensemble.quorum.late) or not facts.are_pods_current:
        return None
    if describe_separate_data(ensemble.members):
        return None

    voters = _list_voters(ensemble)
    down = _list_down_voters(voters, facts)
    down_names = tuple(voter.name for voter in down)
    others = [member for member in voters if member.pod.name not in down_names]

    silent = [voter for voter in down if voter.is_silent]
    are_all_silent = not others and silent == down
    if silent and (not is_lost or are_all_silent):
        return _advise_on_silence(silent, facts, down_names)

    running = [member for member in others if is_conclusive(member.report, facts.now)]
    running_ids = [member.myid for member in running]
    voter_count = len(others) + len(down)
    is_electing = _would_form_quorum(ensemble, running_ids, voter_count)
    # Followers have not noticed yet that their leader is gone, and will elect another.
    if is_electing and (not down or all(member.role is ServerMode.FOLLOWER for member in running)):
        return _advise_on_election(running, facts, down_names)
    if not down:
        return None

    # Any of the voters that respond may be cut off from the others, so each voter that is down may be needed.
    to_restore = down if is_electing else _choose_voters_to_restore(ensemble, running_ids, down, voter_count)
    return _advise_on_restoring(
        facts,
        down=down,
        to_restore=to_restore,
        survivors=tuple(member.pod.name for member in running),
        is_electing=is_electing,
    )


def _list_down_voters(voters: Sequence[Member], facts: Facts) -> list[DownMember]:
    """Return the voters that are down or have no pod, the quickest to bring back first."""
    down: list[DownMember] = []
    for member in voters:
        state = find_down_state(member, facts)
        if state is not None and state.is_stopped:
            down.append(DownMember(state, member.pod.name, member.myid, member.pod))
    down += iter_missing_voters(facts)
    return sorted(down, key=lambda voter: voter.state)


def _advise_on_election(running: Sequence[Member], facts: Facts, down: tuple[str, ...]) -> QuorumAdvice:
    pod = running[0].pod
    looking = DownMember(DownState.NO_LEADER, pod.name, pod=pod)
    return QuorumAdvice(
        code=DownState.NO_LEADER,
        cause="an election is in progress, or the members cannot reach each other",
        action=describe_remedy(looking, facts),
        command=format_inspect_command(looking, facts),
        down=down,
        survivors=tuple(member.pod.name for member in running),
    )


def _advise_on_restoring(
    facts: Facts,
    *,
    down: Sequence[DownMember],
    to_restore: Sequence[DownMember],
    survivors: tuple[str, ...],
    is_electing: bool,
) -> QuorumAdvice:
    first = to_restore[0]
    cause = "; ".join(_describe_group(list(group), facts) for _, group in groupby(down, _get_group_key))
    known = find_cause(first.pod, first.state, facts) if first.pod is not None else None
    needed = tuple(voter.name for voter in to_restore)
    action = f"bring back {join_names(needed)}."
    command = known.command if known is not None else None
    place = None
    if command is None:  # Otherwise the member's own problem has a better remedy.
        action += f" {capitalize_first(describe_remedy(first, facts))}"
        command = format_inspect_command(first, facts)
        place = first.state.place
    if is_electing:
        cause += f"; {join_names(survivors)} are electing a leader, or cannot reach each other"
        action += f" If there is no leader in 30s, also {NETWORK_CHECK}"

    return QuorumAdvice(
        code=first.state,
        cause=cause,
        action=action,
        command=command,
        place=place,
        down=tuple(voter.name for voter in down),
        to_restore=needed,
        survivors=survivors,
    )


def _advise_on_silence(silent: Sequence[DownMember], facts: Facts, down: tuple[str, ...]) -> QuorumAdvice:
    names = [voter.name for voter in silent]
    cause = f"a busy machine, a network problem or hung servers. {_join_with_verb(names)} Ready but not responding"
    action = "check from a client whether ZooKeeper responds, before you restart any member."
    action += f" If it does not, bring back {join_names(names)}."
    return QuorumAdvice(
        code=DownState.NO_CONTACT,
        cause=cause,
        action=action,
        command=format_inspect_command(silent[0], facts),
        down=down,
    )


def _list_voters(ensemble: EnsembleView) -> list[Member]:
    """Return the members that vote or may vote, including those in other namespaces."""
    remote = (voter.member for voter in ensemble.remote_voters if voter.member is not None)
    members = [m for m in (*ensemble.members, *remote) if not m.replaced and m.role is not ServerMode.OBSERVER]
    if ensemble.config is None:
        return members
    ids = {server.myid for server in ensemble.config.voters}
    return [member for member in members if member.myid is None or member.myid in ids]


def _would_form_quorum(ensemble: EnsembleView, ids: Sequence[int | None], voter_count: int) -> bool:
    """Return whether these servers are a quorum. Without the configuration or an id, all voters weigh the same."""
    if ensemble.config is None or None in ids:
        return len(ids) >= majority_size(ensemble.quorum.voters or voter_count)
    return is_quorum(VoterView(ensemble.config.servers), {myid for myid in ids if myid is not None})


def _choose_voters_to_restore(
    ensemble: EnsembleView, running: Sequence[int | None], down: Sequence[DownMember], voter_count: int
) -> list[DownMember]:
    """Return the voters that the quorum cannot do without, after leaving out the slowest to restore first."""
    chosen = list(down)
    for voter in reversed(down):
        rest = [other for other in chosen if other is not voter]
        if _would_form_quorum(ensemble, [*running, *(other.myid for other in rest)], voter_count):
            chosen = rest
    return chosen


def _get_group_key(voter: DownMember) -> tuple[DownState, str]:
    """Return the voter's cause, and its pod's status if the description of that cause includes it."""
    if voter.pod is not None and voter.state in (DownState.CRASHED, DownState.NOT_RUNNING):
        return voter.state, voter.pod.status
    return voter.state, ""


def _describe_group(voters: Sequence[DownMember], facts: Facts) -> str:
    """Describe voters that are down for the same reason."""
    cause, status = _get_group_key(voters[0])
    names = [voter.name for voter in voters]
    subject = _join_with_verb(names)
    match cause:
        case DownState.NODE_DOWN:
            dead = (facts.find_dead_node(voter.pod) for voter in voters if voter.pod is not None)
            nodes = list(dict.fromkeys(filter(None, dead)))
            return f"{_join_with_verb(nodes)} NotReady"
        case DownState.CORDONED:
            return f"{subject} Pending while {_join_with_verb(facts.cordoned_nodes)} cordoned"
        case DownState.UNSCHEDULED:
            return f"{subject} Pending and not scheduled"
        case DownState.CRASHED | DownState.NOT_RUNNING:
            return f"{subject} not running ({status})"
        case DownState.UNRESPONSIVE:
            return f"{subject} running but not responding"
        case DownState.NO_POD:
            return f"no pod exists for {join_names(names)}"
        case _:
            return f"{subject} {cause.name.lower()}"


def _join_with_verb(names: Sequence[str], limit: int = 3) -> str:
    verb = "is" if len(names) == 1 else "are"
    return f"{summarize_names(names, limit)} {verb}"
