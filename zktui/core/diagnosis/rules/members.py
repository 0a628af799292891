"""Members that are down, have no pod, keep restarting, or have a sidecar that fails."""

from collections.abc import Iterator

from zktui.core.advice.command_hints import format_kubectl, format_zktui
from zktui.core.diagnosis.causes import explain_container, find_creation_failure
from zktui.core.diagnosis.evictions import explain_repeated_evictions
from zktui.core.diagnosis.exits import keeps_restarting, list_failing_containers, shorten_message
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_faults import RESTARTING, explain_member, explain_restarts
from zktui.core.diagnosis.member_state import (
    DownMember,
    DownState,
    describe_remedy,
    find_down_state,
    format_inspect_command,
    format_remedy_command,
    iter_missing_pods,
    iter_missing_voters,
)
from zktui.core.diagnosis.problem import Cause, Place, Problem, Severity, SubjectKind
from zktui.core.diagnosis.rules.quorum_loss import advise_on_quorum_loss
from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member
from zktui.util.structs import replace

MEMBER_DOWN = "member-down"
MEMBER_UNKNOWN = "member-unknown"
MEMBER_RESTARTING = "member-restarting"
POD_NOT_CREATED = "pod-not-created"
SIDECAR_FAILING = "sidecar-failing"
VOTER_WITHOUT_POD = "voter-without-pod"
ABSENCE_CODES = (MEMBER_DOWN, MEMBER_UNKNOWN, POD_NOT_CREATED, VOTER_WITHOUT_POD)
"""The problems of a member that does not serve. It has at most one of them."""


def find_down_members(facts: Facts) -> Iterator[Problem]:
    """Yield the members that do not serve. Those that only lack a leader come after those that may be the cause."""
    states: list[tuple[DownState, Member]] = []
    for member in facts.members:
        state = None if member.role.is_serving else find_down_state(member, facts)
        if state is not None:
            states.append((state, member))
    if not states:
        return

    advice = advise_on_quorum_loss(facts)
    explained = advice.explained if advice is not None else ()
    is_any_stopped = any(state.is_stopped for state, _ in states) or any(iter_missing_voters(facts))
    is_leader_blocked = is_any_stopped and facts.view.quorum.health is QuorumHealth.NO_QUORUM
    are_elections_ongoing = facts.health.history.are_elections_ongoing(facts.timestamp)
    for state, member in sorted(states, key=lambda entry: entry[0]):
        problem = _build_down_problem(member, state, facts)
        only_lacks_leader = state is DownState.NO_LEADER and problem.cause is None
        if only_lacks_leader and is_leader_blocked:
            problem = _as_consequence(problem, "bring back the members that are down.")
        elif only_lacks_leader and are_elections_ongoing:
            problem = _as_consequence(problem, "find out why the elections repeat.")
        if member.pod.name in explained or (only_lacks_leader and explained):
            problem = replace(problem, is_repetition=True)
        yield _attribute_to_run(problem, state, facts)


def _as_consequence(problem: Problem, next_step: str) -> Problem:
    return replace(problem, severity=Severity.INFO, next_step=next_step, command=None)


def find_missing_members(facts: Facts) -> Iterator[Problem]:
    if not facts.are_pods_known:
        return

    refused = list(_iter_refused_pods(facts))
    yield from refused
    for voter in iter_missing_voters(facts):
        if all(problem.subject != voter.name for problem in refused):
            yield _attribute_to_run(_build_missing_problem(voter, facts), voter.state, facts)


def find_restarting_members(facts: Facts) -> Iterator[Problem]:
    """Yield the members that serve between restarts. While one is down, `find_down_members` gives the same cause."""
    for member in facts.members:
        pod = member.pod
        server = facts.get_server_container(pod)
        is_up = member.role.is_serving and not pod.is_terminating
        if not is_up:
            continue
        if keeps_restarting(pod, server, facts.timestamp):
            fault = explain_restarts(pod, facts)
            problem = _build_running_problem(MEMBER_RESTARTING, fault.predicate, pod, fault.cause)
            yield replace(problem, quote=fault.quote)
        elif evictions := explain_repeated_evictions(pod, facts):
            yield _build_running_problem(MEMBER_RESTARTING, RESTARTING, pod, evictions)


def find_failing_sidecars(facts: Facts) -> Iterator[Problem]:
    for member in facts.members:
        pod = member.pod
        for container in list_failing_containers(pod, facts.timestamp):
            if container != facts.get_server_container(pod) and facts.find_dead_node(pod) is None:
                cause = explain_container(pod, container, facts.get_lookup(pod))
                yield _build_running_problem(SIDECAR_FAILING, "has a failing sidecar", pod, cause)


def _build_running_problem(code: str, predicate: str, pod: Pod, cause: Cause | None) -> Problem:
    problem = Problem(
        code=code,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=pod.name,
        summary=f"{pod.name} {predicate}",
        next_step=f"check the events of pod {pod.name}.",
    )
    return _add_cause(problem, cause)


def _build_down_problem(member: Member, state: DownState, facts: Facts) -> Problem:
    pod = member.pod
    down = DownMember(state, pod.name, member.myid, pod)
    fault = explain_member(member, state, facts)
    has_only_state = state is DownState.NODE_DOWN or (fault.cause is None and fault.quote is None)
    is_silent = state in (DownState.UNRESPONSIVE, DownState.NO_CONTACT)
    error = member.report.error

    has_own_step = fault.cause is not None and fault.cause.next_step is not None
    problem = Problem(
        code=MEMBER_UNKNOWN if is_silent and member.is_unknown else MEMBER_DOWN,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=pod.name,
        summary=f"{pod.name} {fault.predicate}",
        evidence=(f"Last poll: {shorten_message(error)}",) if is_silent and error else (),
        quote=fault.quote,
        caution=_warn_of_readiness(pod, facts) if state is DownState.NO_LEADER else None,
        next_step=describe_remedy(down, facts),
        command=format_inspect_command(down, facts) if has_own_step else format_remedy_command(down, facts),
        place=state.place,
        is_repetition=has_only_state and _is_named_by_quorum_problem(state, facts),
    )
    return _add_cause(problem, fault.cause)


def _warn_of_readiness(pod: Pod, facts: Facts) -> str | None:
    """A probe that sends `ruok`, or only connects, passes without a leader."""
    if not pod.ready or pod.is_terminating or facts.view.quorum.health is not QuorumHealth.QUORUM:
        return None
    warning = f"{pod.name} is Ready, so it still gets clients"
    return f"{warning}, and the PDB counts it." if facts.view.budgets else f"{warning}."


def _is_named_by_quorum_problem(state: DownState, facts: Facts) -> bool:
    health = facts.view.quorum.health
    if health is QuorumHealth.UNKNOWN:
        return state is DownState.NO_CONTACT or (state is DownState.UNRESPONSIVE and bool(facts.view.quorum.late))
    return health is QuorumHealth.NO_QUORUM and facts.are_pods_current


def _add_cause(problem: Problem, cause: Cause | None) -> Problem:
    if cause is None:
        return problem
    return replace(
        problem,
        cause=cause,
        evidence=cause.evidence,
        next_step=cause.next_step or problem.next_step,
        command=cause.command or problem.command,
        place=problem.place if cause.next_step is None else None,
    )


def _iter_refused_pods(facts: Facts) -> Iterator[Problem]:
    events = {(lookup.namespace, lookup.name): lookup.events for lookup in facts.lookups if lookup.pod is None}
    if not events:
        return

    for group, name in iter_missing_pods(facts):
        cause = find_creation_failure(group, name, events.get((group.namespace, name), ()))
        if cause is not None:
            yield Problem(
                code=POD_NOT_CREATED,
                severity=Severity.WARNING,
                kind=SubjectKind.MEMBER,
                subject=name,
                summary=f"{name} cannot be created" if group.is_statefulset else f"{name} cannot create a pod",
                cause=cause,
                next_step="remove the reason for the refusal. Kubernetes then retries.",
                command=format_kubectl("describe", group.owner_names[0], namespace=group.namespace),
            )


def _build_missing_problem(voter: DownMember, facts: Facts) -> Problem:
    view = facts.view
    next_step = describe_remedy(voter, facts)
    command = format_inspect_command(voter, facts)
    leftovers = find_leftover_voters(view.ensemble, view.members, view.config)
    if view.quorum.health is QuorumHealth.QUORUM and any(server.myid == voter.myid for server in leftovers):
        next_step, _ = describe_removal(view.ensemble, leftovers)
        command = None

    predicate = "has no pod" if view.config is None else "is a voter without a pod in this ensemble"
    return Problem(
        code=MEMBER_DOWN if view.config is None else VOTER_WITHOUT_POD,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=voter.name,
        summary=f"{voter.name} {predicate}",
        next_step=next_step,
        command=command,
        place=Place.NODES,
        is_repetition=_is_named_by_quorum_problem(voter.state, facts),
    )


def _attribute_to_run(problem: Problem, state: DownState, facts: Facts) -> Problem:
    """Say that a run has taken the member down, unless its replacement has a fault of its own."""
    if problem.explanation is not None and not state.lacks_node:
        return problem

    namespace = facts.ensemble.namespace
    member = (namespace, problem.subject)
    run = next((run for run in facts.activity.runs if member in run.members_down), None)
    if member in facts.activity.taken_down or (run is not None and run.is_active):
        predicate = "is down for maintenance"
        next_step = "wait for the run, and stop no other member."
    elif run is not None:
        predicate = "was evicted by an unfinished run and has not rejoined"
        next_step = "resume that run, or finish it manually."
    else:
        return problem

    return replace(
        problem,
        summary=f"{problem.subject} {predicate}",
        next_step=next_step,
        command=format_zktui("where", namespace=namespace),
        caution=None,
        place=Place.RUN,
        is_repetition=False,
    )


def attribute_to_rollout(problem: Problem, facts: Facts) -> Problem:
    """Say that a member is absent because the rollout replaces it, unless it has a fault of its own."""
    is_restarting = (facts.ensemble.namespace, problem.subject) == facts.activity.restarting
    if not is_restarting or problem.code not in ABSENCE_CODES or problem.explanation is not None:
        return problem
    return replace(
        problem,
        severity=Severity.INFO,
        summary=f"{problem.subject} is being restarted by the rollout",
        evidence=(),
        next_step="wait for the rollout, and stop no other member.",
        command=None,
        caution=None,
    )
