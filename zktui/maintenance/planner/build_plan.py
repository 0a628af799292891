"""Build a maintenance plan: the node order, each member's placement, and what the PDB allows at each step.

The run is simulated on the review's snapshot. Nodes without members come first, so that members can move to nodes
that are already done. Nodes with a leader come last.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.types import Ensemble, ServerRole
from zktui.maintenance.model.keeper import KEEPER_CODE
from zktui.maintenance.model.options import HoldKind, Options
from zktui.maintenance.model.plan import NODE_NOT_FOUND_CODE, DrainAction, NodePlan, Plan, PodDrainVerdict
from zktui.maintenance.planner.failure_domains import check_crowding, check_zones
from zktui.maintenance.planner.gate_forecast import find_closed_gate
from zktui.maintenance.planner.members_first import explain_members_first
from zktui.maintenance.planner.node_order import count_elections, describe_order_reason, order_nodes
from zktui.maintenance.planner.pdb_deadlock import find_deadlocks, find_preemptions
from zktui.maintenance.planner.pending_members import explain_pending, explain_shared_wait
from zktui.maintenance.planner.preflight import (
    check_autoscalers,
    check_lease,
    check_member,
    check_member_data,
    check_termination,
)
from zktui.maintenance.planner.simulation import SimulatedMove, Simulation
from zktui.maintenance.rules.drain_filters import DrainSelection, classify_pods
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.maintenance.state.node_annotations import get_cordon_run_id
from zktui.safety.gates.data_loss import can_leave_host_path, find_volatile_data, is_on_host_path, is_only_copy
from zktui.safety.gates.down_ensembles import find_down_stop, is_ensemble_down, is_stopped_without_quorum
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.foreign_disruptions import list_waived_nodes
from zktui.safety.gates.outlook import is_replacement_awaited
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.gates.request import GateInput
from zktui.safety.gates.schedulable import LandingInput
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import Gate
from zktui.safety.model.placement import PlannedMember
from zktui.safety.model.unknown_servers import UNKNOWN_SERVER_CODE
from zktui.safety.model.ways import Way
from zktui.safety.review.clients import assess_client_impact, check_sessions, find_shortest_session_timeout
from zktui.safety.review.ensemble import check_ensemble, check_permissions
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState, build_scheduling_state
from zktui.util.natsort import natural_sort_key
from zktui.util.structs import replace
from zktui.util.text import format_count, summarize_names

_ADD_NODE_REMEDY = "add a node, or uncordon one that is not in this plan"
_MAX_COUNTED_SAVINGS = 10
"""In the worst case, the members move at every node. Simulating all of that would take quadratic time."""


def build_plan(
    snapshot: ClusterSnapshot, names: Sequence[str], options: Options, ensembles: Sequence[Ensemble]
) -> Plan:
    """Plan the drain of the named nodes. Anything that forbids it becomes a STOP finding, and nothing is raised.

    `ensembles` are all known ensembles. The plan covers those with a member on one of the nodes, or all if none has.
    The snapshot must be read with `for_gates` and `for_drain_filters`. Findings about permissions and sessions also
    need `permissions_for` and `sessions`.
    """
    requested = list(dict.fromkeys(names))
    try:
        selections = {name: classify_pods(snapshot, name, ensembles, options) for name in requested}
    except ValueError as error:
        stop = Finding(FindingLevel.STOP, f"--pod-selector: {error}", code="selector")
        return Plan(ensembles=(), nodes=(), options=options, findings=(stop,), evictions=0, elections=0)

    affected_keys = {ensemble.key for selection in selections.values() for ensemble, _, _ in selection.members}
    plan_ensembles = tuple(ensemble for ensemble in ensembles if ensemble.key in affected_keys) or tuple(ensembles)
    findings = list(_check_request(requested, options))
    if not plan_ensembles:
        findings.append(_describe_no_ensemble(snapshot, selections))
    findings += _check_cluster(snapshot, plan_ensembles, selections, options)

    order = order_nodes(snapshot, requested, plan_ensembles, terminating=list_waived_nodes(requested, options))
    simulation = Simulation(snapshot, plan_ensembles, options, selections, order=order.names).run()
    builder = _NodePlanBuilder(
        snapshot=snapshot,
        options=options,
        selections=selections,
        order=order.names,
        simulation=simulation,
        ensembles=plan_ensembles,
    )
    nodes = tuple(builder.build(name) for name in order.names)
    findings += _check_repeated_moves(simulation)
    findings += check_crowding(simulation)
    findings += check_zones(simulation)

    moved_uids = {member.pod.uid for node in nodes for member in node.members}
    moved_pods: list[Pod] = []
    session_timeouts: list[float] = []
    for ensemble in plan_ensembles:
        pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.uid in moved_uids]
        if pods and not is_ensemble_down(snapshot, ensemble):
            moved_pods += pods
            findings += check_sessions(snapshot, ensemble, assess_client_impact(pods, options))
            session_timeouts.append(find_shortest_session_timeout(snapshot, ensemble).seconds)

    moves_once = all(move.is_final for move in simulation.moves)
    plan = Plan(
        ensembles=tuple(ensemble.key for ensemble in plan_ensembles),
        nodes=nodes,
        options=options,
        findings=tuple(findings),
        evictions=len(simulation.evicted),
        elections=count_elections(snapshot, plan_ensembles, simulation.evicted),
        order_reasons=tuple(describe_order_reason(reason, moves_once=moves_once) for reason in order.reasons),
        steps=tuple(simulation.steps),
        savings=_describe_savings(simulation, requested),
        client_impact=assess_client_impact(moved_pods, options) if moved_pods else None,
        session_timeout=min(session_timeouts, default=None),
    )
    if not all(stop.needs_acknowledgment for stop in plan.stops):
        return plan
    # Nobody should accept a risk, only to learn that the run would wait anyway.
    accepting = options.acknowledge(stop.code for stop in plan.stops)
    gate_finding = find_closed_gate(snapshot, nodes, plan_ensembles, accepting)
    return plan if gate_finding is None else _add_finding(plan, gate_finding)


def _add_finding(plan: Plan, finding: Finding) -> Plan:
    """Append the finding, without its remedy if the plan already gives it."""
    if any(other.remedy == finding.remedy for other in plan.findings):
        finding = replace(finding, remedy="")
    return replace(plan, findings=(*plan.findings, finding))


def _check_request(names: Sequence[str], options: Options) -> Iterable[Finding]:
    if not names:
        yield Finding(FindingLevel.STOP, "No node is selected", "name at least one node", code="no-node")
    if options.hold.kind is HoldKind.LEAVE and len(names) > 1:
        text = "Only the last node is left cordoned. Each earlier node is held until you uncordon it"
        yield Finding(FindingLevel.INFO, text, code="hold-leave")


def _check_cluster(
    snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], selections: dict[str, DrainSelection], options: Options
) -> Iterable[Finding]:
    yield from check_permissions(snapshot)
    if snapshot.nodes.value is None:
        yield Finding(FindingLevel.STOP, snapshot.nodes.reason, code="nodes-unknown")
    members = [pod for selection in selections.values() for _, pod, _ in selection.members]
    for ensemble in ensembles:
        leaving = [pod for pod in members if ensemble.owns(pod)]
        if stop := find_down_stop(snapshot, ensemble, leaving, options.acknowledged):
            yield stop
        else:
            yield from check_ensemble(snapshot, ensemble, Way.DRAIN, leaving, options, selections.keys())
        yield from check_lease(snapshot, ensemble.namespace)
    yield from check_autoscalers(snapshot, ensembles)


def _check_repeated_moves(simulation: Simulation) -> Iterable[Finding]:
    if repeated := sum(count > 1 for count in Counter(simulation.evicted).values()):
        text = f"{format_count(repeated, 'member')} will be evicted more than once: no other node has capacity"
        loses_data = any(_loses_data_elsewhere(simulation.snapshot, move) for move in simulation.moves)
        yield Finding(FindingLevel.WARN, text, "" if loses_data else _ADD_NODE_REMEDY, code="moves-twice")


def _describe_no_ensemble(snapshot: ClusterSnapshot, selections: dict[str, DrainSelection]) -> Finding:
    """Suggest an unguarded drain only if the nodes are known to have no ZooKeeper server."""
    codes: set[str] = set()
    for selection in selections.values():
        for _, verdict in selection.others:
            codes.update(finding.code for finding in verdict.findings)

    has_server = any(code.startswith(UNKNOWN_SERVER_CODE) for code in codes)
    if has_server or any(snapshot.pods_by_node.get(name, Observation[Pods]()).value is None for name in selections):
        text = "The ensemble is unknown: no server on these nodes reported its voter list"
        status = command_hints.format_zktui("status", "--explain")
        return Finding(FindingLevel.STOP, text, status, code="no-ensemble", command=status)
    if KEEPER_CODE in codes:
        text = "No ZooKeeper ensemble was found, and zktui cannot protect the quorum of ClickHouse Keeper"
        return Finding(FindingLevel.STOP, text, code="no-ensemble")
    text = "No ZooKeeper ensemble was found, so there is no quorum to protect"
    drain = command_hints.format_kubectl("drain", *selections)
    return Finding(FindingLevel.STOP, text, drain, code="no-ensemble", command=drain)


def _describe_savings(simulation: Simulation, requested: Sequence[str]) -> str:
    """Describe the evictions and elections saved over the requested order with worst-case scheduling, or return ""."""
    snapshot = simulation.snapshot
    ensembles = simulation.ensembles
    baseline = Simulation(
        snapshot, ensembles, simulation.options, simulation.selections, order=tuple(requested), worst_case=True
    )
    baseline.run(max_evictions=len(simulation.evicted) + _MAX_COUNTED_SAVINGS)

    is_by_name = list(requested) == sorted(requested, key=natural_sort_key)  # as a selector returns them
    other = "draining by name" if is_by_name else "the listed order"
    was_cut_short = len(baseline.visits) < len(requested)
    if was_cut_short:
        return f"This order can save {_MAX_COUNTED_SAVINGS} or more evictions over {other}"

    saved_evictions = len(baseline.evicted) - len(simulation.evicted)
    baseline_elections = count_elections(snapshot, ensembles, baseline.evicted)
    saved_elections = baseline_elections - count_elections(snapshot, ensembles, simulation.evicted)
    saved: list[str] = []
    if saved_evictions > 0:
        saved.append(format_count(saved_evictions, "eviction"))
    if saved_elections > 0:
        saved.append(format_count(saved_elections, "election"))
    return f"This order saves up to {' and '.join(saved)} over {other}" if saved else ""


@dataclass(slots=True)
class _NodePlanBuilder:
    """Combines the simulation's results and the findings into the plan of each node."""

    snapshot: ClusterSnapshot
    options: Options
    selections: dict[str, DrainSelection]
    order: Sequence[str]
    simulation: Simulation
    ensembles: Sequence[Ensemble]
    _now: float = field(init=False)
    _scheduling: SchedulingState = field(init=False)

    def __post_init__(self) -> None:
        # A review evicts nothing, so it is evaluated as of the snapshot's own time. Every gate reads again later.
        self._now = max((report.at for report in self.snapshot.reports.values()), default=self.snapshot.at)
        self._scheduling = build_scheduling_state(self.snapshot)

    def build(self, name: str) -> NodePlan:
        observation = self.snapshot.target_nodes.get(name)
        node = observation.value if observation is not None else None
        visit = self.simulation.visits[name]
        others = tuple(verdict for _, verdict in self.selections[name].others)
        members = tuple(self._plan_member(name, move) for move in visit.moves)

        drained = self._scheduling.drain(name)
        selection = self.selections[name]
        findings = (
            *self._check_node(name, node, others),
            *check_termination(self.snapshot, name, self.options),
            *self._check_shared_waits(name, visit.moves),
            *find_deadlocks(self.snapshot, drained, visit.scheduling.drain(name), selection, self.options),
            *find_preemptions(drained, selection, self.snapshot.list_member_pods(self.ensembles), self.options),
        )

        plan = NodePlan(
            name=name,
            uid=node.uid if node is not None else "",
            was_cordoned=node is not None and node.unschedulable,
            members=members,
            others=others,
            findings=findings,
            needs_replacement=node is not None and is_replacement_awaited(node, self.options),
        )
        return replace(plan, findings=(*findings, *explain_members_first(self.snapshot, plan, self.options)))

    def _check_node(self, name: str, node: Node | None, others: tuple[PodDrainVerdict, ...]) -> Iterable[Finding]:
        if node is None:
            yield _explain_missing_node(name, self.snapshot, self.ensembles)
            return

        if node.ready is not True:
            text = f"Node {name} is NotReady. Its kubelet cannot stop pods, so evictions would never complete"
            action = build_out_of_service_action(name)
            remedy = "repair the node, or power it off and mark it out of service"
            yield Finding(FindingLevel.STOP, text, remedy, code="not-ready", action=action)

        if node.unschedulable and (run := get_cordon_run_id(node)):
            text = f"Node {name} was left cordoned by run {run}. Uncordon it yourself, {UNCORDON_CONDITION}"
            uncordon = command_hints.format_kubectl("uncordon", name)
            yield Finding(FindingLevel.WARN, text, uncordon, code="was-cordoned", command=uncordon)
        elif node.unschedulable:  # The user may be retiring it, as in a move to another node pool.
            yield Finding(FindingLevel.WARN, f"Node {name} is already cordoned, and stays so", code="was-cordoned")

        node_pods = self.snapshot.pods_by_node.get(name)
        if node_pods is None or node_pods.value is None:
            reason = node_pods.reason if node_pods else f"The pods on {name} were not read"
            yield Finding(FindingLevel.STOP, reason, code="pods-unknown")

        refused = sum(1 for other in others if other.action is DrainAction.REFUSE)
        if refused:
            text = f"{format_count(refused, 'pod')} on {name} cannot be evicted"
            yield Finding(FindingLevel.INFO, text, "see the finding for each pod", code="refused")

    def _plan_member(self, name: str, move: SimulatedMove) -> PlannedMember:
        member = move.member
        ensemble = move.ensemble
        pod = member.pod
        report = member.report

        verdict = next((verdict for _, other, verdict in self.selections[name].members if other.uid == pod.uid), None)
        findings = list(verdict.findings) if verdict is not None else []
        is_stopped = is_stopped_without_quorum(self.snapshot, ensemble, pod)
        if not is_stopped:
            findings += check_member(self.snapshot, ensemble, member)
        findings += check_member_data(self.snapshot, ensemble, pod, self.options)
        if not is_stopped:
            findings += self._check_placement(name, move)

        sessions = self.snapshot.sessions.get(pod.uid)
        detail = report.detail
        planned = PlannedMember(
            ensemble=ensemble.key,
            pod=pod.key,
            mode=member.role,
            voter=member.server is not None and member.server.role is ServerRole.PARTICIPANT,
            placement=move.placement,
            allowed_before=move.disruptions_allowed,
            findings=tuple(dict.fromkeys(findings)),
            connections=report.connections,
            watches=detail.watches if detail is not None else None,
            ephemerals=sessions.ephemerals if sessions is not None else None,
            pending_until=move.outlook.until if move.outlook is not None else None,
        )
        return replace(planned, gates=self._evaluate_gates(name, move, planned))

    def _evaluate_gates(self, name: str, move: SimulatedMove, planned: PlannedMember) -> tuple[Gate, ...]:
        is_left_cordoned = move.has_foreign_cordon or self.options.hold.kind is HoldKind.LEAVE
        landing = LandingInput(
            stays_cordoned=name == self.order[-1] and is_left_cordoned,
            has_foreign_cordon=move.has_foreign_cordon,
            fellows=move.fellows,
        )
        request = GateInput(
            ensemble=move.ensemble,
            pod=move.member.pod.key,
            node=name,
            options=self.options,
            holder="",
            leases={},
            planned=planned,
            landing=landing,
            waived_nodes=list_waived_nodes(self.order, self.options),
        )
        return evaluate_gates(self.snapshot, request, self._now)

    def _check_placement(self, name: str, move: SimulatedMove) -> Iterable[Finding]:
        if self.snapshot.nodes.value is None:
            return  # The placement is unknown, which the plan reports only once.

        loses_data = _loses_data_elsewhere(self.snapshot, move)
        if move.outlook is not None:
            yield from explain_pending(name, move, move.outlook, self.options, loses_data_elsewhere=loses_data)
            return

        placement = move.placement
        pod = move.member.pod.name
        later_nodes = summarize_names(move.risky_nodes, limit=2)
        if placement.caveat:
            text = f"{pod} may stay Pending until {name} is uncordoned: {placement.caveat}"
            yield Finding(FindingLevel.WARN, text, "check that you can list CSINodes", code="placement-unknown")
        if move.risky_nodes and len(move.risky_nodes) == len(placement.nodes):
            text = f"{pod} will be evicted again. It fits only on nodes that are drained later: {later_nodes}"
            yield Finding(FindingLevel.WARN, text, "" if loses_data else _ADD_NODE_REMEDY, code="moves-twice")
        elif move.risky_nodes:
            text = f"{pod} may be evicted again. It can be scheduled on a node that is drained later: {later_nodes}"
            yield Finding(FindingLevel.INFO, text, code="may-move-twice")

    def _check_shared_waits(self, name: str, moves: Sequence[SimulatedMove]) -> Iterable[Finding]:
        if self.snapshot.nodes.value is None:
            return
        for ensemble in self.ensembles:
            own_moves = [move for move in moves if move.ensemble.key == ensemble.key]
            if finding := explain_shared_wait(name, own_moves, self.options):
                yield finding


def _loses_data_elsewhere(snapshot: ClusterSnapshot, move: SimulatedMove) -> bool:
    """Return whether another node would cost the member the only copy of the data, so that no advice may add one."""
    pod = move.member.pod
    volatile = find_volatile_data(snapshot, move.ensemble, pod, leaves_node=can_leave_host_path(snapshot, pod))
    return is_on_host_path(volatile) and is_only_copy(snapshot, move.ensemble, pod)


def _explain_missing_node(name: str, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> Finding:
    observation = snapshot.target_nodes.get(name)
    if observation is None or not observation.absent:
        reason = observation.reason if observation is not None else f"Node {name} was not read"
        return Finding(FindingLevel.STOP, reason, code="node-unknown")

    members = [pod for pod in snapshot.list_member_pods(ensembles) if pod.node and _is_name_of(name, pod)]
    nodes = list(dict.fromkeys(pod.node for pod in members))
    if len(nodes) == 1:
        text = f"{name} is a member, not a node. It runs on {nodes[0]}"
        command = command_hints.format_zktui("maintain", nodes[0], "--plan")
        remedy = f"To plan the drain of that node: {command}"
    elif nodes:
        places = summarize_names(f"{pod.namespace}/{pod.name} runs on {pod.node}" for pod in members)
        text = f"{name} is a member, not a node: {places}"
        command = ""
        remedy = "name one of those nodes"
    else:
        text = f"Node {name} does not exist"
        command = remedy = command_hints.format_kubectl("get", "nodes")
    return Finding(FindingLevel.STOP, text, remedy, code=NODE_NOT_FOUND_CODE, command=command)


def _is_name_of(name: str, pod: Pod) -> bool:
    """Accept a pod's name alone, with its namespace, and as `kubectl get pods -o name` prints it."""
    return name in (pod.name, f"{pod.namespace}/{pod.name}", f"pod/{pod.name}")
