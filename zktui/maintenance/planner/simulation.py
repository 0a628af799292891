"""Simulate a run: members move, nodes are uncordoned, and PDBs are used up and recover."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec import Struct

from zktui.core.advice.crowding import CrowdedNode, find_crowded_nodes
from zktui.core.kube.objects import DisruptionBudget, Pod
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, predict_eviction
from zktui.core.zookeeper.quorum import QuorumHealth, resolve_voter_view
from zktui.core.zookeeper.quorum_verifier import compute_margin, min_quorum_size
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member, ServerMode, ServerRole, VoterView
from zktui.maintenance.model.options import HoldKind, Options
from zktui.maintenance.model.plan import DrainAction, Placement, PlanStep, PlanStepKind
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.drain_filters import DrainSelection
from zktui.maintenance.snapshot.placement import find_placement
from zktui.maintenance.snapshot.scheduling_state import SchedulingState, build_scheduling_state
from zktui.util.structs import replace


class SimulatedMove(Struct, frozen=True):
    """One member's move off one node."""

    ensemble: Ensemble
    member: Member
    placement: Placement
    """The member's placement, without the nodes that are cordoned ahead."""
    risky_nodes: tuple[str, ...]
    """The feasible nodes that are still to be drained."""
    disruptions_allowed: int | None
    """The PDB's disruptionsAllowed just before the eviction, or None unless exactly one PDB covers the pod."""
    target: str
    """The node on which the simulation schedules the replacement pod."""
    crowded: tuple[CrowdedNode, ...] = ()
    """The ensemble's crowded nodes after the move."""


class SimulationCosts(NamedTuple):
    evictions: int
    pending_pods: int
    """The number of pods that stay Pending until an uncordon."""
    crowding_moves: int
    """The number of moves that leave a crowded node."""


class NodeVisit(Struct, frozen=True):
    """The simulated maintenance of one node."""

    moves: tuple[SimulatedMove, ...] = ()
    cordoned_ahead: tuple[str, ...] = ()
    """The nodes that are cordoned ahead just before this one."""
    risky_nodes: frozenset[str] = frozenset()
    """The nodes still to be drained that could take its members, although there is capacity elsewhere."""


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
    cordon_ahead: frozenset[str] = frozenset()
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
    _cordoned: set[str] = field(default_factory=set[str])
    """The nodes that the run has cordoned ahead at this point of the simulation."""
    _disruptions_allowed: dict[str, int] = field(default_factory=dict[str, int])
    """The simulated disruptionsAllowed, by PDB UID."""
    _serving: dict[EnsembleKey, set[str]] = field(default_factory=dict[EnsembleKey, set[str]])

    _scheduling: SchedulingState = field(init=False)

    def run(self, max_evictions: float = math.inf) -> Simulation:
        """Visit the nodes in order, and stop early once that many members have been evicted."""
        self._scheduling = build_scheduling_state(self.snapshot)
        for budgets in self.snapshot.budgets.values():
            self._disruptions_allowed.update((budget.uid, budget.disruptions_allowed) for budget in budgets.value or ())
        for ensemble in self.ensembles:
            voters = self._list_voters(ensemble)
            self._serving[ensemble.key] = {voter.pod.uid for voter in voters if voter.report.has_serving_role}

        for name in self.order:
            if len(self.evicted) >= max_evictions:
                break
            observation = self.snapshot.target_nodes.get(name)
            is_known = observation is not None and observation.value is not None
            self.visits[name] = self._visit_node(name) if is_known else NodeVisit()
            self._done_nodes.add(name)
        return self

    @property
    def moves(self) -> list[SimulatedMove]:
        return [move for visit in self.visits.values() for move in visit.moves]

    @property
    def costs(self) -> SimulationCosts:
        return SimulationCosts(
            evictions=len(self.evicted),
            pending_pods=sum(move.placement.needs_uncordon for move in self.moves),
            crowding_moves=sum(bool(move.crowded) for move in self.moves),
        )

    @property
    def risky_nodes(self) -> frozenset[str]:
        return frozenset(name for visit in self.visits.values() for name in visit.risky_nodes)

    def _list_voters(self, ensemble: Ensemble) -> tuple[Member, ...]:
        members = self.snapshot.list_members(ensemble)
        return tuple(
            member for member in members if member.server is not None and member.server.role is ServerRole.PARTICIPANT
        )

    def _visit_node(self, name: str) -> NodeVisit:
        members = self._list_members_to_evict(name)
        risky = {node for _, member in members for node in self._find_risky_nodes(name, member.pod)}
        ahead = tuple(sorted((risky & self.cordon_ahead) - self._cordoned, key=self.order.index))
        for node in ahead:
            self._add_node_step(node, PlanStepKind.CORDON_AHEAD)
        self._cordoned.update(ahead)

        target = self.snapshot.target_nodes[name].value
        was_cordoned = target is not None and target.unschedulable
        if not was_cordoned and name not in self._cordoned:
            self._add_node_step(name, PlanStepKind.CORDON)

        self._evict_other_pods(name)
        moves = tuple(self._move_member(name, ensemble, member) for ensemble, member in members)

        stays_cordoned = name == self.order[-1] and self.options.hold.kind is HoldKind.LEAVE
        self._add_node_step(name, PlanStepKind.HOLD)
        if not stays_cordoned:
            if not was_cordoned:
                self._add_node_step(name, PlanStepKind.UNCORDON)
            for move in moves:
                if move.placement.needs_uncordon:
                    self._rejoin(move.ensemble, move.member, name)
        self._cordoned.discard(name)
        return NodeVisit(moves, ahead, frozenset(risky))

    def _list_members_to_evict(self, name: str) -> list[tuple[Ensemble, Member]]:
        """Return the members to evict from the node at this point of the simulation, in eviction order."""
        verdicts = {pod.uid: verdict for _, pod, verdict in self.selections[name].members}
        members: list[tuple[Ensemble, Member]] = []
        for ensemble in self.ensembles:
            for member in self.snapshot.list_members(ensemble):
                verdict = verdicts.get(member.pod.uid)
                if verdict is not None and verdict.action is DrainAction.SKIP:
                    continue
                if self._current_nodes.get(member.pod.uid, member.pod.node) == name and not member.pod.is_finished:
                    members.append((ensemble, member))
        members.sort(key=lambda item: self._eviction_order_key(name, item[1]))
        return members

    def _eviction_order_key(self, name: str, member: Member) -> tuple[bool, bool, bool, str]:
        """Sort a node's members: schedulable ones first, the leader last, and observers before voters."""
        voter = member.server is None or member.server.role is ServerRole.PARTICIPANT
        return (
            self._find_placement(name, member.pod).needs_uncordon,
            member.role is ServerMode.LEADER,
            voter,
            member.pod.name,
        )

    def _build_state(self, name: str) -> SchedulingState:
        """Return the scheduling state during this node's drain, after the moves so far."""
        state = self._scheduling
        for pod in self.snapshot.list_member_pods(self.ensembles):
            if pod.uid in self._current_nodes:
                state = state.move(pod, self._current_nodes[pod.uid])

        ahead = self.cordon_ahead - self._done_nodes - {name}
        nodes = dict(state.nodes)
        for cordoned in ahead & nodes.keys():
            nodes[cordoned] = replace(nodes[cordoned], unschedulable=True)
        return replace(state, nodes=nodes).drain(name)

    def _find_placement(self, name: str, pod: Pod) -> Placement:
        return find_placement(pod, self._build_state(name))

    def _get_later_nodes(self, name: str) -> set[str]:
        return set(self.order) - self._done_nodes - {name}

    def _find_risky_nodes(self, name: str, pod: Pod) -> set[str]:
        """Return the later nodes that could take the pod although others have capacity, ignoring cordons ahead."""
        state = self._build_state(name)
        feasible = find_placement(pod, replace(state, nodes=self._scheduling.nodes)).nodes
        risky = self._get_later_nodes(name) & set(feasible)
        return risky if set(feasible) - risky else set()

    def _move_member(self, name: str, ensemble: Ensemble, member: Member) -> SimulatedMove:
        pod = member.pod
        placement = self._find_placement(name, pod)
        later = self._get_later_nodes(name)
        risky = tuple(node for node in placement.nodes if node in later)
        before = self._evict(name, pod, ensemble)
        self.evicted.append(pod.uid)

        safe_nodes = [node for node in placement.nodes if node not in later]
        candidates = [*risky, *safe_nodes] if self.worst_case else [*safe_nodes, *risky]
        members = self.snapshot.list_members(ensemble)
        fellows = Counter(self._current_nodes.get(other.pod.uid, other.pod.node) for other in members)
        target = min(candidates, key=lambda node: (not self.is_preferred(pod, node), fellows[node]), default=name)
        self._current_nodes[pod.uid] = target

        if not placement.needs_uncordon:
            self._rejoin(ensemble, member, target)
        crowded = find_crowded_nodes(members, self.snapshot.get_config(ensemble), self._current_nodes)
        return SimulatedMove(
            ensemble=ensemble,
            member=member,
            placement=placement,
            risky_nodes=risky,
            disruptions_allowed=before,
            target=target,
            crowded=crowded,
        )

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
        """Record that the member is serving again and its PDB has recovered, as the "settled" gate requires."""
        pod = member.pod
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
