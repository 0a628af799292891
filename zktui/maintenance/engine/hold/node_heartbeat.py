"""The check that a node's kubelet is running before the node is uncordoned after a hold.

A powered-off node still reads Ready for up to 50 s. The kubelet's Lease is better evidence: its resourceVersion must
change after the hold has ended. Clocks are never compared for that.
"""

from zktui.core.kube.objects import Lease, Node
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine.lifecycle.finish import fail_on_timeout
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.options import NO_HOLD
from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep
from zktui.maintenance.state.run_state import Heartbeat, MachineState, StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.journal.event import JournalKind
from zktui.util.structs import replace

UNREADABLE_TIMEOUT = 15.0
"""Seconds for which failed reads of the Lease are retried before the Ready condition alone decides."""
RENEWAL_INTERVAL = 10.0
"""Seconds between a kubelet's renewals."""
RENEWAL_MARGIN = 5.0
"""Seconds by which a routine wait for those renewals may be longer."""


def find_node_to_watch(state: MachineState) -> str:
    """Return the node whose Lease the next snapshot must include, or "" if there is none."""
    node = state.run.node
    if node is None or node.step not in (NodeStep.HOLD, NodeStep.UNCORDON):
        return ""
    return node.name if node.step is NodeStep.HOLD or was_held(node) else ""


def was_held(node: NodeRun) -> bool:
    """Return whether the node was held. A resumed run has no record of earlier steps, so it assumes a hold."""
    if node.work is not None or not node.durations:
        return True
    return any(step is NodeStep.HOLD and seconds > 0 for step, seconds in node.durations)


def _get_heartbeat(ctx: StepContext) -> Heartbeat:
    heartbeat = ctx.state.hold.heartbeat
    return heartbeat if heartbeat.node == ctx.node.name else Heartbeat(ctx.node.name)


def count_renewals_since(ctx: StepContext, since: float) -> int | None:
    """Return the number of renewals after `since`, or None if the Lease is unavailable. A new `since` starts over."""
    heartbeat = _get_heartbeat(ctx)
    if heartbeat.counted_since != since:
        heartbeat = replace(heartbeat, counted_since=since, baseline=None, renewals=0)
        ctx.update_hold(heartbeat=heartbeat)
        _count_renewal(ctx, since)
    heartbeat = ctx.state.hold.heartbeat
    return None if heartbeat.unavailable else heartbeat.renewals


def is_renewal_overdue(waited: float, renewals: int = 1) -> bool:
    return waited >= renewals * RENEWAL_INTERVAL + RENEWAL_MARGIN


def track_heartbeat(ctx: StepContext) -> None:
    """Record the state of the node's Lease in the latest snapshot."""
    node = ctx.run.node
    scope = ctx.state.scope
    lease = ctx.snapshot.node_lease.value
    if node is None or scope is None or scope.node_lease != node.name:
        return

    heartbeat = _get_heartbeat(ctx)
    if lease is not None and lease.resource_version != heartbeat.version:
        _update_heartbeat_time(ctx, lease, is_first=heartbeat.version is None)
        heartbeat = replace(heartbeat, version=lease.resource_version)
    ctx.update_hold(heartbeat=heartbeat)
    if heartbeat.counted_since is not None:
        _count_renewal(ctx, heartbeat.counted_since)


def _update_heartbeat_time(ctx: StepContext, lease: Lease, *, is_first: bool) -> None:
    """Update the displayed time of the last renewal. Only the first read has to rely on the node's clock."""
    health = ctx.node.health
    if health is None or health.gone:
        return

    if not is_first:
        ctx.update_node(health=replace(health, heartbeat_at=ctx.now))
    elif lease.renewed_at is not None:
        age = max(0.0, ctx.timestamp - lease.renewed_at)
        ctx.update_node(health=replace(health, heartbeat_at=ctx.now - age))


def _count_renewal(ctx: StepContext, since: float) -> None:
    """Compare the Lease with its previous read, if the latest snapshot requested it at or after `since`."""
    heartbeat = ctx.state.hold.heartbeat
    scope = ctx.state.scope
    lease = ctx.snapshot.node_lease
    if scope is None or scope.node_lease != heartbeat.node or ctx.snapshot.at < since:
        return

    was_deleted = lease.absent and heartbeat.version is not None
    is_hopeless = lease.absent or lease.denied or ctx.now - since > UNREADABLE_TIMEOUT
    if lease.value is not None or was_deleted:
        version = lease.value.resource_version if lease.value is not None else ""
        is_renewal = bool(version) and heartbeat.baseline not in (None, version)
        baseline = version or heartbeat.baseline or ""
        heartbeat = replace(heartbeat, baseline=baseline, renewals=heartbeat.renewals + is_renewal, unavailable=False)
    elif heartbeat.baseline is None and not heartbeat.unavailable and is_hopeless:
        ctx.note(
            "heartbeat-unavailable", f"Warning: {lease.reason}. Using only the Ready condition of {heartbeat.node}"
        )
        heartbeat = replace(heartbeat, unavailable=True)
    ctx.update_hold(heartbeat=heartbeat)


def override_heartbeat(ctx: StepContext) -> None:
    """Let the node be uncordoned although it is not known to be back."""
    text = f"Heartbeat check of {ctx.node.name} overridden by {ctx.user} ({ctx.run.awaiting_node})"
    ctx.record(JournalKind.OVERRIDE, text)
    ctx.update_hold(heartbeat=replace(_get_heartbeat(ctx), overridden=True))
    ctx.update_run(awaiting_node="", message=f"Uncordoning {ctx.node.name} without waiting for a heartbeat")


def wait_for_node(ctx: StepContext, node: Node) -> bool:
    """Return True while the node must not be uncordoned. The run fails once --timeout has passed."""
    reason = _waiting_reason(ctx, node)
    if reason and reason != ctx.run.awaiting_node:
        ctx.note("awaiting-node", reason, routine=True)

    key = WaitKey(Awaited.NODE_STEP, node.name)
    is_overdue = is_renewal_overdue(ctx.get_wait_time(key), max(1, _get_required_renewals(ctx)))
    ctx.update_run(awaiting_node=reason, is_wait_routine=node.ready is True and not is_overdue)
    if not reason:
        return False

    ctx.set_message(reason)
    fail_on_timeout(ctx, key, f". {reason}")
    return True


def _waiting_reason(ctx: StepContext, node: Node) -> str:
    if _get_heartbeat(ctx).overridden or not was_held(ctx.node):
        return ""

    hold_ended_at = ctx.node.since if ctx.node.since is not None else ctx.now
    renewals = count_renewals_since(ctx, hold_ended_at)
    if node.ready is not True:
        return f"Waiting for {node.name} to become Ready"
    if renewals is None or renewals >= _get_required_renewals(ctx):
        return ""
    if renewals:
        return f"Waiting for a second heartbeat from {node.name}, which may still be shutting down"
    return f"Waiting for a kubelet heartbeat from {node.name} before uncordoning"


def _get_required_renewals(ctx: StepContext) -> int:
    """Return 2 if a command may have begun a shutdown that --until did not wait for. A kubelet renews during one.

    The heartbeat that verified a reboot counts, unless a hold, a pause or a resume has followed it. If the uncordon
    would restore a lost quorum, one heartbeat after the work and any hold is enough.
    """
    work = ctx.node.work
    options = ctx.run.plan.options
    is_verified = work is not None and options.node_condition is not None and work.outcome is WorkOutcome.COMPLETED
    is_just_verified = is_verified and options.hold == NO_HOLD
    if is_needed_for_quorum(ctx):
        return 0 if is_just_verified else 1
    if is_just_verified and ctx.state.hold.reboot_seen is not None:
        return 0

    has_run_command = work is not None and work.attempts > 0
    return 2 if has_run_command and not is_verified else 1


def is_needed_for_quorum(ctx: StepContext) -> bool:
    """Return whether an ensemble without quorum has a member that waits for the current node."""
    observations = ctx.state.observed.quorums
    lost = {key for key, observation in observations.items() if observation.health == QuorumHealth.NO_QUORUM}
    return any(pod.step is PodStep.UNSCHEDULABLE and pod.ensemble in lost for pod in ctx.node.pods)
