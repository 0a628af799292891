"""The rules of the `capacity` check, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import FAILED, THREE, make_node, make_other_pod
from zktui.core.kube.objects import Taint
from zktui.maintenance.gates import capacity_check
from zktui.maintenance.model.node_checks import Agent, Baseline, Census, CheckStatus, PoolRecord

PASSED, UNMET = CheckStatus.PASSED, CheckStatus.UNMET
POOL = "agentpool=a"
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
        "replaced": ((joined(new_node()), {POOL: 1}), PASSED),
        "no new node": ((THREE, {"": 1}), UNMET),
        "other pool": ((joined(new_node(pool="b")), {POOL: 1}), UNMET),
        "any pool": ((joined(new_node(pool="b")), {"": 1}), PASSED),
        "one for two": ((joined(new_node()), {POOL: 1, "": 1}), UNMET),
        "each to its own": ((joined(new_node(), new_node("other", "b")), {"": 1, POOL: 1}), PASSED),
        "a pool's spare node replaces one without a pool": (
            (joined(new_node(), new_node("other")), {"": 1, POOL: 1}),
            PASSED,
        ),
        "NotReady": ((joined(new_node(ready=None)), {POOL: 1}), UNMET),
        "cordoned": ((joined(new_node(unschedulable=True)), {POOL: 1}), UNMET),
        "nodes unreadable": ((THREE.read("nodes", FAILED), {POOL: 1, "": 0}), UNMET),
        "none deleted": ((THREE.read("nodes", FAILED), {POOL: 0}), PASSED),
    }
)
def test_capacity(case, expected):
    assert check(case[0], replace(NONE_DELETED, deleted=case[1])) is expected


def check_taint(key, *, had, pools=("a", "a"), effect="NoSchedule"):
    """`had` are the taints of the deleted node. `pools` are those of the deleted node and of the new one."""
    record = NONE_DELETED.add_deleted(pools[0] and f"agentpool={pools[0]}", None if had is None else frozenset(had))
    return check(joined(new_node(pool=pools[1], taints=(Taint(key, effect),))), record)


@pytest.mark.parametrize("pool", ["a", ""])
@pytest.mark.parametrize(
    "key",
    [
        "startup-taint.cluster-autoscaler.kubernetes.io/x",
        "node.cluster.x-k8s.io/uninitialized",
        "node.kubernetes.io/role",
    ],
)
def test_taint_is_an_obstacle_unless_the_deleted_node_had_it(key, pool):
    assert check_taint(key, had=["other"], pools=(pool, pool)) is UNMET
    assert check_taint(key, had=[], pools=(pool, pool), effect="NoExecute") is UNMET
    assert check_taint(key, had=[], pools=(pool, pool), effect="PreferNoSchedule") is PASSED
    assert check_taint(key, had=[key], pools=(pool, pool)) is PASSED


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
    assert (check_taint(key, had=[key]), check_taint(key, had=None)) == (UNMET, UNMET)


@pytest.mark.parametrize(
    "deleted", [{"had": None}, {"had": [], "pools": ("", "b")}], ids=["not recorded", "other pool"]
)
def test_without_a_comparable_node_the_name_of_a_taint_decides(deleted):
    keys = ("dedicated", "example.com/high-pressure", "node.cilium.io/agent-not-ready", "node.kubernetes.io/x")
    assert [check_taint(key, **deleted) for key in keys] == [PASSED, PASSED, UNMET, UNMET]


def test_pool_has_the_taints_of_all_its_deleted_nodes_unless_one_is_unknown():
    a, b = frozenset("a"), frozenset("b")
    assert NONE_DELETED.add_deleted("", a).add_deleted("", b).taints == {"": a | b}
    assert NONE_DELETED.add_deleted("", a).add_deleted("", None).add_deleted("", b).taints == {}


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
        "all but those that were broken": ((Agent("default", "logs"),), [OLD_CNI, Agent("default", "gpu")]),
        "an older release recorded only the healthy ones": (None, [OLD_CNI]),
    }
)
def test_daemonsets_that_a_replacement_needs(case, expected):
    deleted = Baseline((OLD_CNI, Agent("default", "proxy", True)), broken=case)
    pods = tuple(make_other_pod(f"{name}-1", "DaemonSet") for name in ("logs", "gpu"))
    assert capacity_check.list_expected_agents(deleted, pods) == expected


@for_each({"pool": ({"agentpool": "a"}, POOL), "none": ({}, ""), "Karpenter": ({"karpenter.sh/nodepool": "a"}, None)})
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
