"""The rules of a rollout that need no simulation, as tables: its obstacles, its order and its patches."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, ONE, THREE, TWO, make_case, with_weights
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.rollout import member_order, partition
from zktui.operations.rollout.preconditions import Waivers, find_obstacles, list_resume_obstacles, obstacle_from_reply
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import Obstacle, ObstacleCode


def take_snapshot(case, **fields):
    snapshot, ensemble = case.snapshot, case.ensemble
    members, quorum = snapshot.list_members(ensemble), snapshot.evaluate_quorum(ensemble, NOW)
    return RolloutSnapshot(NOW, ensemble, members, quorum, snapshot, config=case.config, **fields)


UPDATE = THREE.statefulset(update_revision="two")
TIMED_OUT = {"error": "timed out"}


@for_each(
    {
        "healthy ensemble has none": (THREE, []),
        "member is being preempted": (THREE.pod("zk-0", disruption_target="Preemption"), ["disrupted"]),
        "unread voter list hides a voter that is down": row(THREE.down("zk-0"), read=TIMED_OUT, expected=["unknown"]),
        "unread voter list hides no outage of a single server": row(
            ONE, read=TIMED_OUT, expected=["unknown", "outage"]
        ),
        "pods cannot be read": row(THREE, read=TIMED_OUT | {"failed": True}, expected=["unread"]),
        "leader is down": (THREE.down("zk-1"), ["quorum", "members"]),
        "voter that is down is both counted and named": (THREE.down("zk-0"), ["members", "members"]),
        "voter has no pod": (THREE.remove("zk-2").statefulset(replicas=2), ["members"]),
        "observer does not serve": (make_case(3, 1).report("zk-3", ServerMode.LOOKING), ["members"]),
        "observer has no pod": (make_case(3, 1).remove("zk-3"), ["members"]),
        "member serves but is not Ready": (THREE.pod("zk-0", ready=False), ["members"]),
        "restart of a single server is an outage": (ONE, ["outage"]),
        "restart of one of two voters is an outage": (TWO, ["outage"]),
        "equal weights allow each restart": (with_weights(THREE, 1, 1, 1), []),
        "restart of a voter with most of the weight is an outage": (with_weights(THREE, 3, 1, 1), ["outage"]),
        "outdated member means an unfinished update": (THREE.pod("zk-0", labels={}), ["update"]),
        "unobserved spec means an unfinished update": (THREE.statefulset(generation=1), ["update"]),
        "quorum is unknown without a voter list": (THREE.change(config=None), ["quorum"]),
    },
    read={},
)
async def test_obstacles(case, read, expected):
    snapshot = take_snapshot(case, **read)
    obstacles = await find_obstacles(snapshot, RolloutSimulator().make_clients())
    assert [obstacle.code for obstacle in obstacles] == expected
    assert [o.code for o in list_resume_obstacles(snapshot)] == [c for c in expected if c not in ("unread", "update")]


@for_each(
    {
        "snapshot of 10 s ago still counts": row(age=10, obstacles=2),
        "snapshot of 11 s ago gives way to a healthy one": row(age=11, obstacles=0),
    }
)
async def test_obstacles_are_read_again_after_a_wait(age, obstacles):
    clients = RolloutSimulator(time=NOW + age).make_clients()
    assert len(await find_obstacles(take_snapshot(THREE.down("zk-0")), clients)) == obstacles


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
        "no waiver adds no flag": (Waivers(), ""),
        "each waiver adds its flag": (
            Waivers(0, frozenset({"disk-space"}), (Obstacle(ObstacleCode.QUORUM, ""),), unattended=True),
            "--override zk --spare 0 --acknowledge disk-space --yes",
        ),
    }
)
def test_suggested_command_waives_only_what_the_user_has(case, expected):
    assert " ".join(case.to_flags("zk")) == expected


@for_each(
    {
        "leader goes last": (UPDATE, ["zk-2", "zk-0", "zk-1"]),
        "broken member goes first": (UPDATE.down("zk-0"), ["zk-0", "zk-2", "zk-1"]),
        "leader that is not Ready goes first": (UPDATE.pod("zk-1", ready=False), ["zk-1", "zk-2", "zk-0"]),
        "leader that needs no update is left out": row(UPDATE, min_ordinal=2, expected=["zk-2"]),
    },
    min_ordinal=0,
)
def test_order_under_on_delete(case, min_ordinal, expected):
    snapshot = take_snapshot(case)
    names, _ = member_order.plan_order(snapshot, member_order.list_outdated(snapshot, min_ordinal), on_delete=True)
    assert list(names) == expected


@for_each(
    {
        "rollback repairs no healthy member": row(UPDATE, rollback=True, expected=None),
        "broken member that would come back the same is left alone": (UPDATE.down("zk-0"), None),
        "rollback repairs the lowest first": row(UPDATE.down("zk-0").down("zk-1"), rollback=True, expected="zk-0"),
        "broken member off the current revision is repaired": (UPDATE.down("zk-1").pod("zk-1", labels={}), "zk-1"),
        "member that runs standalone is repaired": (UPDATE.report("zk-0", ServerMode.STANDALONE), "zk-0"),
    },
    rollback=False,
)
def test_member_to_repair(case, rollback, expected):
    snapshot = take_snapshot(case)
    member = member_order.find_member_to_repair(snapshot, snapshot.members[::-1], rollback=rollback)
    assert (member and member.pod.name) == expected


@for_each(
    {
        "running": (THREE, False),
        "terminating": (THREE.terminating("zk-0"), True),
        "gone": (THREE.remove("zk-0"), True),
        "replaced": (THREE.pod("zk-0", uid="new"), True),
        "empty pod list proves nothing": (THREE.remove("zk-0", "zk-1", "zk-2"), False),
    }
)
def test_pod_is_deleted(case, expected):
    assert member_order.is_pod_deleted(take_snapshot(case), "zk-0", "uid-zk-0") is expected


@for_each(
    {
        "observedGeneration is current": ({}, True),
        "observedGeneration lags": ({"generation": 1}, False),
        "updateRevision is empty": ({"update_revision": ""}, False),
    }
)
def test_spec_is_observed(case, expected):
    assert member_order.is_spec_observed(replace(THREE.ensemble.statefulset, **case)) is expected


def document(*, partition, saved=None, generation=1):
    metadata = {"generation": generation, "annotations": {} if saved is None else {HELD_ANNOTATION: saved}}
    strategy = {"rollingUpdate": {"partition": partition}}
    return {"metadata": metadata, "spec": {"replicas": 3, "updateStrategy": strategy}}


@for_each(
    {
        "partition without the annotation is the user's": row(document(partition=2), original=2, paused=False),
        "partition above the saved one is a pause": row(document(partition=2, saved="1"), original=1, paused=True),
        "partition back at the saved one is no pause": row(document(partition=1, saved="1"), original=1, paused=False),
        "saved 'none' counts as partition 0": row(document(partition=2, saved="none"), original=0, paused=True),
        "damaged annotation is ignored": row(document(partition=2, saved="x"), original=2, paused=False),
    }
)
def test_original_partition(case, original, paused):
    assert (partition.get_original_partition(case), partition.is_paused(case)) == (original, paused)


def test_patch_has_no_empty_uid():
    assert "uid" not in partition.build_forget_patch(document(partition=0))["metadata"]


HOLD, TEMPLATE = partition.build_hold_patch(document(partition=0)), {"spec": {"template": {"a": "b"}}}
HOLD_AND_TEMPLATE = partition.merge_patches(TEMPLATE, HOLD)
HOLD_AND_ANNOTATION = partition.merge_patches({"metadata": {"annotations": {"a": "b"}}}, HOLD)
HELD = document(partition=3, saved="0")


@for_each(
    {
        "partition and annotation prove a hold": row(HOLD, found=HELD, applied=True),
        "different partition disproves a hold": row(HOLD, found=document(partition=2, saved="0"), applied=False),
        "missing annotation disproves a hold": row(HOLD, found=document(partition=3), applied=False),
        "new generation proves a template sent with a hold": row(
            HOLD_AND_TEMPLATE, found=document(partition=3, saved="0", generation=2), applied=True
        ),
        "old generation disproves a template sent with a hold": row(HOLD_AND_TEMPLATE, found=HELD, applied=False),
        "template sent alone cannot be proven": row(TEMPLATE, found=document(partition=0, generation=2), applied=False),
        "one of two annotations is not enough": row(HOLD_AND_ANNOTATION, found=HELD, applied=False),
    }
)
def test_patch_with_a_lost_reply_is_applied(case, found, applied):
    assert partition.is_patch_applied(case, document(partition=0), found) is applied


def test_later_patch_wins():
    assert partition.merge_patches({"a": {"b": 1}, "c": 1}, {"a": None, "c": {"d": 1}}) == {"a": None, "c": {"d": 1}}
