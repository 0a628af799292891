"""An update of a StatefulSet's pods, as it stands in the way of anyone who moves them.

Its controller replaces pods without asking any budget; below the partition it leaves them as they are, and makes them
again from the revision that they have.
"""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core import command_hints
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.maintenance.model.run import Finding, Level
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.recreation import status_of, updating
from zktui.maintenance.state.lease import Work, holds, work_of


def under_way(owner: StatefulSet, pods: Sequence[Pod]) -> str:
    """That its controller is replacing pods, or will by itself, in words; empty when it leaves all as they are.

    An undone update has no newer revision than the one before it: only the pods tell that some are still to go.
    """
    rolls = owner.update_strategy == "RollingUpdate"
    goes = rolls and any(parse_ordinal(p.name) >= owner.first_ordinal + owner.partition for p in _old(owner, pods))
    if not goes and not owner.is_updating:
        return ""
    return f"a rolling update is in progress ({owner.updated_replicas} of {owner.replicas} updated)"


def held_update(owner: StatefulSet, pods: Sequence[Pod]) -> str:
    """That its partition keeps an update from going on, in words; empty when there is none, or it does go on."""
    old = _old(owner, pods)
    if owner.update_strategy != "RollingUpdate" or not old or under_way(owner, pods):
        return ""
    return (
        f"its update is held at partition {owner.partition}, with {', '.join(p.name for p in old)} on another revision"
    )


def _old(owner: StatefulSet, pods: Sequence[Pod]) -> tuple[Pod, ...]:
    newest = owner.update_revision
    return tuple(p for p in pods if newest and p.revision and p.revision != newest and not p.is_terminating)


def driver(facts: Facts, ensemble: Ensemble) -> str:
    """Who is rolling out an update here, by the lease, in words; empty when nobody is."""
    read = facts.leases.get(ensemble.namespace)
    lease = read.value if read is not None else None
    return holds(lease) if lease is not None and work_of(lease.holder) is Work.ROLLOUT else ""


def update_finding(facts: Facts, ensemble: Ensemble, crew: Ensemble) -> Finding | None:
    """What a review says of an update that goes on by itself, that somebody drives, or that is held and nobody does."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    pods = [pod for pod in facts.members_pods(ensemble) if crew.owns(pod)]
    if crew.controller is not None:
        replaced = updating(crew, pods)
        look = status_of(crew)
        return Finding(Level.STOP, f"{name}: {replaced}", look, "updating", command=look) if replaced else None
    owner = facts.statefulset(crew)
    if owner.value is None:
        return Finding(Level.STOP, owner.why, code="statefulset-unknown")
    owner = owner.value
    goes, held, who = under_way(owner, pods), held_update(owner, pods), driver(facts, ensemble)
    if who and (goes or held):
        look = command_hints.format_zktui("rollout", "status", owner.name, namespace=owner.namespace)
        return Finding(Level.WARN, f"{name}: {who}: a run waits until it ends", look, "updating", command=look)
    if goes:
        text = f"{name}: a rolling update is in progress, which deletes pods without asking any budget"
        look = command_hints.format_kubectl("rollout", "status", f"sts/{owner.name}", namespace=owner.namespace)
        return Finding(Level.STOP, text, look, "updating", command=look)
    if held:
        text = f"{name}: {held}, and not in progress: members keep their revision when they move"
        onward = command_hints.format_zktui("rollout", "resume", owner.name, namespace=owner.namespace)
        undo = "" if owner.update_revision == owner.current_revision else ", or undo"
        return Finding(Level.WARN, text, f"{onward}{undo}", "update-held", command=onward)
    return None
