"""The one list of an ensemble's problems. docs/contributing.md shows how to add a rule."""

from collections.abc import Callable, Iterable, Mapping, Sequence

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.causes import NODE_NOT_READY
from zktui.core.diagnosis.facts import NO_ACTIVITY, Activity, Facts, Lookup
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules import (
    access,
    activity,
    clients,
    data,
    history,
    members,
    quorum_loss,
    splits,
    topology,
    updates,
)
from zktui.core.health.model import UNMEASURED, Health
from zktui.core.zookeeper.types import EnsembleKey, Member
from zktui.util.structs import replace

Diagnosis = Mapping[EnsembleKey, tuple[Problem, ...]]

RULES: tuple[Callable[[Facts], Iterable[Problem]], ...] = (
    splits.find_two_leaders,
    quorum_loss.find_quorum_problem,
    topology.find_separate_data,
    data.find_data_problems,
    updates.find_stuck_updates,
    members.find_missing_members,
    members.find_down_members,
    members.find_restarting_members,
    access.find_access_problems,
    history.find_repeated_problems,
    clients.find_client_problems,
    members.find_failing_sidecars,
    topology.find_voter_conflicts,
    topology.find_unlisted_servers,
    activity.find_maintenances,
    activity.find_held_rollout,
    topology.find_crowding,
    topology.find_invalid_overrides,
    topology.find_budget_problems,
)
"""Problems of the same severity keep this order."""


def diagnose(facts: Facts) -> tuple[Problem, ...]:
    """Return the ensemble's problems, worst first. This makes no request, and reads no clock."""
    problems = [members.attribute_to_rollout(problem, facts) for rule in RULES for problem in rule(facts)]
    problems = updates.defer_to_stuck_updates(problems, facts)
    return tuple(sorted(problems, key=lambda problem: problem.severity.rank))


def diagnose_all(
    view: ClusterView,
    lookups: Sequence[Lookup] = (),
    activity: Activity = NO_ACTIVITY,
    healths: Mapping[EnsembleKey, Health] | None = None,
) -> Diagnosis:
    diagnosis: dict[EnsembleKey, tuple[Problem, ...]] = {}
    for ensemble in view.ensembles:
        facts = Facts.from_view(view, ensemble, lookups, activity)
        health = (healths or {}).get(ensemble.key, UNMEASURED)
        diagnosis[ensemble.key] = diagnose(replace(facts, health=health))
    return diagnosis


def explain_members(facts: Facts) -> list[Problem]:
    """Return the members' problems that have a known cause or a quote, for an operation that waits for members.

    Such an operation reports each one for good. Only a dead node is certain before the member has been looked up.
    """
    looked_up = {lookup.name for lookup in facts.lookups if lookup.namespace == facts.ensemble.namespace}
    explained: list[Problem] = []
    for problem in diagnose(facts):
        if problem.code == updates.UPDATE_STUCK:
            continue  # The operation may be about to replace that pod, whose own problem has the fault.
        is_node_dead = problem.cause is not None and problem.cause.reason == NODE_NOT_READY
        if problem.explanation is not None and (problem.subject in looked_up or is_node_dead):
            explained.append(problem)
    return explained


def add_note(member: Member, problems: Sequence[Problem]) -> Member:
    """Return the member with the reason why it is down in the note of its report."""
    for problem in problems:
        is_own = problem.code in members.ABSENCE_CODES and problem.subject == member.pod.name
        if is_own and problem.explanation is not None:
            report = replace(member.report, note=problem.explanation, source=_name_source(problem))
            return replace(member, report=report)
    return member


def _name_source(problem: Problem) -> str:
    if problem.quote is None:
        return "Kubernetes"
    return "previous container log" if problem.quote.is_previous else "container log"
