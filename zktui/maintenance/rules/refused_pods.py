"""Tells which ordinary pods the API server refuses to evict because of a PDB that covers the pod alone."""

from collections.abc import Sequence

from zktui.core.kube.objects import DisruptionBudget
from zktui.core.kube.pdb import find_single_pod_budget
from zktui.maintenance.model.run import PodRun
from zktui.maintenance.model.single_pod_budgets import describe_remedy
from zktui.maintenance.state.run_state import StepContext, find_pod
from zktui.safety.model.eviction_result import EvictionOutcome
from zktui.util.text import format_count


def find_refusing_budget(ctx: StepContext, pod: PodRun) -> DisruptionBudget | None:
    """Return the single-pod PDB that refused this ordinary pod's latest eviction and is still closed, if any."""
    if pod.is_server or pod.last_outcome is not EvictionOutcome.BLOCKED_BY_PDB:
        return None
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    if observed is None:
        return None
    return find_single_pod_budget(observed, ctx.snapshot.get_budgets(observed.namespace).value or ())


def describe_refusal(pods: Sequence[PodRun]) -> str:
    more = f" and {format_count(len(pods) - 1, 'more pod')}" if len(pods) > 1 else ""
    return f"the eviction of {pods[0].key.qualified_name}{more} is refused"


def describe_next_action(ctx: StepContext, pods: Sequence[PodRun]) -> str:
    budget = find_refusing_budget(ctx, pods[0])
    if budget is not None:
        return describe_remedy(budget.name)
    last_reply = pods[0].last_reply or "none"
    return f"Find out why before you resume. Last reply: {last_reply}"
