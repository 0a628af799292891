"""Disruptions by others: their taints, their cordons, and pods that somebody else has condemned."""

from __future__ import annotations

from collections.abc import Iterable

from zktui.core.kube.objects import Node, Taint
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.state.run_state import Reason, Turn

KURED_TAINT = "weave.works/kured-node-reboot"
DISRUPTION_TAINTS = frozenset(
    {
        "ToBeDeletedByClusterAutoscaler",
        "karpenter.sh/disrupted",
        "karpenter.sh/disruption",
        "node.kubernetes.io/out-of-service",
        "node.cloudprovider.kubernetes.io/shutdown",
        "cloud.google.com/impending-node-termination",
        "aws-node-termination-handler/spot-itn",
        "aws-node-termination-handler/scheduled-maintenance",
        KURED_TAINT,
    }
)
"""Taint keys by which other programs announce that they take a node away."""


def _describe_notice(taint: Taint) -> str:
    """Describe a taint that only announces a possible later disruption, and so never pauses a run. Else return ""."""
    if taint.key == "DeletionCandidateOfClusterAutoscaler":
        return "an autoscaler may remove it"
    if taint.key == KURED_TAINT and taint.effect == "PreferNoSchedule":
        return "kured is waiting to reboot it"
    return ""


def candidates(facts: Facts, nodes: Iterable[str]) -> tuple[Reason, ...]:
    """Of these nodes the ones that somebody may take away later."""
    found: list[Reason] = []
    for name in sorted(set(nodes)):
        node = _node(facts, name)
        for taint in node.taints if node is not None else ():
            if notice := _describe_notice(taint):
                code = "kured" if taint.key == KURED_TAINT else "candidate"
                found.append(Reason(code, name, f"{tainted(name, taint.key).text}: {notice}"))
    return tuple(found)


def strangers(facts: Facts, ensemble: Ensemble, evicted: frozenset[str]) -> tuple[Reason, ...]:
    """What others are doing to this ensemble; pods in `evicted` (UIDs) are ours."""
    found: list[Reason] = []
    pods = facts.members_pods(ensemble)
    for pod in pods:
        if pod.disruption_target and pod.uid not in evicted:
            text = f"{pod.name} is being disrupted by someone else ({pod.disruption_target})"
            found.append(Reason("disrupted", f"{pod.uid} {pod.disruption_target}", text))
    homes = {pod.node for pod in pods if pod.node} | set(facts.node)
    for name in sorted(homes):
        node = _node(facts, name)
        taints = node.taints if node is not None else ()
        keys = sorted({taint.key for taint in taints if not _describe_notice(taint)} & DISRUPTION_TAINTS)
        if keys:
            found.append(tainted(name, keys[0]))
    return tuple(found)


def tainted(node: str, key: str) -> Reason:
    return Reason("taint", f"{node} {key}", f"{node} carries the taint {key}")


def _node(facts: Facts, name: str) -> Node | None:
    read = facts.node.get(name)
    if read is not None and read.value is not None:
        return read.value
    return next((node for node in facts.nodes.value or () if node.name == name), None)


def watch_foreign(turn: Turn) -> None:
    """Keep which nodes others have cordoned since the run began. Those that concern nobody here are only noted."""
    _note_candidates(turn)
    listed = turn.facts.nodes
    if not listed.fresh(turn.now) or turn.state.closing is not None:
        return
    mine = {n.name for n in turn.run.nodes if n.cordoned_by_us} | turn.state.doubt
    now = frozenset(n.name for n in listed.value or () if n.unschedulable and n.name not in mine)
    before = turn.state.cordoned_before
    if before is None:
        turn.set(cordoned_before=now)
        return
    foreign = now - before
    for name in sorted(foreign - turn.state.foreign):
        turn.say("note", _cordoned(name).text)
    # One that was open in between and is cordoned again counts as new.
    turn.set(foreign=foreign, cordoned_before=before & now)


def _note_candidates(turn: Turn) -> None:
    homes = {pod.node for e in turn.state.ensembles for pod in turn.facts.members_pods(e)}
    for reason in candidates(turn.facts, homes | {n.name for n in turn.run.nodes[turn.run.current :]}):
        if turn.first_time(reason):
            turn.say("note", reason.text)


def _cordoned(name: str) -> Reason:
    return Reason("cordon", name, f"{name} was cordoned by someone else while this run is under way")


def foreign_drains(turn: Turn) -> tuple[Reason, ...]:
    """Cordons by others of nodes that are still to be drained, or that carry a member: another drain may begin."""
    drained = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.REJOIN)
    rest = {n.name for n in turn.run.nodes[turn.run.current :] if n.step not in drained}
    homes = {pod.node for e in turn.state.ensembles for pod in turn.facts.members_pods(e)}
    return tuple(_cordoned(name) for name in sorted(turn.state.foreign & (rest | homes)))
