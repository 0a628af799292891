"""When a node check holds the run, and what is read for it, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    DENIED,
    FAILED,
    NOW,
    THREE,
    UNREAD,
    after,
    bind_to,
    list_events,
    make_node,
    make_other_pod,
    seen,
    summarize,
)
from tests.unit.maintenance.engine.hold_cases import (
    AGENT_AWAITED,
    AGENT_MISSING,
    AGENTS,
    BASELINE,
    CAPACITY,
    CNI,
    CONTROL_PLANE,
    DUE,
    REPLACING,
    ROLE,
    UNCOUNTED,
    UNMET,
    VOLUME_IN_USE,
    VOLUMES,
    WEB,
    WORKLOADS,
    ended,
    waiting_for,
    with_result,
    write_record,
)
from zktui.core.kube.objects import PodSpec, ReplicaCounts
from zktui.maintenance.engine.hold import check_waits
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, NodeCheckResult, PoolRecord
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.workload import Census
from zktui.safety.snapshot.scope import UNSCHEDULED, CheckScope

PENDING_WEB = make_other_pod(
    "web-9", node="", ready=False, reason="Unschedulable", spec=PodSpec(node_affinity=bind_to("node-1", "node-3"))
)
DEFERRED = AGENT_MISSING.at(baseline=replace(BASELINE, agents_deferred=True))


def ready_pods(case, ready):
    return case.also_read(replica_counts={WEB.key: seen(ReplicaCounts(3, 3, ready))})


def observe_wait(wait, case, **kwargs):
    """Return what the run does, and the results of the checks of node-1."""
    ctx = case.context
    waits = wait(ctx, **kwargs)
    node = next(node for node in ctx.run.nodes if node.name == "node-1")
    if summarize(ctx) == node.step:
        assert (ctx.run.check_wait is not None) is (waits and any(result.status is UNMET for result in node.checks))
        outcome = "wait" if waits else "go"
    else:
        assert waits, "a run that has stopped must not take its next step"
        outcome = summarize(ctx)
    return ", ".join((outcome, *(f"{result.check} {result.status}" for result in node.checks)))


@for_each(
    {
        "missing agent delays the uncordon": (AGENT_MISSING.waited(AGENTS, 1799), "wait, agents unmet"),
        "agent missing for --hold-timeout blocks the run": (
            AGENT_MISSING.waited(AGENTS, 1800),
            "block check-timeout, agents unmet",
        ),
        "--hold-timeout 0 sets no limit": (
            AGENT_MISSING.given(hold_timeout=0).waited(AGENTS, 1800),
            "wait, agents unmet",
        ),
        "agent that is back ends the wait": (waiting_for(AGENT_MISSING, AGENTS).add(CNI), "go, agents passed"),
        "--no-wait-for agents skips the check": (AGENT_MISSING.given(no_wait_for={AGENTS}), "go"),
        "DaemonSet without a pod is read before it is reported": (AGENT_MISSING.also_read(daemonsets={}), "wait"),
        "resume with --hold 0 still owes the check": (AGENT_MISSING.given(exec=None), "wait, agents unmet"),
        "override is final": (with_result(AGENT_MISSING, AGENTS, CheckStatus.OVERRIDDEN), "go, agents overridden"),
        "deferred check does not delay the uncordon": (DEFERRED, "go"),
        "pod that the cordon keeps Pending defers the check": (AGENT_MISSING.add(PENDING_WEB), "go, agents deferred"),
        "check that passes is not deferred for a Pending pod": (
            AGENT_MISSING.add(PENDING_WEB, CNI),
            "go, agents passed",
        ),
        "result goes to the current node, not to a finished one": (
            AGENT_MISSING.at(
                NodeStep.VERIFIED, "node-4", checks=(NodeCheckResult(VOLUMES, CheckStatus.PASSED, ""),)
            ).second,
            "wait, agents unmet",
        ),
        "terminating Pending pod does not defer the check": (
            AGENT_MISSING.add(replace(PENDING_WEB, deleting_since=1.0)),
            "wait, agents unmet",
        ),
        "unreadable pods delay the uncordon": (AGENT_MISSING.read("pods_by_node", FAILED), "wait, agents unmet"),
    }
)
def test_wait_for_agents_before_the_uncordon(case, expected):
    assert observe_wait(check_waits.wait_before_uncordon, case, restores_quorum=False) == expected


@for_each(
    {
        "missing agent is awaited": (DEFERRED, "wait, agents unmet"),
        "check that was not deferred is not repeated": (AGENT_MISSING, "go"),
        "--no-wait-for agents skips the check": (DEFERRED.given(no_wait_for={AGENTS}), "go"),
        "deleted node is not checked": (DEFERRED.remove("node-1"), "go, agents not-checked"),
        "unreadable node is awaited": (DEFERRED.add(CNI).read("target_nodes", FAILED), "wait, agents unmet"),
    }
)
def test_wait_for_deferred_agents(case, expected):
    assert observe_wait(check_waits.wait_for_deferred_checks, case) == expected


def test_deferred_agents_are_awaited_after_the_uncordon():
    ctx = AGENT_MISSING.apply(check_waits.wait_before_uncordon, restores_quorum=True)
    assert check_waits.wait_for_deferred_checks(ctx)


def test_deferral_names_the_pod_that_needs_the_uncordon():
    ctx = AGENT_MISSING.add(PENDING_WEB).apply(check_waits.wait_before_uncordon, restores_quorum=False)
    assert "default/web-9" in ctx.node.get_check(AGENTS).detail


COUNTING = DUE.at(NodeStep.DRAIN, baseline=Baseline(workloads=(UNCOUNTED,)))


@for_each(
    {
        "successful count ends the wait": (ready_pods(waiting_for(COUNTING, WORKLOADS), 3), "go"),
        "count keeps the results of other checks": (
            ready_pods(with_result(COUNTING, VOLUMES, CheckStatus.PASSED), 3),
            "go, volumes passed",
        ),
        "unread count is awaited without a result": (COUNTING, "wait"),
        "unread count keeps an unmet result": (waiting_for(COUNTING, WORKLOADS), "wait, workloads unmet"),
        "failed read is awaited": (ready_pods(COUNTING, 3).read("replica_counts", FAILED), "wait, workloads unmet"),
        "forbidden read is not awaited": (ready_pods(COUNTING, 3).read("replica_counts", DENIED), "go"),
        "--no-wait-for workloads needs no count": (COUNTING.given(no_wait_for={WORKLOADS}), "go"),
        "run without --exec or --until needs no count": (COUNTING.given(exec=None), "go"),
    }
)
def test_wait_for_ready_counts_before_the_first_eviction(case, expected):
    assert observe_wait(check_waits.wait_for_ready_counts, case) == expected


def test_workload_is_counted_only_before_its_first_eviction():
    other = replace(UNCOUNTED, name="other")
    case = ready_pods(COUNTING.at(baseline=Baseline(workloads=(WEB, other))), 2)
    assert case.apply(check_waits.wait_for_ready_counts).node.baseline.workloads == (WEB, other)


@for_each(
    {
        "unmounted volumes pass even at the time limit": (
            waiting_for(DUE, VOLUMES).waited(VOLUMES, 120),
            "go, volumes passed",
        ),
        "volume in use is given up after 2 minutes": (VOLUME_IN_USE.waited(VOLUMES, 120), "go, volumes gave-up"),
        "unreadable node starts no wait": (DUE.read("target_nodes", FAILED), "go"),
        "unreadable pods start no wait": (DUE.read("pods_by_node", FAILED), "go"),
        "unreadable node does not end a wait": (
            waiting_for(DUE, VOLUMES).read("target_nodes", FAILED),
            "wait, volumes unmet",
        ),
        "control-plane node also checks its peers": (CONTROL_PLANE, "go, volumes passed, control-plane passed"),
        "pods of a control-plane peer must be read first": (
            CONTROL_PLANE.read("pods_by_node", UNREAD, "node-2"),
            "wait, volumes passed",
        ),
        "--hold-timeout applies while the node is unreadable": (
            waiting_for(DUE, VOLUMES).read("target_nodes", FAILED).waited(VOLUMES, 1800),
            "block check-timeout, volumes unmet",
        ),
    }
)
def test_wait_before_the_command(case, expected):
    assert observe_wait(check_waits.wait_before_command, case) == expected


@for_each(
    {
        "node that never had a volume in use": row(DUE, is_moot=True),
        "node whose volume was awaited": row(waiting_for(DUE, VOLUMES), is_moot=False),
    }
)
def test_volumes_check_is_moot_unless_a_volume_was_in_use(case, is_moot):
    assert case.apply(check_waits.wait_before_command).node.get_check(VOLUMES).is_moot is is_moot


FINISHED = REPLACING.at(NodeStep.VERIFIED, baseline=Baseline(workloads=(WEB,)), cordoned_by_us=False)
RECOVERING = FINISHED.at(name="node-2").run(current=1)
ONE_NODE_DELETED = PoolRecord(Census.take(THREE.nodes), {"": 1})
NOT_REPLACED = ready_pods(RECOVERING, 3).observed_state(pools=ONE_NODE_DELETED)
REPLACED = RECOVERING.observed_state(pools=ONE_NODE_DELETED).change(nodes=(*THREE.nodes, make_node("new")))
LEFT_CORDONED = ready_pods(RECOVERING.at(cordoned_by_us=True).add(PENDING_WEB), 2)


@for_each(
    {
        "recovered workload lets the next node start": (ready_pods(RECOVERING, 3), "go, workloads passed"),
        "workload short of Ready pods is awaited": (ready_pods(RECOVERING, 2), "wait, workloads unmet"),
        "unread workload is awaited without a result": (RECOVERING, "wait"),
        "--no-wait-for workloads skips the check": (ready_pods(RECOVERING, 2).given(no_wait_for={WORKLOADS}), "go"),
        "deleted node must be replaced": (NOT_REPLACED, "wait, capacity unmet"),
        "only --until replaced needs a replacement": (NOT_REPLACED.given(until=None), "go, workloads passed"),
        "unread pods of a replacement are awaited without a result": (
            REPLACED.read("pods_by_node", UNREAD, "new"),
            "wait",
        ),
        "replacement does not excuse a short workload": (
            ready_pods(REPLACED, 2),
            "wait, capacity passed, workloads unmet",
        ),
        "after the last node, a short workload is only recorded": (
            ready_pods(FINISHED, 2).run(current=1),
            "go, workloads unmet",
        ),
        "after the last node, workloads are still read": (FINISHED.run(current=1), "wait"),
        "after the last node, the run's cordon excuses no Pending pod": (
            ready_pods(
                FINISHED.at(cordoned_by_us=True).add(
                    replace(PENDING_WEB, spec=PodSpec(node_affinity=bind_to("node-1")))
                ),
                2,
            ).run(current=1),
            "go, workloads unmet",
        ),
        "Pending pod is awaited while the scheduler may retry": (
            LEFT_CORDONED.waited(WORKLOADS, 14),
            "wait, workloads unmet",
        ),
        "pod still Pending after 15 s is put down to the run's cordon": (
            LEFT_CORDONED.waited(WORKLOADS, 15),
            "go, workloads passed",
        ),
    }
)
def test_wait_for_recovery_from_the_previous_node(case, expected):
    assert observe_wait(check_waits.wait_for_recovery, case) == expected


NINE_REPLACED = RECOVERING.observed_state(pools=replace(ONE_NODE_DELETED, deleted={"": 9})).change(
    nodes=(*THREE.nodes, *(make_node(f"new-{number}") for number in range(1, 10)))
)


@for_each(
    {
        "read of its pods has failed": (REPLACED.read("pods_by_node", FAILED, "new"), "new: timed out"),
        "only eight new nodes are read at once": (NINE_REPLACED.read("pods_by_node", UNREAD, "new-9"), "not read"),
    }
)
def test_wait_says_why_the_pods_of_a_replacement_are_unknown(case, expected):
    assert expected in case.apply(check_waits.wait_for_recovery).run.check_wait.detail


def test_wait_for_recovery_names_the_next_node_and_is_overdue_after_15_seconds():
    wait = NOT_REPLACED.waited(CAPACITY, 15).apply(check_waits.wait_for_recovery).run.check_wait
    assert (wait.subject, wait.is_overdue) == ("capacity before node-2", True)


def test_check_is_journaled_when_its_result_changes_and_overdue_after_25_seconds():
    ctx, overdue = AGENT_MISSING.context, []
    for ctx.now in (NOW, NOW + 24, NOW + 25):
        check_waits.wait_before_uncordon(ctx, restores_quorum=False)
        overdue.append(ctx.run.check_wait.is_overdue)
    assert (overdue, list_events(ctx)) == ([False, False, True], ["check"])
    check_waits.wait_before_uncordon(ctx, restores_quorum=True)
    assert list_events(ctx) == ["check", "check"]


UNREADY_AGENT = AGENT_MISSING.add(replace(CNI, ready=False, reason="ErrImagePull"))


@for_each(
    {
        "new status of the same pod is no news": row(UNREADY_AGENT.pod("cni-1", reason="ImagePullBackOff"), events=[]),
        "another unready pod is journaled": row(UNREADY_AGENT.pod("cni-1", name="cni-2"), events=["check"]),
        "another kind of problem is journaled": row(AGENT_MISSING, events=["check"]),
    }
)
def test_unmet_check_is_journaled_again_only_for_a_new_problem(case, events):
    first = UNREADY_AGENT.apply(check_waits.wait_before_uncordon, restores_quorum=False)
    second = after(first, case).apply(check_waits.wait_before_uncordon, restores_quorum=False)
    assert list_events(second) == events and second.run.message != first.run.message


def test_check_that_passes_does_not_end_the_wait_for_another():
    case = waiting_for(CONTROL_PLANE, NodeCheck.CONTROL_PLANE).read("pods_by_node", UNREAD, "node-2")
    assert case.apply(check_waits.wait_before_command).run.check_wait.check is NodeCheck.CONTROL_PLANE


@for_each(
    {
        "awaited check is overridden": row(AGENT_AWAITED, status=CheckStatus.OVERRIDDEN),
        "override of another check is ignored": row(AGENT_AWAITED, check=VOLUMES, status=UNMET),
        "override for another node is ignored": row(AGENT_AWAITED, node="node-2", status=UNMET),
        "aborting run ignores the override": row(AGENT_AWAITED.run(aborting=True), status=UNMET),
        "paused run ignores the override": row(AGENT_AWAITED.run(status=RunStatus.PAUSED), status=UNMET),
        "check that is turned off is not overridden": row(AGENT_AWAITED.given(no_wait_for={AGENTS}), status=UNMET),
        "check that is not owed is not overridden": row(AGENT_AWAITED.given(exec=None).at(baseline=None), status=UNMET),
    },
    node="node-1",
    check=AGENTS,
)
def test_override_ends_only_the_wait_that_it_names(case, node, check, status):
    command = RunCommand(CommandKind.CHOOSE, node=node, check=check)
    ctx = case.observed_state(pools=ONE_NODE_DELETED).apply(check_waits.override_wait, command)
    assert (ctx.node.checks[0].status, write_record(ctx).pools) == (status, ONE_NODE_DELETED)


def test_overridden_replacement_is_no_longer_owed():
    case = REPLACED.observed_state(pools=replace(ONE_NODE_DELETED, deleted={"": 2}))
    assert write_record(case.apply(check_waits.override_check, "node-1", CAPACITY)).pools.deleted == {"": 1}


def test_capacity_can_be_overridden_before_the_nodes_were_listed():
    ctx = RECOVERING.apply(check_waits.override_check, "node-1", CAPACITY)
    assert (ctx.run.nodes[0].get_check(CAPACITY).status, write_record(ctx).pools) == (CheckStatus.OVERRIDDEN, None)


OTHER = replace(WEB, name="other")
WITH_CLAIM = PodSpec(claims=("data",))
VOLUME_USER = VOLUME_IN_USE.add(make_other_pod("log-1", spec=WITH_CLAIM))
TWO_WORKLOADS = RECOVERING.at(baseline=Baseline(workloads=(WEB, OTHER, replace(UNCOUNTED, name="unread"))))


def scope(*, pods_on=(), workloads=(), daemonsets=(), claims=()):
    return CheckScope(*map(frozenset, (pods_on, workloads, daemonsets, claims)))


@for_each(
    {
        "healthy node needs nothing": (DUE, scope()),
        "unread node needs nothing yet": (COUNTING.read("target_nodes", UNREAD), scope()),
        "drain needs the uncounted workloads": (COUNTING, scope(workloads=[UNCOUNTED])),
        "volume in use needs the claims of the pods that stay": (VOLUME_USER, scope(claims=["default"])),
        "--no-wait-for volumes needs no claims": (VOLUME_USER.given(no_wait_for={VOLUMES}), scope()),
        "running command needs nothing": (ended(VOLUME_USER.node(labels=ROLE), ExecStatus.RUNNING), scope()),
        "unreadable pods need no claims": (VOLUME_USER.read("pods_by_node", FAILED), scope()),
        "command on the control plane needs its pods": (CONTROL_PLANE, scope(pods_on=["node-1", "node-2"])),
        "cordon on the control plane needs its pods": (
            CONTROL_PLANE.at(NodeStep.ACQUIRE),
            scope(pods_on=["node-1", "node-2"]),
        ),
        "worker needs no control-plane pods": (DUE.node("node-2", labels=ROLE), scope()),
        "unchecked agent that has a pod needs nothing": (AGENT_MISSING.add(CNI), scope()),
        "agents that have passed need nothing": (
            with_result(AGENT_MISSING.add(CNI), AGENTS, CheckStatus.PASSED),
            scope(),
        ),
        "--no-wait-for agents needs no DaemonSet": (AGENT_MISSING.given(no_wait_for={AGENTS}), scope()),
        "replacement node needs its pods": (REPLACED, scope(pods_on=["new"], workloads=[WEB])),
        "replacement is read as soon as the current node is gone": (
            REPLACED.at(NodeStep.HOLD).run(current=0).remove("node-1"),
            scope(pods_on=["new"]),
        ),
        "--no-wait-for agents reads no replacement": (REPLACED.given(no_wait_for={AGENTS}), scope(workloads=[WEB])),
        "--no-wait-for capacity reads no replacement": (REPLACED.given(no_wait_for={CAPACITY}), scope(workloads=[WEB])),
        "failed pod on a replacement needs its DaemonSet": (
            REPLACED.at(baseline=Baseline(broken=())).add(replace(CNI, node="new", phase="Failed")),
            scope(pods_on=["new"], daemonsets=[("default", "cni")]),
        ),
        "missing static pod needs no DaemonSet": (
            AGENT_MISSING.at(baseline=Baseline((Agent("default", "proxy", is_static=True),))),
            scope(),
        ),
        "missing agent needs its DaemonSet and the unscheduled pods": (
            AGENT_AWAITED.add(PENDING_WEB),
            scope(pods_on=[UNSCHEDULED], daemonsets=[("default", "cni")]),
        ),
        "wait for agents without workloads needs no unscheduled pods": (AGENT_AWAITED.at(baseline=Baseline()), scope()),
        "recovery needs every counted workload": (ready_pods(TWO_WORKLOADS, 3), scope(workloads=[WEB, OTHER])),
        "short workload is the only one read again": (ready_pods(TWO_WORKLOADS, 2), scope(workloads=[WEB])),
        "--no-wait-for workloads needs no workload": (TWO_WORKLOADS.given(no_wait_for={WORKLOADS}), scope()),
        "wait for capacity needs no workload": (waiting_for(TWO_WORKLOADS, CAPACITY), scope()),
        "wait for workloads needs only the short one": (
            waiting_for(ready_pods(TWO_WORKLOADS, 2), WORKLOADS),
            scope(workloads=[WEB]),
        ),
        "node left cordoned needs its pods, the unscheduled ones and their claims": (
            ready_pods(TWO_WORKLOADS, 2).at(cordoned_by_us=True).add(replace(PENDING_WEB, reason="", spec=WITH_CLAIM)),
            scope(pods_on=[UNSCHEDULED, "node-1"], workloads=[WEB], claims=["default"]),
        ),
        "node left cordoned needs every workload while none is short": (
            TWO_WORKLOADS.at(cordoned_by_us=True),
            scope(pods_on=[UNSCHEDULED, "node-1"], workloads=[WEB, OTHER]),
        ),
        "node left cordoned without workloads needs nothing": (
            RECOVERING.at(cordoned_by_us=True, baseline=Baseline()),
            scope(),
        ),
        "last node left cordoned needs only the workloads": (
            FINISHED.at(cordoned_by_us=True).run(current=1),
            scope(workloads=[WEB]),
        ),
        "unreadable node needs no claims": (VOLUME_USER.read("target_nodes", FAILED), scope()),
    }
)
def test_next_snapshot_reads_only_what_the_next_check_needs(case, expected):
    assert check_waits.build_check_scope(case.context) == expected


def test_scope_covers_another_only_in_every_part():
    nodes = ["node-1", "node-2"]
    assert scope(pods_on=nodes, claims=["default"]).covers(scope(pods_on=nodes))
    assert not scope(pods_on=nodes).covers(scope(pods_on=["node-1"], claims=["default"]))


def test_replacement_that_has_passed_is_not_read_again():
    case = ready_pods(REPLACED, 2)
    assert check_waits.build_check_scope(case.apply(check_waits.wait_for_recovery)).pods_on == frozenset()


def test_volume_is_not_reported_before_the_claims_of_the_pods_that_stay_are_read():
    assert observe_wait(check_waits.wait_before_command, VOLUME_USER.read("claims", UNREAD)) == "wait"
