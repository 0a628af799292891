"""The plan: its order, what it simulates, and every reason to refuse."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plans import ALL, DRAIN, Edit, budgets, codes, planned, pods, same, world
from tests.unit.maintenance.sim.cluster import APART, EPOCH, NAMESPACE, SPEC, World
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import AffinityTerm, Container, Lease, OwnerReference, PodSpec
from zktui.core.zookeeper.types import EnsembleConfig, MemberDetail, ServerMode
from zktui.maintenance.model.run import DrainAction, FindingLevel, GateName, Hold, HoldKind, Options, PlanStepKind
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation, OwnerKey


def test_empty_nodes_first_the_leaders_last_and_members_move_once() -> None:
    found = planned(world(), ALL)
    assert [n.name for n in found.nodes] == ["node-4", "node-2", "node-3", "node-1"]
    assert (found.can_start, found.evictions, found.elections) == (True, 3, 1)
    landings = [m.placement.nodes for n in found.nodes for m in n.members]
    assert landings == [("node-4",), ("node-2",), ("node-3",)]
    assert [m.allowed_before for n in found.nodes for m in n.members] == [1, 1, 1]
    assert any("node-4 first" in reason for reason in found.order_reasons)


def test_members_that_may_land_where_they_must_go_again_are_told() -> None:
    loose = PodSpec(containers=SPEC.containers)
    table = world(spare=0)
    careless = replace(DRAIN, cordon_ahead=False)
    found = planned(table, ("node-1", "node-2"), careless, pods(table, lambda p: replace(p, spec=loose)))
    assert "may-move-twice" in codes(found, FindingLevel.WARN), (
        "node-3 is free too, but the scheduler may choose node-1"
    )
    found = planned(table, ("node-1", "node-2", "node-3"), edit=pods(table, lambda p: replace(p, spec=loose)))
    assert "moves-twice" in codes(found, FindingLevel.WARN) and found.evictions > 3


def test_nowhere_to_land_is_a_warning_that_names_the_way_back() -> None:
    found = planned(world(spare=0), ("node-1",))
    member = found.nodes[0].members[0]
    assert found.can_start and member.placement.needs_uncordon
    assert any(f.code == "no-landing" and "until node-1 is uncordoned" in f.text for f in member.findings)


def test_room_that_rests_on_an_unread_limit_is_a_warning() -> None:
    table = world(tied=True)

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        attached = tuple(replace(v, node_affinity=None, driver="x.example") for v in facts.volumes.value or ())
        denied: Observation[Any] = Observation(0, None, "CSINodes can't be read: forbidden", denied=True)
        return replace(facts, volumes=Observation(0, attached, ""), attach_limits=denied)

    found = planned(table, ("node-1",), edit=edit)
    member = found.nodes[0].members[0]
    assert found.can_start and member.placement.nodes == ("node-4",)
    assert any(f.code == "landing-unsure" and "forbidden" in f.text for f in member.findings)
    (gate,) = (g for g in member.gates if g.name is GateName.PLACEMENT)
    assert "forbidden" in gate.evidence


def test_two_on_one_node_with_nowhere_to_go_can_not_be_drained() -> None:
    table = world(spare=0)
    both = {"zk-1": "node-1"}
    moved = pods(table, lambda p: replace(p, node=both.get(p.name, p.node)))

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        facts = moved(facts)
        everyone = [p for listed in facts.pods_by_node.values() for p in listed.value or ()]
        by_node = {n: Observation(0, tuple(p for p in everyone if p.node == n), "") for n in facts.pods_by_node}
        nodes = tuple(replace(n, unschedulable=n.name == "node-2") for n in facts.nodes.value or ())
        return replace(facts, pods_by_node=by_node, nodes=Observation(0, nodes, ""))

    found = planned(table, ("node-1",), edit=edit)
    (stop,) = (f for f in found.stops if f.code == "two-waiting")
    assert stop.text == "zk-1 and zk-0 are both on node-1 and have nowhere to go: it cannot be drained"


@pytest.mark.parametrize(
    ("code", "names", "options"),
    [
        ("node-not-found", ("node-9",), DRAIN),
        ("no-node", (), DRAIN),
        ("not-ready", ("node-4",), DRAIN),
        ("daemonset", ("node-1",), Options()),
        ("selector", ("node-1",), replace(DRAIN, pod_selector="a=b=c")),
    ],
)
def test_refusals_of_the_node(code: str, names: tuple[str, ...], options: Options) -> None:
    table = world()
    table.nodes["node-4"].ready = False
    assert code in {f.code for f in planned(table, names, options).stops}


def _mode(name: str, mode: ServerMode) -> Callable[[World], Edit]:
    def build(table: World) -> Edit:
        uid = next(p.uid for p in table.members() if p.name == name)

        def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
            return replace(facts, reports={**facts.reports, uid: replace(facts.reports[uid], mode=mode)})

        return edit

    return build


def _config(change: Callable[[EnsembleConfig], EnsembleConfig | None]) -> Callable[[World], Edit]:
    def build(table: World) -> Edit:
        key = table.ensemble().key
        return lambda facts: replace(facts, configs={key: Observation(0, change(table.config()), "no member tells it")})

    return build


def _sets(**fields: Any) -> Callable[[World], Edit]:
    def build(table: World) -> Edit:
        changed = replace(table.statefulset(), **fields)
        return lambda facts: replace(facts, statefulsets={NAMESPACE: Observation(0, (changed,), "")})

    return build


@pytest.mark.parametrize(
    ("code", "level", "build"),
    [
        ("no-quorum", FindingLevel.STOP, _mode("zk-0", ServerMode.LOOKING)),
        ("quorum-unknown", FindingLevel.STOP, _mode("zk-1", ServerMode.LEADER)),
        ("quorum-unknown", FindingLevel.STOP, _config(lambda _: None)),
        ("outage", FindingLevel.STOP, _config(lambda c: replace(c, servers=c.servers[:2]))),
        ("degraded", FindingLevel.WARN, _mode("zk-2", ServerMode.LOOKING)),
        ("updating", FindingLevel.STOP, _sets(updated_replicas=1, update_revision="zk-2")),
        ("upgrade", FindingLevel.WARN, _sets(update_strategy="OnDelete", update_revision="zk-2")),
        ("two-budgets", FindingLevel.STOP, budgets(lambda b: b, lambda b: replace(b, name="other", uid="other"))),
        ("no-budget", FindingLevel.WARN, budgets()),
        ("budget-closed", FindingLevel.STOP, budgets(lambda b: replace(b, desired_healthy=3))),
        ("always-allow", FindingLevel.WARN, budgets(lambda b: replace(b, unhealthy_policy="AlwaysAllow"))),
    ],
)
def test_findings_of_the_ensemble(code: str, level: FindingLevel, build: Callable[[World], Edit]) -> None:
    table = world()
    found = planned(table, ("node-2",), edit=build(table))
    assert code in codes(found, level)
    assert found.can_start is (level is not FindingLevel.STOP)


def test_an_accepted_outage_is_a_warning() -> None:
    table = world()
    edit = _config(lambda c: replace(c, servers=c.servers[:2]))(table)
    assert planned(table, ("node-2",), replace(DRAIN, accept_outage=True), edit).can_start


def test_by_weight_only_one_node_is_an_outage() -> None:
    table = world()

    def weighed(config: EnsembleConfig) -> EnsembleConfig:
        return replace(config, servers=tuple(replace(s, group=1, weight=10 // s.myid**3 or 1) for s in config.servers))

    edit = _config(weighed)(table)
    assert planned(table, ("node-2", "node-3"), edit=edit).can_start
    found = planned(table, ALL, edit=edit)
    (stop,) = found.stops
    assert (stop.code, stop.remedy) == ("outage", "--accept-outage") and "zk-0" in stop.text
    assert {s.pod: s.quorum_summary for s in found.steps if s.member and s.kind is PlanStepKind.EVICT} == {
        "zk-0": "2, no quorum",
        "zk-1": "2, quorum, 0 to spare",
        "zk-2": "2, quorum, 0 to spare",
    }
    assert planned(table, ALL, replace(DRAIN, accept_outage=True), edit).can_start


def test_anti_affinity_that_does_not_match_its_own_pods_is_told() -> None:
    """The published manifest labels its pods differently from what its anti-affinity selects."""
    table = world()
    wrong = AffinityTerm(APART.topology_key, Selector.from_labels({"app.kubernetes.io/name": "zk"}))
    found = planned(
        table, ("node-2",), edit=pods(table, lambda p: replace(p, spec=replace(SPEC, anti_affinity=(wrong,))))
    )
    assert "anti-affinity" in codes(found, FindingLevel.WARN)


def test_under_ordered_ready_an_unready_lower_ordinal_is_told() -> None:
    table = world()
    found = planned(table, ("node-3",), edit=pods(table, lambda p: replace(p, ready=p.name != "zk-1")))
    assert "ordered" in codes(found, FindingLevel.WARN)


@pytest.mark.parametrize(("size", "told"), [(10_000_000, False), (99_000_000, False), (101_000_000, True)])
def test_data_too_large_for_init_limit_is_told(size: int, told: bool) -> None:
    """initLimit 10 x tickTime 0.5 s: five seconds for a whole snapshot."""
    table = world()
    uid = next(p.uid for p in table.members() if p.name == "zk-1")

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        report = replace(facts.reports[uid], detail=MemberDetail(data_bytes=size))
        return replace(facts, reports={**facts.reports, uid: report})

    assert ("init-limit" in codes(planned(table, ("node-2",), edit=edit), FindingLevel.WARN)) is told


def test_data_on_an_empty_dir_is_told() -> None:
    table = world()
    spec = replace(SPEC, empty_dirs=("data",), mounts=(("data", "/var/lib/zookeeper"),))
    options = replace(DRAIN, delete_emptydir_data=True)
    found = planned(table, ("node-2",), options, pods(table, lambda p: replace(p, spec=spec)))
    assert found.can_start and "emptydir-data" in codes(found, FindingLevel.WARN)
    assert "emptydir" in {
        f.code for f in planned(table, ("node-2",), DRAIN, pods(table, lambda p: replace(p, spec=spec))).stops
    }


def test_a_plan_tells_of_data_on_no_volume_and_needs_no_option_for_it() -> None:
    """kubectl asks for one where there is an emptyDir."""
    table = world()
    found = planned(
        table, ("node-2",), DRAIN, pods(table, lambda p: replace(p, spec=replace(SPEC, durable_volumes=())))
    )
    (told,) = (f for f in found.nodes[0].members[0].findings if f.code == "emptydir-data")
    assert found.can_start
    assert (told.level, told.text, told.remedy) == (
        FindingLevel.WARN,
        "its dataDir is on no volume: its data is lost with the pod",
        "it is evicted only while all others serve",
    )


def test_a_held_lease_is_told() -> None:
    table = world()
    table.leases[NAMESPACE] = Lease(NAMESPACE, "zktui-maintenance", holder="bob", duration=30, renewed_at=EPOCH)
    assert "lease" in codes(planned(table, ("node-2",)), FindingLevel.WARN)


def test_only_the_last_node_can_be_left_cordoned() -> None:
    found = planned(world(), ("node-1", "node-4"), replace(DRAIN, hold=Hold(HoldKind.LEAVE)))
    assert found.can_start and "hold-leave" in codes(found, FindingLevel.INFO)


def test_a_node_cordoned_by_someone_else_stays_theirs() -> None:
    table = world()
    table.nodes["node-4"].unschedulable = True
    found = planned(table, ("node-4",))
    assert found.nodes[0].was_cordoned and "was-cordoned" in codes(found, FindingLevel.WARN)


# -- kubectl drain's filters --


def _verdict(table: World, name: str, options: Options = DRAIN, edit: Edit = same) -> tuple[DrainAction, set[str]]:
    found = planned(table, ("node-1",), options, edit)
    verdict = next(o for o in found.nodes[0].others if o.pod.name == name)
    return verdict.action, {f.code for f in verdict.findings}


def _web(**fields: Any) -> Edit:
    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        listed = facts.pods_by_node["node-1"]
        value = tuple(replace(p, **fields) if p.name == "web-1" else p for p in listed.value or ())
        return replace(facts, pods_by_node={**facts.pods_by_node, "node-1": Observation(listed.at, value, "")})

    return edit


DIRTY = PodSpec(containers=(Container("web"),), empty_dirs=("cache",))
GONE_BAD: dict[str, Any] = {"owner": None, "spec": DIRTY, "deleting_since": EPOCH - 100}


@pytest.mark.parametrize(
    ("fields", "options", "verdict", "code"),
    [
        ({}, DRAIN, DrainAction.EVICT, ""),
        ({"mirror": True}, DRAIN, DrainAction.SKIP, "mirror"),
        ({"owner": None}, DRAIN, DrainAction.REFUSE, "unmanaged"),
        ({"owner": None}, replace(DRAIN, force=True), DrainAction.EVICT, "unmanaged"),
        ({"owner": None, "phase": "Succeeded"}, DRAIN, DrainAction.EVICT, "finished"),
        ({"spec": DIRTY}, DRAIN, DrainAction.REFUSE, "emptydir"),
        ({"spec": DIRTY}, replace(DRAIN, delete_emptydir_data=True), DrainAction.EVICT, "emptydir"),
        ({"spec": DIRTY, "phase": "Failed"}, DRAIN, DrainAction.EVICT, "finished"),
        (
            {"deleting_since": EPOCH - 100},
            replace(DRAIN, skip_wait_for_delete_timeout=60),
            DrainAction.SKIP,
            "terminating",
        ),
        ({"deleting_since": EPOCH - 100}, DRAIN, DrainAction.EVICT, "terminating"),
        # In whole seconds: 60.9 s past the deletionTimestamp is not more than 60.
        ({"deleting_since": EPOCH - 60.9}, replace(DRAIN, skip_wait_for_delete_timeout=60), DrainAction.EVICT, ""),
        (
            {"deleting_since": EPOCH - 61},
            replace(DRAIN, skip_wait_for_delete_timeout=60),
            DrainAction.SKIP,
            "terminating",
        ),
        # By the phase alone, also while it terminates.
        ({**GONE_BAD, "phase": "Failed"}, DRAIN, DrainAction.EVICT, "terminating"),
        ({**GONE_BAD, "phase": "Running"}, DRAIN, DrainAction.REFUSE, "unmanaged"),
        ({"owner": OwnerReference("DaemonSet", "d", "u", "apps.kruise.io/v1alpha1")}, DRAIN, DrainAction.EVICT, ""),
        ({}, replace(DRAIN, pod_selector="app>1"), DrainAction.SKIP, "not-selected"),
        ({}, replace(DRAIN, pod_selector="app!=web"), DrainAction.SKIP, "not-selected"),
        ({}, replace(DRAIN, pod_selector="app in (web, x), !old"), DrainAction.EVICT, ""),
    ],
)
def test_kubectls_filters(fields: dict[str, Any], options: Options, verdict: DrainAction, code: str) -> None:
    got, found = _verdict(world(), "web-1", options, _web(**fields))
    assert got is verdict
    assert not code or code in found


def test_every_finding_is_kept() -> None:
    _, found = _verdict(world(), "web-1", DRAIN, _web(owner=None, spec=DIRTY))
    assert found == {"unmanaged", "emptydir"}


@pytest.mark.parametrize(("allowed", "told"), [(None, False), (1, False), (0, True)])
def test_another_pod_whose_budget_is_closed_is_told(allowed: int | None, told: bool) -> None:
    """The members of its node would wait for it, for as long as the timeout lets them."""
    table = world(web_budget=allowed)
    found = planned(table, ("node-1",), replace(DRAIN, timeout=60.0))
    (web,) = (o for o in found.nodes[0].others if o.pod.name == "web-1")
    assert found.can_start and not found.unacknowledged and web.action is DrainAction.EVICT
    words = [f.text for f in web.findings if f.code == "budget-waits"]
    why = "web-pdb allows 0: needs 4 healthy, has 4: the members of its node wait until it can be evicted"
    assert words == ([why] if told else [])


def test_a_budget_that_can_never_open_is_to_be_accepted() -> None:
    """Without a timeout the run would wait for ever."""
    table = world(web_budget=0)
    (asked,) = planned(table, ("node-1",)).unacknowledged
    assert asked.code == "budget-never"
    assert asked.text == ("web-pdb never allows a disruption (needs 4 of 4): web-1 stays, and the run waits for it")
    accepted = planned(table, ("node-1",), replace(DRAIN, acknowledged=frozenset({"budget-never"})))
    assert accepted.can_start and not accepted.unacknowledged


@pytest.mark.parametrize(
    ("exists", "force", "verdict"),
    [
        (True, False, DrainAction.SKIP),
        (False, False, DrainAction.REFUSE),
        (False, True, DrainAction.EVICT),
        (None, True, DrainAction.REFUSE),
    ],
)
def test_a_daemonsets_pod_stays_only_while_its_daemonset_exists(
    exists: bool | None, force: bool, verdict: DrainAction
) -> None:
    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        return replace(
            facts, owners={OwnerKey(NAMESPACE, "DaemonSet", "daemon-1"): Observation(0, exists, "timed out")}
        )

    got, _ = _verdict(world(), "daemon-1", replace(DRAIN, force=force), edit)
    assert got is verdict


def test_a_pod_selector_is_understood_as_kubectl_does() -> None:
    from zktui.core.kube.labels import parse_selector

    found = parse_selector("a=b,c!=d,e in (f,g),h notin (i),j,!k/l,m>3,n < 4")
    assert found.requirements == (
        Requirement("a", "In", ("b",)),
        Requirement("c", "NotIn", ("d",)),
        Requirement("e", "In", ("f", "g")),
        Requirement("h", "NotIn", ("i",)),
        Requirement("j", "Exists"),
        Requirement("k/l", "DoesNotExist"),
        Requirement("m", "Gt", ("3",)),
        Requirement("n", "Lt", ("4",)),
    )
