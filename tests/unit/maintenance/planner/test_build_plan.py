"""Tests for building a plan: its node order, its simulation and its findings."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import (
    ALL_NODES,
    PLAN_OPTIONS,
    SnapshotEdit,
    edit_budgets,
    edit_members,
    get_finding_codes,
    make_drain_plan,
    make_world,
    no_edit,
)
from tests.unit.maintenance.sim.cluster import ANTI_AFFINITY, EPOCH, NAMESPACE, POD_SPEC, SimWorld
from zktui.core.kube.labels import Requirement, Selector, parse_selector
from zktui.core.kube.objects import AffinityTerm, Container, Lease, OwnerReference, PodSpec
from zktui.core.zookeeper.types import EnsembleConfig, MemberDetail, ServerMode
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.plan import DrainAction, PlanStepKind
from zktui.maintenance.planner.document.overview import build_plan_document
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, OwnerKey


@pytest.mark.parametrize("name", ["zk-1", "pod/zk-1", f"{NAMESPACE}/zk-1"])
def test_name_of_a_member_is_refused_and_its_node_suggested(name: str) -> None:
    plan = make_drain_plan(make_world(), (name,))
    (stop,) = plan.stops
    assert (stop.code, stop.command) == ("node-not-found", "zktui maintain node-2 --plan")
    assert [section.title for section in build_plan_document(plan) if section.blocks] == ["", "Blockers"]


def test_plan_drains_empty_nodes_first_and_leader_node_last() -> None:
    plan = make_drain_plan(make_world(), ALL_NODES)
    assert [n.name for n in plan.nodes] == ["node-4", "node-2", "node-3", "node-1"]
    assert (plan.can_start, plan.evictions, plan.elections) == (True, 3, 1)
    placements = [m.placement.nodes for n in plan.nodes for m in n.members]
    assert placements == [("node-4",), ("node-2",), ("node-3",)]
    assert [m.allowed_before for n in plan.nodes for m in n.members] == [1, 1, 1]
    assert any("node-4 first" in reason for reason in plan.order_reasons)


def test_member_that_may_move_twice_is_named() -> None:
    unconstrained = PodSpec(containers=POD_SPEC.containers)
    cluster = make_world(spare_nodes=0)
    edit = edit_members(cluster, lambda p: replace(p, spec=unconstrained))
    plan = make_drain_plan(cluster, ("node-1", "node-2"), edit=edit)
    assert "may-move-twice" in get_finding_codes(plan, FindingLevel.INFO), (
        "node-3 is free too, but the scheduler may choose node-1"
    )
    plan = make_drain_plan(cluster, ("node-1", "node-2", "node-3"), edit=edit)
    assert "moves-twice" in get_finding_codes(plan, FindingLevel.WARN) and plan.evictions > 3


def test_member_with_no_other_node_warns_and_waits_for_uncordon() -> None:
    plan = make_drain_plan(make_world(spare_nodes=0), ("node-1",))
    member = plan.nodes[0].members[0]
    assert plan.can_start and member.placement.needs_uncordon
    assert any(f.code == "no-landing" and "until node-1 is uncordoned" in f.text for f in member.findings)


def test_placement_warns_when_attach_limits_are_unreadable() -> None:
    cluster = make_world(local_volumes=True)

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        attached = tuple(replace(v, node_affinity=None, driver="x.example") for v in snapshot.volumes.value or ())
        denied: Observation[Any] = Observation(0, None, "CSINodes can't be read: forbidden", denied=True)
        return replace(snapshot, volumes=Observation(0, attached, ""), attach_limits=denied)

    plan = make_drain_plan(cluster, ("node-1",), edit=edit)
    member = plan.nodes[0].members[0]
    assert plan.can_start and member.placement.nodes == ("node-4",)
    assert any(f.code == "placement-unknown" and "forbidden" in f.text for f in member.findings)
    (gate,) = (g for g in member.gates if g.name is GateName.SCHEDULABLE)
    assert "forbidden" in gate.evidence


def test_two_unplaceable_members_on_one_node_stop_plan() -> None:
    cluster = make_world(spare_nodes=0)
    node_overrides = {"zk-1": "node-1"}
    move_member = edit_members(cluster, lambda p: replace(p, node=node_overrides.get(p.name, p.node)))

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        snapshot = move_member(snapshot)
        all_pods = [p for observation in snapshot.pods_by_node.values() for p in observation.value or ()]
        by_node = {n: Observation(0, tuple(p for p in all_pods if p.node == n), "") for n in snapshot.pods_by_node}
        nodes = tuple(replace(n, unschedulable=n.name == "node-2") for n in snapshot.nodes.value or ())
        return replace(snapshot, pods_by_node=by_node, nodes=Observation(0, nodes, ""))

    plan = make_drain_plan(cluster, ("node-1",), edit=edit)
    (stop,) = (f for f in plan.stops if f.code == "two-waiting")
    assert all(name in stop.text for name in ("zk-0", "zk-1", "node-1"))


@pytest.mark.parametrize(
    ("code", "names", "options"),
    [
        ("node-not-found", ("node-9",), PLAN_OPTIONS),
        ("no-node", (), PLAN_OPTIONS),
        ("not-ready", ("node-4",), PLAN_OPTIONS),
        ("daemonset", ("node-1",), Options()),
        ("selector", ("node-1",), replace(PLAN_OPTIONS, pod_selector="a=b=c")),
    ],
)
def test_node_problems_stop_plan(code: str, names: tuple[str, ...], options: Options) -> None:
    cluster = make_world()
    cluster.nodes["node-4"].ready = False
    assert code in {f.code for f in make_drain_plan(cluster, names, options).stops}


def _override_mode(name: str, mode: ServerMode) -> Callable[[SimWorld], SnapshotEdit]:
    def make_edit(cluster: SimWorld) -> SnapshotEdit:
        uid = next(p.uid for p in cluster.list_members() if p.name == name)

        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            return replace(snapshot, reports={**snapshot.reports, uid: replace(snapshot.reports[uid], mode=mode)})

        return edit

    return make_edit


def _override_config(
    transform: Callable[[EnsembleConfig], EnsembleConfig | None],
) -> Callable[[SimWorld], SnapshotEdit]:
    def make_edit(cluster: SimWorld) -> SnapshotEdit:
        key = cluster.get_ensemble().key
        return lambda snapshot: replace(
            snapshot, configs={key: Observation(0, transform(cluster.get_config()), "no member tells it")}
        )

    return make_edit


def _override_statefulset(**fields: Any) -> Callable[[SimWorld], SnapshotEdit]:
    def make_edit(cluster: SimWorld) -> SnapshotEdit:
        changed = replace(cluster.get_statefulset(), **fields)
        return lambda snapshot: replace(snapshot, statefulsets={NAMESPACE: Observation(0, (changed,), "")})

    return make_edit


@pytest.mark.parametrize(
    ("code", "level", "make_edit"),
    [
        ("no-quorum", FindingLevel.STOP, _override_mode("zk-0", ServerMode.LOOKING)),
        ("quorum-unknown", FindingLevel.STOP, _override_mode("zk-1", ServerMode.LEADER)),
        ("quorum-unknown", FindingLevel.STOP, _override_config(lambda _: None)),
        ("outage", FindingLevel.STOP, _override_config(lambda c: replace(c, servers=c.servers[:2]))),
        ("degraded", FindingLevel.WARN, _override_mode("zk-2", ServerMode.LOOKING)),
        ("updating", FindingLevel.STOP, _override_statefulset(updated_replicas=1, update_revision="zk-2")),
        ("upgrade", FindingLevel.WARN, _override_statefulset(update_strategy="OnDelete", update_revision="zk-2")),
        ("two-budgets", FindingLevel.STOP, edit_budgets(lambda b: b, lambda b: replace(b, name="other", uid="other"))),
        ("no-budget", FindingLevel.WARN, edit_budgets()),
        ("budget-closed", FindingLevel.STOP, edit_budgets(lambda b: replace(b, desired_healthy=3))),
        ("always-allow", FindingLevel.WARN, edit_budgets(lambda b: replace(b, unhealthy_policy="AlwaysAllow"))),
    ],
)
def test_ensemble_problems_produce_findings(
    code: str, level: FindingLevel, make_edit: Callable[[SimWorld], SnapshotEdit]
) -> None:
    cluster = make_world()
    plan = make_drain_plan(cluster, ("node-2",), edit=make_edit(cluster))
    assert code in get_finding_codes(plan, level)
    assert plan.can_start is (level is not FindingLevel.STOP)


def test_accepted_outage_does_not_stop_plan() -> None:
    cluster = make_world()
    edit = _override_config(lambda c: replace(c, servers=c.servers[:2]))(cluster)
    assert make_drain_plan(cluster, ("node-2",), replace(PLAN_OPTIONS, accept_outage=True), edit).can_start


def test_only_node_of_heaviest_voter_is_outage_under_weighted_quorum() -> None:
    cluster = make_world()

    def with_weights(config: EnsembleConfig) -> EnsembleConfig:
        return replace(config, servers=tuple(replace(s, group=1, weight=10 // s.myid**3 or 1) for s in config.servers))

    edit = _override_config(with_weights)(cluster)
    assert make_drain_plan(cluster, ("node-2", "node-3"), edit=edit).can_start
    plan = make_drain_plan(cluster, ALL_NODES, edit=edit)
    (stop,) = plan.stops
    assert stop.code == "outage" and "--accept-outage" in stop.remedy and "zk-0" in stop.text
    evictions = {s.pod: s for s in plan.steps if s.member and s.kind is PlanStepKind.EVICT}
    assert {pod: (s.serving, s.spare) for pod, s in evictions.items()} == {
        "zk-0": (2, -1),
        "zk-1": (2, 0),
        "zk-2": (2, 0),
    }
    assert [pod for pod, step in evictions.items() if "no quorum" in step.quorum_summary] == ["zk-0"]
    assert make_drain_plan(cluster, ALL_NODES, replace(PLAN_OPTIONS, accept_outage=True), edit).can_start


def test_anti_affinity_that_misses_own_pods_warns() -> None:
    """The published manifest labels its pods differently from what its anti-affinity selects."""
    cluster = make_world()
    mismatched_term = AffinityTerm(ANTI_AFFINITY.topology_key, Selector.from_labels({"app.kubernetes.io/name": "zk"}))
    edit = edit_members(cluster, lambda p: replace(p, spec=replace(POD_SPEC, anti_affinity=(mismatched_term,))))
    plan = make_drain_plan(cluster, ("node-2",), edit=edit)
    assert "anti-affinity" in get_finding_codes(plan, FindingLevel.WARN)


def test_unready_lower_ordinal_warns_under_ordered_ready() -> None:
    cluster = make_world()
    edit = edit_members(cluster, lambda p: replace(p, ready=p.name != "zk-1"))
    plan = make_drain_plan(cluster, ("node-3",), edit=edit)
    assert "lower-ordinal-not-ready" in get_finding_codes(plan, FindingLevel.WARN)


@pytest.mark.parametrize(("size", "warns"), [(10_000_000, False), (99_000_000, False), (101_000_000, True)])
def test_data_too_large_for_init_limit_warns(size: int, warns: bool) -> None:
    """An initLimit of 10 and a tickTime of 0.5 s allow five seconds for a full snapshot."""
    cluster = make_world()
    uid = next(p.uid for p in cluster.list_members() if p.name == "zk-1")

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        report = replace(snapshot.reports[uid], detail=MemberDetail(data_bytes=size))
        return replace(snapshot, reports={**snapshot.reports, uid: report})

    plan = make_drain_plan(cluster, ("node-2",), edit=edit)
    assert ("init-limit" in get_finding_codes(plan, FindingLevel.WARN)) is warns


def test_data_on_empty_dir_needs_option_and_warns() -> None:
    cluster = make_world()
    spec = replace(POD_SPEC, empty_dirs=("data",), mounts=(("data", "/var/lib/zookeeper"),))
    options = replace(PLAN_OPTIONS, delete_emptydir_data=True)
    edit = edit_members(cluster, lambda p: replace(p, spec=spec))
    plan = make_drain_plan(cluster, ("node-2",), options, edit)
    assert plan.can_start and "emptydir-data" in get_finding_codes(plan, FindingLevel.WARN)
    assert "emptydir" in {f.code for f in make_drain_plan(cluster, ("node-2",), PLAN_OPTIONS, edit).stops}


def test_data_on_no_volume_warns_without_needing_option() -> None:
    """kubectl requires an option only for an emptyDir."""
    cluster = make_world()
    edit = edit_members(cluster, lambda p: replace(p, spec=replace(POD_SPEC, durable_volumes=())))
    plan = make_drain_plan(cluster, ("node-2",), PLAN_OPTIONS, edit)
    (finding,) = (f for f in plan.nodes[0].members[0].findings if f.code == "emptydir-data")
    assert plan.can_start
    assert finding.level is FindingLevel.WARN and "dataDir" in finding.text
    assert "confirmation" not in finding.remedy


def test_held_lease_warns() -> None:
    cluster = make_world()
    cluster.leases[NAMESPACE] = Lease(NAMESPACE, "zktui-maintenance", holder="bob", duration=30, renewed_at=EPOCH)
    assert "lease-held" in get_finding_codes(make_drain_plan(cluster, ("node-2",)), FindingLevel.WARN)


def test_leave_cordoned_with_several_nodes_adds_note() -> None:
    plan = make_drain_plan(make_world(), ("node-1", "node-4"), replace(PLAN_OPTIONS, hold=Hold(HoldKind.LEAVE)))
    assert plan.can_start and "hold-leave" in get_finding_codes(plan, FindingLevel.INFO)


def test_already_cordoned_node_is_recorded_and_warns() -> None:
    cluster = make_world()
    cluster.nodes["node-4"].unschedulable = True
    plan = make_drain_plan(cluster, ("node-4",))
    assert plan.nodes[0].was_cordoned and "was-cordoned" in get_finding_codes(plan, FindingLevel.WARN)
    assert not [finding for finding in plan.list_findings() if "uncordon" in finding.text + finding.remedy]


# The pod filters of kubectl drain


def _classify_pod(
    cluster: SimWorld, name: str, options: Options = PLAN_OPTIONS, edit: SnapshotEdit = no_edit
) -> tuple[DrainAction, set[str]]:
    plan = make_drain_plan(cluster, ("node-1",), options, edit)
    decision = next(o for o in plan.nodes[0].others if o.pod.name == name)
    return decision.action, {f.code for f in decision.findings}


def _override_web_pod(**fields: Any) -> SnapshotEdit:
    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        observation = snapshot.pods_by_node["node-1"]
        node_pods = tuple(replace(p, **fields) if p.name == "web-1" else p for p in observation.value or ())
        return replace(
            snapshot, pods_by_node={**snapshot.pods_by_node, "node-1": Observation(observation.at, node_pods, "")}
        )

    return edit


EMPTY_DIR_SPEC = PodSpec(containers=(Container("web"),), empty_dirs=("cache",))
TERMINATING_UNMANAGED_FIELDS: dict[str, Any] = {"owner": None, "spec": EMPTY_DIR_SPEC, "deleting_since": EPOCH - 100}


@pytest.mark.parametrize(
    ("fields", "options", "expected", "code"),
    [
        ({}, PLAN_OPTIONS, DrainAction.EVICT, ""),
        ({"mirror": True}, PLAN_OPTIONS, DrainAction.SKIP, "mirror"),
        ({"owner": None}, PLAN_OPTIONS, DrainAction.REFUSE, "unmanaged"),
        ({"owner": None}, replace(PLAN_OPTIONS, force=True), DrainAction.EVICT, "unmanaged"),
        ({"owner": None, "phase": "Succeeded"}, PLAN_OPTIONS, DrainAction.EVICT, "finished"),
        ({"spec": EMPTY_DIR_SPEC}, PLAN_OPTIONS, DrainAction.REFUSE, "emptydir"),
        ({"spec": EMPTY_DIR_SPEC}, replace(PLAN_OPTIONS, delete_emptydir_data=True), DrainAction.EVICT, "emptydir"),
        ({"spec": EMPTY_DIR_SPEC, "phase": "Failed"}, PLAN_OPTIONS, DrainAction.EVICT, "finished"),
        (
            {"deleting_since": EPOCH - 100},
            replace(PLAN_OPTIONS, skip_wait_for_delete_timeout=60),
            DrainAction.SKIP,
            "terminating",
        ),
        ({"deleting_since": EPOCH - 100}, PLAN_OPTIONS, DrainAction.EVICT, "terminating"),
        # The comparison is in whole seconds, so 60.9 s past the deletionTimestamp is not more than 60.
        (
            {"deleting_since": EPOCH - 60.9},
            replace(PLAN_OPTIONS, skip_wait_for_delete_timeout=60),
            DrainAction.EVICT,
            "",
        ),
        (
            {"deleting_since": EPOCH - 61},
            replace(PLAN_OPTIONS, skip_wait_for_delete_timeout=60),
            DrainAction.SKIP,
            "terminating",
        ),
        # Only the phase decides whether a pod has finished, even while it is terminating.
        ({**TERMINATING_UNMANAGED_FIELDS, "phase": "Failed"}, PLAN_OPTIONS, DrainAction.EVICT, "terminating"),
        ({**TERMINATING_UNMANAGED_FIELDS, "phase": "Running"}, PLAN_OPTIONS, DrainAction.REFUSE, "unmanaged"),
        (
            {"owner": OwnerReference("DaemonSet", "d", "u", "apps.kruise.io/v1alpha1")},
            PLAN_OPTIONS,
            DrainAction.EVICT,
            "",
        ),
        ({}, replace(PLAN_OPTIONS, pod_selector="app>1"), DrainAction.SKIP, "not-selected"),
        ({}, replace(PLAN_OPTIONS, pod_selector="app!=web"), DrainAction.SKIP, "not-selected"),
        ({}, replace(PLAN_OPTIONS, pod_selector="app in (web, x), !old"), DrainAction.EVICT, ""),
    ],
)
def test_pod_filters_match_kubectl_drain(
    fields: dict[str, Any], options: Options, expected: DrainAction, code: str
) -> None:
    action, finding_codes = _classify_pod(make_world(), "web-1", options, _override_web_pod(**fields))
    assert action is expected
    assert not code or code in finding_codes


def test_pod_keeps_findings_of_every_filter() -> None:
    _, finding_codes = _classify_pod(
        make_world(), "web-1", PLAN_OPTIONS, _override_web_pod(owner=None, spec=EMPTY_DIR_SPEC)
    )
    assert finding_codes == {"unmanaged", "emptydir"}


@pytest.mark.parametrize(("allowed", "reported"), [(None, False), (1, False), (0, True)])
def test_other_pod_blocked_by_pdb_is_reported(allowed: int | None, reported: bool) -> None:
    """The members on its node would wait for that pod until the timeout."""
    cluster = make_world(web_budget=allowed)
    plan = make_drain_plan(cluster, ("node-1",), replace(PLAN_OPTIONS, timeout=60.0))
    (web,) = (o for o in plan.nodes[0].others if o.pod.name == "web-1")
    assert plan.can_start and not plan.unacknowledged and web.action is DrainAction.EVICT
    assert ["web-pdb" in f.text for f in web.findings if f.code == "budget-waits"] == [True] * reported


def test_pdb_that_never_allows_disruption_needs_acknowledgment() -> None:
    """Without a timeout, the run would wait forever."""
    cluster = make_world(web_budget=0)
    (finding,) = make_drain_plan(cluster, ("node-1",)).unacknowledged
    assert finding.code == "budget-never"
    assert "web-pdb" in finding.text and "web-1" in finding.text
    accepted = make_drain_plan(cluster, ("node-1",), replace(PLAN_OPTIONS, acknowledged=frozenset({"budget-never"})))
    assert accepted.can_start and not accepted.unacknowledged


@pytest.mark.parametrize(
    ("exists", "force", "expected"),
    [
        (True, False, DrainAction.SKIP),
        (False, False, DrainAction.REFUSE),
        (False, True, DrainAction.EVICT),
        (None, True, DrainAction.REFUSE),
    ],
)
def test_daemonset_pod_is_skipped_only_while_daemonset_exists(
    exists: bool | None, force: bool, expected: DrainAction
) -> None:
    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        return replace(
            snapshot, owners={OwnerKey(NAMESPACE, "DaemonSet", "daemon-1"): Observation(0, exists, "timed out")}
        )

    action, _ = _classify_pod(make_world(), "daemon-1", replace(PLAN_OPTIONS, force=force), edit)
    assert action is expected


def test_parse_selector_matches_kubectl_syntax() -> None:
    selector = parse_selector("a=b,c!=d,e in (f,g),h notin (i),j,!k/l,m>3,n < 4")
    assert selector.requirements == (
        Requirement("a", "In", ("b",)),
        Requirement("c", "NotIn", ("d",)),
        Requirement("e", "In", ("f", "g")),
        Requirement("h", "NotIn", ("i",)),
        Requirement("j", "Exists"),
        Requirement("k/l", "DoesNotExist"),
        Requirement("m", "Gt", ("3",)),
        Requirement("n", "Lt", ("4",)),
    )
