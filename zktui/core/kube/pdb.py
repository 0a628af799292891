"""Predicts how the API server's eviction handler applies PDBs to one eviction.

The rules follow pods/eviction (registry/core/pod/storage) in Kubernetes 1.31 and later. docs/maintenance.md lists the
replies that were observed on 1.37.
"""

from __future__ import annotations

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


def predict_eviction(pod: Pod, budgets: Iterable[DisruptionBudget]) -> BudgetVerdict:
    """Return how the API server would decide the eviction of this pod.

    A pending, finished or terminating pod is evicted regardless of any PDB. A pod that is not Ready can be evicted with
    0 disruptions allowed if enough others are healthy (IfHealthyBudget), or always (AlwaysAllow).
    """
    if pod.phase in ("Pending", "Succeeded", "Failed") or pod.is_terminating:
        return BudgetVerdict(EvictionAllowance.YES, f"a {pod.status.lower()} pod is not counted by any budget")
    covering = list(find_pod_budgets(pod, budgets))
    if not covering:
        return BudgetVerdict(EvictionAllowance.YES, "no budget covers this pod: the server always says yes")
    if len(covering) > 1:
        names = ", ".join(sorted(budget.name for budget in covering))
        reason = f"{names} all cover this pod: the server refuses it (500)"
        return BudgetVerdict(EvictionAllowance.MULTIPLE_BUDGETS, reason, covering[0])
    budget = covering[0]
    if not pod.ready:
        if budget.unhealthy_policy == "AlwaysAllow":
            reason = f"{budget.name} lets pods that are not ready go (AlwaysAllow)"
            return BudgetVerdict(EvictionAllowance.YES, reason, budget)
        if budget.is_current and budget.current_healthy >= budget.desired_healthy and budget.desired_healthy > 0:
            reason = f"not ready, and {budget.name} has its {budget.desired_healthy} healthy without it"
            return BudgetVerdict(EvictionAllowance.YES, reason, budget)
    if budget.error:
        return BudgetVerdict(EvictionAllowance.NO, f"{budget.name} allows none: {budget.error}", budget)
    if not budget.is_current:
        observed, generation = budget.observed_generation, budget.generation
        reason = f"{budget.name}'s status is older than its specification ({observed} < {generation})"
        return BudgetVerdict(EvictionAllowance.STALE, reason, budget)
    if budget.disruptions_allowed < 1:
        reason = f"{budget.name} allows 0: needs {budget.desired_healthy} healthy, has {budget.current_healthy}"
        return BudgetVerdict(EvictionAllowance.NO, reason, budget)
    reason = f"{budget.name} allows {budget.disruptions_allowed}, status current"
    return BudgetVerdict(EvictionAllowance.YES, reason, budget, consumes_disruption=True)
