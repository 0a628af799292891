"""Decides which members are worth a test that nobody has asked for, and when none may run."""

from collections.abc import Sequence

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.peer_faults import NAME_NOT_RESOLVED, PEER_UNREACHABLE, could_join
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.clients import SLOW_REQUESTS, SLOWNESS_CODES
from zktui.core.diagnosis.rules.members import MEMBER_DOWN
from zktui.core.diagnosis.suspects import MAX_SUSPECTS
from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.responses import is_looking
from zktui.core.zookeeper.types import Member

PATIENCE_SECONDS = 20.0
"""For so long a member must have been looking or slow."""
WARM_UP_SECONDS = 30.0
"""Any CPU limit throttles a JVM's start."""

_RETESTED_REASONS = (NAME_NOT_RESOLVED, PEER_UNREACHABLE)
_RESTART_REASONS = ("LivenessProbe", "StartupProbe", "Exited")
"""These say why a server has restarted, but not why it finds no leader."""


def list_looking(facts: Facts, problems: Sequence[Problem]) -> list[Member]:
    """Return the members that are looking although enough voters respond, and that only a test can explain."""
    names = {problem.subject for problem in problems if problem.code == MEMBER_DOWN and _is_unexplained(problem)}
    looking = (member for member in facts.members if member.pod.name in names and is_looking(member))
    return [member for member in looking if could_join(member, facts)][:MAX_SUSPECTS]


def _is_unexplained(problem: Problem) -> bool:
    if problem.quote is not None and problem.quote.advice:
        return False
    return problem.cause is None or problem.cause.reason in (*_RETESTED_REASONS, *_RESTART_REASONS)


def list_slow(facts: Facts, problems: Sequence[Problem]) -> list[Member]:
    """Return the members that may cause the slowness. A slow disk is no known cause, because throttling imitates it."""
    slow = [problem for problem in problems if problem.code in SLOWNESS_CODES]
    names = {problem.subject for problem in slow}
    may_be_any = any(problem.code == SLOW_REQUESTS for problem in slow)
    members = (member for member in facts.members if may_be_any or member.pod.name in names)
    return [member for member in members if _may_be_serving(member)][:MAX_SUSPECTS]


def _may_be_serving(member: Member) -> bool:
    is_late = member.report.has_timed_out and member.pod.ready
    return (member.role.is_serving or is_late) and not member.pod.is_terminating


def has_run_for(member: Member, facts: Facts, seconds: float) -> bool:
    started_at = member.pod.get_start_time(facts.get_server_container(member.pod))
    return started_at is not None and facts.timestamp - started_at >= seconds


def may_have_looked_for_long(member: Member, facts: Facts) -> bool:
    """Judge by the pod, for a command that has seen only one moment. A pod that stays Ready shows only its start."""
    unready_since = member.pod.unready_since
    is_newly_unready = unready_since is not None and facts.timestamp - unready_since < PATIENCE_SECONDS
    return has_run_for(member, facts, PATIENCE_SECONDS) and not is_newly_unready


def is_being_changed(facts: Facts) -> bool:
    """Return whether a run or a rollout is in progress, whoever has started it."""
    if facts.activity.is_changing(facts.ensemble.namespace):
        return True
    if any(_is_rolling(group.statefulset) for group in facts.ensemble.parts):
        return True

    # The rollout of an operator or a Deployment shows only in the pods.
    changes = (at for member in facts.view.members for at in (member.pod.created_at, member.pod.deleting_since))
    return any(at is not None and facts.timestamp - at < PATIENCE_SECONDS for at in changes)


def _is_rolling(statefulset: StatefulSet) -> bool:
    """The revision becomes current only once the last pod is Ready, and never under OnDelete or a partition."""
    can_finish = statefulset.update_strategy == "RollingUpdate" and not statefulset.partition
    return statefulset.is_updating or (can_finish and statefulset.current_revision != statefulset.update_revision)
