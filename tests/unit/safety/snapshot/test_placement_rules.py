"""Which nodes can take a pod by preemption, and which are worth reading or uncordoning, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FAILED, MEMBER_SPEC, THREE, bind_to, make_other_pod, with_claim
from zktui.core.kube.objects import PodSpec
from zktui.safety.snapshot.scheduling import placement
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state

LOW = PodSpec(priority=-1)
IDLE = make_other_pod("idle-1", node="node-4", spec=LOW)
FULL = THREE.node("node-4", pod_limit=1).add(IDLE)
REPELLING = THREE.add(IDLE, make_other_pod("shy-1", node="node-4", spec=replace(MEMBER_SPEC, priority=-1)))
BY_ZONE = PodSpec(anti_affinity=(replace(MEMBER_SPEC.anti_affinity[0], topology_key="zone"),))
ZONE = {"zone": "a"}
IN_ZONE = FULL.remove("zk-2").pod("zk-0", spec=BY_ZONE).node("node-3", labels=ZONE).node("node-4", labels=ZONE)


def drain(case):
    return build_scheduling_state(case.snapshot).drain("node-1")


@for_each(
    {
        "full node with a victim takes the pod": (FULL, ["node-4"]),
        "free node needs no preemption": (THREE, []),
        "anti-affinity of one of two victims leaves with it": (REPELLING, ["node-4"]),
        "preemption does not move a volume": (with_claim(FULL, bind_to("node-1")), []),
        "preemption does not make up for unread pods in the zone": (IN_ZONE.read("pods_by_node", FAILED, "node-3"), []),
    }
)
def test_preemption_nodes(case, expected):
    assert list(placement.iter_preemption_nodes(case.pods[0], drain(case))) == expected


@for_each(
    {
        "pod that outranks one of the others may": row(make_other_pod("web-1"), may=True),
        "pod of the lowest priority may not": row(make_other_pod("web-1", spec=LOW), may=False),
        "preemptionPolicy Never forbids it": row(make_other_pod("web-1", spec=PodSpec(can_preempt=False)), may=False),
        "DaemonSet pod has no replacement": row(make_other_pod("agent-1", "DaemonSet"), may=False),
        "finished pod has no replacement": row(make_other_pod("job-1", "Job", phase="Succeeded"), may=False),
    }
)
def test_replacement_may_preempt(case, may):
    assert placement.may_preempt(case, FULL.pods) is may


@for_each(
    {
        "node with a victim is not rejected": row(FULL, fits=True),
        "full node is rejected if preemption does not count": row(FULL, preempts=False, fits=False),
        "failed read is a caveat": row(THREE.read("pods_by_node", FAILED, "node-4"), fits=False, caveat="timed out"),
    },
    preempts=True,
    caveat="",
)
def test_placement_on_the_spare_node(case, preempts, fits, caveat):
    found = placement.find_placement(case.pods[0], drain(case), preempts=preempts)
    assert (found.nodes, found.caveat, found.pinned) == (("node-4",) if fits else (), caveat, False)
    assert dict(found.rejections).keys() == {node.name for node in case.nodes} - set(found.nodes)


def test_node_that_lacks_only_capacity_is_not_unfit():
    assert placement.find_unfit_nodes(FULL.pods[0], drain(FULL)) == {"node-1", "node-2", "node-3"}


def test_node_is_a_candidate_if_it_suits_any_of_the_pods():
    pods = FULL.pods[0], make_other_pod("web-1", spec=PodSpec(node_affinity=bind_to("node-2")))
    assert list(placement.iter_candidate_nodes(pods, FULL.nodes, drain(FULL))) == ["node-2", "node-4"]


def test_schedulable_node_is_no_uncordon_candidate():
    case = THREE.pending("zk-0").cordoned_by("")
    assert placement.find_uncordon_candidates(case.pods[0], case.snapshot) == ("node-1",)
