"""Find drains that can never finish, because pods with nowhere else to run use up their PDB."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import predict_eviction
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.drain_filters import DrainSelection
from zktui.maintenance.snapshot.placement import find_first_node
from zktui.maintenance.snapshot.scheduling_state import SchedulingState
from zktui.util.text import format_count, summarize_names

DEADLOCK_CODE = "pdb-deadlock"


def find_deadlocks(
    snapshot: ClusterSnapshot, state: SchedulingState, selection: DrainSelection, options: Options
) -> Iterator[Finding]:
    """Report each PDB that would block the drain of `state.drained_node` after some of its pods are already down."""
    others = sorted(
        (pod for pod, verdict in selection.others if verdict.action is DrainAction.EVICT), key=lambda p: p.key
    )
    members = [pod for _, pod, verdict in selection.members if verdict.action is DrainAction.EVICT]
    for namespace in sorted({pod.namespace for pod in others}):
        for budget in snapshot.get_budgets(namespace).value or ():
            covered = [pod for pod in (*others, *members) if _is_counted(pod, budget)]
            limit = budget.disruptions_allowed or max(1, budget.expected_pods - budget.desired_healthy)
            if len(covered) <= limit or covered[0] in members:
                continue
            stuck = _find_stuck(covered, state)
            # The drain blocks if the stuck pods use up the PDB before the last covered pod is evicted.
            if sum(pod is not covered[-1] for pod in stuck) >= limit:
                is_certain = _is_fully_read(covered, state)
                yield _build_finding(budget, state.drained_node, stuck, limit, options, is_certain=is_certain)


def _is_counted(pod: Pod, budget: DisruptionBudget) -> bool:
    """Return whether evicting the pod would use up one of the PDB's disruptions."""
    open_budget = replace(budget, disruptions_allowed=1, observed_generation=budget.generation)
    return predict_eviction(pod, (open_budget,)).consumes_disruption


def _find_stuck(pods: Sequence[Pod], state: SchedulingState) -> list[Pod]:
    """Return the pods that cannot run elsewhere. Each pod that can uses capacity on its new node."""
    stuck: list[Pod] = []
    for pod in pods:
        if pod.owner is not None and (node := find_first_node(pod, state)):
            state = state.move(pod, node)
        else:
            stuck.append(pod)
    return stuck


def _is_fully_read(pods: Sequence[Pod], state: SchedulingState) -> bool:
    claims = {(pod.namespace, claim) for pod in pods for claim in pod.spec.claims}
    return not state.node_errors and not state.query_errors and claims <= state.volumes.keys()


def _build_finding(
    budget: DisruptionBudget, node: str, stuck: Sequence[Pod], limit: int, options: Options, *, is_certain: bool
) -> Finding:
    names, allows = summarize_names(pod.name for pod in stuck), format_count(limit, "disruption")
    name = f"{budget.namespace}/{budget.name}"
    code = f"{DEADLOCK_CODE}:{name}"
    if not is_certain:
        text = f"Draining {node} may deadlock. {names} may not fit on another node, and PDB {name} allows {allows}"
        return Finding(FindingLevel.WARN, text, "check that these pods fit on another node", code)
    text = f"Draining {node} would deadlock. {names} cannot run on another node, and PDB {name} allows only {allows}"
    if code in options.acknowledged:
        return Finding(FindingLevel.WARN, text, code=code, needs_acknowledgment=True)
    remedy = f"free capacity on another node, or relax the PDB; or --acknowledge {code}"
    return Finding.to_acknowledge(FindingLevel.STOP, text, remedy, code)
