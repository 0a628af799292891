"""The conditions of --until: the node has rebooted, or it has been replaced."""

from zktui.core.kube.objects import Pod
from zktui.maintenance.engine.hold.node_heartbeat import count_renewals_since, is_renewal_overdue
from zktui.maintenance.model.node_checks import WaitReason
from zktui.maintenance.model.node_work import LATE_HEARTBEAT_AGE, SSH_DISCONNECT_CODE, NodeWork, WaitKind
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.maintenance.state.run_state import (
    MachineState,
    SeenBoot,
    StepContext,
    find_node,
    is_node_gone,
)
from zktui.safety.snapshot.recreation import find_successors

SHUTDOWN_SECONDS = 60.0
"""Seconds after its command within which a node that reboots has usually stopped its heartbeats."""


def has_taken_effect(ctx: StepContext, work: NodeWork) -> bool:
    """Return whether the reboot or the deletion was observed, even if the node or its members are not back yet."""
    if ctx.run.plan.options.until is Until.REPLACED:
        return is_node_gone(ctx)
    health = ctx.node.health
    boot_id = health.after.boot_id if health is not None and not health.gone else ""
    return ctx.run.plan.options.until is Until.REBOOTED and bool(work.boot_id) and boot_id not in ("", work.boot_id)


def find_unmet_reason(ctx: StepContext, work: NodeWork) -> WaitReason | None:
    """Return what --until is still waiting for, or None if it is met or asks nothing of the node."""
    name = ctx.node.name
    until = ctx.run.plan.options.node_condition
    if until is None:
        return None
    observation = ctx.snapshot.target_nodes.get(name)
    if observation is None or observation.has_failed:
        reason = observation.reason if observation else "not read yet"
        return WaitReason(f"Waiting to read {name}: {reason}")

    if until is Until.REBOOTED:
        summary = _find_reboot_reason(ctx, work)
        return WaitReason(summary) if summary else None
    return _find_replacement_reason(ctx)


def _find_replacement_reason(ctx: StepContext) -> WaitReason | None:
    if not is_node_gone(ctx):
        return WaitReason(f"Waiting for {ctx.node.name} to be replaced: its Node object still exists")
    for pod in _list_displaced(ctx.state):
        if reason := _find_member_reason(ctx, pod):
            return reason
    return None


def _find_reboot_reason(ctx: StepContext, work: NodeWork) -> str:
    name = ctx.node.name
    node = find_node(ctx.snapshot, ctx.node.name)
    if node is None or not has_taken_effect(ctx, work):
        ctx.update_hold(reboot_seen=None)
        return f"Waiting for {name} to reboot: its boot ID has not changed"

    # The old kubelet renews its Lease while it shuts down, so only renewals after the new boot ID count.
    seen_at = _record_boot_id(ctx, node.info.boot_id)
    renewals = count_renewals_since(ctx, seen_at)
    if node.ready is not True:
        return f"{name} has rebooted. Waiting for it to become Ready"
    return f"{name} has rebooted. Waiting for a heartbeat from its kubelet" if renewals == 0 else ""


def _record_boot_id(ctx: StepContext, boot_id: str) -> float:
    """Remember the node's new boot ID, and return the time at which it was first read."""
    seen = ctx.state.hold.reboot_seen
    if seen is not None and seen.boot_id == boot_id:
        return seen.at
    ctx.update_hold(reboot_seen=SeenBoot(boot_id, ctx.now))
    return ctx.now


def classify_wait(ctx: StepContext, work: NodeWork, since_command: float) -> WaitKind:
    """Judge the wait for an unmet --until. `since_command` is the number of seconds since the command ended."""
    health = ctx.node.health
    seen = ctx.state.hold.reboot_seen
    if ctx.run.plan.options.until is not Until.REBOOTED or health is None or health.read_error or not health.ready:
        return WaitKind.ORDINARY

    if has_taken_effect(ctx, work):
        if seen is None:
            return WaitKind.ORDINARY
        return WaitKind.ORDINARY if is_renewal_overdue(ctx.now - seen.at) else WaitKind.HEARTBEAT

    age = since_command if health.heartbeat_at is None else ctx.now - health.heartbeat_at
    # Without a readable Lease, the Ready condition decides. A node that is off loses it within a minute.
    is_lease_readable = health.heartbeat_at is not None or bool(ctx.snapshot.node_lease.value)
    is_silent = is_lease_readable and age >= LATE_HEARTBEAT_AGE
    if work.result.exit_code != SSH_DISCONNECT_CODE or is_silent:
        return WaitKind.ORDINARY
    return WaitKind.STILL_UP if since_command < SHUTDOWN_SECONDS else WaitKind.NOT_REBOOTING


def _list_displaced(state: MachineState) -> list[PodRun]:
    node = state.run.node
    if node is None:
        return []
    return [pod for pod in node.pods if pod.member and pod.step.is_deleted and not pod.was_down]


def _list_successors(state: MachineState, pod: PodRun) -> list[Pod]:
    """Return the pods that now stand in for the member. Its first successor may have been replaced since."""
    ensemble = state.get_ensemble(pod.ensemble)
    if ensemble is None or state.snapshot is None:
        return []
    successors = find_successors(pod.key, pod.tracker, state.snapshot.get_member_pods(ensemble))
    return [successor for successor in successors if successor.node]


def list_successor_nodes(state: MachineState) -> tuple[str, ...]:
    """Return the other nodes that the next snapshot must read to evaluate `Until.REPLACED`."""
    node = state.run.node
    if state.run.plan.options.until is not Until.REPLACED or node is None or node.active_work is None:
        return ()
    return tuple(successor.node for pod in _list_displaced(state) for successor in _list_successors(state, pod))


def _find_member_reason(ctx: StepContext, pod: PodRun) -> WaitReason | None:
    prefix = f"{ctx.node.name} was deleted. Waiting for {ctx.name_pod(pod.key)}"
    if pod.step is not PodStep.REJOINED:
        return WaitReason(f"{prefix} to rejoin", pod.note)

    reports = ctx.snapshot.reports
    successors = (p for p in _list_successors(ctx.state, pod) if not p.is_terminating)
    serving = [p for p in successors if p.uid in reports and reports[p.uid].is_serving(ctx.now)]
    if not serving:
        return WaitReason(f"{prefix} to come back up")

    hosts = (find_node(ctx.snapshot, p.node) for p in serving)
    if not any(host is not None and host.ready is True for host in hosts):
        return WaitReason(f"{prefix}: its node {serving[0].node} is NotReady or unknown")
    return None
