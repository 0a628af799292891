"""The findings about the PDBs of an ensemble."""

from collections.abc import Iterator

from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.repairs import describe_proposed_limit
from zktui.safety.model.finding import (
    Action,
    ActionKind,
    Finding,
    FindingLevel,
)
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace


def check_budgets(
    snapshot: ClusterSnapshot, ensemble: Ensemble, namespace: str, *, has_moves: bool
) -> Iterator[Finding]:
    local_part = next(part for part in (ensemble, *ensemble.parts) if part.namespace == namespace)
    name = f"{namespace}/{local_part.name}"
    budgets = snapshot.get_budgets(namespace)
    if budgets.value is None:
        yield Finding(FindingLevel.STOP, budgets.reason, code="budgets-unknown")
        return

    pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.namespace == namespace]
    covering = {budget.name: budget for pod in pods for budget in find_pod_budgets(pod, budgets.value)}
    limit = describe_proposed_limit(ensemble, snapshot.get_config(ensemble), namespace)
    if pods and not covering:
        text = f"{name} has no PDB. Other tools can evict several members at once"
        description = f"create a PodDisruptionBudget with {limit} for {name}"
        action = Action(ActionKind.CREATE_BUDGET, name, description)
        remedy = f"{description}; or --acknowledge no-budget"
        yield replace(Finding.to_acknowledge(FindingLevel.WARN, text, remedy, "no-budget"), action=action)

    closed_level = FindingLevel.STOP if has_moves else FindingLevel.WARN
    for budget in covering.values():
        if budget.error:
            text = f"PDB {budget.name} allows 0 disruptions: {budget.error}"
            remedy = f"set an integer minAvailable on {budget.name}, which works with any controller"
            yield Finding(closed_level, text, remedy, code="budget-closed")
            continue
        if budget.unhealthy_policy == "AlwaysAllow":
            text = f"PDB {budget.name} does not protect members that are not Ready (AlwaysAllow)"
            yield Finding(
                FindingLevel.WARN, text, "set unhealthyPodEvictionPolicy: IfHealthyBudget", code="always-allow"
            )
        if budget.is_current and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
            requirement = f"{budget.expected_pods} pods, minimum {budget.desired_healthy}"
            text = f"PDB {budget.name} of {name} never allows a disruption ({requirement})"
            remedy = f"set {limit} on {budget.name}"
            yield Finding(closed_level, text, remedy, code="budget-closed")
