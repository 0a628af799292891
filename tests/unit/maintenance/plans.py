"""Plans over the simulated cluster, for the tests of planning: facts as a review reads them, with edits."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import read
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, World
from zktui.core.kube.objects import DisruptionBudget
from zktui.maintenance.model.run import FindingLevel, Options, Plan
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.snapshot.scope import SnapshotScope

DRAIN = Options(ignore_daemonsets=True)
ALL = ("node-1", "node-2", "node-3", "node-4")
Edit = Callable[[ClusterSnapshot], ClusterSnapshot]


def same(facts: ClusterSnapshot) -> ClusterSnapshot:
    return facts


def world(**fields: Any) -> World:
    made = World(random.Random(1), **fields)
    made.leader = next(p.uid for p in made.members() if p.name == "zk-0")
    return made


def planned(table: World, names: tuple[str, ...], options: Options = DRAIN, edit: Edit = same) -> Plan:
    ensemble = table.ensemble()
    facts = edit(read(table, SnapshotScope((ensemble,), tuple(table.nodes), for_gates=True, for_drain_filters=True)))
    facts = replace(
        facts,
        target_nodes={
            **facts.target_nodes,
            **{n: Observation(0, absent=True) for n in names if n not in facts.target_nodes},
        },
    )
    return build_plan(facts, names, options, EPOCH, (ensemble,))


def pods(table: World, change: Callable[[Any], Any]) -> Edit:
    """An edit of every member, wherever it is listed."""

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        def each(listed: Observation[Any]) -> Observation[Any]:
            value = tuple(change(p) if p.name.startswith("zk-") else p for p in listed.value or ())
            return Observation(listed.at, value, "")

        return replace(
            facts,
            pods={key: each(listed) for key, listed in facts.pods.items()},
            pods_by_node={name: each(listed) for name, listed in facts.pods_by_node.items()},
        )

    return edit


def codes(found: Plan, level: FindingLevel) -> set[str]:
    return {f.code for f in found.list_findings() if f.level is level}


def budgets(*changes: Callable[[DisruptionBudget], DisruptionBudget]) -> Callable[[World], Edit]:
    def build(table: World) -> Edit:
        listed = tuple(change(table.budget()) for change in changes)
        return lambda facts: replace(facts, budgets={NAMESPACE: Observation(0, listed, "")})

    return build
