"""What binds a member to its node, and what keeps it from returning there."""

from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import FAILED, MEMBER_SPEC, THREE, bind_to, make_other_pod, with_claim
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, NODE_NAME_FIELD, PodSpec, Taint, Toleration
from zktui.safety.snapshot.scheduling.node_binding import find_return_obstacle, is_bound_to_node
from zktui.safety.snapshot.scheduling.scheduling_state import build_drain_state

ONLY_NODE_OF_POOL = THREE.node(labels={"pool": "zk"})
RESERVED = Taint("reserved", "NoSchedule")


def with_spec(case, **fields):
    return case.members(spec=replace(MEMBER_SPEC, **fields))


def ask(rule, case):
    return rule(case.get_pod("zk-0"), case.nodes[0], build_drain_state(case.snapshot, "node-1"))


@for_each(
    {
        "no rule": (THREE, False),
        "no other node exists": (THREE.remove("node-4"), False),
        "the other nodes are tainted": (THREE.node("node-4", taints=(RESERVED,)), False),
        "selector for its host name": (with_spec(THREE, node_selector={HOSTNAME_TOPOLOGY: "node-1"}), True),
        "selector for a host name that differs from the node's name": (
            with_spec(THREE.node(labels={HOSTNAME_TOPOLOGY: "a"}), node_selector={HOSTNAME_TOPOLOGY: "a"}),
            True,
        ),
        "selector for another host": (with_spec(THREE, node_selector={HOSTNAME_TOPOLOGY: "node-4"}), False),
        "selector that only its node matches": (with_spec(ONLY_NODE_OF_POOL, node_selector={"pool": "zk"}), False),
        "affinity for its host name": (with_spec(THREE, node_affinity=bind_to("node-1")), True),
        "affinity for metadata.name": (with_spec(THREE, node_affinity=bind_to("node-1", key=NODE_NAME_FIELD)), True),
        "affinity for a label with its node's name": (
            with_spec(THREE, node_affinity=bind_to("node-1", key="pool")),
            False,
        ),
        "affinity for two hosts": (with_spec(THREE, node_affinity=bind_to("node-1", "node-9")), False),
        "affinity with an alternative term": (
            with_spec(THREE, node_affinity=bind_to("node-1") + bind_to("zk", key="pool")),
            False,
        ),
        "affinity against its host": (with_spec(THREE, node_affinity=bind_to("node-1", operator="NotIn")), False),
        "local volume": (with_claim(THREE, bind_to("node-1")), True),
        "volume that only its node can mount today": (with_claim(ONLY_NODE_OF_POOL, bind_to("zk", key="pool")), False),
    }
)
def test_binding(case, expected):
    assert ask(is_bound_to_node, case) is expected


@for_each(
    {
        "nothing has changed": (THREE, None),
        "only the cordon": (THREE.cordoned_by(""), None),
        "a taint came after the pod": (THREE.node(taints=(RESERVED,)), "untolerated taint reserved"),
        "a taint that the pod tolerates": (
            with_spec(THREE.node(taints=(RESERVED,)), tolerations=(Toleration(operator="Exists"),)),
            None,
        ),
        "a label was removed": (with_spec(THREE, node_selector={"pool": "zk"}), "node selector does not match"),
        "a DaemonSet has taken the room": (
            with_spec(THREE.node(cpu=1000), cpu=600).add(make_other_pod("logs-1", "DaemonSet", spec=PodSpec(cpu=500))),
            "insufficient CPU: 600m requested, 500m free",
        ),
        "the pod that has taken the room leaves too": (
            with_spec(THREE.node(cpu=1000), cpu=600).add(make_other_pod("web-1", spec=PodSpec(cpu=500))),
            None,
        ),
        "an unread volume proves nothing": (with_claim(THREE).read("volumes", FAILED), None),
    }
)
def test_obstacle_to_the_return(case, expected):
    assert ask(find_return_obstacle, case) == expected
