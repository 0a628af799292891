"""The handlers for the steps of the current node. Each is called with a fresh snapshot and no effect in flight."""

from collections.abc import Callable

from zktui.core.advice import command_hints
from zktui.core.interfaces import NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine.drain import evict, give_back, members_first, ordinary_pods, unknown_servers
from zktui.maintenance.engine.hold import check_waits, hold_step, node_heartbeat
from zktui.maintenance.engine.lifecycle import election_budget, lease_renewal, open_question
from zktui.maintenance.engine.lifecycle.finish import fail_on_timeout, fail_run
from zktui.maintenance.engine.lifecycle.pause import on_foreign_uncordon, pause_run, pause_unless_acknowledged
from zktui.maintenance.engine.nodes import cordon_owner, node_health, protection
from zktui.maintenance.engine.nodes.baseline import record_baseline
from zktui.maintenance.engine.nodes.manual_cordon import describe_cordon_reply
from zktui.maintenance.engine.nodes.pod_list import (
    NOT_EVICTABLE_CODE,
    ListingError,
    ListingFailure,
    PodListing,
    list_pods,
)
from zktui.maintenance.engine.requests import extra_uncordons
from zktui.maintenance.model.options import NO_HOLD
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep
from zktui.maintenance.rules.exec_checks import missing_quorum_reason
from zktui.maintenance.state.effects import AnnotateNode, CordonNode
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.node_annotations import (
    AnnotationPatch,
    build_cordon_annotations,
    build_uncordon_annotations,
    get_cordon_run_id,
)
from zktui.maintenance.state.run_state import StepContext, describe_gone_node, find_node, find_pod, is_node_gone
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.foreign_disruptions import list_waived_nodes
from zktui.safety.gates.phrases import describe_not_ready_node
from zktui.safety.gates.repairs import find_discard_action
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import is_outcome_unknown
from zktui.safety.model.gate import Gate, GateName
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.safety.model.pause_reason import PauseReason
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

MAX_CORDON_ATTEMPTS = 5
NOT_READY_TIMEOUT = 180.0
"""Seconds to wait for the next node. After a restart of the API server, healthy nodes can be NotReady for a minute."""


def advance_node(ctx: StepContext, *, has_leases: bool) -> None:
    """Run the handler for the current node's step. Without `has_leases`, only steps that need no Lease run."""
    step = ctx.node.step
    if step.is_untouched:
        _step_acquire(ctx, has_leases=has_leases)
    elif step is NodeStep.DRAINED:
        _step_drained(ctx, has_leases=has_leases)
    elif step is NodeStep.HOLD:
        _step_hold(ctx, has_leases=has_leases)
    elif has_leases or step is NodeStep.REJOIN:
        _STEP_HANDLERS[step](ctx)


def _on_node_gone(ctx: StepContext) -> None:
    """Skip a node that no longer exists, but first wait for its members, on which the next node's gates depend."""
    ctx.update_node(cordoned_by_us=False)
    ctx.note("node-gone", f"{describe_gone_node(ctx)}; nothing to drain")
    if any(pod.member and pod.step.is_down for pod in ctx.node.pods):
        ctx.enter_node_step(NodeStep.REJOIN, describe_gone_node(ctx))
    else:
        ctx.enter_node_step(NodeStep.SKIPPED, describe_gone_node(ctx))
        ctx.move_to_next_node()


def _step_acquire(ctx: StepContext, *, has_leases: bool) -> None:
    """Classify the pods and pass the first gates, then cordon the node once the Leases are held."""
    if check_waits.wait_for_recovery(ctx):
        return
    if _reorder_nodes(ctx):
        return  # another node is now current, and the snapshot does not cover it
    if ctx.node.step is NodeStep.PENDING:
        _begin_node(ctx)

    if not _prepare_node(ctx) or _wait_for_foreign_cordon(ctx) or check_waits.wait_before_cordon(ctx):
        return
    if not evict.can_start_drain(ctx):
        return

    observed = find_node(ctx.snapshot, ctx.node.name)
    if not has_leases or observed is None:
        return
    if _pause_for_elections(ctx):
        return

    if observed.unschedulable:
        _on_already_cordoned(ctx, observed)
    else:
        _cordon_once_announced(ctx, observed)


def _begin_node(ctx: StepContext) -> None:
    ctx.update_drain(pods_listed=False)
    ctx.update_cordon(attempts=0, retry_at=ctx.now)
    ctx.enter_node_step(NodeStep.ACQUIRE)
    ctx.record(JournalKind.ACQUIRE, f"Starting {ctx.node.name} (node {ctx.run.current + 1}/{len(ctx.run.nodes)})")


def _cordon_once_announced(ctx: StepContext, observed: Node) -> None:
    name = ctx.node.name
    if ctx.now < ctx.state.cordon.retry_at or open_question.wait_for_answer(ctx):
        return
    if not lease_renewal.announce_intent(ctx, IntentVerb.CORDON, name):
        return

    ctx.enter_node_step(NodeStep.CORDON)
    ctx.set_message(f"Cordoning {name}")
    patch = build_cordon_annotations(observed, ctx.run.id, keep_node=protection.is_needed_at_cordon(ctx))
    change = CordonNode(observed, unschedulable=True, annotations=patch)
    ctx.send(change, JournalKind.CORDON, f"Cordoning {name}", routine=True)


def _wait_for_foreign_cordon(ctx: StepContext) -> bool:
    """Return True while someone else's cordon would keep the command from starting, so that a drain is pointless."""
    name = ctx.node.name
    options = ctx.run.plan.options
    observed = find_node(ctx.snapshot, ctx.node.name)
    key = WaitKey(Awaited.FOREIGN_UNCORDON, name)
    if options.exec is None or observed is None or not observed.unschedulable or ctx.has_own_cordon(observed):
        ctx.end_wait(key)
        return False

    whose = "the" if ctx.node.has_unknown_cordon else "someone else's"
    reason = f"Waiting for {whose} cordon of {name} to be lifted. The command runs only under this run's cordon"
    ctx.set_message(reason)
    if ctx.start_wait_once(key):
        ctx.note("already-cordoned", reason)
    _fail_at_limit(ctx, key, reason)
    return True


def _fail_at_limit(ctx: StepContext, key: WaitKey, reason: str) -> None:
    options = ctx.run.plan.options
    if options.timeout > 0:
        limit = options.timeout
        flag = "--timeout"
    else:
        limit = options.hold_timeout
        flag = "--hold-timeout"

    if 0 < limit <= ctx.get_wait_time(key):
        ctx.update_run(blocked=True)
        fail_run(ctx, "timeout", f"Timed out after {format_duration(limit)} ({flag}). {reason}")


def _pause_for_elections(ctx: StepContext) -> bool:
    """Pause once for each distinct excess of elections over the plan. Return whether the run was paused."""
    reason = election_budget.find_excess_elections(ctx)
    return reason is not None and pause_unless_acknowledged(ctx, reason, "elections-accepted")


def _on_already_cordoned(ctx: StepContext, observed: Node) -> None:
    cordon_owner.resolve_unconfirmed_cordon(ctx, observed)
    if not ctx.node.cordoned_by_us and not ctx.node.has_unknown_cordon:
        run_id = get_cordon_run_id(observed)
        author = f"run {run_id}" if run_id else "someone else"
        ctx.note("already-cordoned", f"{observed.name} was already cordoned by {author}, and will stay cordoned")
    _enter_drain(ctx)


def _prepare_node(ctx: StepContext) -> bool:
    """Check that the node exists and is Ready, and classify its pods. Return False unless all of that succeeded."""
    node = ctx.node
    observation = ctx.snapshot.target_nodes.get(node.name)
    if observation is None or ctx.state.scope is None or not ctx.state.scope.for_drain_filters:
        return False
    if is_node_gone(ctx):
        _on_node_gone(ctx)
        return False
    if observation.value is None:
        _wait_for_snapshot(ctx, observation.reason)
        return False
    return not _wait_until_ready(ctx, observation.value) and _refresh_pods(ctx)


def _wait_until_ready(ctx: StepContext, observed: Node) -> bool:
    """Return True while the node is NotReady. The run fails after `NOT_READY_TIMEOUT`, or a shorter --timeout."""
    key = WaitKey(Awaited.NODE_READY, observed.name)
    reason = describe_not_ready_node(observed.name)
    if observed.ready is True:
        ctx.end_wait(key)
        return False

    limit = min(NOT_READY_TIMEOUT, ctx.run.plan.options.timeout or NOT_READY_TIMEOUT)
    ctx.set_message(f"{reason}. Waiting up to {format_duration(limit)} for it to become Ready")
    if ctx.start_wait_once(key):
        ctx.note("awaiting-node", ctx.run.message)
    if ctx.get_wait_time(key) >= limit:
        fail_run(ctx, "node-not-ready", reason)
    return True


def announce_first_eviction(ctx: StepContext) -> None:
    """Announce the first eviction in the Lease right after the cordon, so that a single snapshot can decide it."""
    node = ctx.run.node
    if ctx.state.requests.is_question_open:
        return
    if node is not None and node.step is NodeStep.DRAIN and ctx.state.pending_effect is None:
        evict.announce_first_eviction(ctx)


def _refresh_pods(ctx: StepContext) -> bool:
    """List and classify the node's pods. If that is not possible, fail, pause or wait, and return False."""
    listing = list_pods(ctx.state, ctx.snapshot, ctx.node)
    if isinstance(listing, ListingError):
        if listing.failure is ListingFailure.NEEDS_REVIEW:
            fail_run(ctx, "unreviewed-ensemble", listing.text)
        elif listing.failure is ListingFailure.NEEDS_USER and ctx.run.status is RunStatus.RUNNING:
            cause = PauseReason(NOT_EVICTABLE_CODE, ctx.node.name, listing.text)
            pause_run(ctx, cause, "Move or delete that pod, then resume")
        else:
            _wait_for_snapshot(ctx, listing.text)
        return False

    ctx.end_wait(WaitKey(Awaited.NODE_READ, ctx.node.name))
    _record_new_pods(ctx, listing)
    ctx.update_node(pods=listing.pods)
    record_baseline(ctx)
    return True


def _record_new_pods(ctx: StepContext, listing: PodListing) -> None:
    successors = {moved.successor for moved in ctx.state.iter_pods()}
    for pod in listing.new_pods:
        if pod.key in successors:
            text = f"{ctx.name_pod(pod.key)} moved to {ctx.node.name} during this run, and will be evicted again"
        else:
            text = f"{ctx.name_pod(pod.key)} is new on {ctx.node.name} since the review, and will also be evicted"
        ctx.note("new-pod", text, pod.key, routine=not pod.is_server)


def _reorder_nodes(ctx: StepContext) -> bool:
    """Move the remaining nodes that host a leader to the end. Return True if that changes the current node.

    The leader may have moved since the review or since this node became current, or may have been unreachable then. A
    node from which a pod was already evicted keeps its place. A leader that blocks the eviction of the other members
    goes first, and so does a node whose termination taint is acknowledged.
    """
    run = ctx.run
    node = ctx.node
    if any(not pod.step.awaits_eviction and pod.step not in (PodStep.IGNORED, PodStep.SKIPPED) for pod in node.pods):
        return False

    blocking_nodes = _find_nodes_with_blocking_leader(ctx)
    terminating = list_waived_nodes((other.name for other in run.nodes), run.plan.options)
    remaining = _sort_remaining_nodes(ctx, blocking_nodes, terminating)
    if remaining == list(run.nodes[run.current :]):
        return False
    ctx.update_run(nodes=(*run.nodes[: run.current], *remaining))
    next_name = remaining[0].name
    if next_name == node.name:
        return False

    ctx.update_named_node(node.name, step=NodeStep.PENDING, pods=(), baseline=None)
    ctx.update_run(check_wait=None)
    was_drained = node.health is not None or node.work is not None
    if node.cordoned_by_us and not was_drained:
        extra_uncordons.add(ctx, node.name)

    if next_name in terminating:
        reason = "another program is waiting to remove it"
    elif next_name in blocking_nodes:
        reason = "its leader blocks the eviction of the other members"
    else:
        reason = "the leader goes last"
    ctx.note("reordered", f"Order changed: {next_name} before {node.name}, because {reason}")
    return True


def _find_nodes_with_blocking_leader(ctx: StepContext) -> set[str]:
    leaders = (ctx.snapshot.find_blocking_leader(ensemble, ctx.now) for ensemble in ctx.state.ensembles)
    return {leader.pod.node for leader in leaders if leader is not None}


def _sort_remaining_nodes(ctx: StepContext, blocking_nodes: set[str], terminating: frozenset[str]) -> list[NodeRun]:
    member_pods = ctx.list_member_pods()
    leader_nodes = {pod.node for pod in member_pods if _is_leader(ctx, pod.uid)} - blocking_nodes
    blocked_nodes = set[str]()
    if blocking_nodes:
        blocked_nodes = {pod.node for pod in member_pods} - blocking_nodes

    def rank(node: NodeRun) -> tuple[bool, bool, bool]:
        return node.name not in terminating, node.name in leader_nodes, node.name in blocked_nodes

    # The sort is stable, so nodes that were planned first because they have no members stay first.
    return sorted(ctx.run.nodes[ctx.run.current :], key=rank)


def _is_leader(ctx: StepContext, uid: str) -> bool:
    report = ctx.snapshot.reports.get(uid)
    return report is not None and report.mode is ServerMode.LEADER and report.is_fresh(ctx.now)


def _step_cordon(ctx: StepContext) -> None:
    """Determine from the node itself whether a cordon with a lost or late reply took effect."""
    observation = ctx.snapshot.target_nodes.get(ctx.node.name)
    if is_node_gone(ctx):
        _on_node_gone(ctx)
    elif observation is not None and observation.value is not None:
        if observation.value.unschedulable:
            _on_already_cordoned(ctx, observation.value)
        else:
            ctx.enter_node_step(NodeStep.ACQUIRE)


def on_cordon_reply(ctx: StepContext, change: CordonNode, reply: Reply[Node]) -> None:
    """Apply the reply to a cordon or an uncordon. A rejection that a retry cannot fix fails the run."""
    name = change.node.name
    is_current = ctx.run.node is not None and ctx.node.name == name
    result = describe_cordon_reply(name, reply, unschedulable=change.unschedulable)
    ctx.record(JournalKind.REPLY, result)

    match reply:
        case Success():
            cordon = ctx.state.cordon
            ctx.update_cordon(unconfirmed=cordon.unconfirmed - {name}, foreign=cordon.foreign - {name})
            if change.unschedulable:
                _on_cordoned(ctx)
            else:
                _on_uncordoned(ctx, name, is_current=is_current)
        case Rejection(code=code) if code not in (404, 409, 429) and code < 500:
            fail_run(ctx, "cordon-rejected", result)
        case _:
            _on_failed_attempt(ctx, change, is_unknown=is_outcome_unknown(reply))


def _on_cordoned(ctx: StepContext) -> None:
    ctx.update_cordon(accepted_uncordon="")
    ctx.update_node(cordoned_by_us=True)
    _enter_drain(ctx)


def _on_uncordoned(ctx: StepContext, name: str, *, is_current: bool) -> None:
    if not is_current:
        extra_uncordons.remove(ctx, name)
        ctx.update_cordon(attempts=0)
        ctx.update_named_node(name, cordoned_by_us=False)
    elif ctx.state.drain.give_back_reason:
        give_back.finish_give_back(ctx)
    else:
        ctx.update_node(cordoned_by_us=False, uncordoned=True)
        _enter_rejoin(ctx)


def _on_failed_attempt(ctx: StepContext, change: CordonNode, *, is_unknown: bool) -> None:
    """Delay the next cordon or uncordon, and fail the run after `MAX_CORDON_ATTEMPTS`."""
    name = change.node.name
    is_cordon = change.unschedulable
    if is_cordon and is_unknown:
        # Assume that the cordon is this run's until a read shows otherwise, so that none goes unreported.
        ctx.update_named_node(name, cordoned_by_us=True)
        ctx.update_cordon(unconfirmed=ctx.state.cordon.unconfirmed | {name})
    if name in ctx.state.requests.confirmed_uncordons:
        extra_uncordons.remove(ctx, name)  # The cordon may no longer be the one that the user saw.

    attempts = ctx.state.cordon.attempts + 1
    ctx.update_cordon(attempts=attempts, retry_at=ctx.now + 0.5 * 2.0**attempts)
    if attempts >= MAX_CORDON_ATTEMPTS:
        verb = "cordon" if is_cordon else "uncordon"
        fail_run(ctx, "cordon-failed", f"Cannot {verb} {name}: {attempts} attempts failed")
    elif is_cordon and not is_unknown:
        ctx.enter_node_step(NodeStep.ACQUIRE)


def on_annotate_reply(ctx: StepContext, change: AnnotateNode, reply: Reply[Node]) -> None:
    """Record the reply to removing the run's annotations from a node that it does not uncordon. There is no retry."""
    node = change.node.name
    match reply:
        case Success():
            result = "succeeded"
        case Rejection(code=code, message=message):
            result = f"rejected: {message} (HTTP {code})"
        case NoResponse(error=reason):
            result = f"got no response ({reason})"
    text = f"Removal of the run's annotations from {node} {result}"
    ctx.record(JournalKind.REPLY, text, routine=isinstance(reply, Success))

    if ctx.run.node is not None and ctx.node.name == node:
        ctx.update_node(cordoned_by_us=False)
        _enter_rejoin(ctx)


def _enter_drain(ctx: StepContext) -> None:
    """Enter DRAIN and reset the gates that allowed the cordon. They are evaluated again for the first member."""
    for pod in ctx.node.pods:
        if pod.step is PodStep.GATE:
            ctx.update_pod(pod.key.uid, step=PodStep.PENDING, gates=(), note="", last_outcome=None)
    ctx.enter_node_step(NodeStep.DRAIN)
    ctx.update_drain(pods_listed=False)


def _step_drain(ctx: StepContext) -> None:
    node = ctx.node
    if is_node_gone(ctx):
        _skip_remaining_pods(ctx)

    observation = ctx.snapshot.target_nodes.get(node.name)
    if observation is None or observation.has_failed:
        _wait_for_snapshot(ctx, observation.reason if observation is not None else "not read yet")
        return
    observed = observation.value
    if observed is not None and not observed.unschedulable and observed.uid == node.uid:
        on_foreign_uncordon(ctx, f"{node.name} was uncordoned by someone else during the drain")
        return

    if not ctx.state.drain.pods_listed and not is_node_gone(ctx):
        if ctx.state.scope is None or not ctx.state.scope.for_drain_filters or not _refresh_pods(ctx):
            return
        ctx.update_drain(pods_listed=True)
        ordinary_pods.begin_drain(ctx)
        members_first.begin_drain(ctx)

    # This comes first, because counting many workloads can take longer than the node's data stays fresh.
    if check_waits.wait_for_ready_counts(ctx):
        return
    if not observation.is_fresh(ctx.now) and any(pod.step.awaits_eviction for pod in ctx.node.pods):
        # The cordon may have been removed, so an evicted pod could be scheduled here again.
        _wait_for_snapshot(ctx, "node data is stale; refreshing")
        return
    ctx.end_wait(WaitKey(Awaited.NODE_READ, ctx.node.name))

    if evict.advance_drain(ctx):
        ctx.enter_node_step(NodeStep.DRAINED)
        ctx.record(JournalKind.DRAINED, f"{node.name} drained", routine=_is_awaited(ctx))
        node_health.start_tracking(ctx)
        _step_drained(ctx, has_leases=True)


def _wait_for_snapshot(ctx: StepContext, reason: str) -> None:
    """Wait for a snapshot that is good enough to decide on, under the same --timeout as a pod."""
    ctx.set_message(f"Waiting to drain {ctx.node.name}: {reason}")
    key = WaitKey(Awaited.NODE_READ, ctx.node.name)
    ctx.start_wait_once(key)
    fail_on_timeout(ctx, key, f" waiting to drain {ctx.node.name}: {reason}")


def _skip_remaining_pods(ctx: StepContext) -> None:
    """Skip the pods not yet evicted, because the planned node no longer exists."""
    for pod in ctx.node.pods:
        if pod.step.awaits_eviction:
            text = f"{ctx.name_pod(pod.key)} not evicted: {describe_gone_node(ctx)}"
            ctx.note("node-gone", text, pod.key, routine=not pod.is_server)
            ctx.update_pod(pod.key.uid, step=PodStep.SKIPPED, gates=(), note=describe_gone_node(ctx))


def _is_awaited(ctx: StepContext) -> bool:
    """Return whether a person or a command is to work on the drained node."""
    return ctx.run.plan.options.hold != NO_HOLD or ctx.run.plan.options.has_work


def _step_drained(ctx: StepContext, *, has_leases: bool) -> None:
    """Wait for the members that moved to other nodes, and for quorum. Then hold.

    Members that need the uncordon are not awaited, nor are those that were already down.
    """
    name = ctx.node.name
    observed = find_node(ctx.snapshot, name)
    is_awaited = _is_awaited(ctx)
    if is_awaited and observed is not None and observed.uid == ctx.node.uid and not observed.unschedulable:
        on_foreign_uncordon(ctx, f"{name} was uncordoned by someone else before it was ready for maintenance")
        return

    if pending := [pod for pod in ctx.node.pods if _is_awaited_before_hold(pod)]:
        _wait_for_rejoin(ctx, pending)
        return

    reason = "" if is_node_gone(ctx) else missing_quorum_reason(ctx, ctx.run.nodes)
    if reason and is_awaited:
        _wait_for_quorum(ctx, reason)
    elif reason:  # Nobody waits to work on the node, and its uncordon may restore quorum.
        ctx.enter_node_step(NodeStep.UNCORDON)
        advance_node(ctx, has_leases=has_leases)
    else:
        hold_step.enter_hold(ctx)
        if ctx.run.node is not None and ctx.node.step is NodeStep.HOLD:
            _step_hold(ctx, has_leases=has_leases)


def _is_awaited_before_hold(pod: PodRun) -> bool:
    if not pod.member or pod.was_down:
        return False
    if pod.step is PodStep.UNSCHEDULABLE:
        return pod.awaits_new_node
    return pod.step in (PodStep.DELETED, PodStep.SCHEDULED)


def _wait_for_quorum(ctx: StepContext, reason: str) -> None:
    """Keep the drained node waiting for quorum. The node's note marks this wait, and the next step clears it."""
    name = ctx.node.name
    key = WaitKey(Awaited.QUORUM, name)
    text = f"{name} is not ready for maintenance: {reason}"
    if any(pod.step is PodStep.UNSCHEDULABLE for pod in ctx.node.pods) and not give_back.is_allowed(ctx):
        uncordon = command_hints.format_kubectl("uncordon", name)
        text += f". A member waits for this node. If nobody is working on it: {uncordon}"

    if not ctx.node.note:
        ctx.start_wait(key)
    ctx.update_node(note=reason)
    ctx.set_message(text)
    _fail_at_limit(ctx, key, text)


def _step_hold(ctx: StepContext, *, has_leases: bool) -> None:
    hold_step.advance_hold(ctx, has_leases=has_leases)
    if ctx.run.node is not None and ctx.node.step is NodeStep.UNCORDON:
        _step_uncordon(ctx)


def _step_uncordon(ctx: StepContext) -> None:
    """Uncordon the node, but only if this run cordoned it and it has the same UID.

    An uncordon restores capacity, which a lost quorum may be waiting for. It therefore needs no reply from any member,
    and uses the last read of the node however long the members took. The request carries that read's resourceVersion,
    so it is rejected if the node has changed since.
    """
    node = ctx.node
    observation = ctx.snapshot.target_nodes.get(node.name)
    if is_node_gone(ctx):
        ctx.update_node(cordoned_by_us=False)
        text = f"{describe_gone_node(ctx)}; nothing to uncordon"
        ctx.record(JournalKind.UNCORDON, text, routine=node.work is not None)
        _enter_rejoin(ctx)
        return
    if observation is None or observation.value is None:
        reason = observation.reason if observation is not None else "not read yet"
        ctx.set_message(f"Waiting to uncordon {node.name}: {reason}")
        return

    observed = observation.value
    if not _has_foreign_cordon(ctx, observed) and _wait_until_back(ctx, observed):
        return
    if not observed.unschedulable or _has_foreign_cordon(ctx, observed):
        _remove_annotations(ctx, observed)
    else:
        _uncordon_once_announced(ctx, observed)


def _uncordon_once_announced(ctx: StepContext, observed: Node) -> None:
    name = ctx.node.name
    if ctx.now < ctx.state.cordon.retry_at:
        ctx.set_message(f"Retrying the uncordon of {name} shortly")
        return

    is_announced = lease_renewal.announce_intent(ctx, IntentVerb.UNCORDON, name)
    ctx.set_message(f"Uncordoning {name}…")
    if is_announced:
        change = CordonNode(observed, unschedulable=False, annotations=build_uncordon_annotations(observed))
        ctx.send(change, JournalKind.UNCORDON, f"Uncordoning {name}", routine=True)


def _wait_until_back(ctx: StepContext, observed: Node) -> bool:
    if node_heartbeat.wait_for_node(ctx, observed):
        ctx.update_run(check_wait=None)
        return True
    restores_quorum = node_heartbeat.is_needed_for_quorum(ctx)
    was_held = node_heartbeat.was_held(ctx.node)
    return was_held and check_waits.wait_before_uncordon(ctx, restores_quorum=restores_quorum)


def _has_foreign_cordon(ctx: StepContext, node: Node) -> bool:
    """Return whether the node's cordon is someone else's, so that this run leaves it in place."""
    return node.unschedulable and not (ctx.node.cordoned_by_us and ctx.has_own_cordon(node))


def _remove_annotations(ctx: StepContext, observed: Node) -> None:
    """Remove the run's annotations, which kubectl uncordon leaves behind, without changing the node's cordon."""
    ctx.update_node(uncordoned=not observed.unschedulable)
    if observed.unschedulable and ctx.node.work is not None:
        check_waits.defer_agents(ctx)  # there is no uncordon to hold back, but there may be a next node

    is_own = observed.annotations.get(RUN_ANNOTATION) == ctx.run.id
    patch: AnnotationPatch = build_uncordon_annotations(observed) if is_own else {}
    cause = "the owner of its cordon is unknown" if ctx.node.has_unknown_cordon else "this run did not cordon it"

    if not patch:
        ctx.update_node(cordoned_by_us=False)
        result = f"stays cordoned: {cause}" if observed.unschedulable else "is already schedulable"
        code = "cordon-kept" if observed.unschedulable else "already-schedulable"
        ctx.record(JournalKind.UNCORDON, f"{observed.name} {result}", data={"code": code})
        _enter_rejoin(ctx)
        return

    can_send = ctx.now >= ctx.state.cordon.retry_at
    if can_send and lease_renewal.announce_intent(ctx, IntentVerb.UNCORDON, observed.name):
        if not observed.unschedulable:
            state = "was uncordoned by someone else"
        elif ctx.node.has_unknown_cordon:
            state = f"stays cordoned: {cause}"
        else:
            state = "now has someone else's cordon, which stays"
        text = f"{observed.name} {state}. Removing the run's annotations"
        ctx.send(AnnotateNode(observed, patch), JournalKind.NOTE, text)


def _enter_rejoin(ctx: StepContext) -> None:
    ctx.update_cordon(attempts=0, retry_at=ctx.now)
    ctx.update_run(awaiting_node="")
    if node_heartbeat.was_held(ctx.node):
        node_health.record_health(ctx)
    ctx.enter_node_step(NodeStep.REJOIN)

    awaited = _list_awaited_pods(ctx)
    for pod in awaited:
        ctx.start_wait(WaitKey(Awaited.POD_STEP, pod.key.uid))  # the hold does not count toward its timeout
    if not awaited:
        _step_rejoin(ctx)  # all members have already rejoined


def _list_awaited_pods(ctx: StepContext) -> list[PodRun]:
    return [pod for pod in ctx.node.pods if (pod.member and pod.step.is_down) or unknown_servers.awaits_successor(pod)]


def _step_rejoin(ctx: StepContext) -> None:
    pending = _list_awaited_pods(ctx)
    if pending and not _need_users_uncordon(ctx, pending):
        _wait_for_rejoin(ctx, pending)
        return
    if check_waits.wait_for_deferred_checks(ctx):
        return

    if pending:
        names = summarize_names(ctx.name_pod(pod.key) for pod in pending)
        ctx.note("left-pending", f"{ctx.node.name} complete. Pending until you uncordon it: {names}")
        ctx.enter_node_step(NodeStep.LEFT_CORDONED)
        ctx.move_to_next_node()
        return
    if ctx.state.requests.skipping == ctx.node.name:
        ctx.note("node-skipped", f"{ctx.node.name} skipped{_describe_rejoined(ctx)}")
        ctx.enter_node_step(NodeStep.SKIPPED, "skipped on request")
        ctx.move_to_next_node()
        return
    ctx.enter_node_step(NodeStep.VERIFIED)
    ctx.record(JournalKind.VERIFIED, f"{ctx.node.name} complete{_describe_rejoined(ctx)}")
    ctx.move_to_next_node()


def _need_users_uncordon(ctx: StepContext, pending: list[PodRun]) -> bool:
    """Return whether these members wait for the last node, which was cordoned before the run and still is."""
    observed = find_node(ctx.snapshot, ctx.node.name)
    is_cordoned = observed is not None and observed.unschedulable and not is_node_gone(ctx)
    is_planned = ctx.run.is_on_last_node and ctx.run.keeps_foreign_cordon and not ctx.node.has_unknown_cordon
    return is_cordoned and is_planned and all(pod.step is PodStep.UNSCHEDULABLE for pod in pending)


def _describe_rejoined(ctx: StepContext) -> str:
    """Return a clause on the members that moved and have rejoined, or "" if there are none."""
    rejoined = [pod for pod in ctx.node.pods if pod.member and pod.step is PodStep.REJOINED]
    if not rejoined:
        return ""
    names = summarize_names(ctx.name_pod(pod.successor or pod.key) for pod in rejoined)
    verb = "has" if len(rejoined) == 1 else "have"
    return f"; {names} {verb} rejoined"


def _wait_for_rejoin(ctx: StepContext, pending: list[PodRun]) -> None:
    pod = pending[0]
    status = f"{ctx.name_pod(pod.key)} is {pod.note}" if pod.note else f"Waiting for {ctx.name_pod(pod.key)} to rejoin"
    ctx.set_message(status)
    _offer_discard(ctx, pod)
    fail_on_timeout(ctx, WaitKey(Awaited.POD_STEP, pod.key.uid), f" waiting for {ctx.name_pod(pod.key)} to rejoin")


def _offer_discard(ctx: StepContext, pod: PodRun) -> None:
    """Offer to discard the data of a member whose volume is bound to a permanently lost node."""
    observed = find_pod(ctx.snapshot, pod.successor.uid, ctx.node.name) if pod.successor is not None else None
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    action = None
    if observed is not None and ensemble is not None:
        action = find_discard_action(observed, ctx.snapshot, ensemble)

    gates: tuple[Gate, ...] = ()
    if action is not None:
        since = next((gate.closed_since for gate in pod.gates), None) or ctx.now
        reason = f"{ctx.name_pod(pod.key)} is Pending: its volume is bound to a deleted node"
        gate = Gate.blocked_until(action, GateName.SCHEDULABLE, reason, ctx.snapshot.volumes.at)
        gates = (replace(gate, closed_since=since),)
    if gates != pod.gates:
        ctx.update_pod(pod.key.uid, gates=gates)


_STEP_HANDLERS: dict[NodeStep, Callable[[StepContext], None]] = {
    NodeStep.CORDON: _step_cordon,
    NodeStep.DRAIN: _step_drain,
    NodeStep.UNCORDON: _step_uncordon,
    NodeStep.REJOIN: _step_rejoin,
}
