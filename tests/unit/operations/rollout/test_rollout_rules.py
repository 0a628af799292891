"""The rules of a rollout that need no simulation, as tables: its stops, its order and its patches."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, ONE, THREE, TWO, make_case, with_weights
from tests.unit.operations.rollout.helpers import acknowledge, get_problem_codes, plan_update
from tests.unit.operations.rollout.simulator import RolloutSimulator, _FakeKubeClient
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.rollout import member_order, partition
from zktui.operations.rollout.preconditions import (
    build_read_stop,
    build_resume_options,
    check_earlier_rollout,
    list_resume_stops,
)
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import (
    NOT_FOUND_CODE,
    READ_FAILED_CODE,
)
from zktui.safety.model.finding import DISRUPTION_CODE, PERMISSION_CODE, UPDATING_CODE
from zktui.safety.model.options import StopOptions


def take_snapshot(case, **fields):
    snapshot, ensemble = case.snapshot, case.ensemble
    members, quorum = snapshot.list_members(ensemble), snapshot.evaluate_quorum(ensemble, NOW)
    return RolloutSnapshot(NOW, ensemble, members, quorum, snapshot, config=case.config, **fields)


UPDATE = THREE.statefulset(update_revision="two")
PARALLEL = UPDATE.statefulset(pod_management="Parallel")
TWO_DOWN_PARALLEL = PARALLEL.down("zk-0").down("zk-2")
TWO_DOWN_ORDERED = TWO_DOWN_PARALLEL.statefulset(pod_management="OrderedReady")


@for_each(
    {
        "healthy ensemble has none": (THREE, []),
        "member is being preempted": (THREE.pod("zk-0", disruption_target="Preemption"), [DISRUPTION_CODE]),
        "leader is down": (THREE.down("zk-1"), ["no-quorum"]),
        "follower is down": (THREE.down("zk-0"), ["degraded"]),
        "voter has no pod": (THREE.remove("zk-2").statefulset(replicas=2), ["degraded"]),
        "observer does not serve": (make_case(3, 1).report("zk-3", ServerMode.LOOKING), ["degraded"]),
        "observer has no pod": (make_case(3, 1).remove("zk-3"), ["degraded"]),
        "member serves but is not Ready": (THREE.pod("zk-0", ready=False), ["degraded"]),
        "restart of a single server is an outage": (ONE, ["outage"]),
        "restart of one of two voters is an outage": (TWO, ["outage"]),
        "equal weights allow each restart": (with_weights(THREE, 1, 1, 1), []),
        "restart of a voter with most of the weight is an outage": (with_weights(THREE, 3, 1, 1), ["outage"]),
        "unfinished update is what a resume is for": (THREE.pod("zk-0", labels={"app": "zk"}), []),
        "quorum is unknown without a voter list": (THREE.change(config=None), ["quorum-unknown"]),
    }
)
def test_stops_of_a_resume(case, expected):
    assert [stop.code for stop in list_resume_stops(take_snapshot(case))] == expected


def test_failed_read_adds_no_option_to_a_resume():
    assert list_resume_stops(take_snapshot(THREE.down("zk-0"), error="timed out", failed=True)) == ()


@for_each(
    {
        "no update is open": (THREE, []),
        "outdated member means an unfinished update": (THREE.pod("zk-0", labels={}), [UPDATING_CODE]),
        "unobserved spec means an unfinished update": (THREE.statefulset(generation=1), [UPDATING_CODE]),
    }
)
def test_earlier_rollout(case, expected):
    assert [stop.code for stop in check_earlier_rollout(take_snapshot(case), is_paused=False)] == expected


async def test_members_are_read_after_the_wait_for_a_stale_lease():
    sim = RolloutSimulator(lease=Lease("default", "zktui-maintenance", holder="bob", duration=40))
    sim.hooks.append(lambda _: setattr(sim.servers["zk-0"], "broken", sim.time > NOW + 30))
    assert get_problem_codes(await plan_update(sim)) == ["degraded"]


async def test_held_or_forbidden_lease_is_listed_with_the_other_problems(monkeypatch):
    sim = RolloutSimulator(lease=Lease("default", "", holder="bob"), renewing_holder="bob")
    sim.servers["zk-0"].broken = True
    assert get_problem_codes(await plan_update(sim)) == ["lease-held", "degraded"]

    async def forbid(*_):
        return Rejection(403, "Forbidden", "no", NOW)

    monkeypatch.setattr(_FakeKubeClient, "get_lease", forbid)
    assert get_problem_codes(await plan_update(sim)) == [PERMISSION_CODE, "degraded"]


@for_each(
    {
        "not found": (Rejection(404, "", "no", NOW), NOT_FOUND_CODE),
        "forbidden": (Rejection(403, "", "no", NOW), PERMISSION_CODE),
        "server error": (Rejection(500, "", "no", NOW), READ_FAILED_CODE),
        "no response": (NoResponse("timed out", NOW), READ_FAILED_CODE),
    }
)
def test_failed_read_cannot_be_acknowledged(case, expected):
    stop = build_read_stop(case, "zk")
    assert (stop.code, stop.is_blocker) == (expected, True)


@for_each(
    {
        "no option adds no flag": (THREE, ""),
        "each lasting option is repeated": row(
            THREE,
            given=acknowledge("disk-space", "outage", spare=0, yes=True),
            expected="--spare 0 --accept-outage --acknowledge disk-space --yes",
        ),
        "state that has passed is not accepted again": row(
            THREE, given=acknowledge("no-quorum", DISRUPTION_CODE, UPDATING_CODE), expected=""
        ),
        "present state takes the place of the earlier one": row(
            THREE.down("zk-0"), given=acknowledge("no-quorum"), expected="--acknowledge degraded"
        ),
    },
    given=StopOptions(),
)
def test_suggested_command_accepts_only_what_it_needs(case, given, expected):
    assert " ".join(build_resume_options(take_snapshot(case), given).to_flags()) == expected


@for_each(
    {
        "leader goes last": (UPDATE, ["zk-2", "zk-0", "zk-1"]),
        "broken member goes first": (UPDATE.down("zk-0"), ["zk-0", "zk-2", "zk-1"]),
        "leader that is not Ready goes first": (UPDATE.pod("zk-1", ready=False), ["zk-1", "zk-2", "zk-0"]),
        "Parallel takes broken members from the top": (TWO_DOWN_PARALLEL, ["zk-2", "zk-0", "zk-1"]),
        "OrderedReady takes them from the bottom": (TWO_DOWN_ORDERED, ["zk-0", "zk-2", "zk-1"]),
        "member that only lacks a quorum follows those that are down": (
            PARALLEL.down("zk-0").down("zk-1").report("zk-2", ServerMode.LOOKING),
            ["zk-1", "zk-0", "zk-2"],
        ),
        "under OrderedReady it does so too if it is Ready": (
            TWO_DOWN_ORDERED.report("zk-1", ServerMode.LOOKING),
            ["zk-0", "zk-2", "zk-1"],
        ),
        "and keeps its place if it is not": (
            TWO_DOWN_ORDERED.report("zk-1", ServerMode.LOOKING).pod("zk-1", ready=False),
            ["zk-0", "zk-1", "zk-2"],
        ),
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
        "rollback repairs the lowest first": row(TWO_DOWN_ORDERED.down("zk-1"), rollback=True, expected="zk-0"),
        "broken member off the current revision is repaired": (UPDATE.down("zk-1").pod("zk-1", labels={}), "zk-1"),
        "highest member needs no repair": row(UPDATE.down("zk-2"), rollback=True, expected=None),
        "Parallel repairs a member below a healthy one": row(PARALLEL.down("zk-0"), rollback=True, expected="zk-0"),
        "Parallel releases a highest member that is down": row(TWO_DOWN_PARALLEL, rollback=True, expected=None),
        "Parallel does not retry the current revision without a quorum": row(
            PARALLEL.down("zk-0").down("zk-1"), rollback=True, expected=None
        ),
        "OrderedReady repairs the lower one all the same": row(TWO_DOWN_ORDERED, rollback=True, expected="zk-0"),
        "member that runs standalone is repaired": (UPDATE.report("zk-0", ServerMode.STANDALONE), "zk-0"),
    },
    rollback=False,
)
def test_member_to_repair(case, rollback, expected):
    snapshot = take_snapshot(case)
    repairs = member_order.list_repairs(snapshot, snapshot.members[::-1], rollback=rollback)
    assert next((member.pod.name for member in repairs), None) == expected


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
