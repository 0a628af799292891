"""The rules of a rollout that need no simulation, as tables: its obstacles, its order and its patches."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import NOW, ONE, THREE, TWO, make_case, with_weights
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.rollout import member_order, partition
from zktui.operations.rollout.partition import HELD_ANNOTATION
from zktui.operations.rollout.preconditions import Waivers, find_obstacles, list_resume_obstacles, obstacle_from_reply
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import Obstacle, ObstacleCode


def take_snapshot(case, **fields):
    snapshot, ensemble = case.snapshot, case.ensemble
    members, quorum = snapshot.list_members(ensemble), snapshot.evaluate_quorum(ensemble, NOW)
    return RolloutSnapshot(NOW, ensemble, members, quorum, snapshot, config=case.config, **fields)


UPDATE = THREE.statefulset(update_revision="two")


@for_each(
    {
        "healthy": ((THREE, {}), ""),
        "disrupted": ((THREE.pod("zk-0", disruption_target="Preemption"), {}), "disrupted"),
        "voter list unread": ((THREE.down("zk-0"), {"error": "timed out"}), "unknown"),
        "of a single server": ((ONE, {"error": "timed out"}), "unknown outage"),
        "pods unread": ((THREE, {"error": "timed out", "failed": True}), "unread"),
        "no quorum": ((THREE.down("zk-1"), {}), "quorum members"),
        "voter down": ((THREE.down("zk-0"), {}), "members members"),
        "voter without a pod": ((THREE.remove("zk-2").statefulset(replicas=2), {}), "members"),
        "observer down": ((make_case(3, 1).report("zk-3", ServerMode.LOOKING), {}), "members"),
        "observer missing": ((make_case(3, 1).remove("zk-3"), {}), "members"),
        "unready": ((THREE.pod("zk-0", ready=False), {}), "members"),
        "single server": ((ONE, {}), "outage"),
        "two voters": ((TWO, {}), "outage"),
        "equal weights": ((with_weights(THREE, 1, 1, 1), {}), ""),
        "heavy voter": ((with_weights(THREE, 3, 1, 1), {}), "outage"),
        "outdated member": ((THREE.pod("zk-0", labels={}), {}), "update"),
        "spec not observed": ((THREE.statefulset(generation=1), {}), "update"),
        "no voter known": ((THREE.change(config=None), {}), "quorum"),
    }
)
async def test_obstacles(case, expected):
    snapshot = take_snapshot(case[0], **case[1])
    obstacles = await find_obstacles(snapshot, RolloutSimulator().make_clients())
    assert " ".join(obstacle.code for obstacle in obstacles) == expected
    assert [o.code for o in list_resume_obstacles(snapshot)] == [
        c for c in expected.split() if c not in ("unread", "update")
    ]


@pytest.mark.parametrize(("age", "count"), [(10, 2), (11, 0)])
async def test_obstacles_are_read_again_after_a_wait(age, count):
    clients = RolloutSimulator(time=NOW + age).make_clients()
    assert len(await find_obstacles(take_snapshot(THREE.down("zk-0")), clients)) == count


async def test_lease_is_the_only_obstacle_if_it_is_held_or_forbidden():
    sim = RolloutSimulator(lease=Lease("default", "", holder="bob"), renewing_holder="bob")
    clients, snapshot = sim.make_clients(), take_snapshot(THREE.down("zk-0"))
    assert [obstacle.code for obstacle in await find_obstacles(snapshot, clients)] == [ObstacleCode.MAINTENANCE]

    async def forbid(*_):
        return Rejection(403, "Forbidden", "no", NOW)

    clients.cluster.get_lease = forbid
    assert [obstacle.code for obstacle in await find_obstacles(snapshot, clients)] == [ObstacleCode.FORBIDDEN]


@for_each(
    {
        "not found": (Rejection(404, "", "no", NOW), ObstacleCode.MISSING),
        "forbidden": (Rejection(403, "", "no", NOW), ObstacleCode.FORBIDDEN),
        "server error": (Rejection(500, "", "no", NOW), ObstacleCode.READ_FAILED),
        "no response": (NoResponse("timed out", NOW), ObstacleCode.READ_FAILED),
    }
)
def test_failed_read_cannot_be_overridden(case, expected):
    obstacle = obstacle_from_reply(case, "zk")
    assert (obstacle.code, obstacle.is_fatal) == (expected, True)


@for_each(
    {
        "none": (Waivers(), ""),
        "all": (
            Waivers(0, frozenset({"disk-space"}), (Obstacle(ObstacleCode.QUORUM, ""),), unattended=True),
            "--override zk --spare 0 --acknowledge disk-space --yes",
        ),
    }
)
def test_suggested_command_waives_only_what_the_user_has(case, expected):
    assert " ".join(case.to_flags("zk")) == expected


@for_each(
    {
        "leader last": ((UPDATE, 0), "2 0 1"),
        "broken member first": ((UPDATE.down("zk-0"), 0), "0 2 1"),
        "unready leader": ((UPDATE.pod("zk-1", ready=False), 0), "1 2 0"),
        "leader is up to date": ((UPDATE, 2), "2"),
    }
)
def test_order_under_on_delete(case, expected):
    snapshot = take_snapshot(case[0])
    names, _ = member_order.plan_order(snapshot, member_order.list_outdated(snapshot, case[1]), on_delete=True)
    assert " ".join(name[-1] for name in names) == expected


@for_each(
    {
        "healthy": ((UPDATE, True), None),
        "would come back the same": ((UPDATE.down("zk-0"), False), None),
        "in a rollback": ((UPDATE.down("zk-0").down("zk-1"), True), "zk-0"),
        "on another revision": ((UPDATE.down("zk-1").pod("zk-1", labels={}), False), "zk-1"),
        "standalone": ((UPDATE.report("zk-0", ServerMode.STANDALONE), False), "zk-0"),
    }
)
def test_member_to_repair(case, expected):
    snapshot = take_snapshot(case[0])
    member = member_order.find_member_to_repair(snapshot, snapshot.members[::-1], rollback=case[1])
    assert (member and member.pod.name) == expected


@for_each(
    {
        "running": (THREE, False),
        "terminating": (THREE.terminating("zk-0"), True),
        "gone": (THREE.remove("zk-0"), True),
        "replaced": (THREE.pod("zk-0", uid="new"), True),
        "pods unread": (THREE.remove("zk-0", "zk-1", "zk-2"), False),
    }
)
def test_pod_is_deleted(case, expected):
    assert member_order.is_pod_deleted(take_snapshot(case), "zk-0", "uid-zk-0") is expected


@for_each(
    {"observed": ({}, True), "not yet": ({"generation": 1}, False), "no revision": ({"update_revision": ""}, False)}
)
def test_spec_is_observed(case, expected):
    assert member_order.is_spec_observed(replace(THREE.ensemble.statefulset, **case)) is expected


def document(value, saved=None, generation=1):
    metadata = {"generation": generation, "annotations": {} if saved is None else {HELD_ANNOTATION: saved}}
    return {"metadata": metadata, "spec": {"replicas": 3, "updateStrategy": {"rollingUpdate": {"partition": value}}}}


@for_each(
    {
        "not held": (document(2), (2, False)),
        "held": (document(2, "1"), (1, True)),
        "all released": (document(1, "1"), (1, False)),
        "had none": (document(2, "none"), (0, True)),
        "annotation is damaged": (document(2, "x"), (2, False)),
    }
)
def test_original_partition(case, expected):
    assert (partition.get_original_partition(case), partition.is_paused(case)) == expected


def test_patch_has_no_empty_uid():
    assert "uid" not in partition.build_forget_patch(document(0))["metadata"]


HOLD, TEMPLATE = partition.build_hold_patch(document(0)), {"spec": {"template": {"a": "b"}}}


@for_each(
    {
        "hold": ((HOLD, document(3, "0")), True),
        "other partition": ((HOLD, document(2, "0")), False),
        "no annotation": ((HOLD, document(3)), False),
        "template": ((partition.merge_patches(TEMPLATE, HOLD), document(3, "0", 2)), True),
        "same generation": ((partition.merge_patches(TEMPLATE, HOLD), document(3, "0")), False),
        "template alone proves nothing": ((TEMPLATE, document(0, generation=2)), False),
        "one of two annotations": (
            (partition.merge_patches({"metadata": {"annotations": {"a": "b"}}}, HOLD), document(3, "0")),
            False,
        ),
    }
)
def test_patch_with_a_lost_reply_is_applied(case, expected):
    assert partition.is_patch_applied(case[0], document(0), case[1]) is expected


def test_later_patch_wins():
    assert partition.merge_patches({"a": {"b": 1}, "c": 1}, {"a": None, "c": {"d": 1}}) == {"a": None, "c": {"d": 1}}
