"""What zktui can do about a dead end when it is asked to: never by itself, and only while it helps and harms nobody.

Each is prepared from fresh facts, or refused in words. Sources: "Non-graceful node shutdown" and "Specifying a
Disruption Budget" of the Kubernetes documentation; a claim is recreated by its StatefulSet with the pod.
"""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.kube.objects import DisruptionBudget, Node, Pod, VolumeClaim
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import POWERED_OFF, Action, ActionKind
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.node_filters import fits_volume
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, Mend, TaintNode
from zktui.maintenance.state.out_of_service import MARK, OUT_OF_SERVICE, is_out, put_back, take_out

SCALED = ("Deployment", "ReplicaSet")
"""Makers of pods that tell a budget how many there are to be; of others only their operators know it."""


class NotNow(Exception):
    """Why it is not done: one clause for people."""


def changes_for(
    action: Action, typed: str, facts: Facts, ensembles: Sequence[Ensemble], now: float, holder: str = ""
) -> tuple[Mend, ...]:
    """The changes that carry it out, in their order. Raises NotNow. Nobody else may be at work: who calls it knows.

    `holder` is who does it, by the name on the lease.
    """
    if typed != action.typed:
        raise NotNow(f"type “{action.typed}”")
    match action.kind:
        case ActionKind.OUT_OF_SERVICE:
            return _out_of_service(action.target, facts, holder)
        case ActionKind.IN_SERVICE:
            return _in_service(action.target, facts)
        case ActionKind.DISCARD_MEMBER:
            return _discard(action.target, facts, ensembles, now)
        case ActionKind.CREATE_BUDGET:
            return _budget(action.target, facts, ensembles)
        case _:
            raise NotNow(f"{action.kind} is for a run's own command")


def _out_of_service(name: str, facts: Facts, holder: str) -> tuple[Mend, ...]:
    """With this taint the pods of a node that is not Ready are deleted by force, and their volumes detached."""
    node = _node(name, facts)
    if node.ready is True:
        raise NotNow(f"{name} is Ready: it is in service")
    if is_out(node):
        raise NotNow(f"{name} is out of service already: it carries the taint {OUT_OF_SERVICE.key}")
    return (take_out(node, holder),)


def _in_service(name: str, facts: Facts) -> tuple[Mend, ...]:
    node = _node(name, facts)
    if not is_out(node):
        raise NotNow(f"{name} is in service already")
    if MARK not in node.annotations:
        raise NotNow(f"{name} was taken out of service by someone else: it is theirs to put back")
    if node.ready is not True:
        raise NotNow(f"{name} is not Ready: it stays out of service until it is back")
    return (put_back(node),)


def _node(name: str, facts: Facts) -> Node:
    if not facts.nodes.value:
        raise NotNow(facts.nodes.why or "there are no nodes")
    node = next((n for n in facts.nodes.value if n.name == name), None)
    if node is None:
        raise NotNow(f"{name} does not exist any more")
    return node


def out_of_service_offer(name: str) -> Action:
    text = f"once {name} is powered off: type “{POWERED_OFF}” to take it out of service, so that its pods are released"
    return Action(ActionKind.OUT_OF_SERVICE, name, text, POWERED_OFF)


def stranded(pod: Pod, facts: Facts) -> tuple[VolumeClaim, ...]:
    """Claims of a pod that waits whose volumes fit no node that there is; empty also when that is not known."""
    listed = facts.claims.get(pod.namespace)
    if pod.node or pod.is_terminating or not facts.nodes.value or listed is None or facts.volumes.value is None:
        return ()
    volumes = {volume.name: volume for volume in facts.volumes.value}
    found: list[VolumeClaim] = []
    for claim in listed.value or ():
        volume = volumes.get(claim.volume)
        if volume is None or claim.name not in pod.spec.claims:
            continue
        if not any(fits_volume(volume, node) for node in facts.nodes.value):
            found.append(claim)
    return tuple(found)


def discard_offer(pod: Pod, facts: Facts) -> Action | None:
    """For a member that waits for a node that is gone for good; None for any other."""
    claims = stranded(pod, facts)
    if not claims:
        return None
    names = ", ".join(claim.name for claim in claims)
    text = f"type {pod.name} to delete {names} and the pod: it comes back empty, and copies its data from the leader"
    return Action(ActionKind.DISCARD_MEMBER, f"{pod.namespace}/{pod.name}", text, pod.name)


def find_member(target: str, facts: Facts, ensembles: Sequence[Ensemble]) -> tuple[Ensemble, Pod]:
    """Return the ensemble and the pod that `NAMESPACE/POD` names. Raises NotNow."""
    for ensemble in ensembles:
        for pod in facts.members_pods(ensemble):
            if f"{pod.namespace}/{pod.name}" == target:
                return ensemble, pod
    raise NotNow(f"{target} is not a member of any ensemble here")


def _discard(target: str, facts: Facts, ensembles: Sequence[Ensemble], now: float) -> tuple[Mend, ...]:
    """Delete a member's claims and pod. The caller also has to pass the shared gates (see `run.acting`)."""
    ensemble, pod = find_member(target, facts, ensembles)
    claims = stranded(pod, facts)
    if not claims:
        raise NotNow(f"no volume of {pod.name} is tied to a node that is gone")
    _others_serve(pod, facts, ensemble, now)
    return (*(DeleteClaim(claim) for claim in claims), DeletePod(pod.key))


def _others_serve(pod: Pod, facts: Facts, ensemble: Ensemble, now: float) -> None:
    """Require more than the quorum gate does: a copy of the data is deleted only while every other copy is up."""
    others = [m for m in facts.members(ensemble) if m.pod.uid != pod.uid]
    down = [m.pod.name for m in others if m.pod.is_terminating or not m.report.is_serving(now)]
    down += [server.host for server in find_voters_without_pod(facts.members(ensemble), facts.config(ensemble))]
    if down:
        raise NotNow(f"{', '.join(down)}: not serving, and {pod.name}'s data is deleted only while all others serve")
    if not others:
        raise NotNow(f"no other member holds a copy of {pod.name}'s data")


def _budget(target: str, facts: Facts, ensembles: Sequence[Ensemble]) -> tuple[Mend, ...]:
    ensemble = next((e for e in ensembles if f"{e.namespace}/{e.name}" == target), None)
    if ensemble is None:
        raise NotNow(f"{target} is not an ensemble here")
    listed = facts.budgets_in(ensemble.namespace)
    if listed.value is None:
        raise NotNow(listed.why)
    covering = {b.name for pod in facts.members_pods(ensemble) for b in find_pod_budgets(pod, listed.value)}
    if covering:
        raise NotNow(f"{', '.join(sorted(covering))} covers it already")
    selector = ensemble.statefulset.selector
    if selector is None or not selector.requirements:
        raise NotNow(f"{target} has no selector that a budget could use")
    near = [pod for pod in facts.bound_pods() if pod.namespace == ensemble.namespace and selector.matches(pod.labels)]
    strange = [pod.name for pod in near if not ensemble.owns(pod)]
    if not ensemble.is_statefulset and strange:
        raise NotNow(f"{strange[0]} has all labels that its members have in common, and is none of them")
    least = _least_available(ensemble)
    most = "" if least else "1"
    budget = DisruptionBudget(
        ensemble.namespace, f"{ensemble.name}-pdb", "", selector=selector, min_available=least, max_unavailable=most
    )
    return (CreateBudget(budget),)


def _least_available(ensemble: Ensemble) -> str:
    """minAvailable as a number, which counts pods: a limit on those that are unavailable needs owners with a scale.
    Empty where they have one."""
    scaled = all(crew.controller is None or crew.controller.kind in SCALED for crew in ensemble.parts)
    return "" if scaled else str(max(1, ensemble.statefulset.replicas - 1))


def limit_in_words(ensemble: Ensemble) -> str:
    """What a budget made here would say."""
    least = _least_available(ensemble)
    return f"minAvailable: {least}" if least else "maxUnavailable: 1"


def words(change: Mend) -> str:
    """What is about to be done, for the journal."""
    match change:
        case TaintNode(node, taint, present=True):
            return f"taint {node.name} with {taint.key}={taint.value}:{taint.effect}"
        case TaintNode(node, taint):
            return f"take the taint {taint.key}:{taint.effect} off {node.name}"
        case CreateBudget(budget):
            return f"create the budget {budget.namespace}/{budget.name} with {_limit(budget)}"
        case DeleteClaim(claim):
            return f"delete claim {claim.namespace}/{claim.name} (uid {claim.uid[:8]}), whose node is gone"
        case DeletePod(pod):
            return f"delete pod {pod.namespace}/{pod.name} (uid {pod.uid[:8]}), so that it comes back with a new claim"


def _limit(budget: DisruptionBudget) -> str:
    return (
        f"minAvailable {budget.min_available}" if budget.min_available else f"maxUnavailable {budget.max_unavailable}"
    )
