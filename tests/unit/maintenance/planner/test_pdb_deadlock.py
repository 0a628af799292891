"""The review stops a drain whose other pods would use up their PDB and never come back."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plans import DRAIN, planned, world
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, DisruptionBudget, OwnerReference, Pod, PodSpec
from zktui.maintenance.model.run import FindingLevel

CODE = "pdb-deadlock:default/broker"
LABELS = {"app": "broker"}
MOVABLE = PodSpec()
PINNED = PodSpec(node_selector={HOSTNAME_TOPOLOGY: "node-1"})
LARGE = PodSpec(cpu=3000)


def review(*specs, allowed=1, options=DRAIN, cpus=(8000, 0, 0, 0)):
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

    def add(facts):
        on_node, budgets = facts.pods_by_node["node-1"], facts.budgets["default"]
        nodes = tuple(replace(node, cpu=cpu) for node, cpu in zip(facts.nodes.value, cpus, strict=True))
        return replace(
            facts,
            nodes=replace(facts.nodes, value=nodes),
            pods_by_node={**facts.pods_by_node, "node-1": replace(on_node, value=(*on_node.value, *brokers))},
            budgets={"default": replace(budgets, value=(*budgets.value, budget))},
        )

    return planned(world(), ("node-1",), options, add)


@pytest.mark.parametrize(
    ("specs", "allowed", "deadlocks"),
    [
        ((PINNED, PINNED), 1, True),
        ((PINNED, PINNED), 2, False),
        ((PINNED, PINNED, PINNED), 2, True),
        ((PINNED,), 1, False),
        ((MOVABLE, MOVABLE), 1, False),
        ((MOVABLE, PINNED), 1, False),
        ((PINNED, MOVABLE), 1, True),
    ],
)
def test_pods_with_nowhere_to_go_are_counted_in_the_order_of_their_eviction(specs, allowed, deadlocks):
    assert [stop.code for stop in review(*specs, allowed=allowed).stops] == [CODE] * deadlocks


def test_pods_that_move_take_up_room():
    assert not review(LARGE, LARGE, LARGE, cpus=(9000, 3000, 1000, 1000)).can_start
    assert review(LARGE, LARGE, LARGE, cpus=(9000, 3000, 3000, 1000)).can_start


def test_only_its_own_code_accepts_it():
    (stop,) = review(PINNED, PINNED, options=replace(DRAIN, acknowledged=frozenset({"budget-never"}))).stops
    assert "b-0 and b-1 cannot run on another node, and PDB default/broker allows only 1" in stop.text
    assert review(PINNED, PINNED, options=replace(DRAIN, acknowledged=frozenset({CODE}))).can_start


def test_unknown_storage_is_a_warning():
    plan = review(PodSpec(claims=("unread-0",)), PodSpec(claims=("unread-1",)))
    assert [finding.level for finding in plan.list_findings() if finding.code == CODE] == [FindingLevel.WARN]
