"""What the acknowledgment of a node's termination taint waives."""

from tests.tables import for_each
from tests.unit.maintenance.cases import ONE, THREE, bind_to, plan_drain, summarize, with_claim
from zktui.core.kube.objects import Taint
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.lifecycle import pause
from zktui.maintenance.model.run import NodeStep

KARPENTER = Taint("karpenter.sh/disrupted", "NoSchedule")
OUT_OF_SERVICE = Taint("node.kubernetes.io/out-of-service", "NoExecute")
SHUTDOWN = Taint("node.cloudprovider.kubernetes.io/shutdown", "NoSchedule")
EXPIRED = THREE.node(taints=(KARPENTER,))


def waive(case, *nodes):
    return case.given(acknowledged=frozenset(f"terminating-node:{node}" for node in nodes))


@for_each(
    {
        "not acknowledged": (EXPIRED, False),
        "acknowledged": (waive(EXPIRED, "node-1"), True),
        "another node is named": (waive(EXPIRED, "node-3"), False),
        "another member's node is tainted too": (waive(EXPIRED.node("node-3", taints=(KARPENTER,)), "node-1"), False),
        "the named node is not in the run": (waive(THREE.node("node-3", taints=(KARPENTER,)), "node-3"), False),
        "it is also out of service": (waive(THREE.node(taints=(KARPENTER, OUT_OF_SERVICE)), "node-1"), False),
        "it is shut down": (waive(THREE.node(taints=(SHUTDOWN,)), "node-1"), False),
    }
)
def test_drain_goes_on(case, expected):
    plan = plan_drain(case, "node-1")
    assert (plan.closed_gate is None and not plan.unacknowledged) is expected

    draining = case.own_cordon(NodeStep.DRAIN).track("zk-0")
    assert pause.pause_for_disruption(draining.context) is not expected
    assert (summarize(draining.apply(node_steps.advance_node, has_leases=True)) == "evict zk-0") is expected


def test_code_is_offered_only_if_it_helps():
    assert [finding.code for finding in plan_drain(EXPIRED, "node-1").unacknowledged] == ["terminating-node:node-1"]
    assert not plan_drain(EXPIRED, "node-3").unacknowledged
    assert not plan_drain(THREE.node(taints=(KARPENTER, OUT_OF_SERVICE)), "node-1").unacknowledged


def test_only_copy_on_a_local_volume_is_lost_with_the_node():
    case = waive(with_claim(ONE, bind_to("node-1")), "node-1").given(accept_outage=True)
    assert plan_drain(case, "node-1").can_start
    stops = plan_drain(case.node(taints=(KARPENTER,)), "node-1").stops
    assert "data-loss:default/zk-0" in [stop.code for stop in stops]


def test_node_is_drained_first_even_with_the_leader():
    case = waive(THREE.node("node-2", taints=(KARPENTER,)), "node-2")
    assert plan_drain(case, "node-1", "node-2", "node-4").nodes[0].name == "node-2"

    ctx = case.at(name="node-2").apply(node_steps.advance_node, has_leases=True)
    assert ctx.node.name == "node-2"
