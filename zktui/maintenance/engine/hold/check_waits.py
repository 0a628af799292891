"""The waits for the node checks. Each `wait_*` function returns True while the run must not take its next step."""

from collections.abc import Iterable
from functools import partial
from typing import assert_never

from zktui.core.kube.objects import Node
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, CheckWait, NodeCheckResult, WaitReason
from zktui.maintenance.model.options import CheckPhase, NodeCheck
from zktui.maintenance.model.run import NodeRun, NodeStep, RunCommand
from zktui.maintenance.rules import agent_check, capacity_check, node_checks, workload_check
from zktui.maintenance.rules.workload_check import Cordons
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone
from zktui.maintenance.state.waits import WaitKey
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.workload import Workload
from zktui.safety.snapshot.scope import UNSCHEDULED, CheckScope
from zktui.util.structs import replace
from zktui.util.text import format_age

VOLUMES_TIMEOUT = 120.0
ROUTINE_WAIT = 15.0
"""Seconds within which a healthy cluster usually meets a check. The scheduler retries a pod within 10 s."""
MAX_READ_CORDONS = 8
"""The most nodes with this run's cordon whose pods are read to see whether a Pending pod would fit there."""
_FINAL_STATUSES = (CheckStatus.OVERRIDDEN, CheckStatus.GAVE_UP)


def _applies(ctx: StepContext, node: NodeRun, check: NodeCheck) -> bool:
    result = node.get_check(check)
    if result is not None and result.status in _FINAL_STATUSES:
        return False

    options = ctx.run.plan.options
    # A resume with --hold 0 does not undo the hold that the node has had.
    is_owed = check.spec.phase is CheckPhase.BEFORE_UNCORDON and node.baseline and check not in options.no_wait_for
    return check in options.node_checks or bool(is_owed)


def _list_due(ctx: StepContext, node: NodeRun, *phases: CheckPhase) -> list[NodeCheck]:
    """Return the node's checks of these phases, without those that have nothing to check."""
    observed = find_node(ctx.snapshot, node.name)
    is_moot = {
        NodeCheck.CONTROL_PLANE: observed is None or not node_checks.is_control_plane(observed),
        NodeCheck.CAPACITY: ctx.state.observed.pools is None,
    }

    checks: list[NodeCheck] = []
    for phase in phases:
        checks += [check for check in NodeCheck if check.spec.phase is phase]
    return [check for check in checks if _applies(ctx, node, check) and not is_moot.get(check)]


def _evaluate(ctx: StepContext, node: NodeRun, check: NodeCheck) -> NodeCheckResult | None:
    """Return the check's result, or None if the snapshot's scope lacks what it needs."""
    baseline = node.baseline or Baseline(is_missing=True)
    match check:
        case NodeCheck.CONTROL_PLANE:
            return node_checks.check_control_plane(ctx.snapshot, node.name)
        case NodeCheck.VOLUMES:
            return _check_volumes(ctx, node.name)
        case NodeCheck.AGENTS:
            return _check_agents(ctx, node.name, baseline)
        case NodeCheck.CAPACITY:
            return _check_capacity(ctx, baseline)
        case NodeCheck.WORKLOADS:
            return workload_check.check_workloads(ctx.snapshot, baseline, _get_cordons(ctx, node.name))
        case _:
            assert_never(check)


def _wait_for_phases(ctx: StepContext, node: NodeRun, *phases: CheckPhase) -> bool:
    return any(_wait(ctx, node.name, _evaluate(ctx, node, check)) for check in _list_due(ctx, node, *phases))


def _get_node(ctx: StepContext, name: str) -> NodeRun:
    return next(node for node in ctx.run.nodes if node.name == name)


def _set_result(ctx: StepContext, name: str, result: NodeCheckResult) -> None:
    """Store the result, and journal it unless only a detail has changed. Any result but UNMET ends the wait."""
    node = _get_node(ctx, name)
    wait = ctx.run.check_wait
    old = node.get_check(result.check)
    if old is None or not result.repeats(old):
        _journal_result(ctx, name, result)
    if old != result:
        other_results = [other for other in node.checks if other is not old]
        ctx.update_named_node(name, checks=(*other_results, result))

    if result.status is not CheckStatus.UNMET:
        ctx.end_wait(WaitKey(result.check, name))
        if wait is not None and (wait.node, wait.check) == (name, result.check):
            ctx.update_run(check_wait=None)


def _journal_result(ctx: StepContext, name: str, result: NodeCheckResult) -> None:
    if result.status is CheckStatus.UNMET and ctx.run.node is not None:
        text = _build_wait(ctx, name, result).message
    elif result.status in (CheckStatus.GAVE_UP, CheckStatus.NOT_CHECKED):
        text = f"Warning: {name}: {result.describe()}"
    else:
        text = f"{name}: {result.describe()}"

    data = {"check": result.check.value, "status": result.status.value, "detail": result.detail}
    routine = result.status in (CheckStatus.PASSED, CheckStatus.UNMET, CheckStatus.DEFERRED)
    ctx.record(JournalKind.CHECK, text, data=data, node=name, routine=routine)


def _build_wait(ctx: StepContext, name: str, result: NodeCheckResult) -> CheckWait:
    check = result.check
    phase = result.check.spec.phase
    is_on_node = phase in (CheckPhase.BEFORE_COMMAND, CheckPhase.BEFORE_UNCORDON)
    moment = f"on {name}" if is_on_node else f"before {ctx.node.name}"

    since = ctx.state.wait_started.get(WaitKey(check, name), ctx.now)
    routine_seconds = ROUTINE_WAIT + (agent_check.STABLE_SECONDS if phase is CheckPhase.BEFORE_UNCORDON else 0.0)
    return CheckWait(
        check=check,
        node=name,
        subject=f"{check} {moment}",
        detail=result.detail,
        since=since,
        is_overdue=ctx.now - since >= routine_seconds,
    )


def _wait(ctx: StepContext, name: str, result: NodeCheckResult | None) -> bool:
    """Wait while the result is unmet, and fail the run at --hold-timeout. Without one, a wider snapshot follows."""
    if result is None:
        return True
    _set_result(ctx, name, result)
    if result.status is not CheckStatus.UNMET:
        return False

    key = WaitKey(result.check, name)
    wait = _build_wait(ctx, name, result)
    ctx.start_wait_once(key)
    ctx.update_run(check_wait=wait, message=wait.message)

    limit = ctx.run.plan.options.hold_timeout
    if 0 < limit <= ctx.now - wait.since:
        _journal_result(ctx, name, result)
        ctx.update_run(blocked=True)
        advice = f"To go on without this check, resume with --no-wait-for {result.check}"
        fail_run(ctx, "check-timeout", f"--hold-timeout {format_age(limit)} expired. {wait.message}. {advice}")
    return True


def override_wait(ctx: StepContext, command: RunCommand) -> None:
    """Stop waiting for the check that the command names, if the run is still waiting for it."""
    wait = ctx.run.check_wait
    if wait is None or (wait.node, wait.check) != (command.node, command.check) or ctx.run.aborting:
        ctx.update_run(message=f"The run is no longer waiting for {command.check}. Nothing was changed")
    elif ctx.run.status is RunStatus.PAUSED:
        ctx.update_run(message="The run is paused. Resume it first")
    else:
        override_check(ctx, wait.node, wait.check)
        ctx.set_message(f"Continuing without waiting for {wait.check}")


def override_check(ctx: StepContext, name: str, check: NodeCheck) -> None:
    node = _get_node(ctx, name)
    pools = ctx.state.observed.pools
    if not _applies(ctx, node, check):
        return

    last = node.get_check(check)
    state = f", although {last.detail}" if last is not None and last.status is CheckStatus.UNMET else ""
    _set_result(ctx, name, NodeCheckResult(check, CheckStatus.OVERRIDDEN, f"{ctx.user} chose to continue{state}"))

    if check is NodeCheck.CAPACITY and pools is not None:  # the same missing nodes must not hold up the next node too
        ctx.update_observed(pools=capacity_check.accept_replacements(ctx.snapshot, pools, lambda _: ""))


# --- on the current node ----------------------------------------------------------------------------------------------


def wait_before_cordon(ctx: StepContext) -> bool:
    return _wait_for_phases(ctx, ctx.node, CheckPhase.BEFORE_CORDON)


def _list_uncounted(ctx: StepContext) -> list[Workload]:
    baseline = ctx.node.baseline
    if baseline is None or not _applies(ctx, ctx.node, NodeCheck.WORKLOADS):
        return []
    return [workload for workload in baseline.workloads if workload.ready is None and not workload.error]


def wait_for_ready_counts(ctx: StepContext) -> bool:
    """Complete the baseline before the first eviction. The cordon itself does not change how many pods are Ready."""
    baseline = ctx.node.baseline
    uncounted = _list_uncounted(ctx)
    if baseline is None or not uncounted:
        return False

    workloads = tuple(
        workload_check.count_ready(ctx.snapshot, workload) if workload in uncounted else workload
        for workload in baseline.workloads
    )
    ctx.update_node(baseline=replace(baseline, workloads=workloads))

    still_uncounted = _list_uncounted(ctx)
    reads = [workload_check.get_observation(ctx.snapshot, workload) for workload in still_uncounted]
    failures = [WaitReason(read.reason) for read in reads if read is not None]
    if failures:
        return _wait(ctx, ctx.node.name, node_checks.build_result(NodeCheck.WORKLOADS, failures, success=""))
    if still_uncounted:
        return True  # the next snapshot reads them

    ctx.end_wait(WaitKey(NodeCheck.WORKLOADS, ctx.node.name))
    ctx.update_node(checks=tuple(result for result in ctx.node.checks if result.check is not NodeCheck.WORKLOADS))
    ctx.update_run(check_wait=None)
    return False


def wait_before_command(ctx: StepContext) -> bool:
    name = ctx.node.name
    if find_node(ctx.snapshot, name) is None or ctx.snapshot.pods_by_node[name].value is None:
        return ctx.run.check_wait is not None and _keep_waiting(ctx, ctx.run.check_wait)
    return _wait_for_phases(ctx, ctx.node, CheckPhase.BEFORE_COMMAND, CheckPhase.BEFORE_CORDON)


def _check_volumes(ctx: StepContext, name: str) -> NodeCheckResult | None:
    observed = find_node(ctx.snapshot, name)
    pods = ctx.snapshot.pods_by_node[name].value or ()
    last = _get_node(ctx, name).get_check(NodeCheck.VOLUMES)
    if observed is not None and not observed.volumes_in_use and (last is None or last.is_moot):
        return node_checks.build_result(NodeCheck.VOLUMES, problems=(), success="")

    result = observed and node_checks.check_volumes(ctx.snapshot, observed, pods)
    is_late = ctx.get_wait_time(WaitKey(NodeCheck.VOLUMES, name)) >= VOLUMES_TIMEOUT
    if result is None or result.status is not CheckStatus.UNMET or not is_late:
        return result

    detail = f"after {format_age(VOLUMES_TIMEOUT)}, {result.detail}. Its detach may take six minutes"
    return NodeCheckResult(NodeCheck.VOLUMES, CheckStatus.GAVE_UP, detail)


def _keep_waiting(ctx: StepContext, wait: CheckWait) -> bool:
    """Go on with the last result while the node cannot be read, so that the time limit still applies."""
    return _wait(ctx, wait.node, _get_node(ctx, wait.node).get_check(wait.check))


def wait_before_uncordon(ctx: StepContext, *, restores_quorum: bool) -> bool:
    """Wait, unless something that the node's agents may depend on is itself waiting for the uncordon."""
    node = ctx.node
    baseline = ctx.node.baseline
    if baseline is None or baseline.agents_deferred:
        return False

    pending = workload_check.list_unscheduled(ctx.snapshot, baseline.workloads)
    held = workload_check.list_held_pods(ctx.snapshot, pending, Cordons(frozenset({node.name}), is_settled=True))

    for check in _list_due(ctx, node, CheckPhase.BEFORE_UNCORDON):
        result = _evaluate(ctx, node, check)
        would_wait = result is None or result.status is CheckStatus.UNMET
        if would_wait and (restores_quorum or held):
            cause = "restores quorum" if restores_quorum else f"lets pod {held[0].key.qualified_name} be scheduled"
            defer_agents(ctx)
            result = NodeCheckResult(check, CheckStatus.DEFERRED, f"the uncordon comes first, because it {cause}")
        if _wait(ctx, node.name, result):
            return True
    return False


def defer_agents(ctx: StepContext) -> None:
    if (baseline := ctx.node.baseline) is not None:
        ctx.update_node(baseline=replace(baseline, agents_deferred=True))


def wait_for_deferred_checks(ctx: StepContext) -> bool:
    is_deferred = ctx.node.baseline is not None and ctx.node.baseline.agents_deferred
    return is_deferred and _wait_for_phases(ctx, ctx.node, CheckPhase.BEFORE_UNCORDON)


def _check_agents(ctx: StepContext, name: str, baseline: Baseline) -> NodeCheckResult | None:
    read = ctx.snapshot.target_nodes[name]
    if is_node_gone(ctx):
        return NodeCheckResult(NodeCheck.AGENTS, CheckStatus.NOT_CHECKED, "the node no longer exists")
    if read.value is None:
        return node_checks.build_result(NodeCheck.AGENTS, [WaitReason(read.reason)], success="")

    needed = _build_daemonset_scope(ctx, name, baseline.agents)
    if not needed.daemonsets.issubset(ctx.snapshot.daemonsets):
        return None
    return agent_check.check_agents(ctx.snapshot, read.value, baseline, _measure_ready_times(ctx))


def _measure_ready_times(ctx: StepContext) -> dict[str, float]:
    """Return the seconds for which each agent has been Ready, by pod UID."""
    # After the last node nothing is awaited, and an agent that has just started is no finding.
    least = agent_check.STABLE_SECONDS if ctx.run.node is None else 0.0
    return {uid: max(least, ctx.snapshot.at - period.since) for uid, period in ctx.state.observed.ready_periods.items()}


# --- after a node -----------------------------------------------------------------------------------------------------


def _find_previous(ctx: StepContext) -> tuple[NodeRun, Baseline] | None:
    """Return the finished node from which the cluster has yet to be seen to recover."""
    for node in ctx.run.nodes[: ctx.run.current]:
        if node.baseline is not None:
            return node, node.baseline
    return None


def _get_cordons(ctx: StepContext, name: str) -> Cordons:
    if ctx.run.node is None:
        return Cordons(frozenset(), is_settled=True)  # nothing is awaited, so nothing has to be exempt
    is_settled = ctx.get_wait_time(WaitKey(NodeCheck.WORKLOADS, name)) >= ROUTINE_WAIT
    return Cordons(frozenset(ctx.run.cordoned), is_settled=is_settled)


def _check_capacity(ctx: StepContext, baseline: Baseline) -> NodeCheckResult | None:
    pools = ctx.state.observed.pools
    needed = _build_replacement_scope(ctx, baseline)
    is_read = needed.pods_on <= ctx.snapshot.pods_by_node.keys() and needed.daemonsets <= ctx.snapshot.daemonsets.keys()
    if pools is None or not is_read:
        return None

    check_agents = partial(_check_replacement, ctx, baseline)
    result = capacity_check.check_capacity(ctx.snapshot, pools, check_agents)
    if result.status is CheckStatus.PASSED:
        ctx.update_observed(pools=capacity_check.accept_replacements(ctx.snapshot, pools, check_agents))
    return result


def _check_replacement(ctx: StepContext, deleted: Baseline, node: Node) -> str:
    """Return why the agents on a replacement node are not ready, or "" if nothing is awaited."""
    if NodeCheck.AGENTS not in ctx.run.plan.options.node_checks:
        return ""
    pods = ctx.snapshot.pods_by_node.get(node.name)
    if pods is None:
        return "its pods were not read"
    if pods.value is None:
        return pods.reason

    agents = capacity_check.list_expected_agents(deleted, pods.value)
    problems = agent_check.list_agent_problems(ctx.snapshot, node, agents, _measure_ready_times(ctx))
    return next(map(str, problems), "")


def wait_for_recovery(ctx: StepContext) -> bool:
    """Wait until the cluster has recovered from the previous node. After the last node, only record whether it has."""
    if (previous := _find_previous(ctx)) is None:
        return False

    node, _ = previous
    results = [_evaluate(ctx, node, check) for check in _list_due(ctx, node, CheckPhase.BEFORE_NEXT_NODE)]
    if ctx.run.node is not None and any(_wait(ctx, node.name, result) for result in results):
        return True
    if None in results:
        return True

    for result in filter(None, results):
        _set_result(ctx, node.name, result)
    ctx.update_named_node(node.name, baseline=None)
    return False


# --- what the next snapshot must read ---------------------------------------------------------------------------------


def build_check_scope(ctx: StepContext) -> CheckScope:
    """Return what the next check needs, judging by the latest snapshot. A healthy node adds few requests or none."""
    if ctx.state.snapshot is None:
        return CheckScope()
    if (previous := _find_previous(ctx)) is not None:
        previous_node, baseline = previous
        return _build_recovery_scope(ctx, previous_node, baseline) | _build_replacement_scope(ctx, baseline)

    node = ctx.run.node
    if node is None or node.name not in ctx.snapshot.target_nodes:
        return CheckScope()
    if node.step is NodeStep.DRAIN:
        return CheckScope(workloads=frozenset(_list_uncounted(ctx)))
    if node.baseline is not None and is_node_gone(ctx):  # so that the time until the next node counts for the agents
        return CheckScope(pods_on=_build_replacement_scope(ctx, node.baseline).pods_on)
    if node.step.is_releasing:
        return _build_uncordon_scope(ctx, node)
    return _build_start_scope(ctx, node)


def _build_uncordon_scope(ctx: StepContext, node: NodeRun) -> CheckScope:
    """Return what shows whether the node's agents are back, and whether a pod is waiting for its uncordon."""
    if node.baseline is None or not _applies(ctx, node, NodeCheck.AGENTS):
        return CheckScope()

    result = node.get_check(NodeCheck.AGENTS)
    is_waiting = result is not None and result.status is CheckStatus.UNMET
    workloads = node.baseline.workloads if is_waiting else ()
    return _build_pending_scope(ctx, workloads) | _build_daemonset_scope(ctx, node.name, node.baseline.agents)


def _build_start_scope(ctx: StepContext, node: NodeRun) -> CheckScope:
    """Return what the checks before the node's cordon and before its command need."""
    observed = find_node(ctx.snapshot, node.name)
    pods = ctx.snapshot.pods_by_node[node.name].value or ()
    is_command_due = node.active_work is not None and node.active_work.is_start_due

    claims = frozenset[str]()
    if observed is not None and is_command_due and _applies(ctx, node, NodeCheck.VOLUMES):
        claims = frozenset(pod.namespace for pod in node_checks.list_volume_users(observed, pods))

    control_plane = frozenset[str]()
    is_disruption_next = is_command_due or node.step.is_untouched
    if is_disruption_next and NodeCheck.CONTROL_PLANE in _list_due(ctx, node, CheckPhase.BEFORE_CORDON):
        control_plane = frozenset(other.name for other in node_checks.list_control_plane(ctx.snapshot))
    return CheckScope(pods_on=control_plane, claims=claims)


def _build_daemonset_scope(ctx: StepContext, name: str, agents: Iterable[Agent]) -> CheckScope:
    """Return what shows whether the DaemonSets that have no pod on the node still want one there."""
    read = ctx.snapshot.pods_by_node.get(name)
    if read is None or read.value is None:
        return CheckScope()
    absent = agent_check.list_absent_daemonsets(agents, read.value)
    return CheckScope(daemonsets=frozenset((agent.namespace, agent.name) for agent in absent))


def _build_replacement_scope(ctx: StepContext, deleted: Baseline) -> CheckScope:
    pools = ctx.state.observed.pools
    checks = ctx.run.plan.options.node_checks
    scope = CheckScope()
    if pools is None or NodeCheck.AGENTS not in checks or NodeCheck.CAPACITY not in checks:
        return scope

    for node in capacity_check.list_candidates(ctx.snapshot, pools):
        read = ctx.snapshot.pods_by_node.get(node.name)
        pods = read.value if read is not None else None
        agents = capacity_check.list_expected_agents(deleted, pods or ())
        scope |= CheckScope(pods_on=frozenset({node.name})) | _build_daemonset_scope(ctx, node.name, agents)
    return scope


def _build_recovery_scope(ctx: StepContext, node: NodeRun, baseline: Baseline) -> CheckScope:
    """Read every workload, or only those that were short last time. Once they have recovered, all are read again."""
    wait = ctx.run.check_wait
    if not _applies(ctx, node, NodeCheck.WORKLOADS) or (wait is not None and wait.check is NodeCheck.CAPACITY):
        return CheckScope()

    counted = frozenset(workload for workload in baseline.workloads if workload.ready is not None)
    short = frozenset(workload_check.list_short(ctx.snapshot, counted, _get_cordons(ctx, node.name)))
    if not counted or not ctx.run.cordoned or ctx.run.node is None:
        return CheckScope(workloads=short or counted)

    scope = _build_pending_scope(ctx, tuple(counted))
    pods_on = scope.pods_on.union(ctx.run.cordoned[:MAX_READ_CORDONS])
    return replace(scope, pods_on=pods_on, workloads=short or counted)


def _build_pending_scope(ctx: StepContext, workloads: tuple[Workload, ...]) -> CheckScope:
    """Return what shows whether a cordon keeps a pod of these workloads Pending."""
    namespaces = (pod.namespace for pod in workload_check.list_unscheduled(ctx.snapshot, workloads) if pod.spec.claims)
    return CheckScope(pods_on=frozenset({UNSCHEDULED} if workloads else ()), claims=frozenset(namespaces))
