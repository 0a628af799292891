"""Chooses the member that a restart or a drill stops, and what makes its return doubtful. Does no I/O."""

from dataclasses import replace
from random import Random

from tests.seeds.spec import Budget, LateChange, Operation, Owner, SeedSpec, Storage, Workload
from tests.seeds.workloads import list_damageable_members


def add_doubts(rng: Random, spec: SeedSpec) -> SeedSpec:
    """Return the spec with a target, and with more obstacles than a drain gets. They do not depend on the operation."""
    ensemble = replace(spec.ensemble, storage=_choose_storage(rng, spec.ensemble))
    ensemble = replace(ensemble, budget=_choose_budget(rng, ensemble))
    down_member = _choose_down_member(rng, spec)

    targets = [*range(len(ensemble.nodes)), spec.leader]
    if down_member is not None:
        targets.append(down_member)
    target = rng.choice(targets)
    late_changes = _choose_late_changes(rng, spec, ensemble.nodes[target])

    names_role = rng.random() < 0.6
    is_ordered = rng.random() < 0.3
    updates_on_delete = rng.random() < 0.25
    has_statefulset = spec.owner is Owner.STATEFULSET
    return replace(
        spec,
        ensemble=ensemble,
        down_member=down_member,
        late_changes=late_changes,
        target=target,
        names_role=names_role and target == spec.leader and spec.operation is Operation.RESTART,
        is_ordered=is_ordered and has_statefulset,
        updates_on_delete=updates_on_delete and has_statefulset,
    )


def _choose_storage(rng: Random, ensemble: Workload) -> Storage:
    if ensemble.storage is Storage.NETWORK and rng.random() < 0.35:
        return Storage.LOCAL
    return ensemble.storage


def _choose_budget(rng: Random, ensemble: Workload) -> Budget | None:
    """Keep the PDB, remove it, or make it one that never allows a disruption."""
    if rng.random() < 0.8:
        return ensemble.budget
    return rng.choice([None, {"maxUnavailable": 0}, {"minAvailable": len(ensemble.nodes)}])


def _choose_down_member(rng: Random, spec: SeedSpec) -> int | None:
    candidates = list_damageable_members(spec.ensemble, spec.leader)
    if candidates and rng.random() < 0.1:
        return rng.choice(candidates)
    return spec.down_member


def _choose_late_changes(rng: Random, spec: SeedSpec, target_node: str) -> dict[str, LateChange]:
    if rng.random() < 0.6:
        return dict(spec.late_changes)
    change = rng.choice([LateChange.CORDON, LateChange.CORDON, LateChange.TAINT, LateChange.LABEL])
    node = rng.choice([target_node, target_node, rng.choice(spec.ensemble.nodes)])
    return {node: change}
