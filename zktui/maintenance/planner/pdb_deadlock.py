"""Finds drains that can never finish, because pods with nowhere else to run use up their PDB."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import predict_eviction
from zktui.maintenance.model.run import Finding, Level, Needs, Options, Verdict
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.drain_filters import Selected
from zktui.maintenance.snapshot.placement import landing
from zktui.maintenance.snapshot.scheduling_state import Terrain, terrain_of
from zktui.util.text import format_count, join_names

CODE = "pdb-deadlock"


def find_deadlocks(facts: Facts, node: str, selected: Selected, options: Options) -> Iterator[Finding]:
    """Report each PDB that would block the drain after some of its pods are already down."""
    others = sorted((pod for pod, verdict in selected.others if verdict.verdict is Verdict.EVICT), key=lambda p: p.key)
    members = [pod for _, pod, verdict in selected.members if verdict.verdict is Verdict.EVICT]
    for namespace in sorted({pod.namespace for pod in others}):
        for budget in facts.budgets_in(namespace).value or ():
            covered = [pod for pod in (*others, *members) if _is_counted(pod, budget)]
            if len(covered) < 2 or covered[0] in members:
                continue
            terrain = terrain_of(facts, drained=node)
            stuck = _find_stuck(covered, terrain)
            limit = budget.disruptions_allowed or max(1, budget.expected_pods - budget.desired_healthy)
            # The drain blocks if the stuck pods have used up the PDB before the last covered pod's turn.
            if sum(pod is not covered[-1] for pod in stuck) >= limit:
                yield _describe(budget, node, stuck, limit, options, is_certain=_is_known(covered, terrain))


def _is_counted(pod: Pod, budget: DisruptionBudget) -> bool:
    return predict_eviction(
        pod, (replace(budget, disruptions_allowed=1, observed_generation=budget.generation),)
    ).consumes_disruption


def _find_stuck(pods: Sequence[Pod], terrain: Terrain) -> list[Pod]:
    """Return the pods that cannot run elsewhere. Each one that can takes up room on its new node."""
    stuck: list[Pod] = []
    for pod in pods:
        nodes = landing(pod, terrain).nodes if pod.owner is not None else ()
        if nodes:
            terrain = replace(terrain, pods=(*terrain.pods, replace(pod, node=nodes[0])))
        else:
            stuck.append(pod)
    return stuck


def _is_known(pods: Sequence[Pod], terrain: Terrain) -> bool:
    claims = {(pod.namespace, claim) for pod in pods for claim in pod.spec.claims}
    return not terrain.unread and not terrain.unlisted and claims <= terrain.volumes.keys()


def _describe(
    budget: DisruptionBudget, node: str, stuck: Sequence[Pod], limit: int, options: Options, *, is_certain: bool
) -> Finding:
    names, allows = join_names(pod.name for pod in stuck), format_count(limit, "disruption")
    name = f"{budget.namespace}/{budget.name}"
    code = f"{CODE}:{name}"
    if not is_certain:
        text = f"Draining {node} may deadlock: no other node is known to fit {names}, and PDB {name} allows {allows}"
        return Finding(Level.WARN, text, "check that they can run elsewhere", code)
    text = f"Draining {node} would deadlock: {names} cannot run on another node, and PDB {name} allows only {allows}"
    if code in options.acknowledged:
        return Finding(Level.WARN, text, code=code, acknowledge=True)
    remedy = f"make room on another node, or relax the PDB; to start anyway, --acknowledge {code}"
    return Finding(Level.STOP, text, remedy, code, acknowledge=True, needs=Needs.OPTION)
