"""When the command starts, when --until is met, and what the user can choose, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import FAILED, NOW, UNREAD, after, list_events, make_other_pod, seen, summarize
from tests.unit.maintenance.engine.drain_cases import get_event
from tests.unit.maintenance.engine.hold_cases import (
    COMMAND_FAILED,
    CONTROL_PLANE,
    DUE,
    NEW_BOOT,
    OLD_BOOT,
    REBOOTING,
    REPLACING,
    ROLE,
    RUNNING,
    SUCCEEDED,
    VOLUME_IN_USE,
    ended,
)
from zktui.core.kube.objects import Lease, NodeInfo
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.hold import exec_steps, node_work, until
from zktui.maintenance.model.node_work import (
    SSH_DISCONNECT_CODE,
    ExecStatus,
    NodeCommandResult,
    NodeHealth,
    NodeWork,
    WaitKind,
    WorkChoice,
)
from zktui.maintenance.model.options import ExecCommand, NodeCheck, Until
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.state.effects import AttachExec, StopExec, UpdateLease
from zktui.maintenance.state.run_state import Heartbeat, SeenBoot
from zktui.maintenance.state.waits import Awaited
from zktui.safety.lease.run_header import RunStatus

QUORUM_UNKNOWN = DUE.observed_state(quorums={})
LANDED = DUE.add(make_other_pod("web-1"))
PEER_NOT_READY = CONTROL_PLANE.node("node-2", ready=False)


def rebooted(case, heartbeats=1):
    """Return the case in which the node has a new boot ID, and its kubelet has sent heartbeats since."""
    case = case.node(info=NEW_BOOT).at(health=NodeHealth(OLD_BOOT, NEW_BOOT))
    return case.hold_state(
        reboot_seen=SeenBoot("b", NOW - 5), heartbeat=Heartbeat("node-1", "1", NOW - 5, "1", heartbeats)
    )


CUT_OFF = ended(REBOOTING, ExecStatus.FAILED, SSH_DISCONNECT_CODE)
CUT_OFF_RETRY = ended(REBOOTING, ExecStatus.FAILED, SSH_DISCONNECT_CODE, retry_requested=True)
FAILURE_ACCEPTED = ended(REBOOTING, ExecStatus.FAILED, 1, failure_accepted=True)
NO_BOOT_ID = NodeWork(boot_id="", attempts=1, result=NodeCommandResult(ExecStatus.SUCCEEDED, 0))
DELETED = REPLACING.remove("node-1").at(name="node-4")


def advance(case, has_leases=True):
    return case.apply(node_work.advance_work, has_leases=has_leases)


def summarize_work(ctx):
    work = ctx.run.nodes[0].work
    return (work.outcome or ("ask" if work.problem else "wait")) if summarize(ctx) == "hold" else summarize(ctx)


def with_successor(case, step=PodStep.REJOINED):
    """Return the case in which zk-0 was evicted from node-1, and has a successor on node-4."""
    report = case.reports["uid-zk-0"]
    return case.track("zk-0", step).pod("zk-0", uid="new").change(reports={**case.reports, "new": report})


MOVED = with_successor(DELETED)


@for_each(
    {
        "drained node gets its command": (DUE, "exec node-1"),
        "retry starts the command again": (ended(DUE, ExecStatus.FAILED, 1, retry_requested=True), "exec node-1"),
        "cached snapshot delays the command": (DUE.scoped(uncached=False), "wait"),
        "cached pod list delays the command": (DUE.scoped(uncached_node_pods=False), "wait"),
        "snapshot of unknown scope delays the command": (DUE.change(scope=None), "wait"),
        "command waits for the Lease": row(DUE, has_leases=False, expected="wait"),
        "command waits until the Lease announces it": (DUE.unannounced, "wait"),
        "command waits for a known quorum": (QUORUM_UNKNOWN, "wait"),
        "quorum unknown for --hold-timeout blocks": (QUORUM_UNKNOWN.waited(Awaited.WORK, 1800), "block hold-timeout"),
        "unreadable node delays the command": (DUE.read("target_nodes", FAILED), "wait"),
        "uncordon before the command pauses the run": (DUE.node(unschedulable=False), "pause foreign-uncordon"),
        "third landing of a pod repeats the drain": (LANDED.drain_state(repeats=2), "drain"),
        "fourth landing of a pod blocks the run": (LANDED.drain_state(repeats=3), "block pods-keep-landing"),
        "control-plane node waits for a NotReady peer": (PEER_NOT_READY, "wait"),
        "--no-wait-for control-plane ignores a NotReady peer": (
            PEER_NOT_READY.given(no_wait_for={NodeCheck.CONTROL_PLANE}),
            "exec node-1",
        ),
        "worker ignores a NotReady control plane": (DUE.node("node-2", labels=ROLE, ready=False), "exec node-1"),
        "volume in use delays the command": (VOLUME_IN_USE.waited(NodeCheck.VOLUMES, 119), "wait"),
        "volume in use is awaited for only 2 minutes": (VOLUME_IN_USE.waited(NodeCheck.VOLUMES, 120), "exec node-1"),
        "--no-wait-for volumes ignores a volume": (VOLUME_IN_USE.given(no_wait_for={NodeCheck.VOLUMES}), "exec node-1"),
        "deleted node gets no command": (DUE.remove("node-1"), "node-gone"),
        "command may run until --hold-timeout": (RUNNING.waited(Awaited.WORK, 1799), "wait"),
        "command still running at --hold-timeout blocks": (RUNNING.waited(Awaited.WORK, 1800), "block hold-timeout"),
        "--hold-timeout 0 lets the command run on": (RUNNING.given(hold_timeout=0).waited(Awaited.WORK, 1800), "wait"),
        "successful command completes the work": (SUCCEEDED, "completed"),
        "failed command asks the user": (COMMAND_FAILED, "ask"),
        "accepted failure is an override": (ended(DUE, ExecStatus.FAILED, 1, failure_accepted=True), "overridden"),
        "reboot makes up for an accepted failure": (rebooted(FAILURE_ACCEPTED), "completed"),
        "command with an unknown outcome asks the user": (ended(DUE, ExecStatus.UNKNOWN), "ask"),
        "ssh disconnect waits for the reboot": (CUT_OFF, "wait"),
        "ssh disconnect is retried while the node has not rebooted": (CUT_OFF_RETRY, "exec node-1"),
        "ssh disconnect is not retried after the reboot": (rebooted(CUT_OFF_RETRY), "completed"),
        "real failure is retried even after a reboot": (
            rebooted(ended(REBOOTING, ExecStatus.FAILED, 1, retry_requested=True)),
            "exec node-1",
        ),
        "--until rebooted waits for a new boot ID": (REBOOTING, "wait"),
        "new boot ID and a heartbeat meet --until rebooted": (rebooted(REBOOTING), "completed"),
        "--until rebooted needs no --exec": (rebooted(REBOOTING.given(exec=None).at(work=NodeWork("a"))), "completed"),
        "rebooted node must send a heartbeat": (rebooted(REBOOTING, heartbeats=0), "wait"),
        "heartbeats of an earlier boot do not count": (
            rebooted(REBOOTING).hold_state(reboot_seen=SeenBoot("x", NOW - 5)),
            "wait",
        ),
        "rebooted node must be Ready": (rebooted(REBOOTING).node(ready=None), "wait"),
        "rebooted node must be readable": (rebooted(REBOOTING).read("target_nodes", FAILED), "wait"),
        "vanished boot ID is no reboot": (rebooted(REBOOTING).at(health=NodeHealth(OLD_BOOT, NodeInfo())), "wait"),
        "--until rebooted without an old boot ID asks the user": (rebooted(REBOOTING).at(work=NO_BOOT_ID), "ask"),
        "--until rebooted on a deleted node asks the user": (REBOOTING.remove("node-1"), "ask"),
        "--until replaced waits while the Node exists": (REPLACING, "wait"),
        "deleted Node meets --until replaced": (DELETED, "completed"),
        "--until replaced needs no boot ID": (DELETED.at(work=NO_BOOT_ID), "completed"),
        "member that serves on another node meets --until replaced": (MOVED, "completed"),
        "moved member must have rejoined": (with_successor(DELETED, PodStep.SCHEDULED), "wait"),
        "moved member must still serve": (with_successor(DELETED.report("zk-0", ServerMode.LOOKING)), "wait"),
        "moved member must have been polled": (MOVED.change(reports={}), "wait"),
        "moved member must not be terminating": (MOVED.terminating("zk-0"), "wait"),
        "moved member's node must be Ready": (MOVED.node("node-4", ready=None), "wait"),
        "moved member's node must have been read": (MOVED.read("target_nodes", UNREAD, "node-4"), "wait"),
        "--until replaced ignores a skipped member": (DELETED.track("zk-0", PodStep.SKIPPED), "completed"),
        "--until replaced ignores a pod that is no member": (
            DELETED.add(make_other_pod("web-1", node="")).track("web-1", PodStep.DELETED),
            "completed",
        ),
        "one of two successors on a Ready node meets --until replaced": (
            MOVED.add(replace(DELETED.get_pod("zk-0"), uid="uid-zk-2", node="node-9")),
            "completed",
        ),
    },
    has_leases=True,
)
def test_next_step_of_exec_and_until(case, has_leases, expected):
    assert summarize_work(advance(case, has_leases)) == expected


def test_command_records_the_boot_id_of_its_start_and_gets_the_whole_hold_timeout():
    ctx = advance(DUE.node(info=NEW_BOOT).waited(Awaited.WORK, 1800))
    assert (summarize(ctx), ctx.work.boot_id, ctx.work.attempts) == ("exec node-1", NEW_BOOT.boot_id, 1)
    assert list_events(ctx) == ["check", "exec"]


def test_command_waits_under_a_cordon_of_unknown_owner_and_says_so():
    ctx = advance(DUE.node(cordon_managers=("ancient-changes",)).at(cordoned_by_us=False, has_unknown_cordon=True))
    assert summarize_work(ctx) == "wait" and "unknown" in ctx.work.waiting_for


def test_reboot_is_journaled_with_only_the_versions_that_changed():
    health = NodeHealth(NodeInfo("a", "6.1", "v1.30"), NodeInfo("b", "6.2", "v1.30"))
    text = get_event(advance(rebooted(REBOOTING).at(health=health)), "work").text
    assert "6.2" in text and "v1.30" not in text


def test_drains_before_the_command_do_not_count_against_its_retry():
    ctx = advance(DUE.drain_state(repeats=exec_steps.MAX_REPEATED_DRAINS))
    ctx.update_work(result=NodeCommandResult(ExecStatus.FAILED, 1), retry_requested=True)
    assert summarize(advance(after(ctx, LANDED))) == "drain"


def test_repeated_drain_finds_the_pod_that_has_landed():
    ctx = after(advance(LANDED), LANDED).apply(node_steps.advance_node, has_leases=True)
    assert [pod.key.name for pod in ctx.node.pods] == ["web-1"]


def test_node_check_does_not_use_up_the_hold_timeout_of_the_command():
    assert node_work.get_time_left(advance(VOLUME_IN_USE.waited(Awaited.WORK, 900))) == 1800


@for_each(
    {
        "running command uses up the time": (RUNNING.waited(Awaited.WORK, 800), 1000),
        "--hold-timeout 0 sets no limit": (RUNNING.given(hold_timeout=0), None),
        "question to the user has no limit": (ended(DUE, ExecStatus.FAILED, 1, problem="failed"), None),
    }
)
def test_seconds_left_of_the_hold_timeout(case, expected):
    assert node_work.get_time_left(case.context) == expected


@for_each(
    {
        "running command is stopped": row(RUNNING, stops_command=True, work_events=0),
        "wait for a reboot is journaled once": row(REBOOTING, stops_command=False, work_events=1),
    }
)
def test_hold_timeout_counts_from_a_resume(case, stops_command, work_events):
    ctx = advance(case)
    ctx.now += 1800
    ctx.update_leases(renewed_at={"default": ctx.now})
    node_work.advance_work(ctx, has_leases=False)
    assert (summarize(ctx), StopExec() in ctx.effects) == ("block hold-timeout", stops_command)
    assert list_events(ctx).count("work") == work_events


def test_reboot_is_awaited_publicly_only_once_the_lease_has_the_boot_id():
    assert list_events(advance(REBOOTING.unannounced)) == []
    assert list_events(advance(REBOOTING.unannounced, has_leases=False)) == ["work"]


def test_hold_timeout_waits_for_a_lease_write_in_flight():
    ctx = REBOOTING.waited(Awaited.WORK, 1800).context
    node_work.advance_work(ctx, has_leases=True)
    assert isinstance(ctx.effects[-1], UpdateLease) and summarize(ctx) == "hold"


@for_each(
    {
        "with --exec, the latest one": (DUE, NEW_BOOT.boot_id),
        "with only --until, the one at the drain": (DUE.given(exec=None, until=Until.REBOOTED), OLD_BOOT.boot_id),
        "without --exec or --until, none": (DUE.given(exec=None), None),
    }
)
def test_boot_id_that_has_to_change(case, expected):
    work = case.at(work=None, health=NodeHealth(OLD_BOOT, NEW_BOOT)).apply(node_work.begin_work).node.work
    assert (work and work.boot_id) == expected


def test_second_drain_keeps_the_work_and_restarts_its_timeout():
    ctx = COMMAND_FAILED.waited(Awaited.WORK, 900).apply(node_work.begin_work)
    assert (ctx.work.attempts, node_work.get_time_left(ctx)) == (1, 1800)


@for_each(
    {
        "new boot ID counts for --until rebooted": (rebooted(REBOOTING), True),
        "new boot ID does not count without --until": (rebooted(SUCCEEDED), False),
        "boot ID does not count without an old one": (rebooted(REBOOTING).at(work=NodeWork()), False),
        "boot ID of a recreated Node does not count": (
            REBOOTING.at(health=NodeHealth(OLD_BOOT, NEW_BOOT, gone=True)),
            False,
        ),
        "deletion counts for --until replaced": (DELETED, True),
        "reboot does not count for --until replaced": (rebooted(REPLACING), False),
    }
)
def test_command_has_taken_effect(case, expected):
    assert until.has_taken_effect(case.context, case.context.work) is expected


@for_each(
    {
        "--until replaced reads the moved member's node": (MOVED, ("node-4",)),
        "unscheduled successor has no node to read": (MOVED.pod("zk-0", node=""), ()),
        "--until rebooted reads no other node": (with_successor(REBOOTING), ()),
        "finished work reads no other node": (MOVED.at(NodeStep.UNCORDON), ()),
    }
)
def test_nodes_of_successors_are_read_only_for_a_replacement(case, expected):
    assert until.list_successor_nodes(case.context.state) == expected


def with_health(case, **fields):
    return case.at(health=NodeHealth(OLD_BOOT, OLD_BOOT, **fields))


@for_each(
    {
        "heartbeats within a minute of an ssh disconnect show a node still up": row(
            with_health(CUT_OFF, heartbeat_at=NOW - 19), since_command=59, expected=WaitKind.STILL_UP
        ),
        "heartbeats a minute after an ssh disconnect show no reboot": row(
            with_health(CUT_OFF, heartbeat_at=NOW), since_command=60, expected=WaitKind.NOT_REBOOTING
        ),
        "node silent for 20 s may be rebooting": (with_health(CUT_OFF, heartbeat_at=NOW - 20), WaitKind.ORDINARY),
        "kubelet Lease not renewed since the command may mean a reboot": row(
            CUT_OFF.also_read(node_lease=seen(Lease("", ""))), since_command=20, expected=WaitKind.ORDINARY
        ),
        "Ready node without a kubelet Lease is still up": row(CUT_OFF, since_command=20, expected=WaitKind.STILL_UP),
        "NotReady node may be rebooting": (with_health(CUT_OFF, ready=False), WaitKind.ORDINARY),
        "unreadable node may be rebooting": (with_health(CUT_OFF, read_error="timed out"), WaitKind.ORDINARY),
        "successful command casts no doubt on the reboot": (REBOOTING, WaitKind.ORDINARY),
        "--until replaced expects no reboot": (CUT_OFF.given(until=Until.REPLACED), WaitKind.ORDINARY),
        "rebooted node only lacks a heartbeat": (rebooted(CUT_OFF), WaitKind.HEARTBEAT),
        "heartbeat is overdue 15 s after the reboot": (
            rebooted(CUT_OFF).hold_state(reboot_seen=SeenBoot("b", NOW - 15)),
            WaitKind.ORDINARY,
        ),
        "no heartbeat is promised before they are counted": (
            rebooted(CUT_OFF).hold_state(reboot_seen=None),
            WaitKind.ORDINARY,
        ),
    },
    since_command=5,
)
def test_kind_of_wait_that_the_user_is_shown(case, since_command, expected):
    ctx = case.context
    assert until.classify_wait(ctx, ctx.work, since_command) is expected


MEMBER_PENDING = COMMAND_FAILED.track("zk-0", PodStep.UNSCHEDULABLE).track("zk-2", PodStep.REJOINED)


@for_each(
    {
        "failed command can be retried": (COMMAND_FAILED, "retry continue leave"),
        "ssh disconnect can be retried before the reboot": (CUT_OFF, "retry continue leave"),
        "ssh disconnect cannot be retried after the reboot": (rebooted(CUT_OFF, heartbeats=0), "continue leave"),
        "real failure can be retried after a reboot": (
            rebooted(COMMAND_FAILED.given(until=Until.REBOOTED)),
            "retry continue leave",
        ),
        "successful command cannot be retried": (REBOOTING, "continue leave"),
        "command unknown to this process cannot be retried": (
            COMMAND_FAILED.given(exec=ExecCommand()),
            "continue leave",
        ),
        "deleted node can only be passed over": (COMMAND_FAILED.remove("node-1"), "continue"),
        "last node can stay cordoned though a member needs it": (MEMBER_PENDING, "retry continue leave"),
        "node that a member needs cannot be left for the next": (MEMBER_PENDING.at(name="node-2"), "retry continue"),
        "node whose members have rejoined can stay cordoned": (
            MEMBER_PENDING.at(name="node-2").track("zk-0", PodStep.REJOINED),
            "retry continue leave",
        ),
        "evicted pod that is no member lets the node stay cordoned": (
            COMMAND_FAILED.at(name="node-2").add(make_other_pod("web-1")).track("web-1", PodStep.DELETED),
            "retry continue leave",
        ),
    }
)
def test_choices_on_offer(case, expected):
    assert " ".join(advance(case).work.choices) == expected


def choose(case, choice, node="node-1", **run_fields):
    ctx = advance(case)
    ctx.update_run(**run_fields)
    node_work.apply_choice(ctx, RunCommand(CommandKind.CHOOSE, node=node, choice=choice))
    return ctx


RETRY, CONTINUE, LEAVE, STOP = WorkChoice.RETRY, WorkChoice.CONTINUE, WorkChoice.LEAVE, WorkChoice.STOP


@for_each(
    {
        "retry of a failure makes the command due": row(COMMAND_FAILED, choice=RETRY, retries=True),
        "continue after a failure accepts it": row(COMMAND_FAILED, choice=CONTINUE, accepted=True),
        "leave keeps the node cordoned": row(COMMAND_FAILED, choice=LEAVE, outcome="left-cordoned"),
        "continue during --until overrides it": row(REBOOTING, choice=CONTINUE, outcome="overridden"),
        "retry of an ssh disconnect makes the command due": row(CUT_OFF, choice=RETRY, retries=True),
        "stop at a failed command fails the run": row(COMMAND_FAILED, choice=STOP, outcome="fail work-problem"),
        "stop at a deleted node blocks": row(REBOOTING.remove("node-1"), choice=STOP, outcome="block work-problem"),
        "stop does not fail the run for a failure that was accepted": row(
            FAILURE_ACCEPTED.remove("node-1"), choice=STOP, outcome="block work-problem", accepted=True
        ),
        "stop without a problem is ignored": row(REBOOTING, choice=STOP),
        "choice that is not on offer is ignored": row(REBOOTING, choice=RETRY),
        "choice for another node is ignored": row(COMMAND_FAILED, choice=RETRY, node="node-2", outcome="ask"),
    },
    node="node-1",
    outcome="wait",
    retries=False,
    accepted=False,
)
def test_effect_of_the_users_choice(case, choice, node, outcome, retries, accepted):
    ctx = choose(case, choice, node)
    assert (summarize_work(ctx), ctx.work.retry_requested, ctx.work.failure_accepted) == (outcome, retries, accepted)


@pytest.mark.parametrize("run_fields", [{"aborting": True}, {"status": RunStatus.PAUSED}], ids=["aborting", "paused"])
def test_choice_is_ignored_unless_the_run_is_active(run_fields):
    assert not choose(COMMAND_FAILED, RETRY, **run_fields).work.retry_requested


@for_each(
    {
        "running command gets one stop": (RUNNING, [AttachExec("node-1", 1), StopExec()]),
        "stopping command gets no second stop": (RUNNING.run(stopping_command=True), [AttachExec("node-1", 1)]),
        "ended command is left alone": (SUCCEEDED, []),
    }
)
def test_only_a_running_command_is_followed_and_stopped_once(case, expected):
    ctx = case.context
    for step in (exec_steps.attach_to_command, exec_steps.stop_command, exec_steps.stop_command):
        step(ctx)
    assert [effect for effect in ctx.effects if isinstance(effect, AttachExec | StopExec)] == expected


def test_failed_read_does_not_restart_the_count_of_heartbeats():
    case = rebooted(REBOOTING)
    ctx = advance(case.read("target_nodes", FAILED))
    assert summarize_work(advance(after(ctx, case))) == "completed"


def test_wait_for_a_reboot_counts_from_the_end_of_the_command():
    ctx = advance(CUT_OFF)
    ctx.now += 60
    node_work.advance_work(ctx, has_leases=False)
    assert ctx.work.wait_kind is WaitKind.NOT_REBOOTING


def test_retry_is_dropped_once_the_node_has_rebooted():
    case = rebooted(CUT_OFF_RETRY, heartbeats=0)
    assert not advance(case).work.is_start_due


@for_each(
    {
        "started command is awaited": (DUE, True),
        "nothing is awaited after someone's uncordon": (DUE.node(unschedulable=False), False),
        "nothing is awaited during a repeated drain": (LANDED, False),
    }
)
def test_work_is_awaited_only_while_the_node_is_held(case, expected):
    ctx = advance(case)
    assert (bool(ctx.work.waiting_for), ctx.work.outcome) == (expected, None)


def test_member_of_an_ensemble_that_is_no_longer_known_has_no_successor():
    assert until.list_successor_nodes(MOVED.state(ensembles=()).context.state) == ()
