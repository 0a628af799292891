"""The rules of the `capacity` check, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FAILED, THREE, make_node, make_other_pod
from zktui.core.kube.objects import Taint
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, PoolRecord
from zktui.maintenance.rules import capacity_check
from zktui.safety.model.workload import Census

PASSED, UNMET = CheckStatus.PASSED, CheckStatus.UNMET
POOL, NO_POOL = "agentpool=a", ""
OLD_CNI = Agent("default", "cni", False, "old")
NONE_DELETED = PoolRecord(Census.take(THREE.nodes))


def joined(*nodes):
    return THREE.change(nodes=(*THREE.nodes, *nodes))


def new_node(name="new", pool="a", **fields):
    return make_node(name, labels={"agentpool": pool} if pool else {}, **fields)


def check(case, pools, broken=()):
    return capacity_check.check_capacity(case.snapshot, pools, lambda node: "broken" * (node.name in broken)).status


@for_each(
    {
        "new node is in the deleted node's pool": (joined(new_node()), PASSED),
        "no new node has joined": row(THREE, deleted={NO_POOL: 1}, expected=UNMET),
        "new node is in a different pool": (joined(new_node(pool="b")), UNMET),
        "any node replaces one without a pool": row(joined(new_node(pool="b")), deleted={NO_POOL: 1}, expected=PASSED),
        "one node does not replace two": row(joined(new_node()), deleted={POOL: 1, NO_POOL: 1}, expected=UNMET),
        "new node counts for its own pool first": row(
            joined(new_node(), new_node("other", "b")), deleted={NO_POOL: 1, POOL: 1}, expected=PASSED
        ),
        "a pool's spare node replaces one without a pool": row(
            joined(new_node(), new_node("other")), deleted={NO_POOL: 1, POOL: 1}, expected=PASSED
        ),
        "new node is NotReady": (joined(new_node(ready=None)), UNMET),
        "new node is cordoned": (joined(new_node(unschedulable=True)), UNMET),
        "nodes are unreadable": row(THREE.read("nodes", FAILED), deleted={POOL: 1, NO_POOL: 0}, expected=UNMET),
        "no node list is needed if none was deleted": row(
            THREE.read("nodes", FAILED), deleted={POOL: 0}, expected=PASSED
        ),
    },
    deleted={POOL: 1},
)
def test_each_deleted_node_needs_a_usable_replacement(case, deleted, expected):
    assert check(case, replace(NONE_DELETED, deleted=deleted)) is expected


def check_taint(key, *, old_taints, old_pool="a", new_pool="a", effect="NoSchedule"):
    """Check a new node with this taint as the replacement of an old one."""
    taints = None if old_taints is None else frozenset(old_taints)
    record = NONE_DELETED.add_deleted(old_pool and f"agentpool={old_pool}", taints)
    return check(joined(new_node(pool=new_pool, taints=(Taint(key, effect),))), record)


@pytest.mark.parametrize("pool", ["a", NO_POOL], ids=["in a pool", "without a pool"])
@pytest.mark.parametrize(
    "key",
    [
        "startup-taint.cluster-autoscaler.kubernetes.io/x",
        "node.cluster.x-k8s.io/uninitialized",
        "node.kubernetes.io/role",
    ],
)
def test_taint_is_an_obstacle_unless_the_deleted_node_had_it(key, pool):
    assert check_taint(key, old_taints=["other"], old_pool=pool, new_pool=pool) is UNMET
    assert check_taint(key, old_taints=[], old_pool=pool, new_pool=pool, effect="NoExecute") is UNMET
    assert check_taint(key, old_taints=[], old_pool=pool, new_pool=pool, effect="PreferNoSchedule") is PASSED
    assert check_taint(key, old_taints=[key], old_pool=pool, new_pool=pool) is PASSED


@pytest.mark.parametrize(
    "key",
    [
        *(f"node.kubernetes.io/{name}" for name in ("not-ready", "unreachable", "unschedulable", "pid-pressure")),
        "node.kubernetes.io/network-unavailable",
        "node.cloudprovider.kubernetes.io/uninitialized",
        "ToBeDeletedByClusterAutoscaler",
    ],
)
def test_lifecycle_taint_is_always_an_obstacle(key):
    assert (check_taint(key, old_taints=[key]), check_taint(key, old_taints=None)) == (UNMET, UNMET)


@for_each(
    {
        "deleted node's taints were not recorded": row(old_taints=None, old_pool="a", new_pool="a"),
        "only the new node is in a pool": row(old_taints=[], old_pool=NO_POOL, new_pool="b"),
    }
)
def test_without_a_comparable_node_the_name_of_a_taint_decides(old_taints, old_pool, new_pool):
    for key in ("dedicated", "example.com/high-pressure"):
        assert check_taint(key, old_taints=old_taints, old_pool=old_pool, new_pool=new_pool) is PASSED
    for key in ("node.cilium.io/agent-not-ready", "node.kubernetes.io/x"):
        assert check_taint(key, old_taints=old_taints, old_pool=old_pool, new_pool=new_pool) is UNMET


def test_pool_has_the_taints_of_all_its_deleted_nodes_unless_one_is_unknown():
    a, b = frozenset("a"), frozenset("b")
    assert NONE_DELETED.add_deleted(NO_POOL, a).add_deleted(NO_POOL, b).taints == {NO_POOL: a | b}
    assert NONE_DELETED.add_deleted(NO_POOL, a).add_deleted(NO_POOL, None).add_deleted(NO_POOL, b).taints == {}


def test_agents_of_a_replacement_are_checked_until_it_is_accepted():
    case, pools = joined(new_node("spare"), new_node()), NONE_DELETED.add_deleted(POOL, None)
    assert check(case, pools, broken={"new", "spare"}) is UNMET
    accepted = capacity_check.accept_replacements(case.snapshot, pools, lambda node: "broken" * (node.name == "spare"))
    assert check(case, accepted, broken={"new", "spare"}) is PASSED
    assert capacity_check.accept_replacements(case.snapshot, accepted, lambda _: "") == accepted
    assert [node.name for node in capacity_check.list_candidates(case.snapshot, accepted)] == ["spare"]


def test_only_the_newest_nodes_that_could_be_replacements_are_read():
    unfit = (new_node("down", ready=False, created_at=99.0), new_node("other", "b", created_at=99.0))
    case = joined(*unfit, *(new_node(f"new-{number}", created_at=float(number)) for number in range(1, 11)))
    candidates = capacity_check.list_candidates(
        case.snapshot, replace(NONE_DELETED, deleted={POOL: 1, "agentpool=c": 1})
    )
    assert [node.name for node in candidates] == [f"new-{number}" for number in range(10, 2, -1)]


@for_each(
    {
        "all but those that were broken on the deleted node": row(
            broken=(Agent("default", "logs"),), expected=[OLD_CNI, Agent("default", "gpu")]
        ),
        "only the healthy ones if an older release recorded no others": row(broken=None, expected=[OLD_CNI]),
    }
)
def test_daemonsets_that_a_replacement_needs(broken, expected):
    deleted = Baseline((OLD_CNI, Agent("default", "proxy", True)), broken=broken)
    pods = tuple(make_other_pod(f"{name}-1", "DaemonSet") for name in ("logs", "gpu"))
    assert capacity_check.list_expected_agents(deleted, pods) == expected


@for_each(
    {
        "pool label names the pool": ({"agentpool": "a"}, POOL),
        "node without a pool label": ({}, NO_POOL),
        "Karpenter's node needs no replacement": ({"karpenter.sh/nodepool": "a"}, None),
    }
)
def test_pool_of_a_node(case, expected):
    assert capacity_check.find_pool(make_node("n", labels=case)) == expected


def test_only_the_new_nodes_that_cannot_take_pods_are_named():
    case = joined(new_node("usable"), new_node("starting", ready=False))
    detail = capacity_check.check_capacity(case.snapshot, replace(NONE_DELETED, deleted={POOL: 2}), lambda _: "").detail
    assert ("starting" in detail, "usable" in detail) == (True, False)
    detail = capacity_check.check_capacity(
        THREE.snapshot, replace(NONE_DELETED, deleted={POOL: 2}), lambda _: ""
    ).detail
    assert "no further node has joined" in detail


def test_failed_read_of_the_nodes_is_named_as_the_cause():
    snapshot, pools = THREE.read("nodes", FAILED).snapshot, NONE_DELETED.add_deleted(POOL, None)
    assert capacity_check.check_capacity(snapshot, pools, lambda _: "").detail == "timed out"
