"""The PDB gate: the API server would allow the eviction."""

from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.safety.gates.repairs import find_uncordon_action
from zktui.safety.gates.request import GateInput, build_unknown_gate
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import format_duration, summarize_names

DISRUPTED_POD_TIMEOUT = 120
"""Seconds for which a pod in a PDB's disruptedPods counts against the PDB, unless it is deleted."""


def evaluate_budget_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate:
    """Predict the API server's decision: the pod needs a single PDB with a current status that allows a disruption."""
    name = GateName.BUDGET
    budgets = snapshot.get_budgets(pod.namespace)
    if not budgets.is_fresh(now):
        return build_unknown_gate(name, budgets, "PDB")

    verdict = predict_eviction(pod, budgets.value or ())
    at = budgets.at
    reason = verdict.reason
    message, version = request.last_rejection
    if message and verdict.budget is not None and verdict.budget.resource_version == version:
        reason = f"{reason}. Last reply: {message}"

    if verdict.allowance is EvictionAllowance.YES:
        return Gate(name, GateStatus.OK, reason, at)
    if verdict.allowance is EvictionAllowance.MULTIPLE_BUDGETS:
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy="Change the PDBs so that only one selects this pod")
    if verdict.allowance is EvictionAllowance.STALE:
        remedy = "Waiting for the disruption controller to update the PDB"
        return Gate(name, GateStatus.WAITING, reason, at, remedy=remedy)
    return _build_exhausted_budget_gate(snapshot, request, pod, verdict.budget, reason=reason, at=at)


def _build_exhausted_budget_gate(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, budget: DisruptionBudget | None, *, reason: str, at: float
) -> Gate:
    """Return the gate for a PDB that allows no disruption. It is blocked if waiting cannot change that."""
    name = GateName.BUDGET
    if budget is not None and budget.error:
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=f"Set minAvailable of PDB {budget.name} to a number")

    if budget is not None and pod.name in budget.disrupted_pods and pod.uid not in request.evicted:
        remaining = budget.disrupted_pods[pod.name] + DISRUPTED_POD_TIMEOUT - snapshot.timestamp
        if remaining > 0:
            reason = f"{reason}. A rejected eviction counts against the PDB for up to {format_duration(remaining)} more"
            return Gate(name, GateStatus.WAITING, reason, at)

    if budget is not None and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
        remedy = f"Change PDB {budget.name}, which never allows a disruption"
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=remedy)

    action = find_uncordon_action(snapshot, request.ensemble, request.node)
    if action is not None:
        return Gate.blocked_until(action, name, reason, at)

    down = _list_down_members(snapshot, request, pod, budget)
    if down and budget is not None and not request.way.can_wait:
        remedy = f"Restore {summarize_names(down)}, or let PDB {budget.name} allow more unavailable pods"
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=remedy)
    return Gate(name, GateStatus.WAITING, reason, at, remedy="Waiting for more of the PDB's pods to become Ready")


def _list_down_members(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, budget: DisruptionBudget | None
) -> list[str]:
    """Return the other members that use up the PDB, and are not merely about to become Ready."""
    others = (member for member in snapshot.list_members(request.ensemble) if member.pod.uid != pod.uid)
    down = (member.pod for member in others if not member.pod.ready and not member.report.has_serving_role)
    return [other.name for other in down if budget is not None and budget.covers(other)]
