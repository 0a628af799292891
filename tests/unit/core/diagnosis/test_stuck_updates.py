"""The diagnosis of a pod that outlives the rollback or the correction of its template."""

import pytest

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, UNREACHABLE, make_node
from tests.unit.core.diagnosis.faults import SERVER, change_pod, find_problems, list_codes, make_exit, make_world
from zktui.core.diagnosis.diagnose import explain_members
from zktui.core.diagnosis.facts import Activity, Facts, Lookup, RolloutLease
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.diagnosis.rules import updates
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import REVISION_LABEL, ContainerWait
from zktui.util.structs import replace

NO_MEMORY = "0/3 nodes are available: 3 Insufficient memory."
UNSCHEDULABLE = {"node": "", "phase": "Pending", "reason": "Unschedulable", "message": NO_MEMORY}
NO_IMAGE = {"phase": "Pending", "waits": (ContainerWait(SERVER, "ImagePullBackOff"),)}


def make_update(newest):
    """Return a world whose pods all run the current revision, `good`."""
    world = make_world()
    (statefulset,) = world.list_objects(SourceKind.STATEFULSETS)
    changed = replace(statefulset, pod_management="OrderedReady", current_revision="good", update_revision=newest)
    world.upsert(SourceKind.STATEFULSETS, changed)
    for ordinal in range(3):
        set_pod(world, ordinal, "good")
    return world


def set_pod(world, ordinal, revision, **changes):
    change_pod(world, ordinal, labels={"app": world.name, REVISION_LABEL: revision}, **changes)


def stop_last_pod(world, revision, **changes):
    set_pod(world, 2, revision, ready=False, **changes)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)


def test_pod_that_outlives_a_rollback_is_to_be_restarted():
    world = make_update(newest="good")
    stop_last_pod(world, "bad", **UNSCHEDULABLE)
    stuck, down = problems = find_problems(world)

    assert (stuck.code, stuck.subject) == ("update-stuck", "zk-2")
    assert stuck.command.startswith("zktui restart zk-2")
    assert (down.code, down.cause.reason) == ("member-down", "FailedScheduling")
    assert (down.next_step, down.command) == (stuck.next_step, stuck.command)
    assert drop_repetitions(problems) == [stuck]
    assert stuck.cause.reason == "OutdatedRevision"


def test_operation_reports_only_the_fault_of_the_pod():
    world = make_update(newest="good")
    stop_last_pod(world, "bad", **UNSCHEDULABLE)
    view = world.store.rebuild_view()
    facts = Facts.from_view(view, view.ensembles[0], [Lookup(namespace=world.namespace, name="zk-2")])

    assert [problem.code for problem in explain_members(facts)] == ["member-down"]


def test_rollout_is_to_be_resumed_if_other_pods_are_outdated():
    world = make_update(newest="corrected")
    stop_last_pod(world, "bad", **NO_IMAGE)
    (stuck,) = drop_repetitions(find_problems(world))

    assert stuck.command.startswith("zktui rollout resume zk --acknowledge degraded")


def test_rollout_that_could_split_the_ensemble_is_not_advised(monkeypatch):
    monkeypatch.setattr(updates, "can_advise_resuming", lambda *_: False)
    world = make_update(newest="corrected")
    stop_last_pod(world, "bad", **NO_IMAGE)
    (stuck,) = drop_repetitions(find_problems(world))

    assert stuck.command.startswith("zktui rollout status zk")


def test_lost_quorum_gets_the_same_advice():
    world = make_update(newest="good")
    for ordinal in (1, 2):
        set_pod(world, ordinal, "bad", ready=False, **NO_IMAGE)
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
    lost, stuck = drop_repetitions(find_problems(world))

    assert (lost.code, stuck.code, stuck.subject) == ("no-quorum", "update-stuck", "zk-1")
    assert stuck.command.startswith("zktui rollout resume zk --acknowledge no-quorum")
    assert lost.command == stuck.command


@pytest.mark.parametrize(("age", "is_stuck"), [(10, False), (600, True)])
def test_pod_without_a_fault_gets_time_to_start(age, is_stuck):
    world = make_update(newest="good")
    stop_last_pod(world, "bad", unready_since=TIMESTAMP - age, start_times=((SERVER, TIMESTAMP - age + 1),))

    assert ("update-stuck" in list_codes(world)) == is_stuck


def test_busy_rolling_update_raises_no_alarm():
    world = make_update(newest="next")
    just_now = TIMESTAMP - 2
    restarted = {"exits": (make_exit(ran=7000, ago=2),), "start_times": ((SERVER, TIMESTAMP - 1),), "restarts": 1}
    moments = [
        (2, "good", {"ready": False, "deleting_since": just_now}),
        (2, "next", {"ready": False, **UNSCHEDULABLE}),
        (2, "next", {"ready": False, "unready_since": just_now, "start_times": ((SERVER, just_now),)}),
        (0, "good", {"ready": False, "unready_since": just_now, "start_times": ((SERVER, TIMESTAMP - 7000),)}),
        (0, "good", {"ready": False, "unready_since": just_now, **restarted}),
        (0, "good", {}),
        (2, "next", {}),
    ]
    for ordinal, revision, state in moments:
        set_pod(world, ordinal, revision, **state)
        assert "update-stuck" not in list_codes(world), (ordinal, revision, state)


def test_rollout_of_zktui_replaces_the_pod_by_itself():
    world = make_update(newest="good")
    stop_last_pod(world, "bad", **NO_IMAGE)
    activity = Activity(rollouts={world.namespace: RolloutLease(owner="ann@desk")})

    assert list_codes(world, activity=activity) == ["member-down"]


def test_dead_node_keeps_its_own_advice():
    world = make_update(newest="good")
    world.upsert(SourceKind.NODES, make_node("node-3", ready=None))
    stop_last_pod(world, "bad", **NO_IMAGE)

    assert list_codes(world) == ["member-down"]


def test_cordon_keeps_its_own_advice_for_a_pod_of_the_current_revision():
    world = make_update(newest="next")
    world.upsert(SourceKind.NODES, replace(make_node("node-3"), unschedulable=True))
    stop_last_pod(world, "good", **UNSCHEDULABLE | {"message": "1 node(s) were unschedulable"})

    assert list_codes(world) == ["member-down"]
