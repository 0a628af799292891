"""Warn about a plan that can make an ensemble depend on one node or one zone.

The scheduler may choose any zone that fits. The run is therefore simulated once for each zone, with every voter moving
into that zone whenever it can. Each simulation obeys the scheduling rules, so a warning describes a possible outcome.
"""

from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.advice.crowding import SPREAD_ACTION, find_crowded_nodes
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.types import VoterView
from zktui.maintenance.planner.simulation import Simulation
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.util.structs import replace
from zktui.util.text import summarize_names

NODE_QUORUM_CODE = "node-quorum"
ZONE_QUORUM_CODE = "zone-quorum"
ZONE_UNKNOWN_CODE = "zone-unknown"
_ZONE_LABELS = ("topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone")
_MAX_RISK = 2
"""The highest result of `_Voters.count_risks`."""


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
        are_quorum = is_quorum(self.view, ids)
        are_needed = not is_quorum(self.view, self.view.voters - ids)
        return int(are_quorum) + int(are_needed)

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
        crowded_now = find_crowded_nodes(snapshot.list_members(ensemble), snapshot.get_config(ensemble))
        moves = [move for move in simulation.moves if move.ensemble.key == ensemble.key]

        if crowded_now and not moves:
            command = crowded_now[0].format_command(command_hints.get_connection_flags())
            text = f"{name}: {crowded_now[0].describe()}"
            yield Finding(FindingLevel.WARN, text, f"to {SPREAD_ACTION}: {command}", NODE_QUORUM_CODE, command=command)
        elif crowded := next((move.crowded[0] for move in reversed(moves) if move.crowded), None):
            when = "after" if moves[-1].crowded else "during"
            text = (
                f"{len(crowded.pods)} of {crowded.voters} voters of {name} are expected on the same node {when} the "
                "run. Losing that node would then lose quorum"
            )
            remedy = "add a spare node first"
            if moves[-1].crowded:
                remedy += ", or spread them as the run's last lines show"
            yield Finding(FindingLevel.WARN, text, remedy, NODE_QUORUM_CODE)


def check_zones(simulation: Simulation) -> Iterator[Finding]:
    """Yield at most one warning for each ensemble that is spread over zones, and that the run can concentrate."""
    snapshot = simulation.snapshot
    zones = {node.name: _get_zone(node) for node in snapshot.nodes.value or ()}
    for ensemble in simulation.ensembles:
        config = snapshot.get_config(ensemble)
        if config is None:
            continue

        view = VoterView(config.servers)
        members = snapshot.list_members(ensemble)
        ids = {
            member.pod.uid: member.myid for member in members if member.myid is not None and member.myid in view.voters
        }
        voters = _Voters(view, ids, zones={member.pod.uid: zones.get(member.pod.node, "") for member in members})
        can_get_worse = any(voters.zones.values()) and voters.risk < _MAX_RISK
        if not can_get_worse:
            continue

        name = f"{ensemble.namespace}/{ensemble.name}"
        if worst := _find_worst_concentration(simulation, voters, zones):
            yield _explain_concentration(name, voters, worst)
        elif finding := _check_zone_labels(simulation, name, voters, zones):
            yield finding


def _get_zone(node: Node) -> str:
    for label in _ZONE_LABELS:
        if zone := node.labels.get(label):
            return zone
    return ""


def _find_worst_concentration(
    simulation: Simulation, voters: _Voters, zones: Mapping[str, str]
) -> _Concentration | None:
    # With zonal volumes no member can leave its zone, and nothing has to be simulated.
    reachable: set[str] = set()
    for move in simulation.moves:
        own_zone = zones.get(move.member.pod.node)
        reachable.update(zones[node] for node in move.placement.nodes if zones[node] != own_zone)

    results = [_concentrate(simulation, voters, zones, zone) for zone in sorted(reachable - {""})]
    return max(filter(None, results), key=lambda result: (result.is_certain, result.is_lasting), default=None)


def _explain_concentration(name: str, voters: _Voters, concentration: _Concentration) -> Finding:
    verb = "will" if concentration.is_certain else "may"
    duration = "" if concentration.is_lasting else " during the run"
    text = (
        f"Moving {concentration.pod} {verb} put {concentration.voters} of "
        f"{len(voters.view.voters)} voters of {name} in zone {concentration.zone}{duration}. "
        "An outage of that zone would then lose quorum"
    )
    remedy = "keep a spare node in each zone, and require zone spread for the pods"
    return Finding(FindingLevel.WARN, text, remedy, ZONE_QUORUM_CODE)


def _check_zone_labels(simulation: Simulation, name: str, voters: _Voters, zones: Mapping[str, str]) -> Finding | None:
    """Warn about the first voter that may move from a zone to a node without a zone label."""
    for move in simulation.moves:
        pod = move.member.pod
        if pod.uid not in voters.ids or not voters.zones.get(pod.uid):
            continue
        if unlabeled := [node for node in move.placement.nodes if not zones[node]]:
            text = (
                f"The zone spread of {name} cannot be verified. {pod.name} may move to a node without a "
                f"zone label: {summarize_names(unlabeled, limit=2)}"
            )
            return Finding(FindingLevel.WARN, text, f"set the node label {_ZONE_LABELS[0]}", ZONE_UNKNOWN_CODE)
    return None


def _concentrate(base: Simulation, voters: _Voters, zones: Mapping[str, str], zone: str) -> _Concentration | None:
    """Simulate the run with the voters moving into `zone`, and all other members leaving its capacity to them."""

    def is_preferred(pod: Pod, node: str) -> bool:
        return (zones[node] == zone) == (pod.uid in voters.ids)

    simulation = Simulation(
        base.snapshot,
        base.ensembles,
        base.options,
        base.selections,
        order=base.order,
        is_preferred=is_preferred,
    ).run()

    risk_before = voters.risk
    inside = voters.list_in_zone(zone)
    forced = set(inside)  # the voters that are in the zone whichever node the scheduler chooses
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
        is_worst_so_far = found is None or (is_certain and not found.is_certain)
        if voters.count_risks(inside) > risk_before and is_worst_so_far:
            found = _Concentration(pod.name, zone, len(inside), is_certain)

    if found is None:
        return None
    return replace(found, is_lasting=voters.count_risks(inside) > risk_before)
