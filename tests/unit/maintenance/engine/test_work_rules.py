"""When the command starts, when --until is met, and when a node check holds the run, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    DENIED,
    FAILED,
    NOW,
    THREE,
    UNREAD,
    bind_to,
    list_events,
    make_node,
    make_other_pod,
    seen,
    summarize,
)
from zktui.core.kube.objects import Lease, NodeInfo, PodSpec, ReplicaCounts
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine import check_waits, exec_steps, node_work, until
from zktui.maintenance.model.node_checks import (
    Agent,
    Baseline,
    Census,
    CheckResult,
    CheckStatus,
    CheckWait,
    PoolRecord,
    ReadyPeriod,
    Workload,
)
from zktui.maintenance.model.node_work import (
    ExecResult,
    ExecStatus,
    NodeHealth,
    NodeWork,
    WaitKind,
    WorkChoice,
    WorkOutcome,
)
from zktui.maintenance.model.options import ExecCommand, NodeCheck, Until
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand, RunStatus
from zktui.maintenance.snapshot.scope import UNSCHEDULED, CheckScope
from zktui.maintenance.state.effects import AttachExec, StopExec
from zktui.maintenance.state.run_state import Heartbeat, QuorumObservation
from zktui.maintenance.state.waits import Awaited

OLD_BOOT, NEW_BOOT = NodeInfo("a"), NodeInfo("b")
QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
DUE = (
    THREE.own_cordon(NodeStep.HOLD)
    .pod("zk-0", node="node-4")
    .given(exec=ExecCommand("reboot"))
    .at(work=NodeWork("a"), health=NodeHealth(OLD_BOOT, OLD_BOOT))
    .observed_state(quorums=QUORUM)
)
LANDED = DUE.add(make_other_pod("web-1"))
ROLE = {"node-role.kubernetes.io/control-plane": ""}
CONTROL_PLANE = DUE.node(labels=ROLE).node("node-2", labels=ROLE)
VOLUME_IN_USE = DUE.node(volumes_in_use=("kubernetes.io/csi/ebs^a",))


def ended(case, status, code=None, **fields):
    return case.at(work=NodeWork("a", 1, ExecResult(status, code), **fields))


def rebooted(case, renewals=1):
    """Return the case in which the node has a new boot ID, and its kubelet has sent heartbeats since."""
    case = case.node(info=NEW_BOOT).at(health=NodeHealth(OLD_BOOT, NEW_BOOT))
    return case.hold_state(reboot_seen=("b", NOW - 5), heartbeat=Heartbeat("node-1", "1", NOW - 5, "1", renewals))


RUNNING = ended(DUE, ExecStatus.RUNNING)
SUCCEEDED, COMMAND_FAILED = ended(DUE, ExecStatus.SUCCEEDED, 0), ended(DUE, ExecStatus.FAILED, 1)
REBOOTING, REPLACING = SUCCEEDED.given(until=Until.REBOOTED), SUCCEEDED.given(until=Until.REPLACED)
CUT_OFF = ended(REBOOTING, ExecStatus.FAILED, 255)
DELETED = REPLACING.remove("node-1").at(name="node-4")


def advance(case):
    case, has_leases = case if isinstance(case, tuple) else (case, True)
    return case.apply(node_work.advance_work, has_leases=has_leases)


def summarize_work(ctx):
    work = ctx.run.nodes[0].work
    return (work.outcome or ("ask" if work.problem else "wait")) if summarize(ctx) == "hold" else summarize(ctx)


def with_successor(case, step=PodStep.REJOINED):
    """Return the case in which zk-0 was evicted from node-1, and has a successor on node-4."""
    report = case.reports["uid-zk-0"]
    return case.track("zk-0", step).pod("zk-0", uid="new").change(reports={**case.reports, "new": report})


@for_each(
    {
        "due": (DUE, "exec node-1"),
        "retry": (ended(DUE, ExecStatus.FAILED, 1, retry_requested=True), "exec node-1"),
        "on cached data": (DUE.scoped(uncached=False), "wait"),
        "on cached pods": (DUE.scoped(uncached_node_pods=False), "wait"),
        "without a scope": (DUE.change(scope=None), "wait"),
        "without the Lease": ((DUE, False), "wait"),
        "unannounced": (DUE.unannounced, "wait"),
        "without a quorum": (DUE.observed_state(quorums={}), "wait"),
        "for too long": (DUE.observed_state(quorums={}).waited(Awaited.WORK, 1800), "block hold-timeout"),
        "node unreadable": (DUE.read("target_nodes", FAILED), "wait"),
        "uncordoned": (DUE.node(unschedulable=False), "pause foreign-uncordon"),
        "a pod has landed": (LANDED.drain_state(repeats=2), "drain"),
        "for the fourth time": (LANDED.drain_state(repeats=3), "block pods-keep-landing"),
        "control plane not ready": (CONTROL_PLANE.node("node-2", ready=False), "wait"),
        "which is not checked": (
            CONTROL_PLANE.node("node-2", ready=False).given(no_wait_for={NodeCheck.CONTROL_PLANE}),
            "exec node-1",
        ),
        "which does not matter on a worker": (DUE.node("node-2", labels=ROLE, ready=False), "exec node-1"),
        "volume in use": (VOLUME_IN_USE.waited(NodeCheck.VOLUMES, 119), "wait"),
        "for two minutes": (VOLUME_IN_USE.waited(NodeCheck.VOLUMES, 120), "exec node-1"),
        "volumes not checked": (VOLUME_IN_USE.given(no_wait_for={NodeCheck.VOLUMES}), "exec node-1"),
        "node deleted first": (DUE.remove("node-1"), "node-gone"),
        "running": (RUNNING.waited(Awaited.WORK, 1799), "wait"),
        "for --hold-timeout": (RUNNING.waited(Awaited.WORK, 1800), "block hold-timeout"),
        "without one": (RUNNING.given(hold_timeout=0).waited(Awaited.WORK, 1800), "wait"),
        "succeeded": (SUCCEEDED, "completed"),
        "failed": (COMMAND_FAILED, "ask"),
        "and accepted": (ended(DUE, ExecStatus.FAILED, 1, failure_accepted=True), "overridden"),
        "and verified": (rebooted(ended(REBOOTING, ExecStatus.FAILED, 1, failure_accepted=True)), "completed"),
        "outcome unknown": (ended(DUE, ExecStatus.UNKNOWN), "ask"),
        "cut off by the reboot": (CUT_OFF, "wait"),
        "retry before the reboot": (ended(REBOOTING, ExecStatus.FAILED, 255, retry_requested=True), "exec node-1"),
        "retry after it": (rebooted(ended(REBOOTING, ExecStatus.FAILED, 255, retry_requested=True)), "completed"),
        "retry of a real failure": (
            rebooted(ended(REBOOTING, ExecStatus.FAILED, 1, retry_requested=True)),
            "exec node-1",
        ),
        "not rebooted": (REBOOTING, "wait"),
        "rebooted": (rebooted(REBOOTING), "completed"),
        "without a command": (rebooted(REBOOTING.given(exec=None).at(work=NodeWork("a"))), "completed"),
        "no heartbeat yet": (rebooted(REBOOTING, 0), "wait"),
        "heartbeats of an earlier boot": (rebooted(REBOOTING).hold_state(reboot_seen=("x", NOW - 5)), "wait"),
        "rebooted, NotReady": (rebooted(REBOOTING).node(ready=None), "wait"),
        "rebooted, unreadable": (rebooted(REBOOTING).read("target_nodes", FAILED), "wait"),
        "boot ID has vanished": (rebooted(REBOOTING).at(health=NodeHealth(OLD_BOOT, NodeInfo())), "wait"),
        "no boot ID before": (rebooted(REBOOTING).at(work=NodeWork("", 1, ExecResult(ExecStatus.SUCCEEDED, 0))), "ask"),
        "deleted instead": (REBOOTING.remove("node-1"), "ask"),
        "not replaced": (REPLACING, "wait"),
        "replaced": (DELETED, "completed"),
        "which needs no boot ID": (DELETED.at(work=NodeWork("", 1, ExecResult(ExecStatus.SUCCEEDED, 0))), "completed"),
        "member moved": (with_successor(DELETED), "completed"),
        "has not rejoined": (with_successor(DELETED, PodStep.SCHEDULED), "wait"),
        "is down again": (with_successor(DELETED.report("zk-0", ServerMode.LOOKING)), "wait"),
        "was not polled": (with_successor(DELETED).change(reports={}), "wait"),
        "is terminating": (with_successor(DELETED).terminating("zk-0"), "wait"),
        "is on a NotReady node": (with_successor(DELETED).node("node-4", ready=None), "wait"),
        "is on an unread node": (with_successor(DELETED).read("target_nodes", UNREAD, "node-4"), "wait"),
        "member skipped": (DELETED.track("zk-0", PodStep.SKIPPED), "completed"),
        "other pod evicted": (
            DELETED.add(make_other_pod("web-1", node="")).track("web-1", PodStep.DELETED),
            "completed",
        ),
        "one of two successors is on a Ready node": (
            with_successor(DELETED).add(replace(DELETED.get_pod("zk-0"), uid="uid-zk-2", node="node-9")),
            "completed",
        ),
    }
)
def test_work(case, expected):
    assert summarize_work(advance(case)) == expected


def test_command_records_the_boot_id_of_its_start_and_gets_the_whole_hold_timeout():
    ctx = advance(DUE.node(info=NEW_BOOT).waited(Awaited.WORK, 1800).drain_state(repeats=2))
    assert (ctx.work.boot_id, ctx.work.attempts, ctx.state.drain.repeats, ctx.state.closing) == ("b", 1, 0, None)
    assert list_events(ctx) == ["check", "exec"]


def test_drain_that_is_repeated_lists_the_pods_again():
    assert not advance(LANDED).state.drain.pods_listed


def test_node_check_does_not_use_up_the_hold_timeout_of_the_command():
    assert node_work.get_time_left(advance(VOLUME_IN_USE.waited(Awaited.WORK, 900))) == 1800


@for_each(
    {
        "waiting": (RUNNING.waited(Awaited.WORK, 800), 1000),
        "no limit": (RUNNING.given(hold_timeout=0), None),
        "asking": (ended(DUE, ExecStatus.FAILED, 1, problem="failed"), None),
    }
)
def test_time_left(case, expected):
    assert node_work.get_time_left(case.context) == expected


@pytest.mark.parametrize("case", [RUNNING, REBOOTING], ids=["command", "until"])
def test_hold_timeout_counts_from_a_resume_and_stops_a_running_command(case):
    ctx = advance(case)
    ctx.now += 1800
    ctx.update_leases(renewed_at={"default": ctx.now})
    node_work.advance_work(ctx, has_leases=False)
    assert (summarize(ctx), StopExec() in ctx.effects) == ("block hold-timeout", case is RUNNING)
    assert list_events(ctx).count("work") == (case is REBOOTING)


def test_reboot_is_awaited_publicly_only_once_the_lease_has_the_boot_id():
    assert list_events(advance(REBOOTING.unannounced)) == []
    assert list_events(advance((REBOOTING.unannounced, False))) == ["work"]


def test_hold_timeout_waits_for_a_lease_write_in_flight():
    ctx = REBOOTING.waited(Awaited.WORK, 1800).context
    node_work.advance_work(ctx, has_leases=True)
    assert ctx.state.pending_effect is not None and ctx.state.closing is None


@for_each(
    {
        "command": (DUE, "b"),
        "no command": (DUE.given(exec=None, until=Until.REBOOTED), "a"),
        "no work": (DUE.given(exec=None), None),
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
        "rebooted": (rebooted(REBOOTING), True),
        "no --until": (rebooted(SUCCEEDED), False),
        "no boot ID before": (rebooted(REBOOTING).at(work=NodeWork()), False),
        "another node of that name": (REBOOTING.at(health=NodeHealth(OLD_BOOT, NEW_BOOT, gone=True)), False),
        "deleted": (DELETED, True),
        "only rebooted": (rebooted(REPLACING), False),
    }
)
def test_command_has_taken_effect(case, expected):
    assert until.has_taken_effect(case.context, case.context.work) is expected


@for_each(
    {
        "replacing": (with_successor(DELETED), ("node-4",)),
        "successor has no node": (with_successor(DELETED).pod("zk-0", node=""), ()),
        "rebooting": (with_successor(REBOOTING), ()),
        "work is over": (with_successor(DELETED).at(NodeStep.UNCORDON), ()),
    }
)
def test_nodes_of_successors_are_read_only_for_a_replacement(case, expected):
    assert until.list_successor_nodes(case.context.state) == expected


def with_health(case, **fields):
    return case.at(health=NodeHealth(OLD_BOOT, OLD_BOOT, **fields))


@for_each(
    {
        "still up": ((with_health(CUT_OFF, heartbeat_at=NOW - 19), 59), WaitKind.STILL_UP),
        "for a minute": ((with_health(CUT_OFF, heartbeat_at=NOW), 60), WaitKind.NOT_REBOOTING),
        "silent": ((with_health(CUT_OFF, heartbeat_at=NOW - 20), 5), WaitKind.ORDINARY),
        "no heartbeat seen": ((CUT_OFF.also_read(node_lease=seen(Lease("", ""))), 20), WaitKind.ORDINARY),
        "no Lease": ((CUT_OFF, 20), WaitKind.STILL_UP),
        "NotReady": ((with_health(CUT_OFF, ready=False), 5), WaitKind.ORDINARY),
        "unreadable": ((with_health(CUT_OFF, read_error="timed out"), 5), WaitKind.ORDINARY),
        "command succeeded": ((REBOOTING, 5), WaitKind.ORDINARY),
        "replacing": ((CUT_OFF.given(until=Until.REPLACED), 5), WaitKind.ORDINARY),
        "back": ((rebooted(CUT_OFF), 5), WaitKind.HEARTBEAT),
        "heartbeat overdue": ((rebooted(CUT_OFF).hold_state(reboot_seen=("b", NOW - 15)), 5), WaitKind.ORDINARY),
        "heartbeats not yet counted": ((rebooted(CUT_OFF).hold_state(reboot_seen=None), 5), WaitKind.ORDINARY),
    }
)
def test_kind_of_wait(case, expected):
    ctx = case[0].context
    assert until.classify_wait(ctx, ctx.work, case[1]) is expected


STRANDING = COMMAND_FAILED.track("zk-0", PodStep.UNSCHEDULABLE).track("zk-2", PodStep.REJOINED)


@for_each(
    {
        "failed": (COMMAND_FAILED, "retry continue leave"),
        "cut off": (CUT_OFF, "retry continue leave"),
        "cut off and rebooted": (rebooted(CUT_OFF, 0), "continue leave"),
        "failed and rebooted": (rebooted(COMMAND_FAILED.given(until=Until.REBOOTED)), "retry continue leave"),
        "succeeded": (REBOOTING, "continue leave"),
        "command unknown here": (COMMAND_FAILED.given(exec=ExecCommand()), "continue leave"),
        "node deleted": (COMMAND_FAILED.remove("node-1"), "continue"),
        "member waits for the last node": (STRANDING, "retry continue leave"),
        "for an earlier node": (STRANDING.at(name="node-2"), "retry continue"),
        "member has rejoined": (STRANDING.at(name="node-2").track("zk-0", PodStep.REJOINED), "retry continue leave"),
        "other pod is down": (
            COMMAND_FAILED.at(name="node-2").add(make_other_pod("web-1")).track("web-1", PodStep.DELETED),
            "retry continue leave",
        ),
    }
)
def test_choices(case, expected):
    assert " ".join(advance(case).work.choices) == expected


def choose(case, choice, node="node-1", **run_fields):
    ctx = advance(case)
    ctx.update_run(**run_fields)
    node_work.apply_choice(ctx, RunCommand(CommandKind.CHOOSE, node=node, choice=choice))
    return ctx


@for_each(
    {
        "retry": ((COMMAND_FAILED, WorkChoice.RETRY), ("wait", True, False)),
        "accept the failure": ((COMMAND_FAILED, WorkChoice.CONTINUE), ("wait", False, True)),
        "leave": ((COMMAND_FAILED, WorkChoice.LEAVE), (WorkOutcome.LEFT_CORDONED, False, False)),
        "stop waiting": ((REBOOTING, WorkChoice.CONTINUE), (WorkOutcome.OVERRIDDEN, False, False)),
        "retry while waiting": ((CUT_OFF, WorkChoice.RETRY), ("wait", True, False)),
        "stop at a failure": ((COMMAND_FAILED, WorkChoice.STOP), ("fail work-problem", False, False)),
        "stop at another problem": (
            (REBOOTING.remove("node-1"), WorkChoice.STOP),
            ("block work-problem", False, False),
        ),
        "after an accepted failure": (
            (ended(REBOOTING, ExecStatus.FAILED, 1, failure_accepted=True).remove("node-1"), WorkChoice.STOP),
            ("block work-problem", False, True),
        ),
        "stop without a problem": ((REBOOTING, WorkChoice.STOP), ("wait", False, False)),
        "not on offer": ((REBOOTING, WorkChoice.RETRY), ("wait", False, False)),
        "for another node": ((COMMAND_FAILED, WorkChoice.RETRY, "node-2"), ("ask", False, False)),
    }
)
def test_choice(case, expected):
    ctx = choose(*case)
    assert (summarize_work(ctx), ctx.work.retry_requested, ctx.work.failure_accepted) == expected


@pytest.mark.parametrize("run_fields", [{"aborting": True}, {"status": RunStatus.PAUSED}], ids=["aborting", "paused"])
def test_choice_is_ignored_unless_the_run_is_active(run_fields):
    assert not choose(COMMAND_FAILED, WorkChoice.RETRY, **run_fields).work.retry_requested


@for_each(
    {
        "running": (RUNNING, [AttachExec("node-1", 1), StopExec()]),
        "already stopping": (RUNNING.run(stopping_command=True), [AttachExec("node-1", 1)]),
        "ended": (SUCCEEDED, []),
    }
)
def test_only_a_running_command_is_followed_and_stopped_once(case, expected):
    ctx = case.context
    for step in (exec_steps.attach_to_command, exec_steps.stop_command, exec_steps.stop_command):
        step(ctx)
    assert [effect for effect in ctx.effects if isinstance(effect, AttachExec | StopExec)] == expected


# --- the waits for the node checks ---

WEB = Workload("default", "ReplicaSet", "web", True, ready=3)
UNCOUNTED = replace(WEB, ready=None)
NO_AGENT = Baseline((Agent("default", "cni"),), workloads=(WEB,))
CNI = make_other_pod("cni-1", "DaemonSet")
RETURNED = (
    SUCCEEDED.at(NodeStep.UNCORDON, baseline=NO_AGENT)
    .also_read(daemonsets={("default", "cni"): seen(PodSpec())})
    .observed_state(ready_periods={CNI.uid: ReadyPeriod((), NOW - 10)})
)
PENDING_WEB = make_other_pod(
    "web-9", node="", ready=False, reason="Unschedulable", spec=PodSpec(node_affinity=bind_to("node-1", "node-3"))
)
UNMET = CheckStatus.UNMET


def with_result(case, check, status=UNMET, name="node-1"):
    return case.at(name=name, checks=(CheckResult(check, status, "detail"),))


def waiting_for(case, check, name="node-1"):
    return with_result(case, check, name=name).run(check_wait=CheckWait(check, name, "", "detail", NOW))


def counts(case, ready):
    return case.also_read(replica_counts={WEB.key: seen(ReplicaCounts(3, 3, ready))})


def observe_wait(wait, case):
    """Return whether the run waits, the statuses of the checks of node-1, and how the run ended if it did."""
    ctx = case.context
    waits = wait(ctx)
    statuses = [result.status for result in next(node for node in ctx.run.nodes if node.name == "node-1").checks]
    if ctx.state.closing is None:
        assert (ctx.run.check_wait is not None) is (waits and UNMET in statuses)
    return " ".join(("wait" if waits else "go", *statuses, *([summarize(ctx)] if ctx.state.closing else [])))


@for_each(
    {
        "missing": (RETURNED.waited(NodeCheck.AGENTS, 1799), "wait unmet"),
        "for --hold-timeout": (RETURNED.waited(NodeCheck.AGENTS, 1800), "wait unmet block check-timeout"),
        "without one": (RETURNED.given(hold_timeout=0).waited(NodeCheck.AGENTS, 1800), "wait unmet"),
        "back": (waiting_for(RETURNED, NodeCheck.AGENTS).add(make_other_pod("cni-1", "DaemonSet")), "go passed"),
        "turned off": (RETURNED.given(no_wait_for={NodeCheck.AGENTS}), "go"),
        "a DaemonSet without a pod is read before it is reported": (RETURNED.also_read(daemonsets={}), "wait"),
        "owed after a resume with --hold 0": (RETURNED.given(exec=None), "wait unmet"),
        "overridden": (with_result(RETURNED, NodeCheck.AGENTS, CheckStatus.OVERRIDDEN), "go overridden"),
        "already deferred": (RETURNED.at(baseline=replace(NO_AGENT, agents_deferred=True)), "go"),
        "the cordon holds a pod": (RETURNED.add(PENDING_WEB), "go deferred"),
        "but the agent is back": (RETURNED.add(PENDING_WEB, make_other_pod("cni-1", "DaemonSet")), "go passed"),
        "on a later node": (
            RETURNED.at(
                NodeStep.VERIFIED, "node-4", checks=(CheckResult(NodeCheck.VOLUMES, CheckStatus.PASSED, ""),)
            ).second,
            "wait unmet",
        ),
        "the held pod is terminating": (RETURNED.add(replace(PENDING_WEB, deleting_since=1.0)), "wait unmet"),
    }
)
def test_wait_for_agents(case, expected):
    assert observe_wait(lambda ctx: check_waits.wait_before_uncordon(ctx, restores_quorum=False), case) == expected


DEFERRED = RETURNED.at(baseline=replace(NO_AGENT, agents_deferred=True))


@for_each(
    {
        "missing": (DEFERRED, "wait unmet"),
        "not deferred": (RETURNED, "go"),
        "turned off": (DEFERRED.given(no_wait_for={NodeCheck.AGENTS}), "go"),
        "node deleted": (DEFERRED.remove("node-1"), "go not-checked"),
        "node unreadable": (
            DEFERRED.add(make_other_pod("cni-1", "DaemonSet")).read("target_nodes", FAILED),
            "wait unmet",
        ),
    }
)
def test_wait_for_deferred_agents(case, expected):
    assert observe_wait(check_waits.wait_for_deferred_checks, case) == expected


def test_deferred_agents_are_awaited_after_the_uncordon():
    ctx = RETURNED.apply(check_waits.wait_before_uncordon, restores_quorum=True)
    assert check_waits.wait_for_deferred_checks(ctx)


COUNTING = DUE.at(NodeStep.DRAIN, baseline=Baseline(workloads=(UNCOUNTED,)))


@for_each(
    {
        "counted": (counts(waiting_for(COUNTING, NodeCheck.WORKLOADS), 3), "go"),
        "keeps other results": (counts(with_result(COUNTING, NodeCheck.VOLUMES, CheckStatus.PASSED), 3), "go passed"),
        "not requested": (COUNTING, "wait"),
        "not requested again": (waiting_for(COUNTING, NodeCheck.WORKLOADS), "wait unmet"),
        "unreadable": (counts(COUNTING, 3).read("replica_counts", FAILED), "wait unmet"),
        "forbidden": (counts(COUNTING, 3).read("replica_counts", DENIED), "go"),
        "turned off": (COUNTING.given(no_wait_for={NodeCheck.WORKLOADS}), "go"),
        "no work": (COUNTING.given(exec=None), "go"),
    }
)
def test_wait_for_ready_counts(case, expected):
    assert observe_wait(check_waits.wait_for_ready_counts, case) == expected


def test_workload_is_counted_only_before_its_first_eviction():
    other = replace(UNCOUNTED, name="other")
    case = counts(COUNTING.at(baseline=Baseline(workloads=(WEB, other))), 2)
    assert case.apply(check_waits.wait_for_ready_counts).node.baseline.workloads == (WEB, other)


@for_each(
    {
        "no volume": (DUE.waited(NodeCheck.VOLUMES, 120), "go passed"),
        "given up": (VOLUME_IN_USE.waited(NodeCheck.VOLUMES, 120), "go gave-up"),
        "node unreadable": (DUE.read("target_nodes", FAILED), "go"),
        "pods unreadable": (DUE.read("pods_by_node", FAILED), "go"),
        "during a wait": (waiting_for(DUE, NodeCheck.VOLUMES).read("target_nodes", FAILED), "wait unmet"),
        "control plane": (CONTROL_PLANE, "go passed passed"),
        "its pods not requested": (CONTROL_PLANE.read("pods_by_node", UNREAD, "node-2"), "wait passed"),
        "until --hold-timeout": (
            waiting_for(DUE, NodeCheck.VOLUMES).read("target_nodes", FAILED).waited(NodeCheck.VOLUMES, 1800),
            "wait unmet block check-timeout",
        ),
    }
)
def test_wait_before_the_command(case, expected):
    assert observe_wait(check_waits.wait_before_command, case) == expected


FINISHED = REPLACING.at(NodeStep.VERIFIED, baseline=Baseline(workloads=(WEB,)), cordoned_by_us=False)
RECOVERING = FINISHED.at(name="node-2").run(current=1)
POOLS = PoolRecord(Census.take(THREE.nodes), {"": 1})
LEFT_CORDONED = counts(RECOVERING.at(cordoned_by_us=True).add(PENDING_WEB), 2)


@for_each(
    {
        "recovered": (counts(RECOVERING, 3), "go passed"),
        "short": (counts(RECOVERING, 2), "wait unmet"),
        "not requested": (RECOVERING, "wait"),
        "turned off": (counts(RECOVERING, 2).given(no_wait_for={NodeCheck.WORKLOADS}), "go"),
        "not replaced": (counts(RECOVERING, 3).observed_state(pools=POOLS), "wait unmet"),
        "capacity turned off": (counts(RECOVERING, 3).observed_state(pools=POOLS).given(until=None), "go passed"),
        "replaced, but short": (
            counts(RECOVERING, 2).observed_state(pools=POOLS).change(nodes=(*THREE.nodes, make_node("new"))),
            "wait passed unmet",
        ),
        "after the last node": (counts(FINISHED, 2).run(current=1), "go unmet"),
        "which is read first": (FINISHED.run(current=1), "wait"),
        "whose cordon exempts nothing": (
            counts(
                FINISHED.at(cordoned_by_us=True).add(
                    replace(PENDING_WEB, spec=PodSpec(node_affinity=bind_to("node-1")))
                ),
                2,
            ).run(current=1),
            "go unmet",
        ),
        "scheduler may not have retried": (LEFT_CORDONED.waited(NodeCheck.WORKLOADS, 14), "wait unmet"),
        "scheduler has retried": (LEFT_CORDONED.waited(NodeCheck.WORKLOADS, 15), "go passed"),
    }
)
def test_wait_for_recovery(case, expected):
    assert observe_wait(check_waits.wait_for_recovery, case) == expected


def test_check_is_journaled_when_its_result_changes_and_overdue_after_25_seconds():
    ctx, overdue = RETURNED.context, []
    for ctx.now in (NOW, NOW + 24, NOW + 25):
        check_waits.wait_before_uncordon(ctx, restores_quorum=False)
        overdue.append(ctx.run.check_wait.is_overdue)
    assert (overdue, list_events(ctx)) == ([False, False, True], ["check"])
    check_waits.wait_before_uncordon(ctx, restores_quorum=True)
    assert list_events(ctx) == ["check", "check"]


def test_check_that_passes_does_not_end_the_wait_for_another():
    case = waiting_for(CONTROL_PLANE, NodeCheck.CONTROL_PLANE).read("pods_by_node", UNREAD, "node-2")
    assert case.apply(check_waits.wait_before_command).run.check_wait.check is NodeCheck.CONTROL_PLANE


AWAITED = waiting_for(RETURNED, NodeCheck.AGENTS)


@for_each(
    {
        "awaited": ((AWAITED, "node-1", NodeCheck.AGENTS), CheckStatus.OVERRIDDEN),
        "another check": ((AWAITED, "node-1", NodeCheck.VOLUMES), UNMET),
        "another node": ((AWAITED, "node-2", NodeCheck.AGENTS), UNMET),
        "aborting": ((AWAITED.run(aborting=True), "node-1", NodeCheck.AGENTS), UNMET),
        "paused": ((AWAITED.run(status=RunStatus.PAUSED), "node-1", NodeCheck.AGENTS), UNMET),
        "turned off": ((AWAITED.given(no_wait_for={NodeCheck.AGENTS}), "node-1", NodeCheck.AGENTS), UNMET),
        "never recorded": ((AWAITED.given(exec=None).at(baseline=None), "node-1", NodeCheck.AGENTS), UNMET),
    }
)
def test_override_ends_only_the_wait_that_it_names(case, expected):
    case, node, check = case
    ctx = case.observed_state(pools=POOLS).apply(
        check_waits.override_wait, RunCommand(CommandKind.CHOOSE, node=node, check=check)
    )
    assert (ctx.node.checks[0].status, ctx.state.observed.pools) == (expected, POOLS)


def test_missing_replacement_is_overridden_once():
    case = RECOVERING.observed_state(pools=replace(POOLS, deleted={"": 2})).change(
        nodes=(*THREE.nodes, make_node("new"))
    )
    assert case.apply(check_waits.override_check, "node-1", NodeCheck.CAPACITY).state.observed.pools.deleted == {"": 1}


OTHER = replace(WEB, name="other")
WITH_CLAIM = PodSpec(claims=("data",))
VOLUME_USER = VOLUME_IN_USE.add(make_other_pod("log-1", spec=WITH_CLAIM))
BOTH = RECOVERING.at(baseline=Baseline(workloads=(WEB, OTHER, replace(UNCOUNTED, name="unread"))))


def scope(*, pods_on=(), workloads=(), daemonsets=(), claims=()):
    return CheckScope(*map(frozenset, (pods_on, workloads, daemonsets, claims)))


@for_each(
    {
        "healthy node": (DUE, scope()),
        "node not read": (COUNTING.read("target_nodes", UNREAD), scope()),
        "drain": (COUNTING, scope(workloads=[UNCOUNTED])),
        "volume users": (VOLUME_USER, scope(claims=["default"])),
        "not checked": (VOLUME_USER.given(no_wait_for={NodeCheck.VOLUMES}), scope()),
        "command has started": (ended(VOLUME_USER.node(labels=ROLE), ExecStatus.RUNNING), scope()),
        "pods unreadable": (VOLUME_USER.read("pods_by_node", FAILED), scope()),
        "control plane before the command": (CONTROL_PLANE, scope(pods_on=["node-1", "node-2"])),
        "before the cordon": (CONTROL_PLANE.at(NodeStep.ACQUIRE), scope(pods_on=["node-1", "node-2"])),
        "worker": (DUE.node("node-2", labels=ROLE), scope()),
        "agents not yet checked": (RETURNED.add(CNI), scope()),
        "agents passed": (with_result(RETURNED.add(CNI), NodeCheck.AGENTS, CheckStatus.PASSED), scope()),
        "agents turned off": (RETURNED.given(no_wait_for={NodeCheck.AGENTS}), scope()),
        "a replacement's pods": (
            RECOVERING.observed_state(pools=POOLS).change(nodes=(*THREE.nodes, make_node("new"))),
            scope(pods_on=["new"], workloads=[WEB]),
        ),
        "agent missing": (AWAITED.add(PENDING_WEB), scope(pods_on=[UNSCHEDULED], daemonsets=[("default", "cni")])),
        "no workloads": (AWAITED.at(baseline=Baseline()), scope()),
        "all workloads": (counts(BOTH, 3), scope(workloads=[WEB, OTHER])),
        "the short ones": (counts(BOTH, 2), scope(workloads=[WEB])),
        "turned off": (BOTH.given(no_wait_for={NodeCheck.WORKLOADS}), scope()),
        "capacity comes first": (waiting_for(BOTH, NodeCheck.CAPACITY), scope()),
        "while short": (waiting_for(counts(BOTH, 2), NodeCheck.WORKLOADS), scope(workloads=[WEB])),
        "behind a cordon": (
            counts(BOTH, 2).at(cordoned_by_us=True).add(replace(PENDING_WEB, reason="", spec=WITH_CLAIM)),
            scope(pods_on=[UNSCHEDULED, "node-1"], workloads=[WEB], claims=["default"]),
        ),
        "none is short": (BOTH.at(cordoned_by_us=True), scope(pods_on=[UNSCHEDULED, "node-1"], workloads=[WEB, OTHER])),
        "nothing counted": (RECOVERING.at(cordoned_by_us=True, baseline=Baseline()), scope()),
        "after the last node": (FINISHED.at(cordoned_by_us=True).run(current=1), scope(workloads=[WEB])),
        "node unreadable": (VOLUME_USER.read("target_nodes", FAILED), scope()),
    }
)
def test_next_snapshot_reads_only_what_the_next_check_needs(case, expected):
    assert check_waits.build_check_scope(case.context) == expected


def test_scope_covers_another_only_in_every_part():
    assert scope(pods_on="ab", claims="c").covers(scope(pods_on="ab"))
    assert not scope(pods_on="ab").covers(scope(pods_on="a", claims="c"))


def test_failed_read_does_not_restart_the_count_of_heartbeats():
    assert advance(rebooted(REBOOTING).read("target_nodes", FAILED)).state.hold.reboot_seen is not None


def test_wait_for_a_reboot_counts_from_the_end_of_the_command():
    ctx = advance(CUT_OFF)
    ctx.now += 60
    node_work.advance_work(ctx, has_leases=False)
    assert ctx.work.wait_kind is WaitKind.NOT_REBOOTING


def test_retry_is_dropped_once_the_node_has_rebooted():
    case = rebooted(ended(REBOOTING, ExecStatus.FAILED, 255, retry_requested=True), 0)
    assert not advance(case).work.is_start_due


@for_each(
    {
        "started": (DUE, True),
        "uncordoned": (DUE.node(unschedulable=False), False),
        "drained again": (LANDED, False),
    }
)
def test_work_is_awaited_only_while_the_node_is_held(case, expected):
    ctx = advance(case)
    assert (bool(ctx.work.waiting_for), ctx.work.outcome) == (expected, None)


def test_capacity_can_be_overridden_before_the_nodes_were_listed():
    assert RECOVERING.apply(check_waits.override_check, "node-1", NodeCheck.CAPACITY).state.observed.pools is None


def test_member_of_an_ensemble_that_is_no_longer_known_has_no_successor():
    assert until.list_successor_nodes(with_successor(DELETED).state(ensembles=()).context.state) == ()


def test_replacement_that_has_passed_is_not_read_again():
    case = counts(RECOVERING, 2).observed_state(pools=POOLS).change(nodes=(*THREE.nodes, make_node("new")))
    assert check_waits.build_check_scope(case.apply(check_waits.wait_for_recovery)).pods_on == frozenset()


def test_agents_are_awaited_while_the_nodes_pods_cannot_be_read():
    case = RETURNED.read("pods_by_node", FAILED)
    assert observe_wait(lambda ctx: check_waits.wait_before_uncordon(ctx, restores_quorum=False), case) == "wait unmet"


def test_volume_is_not_reported_before_the_claims_of_the_pods_that_stay_are_read():
    assert observe_wait(check_waits.wait_before_command, VOLUME_USER.read("claims", UNREAD)) == "wait"
