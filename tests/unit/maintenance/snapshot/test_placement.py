"""Which nodes can take a pod: each rule of the scheduler, and that what is unknown is no."""

from __future__ import annotations

import random

import pytest
from msgspec.structs import replace

from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    NODE_NAME_FIELD,
    AffinityTerm,
    AttachLimits,
    HostPort,
    Node,
    OwnerReference,
    PersistentVolume,
    Pod,
    PodSpec,
    SpreadConstraint,
    Taint,
    Toleration,
    VolumeClaim,
)
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.maintenance.snapshot.placement import find_placement, find_uncordon_candidates
from zktui.maintenance.snapshot.scheduling_state import build_scheduling_state

ZK = {"app": "zk"}
SELECTOR = Selector.from_labels(ZK)
ZONE = "topology.kubernetes.io/zone"
HOST = AffinityTerm(HOSTNAME_TOPOLOGY, SELECTOR)


def node(name: str, zone: str = "a", **fields: object) -> Node:
    labels = {HOSTNAME_TOPOLOGY: name, ZONE: zone, "disk": "ssd" if name != "b" else "hdd"}
    base = Node(name, f"uid-{name}", ready=True, labels=labels, cpu=1000, memory=1000, pod_limit=3)
    return replace(base, **fields)  # pyright: ignore[reportArgumentType] - fields of a Node, checked by replace


def pod(name: str, on: str, spec: PodSpec | None = None, labels: dict[str, str] | None = None) -> Pod:
    owner = OwnerReference("StatefulSet", "zk", "sts")
    return Pod(
        "default",
        name,
        f"uid-{name}",
        node=on,
        phase="Running",
        labels=labels or ZK,
        owner=owner,
        spec=spec or PodSpec(),
    )


def facts(nodes: list[Node], pods: list[Pod]) -> ClusterSnapshot:
    return ClusterSnapshot(
        0,
        0,
        nodes=Observation(0, tuple(nodes), ""),
        pods_by_node={n.name: Observation(0, tuple(p for p in pods if p.node == n.name), "") for n in nodes},
        claims={"default": Observation(0, (VolumeClaim("default", "data-zk-0", "c", volume="pv-0"),), "")},
        volumes=Observation(
            0, (PersistentVolume("pv-0", "v", ((Requirement(HOSTNAME_TOPOLOGY, "In", ("a",)),),)),), ""
        ),
    )


def fits(spec: PodSpec, nodes: list[Node], *others: Pod) -> tuple[str, ...]:
    me = pod("zk-0", "a", spec)
    return find_placement(me, build_scheduling_state(facts(nodes, [me, *others]), drained="a")).nodes


@pytest.mark.parametrize(
    ("other", "spec", "ok"),
    [
        (node("b"), PodSpec(), True),
        (node("b", ready=False), PodSpec(), False),
        (node("b", ready=None), PodSpec(), False),
        (node("b", unschedulable=True), PodSpec(), False),
        (node("b", taints=(Taint("x", "NoSchedule"),)), PodSpec(), False),
        (node("b", taints=(Taint("x", "PreferNoSchedule"),)), PodSpec(), True),
        (node("b", taints=(Taint("x", "NoExecute"),)), PodSpec(tolerations=(Toleration("x", "Exists"),)), True),
        (node("b"), PodSpec(node_selector={"disk": "ssd"}), False),
        (node("b"), PodSpec(node_affinity=((Requirement("disk", "In", ("hdd",)),),)), True),
        (node("b"), PodSpec(node_affinity=((Requirement("disk", "NotIn", ("hdd",)),),)), False),
        (node("b"), PodSpec(node_affinity=((),)), False),
        (node("b"), PodSpec(cpu=1000, memory=1000), True),
        (node("b"), PodSpec(cpu=1001), False),
        (node("b"), PodSpec(memory=1001), False),
        (node("b", pod_limit=0), PodSpec(), True),
        (node("b"), PodSpec(claims=("data-zk-0",)), False),
        (node("b"), PodSpec(claims=("never-seen",)), False),
        (node("b"), PodSpec(node_affinity=((Requirement(NODE_NAME_FIELD, "In", ("b",)),),)), True),
        (node("b"), PodSpec(node_affinity=((Requirement(NODE_NAME_FIELD, "NotIn", ("b",)),),)), False),
        (node("b", other_allocatable={"hugepages-2Mi": 4}), PodSpec(other_requests=(("hugepages-2Mi", 4),)), True),
        (node("b", other_allocatable={"hugepages-2Mi": 4}), PodSpec(other_requests=(("hugepages-2Mi", 5),)), False),
        (node("b"), PodSpec(other_requests=(("ephemeral-storage", 1),)), False),
    ],
)
def test_one_rule_at_a_time(other: Node, spec: PodSpec, ok: bool) -> None:
    assert (fits(spec, [node("a"), other]) == ("b",)) is ok


def test_anti_affinity_counts_both_ways_and_by_any_topology() -> None:
    nodes = [node("a"), node("b"), node("c", zone="c")]
    lonely = PodSpec(anti_affinity=(HOST,))
    assert fits(lonely, nodes, pod("zk-1", "b")) == ("c",)
    assert fits(PodSpec(), nodes, pod("zk-1", "b", lonely)) == ("c",), "the other's rule keeps it away"
    by_zone = PodSpec(anti_affinity=(AffinityTerm(ZONE, SELECTOR),))
    assert fits(by_zone, [*nodes, node("d")], pod("zk-1", "d")) == ("c",), "b shares d's zone"
    elsewhere = replace(HOST, namespaces=("other",))
    assert fits(PodSpec(anti_affinity=(elsewhere,)), nodes, pod("zk-1", "b")) == ("b", "c")
    assert fits(PodSpec(anti_affinity=(replace(HOST, selector=None),)), nodes, pod("zk-1", "b")) == ("b", "c")


def test_required_affinity() -> None:
    nodes = [node("a"), node("b"), node("c")]
    beside = PodSpec(affinity=(AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels({"app": "web"})),))
    assert fits(beside, nodes, pod("web", "c", labels={"app": "web"})) == ("c",)
    itself = PodSpec(affinity=(HOST,))
    assert fits(itself, nodes) == ("b", "c"), "the first of its group may go anywhere"


def test_a_cordoned_node_is_still_a_domain_to_spread_over() -> None:
    spread = PodSpec(spread=(SpreadConstraint(1, HOSTNAME_TOPOLOGY, SELECTOR),))
    nodes = [node("a", unschedulable=True), node("b"), node("c")]
    assert fits(spread, nodes, pod("zk-1", "b"), pod("zk-2", "c")) == (), "two on one while the drained one is empty"
    assert fits(spread, nodes) == ("b", "c")


def test_room_that_was_not_looked_at_is_no_room() -> None:
    me = pod("zk-0", "a")
    seen = facts([node("a"), node("b")], [me])
    seen = replace(seen, pods_by_node={"a": seen.pods_by_node["a"]})
    found = find_placement(me, build_scheduling_state(seen, drained="a"))
    assert found.needs_uncordon and ("b", "its pods were not looked at") in found.rejections


def test_a_full_node_is_named_with_its_figures() -> None:
    me = pod("zk-0", "a", PodSpec(cpu=600))
    found = find_placement(
        me, build_scheduling_state(facts([node("a"), node("b")], [me, pod("w", "b", PodSpec(cpu=500))]), drained="a")
    )
    assert ("b", "CPU: 600m asked, 500m free") in found.rejections
    crowd = [pod(f"w{n}", "b") for n in range(3)]
    found = find_placement(pod("zk-0", "a"), build_scheduling_state(facts([node("a"), node("b")], crowd), drained="a"))
    assert ("b", "it has its 3 pods") in found.rejections


def test_a_volume_tied_to_the_drained_node_is_told_as_such() -> None:
    me = pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    found = find_placement(me, build_scheduling_state(facts([node("a"), node("b")], [me]), drained="a"))
    assert found.pinned and found.needs_uncordon


def test_openings_are_the_cordons_whose_end_would_help() -> None:
    waiting = replace(pod("zk-0", "", PodSpec(anti_affinity=(HOST,))), phase="Pending")
    taken = pod("zk-1", "c")
    nodes = [node("a", unschedulable=True), node("b", ready=False, unschedulable=True), node("c", unschedulable=True)]
    assert find_uncordon_candidates(waiting, facts(nodes, [taken])) == ("a",)


@pytest.mark.parametrize(
    ("taken", "wanted", "ok"),
    [
        (HostPort(2181), HostPort(2181), False),
        (HostPort(2181), HostPort(2182), True),
        (HostPort(2181, "UDP"), HostPort(2181), True),
        (HostPort(2181, ip="10.0.0.1"), HostPort(2181), False),
        (HostPort(2181, ip="10.0.0.1"), HostPort(2181, ip="10.0.0.2"), True),
    ],
)
def test_a_port_of_the_node_is_taken_once(taken: HostPort, wanted: HostPort, ok: bool) -> None:
    there = pod("web", "b", PodSpec(host_ports=(taken,)), {"app": "web"})
    assert (fits(PodSpec(host_ports=(wanted,)), [node("a"), node("b")], there) == ("b",)) is ok


def test_what_others_have_requested_is_not_free() -> None:
    asks = PodSpec(other_requests=(("ephemeral-storage", 6),))
    nodes = [
        node("a"),
        node("b", other_allocatable={"ephemeral-storage": 10}),
        node("c", other_allocatable={"ephemeral-storage": 20}),
    ]
    assert fits(asks, nodes, pod("w1", "b", asks), pod("w2", "c", asks)) == ("c",)


OLD_ZONE, NEW_ZONE = "failure-domain.beta.kubernetes.io/zone", ZONE


@pytest.mark.parametrize(
    ("labels", "place", "ok"),
    [
        ({NEW_ZONE: "a"}, Requirement(NEW_ZONE, "In", ("a",)), True),
        ({NEW_ZONE: "a"}, Requirement(NEW_ZONE, "In", ("b",)), False),
        ({NEW_ZONE: "a"}, Requirement(OLD_ZONE, "In", ("a", "b")), True),
        ({NEW_ZONE: "c"}, Requirement(OLD_ZONE, "In", ("a", "b")), False),
        ({OLD_ZONE: "a", NEW_ZONE: "c"}, Requirement(OLD_ZONE, "In", ("a",)), True),
        ({OLD_ZONE: "a"}, Requirement(NEW_ZONE, "In", ("a",)), False),
        ({NEW_ZONE: "a"}, Requirement("topology.kubernetes.io/region", "In", ("r",)), False),
        ({"disk": "ssd"}, Requirement(NEW_ZONE, "In", ("a",)), True),
    ],
)
def test_a_volume_is_mounted_where_its_zone_labels_say(labels: dict[str, str], place: Requirement, ok: bool) -> None:
    me = pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    seen = replace(
        facts([node("a"), node("b", labels=labels)], [me]),
        volumes=Observation(0, (PersistentVolume("pv-0", "v", topology=(place,)),)),
    )
    assert (find_placement(me, build_scheduling_state(seen, drained="a")).nodes == ("b",)) is ok


DRIVER = "ebs.csi.aws.com"


def attaching(limit: Observation[tuple[AttachLimits, ...]]) -> tuple[Pod, ClusterSnapshot]:
    """A member with one volume, and a node that has two by pods of a namespace whose claims were not read."""
    me = pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    others = [replace(pod(f"w{n}", "b", PodSpec(claims=(f"c{n}",))), namespace="web") for n in range(2)]
    volumes = [PersistentVolume(f"pv-w{n}", f"v{n}", driver=DRIVER, claim=("web", f"c{n}")) for n in range(2)]
    seen = facts([node("a"), node("b")], [me, *others])
    return me, replace(
        seen, volumes=Observation(0, (PersistentVolume("pv-0", "v", driver=DRIVER), *volumes)), attach_limits=limit
    )


@pytest.mark.parametrize(
    ("drivers", "ok"), [({DRIVER: 2}, False), ({DRIVER: 3}, True), ({"other.example": 0}, True), ({}, True)]
)
def test_a_node_takes_as_many_volumes_as_its_driver_says(drivers: dict[str, int], ok: bool) -> None:
    me, seen = attaching(Observation(0, (AttachLimits("b", drivers),)))
    found = find_placement(me, build_scheduling_state(seen, drained="a"))
    assert (found.nodes == ("b",)) is ok
    assert ok or ("b", f"volumes: 2 of 2 are attached by {DRIVER}") in found.rejections
    assert not found.caveat


def test_limits_that_may_not_be_read_are_said() -> None:
    me, seen = attaching(Observation(0, None, "CSINodes can't be read: forbidden", denied=True))
    assert "CSINodes can't be read: forbidden" in find_placement(me, build_scheduling_state(seen, drained="a")).caveat
    me, seen = attaching(Observation(0, None, "CSINodes does not exist", absent=True))
    assert not find_placement(me, build_scheduling_state(seen, drained="a")).caveat, (
        "a server without CSINodes limits nothing"
    )


WEB, FAST = {"app": "web"}, {"app": "web", "tier": "fast"}


def test_all_affinity_terms_hold_for_one_pod() -> None:
    nodes = [node("a"), node("b"), node("c", zone="c")]
    both = tuple(
        AffinityTerm(key, Selector.from_labels(labels))
        for key, labels in ((HOSTNAME_TOPOLOGY, {"app": "web"}), (ZONE, {"tier": "fast"}))
    )
    apart = pod("w1", "b", labels=WEB), pod("w2", "b", labels={"tier": "fast"})
    assert fits(PodSpec(affinity=both), nodes, *apart) == (), "each has one of the labels, none has both"
    assert fits(PodSpec(affinity=both), nodes, *apart, pod("w3", "c", labels=FAST)) == ("c",)


def test_the_first_of_a_group_needs_the_labels_of_its_topology() -> None:
    nodes = [node("a"), node("b"), node("c", labels={HOSTNAME_TOPOLOGY: "c"})]
    itself = PodSpec(affinity=(AffinityTerm(ZONE, SELECTOR),))
    assert fits(itself, nodes) == ("b",)
    assert fits(itself, nodes, pod("zk-1", "c")) == ("b",), "one that is in no zone is in nobody's company"


def test_a_namespace_that_is_chosen_by_unknown_labels_keeps_apart_and_is_no_company() -> None:
    nodes = [node("a"), node("b")]
    there = replace(pod("web", "b", labels=WEB), namespace="shop")
    term = AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels(WEB))
    named, other, unknown = (
        replace(term, namespace_selector=Selector.from_labels(labels))
        for labels in (
            {"kubernetes.io/metadata.name": "shop"},
            {"kubernetes.io/metadata.name": "zoo"},
            {"team": "a"},
        )
    )
    assert [fits(PodSpec(anti_affinity=(t,)), nodes, there) for t in (named, other, unknown)] == [(), ("b",), ()]
    assert [fits(PodSpec(affinity=(t,)), nodes, there) for t in (named, other, unknown)] == [("b",), (), ()]


def test_what_a_topology_spread_counts() -> None:
    rule = SpreadConstraint(1, ZONE, SELECTOR)
    nodes = [node("a", zone="a"), node("b", zone="b"), node("c", zone="c", unschedulable=True)]
    there = pod("zk-1", "b")

    def chosen(**fields: int) -> tuple[str, ...]:
        return fits(PodSpec(spread=(replace(rule, **fields),)), nodes, there)

    assert chosen() == (), "the zones of a and c are empty, so b has one too many"
    assert chosen(honours_taints=True) == ("b",), "no cordoned node is a domain"
    assert chosen(honours_taints=True, min_domains=2) == (), "one domain of two: the missing one is empty"


def test_whether_a_spread_counts_nodes_that_the_selector_rules_out() -> None:
    nodes = [node("a", zone="a"), node("b", zone="b"), node("c", zone="c")]
    nodes = [replace(n, labels={**n.labels, "pool": "zk" if n.name == "b" else "web"}) for n in nodes]
    rule = SpreadConstraint(1, ZONE, SELECTOR)
    spec = PodSpec(spread=(rule,), node_selector={"pool": "zk"})
    assert fits(spec, nodes, pod("zk-1", "b")) == ("b",)
    assert fits(replace(spec, spread=(replace(rule, honours_affinity=False),)), nodes, pod("zk-1", "b")) == ()


@pytest.mark.parametrize(
    "spec",
    [
        PodSpec(anti_affinity=(AffinityTerm(ZONE, SELECTOR),)),
        PodSpec(affinity=(AffinityTerm(ZONE, SELECTOR),)),
        PodSpec(spread=(SpreadConstraint(1, ZONE, SELECTOR),)),
    ],
)
def test_pods_that_a_rule_is_about_have_to_be_read(spec: PodSpec) -> None:
    """Node c's pods are unknown: one of them may be what keeps the pod from b, which is in the same zone."""
    me = pod("zk-0", "a", spec)
    whole = facts([node("a"), node("b"), node("c")], [me])
    seen = replace(whole, pods_by_node={name: whole.pods_by_node[name] for name in "ab"})
    assert find_placement(me, build_scheduling_state(seen, drained="a")).nodes == ()
    denied = replace(seen, pods_by_query={("default", SELECTOR): Observation(0, None, "pods can't be read: forbidden")})
    assert ("b", "pods can't be read: forbidden") in find_placement(
        me, build_scheduling_state(denied, drained="a")
    ).rejections
    listed = replace(seen, pods_by_query={("default", SELECTOR): Observation(0, (me,), "")})
    assert find_placement(me, build_scheduling_state(listed, drained="a")).nodes == ("b",)


KEYS = (HOSTNAME_TOPOLOGY, ZONE, "rack")


def by_definition(me: Pod, node: Node, others: list[Pod], nodes: dict[str, Node]) -> bool:
    """Affinity, anti-affinity and spread as the API reference words them, each by looking at all pods anew."""

    def together(key: str, other: Pod) -> bool:
        return key in node.labels and node.labels[key] == nodes[other.node].labels.get(key)

    def about(term: AffinityTerm, other: Pod) -> bool:
        return term.selector is not None and term.selector.matches(other.labels)

    mine = me.spec.affinity
    if any(together(t.topology_key, p) and about(t, p) for p in others for t in me.spec.anti_affinity):
        return False
    if any(together(t.topology_key, p) and about(t, me) for p in others for t in p.spec.anti_affinity):
        return False
    group = [p for p in others if all(about(t, p) for t in mine)]
    placed = [p for p in group if any(t.topology_key in nodes[p.node].labels for t in mine)]
    near = all(any(together(t.topology_key, p) for p in group) for t in mine)
    first = not placed and all(about(t, me) for t in mine) and all(t.topology_key in node.labels for t in mine)
    if not near and not first:
        return False
    domains = [n for n in nodes.values() if all(rule.topology_key in n.labels for rule in me.spec.spread)]
    for rule in me.spec.spread:
        key = rule.topology_key
        if key not in node.labels:
            return False
        counts = {n.labels[key]: 0 for n in domains}
        for other in others:
            if nodes[other.node] in domains and rule.selector is not None and rule.selector.matches(other.labels):
                counts[nodes[other.node].labels[key]] += 1
        own = rule.selector is not None and rule.selector.matches(me.labels)
        least = min(counts.values(), default=0) if len(counts) >= rule.min_domains else 0
        if counts.get(node.labels[key], 0) + own - least > rule.max_skew:
            return False
    return True


@pytest.mark.parametrize("seed", range(8))
def test_company_is_judged_as_defined(seed: int) -> None:
    dice = random.Random(seed)

    def labels() -> dict[str, str]:
        return {key: dice.choice("xy") for key in ("app", "tier") if dice.random() < 0.8}

    def terms(most: int) -> tuple[AffinityTerm, ...]:
        count = dice.choice((0, 0, *range(1, most + 1)))
        return tuple(AffinityTerm(dice.choice(KEYS), Selector.from_labels(labels())) for _ in range(count))

    agreed = {True: 0, False: 0}
    for _ in range(250):
        nodes = [node("a")]
        for name in "bcdefg":
            places = {key: dice.choice("123") for key in KEYS[1:] if dice.random() < 0.85}
            nodes.append(node(name, labels={HOSTNAME_TOPOLOGY: name, **places}, pod_limit=0))
        others = [
            pod(
                f"w{n}", dice.choice("bcdefg"), PodSpec(anti_affinity=terms(1) if dice.random() < 0.2 else ()), labels()
            )
            for n in range(dice.randrange(6))
        ]
        spread = tuple(
            SpreadConstraint(
                dice.choice((1, 2)), dice.choice(KEYS), Selector.from_labels(labels()), dice.choice((1, 3))
            )
            for _ in range(dice.choice((0, 0, 1, 2)))
        )
        spec = PodSpec(anti_affinity=terms(1), affinity=terms(2), spread=spread)
        me = pod("zk-0", "a", spec, labels())
        found = find_placement(me, build_scheduling_state(facts(nodes, [me, *others]), drained="a")).nodes
        by_name = {n.name: n for n in nodes}
        for one in nodes[1:]:
            expected = by_definition(me, one, others, by_name)
            assert (one.name in found) is expected, (one, spec, me.labels, others)
            agreed[expected] += 1
    assert min(agreed.values()) > 100, "both answers are tried"
