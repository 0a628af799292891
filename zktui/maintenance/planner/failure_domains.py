"""Warn about a plan that can make an ensemble depend on one node or one zone.

The scheduler may choose any zone that fits. The run is therefore simulated once for each zone, with every voter moving
into that zone whenever it can. Each simulation obeys the scheduling rules, so a warning describes a possible outcome.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct

from zktui.core import command_hints
from zktui.core.crowding import SPREAD_ACTION, find_crowded_nodes
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.types import Ensemble, VoterView
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.planner.simulation import Simulation
from zktui.util.structs import replace
from zktui.util.text import summarize_names

NODE_QUORUM_CODE = "node-quorum"
ZONE_QUORUM_CODE = "zone-quorum"
ZONE_UNKNOWN_CODE = "zone-unknown"
_ZONE_LABELS = ("topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone")


class _Voters(Struct, frozen=True):
    """An ensemble's voters before the run. Those without a pod, a node or a zone label are in no zone."""

    view: VoterView
    ids: Mapping[str, int]
    """The server id of each voter, by pod UID."""
    zones: Mapping[str, str]
    """The zone of each voter, or "", by pod UID."""

    def count_risks(self, uids: Collection[str]) -> int:
        """Return 2 if these voters form a quorum, 1 if the others merely cannot, and 0 if their loss is tolerated."""
        ids = {self.ids[uid] for uid in uids}
        return is_quorum(self.view, ids) + (not is_quorum(self.view, self.view.voters - ids))

    def list_in_zone(self, zone: str) -> set[str]:
        return {uid for uid in self.ids if self.zones[uid] == zone}

    @property
    def risk(self) -> int:
        """The highest result of `count_risks` for any zone."""
        return max((self.count_risks(self.list_in_zone(zone)) for zone in self.zones.values() if zone), default=0)


class _Concentration(Struct, frozen=True):
    """The first move of a simulation after which the ensemble depends on one zone."""

    pod: str
    zone: str
    voters: int
    is_certain: bool
    """Whether the voters that cause it can be scheduled in no other zone."""
    is_lasting: bool = False
    """Whether it remains at the end of the simulation."""


def check_crowding(simulation: Simulation) -> Iterator[Finding]:
    """Yield at most one warning for each ensemble in which one node holds enough voters to lose quorum."""
    snapshot = simulation.snapshot
    for ensemble in simulation.ensembles:
        name = f"{ensemble.namespace}/{ensemble.name}"
        now = find_crowded_nodes(snapshot.list_members(ensemble), snapshot.get_config(ensemble))
        moves = [move for move in simulation.moves if move.ensemble.key == ensemble.key]
        if now and not moves:
            command = now[0].format_command(command_hints.get_connection_flags())
            text = f"{name}: {now[0].describe()}"
            yield Finding(FindingLevel.WARN, text, f"to {SPREAD_ACTION}: {command}", NODE_QUORUM_CODE, command=command)
        elif crowded := next((move.crowded[0] for move in reversed(moves) if move.crowded), None):
            when = "after" if moves[-1].crowded else "during"
            text = (
                f"{len(crowded.pods)} of {crowded.voters} voters of {name} will be on the same node {when} the run. "
                "Losing that node would then lose quorum"
            )
            remedy = "add a spare node first" + (", or spread them as the run's last lines show" * (when == "after"))
            yield Finding(FindingLevel.WARN, text, remedy, NODE_QUORUM_CODE)


def check_zones(simulation: Simulation) -> Iterator[Finding]:
    """Yield at most one warning for each ensemble that is spread over zones, and that the run can concentrate."""
    snapshot = simulation.snapshot
    zones = {node.name: _get_zone(node) for node in snapshot.nodes.value or ()}
    for ensemble in simulation.ensembles:
        config = snapshot.get_config(ensemble)
        if config is None:
            continue
        view, members = VoterView(config.servers), snapshot.list_members(ensemble)
        ids = {m.pod.uid: m.myid for m in members if m.myid is not None and m.myid in view.voters}
        voters = _Voters(view, ids, {m.pod.uid: zones.get(m.pod.node, "") for m in members})
        if any(voters.zones.values()) and voters.risk < 2 and (finding := _check(simulation, ensemble, voters, zones)):
            yield finding


def _get_zone(node: Node) -> str:
    return next(filter(None, map(node.labels.get, _ZONE_LABELS)), "")


def _check(simulation: Simulation, ensemble: Ensemble, voters: _Voters, zones: Mapping[str, str]) -> Finding | None:
    name, moves = f"{ensemble.namespace}/{ensemble.name}", simulation.moves
    # With zonal volumes no member can leave its zone, and nothing has to be simulated.
    reachable = {
        zones[n] for move in moves for n in move.placement.nodes if zones[n] != zones.get(move.member.pod.node)
    }
    results = [found for zone in sorted(reachable - {""}) if (found := _concentrate(simulation, voters, zones, zone))]
    if results:
        worst = max(results, key=lambda result: (result.is_certain, result.is_lasting))
        duration = "" if worst.is_lasting else " during the run"
        text = (
            f"Moving {worst.pod} {'will' if worst.is_certain else 'may'} put {worst.voters} of "
            f"{len(voters.view.voters)} voters of {name} in zone {worst.zone}{duration}. "
            "An outage of that zone would then lose quorum"
        )
        remedy = "keep a spare node in each zone, and require zone spread for the pods"
        return Finding(FindingLevel.WARN, text, remedy, ZONE_QUORUM_CODE)
    for move in (move for move in moves if voters.zones.get(move.member.pod.uid) and move.member.pod.uid in voters.ids):
        if unlabeled := [node for node in move.placement.nodes if not zones[node]]:
            text = (
                f"The zone spread of {name} cannot be verified. {move.member.pod.name} may move to a node without a "
                f"zone label: {summarize_names(unlabeled, 2)}"
            )
            return Finding(FindingLevel.WARN, text, f"set the node label {_ZONE_LABELS[0]}", ZONE_UNKNOWN_CODE)
    return None


def _concentrate(base: Simulation, voters: _Voters, zones: Mapping[str, str], zone: str) -> _Concentration | None:
    """Simulate the run with the voters moving into `zone`, and all other members leaving its capacity to them."""

    def is_preferred(pod: Pod, node: str) -> bool:
        return (zones[node] == zone) == (pod.uid in voters.ids)

    arguments = (base.snapshot, base.ensembles, base.options, base.selections, base.order, base.cordon_ahead)
    simulation = Simulation(*arguments, is_preferred=is_preferred).run()
    risk_before = voters.risk
    inside = voters.list_in_zone(zone)
    forced = set(inside)
    found: _Concentration | None = None
    for move in simulation.moves:
        pod = move.member.pod
        if pod.uid not in voters.ids or move.placement.needs_uncordon:
            continue
        inside.discard(pod.uid)
        forced.discard(pod.uid)
        if zones[move.target] == zone:
            inside.add(pod.uid)
        if all(zones[node] == zone for node in move.placement.nodes):
            forced.add(pod.uid)
        is_certain = voters.count_risks(forced) > risk_before
        if voters.count_risks(inside) > risk_before and (found is None or is_certain > found.is_certain):
            found = _Concentration(pod.name, zone, len(inside), is_certain)
    return found and replace(found, is_lasting=voters.count_risks(inside) > risk_before)
