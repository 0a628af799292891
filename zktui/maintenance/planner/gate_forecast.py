"""The plan's verdict, derived from the gates that the run will evaluate.

The nodes are visited in the plan's order. Each member's gates are evaluated on the review's snapshot, adjusted for
what the run itself will have done by then: it holds the Lease, and the members that it has moved are healthy,
unless they were crash-looping.
"""

from collections.abc import Sequence

from zktui.core.kube.objects import Lease, Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, NodePlan
from zktui.maintenance.model.single_pod_budgets import MEMBER_NEEDS_NODE_CODE
from zktui.maintenance.planner.members_first import list_pods_after_members
from zktui.maintenance.rules.drain_filters import BUDGET_WAITS_CODE
from zktui.safety.gates.down_ensembles import is_crashed
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions, format_terminating_code, list_waived_nodes
from zktui.safety.gates.request import GateInput
from zktui.safety.gates.restart_checks import RESTART_CODES
from zktui.safety.gates.schedulable import LandingInput
from zktui.safety.model.finding import GATE_CLOSED_CODE, LATER_GATE_CLOSED_CODE, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName
from zktui.safety.model.object_names import LEASE_NAME
from zktui.safety.model.placement import PlannedMember
from zktui.safety.review.forecast import assume_recovered
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.util.structs import replace

_SIMULATED_HOLDER = "this run"


def find_closed_gate(
    snapshot: ClusterSnapshot, nodes: Sequence[NodePlan], ensembles: Sequence[Ensemble], options: Options
) -> Finding | None:
    """Return the first gate at which the run would wait, or None if it would complete.

    A run may begin and wait before its first member eviction. One that would evict a member and get stuck later must
    be acknowledged.
    """
    snapshot = _assume_leases(snapshot, ensembles)
    # These have stops of their own, so no run starts unless they are acknowledged or gone.
    names = [node.name for node in nodes]
    codes = RESTART_CODES | set(map(format_terminating_code, names))
    options = replace(options, acknowledged=options.acknowledged | codes)
    waived = list_waived_nodes(names, options)

    moved: set[str] = set()
    recovering: set[str] = set()
    for node in nodes:
        node_snapshot = replace(snapshot, target_nodes={node.name: snapshot.target_nodes[node.name]})
        wait = (
            _find_disruption(_assume_moved(node_snapshot, ensembles, moved), node, ensembles, waived)
            or _find_blocked_pod(snapshot, node, options, recovering)
            or _find_stranded_member(node)
            or _evict_members(node_snapshot, node, ensembles, options, moved, waived)
        )
        if wait is None:
            continue
        if not moved:
            return wait
        flag = f"--acknowledge {LATER_GATE_CLOSED_CODE}"
        remedy = f"{wait.remedy}; or {flag}" if wait.remedy else flag
        return Finding.to_acknowledge(FindingLevel.WARN, wait.text, remedy, LATER_GATE_CLOSED_CODE)
    return None


def _find_disruption(
    snapshot: ClusterSnapshot, node: NodePlan, ensembles: Sequence[Ensemble], waived: frozenset[str]
) -> Finding | None:
    for ensemble in ensembles:
        if reasons := find_foreign_disruptions(snapshot, ensemble, evicted=frozenset(), waived=waived):
            text = f"The run would pause at {node.name}: {reasons[0].text}"
            return Finding(FindingLevel.WARN, text, "wait for the other disruption to end", GATE_CLOSED_CODE)
    return None


def _find_blocked_pod(
    snapshot: ClusterSnapshot, node: NodePlan, options: Options, recovering: set[str]
) -> Finding | None:
    """Find a non-member pod whose PDB allows no disruption, and which the members would wait for.

    `recovering` collects the PDBs whose unready pods get replaced.
    """
    pods = {pod.uid: pod for pod in snapshot.pods_by_node[node.name].value or ()}
    evicted = [(other, pods[other.pod.uid]) for other in node.others if other.action is DrainAction.EVICT]
    blocked: list[tuple[Pod, Finding, set[str]]] = []
    for other, pod in evicted:
        budgets = {budget.uid for budget in find_pod_budgets(pod, snapshot.get_budgets(pod.namespace).value or ())}
        if finding := next((finding for finding in other.findings if finding.code == BUDGET_WAITS_CODE), None):
            blocked.append((pod, finding, budgets))
        elif not pod.ready:
            recovering.update(budgets)

    after_members = list_pods_after_members(snapshot, node, options)
    for pod, finding, budgets in blocked:
        if not budgets & recovering and pod not in after_members:
            text = f"The run would wait at {node.name}: the PDB of {pod.namespace}/{pod.name} allows 0 disruptions"
            return Finding(FindingLevel.WARN, text, finding.remedy, GATE_CLOSED_CODE)
    return None


def _find_stranded_member(node: NodePlan) -> Finding | None:
    finding = next((finding for finding in node.findings if finding.code == MEMBER_NEEDS_NODE_CODE), None)
    if finding is None:
        return None
    text = f"The run would stop at {node.name}: a PDB holds up the drain, and a member fits on no other node"
    return Finding(FindingLevel.WARN, text, finding.remedy, GATE_CLOSED_CODE)


def _evict_members(
    snapshot: ClusterSnapshot,
    node: NodePlan,
    ensembles: Sequence[Ensemble],
    options: Options,
    moved: set[str],
    waived: frozenset[str],
) -> Finding | None:
    """Add the node's members to `moved` as the run would evict them: always the first whose gates are all open."""
    by_key = {ensemble.key: ensemble for ensemble in ensembles}
    terminating = {pod.uid for pod in snapshot.list_member_pods(ensembles) if pod.is_terminating}
    remaining = [member for member in node.members if member.pod.uid not in moved | terminating]
    leaving = {member.pod.uid for member in node.members} & terminating

    while remaining:
        current = _assume_moved(snapshot, ensembles, moved | leaving)
        closed = [
            _find_closed_member_gate(current, by_key[member.ensemble], member, node.name, options, waived)
            for member in remaining
        ]
        gate = closed[0]
        if gate is not None and None not in closed:
            text = f"The run would wait before evicting {remaining[0].pod.name}. {gate.summary}"
            return Finding(FindingLevel.WARN, text, gate.remedy, GATE_CLOSED_CODE, remedy_kind=gate.remedy_kind)
        first_open = remaining.pop(closed.index(None))
        moved.add(first_open.pod.uid)

    moved.update(leaving)
    return None


def _find_closed_member_gate(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    member: PlannedMember,
    node: str,
    options: Options,
    waived: frozenset[str],
) -> Gate | None:
    leases = {namespace: lease.value for namespace, lease in snapshot.leases.items() if lease.value is not None}
    request = GateInput(
        ensemble=ensemble,
        pod=member.pod,
        node=node,
        options=options,
        holder=_SIMULATED_HOLDER,
        leases=leases,
        planned=member,
        landing=LandingInput(is_simulated=True),
        waived_nodes=waived,
    )
    # Evidence is evaluated as of the snapshot's start. The run reads everything again before it evicts.
    gates = evaluate_gates(snapshot, request, snapshot.at)
    closed = [gate for gate in gates if not gate.is_open]
    return min(closed, key=_rank_closed_gate, default=None)


def _rank_closed_gate(gate: Gate) -> tuple[bool, bool]:
    """Rank last a gate that a flag would open, so that the flag is offered only if it is enough.

    Of the others, a threat to the quorum comes first, because it also explains why the PDB allows no disruption.
    """
    return bool(gate.resume_flags), gate.name is not GateName.QUORUM


def _assume_leases(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> ClusterSnapshot:
    """Assume that the run has acquired each of its Leases that is free."""
    namespaces = {part.namespace for ensemble in ensembles for part in ensemble.parts}
    leases = {namespace: lease for namespace, lease in snapshot.leases.items() if namespace in namespaces}
    for namespace, lease in leases.items():
        if lease.absent or (lease.value is not None and lease.value.is_expired(snapshot.timestamp)):
            leases[namespace] = Observation(lease.at, Lease(namespace, LEASE_NAME, holder=_SIMULATED_HOLDER), reason="")
    return replace(snapshot, leases=leases)


def _assume_moved(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], moved: set[str]) -> ClusterSnapshot:
    return assume_recovered(snapshot, ensembles, moved - _list_stopped(snapshot, ensembles))


def _list_stopped(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> set[str]:
    """Return the UIDs of the members whose new pods are expected to fail too."""
    return {
        member.pod.uid
        for ensemble in ensembles
        for member in snapshot.list_members(ensemble)
        if is_crashed(snapshot, ensemble, member)
    }
