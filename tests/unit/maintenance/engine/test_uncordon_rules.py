"""When a drained node is held, uncordoned and complete, as tables."""

import json

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    TIMESTAMP,
    bind_to,
    list_events,
    seen,
    summarize,
    with_claim,
)
from tests.unit.maintenance.engine.drain_cases import BARE, COMMAND, advance, get_event
from tests.unit.maintenance.engine.hold_cases import (
    AFTER_HOLD,
    ASK,
    LEAVE,
    NEVER_HELD,
    NO_AGENT,
    TIMED,
    UNKNOWN_SERVER,
    heartbeats,
)
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.hold import hold_step, node_heartbeat
from zktui.maintenance.model.node_checks import Agent, Baseline
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult, NodeHealth, NodeWork, WorkOutcome
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state import node_annotations
from zktui.maintenance.state.run_state import Heartbeat, QuorumObservation, SeenBoot
from zktui.maintenance.state.waits import Awaited
from zktui.safety.model.object_names import RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION

WITH_QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
DRAINED = THREE.own_cordon(NodeStep.DRAINED).add(BARE).observed_state(quorums=WITH_QUORUM)
REJOINING = THREE.at(NodeStep.REJOIN).add(BARE)


@for_each(
    {
        "rescheduled member delays the hold": (DRAINED.track("zk-0", PodStep.SCHEDULED), "drained"),
        "unschedulable member does not delay the hold": (
            DRAINED.track("zk-0", PodStep.UNSCHEDULABLE),
            "uncordon node-1",
        ),
        "ordinary pod does not delay the hold": (DRAINED.track("bare", PodStep.DELETED), "uncordon node-1"),
        "unschedulable member is awaited after the uncordon": (
            REJOINING.track("zk-0", PodStep.UNSCHEDULABLE),
            "rejoin",
        ),
        "rejoined member completes the node": (REJOINING.track("zk-0", PodStep.REJOINED), "verified"),
        "node completes without the Lease": row(REJOINING, has_lease=False, expected="verified"),
        "ordinary pod is not awaited after the uncordon": (REJOINING.track("bare", PodStep.DELETED), "verified"),
        "unknown server's successor is awaited": (REJOINING.track("bare", PodStep.DELETED, **UNKNOWN_SERVER), "rejoin"),
        "member down for exactly --timeout": (
            REJOINING.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 9),
            "rejoin",
        ),
        "member down past --timeout after the uncordon": (
            REJOINING.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "member down past --timeout before the hold": (
            DRAINED.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "member down without a --timeout": (REJOINING.track("zk-0", PodStep.DELETED).pod_waited("zk-0", 10), "rejoin"),
        "deferred check of the node's agents is awaited": (
            REJOINING.at(baseline=Baseline((Agent("default", "cni"),), agents_deferred=True)),
            "rejoin",
        ),
        "node skipped on request": (REJOINING.request_state(skipping="node-1"), "skipped"),
    },
    has_lease=True,
)
def test_wait_for_members_to_rejoin(case, has_lease, expected):
    assert summarize(advance(case, has_lease)) == expected


HELD = THREE.own_cordon(NodeStep.HOLD)
SUCCEEDED = NodeWork("a", 1, NodeCommandResult(ExecStatus.SUCCEEDED, 0), outcome=WorkOutcome.COMPLETED)


@for_each(
    {
        "timed hold has time left": (HELD.given(hold=TIMED).at(since=NOW - 8), "hold"),
        "timed hold is over": (HELD.given(hold=TIMED).at(since=NOW - 9), "uncordon"),
        "timed hold with an unknown start goes on": (HELD.given(hold=TIMED).at(since=None), "hold"),
        "--hold ask lasts until the release": (HELD.given(hold=ASK).at(since=NOW - 999), "hold"),
        "--hold leave keeps the last node cordoned": (DRAINED.given(hold=LEAVE), "left-cordoned"),
        "--hold leave holds a node that is not the last": (DRAINED.given(hold=LEAVE).at(name="node-2"), "hold"),
        "--hold leave waits for --until": (DRAINED.given(hold=LEAVE, until=Until.REPLACED), "hold"),
        "--hold leave applies after --exec": (HELD.given(hold=LEAVE, exec=COMMAND).at(work=SUCCEEDED), "left-cordoned"),
        "user ends the work and keeps the cordon": (
            HELD.at(work=replace(SUCCEEDED, outcome=WorkOutcome.LEFT_CORDONED)),
            "left-cordoned",
        ),
        "--until added by a resume is awaited": (HELD.given(until=Until.REPLACED), "hold"),
        "completed work ends the hold": (HELD.at(work=SUCCEEDED), "uncordon"),
    }
)
def test_hold(case, expected):
    assert summarize(advance(case)) == expected


@for_each(
    {
        "renewal of the Lease": row(THREE, kind="renew", routine=True),
        "request to cordon": row(THREE, kind="cordon", routine=True),
        "request to uncordon": row(DRAINED, kind="uncordon", routine=True),
        "--hold 0 awaits nobody": row(DRAINED, routine=True),
        "--hold ask awaits a person": row(DRAINED.given(hold=ASK), routine=False),
        "--until without --exec awaits a person": row(DRAINED.given(until=Until.REBOOTED), routine=False),
        "--until with --exec awaits nobody": row(DRAINED.given(until=Until.REBOOTED, exec=COMMAND), routine=True),
    },
    kind="hold",
)
def test_event_is_routine_unless_a_person_has_to_act(case, kind, routine):
    assert get_event(advance(case), kind).is_routine is routine


@for_each(
    {
        "no node was released before": (HELD, 0),
        "previous node was released 1 s ago": (HELD.hold_state(released_at=NOW - 1), 4),
        "hold only just shown": (HELD.hold_state(released_at=NOW - 9), 2),
        "hold shown for 3 s, long after the last release": (HELD.hold_state(released_at=NOW - 9).at(since=NOW - 3), 0),
        "node is not held yet": (DRAINED.hold_state(released_at=NOW), 0),
        "start of the hold is unknown": (HELD.hold_state(released_at=NOW).at(since=None), 0),
    }
)
def test_seconds_until_the_user_can_release_a_node(case, expected):
    assert hold_step.get_release_delay(case.context) == expected


AFTER_COMMAND = NEVER_HELD.given(exec=COMMAND).at(work=SUCCEEDED)
AFTER_REBOOT = AFTER_COMMAND.given(until=Until.REBOOTED).hold_state(reboot_seen=SeenBoot("b", NOW))
WAITS = NodeStep.UNCORDON  # the node stays at this step, and nothing is sent


def quorum_lost(case, step=PodStep.UNSCHEDULABLE, health=QuorumHealth.NO_QUORUM):
    """Return the case in which the quorum is lost while zk-0 waits for the node."""
    observations = {case.ensemble.key: QuorumObservation(health, 1, "", (NOW, NOW))}
    return case.track("zk-0", step).track("zk-2", PodStep.REJOINED).observed_state(quorums=observations)


@for_each(
    {
        "own cordon": (NEVER_HELD, "uncordon node-1"),
        "without a quorum": (NEVER_HELD.down("zk-1").down("zk-2"), "uncordon node-1"),
        "stale read of the node suffices": (NEVER_HELD.read("target_nodes", STALE), "uncordon node-1"),
        "node unreadable": (NEVER_HELD.read("target_nodes", FAILED), WAITS),
        "without the Lease": row(NEVER_HELD, has_lease=False, expected=WAITS),
        "not yet announced in the Lease": (NEVER_HELD.unannounced, WAITS),
        "retry not due": (NEVER_HELD.cordon_state(retry_at=NOW + 1), WAITS),
        "retry due": (NEVER_HELD.cordon_state(retry_at=NOW), "uncordon node-1"),
        "replaced node is left alone": (NEVER_HELD.node(uid="new"), "verified"),
        "cordon from before the run stays": (NEVER_HELD.cordoned_by("").at(cordoned_by_us=False), "verified"),
        "cordon that stays needs no heartbeat": (AFTER_HOLD.cordoned_by("").at(cordoned_by_us=False), "verified"),
        "another run's cordon stays": (NEVER_HELD.cordoned_by("run-2"), "verified"),
        "cordoned again by kubectl": (NEVER_HELD.node(cordon_managers=("kubectl",)), "annotate node-1"),
        "cordon that the run has given up": (NEVER_HELD.at(cordoned_by_us=False), "annotate node-1"),
        "uncordoned by kubectl": (NEVER_HELD.node(unschedulable=False), "annotate node-1"),
        "annotations' removal not yet announced": (NEVER_HELD.node(unschedulable=False).unannounced, WAITS),
        "retry of the annotations' removal not due": (
            NEVER_HELD.node(unschedulable=False).cordon_state(retry_at=NOW + 1),
            WAITS,
        ),
        "retry of the annotations' removal due": (
            NEVER_HELD.node(unschedulable=False).cordon_state(retry_at=NOW),
            "annotate node-1",
        ),
        "held node uncordoned by kubectl still needs a heartbeat": (AFTER_HOLD.node(unschedulable=False), WAITS),
        "held node needs a heartbeat": (heartbeats(AFTER_HOLD, 0), WAITS),
        "resumed run assumes a hold and needs a heartbeat": (NEVER_HELD.at(durations=()), WAITS),
        "one heartbeat after the hold suffices": (heartbeats(AFTER_HOLD, 1), "uncordon node-1"),
        "another node's heartbeat does not count": (
            AFTER_HOLD.hold_state(heartbeat=Heartbeat("node-2", "1", NOW, "1", 1)),
            WAITS,
        ),
        "heartbeat counted for another wait does not count": (heartbeats(AFTER_HOLD, 1).at(since=NOW - 1), WAITS),
        "heartbeat of a NotReady node does not suffice": (heartbeats(AFTER_HOLD, 1).node(ready=None), WAITS),
        "override needs neither heartbeat nor Ready": (
            heartbeats(AFTER_HOLD, 0, overridden=True).node(ready=False),
            "uncordon node-1",
        ),
        "Ready suffices without the kubelet's Lease": (heartbeats(AFTER_HOLD, 0, unavailable=True), "uncordon node-1"),
        "no heartbeat for exactly --timeout": (AFTER_HOLD.given(timeout=9).waited(Awaited.NODE_STEP, 9), WAITS),
        "no heartbeat past --timeout": (AFTER_HOLD.given(timeout=9).waited(Awaited.NODE_STEP, 10), "fail timeout"),
        "no heartbeat without a --timeout": (AFTER_HOLD.waited(Awaited.NODE_STEP, 10), WAITS),
        "one heartbeat after --exec does not suffice": (heartbeats(AFTER_COMMAND, 1), WAITS),
        "two heartbeats after --exec suffice": (heartbeats(AFTER_COMMAND, 2), "uncordon node-1"),
        "one heartbeat suffices if --exec never started": (
            heartbeats(AFTER_COMMAND.at(work=replace(SUCCEEDED, attempts=0)), 1),
            "uncordon node-1",
        ),
        "verified reboot needs no further heartbeat": (heartbeats(AFTER_REBOOT, 0), "uncordon node-1"),
        "pause after a reboot needs a heartbeat": (heartbeats(AFTER_REBOOT, 0).hold_state(reboot_seen=None), WAITS),
        "hold after a reboot needs a heartbeat": (heartbeats(AFTER_REBOOT, 0).given(hold=TIMED), WAITS),
        "one heartbeat after a reboot and a hold": (heartbeats(AFTER_REBOOT, 1).given(hold=TIMED), "uncordon node-1"),
        "one heartbeat after an unverified reboot does not suffice": (
            heartbeats(AFTER_REBOOT, 1).at(work=replace(SUCCEEDED, outcome=WorkOutcome.OVERRIDDEN)),
            WAITS,
        ),
        "lost quorum does not waive the first heartbeat": (quorum_lost(heartbeats(AFTER_COMMAND, 0)), WAITS),
        "lost quorum waives the second heartbeat": (quorum_lost(heartbeats(AFTER_COMMAND, 1)), "uncordon node-1"),
        "lost quorum waives the heartbeat after a verified reboot and a pause": (
            quorum_lost(heartbeats(AFTER_REBOOT, 0)).hold_state(reboot_seen=None),
            "uncordon node-1",
        ),
        "lost quorum does not waive the heartbeat after a verified reboot and a hold": (
            quorum_lost(heartbeats(AFTER_REBOOT, 0)).given(hold=TIMED),
            WAITS,
        ),
        "unknown quorum does not waive the second heartbeat": (
            quorum_lost(heartbeats(AFTER_COMMAND, 1), health=QuorumHealth.UNKNOWN),
            WAITS,
        ),
        "lost quorum waives nothing if no member waits for the node": (
            quorum_lost(heartbeats(AFTER_COMMAND, 1), PodStep.SCHEDULED),
            WAITS,
        ),
        "missing agent is awaited after a hold": (heartbeats(AFTER_HOLD, 1).at(baseline=NO_AGENT), WAITS),
        "missing agent is not awaited without a hold": (NEVER_HELD.at(baseline=NO_AGENT), "uncordon node-1"),
        "lost quorum waives a missing agent": (
            quorum_lost(heartbeats(AFTER_HOLD, 1)).at(baseline=NO_AGENT),
            "uncordon node-1",
        ),
        "missing agent is awaited under a foreign cordon after --exec": (
            AFTER_COMMAND.cordoned_by("").at(baseline=NO_AGENT),
            "rejoin",
        ),
        "missing agent is not awaited under a foreign cordon after a mere hold": (
            AFTER_HOLD.cordoned_by("").at(baseline=NO_AGENT),
            "verified",
        ),
        "heartbeat counts if the hold's end is unknown": (heartbeats(AFTER_HOLD, 1).at(since=None), "uncordon node-1"),
    },
    has_lease=True,
)
def test_uncordon(case, has_lease, expected):
    assert summarize(advance(case, has_lease)) == expected


@for_each(
    {
        "deleted node": row(NEVER_HELD.remove("node-1"), event="uncordon", uncordoned=False),
        "foreign cordon": row(NEVER_HELD.cordoned_by(""), event="cordon-kept", uncordoned=False),
        "schedulable node": row(
            NEVER_HELD.node(unschedulable=False, annotations={}), event="already-schedulable", uncordoned=True
        ),
    }
)
def test_cordon_that_the_run_does_not_lift_is_not_reported_as_its_own(case, event, uncordoned):
    ctx = advance(case)
    assert (list_events(ctx)[0], ctx.run.nodes[0].uncordoned) == (event, uncordoned)
    assert ctx.run.cordoned == ()


@pytest.mark.parametrize("first_to_rejoin", ["bare", "zk-0"])
def test_hold_does_not_count_toward_the_timeout_of_a_server(first_to_rejoin):
    case = NEVER_HELD.add(BARE).track("bare", PodStep.DELETED, **UNKNOWN_SERVER).track("zk-0", PodStep.UNSCHEDULABLE)
    ctx = advance(case.cordoned_by("").given(timeout=9).pod_waited("bare", 99).pod_waited("zk-0", 99))
    ctx.update_pod(f"uid-{first_to_rejoin}", step=PodStep.REJOINED)
    for ctx.now, outcome in ((NOW + 9, "rejoin"), (NOW + 10, "fail timeout")):
        node_steps.advance_node(ctx, has_leases=True)
        assert summarize(ctx) == outcome


@for_each(
    {
        "during the hold": (HELD.at(durations=((NodeStep.DRAIN, 5.0),)), "node-1"),
        "between the hold and the uncordon": (AFTER_HOLD, "node-1"),
        "before an uncordon without a hold": (NEVER_HELD, ""),
        "during the drain": (THREE.own_cordon(NodeStep.DRAIN).track("zk-0"), ""),
    }
)
def test_node_whose_lease_is_read(case, expected):
    assert node_heartbeat.find_node_to_watch(case.context.state) == expected


def lease_read(version, at=0.0):
    """Return a read of the kubelet's Lease, `at` seconds after the hold. `version` may be the outcome of a failure."""
    read = seen(Lease("kube-node-lease", "node-1", resource_version=version, renewed_at=TIMESTAMP - 3))
    return replace(read, at=NOW + at, **version if isinstance(version, dict) else {})


UNAVAILABLE = None


@for_each(
    {
        "first read is no renewal": ([lease_read("1")], 0),
        "unchanged resourceVersion": ([lease_read("1"), lease_read("1", at=1)], 0),
        "renewed twice": ([lease_read("1"), lease_read("2", at=1), lease_read("3", at=2)], 2),
        "changed since a read during the hold": ([lease_read("1", at=-1), lease_read("2", at=1)], 0),
        "never existed": ([lease_read(ABSENT)], UNAVAILABLE),
        "created after the hold": ([lease_read(ABSENT), lease_read("1", at=1)], 0),
        "forbidden": ([lease_read(DENIED)], UNAVAILABLE),
        "unreadable for 15 s": ([lease_read(FAILED), lease_read(FAILED, at=15)], 0),
        "unreadable for over 15 s": ([lease_read(FAILED), lease_read(FAILED, at=16)], UNAVAILABLE),
        "unreadable after a successful read": ([lease_read("1"), lease_read(FAILED, at=16)], 0),
        "changed while unreadable at the hold's end": (
            [lease_read("1", at=-1), lease_read(FAILED), lease_read("2", at=1)],
            0,
        ),
        "deleted after the hold": ([lease_read("1"), lease_read(ABSENT, at=1)], 0),
        "deleted and restored unchanged": ([lease_read("1"), lease_read(ABSENT, at=1), lease_read("1", at=2)], 0),
        "deleted during the hold, and recreated": (
            [lease_read("1", at=-1), lease_read(ABSENT), lease_read("2", at=1)],
            1,
        ),
    }
)
def test_number_of_renewals_of_the_kubelets_lease(case, expected):
    ctx = AFTER_HOLD.scoped(node_lease="node-1").context
    for read in case:
        ctx.now = read.at
        ctx.update(snapshot=replace(ctx.snapshot, at=read.at, node_lease=read))
        node_heartbeat.track_heartbeat(ctx)
        renewals = node_heartbeat.count_renewals_since(ctx, NOW)
    node_heartbeat.track_heartbeat(ctx)
    assert renewals == expected
    assert list_events(ctx).count("heartbeat-unavailable") <= 1


INFO = THREE.nodes[0].info


def test_lease_of_another_node_is_no_heartbeat():
    case = heartbeats(AFTER_HOLD, 0).scoped(node_lease="node-2").at(health=NodeHealth(INFO, INFO))
    ctx = case.also_read(node_lease=lease_read(DENIED)).context
    assert node_heartbeat.count_renewals_since(ctx, NOW - 1) == 0
    ctx = case.also_read(node_lease=lease_read("2")).context
    node_heartbeat.track_heartbeat(ctx)
    assert (node_heartbeat.count_renewals_since(ctx, NOW), ctx.node.health.heartbeat_at) == (0, None)


TRACKED = HELD.scoped(node_lease="node-1").at(health=NodeHealth(INFO, INFO)).also_read(node_lease=lease_read("1"))
SEEN_BEFORE = {"heartbeat": Heartbeat("node-1", "0")}


@for_each(
    {
        "first read uses the Lease's renewTime": (TRACKED, NOW - 3),
        "renewal uses the time of the read": (TRACKED.hold_state(**SEEN_BEFORE), NOW),
        "unchanged Lease sets no time": (TRACKED.hold_state(heartbeat=Heartbeat("node-1", "1")), None),
        "first read without a renewTime": (TRACKED.also_read(node_lease=seen(Lease("", "node-1", "", "1"))), None),
        "renewal without a renewTime": (
            TRACKED.also_read(node_lease=seen(Lease("", "", "", "1"))).hold_state(**SEEN_BEFORE),
            NOW,
        ),
        "node's clock is ahead": (TRACKED.also_read(node_lease=seen(Lease("", "", renewed_at=TIMESTAMP + 9))), NOW),
        "node is gone": (TRACKED.at(health=NodeHealth(INFO, INFO, gone=True)), None),
    }
)
def test_time_of_the_last_heartbeat(case, expected):
    assert case.apply(node_heartbeat.track_heartbeat).node.health.heartbeat_at == expected


@for_each(
    {
        "first heartbeat awaited for under 15 s": (AFTER_HOLD.waited(Awaited.NODE_STEP, 14), True),
        "first heartbeat is overdue at 15 s": (AFTER_HOLD.waited(Awaited.NODE_STEP, 15), False),
        "second heartbeat awaited for under 25 s": (heartbeats(AFTER_COMMAND, 1).waited(Awaited.NODE_STEP, 24), True),
        "NotReady node": (AFTER_HOLD.node(ready=False), False),
    }
)
def test_wait_for_a_heartbeat_is_routine(case, expected):
    ctx = advance(case)
    node_steps.advance_node(ctx, has_leases=True)
    assert (ctx.run.is_wait_routine, list_events(ctx)) == (expected, ["awaiting-node"])


KARPENTER = "karpenter.sh/do-not-disrupt"


def saved(values, current="true"):
    return {SAVED_AUTOSCALER_ANNOTATION: json.dumps(values), KARPENTER: current}


@for_each(
    {
        "node without annotations": row({}, patch={}),
        "run's id is removed": row({RUN_ANNOTATION: RUN_ID}, patch={RUN_ANNOTATION: None}),
        "annotation that the run added is removed": row(saved({KARPENTER: None}), patch={KARPENTER: None}),
        "value that the run overwrote is restored": row(saved({KARPENTER: "no"}), patch={KARPENTER: "no"}),
        "value changed since the cordon stays": row(saved({KARPENTER: None}, current="false"), patch={}),
        "annotation without a saved value stays": row(saved({}), patch={}),
        "saved value that is no string is ignored": row(saved({KARPENTER: 1}), patch={}),
        "saved JSON that is no object is ignored": row(saved([]), patch={}),
    }
)
def test_uncordon_restores_only_the_annotations_that_the_run_changed(case, patch):
    removal = {SAVED_AUTOSCALER_ANNOTATION: None} if SAVED_AUTOSCALER_ANNOTATION in case else {}
    assert node_annotations.build_uncordon_annotations(replace(THREE.nodes[0], annotations=case)) == patch | removal


def test_schedulable_node_has_no_cordon_even_if_a_forgotten_manager_is_listed():
    node = HELD.node(unschedulable=False, cordon_managers=("ancient-changes",)).nodes[0]
    assert not node_annotations.may_have_run_cordon(node, RUN_ID)


def test_last_node_that_stays_cordoned_is_not_announced_as_held():
    assert list_events(advance(DRAINED.given(hold=LEAVE))) == ["drained"]


@for_each({"held": (heartbeats(AFTER_HOLD, 1), ["node"]), "never held": (NEVER_HELD, [])})
def test_state_of_the_node_is_journaled_after_a_hold(case, expected):
    ctx = advance(case.cordoned_by("").at(health=NodeHealth(INFO, INFO)))
    assert list_events(ctx) == ["cordon-kept", *expected, "verified"]


def test_agents_are_not_awaited_twice_on_a_node_that_someone_else_uncordoned():
    case = heartbeats(AFTER_COMMAND, 2).node(unschedulable=False).at(baseline=Baseline())
    assert not advance(case).node.baseline.agents_deferred


def test_member_whose_volume_is_lost_with_its_node_can_be_discarded_while_that_lasts():
    case = with_claim(REJOINING, bind_to("node-9")).pending("zk-0")
    ctx = advance(case.track("zk-0", PodStep.UNSCHEDULABLE, successor=case.get_pod("zk-0").key))
    ctx.now += 1
    node_steps.advance_node(ctx, has_leases=True)
    assert [(gate.action.kind, gate.closed_since) for gate in ctx.run.gates] == [("discard-member", NOW)]
    ctx.update(snapshot=THREE.snapshot)
    node_steps.advance_node(ctx, has_leases=True)
    assert ctx.run.gates == ()


def test_hold_timeout_of_the_work_is_not_restarted_by_each_snapshot():
    case = HELD.given(until=Until.REPLACED, hold_timeout=9).at(work=NodeWork()).waited(Awaited.WORK, 9)
    assert summarize(advance(case, has_lease=False)) == "block hold-timeout"
