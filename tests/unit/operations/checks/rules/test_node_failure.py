"""Tests for the checks that an ensemble survives the loss of a node or a zone."""

import json
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_statefulset
from tests.unit.operations.checks.builders import (
    get_member_results,
    list_names,
    list_numbers,
    make_ensemble,
    make_healthy_inventory,
    make_zoned_node,
    run_check,
)
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import AffinityTerm, PodSpec, SpreadConstraint, Toleration
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, Server, ServerMode
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.node_failure import check_node_failure

HOSTNAME_LABEL = "kubernetes.io/hostname"
MEMBER_SELECTOR = Selector.from_labels({"app": "zk"})
OTHER_SELECTOR = Selector.from_labels({"app.kubernetes.io/name": "zk"})


def run_node_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_node_failure, inventory, f"nodes.{name}")


def make_inventory_on_nodes(*node_names: str) -> Inventory:
    inventory = make_healthy_inventory()
    return replace(inventory, pods=tuple(replace(p, node=n) for p, n in zip(inventory.pods, node_names, strict=True)))


def make_inventory_with_nodes(*nodes: Any) -> Inventory:
    return replace(make_healthy_inventory(), nodes=Lookup(nodes, ""))


def make_inventory_with_template(document: object = None, **spec: Any) -> Inventory:
    """Return the healthy inventory with another pod template. The StatefulSet is unknown without `document`."""
    lookup = Lookup[Any](None, "not permitted") if document is None else Lookup[Any](document, "")
    return replace(make_healthy_inventory(), ensemble=make_ensemble(template=PodSpec(**spec)), statefulset=lookup)


def test_healthy_ensemble_passes() -> None:
    checks = list(check_node_failure(make_healthy_inventory()))
    assert [c.code.partition(".")[2] for c in checks] == [
        "placement",
        "single-node",
        "single-zone",
        "anti-affinity",
        "spare",
    ]
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert not any(c.fix_commands for c in checks)


def test_checks_are_unknown_when_reads_fail() -> None:
    denied = Lookup[Any](None, "not permitted: nodes is forbidden")
    inventory = replace(make_inventory_on_nodes("", "", ""), nodes=denied, config=Lookup(None, "nobody told it"))
    results = {c.code: c.result for c in check_node_failure(inventory) if c.code != "nodes.anti-affinity"}
    assert set(results.values()) == {CheckResult.UNKNOWN}
    assert make_inventory_with_template(containers=()).ensemble.statefulset.template.anti_affinity == ()
    assert run_node_check(make_inventory_with_template(containers=()), "anti-affinity").result is CheckResult.UNKNOWN


def test_two_of_three_voters_on_one_node_fail() -> None:
    inventory = make_inventory_on_nodes("node-1", "node-1", "node-2")
    assert get_member_results(run_node_check(inventory, "placement")) == {
        "zk-0": CheckResult.WARN,
        "zk-1": CheckResult.WARN,
        "zk-2": CheckResult.PASS,
    }
    check = run_node_check(inventory, "single-node")
    assert [e.result for e in check.evidence] == [CheckResult.FAIL, CheckResult.PASS]
    assert list_names(check.evidence[0].text) == ["node-1", "zk-0", "zk-1"]
    assert list_numbers(check.evidence[0].text) == [1, 3, 2]


@pytest.mark.parametrize(
    ("mode", "result", "not_counted"),
    [
        (ServerMode.LOOKING, CheckResult.FAIL, ["zk-2"]),
        (ServerMode.UNREACHABLE, CheckResult.UNKNOWN, ["zk-2"]),
        (ServerMode.UNKNOWN, CheckResult.UNKNOWN, ["zk-2"]),
        (ServerMode.FOLLOWER, CheckResult.PASS, []),
    ],
)
def test_non_serving_voter_does_not_count_toward_quorum(
    mode: ServerMode, result: CheckResult, not_counted: list[str]
) -> None:
    base = make_healthy_inventory()
    modes = (ServerMode.LEADER, ServerMode.FOLLOWER, mode)
    members = tuple(Member(p, MemberReport(p.key, 0.0, m)) for p, m in zip(base.pods, modes, strict=True))
    check = run_node_check(replace(base, members=members), "single-node")
    assert [e.result for e in check.evidence] == [result, result, CheckResult.PASS]
    assert list_names(check.evidence[0].text) == ["node-1", "zk-0", *not_counted]
    assert list_numbers(check.evidence[0].text) == [2 - len(not_counted), 3, 2]
    assert list_numbers(check.evidence[2].text) == [2, 3, 2]


def test_two_of_five_voters_on_one_node_only_warn() -> None:
    base = make_healthy_inventory()
    extra_pods = [replace(base.pods[0], name=f"zk-{n}", uid=f"uid-zk-{n}", node=f"node-{n}") for n in (3, 4)]
    pods = (*make_inventory_on_nodes("node-1", "node-1", "node-2").pods, *extra_pods)
    inventory = replace(base, pods=pods, config=Lookup(make_config(5), ""))
    assert run_node_check(inventory, "single-node").result is CheckResult.PASS
    assert run_node_check(inventory, "placement").result is CheckResult.WARN


def test_observer_sharing_node_with_voter_passes() -> None:
    base = make_inventory_on_nodes("node-1", "node-2", "node-3")
    observer = replace(base.pods[0], name="zk-3", uid="uid-zk-3", node="node-1")
    inventory = replace(base, pods=(*base.pods, observer), config=Lookup(make_config(3, observers=1), ""))
    assert run_node_check(inventory, "single-node").result is CheckResult.PASS


def test_unscheduled_or_external_voter_is_unknown() -> None:
    assert run_node_check(make_inventory_on_nodes("node-1", "node-2", ""), "single-node").result is CheckResult.UNKNOWN
    # Hosts that do not match the StatefulSet's names are external servers, whose status is unknown.
    with_external_voters = EnsembleConfig((*make_config(3).servers, Server(4, "zk.elsewhere"), Server(5, "10.9.9.9")))
    check = run_node_check(replace(make_healthy_inventory(), config=Lookup(with_external_voters, "")), "single-node")
    assert [(e.result, "zk.elsewhere, 10.9.9.9" in e.text) for e in check.evidence[:2]] == [
        (CheckResult.UNKNOWN, True)
    ] * 2
    assert list_numbers(check.evidence[1].text) == [2, 5, 3]


def test_voter_removed_by_scale_down_does_not_count_toward_quorum() -> None:
    inventory = replace(make_healthy_inventory(), config=Lookup(make_config(5), ""))
    check = run_node_check(inventory, "single-node")
    assert {e.result for e in check.evidence} == {CheckResult.FAIL}
    assert list_names(check.evidence[0].text) == ["node-1", "zk-0", "zk-3", "zk-4"]
    assert list_numbers(check.evidence[0].text) == [2, 5, 3]


def test_only_node_of_heaviest_voter_breaks_weighted_quorum() -> None:
    weighted = EnsembleConfig(
        tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in make_config().servers)
    )
    check = run_node_check(replace(make_healthy_inventory(), config=Lookup(weighted, "")), "single-node")
    assert [e.result for e in check.evidence] == [CheckResult.FAIL, CheckResult.PASS, CheckResult.PASS]
    assert [list_numbers(e.text) for e in check.evidence] == [[2, 3]] * 3, "no simple majority is quoted"


@pytest.mark.parametrize(
    ("zones", "result"),
    [
        (("a", "b", "c"), CheckResult.PASS),
        (("a", "a", "b"), CheckResult.WARN),
        (("a", "a", "a"), CheckResult.WARN),
        (("", "", ""), CheckResult.WARN),
        (("a", "b", ""), CheckResult.UNKNOWN),
    ],
)
def test_zone_check_requires_distinct_zones(zones: tuple[str, ...], result: CheckResult) -> None:
    inventory = make_inventory_with_nodes(
        *(make_zoned_node(f"node-{n + 1}", zone=zone) for n, zone in enumerate(zones))
    )
    assert run_node_check(inventory, "single-zone").result is result


def test_deprecated_zone_label_is_recognized() -> None:
    label = "failure-domain.beta.kubernetes.io/zone"
    nodes = [replace(make_zoned_node(f"node-{n}"), labels={label: str(n)}) for n in (1, 2, 3)]
    assert run_node_check(make_inventory_with_nodes(*nodes), "single-zone").result is CheckResult.PASS


@pytest.mark.parametrize(
    ("terms", "result", "message"),
    [
        ([AffinityTerm(HOSTNAME_LABEL, MEMBER_SELECTOR)], CheckResult.PASS, "per node"),
        (
            [AffinityTerm("topology.kubernetes.io/zone", MEMBER_SELECTOR)],
            CheckResult.PASS,
            "topology.kubernetes.io/zone",
        ),
        # The published tutorial labels pods with app.kubernetes.io/name, but selects them by app.
        (
            [AffinityTerm(HOSTNAME_LABEL, OTHER_SELECTOR)],
            CheckResult.FAIL,
            "app.kubernetes.io/name=zk",
        ),
        ([AffinityTerm(HOSTNAME_LABEL, None)], CheckResult.FAIL, "nothing"),
        (
            [AffinityTerm(HOSTNAME_LABEL, OTHER_SELECTOR), AffinityTerm(HOSTNAME_LABEL, MEMBER_SELECTOR)],
            CheckResult.PASS,
            "per node",
        ),
        ([AffinityTerm(HOSTNAME_LABEL, MEMBER_SELECTOR, namespaces=("web",))], CheckResult.WARN, "no anti-affinity"),
        (
            [AffinityTerm(HOSTNAME_LABEL, MEMBER_SELECTOR, all_namespaces=True)],
            CheckResult.PASS,
            "per node",
        ),
    ],
)
def test_required_anti_affinity_must_select_members(
    terms: list[AffinityTerm], result: CheckResult, message: str
) -> None:
    check = run_node_check(make_inventory_with_template(document={}, anti_affinity=tuple(terms)), "anti-affinity")
    assert check.result is result
    assert message in check.evidence[0].text
    assert bool(check.fix_commands) is (result is not CheckResult.PASS)


def test_anti_affinity_warns_when_nodes_lack_topology_label() -> None:
    zone = "topology.kubernetes.io/zone"
    inventory = make_inventory_with_template(document={}, anti_affinity=(AffinityTerm(zone, MEMBER_SELECTOR),))
    check = run_node_check(
        replace(inventory, nodes=Lookup((make_zoned_node("node-1", zone="a"), make_zoned_node("node-2")), "")),
        "anti-affinity",
    )
    assert check.result is CheckResult.WARN
    assert list_names(check.evidence[0].text) == ["node-2"]
    without_nodes = replace(inventory, nodes=Lookup[Any](None, "not permitted"))
    assert run_node_check(without_nodes, "anti-affinity").result is CheckResult.UNKNOWN


def test_anti_affinity_fix_selects_template_labels() -> None:
    (line,) = run_node_check(make_inventory_with_template(document={}), "anti-affinity").fix_commands
    command, _, patch = line.partition(" -p ")
    assert command == "kubectl -n default patch statefulset zk"
    affinity = json.loads(patch.strip("'"))["spec"]["template"]["spec"]["affinity"]
    (term,) = affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert Selector.from_labels(term["labelSelector"]["matchLabels"]).matches(make_statefulset().template_labels)
    assert term["topologyKey"] == HOSTNAME_LABEL


def test_preferred_anti_affinity_warns() -> None:
    rules = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1}]}}
    document = {"spec": {"template": {"spec": {"affinity": rules}}}}
    check = run_node_check(make_inventory_with_template(document=document), "anti-affinity")
    assert check.result is CheckResult.WARN
    assert "preferred" in check.evidence[0].text


@pytest.mark.parametrize(("skew", "result"), [(1, CheckResult.PASS), (2, CheckResult.WARN)])
def test_spread_constraint_must_select_members_with_skew_of_one(skew: int, result: CheckResult) -> None:
    inventory = make_inventory_with_template(
        document={}, spread=(SpreadConstraint(skew, HOSTNAME_LABEL, MEMBER_SELECTOR),)
    )
    check = run_node_check(inventory, "anti-affinity")
    assert check.result is result
    inventory = make_inventory_with_template(document={}, spread=(SpreadConstraint(1, HOSTNAME_LABEL, OTHER_SELECTOR),))
    assert run_node_check(inventory, "anti-affinity").result is CheckResult.WARN


@pytest.mark.parametrize(("keys", "result"), [((), CheckResult.WARN), (("app",), CheckResult.PASS)])
def test_empty_spread_selector_needs_label_keys(keys: tuple[str, ...], result: CheckResult) -> None:
    rule = SpreadConstraint(1, HOSTNAME_LABEL, Selector(), match_label_keys=keys)
    assert run_node_check(make_inventory_with_template(document={}, spread=(rule,)), "anti-affinity").result is result


@pytest.mark.parametrize(
    ("extra_node", "result"),
    [
        (make_zoned_node("node-4"), CheckResult.PASS),
        (make_zoned_node("node-4", ready=False), CheckResult.WARN),
        (make_zoned_node("node-4", unschedulable=True), CheckResult.WARN),
        (make_zoned_node("node-4", taints=[{"key": "control-plane", "effect": "NoSchedule"}]), CheckResult.WARN),
        (make_zoned_node("node-4", taints=[{"key": "slow", "effect": "PreferNoSchedule"}]), CheckResult.PASS),
        (make_zoned_node("node-3"), CheckResult.WARN),
    ],
)
def test_spare_node_must_be_ready_schedulable_and_unused(extra_node: Any, result: CheckResult) -> None:
    member_nodes = [make_zoned_node(f"node-{n + 1}") for n in range(3)]
    assert run_node_check(make_inventory_with_nodes(*member_nodes, extra_node), "spare").result is result


def test_node_with_tolerated_taint_is_spare() -> None:
    tainted = make_zoned_node("node-4", taints=[{"key": "zk", "value": "only", "effect": "NoSchedule"}])
    inventory = make_inventory_with_template(
        document={}, tolerations=(Toleration("zk", "Equal", "only", "NoSchedule"),)
    )
    assert run_node_check(replace(inventory, nodes=Lookup((tainted,), "")), "spare").result is CheckResult.PASS


ZONE = "topology.kubernetes.io/zone"


@pytest.mark.parametrize(
    ("rules", "spares"),
    [
        ({}, "spare: node-4"),
        ({"node_selector": {ZONE: "zone-4"}}, "spare: node-4"),
        ({"node_selector": {"pool": "zookeeper"}}, "no other node can take a member"),
        ({"node_affinity": ((Requirement(ZONE, "NotIn", ("zone-4",)),),)}, "no other node can take a member"),
    ],
)
def test_spare_node_must_match_the_members_placement_rules(rules, spares):
    check = run_node_check(make_inventory_with_template(document={}, **rules), "spare")
    assert check.evidence[0].text == spares
