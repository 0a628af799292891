"""Tests for the plan's simulation: repeated moves, the cost of each step, node order and client impact."""

from itertools import permutations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_pod, make_report
from tests.unit.maintenance.plan_helpers import (
    ALL_NODES,
    PLAN_OPTIONS,
    SnapshotEdit,
    edit_budgets,
    edit_members,
    get_finding_codes,
    make_drain_plan,
    make_world,
)
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, POD_SPEC, SimWorld
from zktui.core.kube.objects import PodSpec
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberDetail, MemberSessions, Server, ServerMode
from zktui.maintenance.planner.node_order import count_elections, order_nodes
from zktui.safety.model.finding import ActionKind, FindingLevel
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation


def remove_anti_affinity(cluster: SimWorld) -> SnapshotEdit:
    """Return an edit that lets members share a node."""
    return edit_members(cluster, lambda p: replace(p, spec=PodSpec(containers=POD_SPEC.containers)))


def test_single_move_is_promised_only_if_no_later_node_can_take_a_member() -> None:
    cluster = make_world()
    required = make_drain_plan(cluster, ALL_NODES)
    unconstrained = make_drain_plan(cluster, ALL_NODES, edit=remove_anti_affinity(cluster))
    assert "only once" in required.order_reasons[0]
    assert "only once" not in unconstrained.order_reasons[0]


def test_member_moves_to_a_later_node_if_it_fits_nowhere_else() -> None:
    """Only node-2 has capacity, and moving twice is better than waiting."""
    cluster = make_world(spare_nodes=0)
    unconstrain = remove_anti_affinity(cluster)

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        nodes = tuple(replace(n, unschedulable=n.name == "node-3") for n in snapshot.nodes.value or ())
        return replace(unconstrain(snapshot), nodes=Observation(0, nodes, ""))

    plan = make_drain_plan(cluster, ("node-1", "node-2"), edit=edit)
    assert not any(m.placement.needs_uncordon for n in plan.nodes for m in n.members)
    assert "moves-twice" in get_finding_codes(plan, FindingLevel.WARN)


def test_pdb_and_quorum_are_simulated_at_each_step() -> None:
    plan = make_drain_plan(make_world(), ALL_NODES)
    steps = [
        (s.kind.value, s.node, s.pod, s.allowed_before, s.allowed_after, s.serving) for s in plan.steps if s.member
    ]
    assert steps == [
        ("evict", "node-2", "zk-1", 1, 0, 2),
        ("return", "node-4", "zk-1", 0, 1, 3),
        ("evict", "node-3", "zk-2", 1, 0, 2),
        ("return", "node-2", "zk-2", 0, 1, 3),
        ("evict", "node-1", "zk-0", 1, 0, 2),
        ("return", "node-3", "zk-0", 0, 1, 3),
    ]
    assert {s.majority for s in plan.steps if s.member} == {2}
    assert not any(s.waits_for_pdb for s in plan.steps)
    others = [s for s in plan.steps if s.pod and not s.member]
    assert [s.pod for s in others] == ["web-4", "web-2", "web-3", "web-1"]
    assert all(s.allowed_before is None for s in others), "no PDB covers these pods"


def test_member_waiting_for_uncordon_consumes_pdb_until_it_rejoins() -> None:
    plan = make_drain_plan(make_world(spare_nodes=0), ("node-2",))
    steps = [(s.kind.value, s.pod, s.allowed_after) for s in plan.steps if s.member or not s.pod]
    assert steps == [
        ("cordon", "", None),
        ("evict", "zk-1", 0),
        ("hold", "", None),
        ("uncordon", "", None),
        ("return", "zk-1", 1),
    ]


def test_step_waits_when_pdb_allows_no_disruptions() -> None:
    cluster = make_world()
    edit = edit_budgets(lambda b: replace(b, disruptions_allowed=0, current_healthy=2))(cluster)
    plan = make_drain_plan(cluster, ("node-2",), edit=edit)
    step = next(s for s in plan.steps if s.member)
    assert step.waits_for_pdb and step.allowed_before == 0


def test_savings_are_reported_against_given_order() -> None:
    """Measured with `kubectl drain` in a loop: four evictions and two elections, where three and one are enough."""
    plan = make_drain_plan(make_world(), ALL_NODES)
    assert "1 eviction and 1 election" in plan.savings
    assert make_drain_plan(make_world(), ("node-4", "node-2", "node-3", "node-1")).savings == ""


def test_plan_reports_client_impact_of_each_member() -> None:
    cluster = make_world()
    uid = next(p.uid for p in cluster.list_members() if p.name == "zk-1")

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        detail = MemberDetail(watches=7, ephemerals=40)
        report = replace(snapshot.reports[uid], connections=5, detail=detail)
        return replace(
            snapshot,
            reports={**snapshot.reports, uid: report},
            sessions={uid: MemberSessions(4000, 30000, ephemerals=2)},
        )

    plan = make_drain_plan(cluster, ("node-2",), edit=edit)
    member = plan.nodes[0].members[0]
    assert (member.connections, member.watches, member.ephemerals) == (5, 7, 2)
    assert (plan.expected_gap, plan.session_timeout) == (23.6, 30.0)
    assert "session-timeout" not in get_finding_codes(plan, FindingLevel.WARN)


def test_missing_pdb_needs_acknowledgment() -> None:
    cluster = make_world()
    edit = edit_budgets()(cluster)
    plan = make_drain_plan(cluster, ("node-2",), edit=edit)
    assert plan.can_start and [f.code for f in plan.unacknowledged] == ["no-budget"]
    assert plan.unacknowledged[0].action is not None
    assert plan.unacknowledged[0].action.kind is ActionKind.CREATE_BUDGET
    acknowledged = replace(PLAN_OPTIONS, acknowledged=frozenset({"no-budget"}))
    assert make_drain_plan(cluster, ("node-2",), acknowledged, edit).unacknowledged == ()


def test_plan_includes_every_gate_as_of_review() -> None:
    gates = make_drain_plan(make_world(), ("node-2",)).nodes[0].members[0].gates
    assert [g.name for g in gates] == list(GateName)
    assert {g.name for g in gates if not g.is_open} == {GateName.ALONE}, "the Lease is not acquired yet"


def test_cordon_left_by_earlier_run_names_that_run() -> None:
    cluster = make_world()
    node = cluster.nodes["node-4"]
    node.unschedulable = node.cordoned_by_engine = True
    node.annotations = {"zktui/run": "20260101-120000-beef"}
    plan = make_drain_plan(cluster, ("node-4",))
    assert any("by run 20260101-120000-beef" in f.text for f in plan.nodes[0].findings if f.code == "was-cordoned")


# Node order and elections


def _make_ensembles(*leader_nodes: tuple[str, str]) -> tuple[ClusterSnapshot, tuple[Ensemble, ...]]:
    """Return three-member ensembles on node-1 to node-3, one for each pair of name and leader's node."""
    ensembles: list[Ensemble] = []
    snapshot = ClusterSnapshot(0.0, EPOCH)
    for name, leader_node in leader_nodes:
        base = make_world().get_ensemble()
        owner = replace(base.statefulset, name=name, uid=f"sts-{name}")
        ensemble = replace(base, statefulset=owner)
        member_pods = tuple(make_pod(f"{name}-{n}", owner_uid=owner.uid, node=f"node-{n + 1}") for n in range(3))
        servers = tuple(Server(n + 1, f"{name}-{n}.hs.{NAMESPACE}") for n in range(3))
        modes = {p.uid: ServerMode.LEADER if p.node == leader_node else ServerMode.FOLLOWER for p in member_pods}
        snapshot = replace(
            snapshot,
            pods={**snapshot.pods, ensemble.key: Observation(0, member_pods, "")},
            configs={**snapshot.configs, ensemble.key: Observation(0, EnsembleConfig(servers), "")},
            reports={**snapshot.reports, **{p.uid: make_report(p.key, modes[p.uid]) for p in member_pods}},
        )
        ensembles.append(ensemble)
    return snapshot, tuple(ensembles)


def test_order_minimizes_elections_across_ensembles() -> None:
    """Every order is tried, because a leader evicted early may hand over to a voter that is evicted later."""
    snapshot, ensembles = _make_ensembles(("zk", "node-3"), ("kv", "node-1"))
    names = ["node-1", "node-2", "node-3"]
    order = order_nodes(snapshot, names, ensembles).names
    costs = {
        candidate: count_elections(
            snapshot, ensembles, [f"uid-{name}-{int(n[-1]) - 1}" for n in candidate for name in ("zk", "kv")]
        )
        for candidate in permutations(names)
    }
    assert costs[order] == min(costs.values()) < max(costs.values())


def test_highest_id_is_elected_among_equal_voters() -> None:
    snapshot, ensembles = _make_ensembles(("zk", "node-1"))
    assert count_elections(snapshot, ensembles, ["uid-zk-0", "uid-zk-2", "uid-zk-1"]) == 3
    assert count_elections(snapshot, ensembles, ["uid-zk-1", "uid-zk-2", "uid-zk-0"]) == 1
    assert count_elections(snapshot, ensembles, ["uid-zk-0", "uid-zk-1"]) == 1


def test_observer_is_never_elected() -> None:
    snapshot, (ensemble,) = _make_ensembles(("zk", "node-1"))
    observer_report = replace(snapshot.reports["uid-zk-2"], mode=ServerMode.OBSERVER)
    snapshot = replace(snapshot, reports={**snapshot.reports, "uid-zk-2": observer_report})
    assert count_elections(snapshot, (ensemble,), ["uid-zk-0", "uid-zk-2", "uid-zk-1"]) == 2, "zk-1 leads after zk-0"
    assert count_elections(snapshot, (ensemble,), ["uid-zk-0", "uid-zk-2"]) == 1


def test_each_eviction_costs_election_with_two_voters() -> None:
    """A leader steps down without its only follower, so evicting the follower also causes an election, as observed."""
    snapshot, (ensemble,) = _make_ensembles(("zk", "node-2"))
    config = snapshot.configs[ensemble.key].value
    assert config is not None
    snapshot = replace(
        snapshot,
        pods={ensemble.key: Observation(0, snapshot.get_member_pods(ensemble)[:2], "")},
        configs={ensemble.key: Observation(0, replace(config, servers=config.servers[:2]), "")},
    )
    assert count_elections(snapshot, (ensemble,), ["uid-zk-0"]) == 1
    assert count_elections(snapshot, (ensemble,), ["uid-zk-1"]) == 1


def test_currently_unreachable_voter_costs_no_election() -> None:
    """The gate waits for that voter, so it is serving by the time another member is evicted."""
    snapshot, (ensemble,) = _make_ensembles(("zk", "node-2"))
    unreachable = replace(snapshot.reports["uid-zk-2"], mode=ServerMode.UNREACHABLE)
    snapshot = replace(snapshot, reports={**snapshot.reports, "uid-zk-2": unreachable})
    assert count_elections(snapshot, (ensemble,), ["uid-zk-0"]) == 0


@pytest.mark.parametrize(("unknown", "serving"), [(("zk-1",), 2), (("zk-0", "zk-1", "zk-2"), None)])
def test_serving_voters_are_counted_unless_quorum_is_unknown(unknown: tuple[str, ...], serving: int | None) -> None:
    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        reports = {
            uid: replace(r, mode=ServerMode.UNKNOWN) if r.pod.name in unknown else r
            for uid, r in snapshot.reports.items()
        }
        return replace(snapshot, reports=reports)

    steps = make_drain_plan(make_world(), ("node-2",), edit=edit).steps
    assert next(step.serving for step in steps if step.member) == serving
