"""Find the harm that evicted pods do if no node has room for them: they use up their PDB, or preempt a member."""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import predict_eviction
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction
from zktui.maintenance.rules.drain_filters import DrainSelection
from zktui.safety.model.acknowledgment import require_acknowledgment
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scheduling.placement import find_first_node, iter_preemption_nodes, may_preempt
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names

DEADLOCK_CODE = "pdb-deadlock"
PREEMPTION_CODE = "preempts-member"
ROOK_OSD_APP = "rook-ceph-osd"


def find_deadlocks(
    snapshot: ClusterSnapshot,
    state: SchedulingState,
    forecast: SchedulingState,
    selection: DrainSelection,
    options: Options,
) -> Iterator[Finding]:
    """Report each PDB that would block the drain of `state.drained_node` after some of its pods are already down.

    The pods must lack room both now and in the `forecast` for the node's turn, when earlier nodes have been emptied.
    """
    others = [pod for pod, verdict in selection.others if verdict.action is DrainAction.EVICT]
    others.sort(key=lambda pod: pod.key)
    members = [pod for _, pod, verdict in selection.members if verdict.action is DrainAction.EVICT]

    for namespace in sorted({pod.namespace for pod in others}):
        for budget in snapshot.get_budgets(namespace).value or ():
            covered = [pod for pod in (*others, *members) if _is_counted(pod, budget)]
            limit = budget.disruptions_allowed or max(1, budget.expected_pods - budget.desired_healthy)
            if len(covered) <= limit or covered[0] in members:
                continue
            stuck = _find_stuck(covered, state)
            if _blocks_drain(covered, stuck, limit) and _blocks_drain(covered, _find_stuck(covered, forecast), limit):
                is_certain = _is_fully_read(covered, state)
                yield _build_finding(budget, state.drained_node, stuck, limit, options, is_certain=is_certain)


def _blocks_drain(covered: Sequence[Pod], stuck: Sequence[Pod], limit: int) -> bool:
    """Return whether the stuck pods use up the PDB before the last covered pod is evicted."""
    return sum(pod is not covered[-1] for pod in stuck) >= limit


def find_preemptions(
    state: SchedulingState, selection: DrainSelection, members: Sequence[Pod], options: Options
) -> Iterator[Finding]:
    """Report each pod that fits only in a member's place. The scheduler preempts even if a PDB forbids it."""
    if state.node_errors:
        return

    verdicts = list(selection.others)
    verdicts += [(pod, verdict) for _, pod, verdict in selection.members]
    evicted = [pod for pod, verdict in verdicts if verdict.action is DrainAction.EVICT and may_preempt(pod, members)]
    uids = {member.uid for member in members}
    for pod in evicted:
        if node := find_first_node(pod, state, uids):
            state = state.move(pod, node)
        elif not pod.spec.tolerates_cordon and (nodes := set(iter_preemption_nodes(pod, state))):
            yield require_acknowledgment(_build_preemption_warning(pod, nodes, state, members), options.acknowledged)


def _build_preemption_warning(pod: Pod, nodes: set[str], state: SchedulingState, members: Sequence[Pod]) -> Finding:
    present = {other.uid for name in nodes for other in state.pods_by_node[name]}  # some have just moved there
    victims = [member.name for member in members if member.uid in present and member.spec.priority < pod.spec.priority]
    target = f"one of {summarize_names(victims)}" if len(victims) > 1 else victims[0]
    text = f"{pod.namespace}/{pod.name} fits on another node only by preempting {target}, whatever the PDB allows"
    remedy = "Free capacity on another node, or give the members a higher priority"
    return Finding(FindingLevel.WARN, text, remedy, PREEMPTION_CODE)


def _is_counted(pod: Pod, budget: DisruptionBudget) -> bool:
    """Return whether evicting the pod would use up one of the PDB's disruptions."""
    open_budget = replace(budget, disruptions_allowed=1, observed_generation=budget.generation)
    return predict_eviction(pod, (open_budget,)).consumes_disruption


def _find_stuck(pods: Sequence[Pod], state: SchedulingState) -> list[Pod]:
    """Return the pods that cannot run elsewhere. Each pod that can uses capacity on its new node."""
    for pod in pods:  # The PDB makes them leave in turn, and the scheduler counts those that are still there.
        state = state.move(pod, state.drained_node)

    stuck: list[Pod] = []
    for pod in pods:
        state = state.remove(state.drained_node, (pod,))
        if pod.owner is not None and (node := find_first_node(pod, state)):
            state = state.move(pod, node)
        else:
            stuck.append(pod)
    return stuck


def _is_fully_read(pods: Sequence[Pod], state: SchedulingState) -> bool:
    claims = {(pod.namespace, claim) for pod in pods for claim in state.build_successor(pod).spec.claims}
    return not state.node_errors and not state.query_errors and claims <= state.volumes.keys()


def _build_finding(
    budget: DisruptionBudget, node: str, stuck: Sequence[Pod], limit: int, options: Options, *, is_certain: bool
) -> Finding:
    names = summarize_names(pod.name for pod in stuck)
    allows = format_count(limit, "disruption")
    name = f"{budget.namespace}/{budget.name}"
    code = f"{DEADLOCK_CODE}:{name}"
    if not is_certain:
        text = f"The run may wait at {node}. {names} may not fit on another node, and PDB {name} allows {allows}"
        return Finding(FindingLevel.WARN, text, "check that these pods fit on another node", code)

    cause = f"{names} cannot run on another node, and PDB {name} allows only {allows}"
    if all(pod.labels.get("app") == ROOK_OSD_APP for pod in stuck):
        text = f"{cause}. The run waits at {node} until Rook replaces that PDB, as it does during a drain"
        return Finding(FindingLevel.WARN, text, "check that Ceph is healthy", code)

    text = f"The run would wait at {node} unless an operator changes the PDB. {cause}. That PDB may protect storage"
    if code in options.acknowledged:
        return Finding(FindingLevel.WARN, text, code=code, needs_acknowledgment=True)
    remedy = f"free capacity on another node, or ask the PDB's owner; or --acknowledge {code}"
    return Finding.to_acknowledge(FindingLevel.STOP, text, remedy, code)
