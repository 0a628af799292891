"""Tests for each scheduler rule that decides which nodes can take a pod. A node with unknown data is rejected."""

import random

import pytest
from msgspec.structs import replace

from tests.unit.safety.snapshot.builders import DRIVER, SELECTOR, ZONE_LABEL, make_node, make_scheduled_pod
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    NODE_NAME_FIELD,
    AffinityTerm,
    AttachLimits,
    HostPort,
    Node,
    PersistentVolume,
    Pod,
    PodSpec,
    SpreadConstraint,
    Taint,
    Toleration,
    VolumeClaim,
)
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scheduling.placement import find_placement, find_uncordon_candidates
from zktui.safety.snapshot.scheduling.scheduling_state import NOT_READ_REASON, build_scheduling_state

HOSTNAME_TERM = AffinityTerm(HOSTNAME_TOPOLOGY, SELECTOR)


def make_snapshot(nodes: list[Node], pods: list[Pod]) -> ClusterSnapshot:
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


def find_feasible_nodes(spec: PodSpec, nodes: list[Node], *others: Pod) -> tuple[str, ...]:
    member = make_scheduled_pod("zk-0", "a", spec)
    return find_placement(member, build_scheduling_state(make_snapshot(nodes, [member, *others])).drain("a")).nodes


@pytest.mark.parametrize(
    ("candidate", "spec", "fits"),
    [
        (make_node("b"), PodSpec(), True),
        (make_node("b", ready=False), PodSpec(), False),
        (make_node("b", ready=None), PodSpec(), False),
        (make_node("b", unschedulable=True), PodSpec(), False),
        (make_node("b", taints=(Taint("x", "NoSchedule"),)), PodSpec(), False),
        (make_node("b", taints=(Taint("x", "PreferNoSchedule"),)), PodSpec(), True),
        (make_node("b", taints=(Taint("x", "NoExecute"),)), PodSpec(tolerations=(Toleration("x", "Exists"),)), True),
        (make_node("b"), PodSpec(node_selector={"disk": "ssd"}), False),
        (make_node("b"), PodSpec(node_affinity=((Requirement("disk", "In", ("hdd",)),),)), True),
        (make_node("b"), PodSpec(node_affinity=((Requirement("disk", "NotIn", ("hdd",)),),)), False),
        (make_node("b"), PodSpec(node_affinity=((),)), False),
        (make_node("b"), PodSpec(cpu=1000, memory=1000), True),
        (make_node("b"), PodSpec(cpu=1001), False),
        (make_node("b"), PodSpec(memory=1001), False),
        (make_node("b", pod_limit=0), PodSpec(), True),
        (make_node("b"), PodSpec(claims=("data-zk-0",)), False),
        (make_node("b"), PodSpec(claims=("never-seen",)), False),
        (make_node("b"), PodSpec(node_affinity=((Requirement(NODE_NAME_FIELD, "In", ("b",)),),)), True),
        (make_node("b"), PodSpec(node_affinity=((Requirement(NODE_NAME_FIELD, "NotIn", ("b",)),),)), False),
        (make_node("b", other_allocatable={"hugepages-2Mi": 4}), PodSpec(other_requests=(("hugepages-2Mi", 4),)), True),
        (
            make_node("b", other_allocatable={"hugepages-2Mi": 4}),
            PodSpec(other_requests=(("hugepages-2Mi", 5),)),
            False,
        ),
        (make_node("b"), PodSpec(other_requests=(("ephemeral-storage", 1),)), False),
    ],
)
def test_each_node_filter_in_isolation(candidate: Node, spec: PodSpec, fits: bool) -> None:
    assert (find_feasible_nodes(spec, [make_node("a"), candidate]) == ("b",)) is fits


def test_anti_affinity_is_symmetric_and_uses_any_topology() -> None:
    nodes = [make_node("a"), make_node("b"), make_node("c", zone="c")]
    by_host = PodSpec(anti_affinity=(HOSTNAME_TERM,))
    assert find_feasible_nodes(by_host, nodes, make_scheduled_pod("zk-1", "b")) == ("c",)
    assert find_feasible_nodes(PodSpec(), nodes, make_scheduled_pod("zk-1", "b", by_host)) == ("c",), (
        "zk-1's anti-affinity excludes b"
    )
    by_zone = PodSpec(anti_affinity=(AffinityTerm(ZONE_LABEL, SELECTOR),))
    assert find_feasible_nodes(by_zone, [*nodes, make_node("d")], make_scheduled_pod("zk-1", "d")) == ("c",), (
        "b shares d's zone"
    )
    other_namespace_term = replace(HOSTNAME_TERM, namespaces=("other",))
    assert find_feasible_nodes(
        PodSpec(anti_affinity=(other_namespace_term,)), nodes, make_scheduled_pod("zk-1", "b")
    ) == ("b", "c")
    assert find_feasible_nodes(
        PodSpec(anti_affinity=(replace(HOSTNAME_TERM, selector=None),)), nodes, make_scheduled_pod("zk-1", "b")
    ) == ("b", "c")


def test_required_affinity_selects_nodes_with_matching_pods() -> None:
    nodes = [make_node("a"), make_node("b"), make_node("c")]
    near_web = PodSpec(affinity=(AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels({"app": "web"})),))
    assert find_feasible_nodes(near_web, nodes, make_scheduled_pod("web", "c", labels={"app": "web"})) == ("c",)
    self_affinity = PodSpec(affinity=(HOSTNAME_TERM,))
    assert find_feasible_nodes(self_affinity, nodes) == ("b", "c"), (
        "the first pod of an affinity group fits on any node"
    )


def test_cordoned_node_is_still_spread_domain() -> None:
    spread = PodSpec(spread=(SpreadConstraint(1, HOSTNAME_TOPOLOGY, SELECTOR),))
    nodes = [make_node("a", unschedulable=True), make_node("b"), make_node("c")]
    assert find_feasible_nodes(spread, nodes, make_scheduled_pod("zk-1", "b"), make_scheduled_pod("zk-2", "c")) == (), (
        "the empty cordoned node would make the skew 2"
    )
    assert find_feasible_nodes(spread, nodes) == ("b", "c")


def test_node_with_unread_pods_is_rejected() -> None:
    member = make_scheduled_pod("zk-0", "a")
    snapshot = make_snapshot([make_node("a"), make_node("b")], [member])
    snapshot = replace(snapshot, pods_by_node={"a": snapshot.pods_by_node["a"]})
    placement = find_placement(member, build_scheduling_state(snapshot).drain("a"))
    assert placement.needs_uncordon and ("b", NOT_READ_REASON) in placement.rejections


def test_full_node_rejection_includes_figures() -> None:
    member = make_scheduled_pod("zk-0", "a", PodSpec(cpu=600))
    snapshot = make_snapshot([make_node("a"), make_node("b")], [member, make_scheduled_pod("w", "b", PodSpec(cpu=500))])
    placement = find_placement(member, build_scheduling_state(snapshot).drain("a"))
    assert all(text in dict(placement.rejections)["b"] for text in ("CPU", "600m", "500m"))
    other_pods = [make_scheduled_pod(f"w{n}", "b") for n in range(3)]
    snapshot = make_snapshot([make_node("a"), make_node("b")], other_pods)
    placement = find_placement(make_scheduled_pod("zk-0", "a"), build_scheduling_state(snapshot).drain("a"))
    assert "limit 3" in dict(placement.rejections)["b"]


def test_volume_on_drained_node_pins_pod() -> None:
    member = make_scheduled_pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    snapshot = make_snapshot([make_node("a"), make_node("b")], [member])
    placement = find_placement(member, build_scheduling_state(snapshot).drain("a"))
    assert placement.pinned and placement.needs_uncordon


def test_uncordon_candidates_are_nodes_that_could_take_pod() -> None:
    pending = replace(make_scheduled_pod("zk-0", "", PodSpec(anti_affinity=(HOSTNAME_TERM,))), phase="Pending")
    other_member = make_scheduled_pod("zk-1", "c")
    nodes = [
        make_node("a", unschedulable=True),
        make_node("b", ready=False, unschedulable=True),
        make_node("c", unschedulable=True),
    ]
    assert find_uncordon_candidates(pending, make_snapshot(nodes, [other_member])) == ("a",)


@pytest.mark.parametrize(
    ("used_port", "requested_port", "fits"),
    [
        (HostPort(2181), HostPort(2181), False),
        (HostPort(2181), HostPort(2182), True),
        (HostPort(2181, "UDP"), HostPort(2181), True),
        (HostPort(2181, ip="10.0.0.1"), HostPort(2181), False),
        (HostPort(2181, ip="10.0.0.1"), HostPort(2181, ip="10.0.0.2"), True),
    ],
)
def test_conflicting_host_port_rejects_node(used_port: HostPort, requested_port: HostPort, fits: bool) -> None:
    web_pod = make_scheduled_pod("web", "b", PodSpec(host_ports=(used_port,)), {"app": "web"})
    feasible = find_feasible_nodes(PodSpec(host_ports=(requested_port,)), [make_node("a"), make_node("b")], web_pod)
    assert (feasible == ("b",)) is fits


def test_requests_of_other_pods_reduce_free_capacity() -> None:
    spec = PodSpec(other_requests=(("ephemeral-storage", 6),))
    nodes = [
        make_node("a"),
        make_node("b", other_allocatable={"ephemeral-storage": 10}),
        make_node("c", other_allocatable={"ephemeral-storage": 20}),
    ]
    assert find_feasible_nodes(
        spec, nodes, make_scheduled_pod("w1", "b", spec), make_scheduled_pod("w2", "c", spec)
    ) == ("c",)


BETA_ZONE_LABEL, GA_ZONE_LABEL = "failure-domain.beta.kubernetes.io/zone", ZONE_LABEL


@pytest.mark.parametrize(
    ("labels", "topology", "fits"),
    [
        ({GA_ZONE_LABEL: "a"}, Requirement(GA_ZONE_LABEL, "In", ("a",)), True),
        ({GA_ZONE_LABEL: "a"}, Requirement(GA_ZONE_LABEL, "In", ("b",)), False),
        ({GA_ZONE_LABEL: "a"}, Requirement(BETA_ZONE_LABEL, "In", ("a", "b")), True),
        ({GA_ZONE_LABEL: "c"}, Requirement(BETA_ZONE_LABEL, "In", ("a", "b")), False),
        ({BETA_ZONE_LABEL: "a", GA_ZONE_LABEL: "c"}, Requirement(BETA_ZONE_LABEL, "In", ("a",)), True),
        ({BETA_ZONE_LABEL: "a"}, Requirement(GA_ZONE_LABEL, "In", ("a",)), False),
        ({GA_ZONE_LABEL: "a"}, Requirement("topology.kubernetes.io/region", "In", ("r",)), False),
        ({"disk": "ssd"}, Requirement(GA_ZONE_LABEL, "In", ("a",)), True),
    ],
)
def test_volume_zone_labels_restrict_nodes(labels: dict[str, str], topology: Requirement, fits: bool) -> None:
    member = make_scheduled_pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    snapshot = replace(
        make_snapshot([make_node("a"), make_node("b", labels=labels)], [member]),
        volumes=Observation(0, (PersistentVolume("pv-0", "v", topology=(topology,)),)),
    )
    assert (find_placement(member, build_scheduling_state(snapshot).drain("a")).nodes == ("b",)) is fits


def make_attach_scenario(attach_limits: Observation[tuple[AttachLimits, ...]]) -> tuple[Pod, ClusterSnapshot]:
    """Return a member with one volume, and a snapshot in which node b has two volumes attached.

    The two volumes belong to pods of a namespace whose PVCs were not read.
    """
    member = make_scheduled_pod("zk-0", "a", PodSpec(claims=("data-zk-0",)))
    others = [replace(make_scheduled_pod(f"w{n}", "b", PodSpec(claims=(f"c{n}",))), namespace="web") for n in range(2)]
    volumes = [PersistentVolume(f"pv-w{n}", f"v{n}", driver=DRIVER, claim=("web", f"c{n}")) for n in range(2)]
    snapshot = make_snapshot([make_node("a"), make_node("b")], [member, *others])
    return member, replace(
        snapshot,
        volumes=Observation(0, (PersistentVolume("pv-0", "v", driver=DRIVER), *volumes)),
        attach_limits=attach_limits,
    )


@pytest.mark.parametrize(
    ("drivers", "fits"), [({DRIVER: 2}, False), ({DRIVER: 3}, True), ({"other.example": 0}, True), ({}, True)]
)
def test_csi_attach_limit_restricts_nodes(drivers: dict[str, int], fits: bool) -> None:
    member, snapshot = make_attach_scenario(Observation(0, (AttachLimits("b", drivers),)))
    placement = find_placement(member, build_scheduling_state(snapshot).drain("a"))
    assert (placement.nodes == ("b",)) is fits
    assert fits or f"{DRIVER}: 2/2" in dict(placement.rejections)["b"]
    assert not placement.caveat


def test_unreadable_attach_limits_add_caveat() -> None:
    member, snapshot = make_attach_scenario(Observation(0, None, "CSINodes can't be read: forbidden", denied=True))
    placement = find_placement(member, build_scheduling_state(snapshot).drain("a"))
    assert "CSINodes can't be read: forbidden" in placement.caveat
    member, snapshot = make_attach_scenario(Observation(0, None, "CSINodes does not exist", absent=True))
    assert not find_placement(member, build_scheduling_state(snapshot).drain("a")).caveat, (
        "without the CSINode API there are no attach limits"
    )


WEB_LABELS, FAST_WEB_LABELS = {"app": "web"}, {"app": "web", "tier": "fast"}


def test_one_pod_must_match_all_affinity_terms() -> None:
    nodes = [make_node("a"), make_node("b"), make_node("c", zone="c")]
    terms = tuple(
        AffinityTerm(key, Selector.from_labels(labels))
        for key, labels in ((HOSTNAME_TOPOLOGY, {"app": "web"}), (ZONE_LABEL, {"tier": "fast"}))
    )
    partial_matches = (
        make_scheduled_pod("w1", "b", labels=WEB_LABELS),
        make_scheduled_pod("w2", "b", labels={"tier": "fast"}),
    )
    assert find_feasible_nodes(PodSpec(affinity=terms), nodes, *partial_matches) == (), (
        "no single pod matches both terms"
    )
    assert find_feasible_nodes(
        PodSpec(affinity=terms), nodes, *partial_matches, make_scheduled_pod("w3", "c", labels=FAST_WEB_LABELS)
    ) == ("c",)


def test_first_pod_of_affinity_group_needs_node_with_topology_label() -> None:
    nodes = [make_node("a"), make_node("b"), make_node("c", labels={HOSTNAME_TOPOLOGY: "c"})]
    self_affinity = PodSpec(affinity=(AffinityTerm(ZONE_LABEL, SELECTOR),))
    assert find_feasible_nodes(self_affinity, nodes) == ("b",)
    assert find_feasible_nodes(self_affinity, nodes, make_scheduled_pod("zk-1", "c")) == ("b",), (
        "a pod on a node without a zone label does not count"
    )


def test_unknown_namespace_labels_match_anti_affinity_but_not_affinity() -> None:
    nodes = [make_node("a"), make_node("b")]
    web_pod = replace(make_scheduled_pod("web", "b", labels=WEB_LABELS), namespace="shop")
    term = AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels(WEB_LABELS))
    named, other, unknown = (
        replace(term, namespace_selector=Selector.from_labels(labels))
        for labels in (
            {"kubernetes.io/metadata.name": "shop"},
            {"kubernetes.io/metadata.name": "zoo"},
            {"team": "a"},
        )
    )
    feasible = [find_feasible_nodes(PodSpec(anti_affinity=(t,)), nodes, web_pod) for t in (named, other, unknown)]
    assert feasible == [(), ("b",), ()]
    feasible = [find_feasible_nodes(PodSpec(affinity=(t,)), nodes, web_pod) for t in (named, other, unknown)]
    assert feasible == [("b",), (), ()]


def test_spread_honors_taints_policy_and_min_domains() -> None:
    rule = SpreadConstraint(1, ZONE_LABEL, SELECTOR)
    nodes = [make_node("a", zone="a"), make_node("b", zone="b"), make_node("c", zone="c", unschedulable=True)]
    other_member = make_scheduled_pod("zk-1", "b")

    def find_with_spread(**fields: int) -> tuple[str, ...]:
        return find_feasible_nodes(PodSpec(spread=(replace(rule, **fields),)), nodes, other_member)

    assert find_with_spread() == (), "the zones of a and c are empty, so b has one too many"
    assert find_with_spread(honors_taints=True) == ("b",), "cordoned nodes are not domains"
    assert find_with_spread(honors_taints=True, min_domains=2) == (), "below minDomains, the global minimum is 0"


def test_spread_honors_node_affinity_policy() -> None:
    nodes = [make_node("a", zone="a"), make_node("b", zone="b"), make_node("c", zone="c")]
    nodes = [replace(n, labels={**n.labels, "pool": "zk" if n.name == "b" else "web"}) for n in nodes]
    rule = SpreadConstraint(1, ZONE_LABEL, SELECTOR)
    spec = PodSpec(spread=(rule,), node_selector={"pool": "zk"})
    assert find_feasible_nodes(spec, nodes, make_scheduled_pod("zk-1", "b")) == ("b",)
    ignoring_affinity = replace(spec, spread=(replace(rule, honors_affinity=False),))
    assert find_feasible_nodes(ignoring_affinity, nodes, make_scheduled_pod("zk-1", "b")) == ()


@pytest.mark.parametrize(
    "spec",
    [
        PodSpec(anti_affinity=(AffinityTerm(ZONE_LABEL, SELECTOR),)),
        PodSpec(affinity=(AffinityTerm(ZONE_LABEL, SELECTOR),)),
        PodSpec(spread=(SpreadConstraint(1, ZONE_LABEL, SELECTOR),)),
    ],
)
def test_node_is_rejected_until_pods_matching_rule_are_read(spec: PodSpec) -> None:
    """Node c's pods are unknown, and any of them could exclude node b, which is in the same zone."""
    member = make_scheduled_pod("zk-0", "a", spec)
    complete = make_snapshot([make_node("a"), make_node("b"), make_node("c")], [member])
    snapshot = replace(complete, pods_by_node={name: complete.pods_by_node[name] for name in "ab"})
    assert find_placement(member, build_scheduling_state(snapshot).drain("a")).nodes == ()
    denied = replace(
        snapshot, pods_by_query={("default", SELECTOR): Observation(0, None, "pods can't be read: forbidden")}
    )
    placement = find_placement(member, build_scheduling_state(denied).drain("a"))
    assert ("b", "pods can't be read: forbidden") in placement.rejections
    listed = replace(snapshot, pods_by_query={("default", SELECTOR): Observation(0, (member,), "")})
    assert find_placement(member, build_scheduling_state(listed).drain("a")).nodes == ("b",)


TOPOLOGY_KEYS = (HOSTNAME_TOPOLOGY, ZONE_LABEL, "rack")


def is_feasible_by_reference(member: Pod, node: Node, others: list[Pod], nodes: dict[str, Node]) -> bool:
    """Evaluate affinity, anti-affinity and spread by brute force, as the API reference defines them."""

    def is_same_domain(key: str, other: Pod) -> bool:
        return key in node.labels and node.labels[key] == nodes[other.node].labels.get(key)

    def matches(term: AffinityTerm, other: Pod) -> bool:
        return term.selector is not None and term.selector.matches(other.labels)

    affinity_terms = member.spec.affinity
    if any(is_same_domain(t.topology_key, p) and matches(t, p) for p in others for t in member.spec.anti_affinity):
        return False
    if any(is_same_domain(t.topology_key, p) and matches(t, member) for p in others for t in p.spec.anti_affinity):
        return False
    group = [p for p in others if all(matches(t, p) for t in affinity_terms)]
    in_topology = [p for p in group if any(t.topology_key in nodes[p.node].labels for t in affinity_terms)]
    affinity_met = all(any(is_same_domain(t.topology_key, p) for p in group) for t in affinity_terms)
    is_first_of_group = (
        not in_topology
        and all(matches(t, member) for t in affinity_terms)
        and all(t.topology_key in node.labels for t in affinity_terms)
    )
    if not affinity_met and not is_first_of_group:
        return False
    domains = [n for n in nodes.values() if all(rule.topology_key in n.labels for rule in member.spec.spread)]
    for rule in member.spec.spread:
        key = rule.topology_key
        if key not in node.labels:
            return False
        counts = {n.labels[key]: 0 for n in domains}
        counted = [] if rule.selector == Selector() else others  # as in the scheduler's countPodsMatchSelector
        for other in counted:
            if nodes[other.node] in domains and rule.selector is not None and rule.selector.matches(other.labels):
                counts[nodes[other.node].labels[key]] += 1
        matches_self = rule.selector is not None and rule.selector.matches(member.labels)
        min_count = min(counts.values(), default=0) if len(counts) >= rule.min_domains else 0
        if counts.get(node.labels[key], 0) + matches_self - min_count > rule.max_skew:
            return False
    return True


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("seed", range(8))
def test_affinity_and_spread_match_reference_implementation(seed: int) -> None:
    rng = random.Random(seed)

    def make_labels() -> dict[str, str]:
        return {key: rng.choice("xy") for key in ("app", "tier") if rng.random() < 0.8}

    def make_terms(max_count: int) -> tuple[AffinityTerm, ...]:
        count = rng.choice((0, 0, *range(1, max_count + 1)))
        return tuple(AffinityTerm(rng.choice(TOPOLOGY_KEYS), Selector.from_labels(make_labels())) for _ in range(count))

    outcome_counts = {True: 0, False: 0}
    for _ in range(250):
        nodes = [make_node("a")]
        for name in "bcdefg":
            topology_labels = {key: rng.choice("123") for key in TOPOLOGY_KEYS[1:] if rng.random() < 0.85}
            nodes.append(make_node(name, labels={HOSTNAME_TOPOLOGY: name, **topology_labels}, pod_limit=0))
        others = [
            make_scheduled_pod(
                f"w{n}",
                rng.choice("bcdefg"),
                PodSpec(anti_affinity=make_terms(1) if rng.random() < 0.2 else ()),
                make_labels(),
            )
            for n in range(rng.randrange(6))
        ]
        spread = tuple(
            SpreadConstraint(
                rng.choice((1, 2)), rng.choice(TOPOLOGY_KEYS), Selector.from_labels(make_labels()), rng.choice((1, 3))
            )
            for _ in range(rng.choice((0, 0, 1, 2)))
        )
        spec = PodSpec(anti_affinity=make_terms(1), affinity=make_terms(2), spread=spread)
        member = make_scheduled_pod("zk-0", "a", spec, make_labels())
        snapshot = make_snapshot(nodes, [member, *others])
        feasible = find_placement(member, build_scheduling_state(snapshot).drain("a")).nodes
        by_name = {n.name: n for n in nodes}
        for candidate in nodes[1:]:
            expected = is_feasible_by_reference(member, candidate, others, by_name)
            assert (candidate.name in feasible) is expected, (candidate, spec, member.labels, others)
            outcome_counts[expected] += 1
    assert min(outcome_counts.values()) > 100, "both outcomes must be covered"
