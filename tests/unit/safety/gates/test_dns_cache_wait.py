"""The leader waits until DNS caches have dropped the old address of the last moved member."""

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, THREE, TIMESTAMP, make_other_pod, summarize
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine import node_steps
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.safety.gates.rejoin import StablePeriod
from zktui.safety.gates.request import GateInput, MovedMember
from zktui.safety.gates.settled import evaluate_settled_gate

LEADER_NEXT = (
    THREE.given(dwell=None)
    .report("zk-0", ServerMode.LEADER)
    .report("zk-1", ServerMode.FOLLOWER)
    .at(NodeStep.VERIFIED, "node-4")
    .track("zk-2", PodStep.REJOINED, on="node-4", successor=THREE.get_pod("zk-2").key)
    .observed_state(stable_periods={"uid-zk-2": StablePeriod(NOW - 16, NOW, ready=True)})
)
LEADER_DRAINING = LEADER_NEXT.own_cordon(NodeStep.DRAIN).track("zk-0")


@for_each(
    {
        "leader waits": row(uptime=29, is_open=False),
        "leader goes once the member has run for 30 s": row(uptime=30, is_open=True),
        "follower does not wait": row(uptime=20, evicted="zk-2", is_open=True),
        "dwell replaces the wait": row(uptime=20, dwell=5.0, is_open=True),
        "node whose clock is ahead cannot prolong it": row(uptime=-7200, stable_for=30, is_open=True),
    },
    evicted="zk-1",
    dwell=None,
    stable_for=16,
)
def test_wait_before_the_leader(uptime, is_open, evicted, dwell, stable_for):
    case = THREE.pod("zk-0", start_times=((THREE.ensemble.container, TIMESTAMP - uptime),))
    pod = case.get_pod(evicted)
    request = GateInput(
        ensemble=case.ensemble,
        pod=pod.key,
        node=pod.node,
        options=Options(dwell=dwell),
        holder="",
        leases={},
        moved=(MovedMember("zk-0", case.ensemble.key.uid, True, "uid-zk-0"),),
        stable_since={"uid-zk-0": NOW - stable_for, "uid-zk-2": NOW - 16},
    )
    assert evaluate_settled_gate(case.snapshot, request, pod, NOW).is_open is is_open


@for_each(
    {
        "cordon does not wait": (LEADER_NEXT, "cordon node-1"),
        "other pod does not wait": (LEADER_DRAINING.add(make_other_pod("web-1")).track("web-1"), "evict web-1"),
        "leader waits": (LEADER_DRAINING, "drain"),
    }
)
def test_only_the_eviction_of_the_leader_waits(case, expected):
    assert summarize(case.second.apply(node_steps.advance_node, has_leases=True)) == expected
