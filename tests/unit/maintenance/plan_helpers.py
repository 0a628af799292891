"""Helpers for planner tests, which build plans from snapshots of the simulated cluster with optional edits."""

import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from tests.real_names import ENSEMBLE
from tests.unit.maintenance.schedules.runner import read_snapshot
from tests.unit.maintenance.sim.cluster import NAMESPACE, SimWorld
from zktui.core.kube.objects import DisruptionBudget, Taint
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.build_plan import build_plan
from zktui.safety.model.finding import FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scope import SnapshotScope

PLAN_OPTIONS = Options(ignore_daemonsets=True)
ALL_NODES = ("node-1", "node-2", "node-3", "node-4")
SnapshotEdit = Callable[[ClusterSnapshot], ClusterSnapshot]
AUTOSCALER_TAINT = Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule")


def no_edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
    return snapshot


def make_world(**fields: Any) -> SimWorld:
    world = SimWorld(random.Random(1), **fields)
    world.leader = next(p.uid for p in world.list_members() if p.name == "zk-0")
    return world


def make_named_world(node_names: Sequence[str], **fields: Any) -> SimWorld:
    """Return a world with these nodes, in which Strimzi's member names are on the first three. The second leads."""
    world = SimWorld(random.Random(1), name=ENSEMBLE, spare_nodes=len(node_names) - 3, **fields)
    renamed = dict(zip(world.nodes, node_names, strict=True))
    for node in world.nodes.values():
        node.name = renamed[node.name]
    for pod in world.pods.values():
        pod.node = renamed[pod.node]
    world.nodes = {node.name: node for node in world.nodes.values()}
    world.volume_nodes = {pod: renamed[node] for pod, node in world.volume_nodes.items()}
    world.leader = next(p.uid for p in world.list_members() if p.name == f"{ENSEMBLE}-1")
    return world


def edit_node_labels(key: str, values: Mapping[str, str]) -> SnapshotEdit:
    """Return an edit that gives the named nodes a label."""

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        nodes = tuple(
            replace(node, labels={**node.labels, key: values[node.name]}) if node.name in values else node
            for node in snapshot.nodes.value or ()
        )
        return replace(snapshot, nodes=replace(snapshot.nodes, value=nodes))

    return edit


def make_drain_plan(
    world: SimWorld, node_names: tuple[str, ...], options: Options = PLAN_OPTIONS, edit: SnapshotEdit = no_edit
) -> Plan:
    ensemble = world.get_ensemble()
    snapshot = edit(
        read_snapshot(world, SnapshotScope((ensemble,), tuple(world.nodes), for_gates=True, for_drain_filters=True))
    )
    snapshot = replace(
        snapshot,
        target_nodes={
            **snapshot.target_nodes,
            **{n: Observation(0, absent=True) for n in node_names if n not in snapshot.target_nodes},
        },
    )
    return build_plan(snapshot, node_names, options, (ensemble,))


def edit_members(world: SimWorld, change: Callable[[Any], Any]) -> SnapshotEdit:
    """Return an edit that applies `change` to every member pod, wherever the snapshot lists it."""

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        def edit_observation(observation: Observation[Any]) -> Observation[Any]:
            pods = tuple(change(p) if p.name.startswith("zk-") else p for p in observation.value or ())
            return Observation(observation.at, pods, "")

        return replace(
            snapshot,
            pods={key: edit_observation(observation) for key, observation in snapshot.pods.items()},
            pods_by_node={name: edit_observation(observation) for name, observation in snapshot.pods_by_node.items()},
        )

    return edit


def get_finding_codes(plan: Plan, level: FindingLevel) -> set[str]:
    return {f.code for f in plan.list_findings() if f.level is level}


def edit_budgets(*changes: Callable[[DisruptionBudget], DisruptionBudget]) -> Callable[[SimWorld], SnapshotEdit]:
    def build(world: SimWorld) -> SnapshotEdit:
        budgets = tuple(change(world.get_budget()) for change in changes)
        return lambda snapshot: replace(snapshot, budgets={NAMESPACE: Observation(0, budgets, "")})

    return build
