"""The plan of a maintenance: which node when, who goes, where to, and what the budget allows at each step.

The run is simulated with the facts of the review: empty nodes first, so that members can move to where nobody
has to go again; nodes still to come cordoned ahead, where there is room elsewhere; the nodes with a leader last.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import Ensemble, Member, ServerRole
from zktui.maintenance.gates.evaluate import Asked, judge
from zktui.maintenance.gates.remediations import out_of_service_offer
from zktui.maintenance.model.run import (
    Finding,
    Gate,
    HoldKind,
    Landing,
    Level,
    Needs,
    NodePlan,
    Options,
    Plan,
    PlannedMember,
    PodVerdict,
    Verdict,
)
from zktui.maintenance.planner.node_order import Order, elections_of, order_of
from zktui.maintenance.planner.pdb_deadlock import find_deadlocks
from zktui.maintenance.planner.preflight import (
    CLIENT_GAP,
    data_findings,
    ensemble_findings,
    member_findings,
    permission_findings,
    session_findings,
    shortest_timeout,
)
from zktui.maintenance.planner.simulation import Move, Simulation, Visit
from zktui.maintenance.planner.verdict import find_closed_gate
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.drain_filters import Selected, select
from zktui.maintenance.state.node_annotations import run_of
from zktui.util.text import format_count


def plan(facts: Facts, names: Sequence[str], options: Options, wall: float, ensembles: Sequence[Ensemble]) -> Plan:
    """Plan the drain of the named nodes. Whatever forbids it is a STOP finding; nothing is raised.

    `ensembles` are all that are known: those with a member on one of the nodes are the plan's, or all of them when none
    has. The facts need `decide`, `select`, and to be told of missing rights and of sessions `permissions`, `sessions`.
    """
    wanted = list(dict.fromkeys(names))
    try:
        chosen = {name: select(facts, name, ensembles, options) for name in wanted}
    except ValueError as error:
        stop = Finding(Level.STOP, f"--pod-selector: {error}", code="selector")
        return Plan((), (), options, (stop,), wall, 0, 0)
    touched = {e.key for selected in chosen.values() for e, _, _ in selected.members}
    mine = tuple(e for e in ensembles if e.key in touched) or tuple(ensembles)
    findings = list(_general(wanted, mine, options))
    findings += permission_findings(facts)
    if facts.nodes.value is None:
        findings.append(Finding(Level.STOP, facts.nodes.why, code="nodes-unknown"))
    for ensemble in mine:
        findings += ensemble_findings(facts, ensemble, options, moves=ensemble.key in touched)
    order = order_of(facts, wanted, mine)
    walked = _best_walk(facts, mine, options, chosen, order)
    review = _Review(facts, options, chosen, order.names, walked, mine)
    nodes = tuple(review.node(name) for name in order.names)
    again = len(walked.evicted) - len(set(walked.evicted))
    if again:
        text = (
            f"{again} member{'s are' if again > 1 else ' is'} evicted twice: no other room while the nodes are drained"
        )
        findings.append(Finding(Level.WARN, text, "one more node that is not drained", "moves-twice"))
    moves = [e for e in mine if any(m.ensemble == e.key for node in nodes for m in node.members)]
    findings += [finding for ensemble in moves for finding in session_findings(facts, ensemble)]
    result = Plan(
        tuple(e.key for e in mine),
        nodes,
        options,
        tuple(findings),
        wall,
        len(walked.evicted),
        elections_of(facts, mine, walked.evicted),
        order.reasons,
        tuple(walked.steps),
        _saves(walked, facts, mine, options, chosen, wanted),
        CLIENT_GAP if moves else 0.0,
        min((shortest_timeout(facts, e)[0] for e in moves), default=None),
    )
    closed = find_closed_gate(facts, nodes, mine, options) if result.go else None
    return result if closed is None else replace(result, findings=(*result.findings, closed))


def _general(names: Sequence[str], ensembles: Sequence[Ensemble], options: Options) -> Iterable[Finding]:
    if not names:
        yield Finding(Level.STOP, "no node was named", "name a node", "no-node")
    if not ensembles:
        text = "no ZooKeeper ensemble is known here: there is no quorum to keep"
        drain = command_hints.format_kubectl("drain", *names)
        yield Finding(Level.STOP, text, drain, "no-ensemble", command=drain)
    if options.hold.kind is HoldKind.LEAVE and len(names) > 1:
        text = "only the last node is left cordoned; before, each is held until you uncordon it"
        yield Finding(Level.INFO, text, code="hold-leave")


def _best_walk(
    facts: Facts, ensembles: Sequence[Ensemble], options: Options, chosen: dict[str, Selected], order: Order
) -> Simulation:
    """With the nodes cordoned ahead that keep members from moving twice, as long as none is worse off by it."""
    best = Simulation(facts, ensembles, options, chosen, order.names).walk()
    if not options.cordon_ahead or not best.risky:
        return best
    plain = best
    tries = [best.risky, *(frozenset({name}) for name in order.names if name in best.risky)]
    for added in tries:
        ahead = best.ahead | added
        tried = Simulation(facts, ensembles, options, chosen, order.names, ahead).walk()
        if tried.waiting <= plain.waiting and len(tried.evicted) <= len(plain.evicted):
            best = tried
            if ahead >= plain.risky:
                break
    return best


def _saves(
    walked: Simulation,
    facts: Facts,
    ensembles: Sequence[Ensemble],
    options: Options,
    chosen: dict[str, Selected],
    given: Sequence[str],
) -> str:
    """Against the order given, if members land there as unluckily as the scheduler may choose."""
    theirs = Simulation(facts, ensembles, options, chosen, tuple(given), unlucky=True).walk().evicted
    moves = len(theirs) - len(walked.evicted)
    elections = elections_of(facts, ensembles, theirs) - elections_of(facts, ensembles, walked.evicted)
    saved = [
        format_count(number, what) for number, what in ((moves, "eviction"), (elections, "election")) if number > 0
    ]
    return f"up to {' and '.join(saved)} fewer than in the order given ({', '.join(given)})" if saved else ""


@dataclass(slots=True)
class _Review:
    """Puts what was simulated, and what was found, into the plan's words."""

    facts: Facts
    options: Options
    chosen: dict[str, Selected]
    order: Sequence[str]
    walked: Simulation
    ensembles: Sequence[Ensemble]
    _now: float = field(init=False)

    def __post_init__(self) -> None:
        # A review is no decision to evict: it is judged as of the survey's own moment, and every gate reads again.
        self._now = max((r.at for r in self.facts.reports.values()), default=self.facts.at)

    def node(self, name: str) -> NodePlan:
        read = self.facts.node.get(name)
        node = read.value if read is not None else None
        visit = self.walked.visits[name]
        others = tuple(verdict for _, verdict in self.chosen[name].others)
        members = tuple(self._planned(name, move) for move in visit.moves)
        findings = (*self._node_findings(name, node, others), *_ahead(visit), *self._two_waiting(name, members))
        findings += tuple(find_deadlocks(self.facts, name, self.chosen[name], self.options))
        return NodePlan(
            name,
            node.uid if node is not None else "",
            node is not None and node.unschedulable,
            members,
            others,
            findings,
            visit.ahead,
        )

    def _node_findings(self, name: str, node: Node | None, others: tuple[PodVerdict, ...]) -> Iterable[Finding]:
        read = self.facts.node.get(name)
        if node is None:
            absent = read is not None and read.absent
            why = f"node {name} does not exist" if absent else (read.why if read else f"node {name} was not read")
            code = "node-not-found" if absent else "node-unknown"
            look = command_hints.format_kubectl("get", "nodes") if absent else ""
            yield Finding(Level.STOP, why, look, code, command=look)
            return
        if node.ready is not True:
            text = f"{name} is not Ready: its kubelet can't end pods, so an eviction would never complete"
            action = out_of_service_offer(name)
            yield Finding(Level.STOP, text, f"bring it back; or {action.text}", "not-ready", action=action)
        if node.unschedulable:
            run = run_of(node)
            who = f" by run {run}" if run else ""
            text = f"{name} was cordoned before{who}: this run does not uncordon it"
            uncordon = command_hints.format_kubectl("uncordon", name)
            yield Finding(Level.WARN, text, uncordon, "was-cordoned", command=uncordon)
        listed = self.facts.on_node.get(name)
        if listed is None or listed.value is None:
            yield Finding(Level.STOP, listed.why if listed else f"pods on {name} were not read", code="pods-unknown")
        refused = sum(1 for other in others if other.verdict is Verdict.REFUSE)
        if refused:
            text = f"{refused} other pod{'s' if refused > 1 else ''} on {name} can't be evicted with these options"
            yield Finding(Level.INFO, text, "the options named beside each", "refused")

    def _planned(self, name: str, move: Move) -> PlannedMember:
        member, ensemble = move.member, move.ensemble
        pod, report = member.pod, member.report
        verdict = next((v for _, p, v in self.chosen[name].members if p.uid == pod.uid), None)
        findings = [*(verdict.findings if verdict is not None else ())]
        findings += member_findings(self.facts, ensemble, member, self.options)
        findings += data_findings(self.facts, ensemble, pod, self.options, leaves_node=not move.found.waits)
        findings += self._landing_findings(name, move)
        sessions = self.facts.sessions.get(pod.uid)
        detail = report.detail
        planned = PlannedMember(
            ensemble.key,
            pod.key,
            member.role,
            member.server is not None and member.server.role is ServerRole.PARTICIPANT,
            move.found,
            move.allowed,
            tuple(dict.fromkeys(findings)),
            connections=report.connections,
            watches=detail.watches if detail is not None else None,
            ephemerals=sessions.ephemerals if sessions is not None else None,
        )
        return replace(planned, gates=self._gates(name, ensemble, member, planned))

    def _gates(self, name: str, ensemble: Ensemble, member: Member, planned: PlannedMember) -> tuple[Gate, ...]:
        asked = Asked(
            ensemble,
            member.pod.key,
            name,
            self.options,
            "",
            {},
            planned,
            stays_cordoned=self._stays(name),
        )
        return judge(self.facts, asked, self._now)

    def _stays(self, name: str) -> bool:
        return name == self.order[-1] and self.options.hold.kind is HoldKind.LEAVE

    def _landing_findings(self, name: str, move: Move) -> Iterable[Finding]:
        found: Landing = move.found
        if self.facts.nodes.value is None:
            return  # where it lands is not known, which the plan says once
        if found.waits:
            tied = f": its volume is tied to {name}" if found.tied else ""
            end = "until someone uncordons a node for it" if self._stays(name) else f"until {name} is uncordoned"
            text = f"nowhere to land{tied}: it stays Pending {end}, and one member fewer may be lost meanwhile"
            yield Finding(Level.WARN, text, "add or uncordon a node for it", "no-landing")
            return
        if found.unsure:
            text = f"may have to wait for the uncordon: {found.unsure}"
            yield Finding(Level.WARN, text, "CSINodes that can be read", "landing-unsure")
        if move.risky and len(move.risky) == len(found.nodes):
            text = f"can land only on {', '.join(move.risky)}, still to be drained: it will be evicted again"
            yield Finding(Level.WARN, text, "one more node that is not drained", "moves-twice")
        elif move.risky:
            text = f"may land on {', '.join(move.risky)}, still to be drained: it would be evicted again there"
            yield Finding(Level.WARN, text, "leave out --no-cordon-ahead", "may-move-twice")

    def _two_waiting(self, name: str, members: tuple[PlannedMember, ...]) -> tuple[Finding, ...]:
        """After one that waits for this node's uncordon the settled gate lets no other of its ensemble go."""
        found: list[Finding] = []
        for ensemble in self.ensembles:
            mine = (m for m in members if m.ensemble == ensemble.key)
            waits = [m.pod.name for m in mine if m.landing.known and m.landing.waits]
            if len(waits) > 1:
                who = f"{' and '.join(waits)} are {'both' if len(waits) == 2 else 'all'} on {name}"
                text = f"{who} and have nowhere to go: it cannot be drained"
                found.append(Finding(Level.STOP, text, "a node that can take one of them", "two-waiting"))
        return tuple(found)


def _ahead(visit: Visit) -> Iterable[Finding]:
    if visit.ahead:
        who = ", ".join(move.member.pod.name for move in visit.moves)
        text = f"{', '.join(visit.ahead)}: cordoned ahead, so that {who} can't land where it would be evicted again"
        yield Finding(Level.INFO, text, "--no-cordon-ahead", "cordon-ahead", needs=Needs.OPTION)
