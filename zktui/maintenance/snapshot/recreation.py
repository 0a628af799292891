"""Whether an evicted pod is recreated, where no StatefulSet does that: its controller's name is all that is known.

A ReplicaSet makes its next pod at once, under another name; a custom set under the same one; nobody a bare pod.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.owners import BARE_POD_KIND
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import Action, ActionKind, Finding, Gate, GateName, Level, Needs, Standing
from zktui.maintenance.model.unknown_servers import Lineage, lineage_of, related

STRIMZI = "StrimziPodSet"
ROLLS = "strimzi.io/manual-rolling-update=true"
"""The annotation by which Strimzi's operator replaces a pod itself."""


def updating(crew: Ensemble, pods: Sequence[Pod]) -> str:
    """That its Deployment is replacing its pods, in words: each of its ReplicaSets is one revision."""
    sets = {pod.owner.uid for pod in pods if pod.owner is not None and crew.owns(pod)}
    if crew.controller is None or len(sets) < 2:
        return ""
    return f"{crew.owner_names[0]} is being updated: its pods are of {len(sets)} revisions"


def status_of(crew: Ensemble) -> str:
    """The command that shows how the update is getting on."""
    return command_hints.format_kubectl("rollout", "status", crew.owner_names[0], namespace=crew.namespace)


def made_again(crew: Ensemble, pod: Pod, at: float) -> Gate:
    """The gate "return" of a pod that no StatefulSet has made."""
    if crew.controller is not None and crew.controller.kind == BARE_POD_KIND:
        action = Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to evict it for good")
        why = f"{pod.name} has no controller: it will not be recreated"
        return Gate(GateName.RETURN, Standing.BLOCKED, why, at, unblock=action.text, action=action, needs=Needs.WORD)
    return Gate(GateName.RETURN, Standing.OK, f"no update in progress, {crew.owner_names[0]} recreates it", at)


def remaking_findings(ensemble: Ensemble) -> list[Finding]:
    """What the review says of such owners."""
    found: list[Finding] = []
    for crew in ensemble.owner_groups or (ensemble,):
        if crew.controller is not None and crew.controller.kind == STRIMZI:
            text = f"{crew.owner_names[0]}: its pods are evicted, and Strimzi's operator makes them again"
            found.append(Finding(Level.INFO, f"{text}; it would also replace one that has {ROLLS}", code="strimzi"))
    return found


# --- whose successor a pod is -----------------------------------------------------------------------------------------


def line_of(pod: Pod) -> Lineage | None:
    """What its successor is known by. None where that has the same name, as in all sets that number their pods."""
    if pod.owner is None or pod.name.removeprefix(f"{pod.owner.name}-").isdecimal():
        return None
    return replace(lineage_of(pod), kin=frozenset((pod.uid,)))


def learned(line: Lineage, pod: PodKey, pods: Sequence[Pod]) -> Lineage:
    """With all that there are of its kind, while it is still there: none of them is its successor."""
    return replace(line, kin=frozenset(each.uid for each in pods if related(pod, line, each)) | {pod.uid})


def successors(gone: PodKey, line: Lineage | None, pods: Sequence[Pod]) -> list[Pod]:
    if line is None:
        return [pod for pod in pods if (pod.namespace, pod.name) == (gone.namespace, gone.name) and pod.uid != gone.uid]
    return [pod for pod in pods if pod.uid not in line.kin and related(gone, line, pod)]
