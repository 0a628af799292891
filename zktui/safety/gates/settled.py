"""The gate for the previous member, which must be in sync before the next one is stopped."""

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import ServerMode
from zktui.safety.gates import phrases, quorum_rule
from zktui.safety.gates.rejoin import find_unsettled_comparison, not_rejoined_reason
from zktui.safety.gates.repairs import find_discard_action, find_uncordon_action
from zktui.safety.gates.request import GateInput, MovedMember
from zktui.safety.model.finding import RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import format_count

RECENT_START_WINDOW = 60.0
"""Seconds for which a Ready member counts as newly started.

Readiness has been observed up to 40 s before serving.
"""
DNS_CACHE_SECONDS = 30.0
"""How long CoreDNS usually caches a pod's address."""


def evaluate_settled_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate:
    """Require the last moved member to have a new UID, be Ready, and be stable for the stabilization period.

    Stable means serving and caught up, and the period defaults to syncLimit x tickTime. With a readiness probe that
    only checks liveness, a PDB opens up to 40 s earlier. Members that recently started for other reasons are awaited in
    the same way, unless the member to be moved is already down.
    """
    name = GateName.SETTLED
    period = request.options.dwell if request.options.dwell is not None else request.ensemble.stabilization_period
    comparison = snapshot.comparisons.get(request.ensemble.key)
    if comparison is not None and comparison.is_open and comparison.has_disagreement:
        return Gate(name, GateStatus.WAITING, "Comparing the members' znode counts, which disagree", snapshot.at)

    for moved in request.moved:
        if moved.ensemble_uid == request.ensemble.key.uid and not moved.has_rejoined:
            return _build_unsettled_gate(snapshot, request, moved, period, now)

    if gate := _find_recent_start_wait(snapshot, request, pod, period, now):
        return gate
    if not request.is_before_cordon and (gate := _find_dns_cache_wait(snapshot, request, pod, now)):
        return gate

    moved_count = sum(1 for moved in request.moved if moved.ensemble_uid == request.ensemble.key.uid)
    if moved_count:
        evidence = f"{format_count(moved_count, 'moved member')} in sync"
    elif request.way is not Way.DRAIN:
        evidence = "No member to wait for"
    else:
        evidence = "No member moved yet"
    return Gate(name, GateStatus.OK, evidence, snapshot.at)


def _find_recent_start_wait(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, period: float, now: float
) -> Gate | None:
    """Wait for other members that have recently started to stabilize, unless this member is already down."""
    is_down = any(
        member.pod.uid == pod.uid and not quorum_rule.is_possibly_serving(member)
        for member in snapshot.list_members(request.ensemble)
    )
    if is_down:
        return None

    waiting: list[tuple[float, str]] = []
    for member in quorum_rule.list_remaining_members(snapshot, request.ensemble, pod):
        since = request.stable_since.get(member.pod.uid)
        ready_since = member.pod.ready_since
        is_recent = ready_since is None or snapshot.timestamp - ready_since < RECENT_START_WINDOW
        if since is not None and is_recent and now - since < period:
            waiting.append((now - since, member.pod.name))
    if not waiting:
        return None

    elapsed, pod_name = min(waiting)
    reason = f"{pod_name} started recently and is {phrases.describe_stabilization(elapsed, period)}"
    return Gate(GateName.SETTLED, GateStatus.WAITING, reason, snapshot.at, progress=(elapsed, period))


def _find_dns_cache_wait(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate | None:
    """Hold the leader back while a follower may find a moved member's old address, which would prolong the election."""
    report = snapshot.reports.get(pod.uid)
    if request.options.dwell is not None or report is None or report.mode is not ServerMode.LEADER:
        return None

    successors = {moved.successor_uid for moved in request.moved}
    uptimes: list[tuple[float, str]] = []
    for other in snapshot.get_member_pods(request.ensemble):
        stable_since = request.stable_since.get(other.uid)
        if other.uid not in successors or stable_since is None:
            continue
        # zktui's own observation limits the wait, in case the node's clock is ahead.
        uptime = now - stable_since
        if started_at := other.get_start_time(request.ensemble.get_owner_group(other).container):
            uptime = max(uptime, snapshot.timestamp - started_at)
        uptimes.append((uptime, other.name))

    uptime, name = min(uptimes, default=(DNS_CACHE_SECONDS, ""))
    if uptime >= DNS_CACHE_SECONDS:
        return None
    reason = f"DNS caches may have the old address of {name} until it has run for {DNS_CACHE_SECONDS:g}s"
    return Gate(GateName.SETTLED, GateStatus.WAITING, reason, snapshot.at, progress=(uptime, DNS_CACHE_SECONDS))


def _build_unsettled_gate(
    snapshot: ClusterSnapshot, request: GateInput, moved: MovedMember, period: float, now: float
) -> Gate:
    name = GateName.SETTLED
    successor = next(
        (pod for pod in snapshot.get_member_pods(request.ensemble) if pod.uid == moved.successor_uid), None
    )
    if successor is None:
        return Gate(name, GateStatus.WAITING, f"{moved.name} has not rejoined yet", snapshot.at)
    if not successor.node:
        return _build_pending_gate(snapshot, request, moved, successor)

    since = request.stable_since.get(successor.uid)
    is_being_compared = find_unsettled_comparison(snapshot, successor.uid) is not None
    if since is None or (now - since >= period and not successor.ready) or is_being_compared:
        reason = f"{moved.name} is {not_rejoined_reason(snapshot, request.ensemble, successor, now)}"
        return Gate(name, GateStatus.WAITING, reason, snapshot.at)

    elapsed = min(now - since, period)
    reason = f"{moved.name} is {phrases.describe_stabilization(elapsed, period)}"
    return Gate(name, GateStatus.WAITING, reason, snapshot.at, progress=(elapsed, period))


def _build_pending_gate(snapshot: ClusterSnapshot, request: GateInput, moved: MovedMember, successor: Pod) -> Gate:
    """Return the settled gate while the successor of a moved member has no node."""
    reason = f"{moved.name} is Pending"
    if successor.message:
        reason += f": {successor.message}"

    uncordon = find_uncordon_action(snapshot, request.ensemble, request.node)
    action = uncordon or find_discard_action(successor, snapshot, request.ensemble)
    kind = RemedyKind.CONFIRMATION if action is not None and action.confirmation else RemedyKind.CLUSTER_CHANGE
    remedy = action.text if action is not None else f"Free or add capacity for {moved.name}"
    return Gate(
        GateName.SETTLED, GateStatus.BLOCKED, reason, snapshot.at, remedy=remedy, action=action, remedy_kind=kind
    )
