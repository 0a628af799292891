"""The node order and its reasons as tables. A node is written as its number."""

from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import FIVE, NOW, THREE, TWO, with_weights
from zktui.core.zookeeper.types import ServerMode, VoterView
from zktui.maintenance.planner import node_order
from zktui.maintenance.planner.node_order import OrderRule, count_elections, order_nodes

EMPTY, DOWN, UNKNOWN, BLOCKING, LAST = OrderRule


def blocking(case):
    """Let the leader, zk-1, hide its voter list."""
    views = {pod.uid: VoterView(case.config.servers) for pod in case.pods if pod.name != "zk-1"}
    return case.change(config=replace(case.config, voter_views=views))


def with_server(case, myid, **fields):
    servers = tuple(replace(s, **fields) if s.myid == myid else s for s in case.config.servers)
    return case.change(config=replace(case.config, servers=servers))


def order(case, numbers, *other_ensembles):
    result = order_nodes(case.snapshot, [f"node-{n}" for n in numbers], [case.ensemble, *other_ensembles])
    return "".join(name[-1] for name in result.names), [reason.rule for reason in result.reasons]


SHARED_NODE = THREE.pod("zk-2", node="node-2")
ORDERS = {
    "healthy": ((THREE, "1234"), ("4132", [EMPTY, LAST])),
    "no empty node": ((THREE, "321"), ("132", [LAST])),
    "only an empty node": ((THREE, "4"), ("4", [])),
    "only the leader": ((THREE, "2"), ("2", [])),
    "only followers": ((THREE, "31"), ("13", [])),
    "a finished pod is no member": ((THREE.down("zk-2").pod("zk-2", phase="Failed"), "13"), ("31", [EMPTY])),
    "a member is down": ((THREE.down("zk-2"), "123"), ("312", [DOWN, LAST])),
    "a member is unknown": ((THREE.report("zk-2", ServerMode.UNKNOWN), "13"), ("31", [UNKNOWN])),
    "one of each": ((FIVE.down("zk-3").report("zk-4", ServerMode.UNKNOWN), "145"), ("451", [UNKNOWN])),
    "only its node": ((THREE.down("zk-2"), "3"), ("3", [])),
    "it shares the leader's node": ((SHARED_NODE.down("zk-2"), "21"), ("12", [LAST])),
    "the leader blocks": ((blocking(THREE), "123"), ("213", [BLOCKING])),
    "but follows a member that is down": ((blocking(FIVE).down("zk-4"), "125"), ("521", [DOWN, BLOCKING])),
    "and cannot go while replies are stale": (
        (blocking(FIVE).report("zk-3", at=NOW - 3).report("zk-4", at=NOW - 3), "12"),
        ("12", [LAST]),
    ),
}


@for_each(ORDERS)
def test_order(case, expected):
    assert order(*case) == expected


@for_each(ORDERS)
def test_order_of_too_many_nodes_to_try_every_order(case, expected, monkeypatch):
    monkeypatch.setattr(node_order, "MAX_PERMUTED_NODES", 1)
    assert order(*case) == expected


NO_LEADER = THREE.report("zk-1", ServerMode.LOOKING)
WITHOUT_PODS = replace(THREE.ensemble, statefulset=replace(THREE.ensemble.statefulset, name="b", uid="b"))


@for_each(
    {
        "up to the limit": ((THREE, "123"), 6),
        "above it": ((FIVE, "1234"), 0),
        "a single node": ((THREE, "14"), 0),
        "no leader": ((NO_LEADER, "123"), 0),
        "one of two ensembles has one": ((THREE, "12", WITHOUT_PODS), 2),
    }
)
def test_number_of_orders_tried(case, expected, monkeypatch):
    tried = []
    monkeypatch.setattr(node_order, "MAX_PERMUTED_NODES", 3)
    monkeypatch.setattr(node_order, "count_elections", lambda *arguments: tried.append(arguments) or 0)
    order(*case)
    assert len(tried) == expected


def test_leader_leaves_its_node_last(monkeypatch):
    tried = []
    monkeypatch.setattr(node_order, "count_elections", lambda _snapshot, _ensembles, uids: tried.append(uids) or 0)
    order(SHARED_NODE, "12")
    assert tried[0] == ["uid-zk-0", "uid-zk-2", "uid-zk-1"]


@for_each(
    {
        "followers": ((THREE, "02"), 0),
        "the highest id wins": ((THREE, "12"), 2),
        "and not the lowest": ((THREE, "10"), 1),
        "unless it is down": ((THREE.down("zk-2"), "12"), 1),
        "or has no weight": ((with_weights(THREE, 1, 1, 0), "12"), 1),
        "with a weight": ((with_weights(THREE, 1, 1, 1), "12"), 2),
        "weights without groups have no effect": ((with_server(THREE, 3, weight=0), "12"), 2),
        "a server without an id does not win": ((with_server(THREE, 3, host="elsewhere").down("zk-0"), "12"), 1),
        "either of two voters": ((TWO, "0"), 1),
        "of which none leads": ((TWO.report("zk-1", ServerMode.LOOKING), "0"), 0),
        "a follower that the quorum needs": ((with_weights(THREE, 1, 1, 10), "2"), 1),
        "another one": ((with_weights(THREE, 1, 1, 10), "0"), 0),
    }
)
def test_count_of_elections(case, expected):
    case, ordinals = case
    assert count_elections(case.snapshot, [case.ensemble], [f"uid-zk-{n}" for n in ordinals]) == expected
