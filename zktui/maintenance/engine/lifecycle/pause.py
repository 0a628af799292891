"""Pausing a run, and ending the pause. Without a terminal, it ends when its cause is gone or --timeout expires."""

from zktui.maintenance.engine.lifecycle import election_budget
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.engine.lifecycle.unplanned_pending import fits_elsewhere
from zktui.maintenance.engine.nodes.foreign_cordons import find_foreign_drains
from zktui.maintenance.engine.nodes.pod_list import NOT_EVICTABLE_CODE, PodListing, list_pods
from zktui.maintenance.model.options import ELECTIONS_CODE
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.run_state import StepContext, find_node, find_pod, is_node_gone
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions, list_waived_nodes
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import NO_LANDING_CODE
from zktui.safety.model.pause_reason import PauseReason
from zktui.util.text import format_duration

FOREIGN_UNCORDON_CODE = "foreign-uncordon"
_UPDATE_CODE = UnplannedKind.UPDATE.value
_PAUSE_WAIT_KEY = WaitKey(Awaited.RESUME)


def pause_run(ctx: StepContext, cause: PauseReason, next_action: str, code: str = "") -> None:
    """Pause the run, and explain how to continue. `code` identifies the pause, and defaults to that of its cause."""
    message = f"{cause.text}. {next_action}"
    code = code or cause.code
    ctx.record(JournalKind.PAUSE, f"Paused. {message}", data={"code": code})
    ctx.update_run(status=RunStatus.PAUSED, message=f"Paused. {message}", reason=message, reason_code=code)
    ctx.update_pause(cause=cause)
    ctx.start_wait(_PAUSE_WAIT_KEY)


def pause_unless_acknowledged(ctx: StepContext, cause: PauseReason, accepted_code: str) -> bool:
    """Pause once for a cost that the plan did not show, and return whether the run was paused.

    If the cause's code is acknowledged, a note with `accepted_code` takes the place of the pause.
    """
    if not ctx.mark_reported(cause):
        return False
    if cause.code in ctx.run.plan.options.acknowledged:
        ctx.note(accepted_code, f"{cause.text}. Accepted in advance")
        return False
    pause_run(ctx, cause, "Resume to accept this")
    return True


def resume_run(ctx: StepContext, text: str) -> None:
    """End the pause. Its duration does not count toward the timeouts of other waits."""
    ctx.record(JournalKind.RESUME, text)
    message = "Resumed. Refreshing the cluster state"
    ctx.update_run(status=RunStatus.RUNNING, pausing=False, message=message, reason="", reason_code="")
    ctx.update(wait_started=dict.fromkeys(ctx.state.wait_started, ctx.now))
    ctx.update_pause(cause=None)
    ctx.update_hold(reboot_seen=None)
    ctx.end_wait(_PAUSE_WAIT_KEY)


def advance_pause(ctx: StepContext) -> None:
    """End the pause if that needs no user, or fail the run at --timeout if there is none."""
    cause = ctx.state.pause.cause
    limit = ctx.run.plan.options.timeout
    ctx.start_wait_once(_PAUSE_WAIT_KEY)

    if cause is not None and cause.code == _UPDATE_CODE and _has_waiting_member(ctx):
        _resume_by_itself(ctx, cause, f"a member is waiting for {ctx.node.name}, so that node is finished first")
    elif ctx.state.pause.has_terminal:
        return
    elif cause is not None and _is_gone(ctx, cause):
        _resume_by_itself(ctx, cause, "the cause of the pause is gone")
    elif 0 < limit <= ctx.get_wait_time(_PAUSE_WAIT_KEY):
        ctx.update_run(blocked=True)
        detail = f". {cause.text}" if cause is not None else ""
        fail_run(ctx, "timeout", f"Timed out after {format_duration(limit)} (--timeout) in a pause{detail}")


def _resume_by_itself(ctx: StepContext, cause: PauseReason, why: str) -> None:
    # If the cause comes back, it pauses the run again.
    ctx.update_pause(reported_reasons=ctx.state.pause.reported_reasons - {cause})
    resume_run(ctx, f"Resumed: {why}")


def _is_gone(ctx: StepContext, cause: PauseReason) -> bool:
    """Return whether the snapshot shows that the cause is gone. A failed read never does."""
    snapshot = ctx.snapshot
    if snapshot.nodes.value is None or any(pods.value is None for pods in snapshot.pods.values()):
        return False

    if cause.code == FOREIGN_UNCORDON_CODE:
        # The run does not overrule a person who has decided that the node should take pods.
        node = find_node(snapshot, ctx.node.name)
        return is_node_gone(ctx) or (node is not None and node.unschedulable)
    if cause.code == NOT_EVICTABLE_CODE:
        return isinstance(list_pods(ctx.state, snapshot, ctx.node), PodListing)
    if cause.code == ELECTIONS_CODE:
        has_leaders = all(snapshot.find_leader(ensemble) is not None for ensemble in ctx.state.ensembles)
        return has_leaders and election_budget.find_excess_elections(ctx) is None
    if cause.code == NO_LANDING_CODE:
        has_left = find_pod(snapshot, cause.subject, ctx.node.name) is None
        return has_left or fits_elsewhere(ctx, cause.subject)
    if cause.code == _UPDATE_CODE:
        return cause.subject not in ctx.state.observed.surroundings.updates
    return cause not in _list_disruptions(ctx) and (cause.code != "cordon" or snapshot.nodes.is_fresh(ctx.now))


def pause_for_disruption(ctx: StepContext) -> bool:
    """Pause once for each foreign disruption, and return whether the run was paused.

    After a resume, the gates keep reporting the disruption. The run does not pause from the hold of a node until the
    next node, because those steps can only restore capacity, and the node's members may be needed.
    """
    node = ctx.run.node
    if node is None or node.step is NodeStep.HOLD or node.step.is_releasing:
        return False

    # An update can deadlock on a member that only this node can take.
    updates = _list_updates(ctx) if _is_change_ahead(ctx) and not _has_waiting_member(ctx) else []
    for reason in (*updates, *_list_disruptions(ctx)):
        if ctx.mark_reported(reason):
            pause_run(ctx, reason, "Resume when that disruption is over", code="disruption")
            return True
    return False


def _list_updates(ctx: StepContext) -> list[PauseReason]:
    names = sorted(ctx.state.observed.surroundings.updates)
    return [PauseReason(_UPDATE_CODE, name, UnplannedEvent(UnplannedKind.UPDATE, name).describe()) for name in names]


def _list_disruptions(ctx: StepContext) -> list[PauseReason]:
    node = ctx.run.node
    evicted = ctx.state.drain.evicted
    is_drained = node is not None and node.step is not NodeStep.CORDON and not _is_change_ahead(ctx)
    drained = ctx.node.name if is_drained else ""
    waived = list_waived_nodes((node.name for node in ctx.run.nodes), ctx.run.plan.options)

    disruptions: list[PauseReason] = []
    for ensemble in ctx.state.ensembles:
        disruptions += find_foreign_disruptions(ctx.snapshot, ensemble, evicted, drained, waived)
    return [*disruptions, *find_foreign_drains(ctx)]


def _is_change_ahead(ctx: StepContext) -> bool:
    """Return whether the current node has yet to be cordoned, or has a pod left to evict."""
    node = ctx.node
    has_pods = not ctx.state.drain.pods_listed or any(pod.step.awaits_eviction for pod in node.pods)
    return node.step.is_untouched or (node.step is NodeStep.DRAIN and has_pods)


def _has_waiting_member(ctx: StepContext) -> bool:
    """Return whether a member cannot be scheduled while the run has the current node cordoned."""
    return ctx.node.cordoned_by_us and any(pod.is_unschedulable for pod in ctx.list_member_pods())


def on_foreign_uncordon(ctx: StepContext, text: str) -> None:
    """Start the current node over. Pause first, unless it was already without the run's cordon at the resume."""
    name = ctx.node.name
    ctx.update(intent=None)
    ctx.update_drain(pods_listed=False)
    ctx.enter_node_step(NodeStep.ACQUIRE)
    if ctx.state.cordon.accepted_uncordon == name:
        ctx.note("not-drained", f"{name} is no longer cordoned. Cordoning and draining it again")
    else:
        pause_run(ctx, PauseReason(FOREIGN_UNCORDON_CODE, name, text), "Resume to cordon and drain it again")
    ctx.update_cordon(accepted_uncordon="")
