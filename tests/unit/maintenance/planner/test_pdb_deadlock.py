"""Tests that the review stops a drain whose other pods would exhaust their PDB and never be rescheduled."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, make_drain_plan, make_world
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, DisruptionBudget, OwnerReference, Pod, PodSpec
from zktui.maintenance.model.plan import FindingLevel

DEADLOCK_CODE = "pdb-deadlock:default/broker"
LABELS = {"app": "broker"}
MOVABLE_SPEC = PodSpec()
PINNED_SPEC = PodSpec(node_selector={HOSTNAME_TOPOLOGY: "node-1"})
LARGE_SPEC = PodSpec(cpu=3000)


def plan_with_brokers(*specs, allowed=1, options=PLAN_OPTIONS, cpus=(8000, 0, 0, 0)):
    owner = OwnerReference("ReplicaSet", "broker", "broker")
    brokers = tuple(
        Pod("default", f"b-{n}", f"b-{n}", "", "node-1", "Running", True, labels=LABELS, owner=owner, spec=spec)
        for n, spec in enumerate(specs)
    )
    size = len(specs)
    counts = {
        "disruptions_allowed": allowed,
        "current_healthy": size,
        "desired_healthy": size - allowed,
        "expected_pods": size,
    }
    budget = DisruptionBudget("default", "broker", "broker", selector=Selector.from_labels(LABELS), **counts)

    def add_brokers(snapshot):
        on_node, budgets = snapshot.pods_by_node["node-1"], snapshot.budgets["default"]
        nodes = tuple(replace(node, cpu=cpu) for node, cpu in zip(snapshot.nodes.value, cpus, strict=True))
        return replace(
            snapshot,
            nodes=replace(snapshot.nodes, value=nodes),
            pods_by_node={**snapshot.pods_by_node, "node-1": replace(on_node, value=(*on_node.value, *brokers))},
            budgets={"default": replace(budgets, value=(*budgets.value, budget))},
        )

    return make_drain_plan(make_world(), ("node-1",), options, add_brokers)


@pytest.mark.parametrize(
    ("specs", "allowed", "deadlocks"),
    [
        ((PINNED_SPEC, PINNED_SPEC), 1, True),
        ((PINNED_SPEC, PINNED_SPEC), 2, False),
        ((PINNED_SPEC, PINNED_SPEC, PINNED_SPEC), 2, True),
        ((PINNED_SPEC,), 1, False),
        ((MOVABLE_SPEC, MOVABLE_SPEC), 1, False),
        ((MOVABLE_SPEC, PINNED_SPEC), 1, False),
        ((PINNED_SPEC, MOVABLE_SPEC), 1, True),
    ],
)
def test_unplaceable_pods_are_counted_in_eviction_order(specs, allowed, deadlocks):
    assert [stop.code for stop in plan_with_brokers(*specs, allowed=allowed).stops] == [DEADLOCK_CODE] * deadlocks


def test_moved_pods_consume_node_capacity():
    assert not plan_with_brokers(LARGE_SPEC, LARGE_SPEC, LARGE_SPEC, cpus=(9000, 3000, 1000, 1000)).can_start
    assert plan_with_brokers(LARGE_SPEC, LARGE_SPEC, LARGE_SPEC, cpus=(9000, 3000, 3000, 1000)).can_start


def test_deadlock_is_acknowledged_only_by_its_own_code():
    options = replace(PLAN_OPTIONS, acknowledged=frozenset({"budget-never"}))
    (stop,) = plan_with_brokers(PINNED_SPEC, PINNED_SPEC, options=options).stops
    assert "b-0 and b-1 cannot run on another node, and PDB default/broker allows only 1" in stop.text
    options = replace(PLAN_OPTIONS, acknowledged=frozenset({DEADLOCK_CODE}))
    assert plan_with_brokers(PINNED_SPEC, PINNED_SPEC, options=options).can_start


def test_unknown_storage_only_warns():
    plan = plan_with_brokers(PodSpec(claims=("unread-0",)), PodSpec(claims=("unread-1",)))
    assert [finding.level for finding in plan.list_findings() if finding.code == DEADLOCK_CODE] == [FindingLevel.WARN]
