"""The remediations for a blocked run. They run only at the user's request, and only if they help and are safe.

Each is prepared from a fresh snapshot or rejected with a reason. The sources are "Non-graceful node shutdown" and
"Specifying a Disruption Budget" in the Kubernetes documentation. A StatefulSet recreates a PVC together with its pod.
"""

from collections.abc import Collection, Sequence

from zktui.core.diagnosis.budget_limit import LimitField, propose_limit
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.core.zookeeper.quorum import find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, Remediation, TaintNode
from zktui.maintenance.state.out_of_service import OUT_OF_SERVICE_ANNOTATION, build_taint, build_untaint
from zktui.safety.gates.member_health import describe_difference, find_difference
from zktui.safety.gates.repairs import (
    OUT_OF_SERVICE_TAINT,
    find_leader_name,
    find_stranded_claims,
    is_out_of_service,
)
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import summarize_names


class RemediationRejectedError(Exception):
    """The remediation cannot be carried out. The message is one clause for the user, and `code` identifies it."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code


def plan_remediation(
    action: Action,
    confirmation: str,
    snapshot: ClusterSnapshot,
    ensembles: Sequence[Ensemble],
    now: float,
    holder: str = "",
    acknowledged: Collection[str] = (),
) -> tuple[Remediation, ...]:
    """Return the changes that carry out the action, in order, or raise `RemediationRejectedError`.

    The caller must ensure that no other operation is active. `holder` is the caller's holder string for the Lease.
    """
    if confirmation != action.confirmation:
        raise RemediationRejectedError("confirmation", f'type "{action.confirmation}" to confirm')
    match action.kind:
        case ActionKind.OUT_OF_SERVICE:
            return _plan_out_of_service(action.target, snapshot, holder)
        case ActionKind.IN_SERVICE:
            return _plan_in_service(action.target, snapshot)
        case ActionKind.DISCARD_MEMBER:
            return _plan_discard(action, snapshot, ensembles, now, acknowledged)
        case ActionKind.CREATE_BUDGET:
            return _plan_budget(action.target, snapshot, ensembles)
        case _:
            raise RemediationRejectedError("run-only", f"{action.kind} is only available during a run")


def _plan_out_of_service(name: str, snapshot: ClusterSnapshot, holder: str) -> tuple[Remediation, ...]:
    """Plan the taint that force-deletes the pods of a node that is not Ready and detaches their volumes."""
    node = _require_node(name, snapshot)
    if node.ready is True:
        raise RemediationRejectedError("node-ready", f"{name} is Ready, so it cannot be taken out of service")
    if is_out_of_service(node):
        raise RemediationRejectedError(
            "already-out-of-service", f"{name} is already out of service (taint {OUT_OF_SERVICE_TAINT.key})"
        )
    return (build_taint(node, holder),)


def _plan_in_service(name: str, snapshot: ClusterSnapshot) -> tuple[Remediation, ...]:
    node = _require_node(name, snapshot)
    if not is_out_of_service(node):
        raise RemediationRejectedError("already-in-service", f"{name} is already in service")
    if OUT_OF_SERVICE_ANNOTATION not in node.annotations:
        raise RemediationRejectedError(
            "foreign-taint", f"{name} was taken out of service by someone else. Ask them to remove the taint"
        )
    if node.ready is not True:
        raise RemediationRejectedError(
            "node-not-ready", f"{name} is NotReady. It stays out of service until it is Ready"
        )
    return (build_untaint(node),)


def _require_node(name: str, snapshot: ClusterSnapshot) -> Node:
    if not snapshot.nodes.value:
        raise RemediationRejectedError("nodes-unknown", snapshot.nodes.reason or "no nodes found")
    node = next((node for node in snapshot.nodes.value if node.name == name), None)
    if node is None:
        raise RemediationRejectedError("node-not-found", f"{name} no longer exists")
    return node


def find_member(target: str, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> tuple[Ensemble, Pod]:
    """Return the ensemble and the pod that `NAMESPACE/POD` names, or raise `RemediationRejectedError`."""
    for ensemble in ensembles:
        for pod in snapshot.get_member_pods(ensemble):
            if f"{pod.namespace}/{pod.name}" == target:
                return ensemble, pod
    raise RemediationRejectedError("not-a-member", f"{target} is not a member of a known ensemble")


def _plan_discard(
    action: Action, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], now: float, acknowledged: Collection[str]
) -> tuple[Remediation, ...]:
    """Plan the deletion of a member's PVCs and pod. The caller must also check the gates for `Way.VOLUME`."""
    ensemble, pod = find_member(action.target, snapshot, ensembles)
    claims = find_stranded_claims(pod, snapshot)
    if not claims:
        raise RemediationRejectedError(
            "no-stranded-volume", f"{pod.name} has no volume that is bound to a deleted node"
        )
    _require_others_serving(pod, snapshot, ensemble, now)
    _require_accepted_source(action, snapshot, ensemble, acknowledged)
    return (*(DeleteClaim(claim) for claim in claims), DeletePod(pod.key))


def _require_accepted_source(
    action: Action, snapshot: ClusterSnapshot, ensemble: Ensemble, acknowledged: Collection[str]
) -> None:
    """A recreated member copies the leader's data, even if that is the damaged copy."""
    leader = find_leader_name(snapshot, ensemble)
    if DATA_DIFFERS in acknowledged:
        if leader != action.leader:
            raise RemediationRejectedError("leader-changed", "the leader has changed since this repair was offered")
    elif comparison := find_difference(snapshot, ensemble):
        raise RemediationRejectedError(
            DATA_DIFFERS,
            f"the new pod would copy the data of {leader or 'the leader'}. "
            f"{describe_difference(ensemble, comparison)}. "
            f"To accept this, acknowledge {DATA_DIFFERS} in the review of a node that has a member",
        )


def _require_others_serving(pod: Pod, snapshot: ClusterSnapshot, ensemble: Ensemble, now: float) -> None:
    """Require more than the quorum gate does: a copy of the data is deleted only while every other copy is up."""
    members = snapshot.list_members(ensemble)
    others = [member for member in members if member.pod.uid != pod.uid]
    down = [member.pod.name for member in others if member.pod.is_terminating or not member.report.is_serving(now)]
    down += [server.host for server in find_voters_without_pod(members, snapshot.get_config(ensemble))]
    if down:
        raise RemediationRejectedError(
            "members-down",
            f"the data of {pod.name} can only be deleted while all other members are up (down: "
            f"{summarize_names(down)})",
        )
    if not others:
        raise RemediationRejectedError("only-copy", f"no other member has a copy of the data of {pod.name}")


def _plan_budget(target: str, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> tuple[Remediation, ...]:
    ensemble = next((ensemble for ensemble in ensembles if f"{ensemble.namespace}/{ensemble.name}" == target), None)
    if ensemble is None:
        raise RemediationRejectedError("not-an-ensemble", f"{target} is not a known ensemble")
    _require_no_budget(target, snapshot, ensemble)
    selector = _require_member_selector(target, snapshot, ensemble)

    limit = propose_limit(ensemble, snapshot.get_config(ensemble))
    budget = DisruptionBudget(
        namespace=ensemble.namespace,
        name=f"{ensemble.name}-pdb",
        uid="",
        selector=selector,
        min_available=str(limit.pods) if limit.field is LimitField.MIN_AVAILABLE else "",
        max_unavailable=str(limit.pods) if limit.field is LimitField.MAX_UNAVAILABLE else "",
    )
    return (CreateBudget(budget),)


def _require_no_budget(target: str, snapshot: ClusterSnapshot, ensemble: Ensemble) -> None:
    budgets = snapshot.get_budgets(ensemble.namespace)
    if budgets.value is None:
        raise RemediationRejectedError("budgets-unknown", budgets.reason)

    covering: set[str] = set()
    for pod in snapshot.get_member_pods(ensemble):
        covering.update(budget.name for budget in find_pod_budgets(pod, budgets.value))
    if covering:
        raise RemediationRejectedError("budget-exists", f"PDB {', '.join(sorted(covering))} already covers {target}")


def _require_member_selector(target: str, snapshot: ClusterSnapshot, ensemble: Ensemble) -> Selector:
    """Return the selector for the ensemble's PDB, or raise `RemediationRejectedError` if it has no suitable one."""
    selector = ensemble.statefulset.selector
    if selector is None or not selector.requirements:
        raise RemediationRejectedError("no-selector", f"{target} has no label selector for a PDB")

    matching = [
        pod
        for pod in snapshot.list_bound_pods()
        if pod.namespace == ensemble.namespace and selector.matches(pod.labels)
    ]
    non_members = [pod.name for pod in matching if not ensemble.owns(pod)]
    if not ensemble.is_statefulset and non_members:
        raise RemediationRejectedError(
            "selector-too-wide", f"a PDB for {target} would also select {non_members[0]}, which is not a member"
        )
    return selector


def describe_remediation(change: Remediation) -> str:
    """Describe the change for the journal."""
    match change:
        case TaintNode(node, taint, present=True):
            return f"taint {node.name} with {taint.key}={taint.value}:{taint.effect}"
        case TaintNode(node, taint):
            return f"remove the taint {taint.key}:{taint.effect} from {node.name}"
        case CreateBudget(budget):
            return f"create PDB {budget.namespace}/{budget.name} with {_describe_limit(budget)}"
        case DeleteClaim(claim):
            return f"delete PVC {claim.namespace}/{claim.name} (uid {claim.uid[:8]})"
        case DeletePod(pod):
            return f"delete pod {pod.namespace}/{pod.name} (uid {pod.uid[:8]})"


def _describe_limit(budget: DisruptionBudget) -> str:
    if budget.min_available:
        return f"minAvailable {budget.min_available}"
    return f"maxUnavailable {budget.max_unavailable}"
