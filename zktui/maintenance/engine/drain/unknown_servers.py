"""Eviction of ZooKeeper servers of no known ensemble, one at a time across the run.

Each server waits until the previous one has a serving successor. A successor counts as serving when it is Ready and its
own `srvr` confirms that. If none of the related servers can be queried, for example because they accept only TLS
clients, it must have been Ready for `MIN_READY_SECONDS`, and a note tells the user so.

Pods of ClickHouse Keeper go the same way, but are never queried. Nobody has acknowledged them, so a run does not wait
for one that was already down, nor long for one that no node can take.
"""

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct

from zktui.core.discovery.workloads import build_pod_ensemble
from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import Pod, PodKey, StatefulSet
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.model.keeper import is_keeper, list_peers
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep
from zktui.maintenance.state.run_state import MachineState, StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.phrases import describe_mode
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.unknown_servers import ReplacementTracker, is_related
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace
from zktui.util.text import format_duration

MIN_READY_SECONDS = 10.0
"""The time for which a successor that cannot be queried must have been Ready."""
RECREATE_TIMEOUT = 10.0
"""Seconds within which a controller recreates a pod. A pod deleted for longer is not expected to be replaced."""
UNSCHEDULABLE_TIMEOUT = 30.0
"""Seconds after which a Keeper pod that the scheduler rejects is not expected to get a node, without an autoscaler."""
MAX_SNAPSHOT_GAP = 5.0
"""The longest time between two snapshots, in seconds, that still counts as continuous observation."""
_DOWN_STEPS = (PodStep.EVICT, PodStep.TERMINATING, PodStep.DELETED, PodStep.SKIPPED)
_DEPARTED_STEPS = (*_DOWN_STEPS, PodStep.REJOINED)
_UNREACHABLE_MODES = (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)


class UnknownServer(NamedTuple):
    """A server of no known ensemble, with the node on which the run found it."""

    node: NodeRun
    pod: PodRun
    tracker: ReplacementTracker


class _Deadlock(NamedTuple):
    waiting: PodRun
    lost: UnknownServer


class StuckKeeper(NamedTuple):
    """A Keeper pod on the current node, and its sibling that the scheduler has rejected."""

    waiting: PodKey
    pending: PodKey


def _iter_servers(state: MachineState) -> Iterator[UnknownServer]:
    for node in state.run.nodes:
        for pod in node.pods:
            if pod.unknown_server is not None:
                yield UnknownServer(node, pod, pod.unknown_server)


def _iter_relevant_servers(state: MachineState) -> Iterator[UnknownServer]:
    """Yield the servers still to be evicted from the current node, and the evicted ones whose successors matter."""
    servers = list(_iter_servers(state))
    waiting = [server for server in servers if server.pod.step.awaits_eviction and server.node is state.run.node]
    yield from waiting

    for server in servers:
        if server.pod.step in _DEPARTED_STEPS and (waiting or awaits_successor(server.pod)):
            yield server


def has_pending_servers(state: MachineState) -> bool:
    """Return whether the current node has unknown servers to evict. No member's gates are due until they are gone."""
    node = state.run.node
    return node is not None and any(pod.unknown_server is not None and pod.step.may_need_eviction for pod in node.pods)


# --- reading ----------------------------------------------------------------------------------------------------------


def widen_scope(state: MachineState, scope: SnapshotScope) -> SnapshotScope:
    """Add the unknown servers' related pods and their reports to the scope, unless a member's gates are due.

    Each owner's pods are queried like an ensemble. That is skipped alongside a member's gates, because their
    configuration would be read too, which may take longer than the members' reports stay valid.
    """
    if scope.for_gates and _find_deadlock(state) is None:
        return scope

    extra: dict[tuple[str, str], Ensemble] = {}
    for _, pod, tracker in _iter_relevant_servers(state):
        namespace = pod.key.namespace
        extra.setdefault((namespace, ""), _build_namespace_ensemble(namespace))
        if scope.for_gates or state.snapshot is None:
            continue
        for sibling in _list_siblings(state.snapshot, pod, tracker):
            if sibling.owner is not None and not is_keeper(sibling):
                extra.setdefault((namespace, sibling.owner.uid), build_pod_ensemble(sibling))
    return replace(scope, ensembles=(*scope.ensembles, *extra.values())) if extra else scope


def _build_namespace_ensemble(namespace: str) -> Ensemble:
    """Return a placeholder ensemble that lists all pods of the namespace and queries none."""
    return Ensemble(StatefulSet(namespace, name="", uid=""), container="")


def _get_namespace_pods(snapshot: ClusterSnapshot, namespace: str) -> Observation[Pods]:
    return snapshot.pods.get(
        _build_namespace_ensemble(namespace).key,
        Observation[Pods](reason=f"pods in {namespace} have not been read yet"),
    )


def _list_siblings(snapshot: ClusterSnapshot, pod: PodRun, tracker: ReplacementTracker) -> Pods:
    candidates = _get_namespace_pods(snapshot, pod.key.namespace).value or ()
    return tuple(candidate for candidate in candidates if is_related(pod.key, tracker, candidate))


def _find_keeper(snapshot: ClusterSnapshot, pod: PodRun) -> Pod | None:
    """Return the server's own pod, if that still exists and runs Keeper."""
    pods = _get_namespace_pods(snapshot, pod.key.namespace).value or ()
    return next((other for other in pods if other.uid == pod.key.uid and is_keeper(other)), None)


def _list_keeper_peers(snapshot: ClusterSnapshot, pod: PodRun) -> list[Pod]:
    keeper = _find_keeper(snapshot, pod)
    if keeper is None:
        return []
    return list_peers(keeper, _get_namespace_pods(snapshot, keeper.namespace).value or ())


def _find_rejected_sibling(snapshot: ClusterSnapshot, pod: PodRun, tracker: ReplacementTracker) -> Pod | None:
    return next((sibling for sibling in _list_siblings(snapshot, pod, tracker) if sibling.is_unschedulable), None)


# --- tracking ---------------------------------------------------------------------------------------------------------


def track_servers(ctx: StepContext) -> None:
    """Record each server's siblings before its eviction, and detect when its successor serves. Sends nothing."""
    _track_sibling_periods(ctx)
    for node, pod, tracker in tuple(_iter_relevant_servers(ctx.state)):
        if not _get_namespace_pods(ctx.snapshot, pod.key.namespace).is_fresh(ctx.now):
            continue
        if pod.step.awaits_eviction:
            keeper = _find_keeper(ctx.snapshot, pod)
            was_down = keeper is not None and not keeper.ready
            _set_pod(ctx, node, replace(pod, unknown_server=_update_tracker(ctx, pod, tracker), was_down=was_down))
        elif pod.step is PodStep.DELETED:
            _track_successor(ctx, node, pod, tracker)


def _track_sibling_periods(ctx: StepContext) -> None:
    """Record since when each pod has been continuously Ready, or deleted."""
    periods: dict[str, tuple[float, float]] = {}
    siblings_by_namespace: dict[str, set[str]] = {}
    for _, pod, tracker in _iter_relevant_servers(ctx.state):
        siblings_by_namespace.setdefault(pod.key.namespace, set()).update(tracker.siblings)

    for namespace, siblings in siblings_by_namespace.items():
        pods = _get_namespace_pods(ctx.snapshot, namespace)
        if pods.value is None:
            continue
        ready = {pod.uid for pod in pods.value if pod.ready and not pod.is_terminating}
        deleted = siblings - {pod.uid for pod in pods.value}
        for uid in ready | deleted:
            since, last_seen = ctx.state.drain.sibling_periods.get(uid, (pods.at, pods.at))
            is_continuous = pods.at - last_seen <= MAX_SNAPSHOT_GAP
            periods[uid] = (since if is_continuous else pods.at, pods.at)
    ctx.update_drain(sibling_periods=periods)


def _update_tracker(ctx: StepContext, pod: PodRun, tracker: ReplacementTracker) -> ReplacementTracker:
    """Return the tracker with the current siblings, plus recently deleted ones that have yet to be recreated."""
    related_pods = _list_siblings(ctx.snapshot, pod, tracker)
    siblings = [sibling for sibling in related_pods if not sibling.is_terminating]
    present = {sibling.uid for sibling in siblings}
    if pod.key.uid not in present:
        return tracker

    reports = [ctx.snapshot.reports[sibling.uid] for sibling in siblings if sibling.uid in ctx.snapshot.reports]
    responds = tracker.responds or any(report.mode not in _UNREACHABLE_MODES for report in reports)

    known = tracker.siblings or {sibling.uid for sibling in related_pods}
    lost = known - present
    new_count = len(present - tracker.siblings) if tracker.siblings else 0
    recently_lost = sorted(uid for uid in lost if _get_time_since_deletion(ctx, uid) < RECREATE_TIMEOUT)
    awaited = recently_lost[: max(0, len(lost) - new_count)]
    return replace(tracker, siblings=frozenset((*present, *awaited)), responds=responds)


def _get_time_since_deletion(ctx: StepContext, uid: str) -> float:
    since, _ = ctx.state.drain.sibling_periods.get(uid, (ctx.now, ctx.now))
    return ctx.now - since


def _track_successor(ctx: StepContext, node: NodeRun, pod: PodRun, tracker: ReplacementTracker) -> None:
    if (shortfall := _find_shortfall(ctx, pod, tracker)) is not None:
        note = shortfall.reason if shortfall.name == pod.key.name else f"not replaced yet: {shortfall}"
        step = PodStep.UNSCHEDULABLE if _give_up_on_keeper(ctx, node, pod, tracker) else pod.step
        _set_pod(ctx, node, replace(pod, step=step, note=note))
        return

    siblings = _list_siblings(ctx.snapshot, pod, tracker)
    successors = [sibling for sibling in siblings if sibling.uid not in tracker.siblings and sibling.uid != pod.key.uid]
    _journal_replacement(ctx, pod, successors)

    key = successors[0].key if successors else None
    successor_node = successors[0].node if successors else ""
    _set_pod(ctx, node, replace(pod, step=PodStep.REJOINED, successor=key, successor_node=successor_node, note=""))


def _give_up_on_keeper(ctx: StepContext, node: NodeRun, pod: PodRun, tracker: ReplacementTracker) -> bool:
    """Journal and return whether the run stops waiting for a Keeper pod that no node takes, even after the uncordon.

    Its siblings still wait for it.
    """
    waited = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid))
    if node.step is not NodeStep.REJOIN or waited < UNSCHEDULABLE_TIMEOUT:
        return False
    rejected = _find_rejected_sibling(ctx.snapshot, pod, tracker)
    if rejected is None or not is_keeper(rejected):
        return False
    text = f"Warning: ClickHouse Keeper pod {rejected.key.qualified_name} stays Pending. {rejected.message}"
    ctx.note("left-pending", text.rstrip(), pod.key)
    return True


def _journal_replacement(ctx: StepContext, pod: PodRun, successors: list[Pod]) -> None:
    reports = (ctx.snapshot.reports.get(successor.uid) for successor in successors)
    if any(report is not None and report.mode.is_serving for report in reports):
        code = "server-replaced"
        evidence = "up and Ready"
    else:
        code = "server-replaced-unverified"
        evidence = f"Ready for {format_duration(MIN_READY_SECONDS)}; srvr is unavailable"

    replacement = f"{successors[0].name} on {successors[0].node}" if successors else "a new pod"
    ctx.note(code, f"{pod.key.name} replaced by {replacement} ({evidence})", pod.key)


def _set_pod(ctx: StepContext, node: NodeRun, pod: PodRun) -> None:
    current = next(n for n in ctx.run.nodes if n.name == node.name)
    ctx.update_named_node(node.name, pods=tuple(pod if p.key == pod.key else p for p in current.pods))


class _Shortfall(Struct, frozen=True):
    """A pod that is not serving, and the reason."""

    name: str
    reason: str

    def __str__(self) -> str:
        return f"{self.name} is {self.reason}"


def _find_shortfall(ctx: StepContext, pod: PodRun, tracker: ReplacementTracker) -> _Shortfall | None:
    """Return why fewer related servers are serving than before the eviction, or None if as many are."""
    siblings = _list_siblings(ctx.snapshot, pod, tracker)
    min_ready = MIN_READY_SECONDS if pod.step is not PodStep.REJOINED else 0.0
    reasons: dict[str, str] = {}
    for sibling in siblings:
        if reason := _not_serving_reason(ctx, sibling, tracker, min_ready):
            reasons[sibling.name] = reason

    serving_count = len(siblings) - len(reasons)
    if serving_count >= max(1, len(tracker.siblings)):
        return None
    if reasons:
        first_name = next(iter(reasons))
        return _Shortfall(first_name, reasons[first_name])
    reason = "not recreated yet" if tracker.owner_uid else "deleted and has no controller to recreate it"
    return _Shortfall(pod.key.name, reason)


def _not_serving_reason(ctx: StepContext, pod: Pod, tracker: ReplacementTracker, min_ready: float) -> str:
    """Return why the pod does not count as serving, or "" if it does."""
    if pod.is_terminating:
        return f"terminating{format_finalizer_hint(pod)}"
    if not pod.node:
        return f"Pending: {pod.message}" if pod.message else "Pending"
    if not pod.ready:
        return "not Ready"

    report = ctx.snapshot.reports.get(pod.uid)
    if report is not None and report.mode not in _UNREACHABLE_MODES:
        return "" if report.is_serving(ctx.now) else f"Ready but {describe_mode(report, ctx.now)}"
    if tracker.responds:
        detail = f": {report.error}" if report is not None else " yet"
        return f"Ready but not responding to srvr{detail}"

    since, _ = ctx.state.drain.sibling_periods.get(pod.uid, (ctx.now, ctx.now))
    ready_for = ctx.now - since
    if ready_for >= min_ready:
        return ""
    return f"Ready for {format_duration(int(ready_for))} of {format_duration(min_ready)} (srvr is unavailable)"


def awaits_successor(pod: PodRun) -> bool:
    """Return whether the pod is an evicted unknown server whose controller has yet to provide a serving successor."""
    return (
        pod.unknown_server is not None
        and bool(pod.unknown_server.owner_uid)
        and not pod.was_down
        and pod.step in (PodStep.TERMINATING, PodStep.DELETED)
    )


# --- gates ------------------------------------------------------------------------------------------------------------


def _is_permanently_deleted(pod: PodRun, tracker: ReplacementTracker) -> bool:
    """Return whether the server was a bare pod that is deleted and will not be recreated."""
    return pod.step is PodStep.DELETED and not tracker.owner_uid


def _find_deadlock(state: MachineState) -> _Deadlock | None:
    """Return a server on the node about to be cordoned, and the permanently deleted bare server that blocks it."""
    node = state.run.node
    if node is None or not node.step.is_untouched:
        return None

    waiting = next((pod for pod in node.pods if pod.unknown_server is not None and pod.step.awaits_eviction), None)
    lost = next(
        (server for server in _iter_servers(state) if _is_permanently_deleted(server.pod, server.tracker)), None
    )
    if waiting is None or lost is None:
        return None
    return _Deadlock(waiting, lost)


def can_start_drain(ctx: StepContext) -> bool:
    """Return whether the node can be cordoned. It cannot if a deadlock would keep it from ever being drained."""
    deadlock = _find_deadlock(ctx.state)
    if deadlock is None:
        return True

    waiting, lost = deadlock
    shortfall = _find_shortfall(ctx, lost.pod, lost.tracker)
    gate = _build_gate(ctx, waiting, blocker=lost.pod, reason=str(shortfall or ""), permanent=True)
    if gate.is_open:
        return True
    ctx.update_pod(waiting.key.uid, step=PodStep.GATE, gates=(gate,), note=gate.evidence)
    ctx.set_message(f"Waiting to evict {waiting.key.name}. {gate.evidence}")
    return False


def find_stuck_keeper(ctx: StepContext) -> StuckKeeper | None:
    """Return a Keeper pod of the current node that waits for a sibling which no node can take."""
    for pod in ctx.node.pods:
        if pod.unknown_server is None or pod.step is not PodStep.GATE:
            continue
        for peer in _list_keeper_peers(ctx.snapshot, pod):
            if peer.is_unschedulable:
                return StuckKeeper(pod.key, peer.key)
    return None


def check_gate(ctx: StepContext, pod: PodRun) -> Gate | None:
    """Return a closed gate for an unknown server that cannot be evicted yet, else None.

    The gate is closed while another unknown server of this run is down or lacks a serving successor, or a sibling is
    not serving.
    """
    if pod.unknown_server is None:
        return None
    if (gate := _check_departed_servers(ctx, pod)) is not None:
        return gate
    if reason := _sibling_wait_reason(ctx, pod, pod.unknown_server):
        return _build_gate(ctx, pod, blocker=pod, reason=reason)
    return None


def _check_departed_servers(ctx: StepContext, pod: PodRun) -> Gate | None:
    """Return a closed gate unless each server that went before this one is known to be replaced."""
    for _, other, tracker in _iter_servers(ctx.state):
        if other.key == pod.key or other.step not in _DEPARTED_STEPS:
            continue
        pods = _get_namespace_pods(ctx.snapshot, other.key.namespace)
        if not pods.is_fresh(ctx.now):
            return _build_gate(ctx, pod, other, pods.reason or "Pod data is stale; refreshing")
        if _is_wait_pointless(ctx, pod, other, tracker):
            continue

        shortfall = _find_shortfall(ctx, other, tracker)
        if shortfall or other.step not in (PodStep.SKIPPED, PodStep.REJOINED):
            reason = str(shortfall or f"{other.key.name} is terminating")
            return _build_gate(ctx, pod, other, reason, permanent=_is_permanently_deleted(other, tracker))
    return None


def _is_wait_pointless(ctx: StepContext, pod: PodRun, departed: PodRun, tracker: ReplacementTracker) -> bool:
    """Return whether the departed server may not recover during this drain, and one of the two runs Keeper.

    If they may share a quorum, the check of the pod's siblings still holds it back.
    """
    if departed.was_down:
        # Its replacement must exist first, so that the check of the siblings sees it.
        is_recent = departed.deleted_at is not None and ctx.now - departed.deleted_at < RECREATE_TIMEOUT
        return departed.step.is_finished and not is_recent
    rejected = _find_rejected_sibling(ctx.snapshot, departed, tracker)
    return rejected is not None and (is_keeper(rejected) or _find_keeper(ctx.snapshot, pod) is not None)


def _sibling_wait_reason(ctx: StepContext, pod: PodRun, tracker: ReplacementTracker) -> str:
    """Return why the server's siblings are not all known to be serving, or "" if they are."""
    pods = _get_namespace_pods(ctx.snapshot, pod.key.namespace)
    if not pods.is_fresh(ctx.now) or not tracker.siblings:
        return pods.reason or "Pod data is stale; refreshing"
    is_queried = bool(tracker.owner_uid) and _find_keeper(ctx.snapshot, pod) is None
    if is_queried and pod.key.uid not in ctx.snapshot.reports:
        # The check on its successor depends on whether these servers respond to `srvr`.
        return f"Querying {pod.key.name}"

    siblings = _list_siblings(ctx.snapshot, pod, tracker)
    for sibling in siblings:
        if sibling.uid == pod.key.uid:
            continue
        if reason := _not_serving_reason(ctx, sibling, tracker, min_ready=0.0):
            return f"{sibling.name} (same owner) is {reason}"
    if len(siblings) < len(tracker.siblings):
        return "A pod with the same owner was deleted and is not recreated yet"

    for peer in _list_keeper_peers(ctx.snapshot, pod):
        if reason := _not_serving_reason(ctx, peer, tracker, min_ready=0.0):
            return f"{peer.name} (also ClickHouse Keeper) is {reason}"
    return ""


def _build_gate(ctx: StepContext, pod: PodRun, blocker: PodRun, reason: str, *, permanent: bool = False) -> Gate:
    name = GateName.SETTLED
    since = next((gate.closed_since for gate in pod.gates if gate.name is name), None)
    overridden = (pod.key.uid, name) in ctx.state.drain.overrides
    status = GateStatus.BLOCKED if permanent else GateStatus.WAITING

    action = Action(ActionKind.OVERRIDE, pod.key.name, f"evict {pod.key.name} anyway")
    offered = permanent or blocker.step is PodStep.REJOINED  # it was serving again, and may not recover a second time
    condition = f"Recreate {blocker.key.name}" if permanent else "Wait until the other servers are up"
    remedy = f"{condition}, or {action.text}" if offered else condition

    gate = Gate(
        name=name, status=status, evidence=reason, at=ctx.snapshot.at, remedy=remedy, action=action if offered else None
    )
    return replace(gate, closed_since=since if since is not None else ctx.now, overridden=overridden)
