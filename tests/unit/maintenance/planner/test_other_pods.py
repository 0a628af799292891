"""The forecast places all pods in the order in which they leave."""

from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    FIVE,
    MEMBER_SPEC,
    THREE,
    UNREAD,
    make_other_pod,
    plan_drain,
    summarize,
)
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, PodSpec, SpreadConstraint
from zktui.maintenance.engine import node_steps
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.planner.node_selection import explain_added_nodes

TIGHT = THREE.members(spec=replace(MEMBER_SPEC, cpu=400)).change(
    nodes=tuple(replace(node, cpu=1200) for node in THREE.nodes)
)
TIGHT = TIGHT.add(make_other_pod("db-1", node="node-4", spec=PodSpec(cpu=300)))
"""Only node-4 can take a member. It has 900m free, and the other nodes have 800m."""
SPREAD = SpreadConstraint(topology_key=HOSTNAME_TOPOLOGY, max_skew=1, selector=Selector.from_labels({"app": "zk"}))
TWO_ON_A_NODE = FIVE.members(spec=PodSpec(spread=(SPREAD,))).pod("zk-4", node="node-1").remove("node-5", "node-6")


def with_neighbor(cpu, kind="ReplicaSet", **spec):
    return TIGHT.add(make_other_pod("web-1", kind, spec=PodSpec(cpu=cpu, **spec)))


@for_each(
    {
        "neighbor takes the room": (with_neighbor(600), ()),
        "both fit": (with_neighbor(500), ("node-4",)),
        "neighbor must go elsewhere": (with_neighbor(600, node_selector={HOSTNAME_TOPOLOGY: "node-2"}), ("node-4",)),
        "neighbor is not replaced": (with_neighbor(600).pod("web-1", owner=None).given(force=True), ("node-4",)),
        "neighbor is a DaemonSet's": (with_neighbor(600, "DaemonSet"), ("node-4",)),
        "neighbor is not selected": (with_neighbor(600).given(pod_selector="app=zk"), ("node-4",)),
        "neighbor may go to an unread node": (with_neighbor(600).read("pods_by_node", UNREAD, "node-2"), ("node-4",)),
    }
)
def test_room_for_the_member(case, expected):
    (member,) = plan_drain(case, "node-1").nodes[0].members
    assert member.placement.nodes == expected
    assert any(finding.code == "no-landing" for finding in member.findings) is (not expected)


def test_node_that_was_drained_earlier_has_room():
    case = TIGHT.add(make_other_pod("web-1", node="node-4", spec=PodSpec(cpu=700, node_selector={"disk": "ssd"})))
    case = case.node("node-2", labels={"disk": "ssd"}, cpu=2000)
    assert plan_drain(case, "node-1").nodes[0].members[0].placement.needs_uncordon
    assert not plan_drain(case, "node-4", "node-1").nodes[1].members[0].placement.needs_uncordon


def test_member_that_is_still_on_the_node_counts_for_the_spread():
    plan = plan_drain(TWO_ON_A_NODE, "node-1")
    assert plan.can_start
    assert [member.placement.needs_uncordon for member in plan.nodes[0].members] == [False, True]

    draining = TWO_ON_A_NODE.own_cordon(NodeStep.DRAIN).track("zk-0").track("zk-4")
    assert summarize(draining.apply(node_steps.advance_node, has_leases=True)) == "evict zk-0"


def test_only_an_added_node_without_a_member_is_explained():
    plan = plan_drain(TIGHT, "node-4", "node-1")
    assert explain_added_nodes(plan, {"node-1"}) == plan
    assert explain_added_nodes(plan, {"node-1", "node-4"}).order_reasons[0].startswith("node-4 was added")
