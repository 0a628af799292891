"""The order of the current node's drain, and the eviction of its ZooKeeper servers, each through its gates."""

from collections.abc import Iterable, Mapping

from zktui.core.interfaces import EvictionReceipt, Reply
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.types import Ensemble, ServerMode, ServerRole
from zktui.maintenance.engine.drain import members_first, new_node, ordinary_pods, sent_evictions, unknown_servers
from zktui.maintenance.engine.drain.sent_evictions import can_retry, fail_on_pod_timeout
from zktui.maintenance.engine.lifecycle import lease_renewal, open_question, unplanned_pending
from zktui.maintenance.engine.lifecycle.pause import pause_unless_acknowledged
from zktui.maintenance.engine.nodes import protection
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.run_state import StepContext, find_node, find_pod
from zktui.safety.gates.data_loss import can_leave_node
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.foreign_disruptions import list_waived_nodes
from zktui.safety.gates.no_rollout import check_node_ready
from zktui.safety.gates.phrases import describe_eviction_budget
from zktui.safety.gates.quorum_rule import is_possibly_serving, is_unavoidable_outage
from zktui.safety.gates.request import GateInput, MovedMember
from zktui.safety.gates.schedulable import LandingInput
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import NO_REJECTION, EvictionOutcome, classify_reply
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.paths import has_expired_path, list_paths
from zktui.safety.snapshot.restart_facts import PASS_MAX_AGE, has_expired_storage
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace


def advance_drain(ctx: StepContext) -> bool:
    """Take the next step for the current node's pods. Return True once every pod to be evicted is deleted."""
    # Pods that were sent together time out together, and a refused one explains more than a slow one.
    ordinary_pods.check_timeout(ctx)
    if ctx.state.closing is not None or not sent_evictions.track_sent_evictions(ctx):
        return False
    if all(pod.step.is_finished for pod in ctx.node.pods):
        return True

    ordinary_pods.track_wait(ctx)
    ordinary_pods.check_timeout(ctx)  # Also for those that have only now turned out not to be evicted.
    members_first.track_refusals(ctx)
    # A member goes before any retry, because on a slow link a retry is always due.
    for send_next in (_advance_members, ordinary_pods.evict_due_pods, _evict_next_unknown_server):
        is_active = ctx.state.closing is None and ctx.run.status is not RunStatus.PAUSED
        if is_active and ctx.state.pending_effect is None:
            send_next(ctx)
    return False


def is_member_next(ctx: StepContext) -> bool:
    """Return whether a member has yet to be evicted, and no other pod has to leave before it."""
    pods = ctx.node.pods
    if not any(pod.member and pod.step.may_need_eviction for pod in pods):
        return False
    return all(pod.member or pod.step.is_finished for pod in pods) or members_first.is_due(ctx)


def announce_first_eviction(ctx: StepContext) -> None:
    """Announce in the Lease what `advance_drain` would evict first if all gates were open."""
    waiting = [pod for pod in ctx.node.pods if pod.step.awaits_eviction]
    if not all(pod.is_server for pod in waiting):
        ordinary_pods.announce_evictions(ctx)
    elif waiting:
        servers = [pod for pod in waiting if not pod.member] or order_members(ctx, waiting)
        lease_renewal.announce_intent(ctx, IntentVerb.EVICT, servers[0].key.uid)


def is_eviction_imminent(ctx: StepContext) -> bool:
    """Return whether the Lease announces the eviction of a pod with open gates, which the next snapshot decides."""
    node = ctx.run.node
    if node is None:
        return False
    return any(_is_announced(ctx, pod) and _are_open(pod.gates) for pod in node.pods)


def _is_announced(ctx: StepContext, pod: PodRun) -> bool:
    return ctx.state.intent == Intent(IntentVerb.EVICT, pod.key.uid)


def _are_open(gates: Iterable[Gate]) -> bool:
    return all(gate.is_open for gate in gates)


def add_restart_facts(ctx: StepContext, scope: SnapshotScope) -> SnapshotScope:
    """Add the restart facts to the scope, if a gate needs them.

    An exec can outlast the Lease renewal that announces an eviction, so the snapshot after that renewal repeats none.
    """
    if not _needs_restart_facts(ctx):
        return scope
    is_deciding = _is_member_announced(ctx) and is_eviction_imminent(ctx)
    return replace(scope, storage_max_age=PASS_MAX_AGE, decides_eviction=is_deciding)


def _is_member_announced(ctx: StepContext) -> bool:
    return any(pod.member and _is_announced(ctx, pod) for pod in ctx.node.pods)


def _needs_restart_facts(ctx: StepContext) -> bool:
    node = ctx.node
    is_first_snapshot = ctx.state.snapshot is None
    if node.step.is_untouched:  # Its pods may not be listed yet, and the gates decide on the cordon too.
        return not is_first_snapshot and any(pod.node == node.name for pod in ctx.list_member_pods())
    if not any(pod.member and pod.step.awaits_eviction for pod in node.pods):
        return False
    # Nothing is repeated while other pods leave. A resumed run has yet to learn which names to look up meanwhile.
    return _is_member_announced(ctx) or is_member_next(ctx) or is_first_snapshot


def _has_expired_inspection(ctx: StepContext) -> bool:
    """Return whether a disk or a path has to be checked again before a member's eviction is announced or sent."""
    names_since = ctx.node.last_other_deletion
    for ensemble in ctx.state.ensembles:
        paths = list_paths(ctx.snapshot, ensemble, draining=(ctx.node.name,))
        if has_expired_path(ctx.snapshot, paths, ctx.now, names_since):
            return True
        if has_expired_storage(ctx.snapshot, ensemble, ctx.now, PASS_MAX_AGE):
            return True
    return False


def order_members(ctx: StepContext, members: list[PodRun]) -> list[PodRun]:
    """Sort the members still to be evicted: schedulable ones first, observers before voters, and the leader last.

    Of those that have to wait, one that is bound to the node comes last, because the others may get a new node.
    The order is a preference, and is decided again before each step.
    """

    def sort_key(pod: PodRun) -> tuple[bool, bool, bool, bool, str]:
        planned = ctx.state.find_planned_member(pod, ctx.node.name)
        needs_uncordon = planned is not None and planned.placement.needs_uncordon
        report = ctx.snapshot.reports.get(pod.key.uid)
        is_leader = report is not None and report.mode is ServerMode.LEADER
        is_bound = needs_uncordon and _is_bound(ctx, pod)
        return needs_uncordon, is_bound, is_leader, _may_be_voter(ctx, pod), pod.key.name

    return sorted((pod for pod in members if pod.step.awaits_eviction), key=sort_key)


def _is_bound(ctx: StepContext, pod: PodRun) -> bool:
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    return observed is not None and not can_leave_node(ctx.snapshot, observed)


def _may_be_voter(ctx: StepContext, pod: PodRun) -> bool:
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    members = ctx.snapshot.list_members(ensemble) if ensemble is not None else ()
    server = next((member.server for member in members if member.pod.uid == pod.key.uid), None)
    return server is None or server.role is ServerRole.PARTICIPANT


def build_gate_input(ctx: StepContext, ensemble: Ensemble, pod: PodKey) -> GateInput:
    """Return what the gates need to know of the run, for a member that is stopped in place."""
    state = ctx.state
    return GateInput(
        ensemble=ensemble,
        pod=pod,
        node="",
        options=ctx.run.plan.options,
        holder=state.holder,
        leases=state.leases.held,
        evicted=state.drain.evicted,
        stable_since={uid: period.since for uid, period in state.observed.stable_periods.items()},
        waived_nodes=list_waived_nodes((node.name for node in ctx.run.nodes), ctx.run.plan.options),
    )


def evaluate_member_gates(ctx: StepContext, pod: PodRun) -> tuple[Gate, ...]:
    """Evaluate the member's gates, and add how long each has been closed and whether it is overridden."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    assert ensemble is not None, "every member belongs to one of the plan's ensembles"

    node = ctx.node
    request = replace(
        build_gate_input(ctx, ensemble, pod.key),
        node=node.name,
        planned=ctx.state.find_planned_member(pod, node.name),
        moved=_list_moved_members(ctx, excluding=pod.key),
        last_rejection=ctx.state.drain.rejections.get(pod.key.uid, NO_REJECTION),
        landing=_build_landing_input(ctx, pod),
        is_before_cordon=node.step.is_untouched,
    )

    closed_since: Mapping[GateName, float | None] = {gate.name: gate.closed_since for gate in pod.gates}
    return tuple(
        _with_history(ctx, pod, gate, closed_since.get(gate.name))
        for gate in evaluate_gates(ctx.snapshot, request, ctx.now)
    )


def _build_landing_input(ctx: StepContext, pod: PodRun) -> LandingInput:
    run = ctx.run
    observed = find_node(ctx.snapshot, ctx.node.name)
    is_left_on_request = run.plan.options.hold.kind is HoldKind.LEAVE
    return LandingInput(
        stays_cordoned=run.is_on_last_node and (is_left_on_request or run.keeps_foreign_cordon),
        has_foreign_cordon=observed is not None and observed.unschedulable and not ctx.has_own_cordon(observed),
        left_cordoned=frozenset(node.name for node in run.nodes if node.step is NodeStep.LEFT_CORDONED),
        accepts_pending=unplanned_pending.is_accepted(ctx, pod),
        fellows=_list_fellows(ctx, pod),
        evicted=tuple(other.key for other in ctx.node.pods if _is_evicted(ctx, other)),
        ignored=frozenset(other.key.uid for other in ctx.node.pods if other.step is PodStep.IGNORED),
    )


def _is_evicted(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether the run has sent the pod's eviction, and it was not refused."""
    return pod.key.uid in ctx.state.drain.evicted and not pod.step.awaits_eviction


def _list_fellows(ctx: StepContext, pod: PodRun) -> tuple[str, ...]:
    waiting = (other for other in ctx.node.pods if other.ensemble == pod.ensemble and other.step.awaits_eviction)
    return tuple(other.key.name for other in waiting if other.key != pod.key)


def _list_moved_members(ctx: StepContext, *, excluding: PodKey) -> tuple[MovedMember, ...]:
    """Return the latest move of each member that has left a node of the run, or is leaving one."""
    moved: dict[tuple[str, str], MovedMember] = {}
    for pod in ctx.state.iter_pods():
        if not pod.member or pod.ensemble is None:
            continue
        name = pod.key.qualified_name
        has_left = pod.step is PodStep.TERMINATING or pod.step.is_deleted
        if has_left and name != excluding.qualified_name:
            successor = pod.successor.uid if pod.successor is not None else ""
            moved[pod.ensemble.uid, name] = MovedMember(
                pod.key.name, pod.ensemble.uid, pod.step is PodStep.REJOINED, successor
            )
    return tuple(moved.values())


def _with_history(ctx: StepContext, pod: PodRun, gate: Gate, closed_since: float | None) -> Gate:
    if gate.status is GateStatus.OK:
        return gate
    overridden = (pod.key.uid, gate.name) in ctx.state.drain.overrides and not gate.final
    return replace(gate, closed_since=closed_since if closed_since is not None else ctx.now, overridden=overridden)


def update_gates(ctx: StepContext, pod: PodRun) -> bool:
    """Evaluate a member's gates and store them in the run. Return whether all are open."""
    gates = evaluate_member_gates(ctx, pod)
    closed = [gate for gate in gates if not gate.is_open]
    note = closed[0].evidence if closed else ""

    already_blocked = {gate.name for gate in pod.gates if gate.status is GateStatus.BLOCKED}
    for gate in closed:
        if gate.status is GateStatus.BLOCKED and gate.name not in already_blocked:
            text = f'Eviction of {ctx.name_pod(pod.key)} blocked by check "{gate.name.label}". {gate.evidence}'
            ctx.record(JournalKind.GATE, text, pod.key, {"gate": gate.name.value})

    outage_accepted = _is_outage_accepted(ctx, pod)
    ctx.update_pod(
        pod.key.uid,
        step=PodStep.GATE,
        gates=gates,
        note=note,
        outage_accepted=outage_accepted,
        awaits_new_node=not closed and any(gate.awaits_new_node for gate in gates),
        was_down=not closed and not outage_accepted and _is_down(ctx, pod),
    )
    if closed:
        ctx.set_message(f"Waiting to evict {ctx.name_pod(pod.key)}. {closed[0].evidence}")
        fail_on_pod_timeout(ctx, pod, f"to evict {ctx.name_pod(pod.key)}", closed[0].evidence)
    return not closed


def _is_down(ctx: StepContext, pod: PodRun) -> bool:
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    members = ctx.snapshot.list_members(ensemble) if ensemble is not None else ()
    return any(member.pod.uid == pod.key.uid and not is_possibly_serving(member) for member in members)


def _is_outage_accepted(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether the member passes the quorum gate only by an override or by --accept-outage."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    if (pod.key.uid, GateName.QUORUM) in ctx.state.drain.overrides:
        return True
    accepts = ctx.run.plan.options.accept_outage
    return accepts and ensemble is not None and is_unavoidable_outage(ctx.snapshot, ensemble, pod.key.uid)


def can_start_drain(ctx: StepContext) -> bool:
    """Return whether the node can be cordoned: one of its members can be evicted, or it has no members."""
    if not unknown_servers.can_start_drain(ctx):
        return False
    members = order_members(ctx, [pod for pod in ctx.node.pods if pod.member])
    return not members or _choose_member(ctx, members) is not None


def _choose_member(ctx: StepContext, ordered: list[PodRun]) -> PodRun | None:
    """Return the first member whose gates are all open, so that a blocked follower does not hold up the others.

    If there is none, show the gates of the first member, which is the one to wait for.
    """
    gates = {pod.key: evaluate_member_gates(ctx, pod) for pod in ordered}
    evictable = [pod for pod in ordered if _are_open(gates[pod.key]) and can_retry(ctx, pod)]
    stranded = [pod for pod in ordered if _lacks_only_room(gates[pod.key]) and can_retry(ctx, pod)]
    if not evictable and stranded and unplanned_pending.will_uncordon(ctx):
        if pause_unless_acknowledged(ctx, unplanned_pending.build_reason(ctx, stranded[0]), "no-landing-accepted"):
            _put_back_members(ctx, ordered)
            return None
        evictable = stranded

    shown = evictable[0] if evictable else ordered[0]
    for other in ordered:
        if other.key != shown.key and other.step is PodStep.GATE:
            ctx.update_pod(other.key.uid, step=PodStep.PENDING, gates=(), note="")

    is_open = update_gates(ctx, shown)
    return shown if is_open and evictable else None


def _lacks_only_room(gates: Iterable[Gate]) -> bool:
    closed = [gate for gate in gates if not gate.is_open]
    return len(closed) == 1 and closed[0].fits_own_node


def _advance_members(ctx: StepContext) -> None:
    members = [pod for pod in ctx.node.pods if pod.member]
    if not is_member_next(ctx):
        _put_back_members(ctx, members)
        return

    if unplaced := new_node.find_unplaced_member(ctx):
        _put_back_members(ctx, members)
        ctx.set_message(f"Waiting for a new node to take {ctx.name_pod(unplaced.key)}")
        return

    is_one_leaving = any(pod.step in (PodStep.EVICT, PodStep.TERMINATING) for pod in members)
    scope = ctx.state.scope
    if not is_one_leaving and scope is not None and scope.for_gates and scope.configs:
        _evict_next_member(ctx, members)


def _put_back_members(ctx: StepContext, members: list[PodRun]) -> None:
    """Withdraw the gates and the announcement of a member that has to wait for other pods, or for the user."""
    for pod in members:
        if pod.step is PodStep.GATE:
            ctx.update_pod(pod.key.uid, step=PodStep.PENDING, gates=(), note="")
        if _is_announced(ctx, pod):
            ctx.update(intent=None)


def _evict_next_member(ctx: StepContext, members: list[PodRun]) -> None:
    ordered = order_members(ctx, members)
    chosen = _choose_member(ctx, ordered)
    if ctx.run.status is RunStatus.PAUSED:
        return
    if chosen is not None:
        if _has_expired_inspection(ctx):
            ctx.update(intent=None)
            ctx.set_message(f"Checking the disks and election paths again before evicting {ctx.name_pod(chosen.key)}")
        elif protection.find_change(ctx) is not None:
            ctx.update(intent=None)  # An autoscaler could delete the node as soon as the member has left.
        elif members_first.admit_member(ctx, chosen):
            _evict_once_announced(ctx, chosen)
        return
    if any(gate.progress is not None and not gate.is_open for gate in ctx.run.gates):
        ctx.update(intent=None)  # After a kill in this wait, an announced eviction would be in doubt.

    first = ordered[0]
    # `first` still has the gates from before this snapshot.
    if all(_are_open(pod.gates) for pod in ctx.node.pods if pod.key == first.key):
        name = ctx.name_pod(first.key)
        ctx.set_message(f"Retrying the eviction of {name} shortly. Last reply: {first.last_reply}")
        fail_on_pod_timeout(ctx, first, f"to evict {name}")


def _evict_next_unknown_server(ctx: StepContext) -> None:
    """Evict at most one server of an unknown ensemble. One that is blocked does not hold up the next."""
    servers = _list_waiting_unknown_servers(ctx)
    for pod in servers:
        if can_retry(ctx, pod) and _update_unknown_server_gate(ctx, pod):
            _evict_once_announced(ctx, pod)
            return

    if servers:
        first = _list_waiting_unknown_servers(ctx)[0]
        reason = first.note or first.last_reply or "not read yet"
        ctx.set_message(f"Waiting for {ctx.name_pod(first.key)} to be evicted: {reason}")
    for pod in servers:
        fail_on_pod_timeout(ctx, pod, f"to evict {ctx.name_pod(pod.key)}")


def _list_waiting_unknown_servers(ctx: StepContext) -> list[PodRun]:
    return [pod for pod in ctx.node.pods if pod.unknown_server is not None and pod.step.awaits_eviction]


def _update_unknown_server_gate(ctx: StepContext, pod: PodRun) -> bool:
    """Store the gate that holds the server back, if any. Return whether it can be evicted."""
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    if observed is None:
        return False

    gate = _check_node_and_budget(ctx, observed)
    # An override applies only to the server's own gate.
    gate = replace(gate, final=True) if gate is not None else unknown_servers.check_gate(ctx, pod)
    if gate is not None and not gate.is_open:
        ctx.update_pod(pod.key.uid, step=PodStep.GATE, gates=(gate,), note=gate.evidence)
        return False

    if pod.gates:
        ctx.update_pod(pod.key.uid, gates=(), note="")
    return True


def _is_snapshot_uncached(ctx: StepContext) -> bool:
    """Return whether the members' pods, PDBs and StatefulSets were read directly, as an eviction requires.

    A watch may lag. If they came from one, a direct read follows immediately.
    """
    scope = ctx.state.scope
    return scope is None or not scope.for_gates or scope.uncached


def _check_node_and_budget(ctx: StepContext, pod: Pod) -> Gate | None:
    """Return a closed gate if the pod's node is not Ready or its PDB forbids the eviction.

    If the PDBs could not be read, the decision is left to the API server.
    """
    if (not_ready_gate := check_node_ready(ctx.snapshot, pod)) is not None:
        return replace(not_ready_gate, closed_since=ctx.now)
    budgets = ctx.snapshot.get_budgets(pod.namespace)
    if not budgets.is_fresh(ctx.now):
        return None
    verdict = predict_eviction(pod, budgets.value or ())
    if verdict.allowance is EvictionAllowance.YES:
        return None
    status = GateStatus.BLOCKED if verdict.allowance is EvictionAllowance.MULTIPLE_BUDGETS else GateStatus.WAITING
    return Gate(GateName.BUDGET, status, verdict.reason, budgets.at, closed_since=ctx.now)


def _evict_once_announced(ctx: StepContext, pod: PodRun) -> None:
    """Announce the server's eviction in the Lease, or send it if the snapshot was read after that."""
    if open_question.wait_for_answer(ctx):
        return
    if not lease_renewal.announce_intent(ctx, IntentVerb.EVICT, pod.key.uid) or not _is_snapshot_uncached(ctx):
        return
    if pod.member:
        members_first.record_reason(ctx, pod)

    eviction = sent_evictions.begin_eviction(ctx, pod)
    ctx.set_message(f"Evicting {ctx.name_pod(pod.key)}")
    text = ctx.run.message + describe_eviction_budget(ctx.snapshot, find_pod(ctx.snapshot, pod.key.uid, ctx.node.name))
    ctx.send(eviction, JournalKind.EVICT, text, pod.key)


def on_reply(ctx: StepContext, change: EvictPod, reply: Reply[EvictionReceipt]) -> None:
    """Apply the reply to a server's eviction. Nothing is sent until the next snapshot has been read."""
    pod = next((p for p in ctx.node.pods if p.key == change.pod), None)
    if pod is None:
        return
    result = classify_reply(reply, pod.attempts)
    sent_evictions.record_result(ctx, pod, result, routine=result.outcome is EvictionOutcome.GRANTED)
    sent_evictions.apply_result(ctx, pod, result)
