"""Execution of the remediations that the user requests, both within a run and outside one."""

from collections.abc import Collection, Sequence

from zktui.core.interfaces import Clock, KubeClient, NoResponse, Rejection, Reply, Success
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine.drain.evict import build_gate_input
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import NodeStep, RunCommand
from zktui.maintenance.rules.remediations import (
    RemediationRejectedError,
    describe_remediation,
    find_member,
    plan_remediation,
)
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, Remediation, TaintNode
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.out_of_service import find_in_service_action
from zktui.maintenance.state.run_state import MachineState, RequestedAction, StepContext, find_node
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.foreign_disruptions import build_taint_reason
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import Journal
from zktui.safety.lease.holder import OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.options import StopOptions
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.judge import judge_stop
from zktui.safety.review.last_check import wait_until_clear
from zktui.safety.review.request import StopRequest
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.collect import read_snapshot
from zktui.safety.snapshot.owner_labels import drop_added_labels
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE, InspectionClients, read_container_facts
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

REMEDIATION_KINDS = (
    ActionKind.OUT_OF_SERVICE,
    ActionKind.IN_SERVICE,
    ActionKind.DISCARD_MEMBER,
    ActionKind.CREATE_BUDGET,
)


def needs_quorum(action: Action | None) -> bool:
    """Return whether the action requires a quorum. Only discarding a member's data does.

    The other actions only restore capacity or add protection. They skip the configuration query, which without a quorum
    takes longer than a Lease renewal remains valid for a change.
    """
    return action is not None and action.kind is ActionKind.DISCARD_MEMBER


def has_pending_remediation(state: MachineState) -> bool:
    """Return whether an action was requested or is partly done."""
    return state.requests.action is not None or bool(state.requests.remediations)


def get_requested_action(state: MachineState) -> Action | None:
    if state.requests.action is None:
        return None
    action, _ = state.requests.action
    return action


async def send_remediation(cluster: KubeClient, change: Remediation) -> Reply[object]:
    """Send the change as a single request."""
    match change:
        case TaintNode(node, taint, present, annotations):
            return await cluster.taint_node(node, taint, present=present, annotations=annotations)
        case CreateBudget(budget):
            return await cluster.create_budget(budget)
        case DeleteClaim(claim):
            return await cluster.delete_claim(claim)
        case DeletePod(pod):
            return await cluster.delete_pod(pod)


def request_remediation(ctx: StepContext, command: RunCommand) -> None:
    """Store the user's requested action, to be prepared from the next snapshot."""
    action = command.action
    if action is None or action.kind not in REMEDIATION_KINDS:
        ctx.update_run(message="That action is not available")
    elif command.confirmation != action.confirmation:
        ctx.update_run(message=f'Nothing was changed. Type "{action.confirmation}" to confirm')
    else:
        ctx.record(JournalKind.REMEDIATE, f"Requested by {ctx.user}: {action.text}")
        ctx.update_requests(action=RequestedAction(action, command.confirmation))


def _find_automatic_untaint(ctx: StepContext) -> Action | None:
    """Return the action that untaints a node that this run took out of service and that is Ready again.

    This applies during a timed hold. When the user ends the hold, the uncordon command requests the action instead. If
    the node becomes Ready only after its hold, the action is requested once.
    """
    node = ctx.run.node
    if node is None:
        return None
    observed = find_node(ctx.snapshot, node.name)
    if observed is None or observed.ready is not True:
        return None
    action = find_in_service_action(observed, ctx.run.id)
    if action is None:
        return None

    if ctx.run.awaiting_node:
        is_first_request = ctx.mark_reported(PauseReason("in-service", node.name, action.text))
        return action if is_first_request else None
    is_timed_hold = node.step is NodeStep.HOLD and ctx.run.plan.options.hold.kind is HoldKind.SECONDS
    return action if is_timed_hold else None


def advance_remediation(ctx: StepContext, *, has_leases: bool) -> bool:
    """Send the next change of the requested action. Return True while any work remains.

    A snapshot that was in flight during the request may lack the necessary data, so the action waits for the next one.
    """
    if not has_pending_remediation(ctx.state) and (untaint := _find_automatic_untaint(ctx)) is not None:
        ctx.update_requests(action=RequestedAction(untaint, untaint.confirmation))
    if not has_leases:
        return False

    request = ctx.state.requests.action
    has_gate_data = ctx.state.scope is not None and ctx.state.scope.for_gates
    if request is not None and has_gate_data and not _prepare_changes(ctx, request):
        return False

    if not ctx.state.requests.remediations:
        return False
    _send_next_change(ctx)
    return True


def _prepare_changes(ctx: StepContext, request: RequestedAction) -> bool:
    """Replace the request with the changes that carry it out. Return False if it is rejected."""
    action, confirmation = request
    ctx.update_requests(action=None)
    try:
        acknowledged = ctx.run.plan.options.acknowledged
        changes = plan_remediation(
            action, confirmation, ctx.snapshot, ctx.state.ensembles, ctx.now, ctx.state.holder, acknowledged
        )
        if needs_quorum(action):
            _require_open_gates(ctx, action)
    except RemediationRejectedError as error:
        ctx.record(JournalKind.REMEDIATE, f"Nothing was changed: {error}", data={"code": error.code})
        ctx.set_message(f"Nothing was changed: {error}")
        return False
    ctx.update_requests(remediations=changes)
    return True


def _send_next_change(ctx: StepContext) -> None:
    change, *rest = ctx.state.requests.remediations
    if lease_renewal.announce_intent(ctx, IntentVerb.REMEDIATE, describe_remediation(change)):
        ctx.update_requests(remediations=tuple(rest))
        if isinstance(change, TaintNode):
            # Keep this run's own taint from being reported as a foreign disruption.
            ctx.mark_reported(build_taint_reason(change.node.name, change.taint.key))
        ctx.send(change, JournalKind.REMEDIATE, f"Sending the request to {describe_remediation(change)}")


def _require_open_gates(ctx: StepContext, action: Action) -> None:
    """Raise `RemediationRejectedError` unless the member that this repair replaces passes its gates."""
    ensemble, pod = find_member(action.target, ctx.snapshot, ctx.state.ensembles)
    request = replace(build_gate_input(ctx, ensemble, pod.key), way=Way.VOLUME)
    for gate in evaluate_gates(ctx.snapshot, request, ctx.now):
        if not gate.is_open:
            raise RemediationRejectedError(
                "check-failing", f'check "{gate.name.label}" is failing ({gate.evidence}). Try again when it passes'
            )


def on_reply(ctx: StepContext, change: Remediation, reply: Reply[object]) -> None:
    """Record the reply. A failure ends the action, and a repeated request is prepared again from the new state."""
    result, succeeded = interpret_reply(change, reply)
    ctx.record(JournalKind.REPLY, result)
    if not succeeded:
        ctx.update_requests(remediations=())
        ctx.set_message(result)


def interpret_reply(change: Remediation, reply: Reply[object]) -> tuple[str, bool]:
    """Return a description of the reply and whether the next change can follow.

    A 404 counts as success only for a removal, because then there is nothing left to remove.
    """
    is_removal = not change.present if isinstance(change, TaintNode) else isinstance(change, DeleteClaim | DeletePod)
    description = describe_remediation(change)
    match reply:
        case Success():
            return f"Done: {description}", True
        case Rejection(code=404) if is_removal:
            return f"No need to {description}: not found", True
        case Rejection(code=code, message=message):
            return f"Cannot {description}: {message} (HTTP {code})", False
        case NoResponse(error=reason):
            return f"No response to the request to {description} ({reason}). It may have been applied", False


async def run_remediation(
    clients: InspectionClients,
    journal: Journal,
    ensembles: Sequence[Ensemble],
    action: Action,
    confirmation: str,
    identity: str,
    acknowledged: Collection[str] = (),
) -> str:
    """Carry out an action outside a run, on a fresh snapshot, and return a one-sentence summary.

    Each change is journaled before it is sent. If the action removes members, `identity` holds their Lease meanwhile.
    Raise `RunStartError` if the action is not completed.
    """
    cluster = clients.cluster
    members = clients.members
    clock = clients.clock
    if action.kind is ActionKind.CREATE_BUDGET:
        ensembles = [await drop_added_labels(cluster, ensemble) for ensemble in ensembles]
    scope = SnapshotScope(tuple(ensembles), for_gates=True, configs=needs_quorum(action))
    snapshot = await read_snapshot(cluster, members, clock, scope)
    holder = format_holder(identity, OperationKind.REPAIR, generate_run_id(clock.timestamp()))
    leases = {
        namespace: LeaseLock(cluster, clock, namespace, holder)
        for namespace in list_affected_namespaces(action, snapshot, ensembles)
    }

    try:
        for lease in leases.values():
            await lease.acquire()

        if needs_quorum(action):
            ensemble, _ = find_member(action.target, snapshot, ensembles)
            monitor = MemberMonitor(cluster, members, clock, ensemble)
            await _wait_for_gates(clients, monitor, leases[ensemble.namespace], action, confirmation, acknowledged)
            snapshot = monitor.snapshot
        elif leases:
            snapshot = await read_snapshot(cluster, members, clock, scope)

        own_lease_reads = {namespace: read for namespace, read in snapshot.leases.items() if namespace in leases}
        snapshot = replace(snapshot, leases=own_lease_reads)
        changes = plan_remediation(action, confirmation, snapshot, ensembles, clock.now(), holder, acknowledged)
        return await _apply_changes(cluster, clock, journal, changes)
    except RemediationRejectedError as error:
        raise RunStartError(f"Nothing was changed: {error}.") from error
    finally:
        for lease in leases.values():
            await lease.release()


async def _wait_for_gates(
    clients: InspectionClients,
    monitor: MemberMonitor,
    lease: LeaseLock,
    action: Action,
    confirmation: str,
    acknowledged: Collection[str],
) -> None:
    """Wait until the member that this repair replaces passes its gates.

    Raise `RemediationRejectedError` or `RunStartError` if it cannot.
    """
    clock = clients.clock
    request = StopRequest(Way.VOLUME, StopOptions(acknowledged=frozenset(acknowledged)))
    monitor.compares_data = request.options.compares_data
    await monitor.poll(for_gates=False)  # The first snapshot only begins the comparison of the data.
    facts = await read_container_facts(clients, monitor.snapshot, monitor.ensemble, acknowledged=())

    async def read_review() -> Review:
        snapshot = await monitor.poll(storage_max_age=STORAGE_MAX_AGE)
        ensembles = (monitor.ensemble,)
        # Fail now if it would be rejected.
        plan_remediation(action, confirmation, snapshot, ensembles, clock.now(), acknowledged=acknowledged)
        _, pod = find_member(action.target, snapshot, ensembles)
        return judge_stop(monitor, request, [pod], facts, [lease])

    await wait_until_clear(monitor, clock, [lease], read_review)


def list_affected_namespaces(
    action: Action, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]
) -> tuple[str, ...]:
    """Return the namespaces whose members the action removes."""
    match action.kind:
        case ActionKind.OUT_OF_SERVICE:
            namespaces: set[str] = set()
            for ensemble in ensembles:
                if any(pod.node == action.target for pod in snapshot.get_member_pods(ensemble)):
                    namespaces.add(ensemble.namespace)
            return tuple(sorted(namespaces))
        case ActionKind.DISCARD_MEMBER:
            namespace, _, _ = action.target.partition("/")
            return (namespace,)
        case _:
            return ()


async def _apply_changes(cluster: KubeClient, clock: Clock, journal: Journal, changes: Sequence[Remediation]) -> str:
    done: list[str] = []
    for change in changes:
        text = f"Sending the request to {describe_remediation(change)}"
        journal.append(JournalEvent(seq=0, timestamp=clock.timestamp(), kind=JournalKind.REMEDIATE, text=text))
        result, succeeded = interpret_reply(change, await send_remediation(cluster, change))
        journal.append(JournalEvent(seq=0, timestamp=clock.timestamp(), kind=JournalKind.REPLY, text=result))
        if not succeeded:
            before = f" Already done: {'; '.join(done)}." if done else ""
            raise RunStartError(f"{result}.{before}", "Check the cluster before you try again.")
        done.append(describe_remediation(change))
    return f"Done: {'; '.join(done)}."
