"""The node order and its reasons as tables. A node is written as its number. The leader, zk-1, is on node 2."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FIVE, NOW, THREE, TWO, with_weights
from zktui.core.zookeeper.types import ServerMode, VoterView
from zktui.maintenance.planner import node_order
from zktui.maintenance.planner.node_order import OrderRule, count_elections, order_nodes

_, EMPTY_FIRST, DOWN_FIRST, UNKNOWN_FIRST, BLOCKING_LEADER_FIRST, LEADERS_LAST = OrderRule


def with_blocking_leader(case):
    """Let the leader, zk-1, hide its voter list."""
    views = {pod.uid: VoterView(case.config.servers) for pod in case.pods if pod.name != "zk-1"}
    return case.change(config=replace(case.config, voter_views=views))


def with_server(case, myid, **fields):
    servers = tuple(replace(s, **fields) if s.myid == myid else s for s in case.config.servers)
    return case.change(config=replace(case.config, servers=servers))


def order(case, nodes, other_ensembles=()):
    result = order_nodes(case.snapshot, [f"node-{n}" for n in nodes], [case.ensemble, *other_ensembles])
    return [int(name.removeprefix("node-")) for name in result.names], [reason.rule for reason in result.reasons]


SHARED_NODE = THREE.pod("zk-2", node="node-2")
ORDERS = {
    "empty node goes first": row(THREE, nodes=[1, 2, 3, 4], ordered=[4, 1, 3, 2], rules=[EMPTY_FIRST, LEADERS_LAST]),
    "leader's node goes last": row(THREE, nodes=[3, 2, 1], ordered=[1, 3, 2], rules=[LEADERS_LAST]),
    "empty node alone needs no rule": row(THREE, nodes=[4], ordered=[4]),
    "leader's node alone needs no rule": row(THREE, nodes=[2], ordered=[2]),
    "down member's node alone needs no rule": row(THREE.down("zk-2"), nodes=[3], ordered=[3]),
    "followers' nodes go by name": row(THREE, nodes=[3, 1], ordered=[1, 3]),
    "node with only a finished pod counts as empty": row(
        THREE.down("zk-2").pod("zk-2", phase="Failed"), nodes=[1, 3], ordered=[3, 1], rules=[EMPTY_FIRST]
    ),
    "down member's node goes first": row(
        THREE.down("zk-2"), nodes=[1, 2, 3], ordered=[3, 1, 2], rules=[DOWN_FIRST, LEADERS_LAST]
    ),
    "unknown member's node goes first": row(
        THREE.report("zk-2", ServerMode.UNKNOWN), nodes=[1, 3], ordered=[3, 1], rules=[UNKNOWN_FIRST]
    ),
    "down and unknown members go first under one rule": row(
        FIVE.down("zk-3").report("zk-4", ServerMode.UNKNOWN), nodes=[1, 4, 5], ordered=[4, 5, 1], rules=[UNKNOWN_FIRST]
    ),
    "leader's node goes last even with a down member on it": row(
        SHARED_NODE.down("zk-2"), nodes=[2, 1], ordered=[1, 2], rules=[LEADERS_LAST]
    ),
    "leader that blocks other evictions goes first": row(
        with_blocking_leader(THREE), nodes=[1, 2, 3], ordered=[2, 1, 3], rules=[BLOCKING_LEADER_FIRST]
    ),
    "down member goes before a blocking leader": row(
        with_blocking_leader(FIVE).down("zk-4"),
        nodes=[1, 2, 5],
        ordered=[5, 2, 1],
        rules=[DOWN_FIRST, BLOCKING_LEADER_FIRST],
    ),
    "blocking leader stays last while stale replies forbid its eviction": row(
        with_blocking_leader(FIVE).report("zk-3", at=NOW - 3).report("zk-4", at=NOW - 3),
        nodes=[1, 2],
        ordered=[1, 2],
        rules=[LEADERS_LAST],
    ),
}


@for_each(ORDERS, rules=[])
def test_order(case, nodes, ordered, rules):
    assert order(case, nodes) == (ordered, rules)


@for_each(ORDERS, rules=[])
def test_order_of_too_many_nodes_to_try_every_order(case, nodes, ordered, rules, monkeypatch):
    monkeypatch.setattr(node_order, "MAX_PERMUTED_NODES", 1)
    assert order(case, nodes) == (ordered, rules)


NO_LEADER = THREE.report("zk-1", ServerMode.LOOKING)
WITHOUT_PODS = replace(THREE.ensemble, statefulset=replace(THREE.ensemble.statefulset, name="b", uid="b"))


@for_each(
    {
        "nodes at the limit are tried in every order": row(THREE, nodes=[1, 2, 3], orders=6),
        "more nodes than the limit are not permuted": row(FIVE, nodes=[1, 2, 3, 4], orders=0),
        "single node with members is not permuted": row(THREE, nodes=[1, 4], orders=0),
        "nodes are not permuted without a leader": row(NO_LEADER, nodes=[1, 2, 3], orders=0),
        "leader in one of two ensembles is enough": row(THREE, other_ensembles=[WITHOUT_PODS], nodes=[1, 2], orders=2),
    },
    other_ensembles=[],
)
def test_number_of_orders_tried(case, nodes, other_ensembles, orders, monkeypatch):
    tried = []
    monkeypatch.setattr(node_order, "MAX_PERMUTED_NODES", 3)
    monkeypatch.setattr(node_order, "count_elections", lambda *arguments: tried.append(arguments) or 0)
    order(case, nodes, other_ensembles)
    assert len(tried) == orders


def test_leader_leaves_its_node_last(monkeypatch):
    tried = []
    monkeypatch.setattr(node_order, "count_elections", lambda _snapshot, _ensembles, uids: tried.append(uids) or 0)
    order(SHARED_NODE, [1, 2])
    assert tried[0] == ["uid-zk-0", "uid-zk-2", "uid-zk-1"]


@for_each(
    {
        "followers cost no election": row(THREE, evicted=["zk-0", "zk-2"], elections=0),
        "highest id succeeds the leader": row(THREE, evicted=["zk-1", "zk-2"], elections=2),
        "lowest id does not succeed the leader": row(THREE, evicted=["zk-1", "zk-0"], elections=1),
        "voter that is down cannot win": row(THREE.down("zk-2"), evicted=["zk-1", "zk-2"], elections=1),
        "voter without weight cannot win": row(with_weights(THREE, 1, 1, 0), evicted=["zk-1", "zk-2"], elections=1),
        "voter with a weight can win": row(with_weights(THREE, 1, 1, 1), evicted=["zk-1", "zk-2"], elections=2),
        "weights without groups have no effect": row(
            with_server(THREE, 3, weight=0), evicted=["zk-1", "zk-2"], elections=2
        ),
        "server without an id cannot win": row(
            with_server(THREE, 3, host="elsewhere").down("zk-0"), evicted=["zk-1", "zk-2"], elections=1
        ),
        "follower of two voters costs an election": row(TWO, evicted=["zk-0"], elections=1),
        "two leaderless voters cost none": row(TWO.report("zk-1", ServerMode.LOOKING), evicted=["zk-0"], elections=0),
        "heavy follower costs an election": row(with_weights(THREE, 1, 1, 10), evicted=["zk-2"], elections=1),
        "light follower costs no election": row(with_weights(THREE, 1, 1, 10), evicted=["zk-0"], elections=0),
    }
)
def test_count_of_elections(case, evicted, elections):
    assert count_elections(case.snapshot, [case.ensemble], [f"uid-{name}" for name in evicted]) == elections
