"""Turns a seed into the description of a cluster and of an operation. Does no I/O.

A change to the choices or to their order gives every seed another cluster, including those that are kept as tests.
"""

from collections.abc import Sequence
from dataclasses import replace
from enum import Enum, auto
from random import Random

from tests.seeds.doubts import add_doubts
from tests.seeds.spec import (
    Autoscaler,
    LateChange,
    Operation,
    Owner,
    RoomChange,
    SeedSpec,
    Storage,
    Trigger,
    Work,
    Workload,
)
from tests.seeds.workloads import choose_apps, choose_ensemble, list_damageable_members


class Selection(Enum):
    LEADER = auto()
    MEMBER = auto()
    SEVERAL = auto()
    ENSEMBLE = auto()


SELECTIONS = (Selection.LEADER, Selection.MEMBER, Selection.SEVERAL, Selection.MEMBER, Selection.ENSEMBLE)
"""They take turns, so that a short range of seeds has them all. Drains of one node are the cheapest."""


def generate(seed: int, operation: Operation | None = None, owner: Owner | None = None) -> SeedSpec:
    """Return the seed's cluster and operation. `operation` and `owner` replace the seed's own choices."""
    drain = _generate_drain(seed)
    rng = Random(f"operation {seed}")  # a stream of its own, so that these choices do not change the drain

    usual_owner = Owner.DEPLOYMENTS if rng.random() < 0.3 else Owner.STATEFULSET
    # The operations take turns too.
    operations = owner.operations if owner else tuple(Operation)
    operation = operation or operations[seed % len(operations)]
    if owner is None:
        owner = usual_owner if operation in usual_owner.operations else Owner.STATEFULSET

    spec = replace(drain, operation=operation, owner=owner)
    if operation is Operation.DRAIN:
        return replace(spec, target=_choose_drained_member(rng, spec))
    without_drain = replace(spec, drained_nodes=(), uses_ensemble_nodes=False, work=Work.NONE, room_change=None)
    return add_doubts(rng, without_drain)


def _choose_drained_member(rng: Random, spec: SeedSpec) -> int:
    """Choose a member on a drained node, or any member if those nodes have none."""
    nodes = spec.ensemble.nodes
    drained = [ordinal for ordinal, node in enumerate(nodes) if node in spec.drained_nodes]
    return rng.choice(drained or range(len(nodes)))


def _generate_drain(seed: int) -> SeedSpec:
    rng = Random(seed)
    zones = _choose_zones(rng)
    ensemble = choose_ensemble(rng, zones)

    # Among new servers the highest ID of a majority wins, so the lowest IDs cannot be the first leader.
    members = len(ensemble.nodes)
    leader = rng.randrange(members // 2, members)
    down_member = _choose_down_member(rng, ensemble, leader)

    selection = SELECTIONS[seed % len(SELECTIONS)]
    nodes_by_selection = {
        Selection.LEADER: [ensemble.nodes[leader]],
        Selection.MEMBER: [rng.choice(ensemble.nodes) if down_member is None else ensemble.nodes[down_member]],
        Selection.SEVERAL: rng.sample(list(zones), min(len(zones), rng.choice([2, 2, 3]))),
        Selection.ENSEMBLE: sorted(set(ensemble.nodes)),
    }
    drained = nodes_by_selection[selection]
    others = [node for node in zones if node not in drained]

    work = _choose_work(rng, is_one_node=selection in (Selection.LEADER, Selection.MEMBER))
    autoscaler = _choose_autoscaler(rng, work)
    return SeedSpec(
        seed=seed,
        zones=zones,
        ensemble=ensemble,
        leader=leader,
        down_member=down_member,
        # A pod that selects a deleted host would never run again, whoever drains it.
        apps=tuple(choose_apps(rng, zones, ensemble, may_select_host=work is not Work.REPLACE)),
        late_changes=_choose_late_changes(rng, drained, others, work=work, autoscaler=autoscaler),
        autoscaler=autoscaler,
        room_change=_choose_room_change(rng, ensemble, others),
        drained_nodes=tuple(drained),
        uses_ensemble_nodes=selection is Selection.ENSEMBLE,
        work=work,
        round_trip=rng.choice([0.05, 0.15, 0.3]) if rng.random() < 0.2 else 0.0,
    )


def restrict_to_real(spec: SeedSpec) -> SeedSpec:
    """Leave out what the real cluster cannot stage: a hostPath is in memory there, and a reboot clears it."""
    if spec.work is Work.REBOOT and spec.ensemble.storage is Storage.HOST_PATH:
        return replace(spec, work=Work.EXEC)
    return spec


def _choose_zones(rng: Random) -> dict[str, str]:
    node_count = rng.choice([2, 3, 3, 4, 4, 4, 5, 5, 6, 7])
    zone_count = rng.choice([2, 3, 3, 4])
    return {f"node-{index + 1}": f"zone-{index % zone_count + 1}" for index in range(node_count)}


def _choose_down_member(rng: Random, ensemble: Workload, leader: int) -> int | None:
    candidates = list_damageable_members(ensemble, leader)
    if not candidates:
        return None
    return rng.choice(candidates) if rng.random() < 0.18 else None


def _choose_work(rng: Random, *, is_one_node: bool) -> Work:
    choices = [Work.NONE, Work.NONE, Work.HOLD, Work.EXEC, Work.REBOOT, Work.REPLACE, Work.REPLACE]
    if is_one_node:
        choices += [Work.LEAVE, Work.LEAVE]
    return rng.choice(choices)


def _choose_autoscaler(rng: Random, work: Work) -> Autoscaler | None:
    chance = 0.7 if work is Work.REPLACE else 0.25
    return rng.choice(list(Autoscaler)) if rng.random() < chance else None


def _choose_late_changes(
    rng: Random, drained: Sequence[str], others: Sequence[str], *, work: Work, autoscaler: Autoscaler | None
) -> dict[str, LateChange]:
    if autoscaler is Autoscaler.KARPENTER and rng.random() < 0.35:
        return {rng.choice(drained): LateChange.DISRUPTION}
    if rng.random() < 0.6:
        return {}

    change = rng.choice([LateChange.TAINT, LateChange.LABEL, LateChange.CORDON])
    if change is LateChange.CORDON and work.has_command:
        # zktui always refuses to run a command under someone else's cordon.
        return dict.fromkeys(others[:1], change)
    nodes = rng.choice([[rng.choice(drained)], others[:1], [*drained, *others]])
    return dict.fromkeys(nodes, change)


def _choose_room_change(rng: Random, ensemble: Workload, others: Sequence[str]) -> RoomChange | None:
    if not others:
        return None
    # A single server on a hostPath loses its data if room appears while it is Pending. Chance would rarely stage that.
    is_exposed = len(ensemble.nodes) == 1 and ensemble.storage is Storage.HOST_PATH
    if is_exposed and rng.random() < 0.5:
        return RoomChange(appears=True, nodes=tuple(others), trigger=Trigger.NEW_MEMBER_POD)
    if rng.random() < 0.2:
        return RoomChange(appears=rng.random() < 0.5, nodes=tuple(others), trigger=rng.choice(list(Trigger)))
    return None
