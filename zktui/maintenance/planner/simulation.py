"""Simulate a run: members move, nodes are uncordoned or deleted, and PDBs are used up and recover."""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from msgspec import Struct

from zktui.core.advice.crowding import CrowdedNode, find_crowded_nodes
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, predict_eviction
from zktui.core.zookeeper.quorum import QuorumHealth, resolve_voter_view
from zktui.core.zookeeper.quorum_verifier import compute_margin, min_quorum_size
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member, ServerMode, ServerRole, VoterView
from zktui.maintenance.model.options import HoldKind, Options, Until
from zktui.maintenance.model.plan import DrainAction, PlanStep, PlanStepKind
from zktui.maintenance.planner.other_pods import place_other_pods
from zktui.maintenance.rules.drain_filters import DrainSelection
from zktui.safety.gates.down_ensembles import is_crashed, is_ensemble_down
from zktui.safety.gates.outlook import Drain, Outlook, build_replacement_node, find_outlook, is_replacement_awaited
from zktui.safety.model.placement import PendingUntil, Placement
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scheduling.node_binding import is_bound_to_node
from zktui.safety.snapshot.scheduling.placement import find_placement, find_unfit_nodes
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState, build_scheduling_state
from zktui.util.structs import replace

LOOKAHEAD_NODES = 4
"""A node's other pods are placed if it, or one of this many nodes after it, has a member. Earlier moves even out."""
MAX_KNOWN_PODS = 10_000
"""With more pods than this, only members are placed, because each pod with an affinity rule scans all the others."""


class SimulatedMove(Struct, frozen=True):
    """One member's move off one node."""

    ensemble: Ensemble
    member: Member
    placement: Placement
    risky_nodes: tuple[str, ...]
    """The feasible nodes that are still to be drained."""
    disruptions_allowed: int | None
    """The PDB's disruptionsAllowed just before the eviction, or None unless exactly one PDB covers the pod."""
    target: str
    """The node on which the simulation schedules the replacement pod."""
    crowded: tuple[CrowdedNode, ...] = ()
    """The ensemble's crowded nodes after the move."""
    is_displaced: bool = False
    """Whether the member fits on no other node only because other evicted pods are expected to take the room."""
    is_final: bool = False
    """Whether scheduling rules keep the member off every later node, whatever room those have."""
    outlook: Outlook | None = None
    """What the member waits for, or None if another node can take it."""
    fellows: tuple[str, ...] = ()
    """The ensemble's members that leave the node after this one."""
    has_foreign_cordon: bool = False


class NodeVisit(Struct, frozen=True):
    """The simulated maintenance of one node."""

    scheduling: SchedulingState
    """Where the pods are before the node's cordon."""
    moves: tuple[SimulatedMove, ...] = ()


@dataclass(slots=True)
class Simulation:
    """A simulation of one node order. Call `run` once.

    A member goes to a node with the fewest fellow members, as the scheduler prefers by default and under preferred
    anti-affinity. With `worst_case`, it goes to a node that is still to be drained whenever there is one among those.
    """

    snapshot: ClusterSnapshot
    ensembles: Sequence[Ensemble]
    options: Options
    selections: Mapping[str, DrainSelection]
    order: Sequence[str]
    worst_case: bool = False
    is_preferred: Callable[[Pod, str], bool] = lambda _pod, _node: True  # a field, not a method
    """Whether the scheduler favors a node for a pod. This takes precedence over `worst_case`."""
    steps: list[PlanStep] = field(default_factory=list[PlanStep])
    visits: dict[str, NodeVisit] = field(default_factory=dict[str, NodeVisit])
    evicted: list[str] = field(default_factory=list[str])
    """The members' UIDs in eviction order. A member that is evicted twice appears twice."""
    _current_nodes: dict[str, str] = field(default_factory=dict[str, str])
    """The node of each moved member's successor, by the original pod's UID."""
    _done_nodes: set[str] = field(default_factory=set[str])
    _replaced_nodes: set[str] = field(default_factory=set[str])
    _disruptions_allowed: dict[str, int] = field(default_factory=dict[str, int])
    """The simulated disruptionsAllowed, by PDB UID."""
    _serving: dict[EnsembleKey, set[str]] = field(default_factory=dict[EnsembleKey, set[str]])

    _scheduling: SchedulingState = field(init=False)
    """Where the pods are at this point of the simulation."""
    _moved_others: set[str] = field(default_factory=set[str])
    """The UIDs of the other pods that have been evicted so far."""

    def run(self, max_evictions: float = math.inf) -> Simulation:
        """Visit the nodes in order, and stop early once that many members have been evicted."""
        scheduling = build_scheduling_state(self.snapshot)
        # The gates hold an eviction back for a Pending member, which then no longer competes for the room.
        others = (pod for pod in scheduling.unscheduled if not any(ensemble.owns(pod) for ensemble in self.ensembles))
        self._scheduling = replace(scheduling, unscheduled=tuple(others))

        for budgets in self.snapshot.budgets.values():
            self._disruptions_allowed.update((budget.uid, budget.disruptions_allowed) for budget in budgets.value or ())
        for ensemble in self.ensembles:
            voters = self._list_voters(ensemble)
            self._serving[ensemble.key] = {voter.pod.uid for voter in voters if voter.report.has_serving_role}

        for name in self.order:
            if len(self.evicted) >= max_evictions:
                break
            observation = self.snapshot.target_nodes.get(name)
            node = observation.value if observation is not None else None
            self.visits[name] = self._visit_node(node) if node is not None else NodeVisit(self._scheduling)
            self._done_nodes.add(name)
        return self

    @property
    def moves(self) -> list[SimulatedMove]:
        return [move for visit in self.visits.values() for move in visit.moves]

    def _list_voters(self, ensemble: Ensemble) -> tuple[Member, ...]:
        members = self.snapshot.list_members(ensemble)
        return tuple(
            member for member in members if member.server is not None and member.server.role is ServerRole.PARTICIPANT
        )

    def _visit_node(self, node: Node) -> NodeVisit:
        name = node.name
        before = self._scheduling
        is_left_cordoned = name == self.order[-1] and self.options.hold.kind is HoldKind.LEAVE
        drain = Drain(
            node,
            self.options,
            has_foreign_cordon=node.unschedulable,
            stays_cordoned=is_left_cordoned or (name == self.order[-1] and node.unschedulable),
        )
        if not node.unschedulable:
            self._add_node_step(name, PlanStepKind.CORDON)
        self._scheduling = replace(before, drained_node=name)

        self._evict_other_pods(name)
        pending = self._move_other_pods(name)
        moves = tuple(self._move_members(drain))
        self._add_node_step(name, PlanStepKind.HOLD)

        if self.options.until is Until.REPLACED:
            self._delete_node(node)
        elif not node.unschedulable and not is_left_cordoned:
            self._add_node_step(name, PlanStepKind.UNCORDON)
        if name in self._scheduling.nodes:
            self._return_pods(name, pending, moves)
        return NodeVisit(before, moves)

    def _delete_node(self, node: Node) -> None:
        """Drop the node, and add a like one if the run waits for that."""
        nodes = dict(self._scheduling.nodes)
        if is_replacement_awaited(node, self.options):
            nodes[node.name] = build_replacement_node(node)
            self._replaced_nodes.add(node.name)
        else:
            nodes.pop(node.name, None)
            self._scheduling = self._scheduling.drain(node.name)
        self._scheduling = replace(self._scheduling, nodes=nodes)

    def _return_pods(self, name: str, others: Sequence[Pod], moves: Sequence[SimulatedMove]) -> None:
        """Put the pods that have waited for this node, or for its replacement, on it."""
        for pod in others:
            self._scheduling = self._scheduling.move(pod, name)
        for move in moves:
            outlook = move.outlook
            if outlook is None or outlook.obstacle is not None:
                continue
            if outlook.until in (PendingUntil.UNCORDON, PendingUntil.REPLACEMENT):
                self._scheduling = self._scheduling.move(move.member.pod, name)
                self._rejoin(move.ensemble, move.member, name)

    def _move_other_pods(self, name: str) -> list[Pod]:
        """Move the node's other pods, including those from earlier nodes. Return those that wait for the uncordon."""
        if not self._can_affect_members(name):
            return []
        others = self.selections[name].others
        self._moved_others.update(pod.uid for pod, verdict in others if verdict.action is not DrainAction.SKIP)
        leaving = [pod for pod in self._scheduling.pods_by_node.get(name, ()) if pod.uid in self._moved_others]
        leaving.sort(key=lambda pod: pod.key)

        self._scheduling = self._scheduling.remove(name, leaving)
        if sum(map(len, self._scheduling.pods_by_node.values())) > MAX_KNOWN_PODS:
            return leaving
        self._scheduling, pending = place_other_pods(leaving, self._scheduling)
        return pending

    def _can_affect_members(self, name: str) -> bool:
        position = self.order.index(name)
        upcoming = self.order[position : position + LOOKAHEAD_NODES + 1]
        members = self.snapshot.list_member_pods(self.ensembles)
        return any(self._current_nodes.get(pod.uid, pod.node) in upcoming for pod in members)

    def _move_members(self, drain: Drain) -> Iterator[SimulatedMove]:
        """Move the node's members one at a time. Each move can change where the others fit."""
        members = self._list_members_to_evict(drain.node.name)
        while members:
            members.sort(key=lambda item: self._eviction_order_key(item[1], drain.node))
            ensemble, member = members.pop(0)
            fellows = tuple(other.pod.name for owner, other in members if owner.key == ensemble.key)
            if is_ensemble_down(self.snapshot, ensemble):  # The run awaits none of its members.
                fellows = ()
            yield self._move_member(replace(drain, fellows=fellows), ensemble, member)

    def _list_members_to_evict(self, name: str) -> list[tuple[Ensemble, Member]]:
        """Return the members to evict from the node at this point of the simulation."""
        verdicts = {pod.uid: verdict for _, pod, verdict in self.selections[name].members}
        members: list[tuple[Ensemble, Member]] = []
        for ensemble in self.ensembles:
            for member in self.snapshot.list_members(ensemble):
                verdict = verdicts.get(member.pod.uid)
                if verdict is not None and verdict.action is DrainAction.SKIP:
                    continue
                if self._current_nodes.get(member.pod.uid, member.pod.node) == name and not member.pod.is_finished:
                    members.append((ensemble, member))
        return members

    def _eviction_order_key(self, member: Member, node: Node) -> tuple[bool, bool, bool, bool, str]:
        """Sort a node's members: schedulable ones first, observers before voters, the leader and bound ones last."""
        voter = member.server is None or member.server.role is ServerRole.PARTICIPANT
        return (
            find_placement(member.pod, self._scheduling).needs_uncordon,
            is_bound_to_node(member.pod, node, self._scheduling),
            member.role is ServerMode.LEADER,
            voter,
            member.pod.name,
        )

    def _get_later_nodes(self, name: str) -> set[str]:
        return set(self.order) - self._done_nodes - {name}

    def _move_member(self, drain: Drain, ensemble: Ensemble, member: Member) -> SimulatedMove:
        name = drain.node.name
        pod = member.pod
        self._scheduling = self._scheduling.remove(name, (pod,))
        placement = find_placement(pod, self._scheduling)
        placement = replace(placement, replaced=tuple(node for node in placement.nodes if node in self._replaced_nodes))
        outlook = find_outlook(pod, self._scheduling, drain) if placement.needs_uncordon else None
        later = self._get_later_nodes(name)
        risky = tuple(node for node in placement.nodes if node in later)
        is_displaced = placement.needs_uncordon and self._fits_without_moved_pods(pod)
        # What a topology spread allows depends on the scheduler's earlier choices.
        is_final = not later or (not pod.spec.spread and later <= find_unfit_nodes(pod, self._scheduling))
        before = self._evict(name, pod, ensemble)
        self.evicted.append(pod.uid)

        safe_nodes = [node for node in placement.nodes if node not in later]
        candidates = [*risky, *safe_nodes] if self.worst_case else [*safe_nodes, *risky]
        members = self.snapshot.list_members(ensemble)
        fellows = Counter(self._current_nodes.get(other.pod.uid, other.pod.node) for other in members)
        target = min(candidates, key=lambda node: (not self.is_preferred(pod, node), fellows[node]), default=name)
        self._current_nodes[pod.uid] = target

        if outlook is None:
            self._scheduling = self._scheduling.move(pod, target)
            self._rejoin(ensemble, member, target)
        elif outlook.until is PendingUntil.NEW_NODE:
            self._current_nodes[pod.uid] = f"the new node of {pod.name}"
            self._rejoin(ensemble, member, node="")
        crowded = find_crowded_nodes(members, self.snapshot.get_config(ensemble), self._current_nodes)
        return SimulatedMove(
            ensemble=ensemble,
            member=member,
            placement=placement,
            risky_nodes=risky,
            disruptions_allowed=before,
            target=target,
            crowded=crowded,
            is_displaced=is_displaced,
            is_final=is_final,
            outlook=outlook,
            fellows=drain.fellows,
            has_foreign_cordon=drain.has_foreign_cordon,
        )

    def _fits_without_moved_pods(self, pod: Pod) -> bool:
        state = self._scheduling
        for node, pods in self._scheduling.pods_by_node.items():
            if moved := [other for other in pods if other.uid in self._moved_others]:
                state = state.remove(node, moved)
        return not find_placement(pod, state).needs_uncordon

    # -- the effect of each step on the PDB and the quorum --

    def _add_node_step(self, name: str, kind: PlanStepKind) -> None:
        self.steps.append(PlanStep(name, kind))

    def _find_budget(self, pod: Pod) -> DisruptionBudget | None:
        budgets = find_pod_budgets(pod, self.snapshot.get_budgets(pod.namespace).value or ())
        return budgets[0] if len(budgets) == 1 else None

    def _evict(self, name: str, pod: Pod, ensemble: Ensemble | None) -> int | None:
        """Record an eviction and return the PDB's earlier disruptionsAllowed.

        A disruption is used up only if the API server would count the eviction.
        """
        budget = self._find_budget(pod)
        before = after = None
        waits = False
        if budget is not None:
            before = max(0, self._disruptions_allowed[budget.uid])
            verdict = predict_eviction(pod, (replace(budget, disruptions_allowed=before),))
            waits = verdict.allowance is not EvictionAllowance.YES
            self._disruptions_allowed[budget.uid] -= verdict.consumes_disruption
            after = max(0, self._disruptions_allowed[budget.uid])
        if ensemble is not None:
            self._serving[ensemble.key].discard(pod.uid)
        self._add_pod_step(
            name, PlanStepKind.EVICT, pod, ensemble, allowed_before=before, allowed_after=after, waits=waits
        )
        return before

    def _rejoin(self, ensemble: Ensemble, member: Member, node: str) -> None:
        """Record that the member is serving again and its PDB has recovered, as the "settled" gate requires.

        A member that was crash-looping, or could not start, is not expected to do better on its new pod.
        """
        pod = member.pod
        if is_crashed(self.snapshot, ensemble, member):
            return
        budget = self._find_budget(pod)
        before = None
        after = None
        if budget is not None:
            before = max(0, self._disruptions_allowed[budget.uid])
            open_budget = replace(budget, disruptions_allowed=1)
            if predict_eviction(pod, (open_budget,)).consumes_disruption:
                self._disruptions_allowed[budget.uid] += 1
            after = max(0, self._disruptions_allowed[budget.uid])

        if any(voter.pod.uid == pod.uid for voter in self._list_voters(ensemble)):
            self._serving[ensemble.key].add(pod.uid)
        self._add_pod_step(node, PlanStepKind.REJOIN, pod, ensemble, allowed_before=before, allowed_after=after)

    def _add_pod_step(
        self,
        node: str,
        kind: PlanStepKind,
        pod: Pod,
        ensemble: Ensemble | None,
        *,
        allowed_before: int | None,
        allowed_after: int | None,
        waits: bool = False,
    ) -> None:
        serving = required = None
        weighted = False
        voters = 0
        if ensemble is not None:
            config = self.snapshot.get_config(ensemble)
            weighted = config is not None and config.is_hierarchical
            voters = len(config.voters) if config is not None else 0
            is_known = self.snapshot.evaluate_quorum(ensemble, self.snapshot.at).health is not QuorumHealth.UNKNOWN
            serving = len(self._serving[ensemble.key]) if is_known else None
            required = self._count_required_voters(ensemble)

        step = PlanStep(
            node=node,
            kind=kind,
            pod=pod.name,
            namespace=pod.namespace,
            member=ensemble is not None,
            ensemble=ensemble.key if ensemble is not None else None,
            allowed_before=allowed_before,
            allowed_after=allowed_after,
            serving=serving,
            majority=required,
            waits_for_pdb=waits,
            weighted=weighted,
            voters=voters,
        )
        self.steps.append(step)

    def _count_required_voters(self, ensemble: Ensemble) -> int | None:
        """Return how many of the serving voters are needed for a quorum under the voter view of each of them."""
        config = self.snapshot.get_config(ensemble)
        if config is None:
            return None

        serving = [voter for voter in self._list_voters(ensemble) if voter.pod.uid in self._serving[ensemble.key]]
        views = [resolve_voter_view(voter, config) for voter in serving]
        ids = {voter.myid for voter in serving if voter.myid is not None}
        required = (len(ids) - compute_margin(view, ids) for view in views if view.servers)
        return max(required, default=min_quorum_size(VoterView(config.servers)))

    def _evict_other_pods(self, name: str) -> None:
        """Evict the non-member pods. PDBs that cover no member are assumed to recover before the next node."""
        allowed_before = dict(self._disruptions_allowed)
        for pod, verdict in sorted(self.selections[name].others, key=lambda item: item[0].key):
            if verdict.action is DrainAction.EVICT:
                self._evict(name, pod, ensemble=None)

        member_budget_uids = {budget.uid for budget in self._iter_member_budgets()}
        self._disruptions_allowed.update(
            (uid, allowed) for uid, allowed in allowed_before.items() if uid not in member_budget_uids
        )

    def _iter_member_budgets(self) -> Iterable[DisruptionBudget]:
        for ensemble in self.ensembles:
            for pod in self.snapshot.get_member_pods(ensemble):
                budget = self._find_budget(pod)
                if budget is not None:
                    yield budget
