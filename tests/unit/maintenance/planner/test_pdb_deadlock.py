"""Tests that the review stops a drain whose other pods would exhaust their PDB and never be rescheduled."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_budget
from tests.unit.maintenance.cases import FAILED, NOW, THREE, make_other_pod
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, make_drain_plan, make_world
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, DisruptionBudget, OwnerReference, Pod, PodSpec
from zktui.maintenance.planner.build_plan import build_plan
from zktui.safety.model.finding import FindingLevel
from zktui.safety.snapshot.cluster_snapshot import Observation

DEADLOCK_CODE = "pdb-deadlock:default/broker"
LABELS = {"app": "broker"}
MOVABLE_SPEC = PodSpec()
PINNED_SPEC = PodSpec(node_selector={HOSTNAME_TOPOLOGY: "node-1"})
LARGE_SPEC = PodSpec(cpu=3000)


def plan_with_brokers(*specs, allowed=1, options=PLAN_OPTIONS, cpus=(8000, 0, 0, 0), labels=LABELS):
    owner = OwnerReference("ReplicaSet", "broker", "broker")
    brokers = tuple(
        Pod("default", f"b-{n}", f"b-{n}", "", "node-1", "Running", True, labels=labels, owner=owner, spec=spec)
        for n, spec in enumerate(specs)
    )
    size = len(specs)
    counts = {
        "disruptions_allowed": allowed,
        "current_healthy": size,
        "desired_healthy": size - allowed,
        "expected_pods": size,
    }
    budget = DisruptionBudget("default", "broker", "broker", selector=Selector.from_labels(labels), **counts)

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


def test_pdb_that_rook_replaces_only_warns():
    plan = plan_with_brokers(PINNED_SPEC, PINNED_SPEC, labels={"app": "rook-ceph-osd"})
    assert plan.can_start and not plan.unacknowledged
    assert DEADLOCK_CODE in {finding.code for finding in plan.list_findings()}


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


SELECTOR = Selector.from_labels(LABELS)
ONE_STUCK = THREE.budget(name="broker", selector=SELECTOR).add(make_other_pod("broker-0", spec=PINNED_SPEC))
TWO_STUCK = ONE_STUCK.add(make_other_pod("broker-1", spec=PINNED_SPEC))
SHARED = ONE_STUCK.budget(selector=Selector())
STUCK_MEMBERS = ONE_STUCK.budget(selector=make_budget().selector).members(node="node-1", spec=PINNED_SPEC)
UNUSED_BUDGET = make_budget(selector=None)
FAILED_QUERY = {("default", SELECTOR): Observation(NOW, **FAILED)}
STOP, WARN = FindingLevel.STOP, FindingLevel.WARN


def list_deadlocks(case):
    plan = build_plan(case.snapshot, ("node-1",), case.options, (case.ensemble,))
    return [finding for finding in plan.list_findings() if finding.code == DEADLOCK_CODE]


@for_each(
    {
        "pod that stays needs no disruption": (ONE_STUCK.add(make_other_pod("broker-1", "DaemonSet")), []),
        "pod without an owner is stuck": (
            TWO_STUCK.pod("broker-0", owner=None, spec=MOVABLE_SPEC).given(force=True),
            [STOP],
        ),
        "stuck pod blocks a member under the same PDB": (SHARED, [STOP]),
        "member that stays needs no disruption": (SHARED.given(pod_selector="app=broker"), []),
        "PDB of only members is left to the gates": (STUCK_MEMBERS, []),
        "PDB without pods hides no deadlock": (TWO_STUCK.change(budgets=(UNUSED_BUDGET, *TWO_STUCK.budgets)), [STOP]),
        "partly used PDB counts with what it allows now": (TWO_STUCK.budget(expected_pods=4), [STOP]),
        "used-up PDB counts with what it can allow": (TWO_STUCK.budget(expected_pods=4, disruptions_allowed=0), []),
        "unreadable pods of a node leave a doubt": (TWO_STUCK.read("pods_by_node", FAILED, "node-4"), [WARN]),
        "failed query for pods leaves a doubt": (TWO_STUCK.also_read(pods_by_query=FAILED_QUERY), [WARN]),
    }
)
def test_level_of_the_deadlock_finding(case, expected):
    assert [finding.level for finding in list_deadlocks(case)] == expected


def test_acknowledged_deadlock_is_a_warning_that_still_needs_its_code():
    (finding,) = list_deadlocks(TWO_STUCK.given(acknowledged=frozenset({DEADLOCK_CODE})))
    assert (finding.level, finding.needs_acknowledgment) == (WARN, True)


@pytest.mark.parametrize(("durable_volumes", "codes"), [((), []), (("scratch",), [DEADLOCK_CODE])])
def test_only_a_volume_that_outlives_its_pod_can_keep_it_from_moving(durable_volumes, codes):
    spec = PodSpec(claims=("unread",), claim_volumes=(("scratch", "unread"),), durable_volumes=durable_volumes)
    findings = plan_with_brokers(spec, spec).list_findings()
    assert [finding.code for finding in findings if finding.code == DEADLOCK_CODE] == codes
