"""Problems from which clients suffer although the ensemble has a quorum."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

from zktui.core.advice.command_hints import format_zktui
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Place, Problem, Severity, SubjectKind
from zktui.core.diagnosis.resource_limits import Shortage, find_shortage
from zktui.core.health.model import MemberHealth, Signal, is_high
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode, VoterView
from zktui.util.structs import replace
from zktui.util.text import join_names, summarize_names

SLOW_DISK = "slow-disk"
SLOW_REQUESTS = "slow-requests"
MEMBER_PAUSES = "member-pauses"
CLIENTS_REFUSED = "clients-refused"
SESSIONS_EXPIRING = "sessions-expiring"
FILE_DESCRIPTORS = "file-descriptors"
SLOWNESS_CODES = (SLOW_DISK, SLOW_REQUESTS, MEMBER_PAUSES)
CLIENT_CODES = (*SLOWNESS_CODES, CLIENTS_REFUSED, SESSIONS_EXPIRING, FILE_DESCRIPTORS)


def find_client_problems(facts: Facts) -> Iterator[Problem]:
    if facts.view.quorum.health is QuorumHealth.NO_QUORUM:
        return
    yield from _iter_slowness(facts)
    yield from _iter_refusals(facts)
    yield from _iter_expiries(facts)
    yield from _iter_file_shortages(facts)


def needs_any(members: Iterable[Member], config: EnsembleConfig | None, names: Collection[str]) -> bool:
    """Return whether the serving `members` are a quorum only with one of the named, so that writes wait for it."""
    if config is None:  # A single server.
        return any(member.role is ServerMode.STANDALONE and member.pod.name in names for member in members)
    ids = {member.pod.name: member.myid for member in members if member.report.has_serving_role}
    view = VoterView(config.servers)
    serving = {myid for myid in ids.values() if myid is not None}
    return is_quorum(view, serving) and not is_quorum(view, serving - {ids.get(name) for name in names})


def _map_figures(facts: Facts, get_signal: Callable[[MemberHealth], Signal | None]) -> dict[str, str]:
    """Return the figure of each member whose signal is high."""
    signals = {name: get_signal(health) for name, health in facts.health.members.items()}
    return {name: signal.figure for name, signal in signals.items() if signal is not None and is_high(signal)}


def _build_problem(code: str, name: str, predicate: str, *, figure: str, next_step: str) -> Problem:
    return Problem(
        code=code,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=name,
        summary=f"{name} {predicate}",
        figure=figure,
        next_step=next_step,
    )


def _format_command(facts: Facts, *arguments: str) -> str:
    return format_zktui(*arguments, "--ensemble", facts.ensemble.name, namespace=facts.ensemble.namespace)


def _iter_slowness(facts: Facts) -> Iterator[Problem]:
    """Yield slow requests as one problem, which includes their cause, and then the causes by themselves."""
    disks = list(_iter_slow_disks(facts))
    pauses = list(_iter_pauses(facts))
    slow = _map_figures(facts, lambda health: health.latency)
    affected = slow or _map_figures(facts, lambda health: health.stall)
    state = "slow" if slow else "stalled"

    limited = _list_limiting(facts, affected, disks) if affected else []
    shortage = find_shortage(facts.health.investigation, limited)
    cause = None
    if shortage is not None:
        yield _add_shortage(_build_slow_requests(facts, affected, None, state=state), shortage, state=state)
    elif affected:
        cause = _choose_cause(facts, affected, disks, pauses)
        yield _build_slow_requests(facts, affected, cause, state=state)

    pausing = {problem.subject for problem in pauses}
    for problem in (*disks, *pauses):
        follows_from_pauses = problem.code == SLOW_DISK and problem.subject in pausing
        is_explained = problem.cause is not None and (problem.subject in limited or follows_from_pauses)
        yield replace(problem, is_repetition=problem is cause or is_explained)


def _iter_slow_disks(facts: Facts) -> Iterator[Problem]:
    """A thread that is stopped during an fsync makes it look slow, so a member that pauses may have a good disk."""
    investigation = facts.health.investigation
    pausing = _map_figures(facts, lambda health: health.pauses)
    for name, figure in _map_figures(facts, lambda health: health.fsync_time).items():
        if name in pausing or name in investigation.throttled or name in investigation.timed_out:
            state = "has slow fsyncs while it pauses" if name in pausing else "has slow fsyncs"
            next_step = f"check the CPU limit and the memory of {name}, and then the I/O limits of its volume."
            yield _explain(_build_problem(SLOW_DISK, name, state, figure=figure, next_step=next_step), facts)
            continue

        if name in investigation.full_heaps:  # Old garbage can fill a heap, so it does not rule out the disk.
            state = "has slow fsyncs while its heap stays full"
            next_step = f"check the heap size of {name}, and then the I/O limits of its volume."
        else:
            state = "has a slow disk"
            next_step = f"check the I/O limits of the volume of {name}, and what else uses that disk."
        yield _build_problem(SLOW_DISK, name, state, figure=figure, next_step=next_step)


def _iter_pauses(facts: Facts) -> Iterator[Problem]:
    for name, figure in _map_figures(facts, lambda health: health.pauses).items():
        next_step = "check its memory and CPU. This can be the JVM, a CPU limit or the path to its node."
        problem = _build_problem(MEMBER_PAUSES, name, "keeps pausing", figure=figure, next_step=next_step)
        yield _explain(replace(problem, command=_format_command(facts, "check", "process", "--verbose")), facts)


def _explain(problem: Problem, facts: Facts) -> Problem:
    """Return a member's problem with what the member lacks as its cause, if a test has found that."""
    shortage = find_shortage(facts.health.investigation, [problem.subject])
    if shortage is None:
        return problem
    figure = f"{shortage.figure}; {problem.figure}"
    return replace(problem, cause=shortage.cause, figure=figure, next_step=shortage.next_step, command=None)


def _list_limiting(facts: Facts, affected: Collection[str], disks: Sequence[Problem]) -> list[str]:
    """Return the members that lack CPU time or heap, if the affected members' requests must wait for them."""
    investigation = facts.health.investigation
    found = {*investigation.throttled, *investigation.full_heaps}
    limited = [member.pod.name for member in facts.members if member.pod.name in found]
    if not limited:
        return []

    config = facts.view.config
    are_writes_slow = _are_writes_slow(facts, affected)
    bad_disks = {problem.subject for problem in disks if problem.cause is None} - investigation.timed_out
    if are_writes_slow and needs_any(facts.members, config, bad_disks):
        return []
    if facts.view.quorum.leader in limited or set(affected) <= set(limited):
        return limited
    return limited if are_writes_slow and needs_any(facts.members, config, limited) else []


def _are_writes_slow(facts: Facts, affected: Collection[str]) -> bool:
    healths = [facts.health.members[name] for name in affected]
    return any(health.has_slow_writes or is_high(health.stall) for health in healths)


def _choose_cause(
    facts: Facts, affected: Collection[str], disks: Sequence[Problem], pauses: Sequence[Problem]
) -> Problem | None:
    """Return the problem for which the affected members' requests must wait, if there is one.

    A write needs only the fastest majority, so one slow follower of two delays nobody else.
    """
    are_writes_slow = _are_writes_slow(facts, affected)
    config = facts.view.config
    if are_writes_slow and needs_any(facts.members, config, [problem.subject for problem in disks]):
        return disks[0]

    for problem in pauses:
        is_leader = problem.subject == facts.view.quorum.leader
        if is_leader or set(affected) == {problem.subject}:
            return problem
    if are_writes_slow and needs_any(facts.members, config, [problem.subject for problem in pauses]):
        return pauses[0]
    return None


def _build_slow_requests(facts: Facts, affected: dict[str, str], cause: Problem | None, *, state: str) -> Problem:
    figure = summarize_names(f"{value} on {name}" for name, value in affected.items())
    if cause is not None:
        summary = f"Requests are {state} because {cause.summary}"
        figure = f"{cause.figure}; {_describe_effect(figure, state)}"
        return replace(cause, code=SLOW_REQUESTS, summary=summary, figure=figure)

    return Problem(
        code=SLOW_REQUESTS,
        severity=Severity.WARNING,
        kind=SubjectKind.ENSEMBLE,
        subject=facts.ensemble.name,
        summary=f"Requests are {state}",
        figure=figure,
        next_step="look at the load and the busiest clients in the dashboard (H in the UI).",
        place=Place.DASHBOARD,
        is_repetition=facts.view.quorum.health is QuorumHealth.UNKNOWN and bool(facts.view.quorum.late),
    )


def _add_shortage(slow_requests: Problem, shortage: Shortage, *, state: str) -> Problem:
    return replace(
        slow_requests,
        summary=f"{slow_requests.summary} because {shortage.text}",
        figure=f"{shortage.figure}; {_describe_effect(slow_requests.figure, state)}",
        next_step=shortage.next_step,
        place=None,
        is_repetition=False,
    )


def _describe_effect(figure: str | None, state: str) -> str | None:
    return f"latency is {figure}" if state == "slow" else figure


def _iter_refusals(facts: Facts) -> Iterator[Problem]:
    for name, figure in _map_figures(facts, lambda health: health.refusals).items():
        clients = facts.health.clients_at_limit.get(name, ())
        if not clients:
            next_step = "look for the refused addresses in its log."
            problem = _build_problem(CLIENTS_REFUSED, name, "refuses connections", figure=figure, next_step=next_step)
            yield replace(problem, command=_format_command(facts, "incident", "--since", "5m"))
            continue

        names = join_names(client.name for client in clients)
        predicate = f"refuses connections from {names}, at maxClientCnxns ({clients[0].limit})"
        next_step = f"look for a connection leak in {names}."
        yield _build_problem(CLIENTS_REFUSED, name, predicate, figure=figure, next_step=next_step)


def _iter_expiries(facts: Facts) -> Iterator[Problem]:
    for name, figure in _map_figures(facts, lambda health: health.expiries).items():
        next_step = "find out whether their clients have exited, paused or lost the network."
        predicate = "has expired many sessions"
        problem = _build_problem(SESSIONS_EXPIRING, name, predicate, figure=figure, next_step=next_step)
        yield replace(problem, command=_format_command(facts, "incident", "--since", "5m"))


def _iter_file_shortages(facts: Facts) -> Iterator[Problem]:
    for name, figure in _map_figures(facts, lambda health: health.open_files).items():
        next_step = "look for a connection leak in the dashboard (H in the UI), or raise the limit."
        predicate = "is running out of file descriptors"
        problem = _build_problem(FILE_DESCRIPTORS, name, predicate, figure=figure, next_step=next_step)
        yield replace(problem, place=Place.DASHBOARD)
