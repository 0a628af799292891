"""The pure state machine of a run: `step(state, input, now) -> (state, effects)`.

At most one read or change is in flight. Every change is decided on the snapshot read right before it, and is followed
by another snapshot. An unknown outcome is therefore resolved by reading, never by sending the change again blindly. An
uncordon that the user requests may use the last snapshot while that is still valid evidence. A group of evictions of
ordinary pods counts as one change.
"""

from collections.abc import Sequence
from typing import cast

from zktui.core.interfaces import EvictionReceipt, Reply, Success
from zktui.core.kube.objects import Lease, Node
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.drain import evict, give_back, ordinary_pods, unknown_servers
from zktui.maintenance.engine.ensembles.data_check import check_data, fail_if_data_differs
from zktui.maintenance.engine.ensembles.diagnosis import report_causes
from zktui.maintenance.engine.ensembles.down_members import release_failed_members
from zktui.maintenance.engine.ensembles.observe import list_unproven_successors, observe
from zktui.maintenance.engine.ensembles.quorum_tracker import has_unidentified_member
from zktui.maintenance.engine.hold import check_waits, exec_steps, hold_step, until
from zktui.maintenance.engine.hold.node_heartbeat import find_node_to_watch, track_heartbeat
from zktui.maintenance.engine.lifecycle import election_budget, lease_renewal, open_question
from zktui.maintenance.engine.lifecycle.finish import (
    close_run,
    complete_run,
    end_run,
    on_released,
    release_leases,
    set_outcome,
)
from zktui.maintenance.engine.lifecycle.outcome import TAKEN_OVER_CODE
from zktui.maintenance.engine.lifecycle.pause import advance_pause, pause_for_disruption
from zktui.maintenance.engine.nodes import cordon_owner, protection
from zktui.maintenance.engine.nodes.baseline import track_baseline, track_ready_periods
from zktui.maintenance.engine.nodes.node_health import track_health
from zktui.maintenance.engine.poll_interval import compute_poll_delay
from zktui.maintenance.engine.requests import extra_uncordons, remediate
from zktui.maintenance.engine.requests.commands import advance_skip, apply_command
from zktui.maintenance.engine.stalls import fail_if_stalled
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import CommandKind, NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.rules.exec_checks import is_outage_accepted
from zktui.maintenance.rules.waived_ensembles import list_silent_ensembles
from zktui.maintenance.state.effects import (
    AnnotateNode,
    CommandInput,
    CordonNode,
    CreateLease,
    Effect,
    EvictionRepliesInput,
    EvictPod,
    ExecEndedInput,
    Input,
    JournalFailureInput,
    QuestionInput,
    ReadSnapshot,
    ReplyInput,
    SnapshotInput,
    StartInput,
    TimerInput,
    UpdateLease,
)
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.journal import IN_DOUBT_OUTCOME
from zktui.maintenance.state.journal_metadata import plan_to_json
from zktui.maintenance.state.run_state import MachineState, StepContext
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.holder import MAX_RENEWAL_AGE
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace
from zktui.util.text import summarize_names

HELD_STEPS = (NodeStep.HOLD, NodeStep.UNCORDON)
"""The steps that remove nothing from the cluster and can only lead to restored capacity."""


def create_state(run_id: str, plan: Plan, ensembles: Sequence[Ensemble], holder: str, note: str = "") -> MachineState:
    """Return the initial state, whose first input must be `StartInput`. `holder` must be unique to this run."""
    nodes = tuple(NodeRun(node.name, node.uid) for node in plan.nodes)
    return MachineState(Run(run_id, plan, nodes=nodes, note=note), tuple(ensembles), holder)


def step(state: MachineState, event: Input, now: float) -> tuple[MachineState, tuple[Effect, ...]]:
    """Apply one input, and return the next state and its effects. The function is pure, and `now` is monotonic.

    The effects must be carried out in order, and a change only after the preceding `AppendEvent` is stored.
    """
    ctx = StepContext(state, now)
    if not state.run.status.has_ended:
        _dispatch(ctx, event)
    return ctx.state, tuple(ctx.effects)


def _dispatch(ctx: StepContext, event: Input) -> None:
    match event:
        case StartInput():
            _start(ctx)
        case SnapshotInput():
            _record_snapshot(ctx, event)
            _on_snapshot(ctx)
        case ReplyInput():
            _on_reply(ctx, event)
            _continue_after_reply(ctx, event)
        case EvictionRepliesInput(replies):
            _end_change(ctx)
            ordinary_pods.on_replies(ctx, replies)
            _complete_pause(ctx)
        case CommandInput(command):
            apply_command(ctx, command)
            if command.kind is CommandKind.UNCORDON:
                _uncordon_now(ctx)
        case QuestionInput(is_open):
            open_question.set_question_open(ctx, is_open=is_open)
        case ExecEndedInput(result):
            exec_steps.on_command_ended(ctx, result)
        case TimerInput():
            pass
        case JournalFailureInput(reason):
            _on_journal_failure(ctx, reason)
            return

    ctx.update_run(release_locked=hold_step.get_release_delay(ctx) > 0)
    _schedule_next(ctx, read_now=not isinstance(event, SnapshotInput) and not _is_hold_renewal(ctx, event))


def _record_snapshot(ctx: StepContext, event: SnapshotInput) -> None:
    """Store the snapshot and update everything that the run tracks, without sending anything."""
    previous = ctx.state.snapshot
    read = ctx.state.pending_effect
    scope = read.scope if isinstance(read, ReadSnapshot) else None
    ctx.update(pending_effect=None, snapshot=event.snapshot, scope=scope)
    if not ctx.state.start.timestamp and ctx.run.started_at is not None:
        ctx.update(start=replace(ctx.state.start, timestamp=ctx.state.to_timestamp(ctx.run.started_at)))

    protection.track_protection(ctx)
    if ctx.state.closing is not None:
        return  # The outcome is already in the journal, and the released Lease must agree with it.

    open_question.restart_delayed_waits(ctx)
    check_data(ctx)
    track_baseline(ctx, previous)
    track_ready_periods(ctx)
    track_health(ctx)
    track_heartbeat(ctx)
    observe(ctx)
    report_causes(ctx, event.lookups)
    release_failed_members(ctx)
    fail_if_data_differs(ctx)


def _start(ctx: StepContext) -> None:
    """Start a new run, or continue a resumed run from the state in its Lease."""
    run = ctx.run
    started = run.started_at if run.started_at is not None else ctx.now
    ctx.update_run(status=RunStatus.RUNNING, started_at=started, message="Reading the cluster state")

    if ctx.state.start.resume_message:
        _journal_resume(ctx)
    names = summarize_names(node.name for node in run.nodes)
    ctx.record(JournalKind.PLAN, f"Maintenance of {names}", data=plan_to_json(ctx.state))
    _journal_opening_notes(ctx)

    exec_steps.attach_to_command(ctx)


def _journal_resume(ctx: StepContext) -> None:
    start = ctx.state.start
    ctx.record(JournalKind.NOTE, start.resume_message, data={"resumes": ctx.run.id, "part": start.part})
    for pod in ctx.state.iter_pods():
        if pod.step is PodStep.EVICT:
            text = f"{ctx.name_pod(pod.key)}: {pod.note}"
            ctx.record(JournalKind.NOTE, text, pod.key, {"outcome": IN_DOUBT_OUTCOME}, routine=not pod.is_server)


def _journal_opening_notes(ctx: StepContext) -> None:
    run = ctx.run
    for node in run.nodes:
        if node.finished_by:
            ctx.note("node-finished-elsewhere", f"Skipping {node.name}: run {node.finished_by} has finished it")
    for node in run.nodes:
        if node.has_unknown_cordon:
            cordon_owner.note_unknown_cordon(ctx, node.name)

    for finding in ctx.state.start.warnings:
        ctx.note(finding.code, f"Warning: {finding.text}")
    if run.note:
        ctx.record(JournalKind.NOTE, f"Note from {ctx.user}: {run.note}", data={"note": run.note})


def _schedule_next(ctx: StepContext, *, read_now: bool) -> None:
    """Ensure that the run continues with an effect in flight, its end, an immediate snapshot or a timer."""
    if ctx.run.status.has_ended or ctx.state.pending_effect is not None:
        return
    if ctx.run.stopping_command:
        return  # its result follows within 10 s, and belongs in the released Lease

    if ctx.state.closing is None and ctx.run.aborting:
        close_run(ctx, RunStatus.ABORTED, ctx.run.reason)
    if ctx.state.closing is not None:
        release_leases(ctx)
    elif read_now or _needs_wider_snapshot(ctx):
        ctx.request_snapshot(_build_scope(ctx))
    else:
        ctx.set_timer(compute_poll_delay(ctx))


def _needs_wider_snapshot(ctx: StepContext) -> bool:
    """Return whether the current step needs data that the latest snapshot's scope did not include."""
    scope = ctx.state.scope
    needed = _build_scope(ctx)
    if scope is None:
        return True

    missing = (
        needed.for_drain_filters and not scope.for_drain_filters,
        needed.for_gates and not scope.for_gates,
        needed.for_gates and needed.configs and not scope.configs,
        needed.for_gates and needed.uncached and not scope.uncached,
        needed.uncached_node_pods and not scope.uncached_node_pods,
    )
    return any(missing) or needed.nodes != scope.nodes or not scope.checks.covers(needed.checks)


def _is_hold_renewal(ctx: StepContext, event: Input) -> bool:
    """Return whether the input only confirms a Lease write during a hold.

    No snapshot follows immediately, so that the user's uncordon command does not find a read in flight.
    """
    if not isinstance(event, ReplyInput):
        return False
    renewed = isinstance(event.change, UpdateLease) and isinstance(event.reply, Success)
    return renewed and _is_holding(ctx) and ctx.run.status is RunStatus.RUNNING and not _needs_wider_snapshot(ctx)


def _is_holding(ctx: StepContext) -> bool:
    node = ctx.run.node
    return node is not None and node.step is NodeStep.HOLD and not exec_steps.is_start_due(ctx.state)


def _build_scope(ctx: StepContext) -> SnapshotScope:
    """Return the scope of the next snapshot, based on the run's current step."""
    state = ctx.state
    node = ctx.run.node
    lacks_lease = any(namespace not in state.leases.held for namespace in state.namespaces)
    starts_command = exec_steps.is_start_due(state) and ctx.run.check_wait is None
    decides_change = lacks_lease or remediate.has_pending_remediation(state) or starts_command
    uncached = decides_change or evict.is_eviction_imminent(ctx)

    if remediate.has_pending_remediation(state):
        needs_configs = remediate.needs_quorum(remediate.get_requested_action(state))
    elif starts_command and any(is_outage_accepted(ctx.node, ensemble) for ensemble in state.ensembles):
        # The command must be able to start during an accepted outage, in which the configuration query takes seconds
        # and would outdate all other evidence.
        needs_configs = False
    else:
        needs_configs = uncached or not _is_draining_ordinary_pods(ctx)

    current_name = node.name if node is not None else ""
    names = [current_name, *state.requests.extra_uncordons[:1], *until.list_successor_nodes(state)]
    scope = SnapshotScope(
        state.ensembles,
        nodes=tuple(dict.fromkeys(filter(None, names))),
        for_gates=decides_change or state.pause.cause is not None,
        uncached=uncached,
        configs=needs_configs,
        for_drain_filters=starts_command,
        leaders=frozenset(leader.uid for leader in state.observed.leaders.values()),
        caught_up=frozenset(state.observed.stable_periods),
        sync_uids=list_unproven_successors(ctx) if state.snapshot is not None else frozenset(),
        compares_data=ctx.run.plan.options.compares_data,
        node_lease=find_node_to_watch(state),
        uncached_node_pods=starts_command,
        statefulsets=True,
        all_nodes=True,
        checks=check_waits.build_check_scope(ctx),
        without_config=list_silent_ensembles(state),
        moving_nodes=frozenset(later.name for later in ctx.run.nodes if not later.step.is_finished),
    )

    if node is not None:
        scope = evict.add_restart_facts(ctx, scope)
        scope = give_back.widen_scope(ctx, _build_scope_for_node(state, node, scope))
    return unknown_servers.widen_scope(state, scope)


def _is_draining_ordinary_pods(ctx: StepContext) -> bool:
    """Return whether the next snapshot decides only on ordinary pods, which must not wait for the servers."""
    node = ctx.run.node
    if node is None or node.step is not NodeStep.DRAIN or ctx.state.pause.cause is not None:
        return False
    return bool(node.remaining_ordinary_pods) and not evict.is_member_next(ctx)


def _build_scope_for_node(state: MachineState, node: NodeRun, scope: SnapshotScope) -> SnapshotScope:
    """Adapt the run's scope to the step of its current node."""
    is_draining = node.step is NodeStep.DRAIN
    is_held = node.step in HELD_STEPS
    needs_pod_list = is_draining and not state.drain.pods_listed
    # A held node's member waits only for the uncordon, which the configuration query would delay.
    is_stuck = not is_held and any(pod.member and pod.step is PodStep.UNSCHEDULABLE for pod in node.pods)
    awaits_quorum = node.step is NodeStep.DRAINED and bool(node.note)
    lacks_config = awaits_quorum and len(state.observed.configs) < len(state.ensembles)
    lacks_config = lacks_config or has_unidentified_member(state)

    planned = (state.find_planned_member(pod, node.name) for pod in node.pods if pod.member)
    destinations: list[str] = []
    for member in filter(None, planned):
        destinations += member.placement.nodes

    return replace(
        scope,
        for_gates=scope.for_gates or is_stuck or lacks_config or _has_gate_ahead(state, node),
        preferred_nodes=tuple(dict.fromkeys(destinations)),
        for_drain_filters=scope.for_drain_filters or needs_pod_list or node.step.is_untouched,
        namespaces=frozenset(pod.key.namespace for pod in node.pods if is_draining and _needs_budgets(pod)),
        count_znodes=any(pod.watermark is not None for pod in node.pods),
        uncached_node_pods=scope.uncached_node_pods or needs_pod_list,
        all_nodes=is_held or node.step is NodeStep.REJOIN,
    )


def _needs_budgets(pod: PodRun) -> bool:
    """Return whether the PDBs of another pod's namespace matter. An ordinary pod's first eviction ignores them."""
    if pod.unknown_server is not None:
        return pod.step.may_need_eviction
    return not pod.member and pod.step in (PodStep.GATE, PodStep.EVICT)


def _has_gate_ahead(state: MachineState, node: NodeRun) -> bool:
    """Return whether a gate must be evaluated next.

    None is due while an evicted pod terminates, so a dying leader is not queried for its configuration.
    """
    if node.step is NodeStep.DRAIN:
        has_pending = any(pod.step.may_need_eviction for pod in node.pods)
        return not state.drain.pods_listed or (has_pending and not unknown_servers.has_pending_servers(state))
    return node.step in (NodeStep.PENDING, NodeStep.ACQUIRE, NodeStep.CORDON)


def _on_snapshot(ctx: StepContext) -> None:
    """Maintain the Leases and take the next step. If that sends no change, save the progress in the Lease."""
    if ctx.state.closing is not None:
        lease_renewal.resolve_unconfirmed_leases(ctx)
        return
    if ctx.run.aborting or fail_if_stalled(ctx):
        return

    has_leases = lease_renewal.ensure_leases(ctx)
    if ctx.state.pending_effect is None and ctx.state.closing is None:
        _advance(ctx, has_leases=has_leases)
    if has_leases and ctx.state.pending_effect is None and ctx.state.closing is None:
        lease_renewal.save_progress(ctx)


def _advance(ctx: StepContext, *, has_leases: bool) -> None:
    """Pause for foreign disruptions, or else advance the current node."""
    if ctx.state.start.abandoning:
        if has_leases:
            exec_steps.stop_command(ctx)
            reason = "Abandoned" if ctx.run.stopping_command else "Run discarded without further changes"
            close_run(ctx, RunStatus.ABORTED, reason)
        return
    if ctx.state.start.resume_message and not ctx.state.leases.acquired:
        return  # another process that resumes the run at the same time may acquire the Lease first

    if give_back.advance_give_back(ctx, has_leases=has_leases):
        return
    if ctx.run.status is RunStatus.PAUSED:
        advance_pause(ctx)
        return

    if advance_skip(ctx):
        return
    if (
        remediate.advance_remediation(ctx, has_leases=has_leases)
        or extra_uncordons.advance(ctx, has_leases=has_leases)
        or pause_for_disruption(ctx)
    ):
        return

    if has_leases and (change := protection.find_change(ctx)) is not None:
        if lease_renewal.announce_intent(ctx, IntentVerb.ANNOTATE, change.request.node.name):
            protection.send_change(ctx, change)
        return

    if ctx.run.node is not None:
        node_steps.advance_node(ctx, has_leases=has_leases)
    idle = ctx.state.pending_effect is None and ctx.state.closing is None
    if idle and ctx.run.node is None and not check_waits.wait_for_recovery(ctx):
        complete_run(ctx)


SNAPSHOT_REUSE_WINDOW = 1.0
"""Seconds for which a snapshot read before a Lease renewal can still decide the change that the renewal announces."""
_SNAPSHOT_REUSE_STEPS = (NodeStep.ACQUIRE, NodeStep.DRAINED, NodeStep.HOLD)


def _continue_after_reply(ctx: StepContext, event: ReplyInput) -> None:
    """Continue with the previous snapshot once the Lease announces the next change, or the last node is uncordoned.

    This never leads to an eviction or to the start of the --exec command. The cluster is always read between their
    announcement and the action itself.
    """
    state = ctx.state
    run = ctx.run
    if not _can_continue(ctx) or not isinstance(event.reply, Success) or exec_steps.is_start_due(state):
        return

    time_for_all_leases = (ctx.now - event.reply.at) * len(state.namespaces)
    if isinstance(event.change, UpdateLease) and time_for_all_leases > MAX_RENEWAL_AGE:
        return  # renewals would follow each other without a snapshot, and so without a time limit

    if state.requests.extra_uncordons:
        if isinstance(event.change, UpdateLease) and _holds_all_leases(ctx):
            extra_uncordons.advance(ctx, has_leases=True)
        return
    if state.intent is not None and state.intent.verb == IntentVerb.ANNOTATE:
        return  # its patch depends on the node's annotations, which the next snapshot shows
    if run.node is None:
        if not check_waits.wait_for_recovery(ctx):
            complete_run(ctx)
        return

    is_recent = state.snapshot is not None and ctx.now - state.snapshot.at <= SNAPSHOT_REUSE_WINDOW
    # The uncordon step applies its own rule to the age of the node's data.
    reusable = run.node.step is NodeStep.UNCORDON or (is_recent and run.node.step in _SNAPSHOT_REUSE_STEPS)
    if not (isinstance(event.change, UpdateLease) and _holds_all_leases(ctx) and reusable):
        return
    # A time limit may have passed since the snapshot. The node's step would then end the run with the node cordoned.
    if not give_back.advance_give_back(ctx, has_leases=True):
        node_steps.advance_node(ctx, has_leases=True)


def _can_continue(ctx: StepContext) -> bool:
    """Return whether the run is active, with no effect in flight and no request that needs a new snapshot."""
    state = ctx.state
    run = ctx.run
    busy = state.pending_effect is not None or state.closing is not None or run.aborting
    has_request = remediate.has_pending_remediation(state) or state.requests.skipping or state.start.abandoning
    return run.status is RunStatus.RUNNING and not (busy or has_request)


def _holds_all_leases(ctx: StepContext) -> bool:
    return all(namespace in ctx.state.leases.renewed_at for namespace in ctx.state.namespaces)


def _uncordon_now(ctx: StepContext) -> None:
    """Start the uncordon that the user requested without waiting for another snapshot.

    The last snapshot is used while it is valid evidence. The Lease is renewed before the change, and the request
    carries the node's resourceVersion, so that it overrides neither another run nor someone else's cordon.
    """
    node = ctx.run.node
    if node is None or node.step is not NodeStep.UNCORDON or ctx.state.snapshot is None or not _can_continue(ctx):
        return
    if _holds_all_leases(ctx):
        node_steps.advance_node(ctx, has_leases=True)


def _on_reply(ctx: StepContext, event: ReplyInput) -> None:
    """Apply the reply to a change, including a missing response. The next change waits for a snapshot."""
    _end_change(ctx)
    change = event.change
    if ctx.state.closing is not None and isinstance(change, UpdateLease):
        on_released(ctx, change, cast(Reply[Lease], event.reply))
        return

    if isinstance(change, CordonNode | AnnotateNode) and isinstance(event.reply, Success):
        protection.record_protection(ctx, cast(Node, event.reply.value))

    match change:
        case EvictPod():
            election_budget.add_election_cost(ctx, change, event.reply)
            evict.on_reply(ctx, change, cast(Reply[EvictionReceipt], event.reply))
        case CordonNode():
            node_steps.on_cordon_reply(ctx, change, cast(Reply[Node], event.reply))
        case CreateLease() | UpdateLease():
            lease_renewal.on_reply(ctx, change, cast(Reply[Lease], event.reply))
        case AnnotateNode() if RUN_ANNOTATION not in change.annotations:
            protection.on_reply(ctx, change, cast(Reply[Node], event.reply))
        case AnnotateNode():
            node_steps.on_annotate_reply(ctx, change, cast(Reply[Node], event.reply))
        case _:
            remediate.on_reply(ctx, change, event.reply)

    if not isinstance(change, CreateLease | UpdateLease):
        ctx.update(intent=None)
        is_active = ctx.run.status is RunStatus.RUNNING and not ctx.run.pausing and not ctx.run.aborting
        if isinstance(change, CordonNode) and change.unschedulable and is_active and ctx.state.closing is None:
            node_steps.announce_first_eviction(ctx)
    _complete_pause(ctx)


def _end_change(ctx: StepContext) -> None:
    ctx.update(pending_effect=None)
    ctx.update_run(in_flight="")


def _complete_pause(ctx: StepContext) -> None:
    """Begin the pause that the user requested while a change was in flight."""
    if ctx.run.pausing:
        ctx.update_run(pausing=False, status=RunStatus.PAUSED, message="Paused", reason="", reason_code="")


def _on_journal_failure(ctx: StepContext, reason: str) -> None:
    """End the run. Without a journal it makes no more changes, even to its Lease, which expires."""
    reason = reason.rstrip(".")
    ctx.update(closing=RunStatus.FAILED, pending_effect=None)
    # After a takeover, the cordons belong to another process, and only the earlier reason names them.
    set_outcome(ctx, f"{reason}. {ctx.run.reason}" if ctx.run.reason_code == TAKEN_OVER_CODE else reason)
    ctx.update_run(reason=reason, reason_code="journal-error")
    end_run(ctx)
