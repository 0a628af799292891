"""A rolling update that waits for a pod of an outdated revision, which Kubernetes never replaces."""

from collections.abc import Iterator, Sequence

from zktui.core.advice.command_hints import format_restart, format_zktui
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import STARTUP_SECONDS, DownState, find_down_state
from zktui.core.diagnosis.problem import Cause, Problem, Severity, SubjectKind
from zktui.core.diagnosis.rules.access import MEMBER_NOT_READY
from zktui.core.diagnosis.rules.members import ABSENCE_CODES, MEMBER_RESTARTING, SIDECAR_FAILING
from zktui.core.diagnosis.rules.quorum_loss import NO_QUORUM, QUORUM_UNKNOWN, advise_on_quorum_loss
from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.kube.objects import Pod
from zktui.core.kube.stuck_update import find_stuck_pod, has_fault
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.util.structs import replace

UPDATE_STUCK = "update-stuck"

_SYMPTOM_CODES = (*ABSENCE_CODES, MEMBER_RESTARTING, MEMBER_NOT_READY, SIDECAR_FAILING)
"""The problems whose advice would repair the pod that is to be replaced."""
_ACKNOWLEDGMENTS = {
    QuorumHealth.QUORUM: "degraded",
    QuorumHealth.NO_QUORUM: NO_QUORUM,
    QuorumHealth.UNKNOWN: QUORUM_UNKNOWN,
}


def find_stuck_updates(facts: Facts) -> Iterator[Problem]:
    """Yield each stuck pod, unless zktui is at work. A rollout evicts such a pod by itself."""
    if not facts.are_pods_current:
        return

    for group in facts.ensemble.parts:
        if not group.is_statefulset or facts.activity.is_changing(group.namespace):
            continue
        members = [member for member in facts.members if group.owns(member.pod)]
        pod = find_stuck_pod(group.statefulset, [member.pod for member in members])
        stuck = next((member for member in members if member.pod is pod), None)
        if stuck is not None and _needs_replacement(stuck, group, facts):
            yield _build_problem(stuck.pod, group, members, facts)


def _needs_replacement(member: Member, group: Ensemble, facts: Facts) -> bool:
    """Return whether the template may be at fault, and neither the pod's node nor a slow start."""
    pod = member.pod
    state = find_down_state(member, facts)
    if state is DownState.NODE_DOWN:
        return False
    if state is DownState.CORDONED and pod.revision == group.statefulset.current_revision:
        return False

    since = pod.unready_since or pod.created_at or facts.timestamp
    return has_fault(pod) or facts.timestamp - since >= STARTUP_SECONDS


def _build_problem(pod: Pod, group: Ensemble, members: Sequence[Member], facts: Facts) -> Problem:
    statefulset = group.statefulset
    problem = Problem(
        code=UPDATE_STUCK,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=pod.name,
        summary=f"{pod.name} is stuck on an outdated revision",
        cause=Cause("OutdatedRevision", "OrderedReady waits for it to be Ready"),
        evidence=(f"The pod has the revision {pod.revision}, and a new pod would get another",),
        next_step=f"restart {pod.name}. Kubernetes does not replace it by itself.",
        command=format_restart(pod.namespace, pod.name),
    )
    others = (member.pod for member in members if member.pod is not pod)
    if all(other.revision == statefulset.update_revision for other in others):
        return problem

    def format_rollout(action: str, *flags: str) -> str:
        return format_zktui("rollout", action, statefulset.name, *flags, namespace=statefulset.namespace)

    view = facts.view
    if not can_advise_resuming(replace(facts.ensemble, statefulset=statefulset), members, view.config):
        next_step = "restart no member, because the voter lists allow two leaders."
        return replace(problem, next_step=next_step, command=format_rollout("status"))
    return replace(
        problem,
        next_step=f"resume the rollout. It evicts {pod.name}, and checks the restarts of the other members.",
        command=format_rollout("resume", "--acknowledge", _ACKNOWLEDGMENTS[view.quorum.health]),
        caution="If you only delete the pod, Kubernetes restarts the other members without zktui's checks.",
    )


def defer_to_stuck_updates(problems: list[Problem], facts: Facts) -> list[Problem]:
    """Give the problems that a stuck pod causes its advice. Their own is about a template that was already changed."""
    for stuck in [problem for problem in problems if problem.code == UPDATE_STUCK]:
        problems = [_defer(problem, stuck, facts) for problem in problems]
    return problems


def _defer(problem: Problem, stuck: Problem, facts: Facts) -> Problem:
    if problem.code in _SYMPTOM_CODES and problem.subject == stuck.subject:
        return replace(_take_advice(problem, stuck), is_repetition=True)

    advice = advise_on_quorum_loss(facts) if problem.code == NO_QUORUM else None
    if advice is not None and stuck.subject in (*advice.to_restore, *advice.explained):
        return replace(_take_advice(problem, stuck), evidence=(stuck.summary, *problem.evidence))
    return problem


def _take_advice(problem: Problem, stuck: Problem) -> Problem:
    quote = replace(problem.quote, advice="") if problem.quote is not None else None
    return replace(problem, next_step=stuck.next_step, command=stuck.command, quote=quote, place=None)
