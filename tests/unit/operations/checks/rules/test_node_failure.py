from __future__ import annotations

import json
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, statefulset
from tests.unit.operations.checks.inventories import check_of, ensemble, healthy, node, results
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import AffinityTerm, PodSpec, SpreadConstraint, Toleration
from zktui.core.zookeeper.types import EnsembleConfig, Member, MemberReport, Server, ServerMode
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.node_failure import check_node_failure

HOST = "kubernetes.io/hostname"
OWN = Selector.from_labels({"app": "zk"})
OTHER = Selector.from_labels({"app.kubernetes.io/name": "zk"})


def of(inventory: Inventory, name: str) -> Check:
    return check_of(check_node_failure, inventory, f"nodes.{name}")


def placed(*places: str) -> Inventory:
    inventory = healthy()
    return replace(inventory, pods=tuple(replace(p, node=n) for p, n in zip(inventory.pods, places, strict=True)))


def with_nodes(*found: Any) -> Inventory:
    return replace(healthy(), nodes=Lookup(found, ""))


def template(document: object = None, **spec: Any) -> Inventory:
    """The healthy ensemble under another template; the StatefulSet's document is not known unless it is given."""
    known = Lookup[Any](None, "not permitted") if document is None else Lookup[Any](document, "")
    return replace(healthy(), ensemble=ensemble(template=PodSpec(**spec)), statefulset=known)


def test_a_healthy_ensemble_passes() -> None:
    checks = list(check_node_failure(healthy()))
    assert [c.code.partition(".")[2] for c in checks] == [
        "placement",
        "single-node",
        "single-zone",
        "anti-affinity",
        "spare",
    ]
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert checks[0].evidence[0].text == "node-1, zone zone-1"
    assert checks[1].evidence[0].text == "without node node-1 (zk-0) 2 of 3 voters are left, 2 are enough"
    assert not any(c.fix_commands for c in checks)


def test_what_is_not_known() -> None:
    unread = Lookup[Any](None, "not permitted: nodes is forbidden")
    blind = replace(placed("", "", ""), nodes=unread, config=Lookup(None, "nobody told it"))
    found = {c.code: c.result for c in check_node_failure(blind) if c.code != "nodes.anti-affinity"}
    assert set(found.values()) == {CheckResult.UNKNOWN}
    assert template(containers=()).ensemble.statefulset.template.anti_affinity == ()
    assert of(template(containers=()), "anti-affinity").result is CheckResult.UNKNOWN


def test_two_of_three_on_one_node() -> None:
    inventory = placed("node-1", "node-1", "node-2")
    assert results(of(inventory, "placement")) == {
        "zk-0": CheckResult.WARN,
        "zk-1": CheckResult.WARN,
        "zk-2": CheckResult.PASS,
    }
    found = of(inventory, "single-node")
    assert [e.result for e in found.evidence] == [CheckResult.FAIL, CheckResult.PASS]
    assert found.evidence[0].text == ("without node node-1 (zk-0, zk-1) 1 of 3 voters are left; 2 are needed")


@pytest.mark.parametrize(
    ("mode", "result", "words"),
    [
        (ServerMode.LOOKING, CheckResult.FAIL, "1 of 3 voters are left, since zk-2 does not serve now; 2 are needed"),
        (
            ServerMode.UNREACHABLE,
            CheckResult.UNKNOWN,
            "since zk-2 does not serve now, as far as they can be heard; 2 are needed",
        ),
        (
            ServerMode.UNKNOWN,
            CheckResult.UNKNOWN,
            "since zk-2 does not serve now, as far as they can be heard; 2 are needed",
        ),
        (ServerMode.FOLLOWER, CheckResult.PASS, "2 of 3 voters are left, 2 are enough"),
    ],
)
def test_a_voter_that_does_not_serve_is_no_one_to_count_on(mode: ServerMode, result: CheckResult, words: str) -> None:
    base = healthy()
    modes = (ServerMode.LEADER, ServerMode.FOLLOWER, mode)
    members = tuple(Member(p, MemberReport(p.key, 0.0, m)) for p, m in zip(base.pods, modes, strict=True))
    found = of(replace(base, members=members), "single-node")
    assert [e.result for e in found.evidence] == [result, result, CheckResult.PASS]
    assert words in found.evidence[0].text
    assert "(zk-2) 2 of 3 voters are left, 2 are enough" in found.evidence[2].text


def test_two_of_five_on_one_node_are_no_fault() -> None:
    base = healthy()
    more = [replace(base.pods[0], name=f"zk-{n}", uid=f"uid-zk-{n}", node=f"node-{n}") for n in (3, 4)]
    pods = (*placed("node-1", "node-1", "node-2").pods, *more)
    inventory = replace(base, pods=pods, config=Lookup(config(5), ""))
    assert of(inventory, "single-node").result is CheckResult.PASS
    assert of(inventory, "placement").result is CheckResult.WARN


def test_an_observer_is_no_voter() -> None:
    base = placed("node-1", "node-2", "node-3")
    observer = replace(base.pods[0], name="zk-3", uid="uid-zk-3", node="node-1")
    inventory = replace(base, pods=(*base.pods, observer), config=Lookup(config(3, observers=1), ""))
    assert of(inventory, "single-node").result is CheckResult.PASS


def test_a_voter_on_no_node_and_one_that_is_no_pod() -> None:
    assert of(placed("node-1", "node-2", ""), "single-node").result is CheckResult.UNKNOWN
    # Of another name than the StatefulSet gives: a server elsewhere, of which nobody tells.
    other = EnsembleConfig((*config(3).servers, Server(4, "zk.elsewhere"), Server(5, "10.9.9.9")))
    found = of(replace(healthy(), config=Lookup(other, "")), "single-node")
    assert [(e.result, e.text) for e in found.evidence][:2] == [
        (CheckResult.UNKNOWN, "no pods of this ensemble: zk.elsewhere, 10.9.9.9"),
        (
            CheckResult.UNKNOWN,
            "without node node-1 (zk-0) 2 of 5 voters are left, since zk.elsewhere, 10.9.9.9 do not serve now, as far "
            "as they can be heard; 3 are needed",
        ),
    ]


def test_a_voter_that_was_scaled_away_is_not_counted_on() -> None:
    inventory = replace(healthy(), config=Lookup(config(5), ""))
    found = of(inventory, "single-node")
    assert {e.result for e in found.evidence} == {CheckResult.FAIL}
    assert found.evidence[0].text == (
        "without node node-1 (zk-0) 2 of 5 voters are left, since zk-3, zk-4 do not serve now; 3 are needed"
    )


def test_by_weight_only_one_node_takes_quorum() -> None:
    weighted = EnsembleConfig(tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in config().servers))
    found = of(replace(healthy(), config=Lookup(weighted, "")), "single-node")
    assert [(e.result, e.text) for e in found.evidence] == [
        (
            CheckResult.FAIL,
            "without node node-1 (zk-0) 2 of 3 voters are left; a quorum by groups and weights is needed",
        ),
        (
            CheckResult.PASS,
            "without node node-2 (zk-1) 2 of 3 voters are left, and they are a quorum by groups and weights",
        ),
        (
            CheckResult.PASS,
            "without node node-3 (zk-2) 2 of 3 voters are left, and they are a quorum by groups and weights",
        ),
    ]


@pytest.mark.parametrize(
    ("places", "result"),
    [
        (("a", "b", "c"), CheckResult.PASS),
        (("a", "a", "b"), CheckResult.WARN),
        (("a", "a", "a"), CheckResult.WARN),
        (("", "", ""), CheckResult.WARN),
        (("a", "b", ""), CheckResult.UNKNOWN),
    ],
)
def test_zones(places: tuple[str, ...], result: CheckResult) -> None:
    found = with_nodes(*(node(f"node-{n + 1}", zone=zone) for n, zone in enumerate(places)))
    assert of(found, "single-zone").result is result


def test_zones_by_their_old_label() -> None:
    label = "failure-domain.beta.kubernetes.io/zone"
    found = [{**node(f"node-{n}"), "metadata": {"name": f"node-{n}", "labels": {label: str(n)}}} for n in (1, 2, 3)]
    assert of(with_nodes(*found), "single-zone").result is CheckResult.PASS


@pytest.mark.parametrize(
    ("terms", "result", "words"),
    [
        ([AffinityTerm(HOST, OWN)], CheckResult.PASS, "no two members on one node"),
        ([AffinityTerm("topology.kubernetes.io/zone", OWN)], CheckResult.PASS, "no two members of one topology"),
        # The published copy of the tutorial: labelled app.kubernetes.io/name, selected by app.
        (
            [AffinityTerm(HOST, OTHER)],
            CheckResult.FAIL,
            "it selects app.kubernetes.io/name=zk, and the members' labels are app=zk",
        ),
        ([AffinityTerm(HOST, None)], CheckResult.FAIL, "it selects nothing"),
        ([AffinityTerm(HOST, OTHER), AffinityTerm(HOST, OWN)], CheckResult.PASS, "no two members on one node"),
        ([AffinityTerm(HOST, OWN, namespaces=("web",))], CheckResult.WARN, "no rule"),
        ([AffinityTerm(HOST, OWN, all_namespaces=True)], CheckResult.PASS, "no two members on one node"),
    ],
)
def test_what_a_required_rule_guarantees(terms: list[AffinityTerm], result: CheckResult, words: str) -> None:
    found = of(template(document={}, anti_affinity=tuple(terms)), "anti-affinity")
    assert found.result is result
    assert words in found.evidence[0].text
    assert bool(found.fix_commands) is (result is not CheckResult.PASS)


def test_a_rule_by_a_label_that_nodes_lack_keeps_nothing_apart_there() -> None:
    zone = "topology.kubernetes.io/zone"
    inventory = template(document={}, anti_affinity=(AffinityTerm(zone, OWN),))
    found = of(replace(inventory, nodes=Lookup((node("node-1", zone="a"), node("node-2")), "")), "anti-affinity")
    assert found.result is CheckResult.WARN
    assert found.evidence[0].text.endswith("on nodes without that label: node-2")
    blind = replace(inventory, nodes=Lookup[Any](None, "not permitted"))
    assert of(blind, "anti-affinity").result is CheckResult.UNKNOWN


def test_the_patch_selects_the_pods_own_labels() -> None:
    (line,) = of(template(document={}), "anti-affinity").fix_commands
    command, _, patch = line.partition(" -p ")
    assert command == "kubectl -n default patch statefulset zk"
    affinity = json.loads(patch.strip("'"))["spec"]["template"]["spec"]["affinity"]
    (term,) = affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert Selector.from_labels(term["labelSelector"]["matchLabels"]).matches(statefulset().template_labels)
    assert term["topologyKey"] == HOST


def test_a_preferred_rule_guarantees_nothing() -> None:
    rules = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1}]}}
    document = {"spec": {"template": {"spec": {"affinity": rules}}}}
    found = of(template(document=document), "anti-affinity")
    assert found.result is CheckResult.WARN
    assert "only preferred" in found.evidence[0].text


@pytest.mark.parametrize(("skew", "result"), [(1, CheckResult.PASS), (2, CheckResult.WARN)])
def test_a_spread_constraint(skew: int, result: CheckResult) -> None:
    found = of(template(document={}, spread=(SpreadConstraint(skew, HOST, OWN),)), "anti-affinity")
    assert found.result is result
    assert (
        of(template(document={}, spread=(SpreadConstraint(1, HOST, OTHER),)), "anti-affinity").result
        is CheckResult.WARN
    )


@pytest.mark.parametrize(
    ("fourth", "result"),
    [
        (node("node-4"), CheckResult.PASS),
        (node("node-4", ready=False), CheckResult.WARN),
        (node("node-4", unschedulable=True), CheckResult.WARN),
        (node("node-4", taints=[{"key": "control-plane", "effect": "NoSchedule"}]), CheckResult.WARN),
        (node("node-4", taints=[{"key": "slow", "effect": "PreferNoSchedule"}]), CheckResult.PASS),
        (node("node-3"), CheckResult.WARN),
    ],
)
def test_a_node_to_go_to(fourth: Any, result: CheckResult) -> None:
    three = [node(f"node-{n + 1}") for n in range(3)]
    assert of(with_nodes(*three, fourth), "spare").result is result


def test_a_taint_that_the_members_tolerate() -> None:
    tainted = node("node-4", taints=[{"key": "zk", "value": "only", "effect": "NoSchedule"}])
    inventory = template(document={}, tolerations=(Toleration("zk", "Equal", "only", "NoSchedule"),))
    assert of(replace(inventory, nodes=Lookup((tainted,), "")), "spare").result is CheckResult.PASS
