"""Predicts how the API server's eviction handler applies PDBs to one eviction.

The rules follow pods/eviction (registry/core/pod/storage) in Kubernetes 1.31 and later. docs/maintenance.md lists the
replies that were observed on 1.37.
"""

import enum
from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.objects import DisruptionBudget, Pod


class EvictionAllowance(enum.StrEnum):
    """The predicted reply to an eviction that is sent now."""

    YES = "yes"
    NO = "no"
    """The PDB allows no disruption (429)."""
    STALE = "stale"
    """The PDB's status is older than its spec (429)."""
    MULTIPLE_BUDGETS = "refused"
    """More than one PDB covers the pod (500)."""


class BudgetVerdict(Struct, frozen=True):
    allowance: EvictionAllowance
    reason: str
    budget: DisruptionBudget | None = None
    consumes_disruption: bool = False
    """Whether a granted eviction decrements disruptionsAllowed."""


def find_pod_budgets(pod: Pod, budgets: Iterable[DisruptionBudget]) -> tuple[DisruptionBudget, ...]:
    return tuple(budget for budget in budgets if budget.covers(pod))


def find_single_pod_budget(pod: Pod, budgets: Iterable[DisruptionBudget]) -> DisruptionBudget | None:
    """Return the pod's only PDB if it has `minAvailable`, covers no other pod, and allows no disruption.

    Storage systems such as Longhorn keep such a PDB until no pod on the node uses a volume any more.
    """
    verdict = predict_eviction(pod, budgets)
    budget = verdict.budget
    if budget is None or verdict.allowance is not EvictionAllowance.NO:
        return None
    return budget if budget.min_available and budget.expected_pods == 1 else None


def predict_eviction(pod: Pod, budgets: Iterable[DisruptionBudget]) -> BudgetVerdict:
    """Return how the API server would decide the eviction of this pod.

    A pending, finished or terminating pod is evicted regardless of any PDB. A pod that is not Ready can be evicted with
    0 disruptions allowed if enough others are healthy (IfHealthyBudget), or always (AlwaysAllow).
    """
    if pod.phase in ("Pending", "Succeeded", "Failed") or pod.is_terminating:
        return BudgetVerdict(EvictionAllowance.YES, f"PDBs do not apply to a pod that is {pod.status}")

    covering = list(find_pod_budgets(pod, budgets))
    if not covering:
        return BudgetVerdict(EvictionAllowance.YES, "no PDB covers this pod, so its eviction is always allowed")
    if len(covering) > 1:
        names = ", ".join(sorted(budget.name for budget in covering))
        reason = f"multiple PDBs cover this pod ({names}), so the API server rejects its eviction"
        return BudgetVerdict(EvictionAllowance.MULTIPLE_BUDGETS, reason, covering[0])

    return _apply_budget(pod, covering[0])


def _apply_budget(pod: Pod, budget: DisruptionBudget) -> BudgetVerdict:
    counts = f"({budget.current_healthy} healthy, minimum {budget.desired_healthy})"
    if not pod.ready:
        if budget.unhealthy_policy == "AlwaysAllow":
            reason = f"PDB {budget.name} allows evicting pods that are not Ready (AlwaysAllow)"
            return BudgetVerdict(EvictionAllowance.YES, reason, budget)
        if budget.is_current and budget.current_healthy >= budget.desired_healthy and budget.desired_healthy > 0:
            reason = f"PDB {budget.name} allows evicting this pod, which is not Ready {counts}"
            return BudgetVerdict(EvictionAllowance.YES, reason, budget)

    if budget.error:
        return BudgetVerdict(EvictionAllowance.NO, f"PDB {budget.name} allows 0 disruptions: {budget.error}", budget)
    if not budget.is_current:
        observed = budget.observed_generation
        generation = budget.generation
        reason = f"PDB {budget.name} has a stale status (observedGeneration {observed}, generation {generation})"
        return BudgetVerdict(EvictionAllowance.STALE, reason, budget)
    if budget.disruptions_allowed < 1:
        reason = f"PDB {budget.name} allows 0 disruptions {counts}"
        return BudgetVerdict(EvictionAllowance.NO, reason, budget)
    reason = f"PDB {budget.name} allows {budget.describe_allowed()} {counts}"
    return BudgetVerdict(EvictionAllowance.YES, reason, budget, consumes_disruption=True)
