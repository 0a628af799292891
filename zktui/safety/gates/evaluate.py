"""The gates for stopping one member, as pure functions from a fresh snapshot to a `Gate` with its evidence.

The gates need only `srvr`. Evidence older than 2 s counts as unknown, and a gate with unknown evidence waits.
docs/maintenance.md has the rules and their reasons, and each function states its own rule.
"""

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.kube.objects import DisruptionBudget, Lease, Pod, PodKey
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.safety.gates import phrases, quorum_rule
from zktui.safety.gates.down_ensembles import is_eviction_acknowledged
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions
from zktui.safety.gates.member_restart import accept_risk, adapt_quorum_gate
from zktui.safety.gates.no_rollout import check_node_ready, evaluate_no_rollout_gate
from zktui.safety.gates.rejoin import find_unsettled_comparison, not_rejoined_reason
from zktui.safety.gates.repairs import find_discard_action
from zktui.safety.gates.restart_checks import find_restart_gate
from zktui.safety.gates.schedulable import LandingInput, evaluate_schedulable_gate
from zktui.safety.gates.splits import ASSUMED_SPLIT_CODE, find_split_gate
from zktui.safety.model.eviction_result import NO_REJECTION, EvictionRejection
from zktui.safety.model.finding import OUTAGE_CODE, Action, ActionKind, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.placement import PlannedMember
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.scheduling.placement import find_uncordon_candidates
from zktui.util.structs import replace
from zktui.util.text import format_count, format_duration

RECENT_START_WINDOW = 60.0
"""Seconds for which a Ready member counts as newly started.

Readiness has been observed up to 40 s before serving.
"""
DNS_CACHE_SECONDS = 30.0
"""How long CoreDNS usually caches a pod's address."""
DISRUPTED_POD_TIMEOUT = 120
"""Seconds for which a pod in a PDB's disruptedPods counts against the PDB, unless it is deleted."""


class MovedMember(Struct, frozen=True):
    """A member that this run has moved, and its progress."""

    name: str
    ensemble_uid: str
    """The UID of the ensemble's StatefulSet."""
    has_rejoined: bool
    successor_uid: str = ""


class GateInput(Struct, frozen=True):
    """The member to be stopped, and the run's state that the gates need besides the snapshot."""

    ensemble: Ensemble
    pod: PodKey
    node: str
    """The node that is being drained, which no remedy may uncordon. It is empty outside a drain."""
    options: StopOptions
    holder: str
    """This run's holder string for the Lease."""
    leases: Mapping[str, Lease]
    """The Leases that this run holds, by namespace, as the server last returned them."""
    restart: Restart = Restart.EVICTION
    planned: PlannedMember | None = None
    moved: tuple[MovedMember, ...] = ()
    stable_since: Mapping[str, float] = {}
    """The time since which each member was continuously observed serving and caught up, by pod UID."""
    evicted: frozenset[str] = frozenset()
    """The UIDs of the pods whose eviction this run has sent."""
    last_rejection: EvictionRejection = NO_REJECTION
    landing: LandingInput = LandingInput()
    accepted_disruptions: frozenset[str] = frozenset()
    """The subjects of the disruptions by others that the user has overridden."""
    has_options: bool = True
    """Whether the command takes --spare and --accept-outage, so that a closed gate may recommend them."""
    waived_nodes: frozenset[str] = frozenset()
    """The nodes of the run whose termination taint is acknowledged."""
    is_before_cordon: bool = False
    """Whether the gates decide only on the cordon. DNS caches can expire while the node's other pods leave."""

    @property
    def is_restart(self) -> bool:
        """Whether the member is evicted by itself, without a drain."""
        return self.restart is Restart.EVICTION and not self.node


def evaluate_gates(snapshot: ClusterSnapshot, request: GateInput, now: float) -> tuple[Gate, ...]:
    """Evaluate all six gates, and return them in display order."""
    pod = _find_pod(snapshot, request)
    if pod is None:
        evidence = f"Pod {request.pod.name} not found"
        return tuple(Gate(name, GateStatus.WAITING, evidence, snapshot.at) for name in GateName)

    quorum, settled, alone = evaluate_shared_gates(snapshot, request, pod, now)
    no_rollout = evaluate_no_rollout_gate(snapshot, request.ensemble, pod, now, recovering=_is_recovering(request))
    if is_eviction_acknowledged(snapshot, request.ensemble, pod, request.options.acknowledged):
        quorum = Gate(GateName.QUORUM, GateStatus.OK, "The ensemble is already down (acknowledged)", snapshot.at)
        settled = replace(quorum, name=GateName.SETTLED)
        no_rollout = check_node_ready(snapshot, pod) or replace(quorum, name=GateName.NO_ROLLOUT)
        quorum = _find_split_gate(snapshot, request, pod) or quorum
    if request.is_restart:
        member = next(member for member in snapshot.list_members(request.ensemble) if member.pod.uid == pod.uid)
        quorum = adapt_quorum_gate(quorum, member, request.options.acknowledged)

    gates = (
        evaluate_budget_gate(snapshot, request, pod, now),
        quorum,
        no_rollout,
        evaluate_schedulable_gate(
            snapshot,
            request.ensemble,
            pod,
            node=request.node,
            planned=request.planned,
            now=now,
            options=request.options,
            landing=request.landing,
        ),
        settled,
        alone,
    )
    if request.is_restart:
        gates = tuple(accept_risk(gate, request.options.acknowledged) for gate in gates)
    return _require_fresh_pods(gates, snapshot, request, now)


def _is_recovering(request: GateInput) -> bool:
    """Return whether a member of this ensemble that the run has moved has not rejoined yet."""
    return any(moved.ensemble_uid == request.ensemble.key.uid and not moved.has_rejoined for moved in request.moved)


def evaluate_shared_gates(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> tuple[Gate, ...]:
    """Evaluate the quorum, settled and alone gates, which everything that stops a member must pass.

    A command without options takes no acknowledgment here, so it checks the restart facts among its findings instead.
    """
    # The restart facts come first, because the rest of the quorum gate can be overridden.
    restart_gate = find_restart_gate(snapshot, request.ensemble, pod, request.restart, request.options.acknowledged)
    if split_gate := _find_split_gate(snapshot, request, pod):
        quorum = split_gate
    elif restart_gate is not None and request.has_options:
        quorum = restart_gate
    else:
        quorum = evaluate_quorum_gate(snapshot, request, pod, now)

    gates = (
        quorum,
        evaluate_settled_gate(snapshot, request, pod, now),
        evaluate_alone_gate(snapshot, request, now),
    )
    return _require_fresh_pods(gates, snapshot, request, now)


def _find_split_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod) -> Gate | None:
    acknowledged = request.options.acknowledged if request.has_options else {ASSUMED_SPLIT_CODE}
    return find_split_gate(snapshot, request.ensemble, pod, request.restart, acknowledged)


def _require_fresh_pods(
    gates: tuple[Gate, ...], snapshot: ClusterSnapshot, request: GateInput, now: float
) -> tuple[Gate, ...]:
    pods = snapshot.pods[request.ensemble.key]
    return gates if pods.is_fresh(now) else tuple(_mark_stale(gate) for gate in gates)


def _find_pod(snapshot: ClusterSnapshot, request: GateInput) -> Pod | None:
    return next((pod for pod in snapshot.get_member_pods(request.ensemble) if pod.uid == request.pod.uid), None)


def _mark_stale(gate: Gate) -> Gate:
    """Turn an OK gate into a waiting one, because the pod list is too old to decide on."""
    if gate.status is not GateStatus.OK:
        return gate
    return replace(gate, status=GateStatus.WAITING, evidence=phrases.describe_stale("Pod"))


def _build_unknown_gate(name: GateName, observation: Observation[object], subject: str) -> Gate:
    if observation.denied:
        remedy = "Ask for permission to read this resource"
        return Gate(
            name,
            GateStatus.BLOCKED,
            observation.reason,
            observation.at,
            remedy=remedy,
            remedy_kind=RemedyKind.PERMISSION,
        )
    reason = observation.reason or phrases.describe_stale(subject)
    return Gate(name, GateStatus.WAITING, reason, observation.at, is_unread=observation.has_failed)


def find_uncordon_action(snapshot: ClusterSnapshot, ensemble: Ensemble, current_node: str) -> Action | None:
    """Return an uncordon that would let a Pending member be scheduled, ignoring `current_node`."""
    for pod in snapshot.get_member_pods(ensemble):
        if pod.phase == "Pending" and not pod.node and not pod.is_terminating:
            for node in find_uncordon_candidates(pod, snapshot):
                if node != current_node:
                    return Action(ActionKind.UNCORDON, node, f"uncordon {node} so that {pod.name} can be scheduled")
    return None


def evaluate_budget_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate:
    """Predict the API server's decision: the pod needs a single PDB with a current status that allows a disruption."""
    name = GateName.BUDGET
    budgets = snapshot.get_budgets(pod.namespace)
    if not budgets.is_fresh(now):
        return _build_unknown_gate(name, budgets, "PDB")

    verdict = predict_eviction(pod, budgets.value or ())
    at = budgets.at
    reason = verdict.reason
    message, version = request.last_rejection
    if message and verdict.budget is not None and verdict.budget.resource_version == version:
        reason = f"{reason}. Last reply: {message}"

    if verdict.allowance is EvictionAllowance.YES:
        return Gate(name, GateStatus.OK, reason, at)
    if verdict.allowance is EvictionAllowance.MULTIPLE_BUDGETS:
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy="Change the PDBs so that only one selects this pod")
    if verdict.allowance is EvictionAllowance.STALE:
        remedy = "Waiting for the disruption controller to update the PDB"
        return Gate(name, GateStatus.WAITING, reason, at, remedy=remedy)
    return _build_exhausted_budget_gate(snapshot, request, pod, verdict.budget, reason=reason, at=at)


def _build_exhausted_budget_gate(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, budget: DisruptionBudget | None, *, reason: str, at: float
) -> Gate:
    """Return the gate for a PDB that allows no disruption. It is blocked if waiting cannot change that."""
    name = GateName.BUDGET
    if budget is not None and budget.error:
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=f"Set minAvailable of PDB {budget.name} to a number")

    if budget is not None and pod.name in budget.disrupted_pods and pod.uid not in request.evicted:
        remaining = budget.disrupted_pods[pod.name] + DISRUPTED_POD_TIMEOUT - snapshot.timestamp
        if remaining > 0:
            reason = f"{reason}. A rejected eviction counts against the PDB for up to {format_duration(remaining)} more"
            return Gate(name, GateStatus.WAITING, reason, at)

    if budget is not None and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
        remedy = f"Change PDB {budget.name}, which never allows a disruption"
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=remedy)

    action = find_uncordon_action(snapshot, request.ensemble, request.node)
    if action is not None:
        return Gate.blocked_until(action, name, reason, at)
    return Gate(name, GateStatus.WAITING, reason, at, remedy="Waiting for more of the PDB's pods to become Ready")


def evaluate_quorum_gate(snapshot: ClusterSnapshot, request: GateInput, pod: Pod, now: float) -> Gate:
    """Require the remaining serving members to form a quorum. See `gates.quorum_rule`."""
    name = GateName.QUORUM
    members = snapshot.list_members(request.ensemble)
    report_times = (member.report.at for member in members if member.report.at > float("-inf"))
    at = min(report_times, default=snapshot.at)

    match result := quorum_rule.check_quorum(snapshot, request.ensemble, pod, request.options.spare, now):
        case quorum_rule.RemainingVoters():
            return Gate(name, GateStatus.OK, phrases.describe_remaining(result, pod), at)
        case quorum_rule.UnsyncedFollowers():
            return Gate(name, GateStatus.WAITING, phrases.describe_unsynced(result, pod), at)
        case quorum_rule.TooFewVoters():
            return _build_shortfall_gate(snapshot, request, pod, result, at=at, now=now)
        case quorum_rule.Outage():
            return _build_outage_gate(request, pod, result, at)
        case QuorumReason():
            remedy = "Add the server.N lines to zoo.cfg"
            return Gate(name, GateStatus.BLOCKED, result.describe(), snapshot.at, remedy=remedy)
        case Observation():
            return _build_unknown_gate(name, result, "Voter list")


def _build_shortfall_gate(
    snapshot: ClusterSnapshot, request: GateInput, pod: Pod, result: quorum_rule.TooFewVoters, at: float, now: float
) -> Gate:
    name = GateName.QUORUM
    ensemble = request.ensemble
    members = snapshot.list_members(ensemble)
    missing = phrases.describe_missing_members(members, result.voters, pod, now)
    verb = "Evicting" if request.restart is Restart.EVICTION else "Stopping"
    reason, details = phrases.describe_shortfall(result, pod, missing, verb)

    if action := find_uncordon_action(snapshot, ensemble, request.node):
        return Gate.blocked_until(action, name, reason + details, at)

    problem = result.verdict.problem
    if problem is not None and problem.cause is QuorumCause.VOTER_LIST_UNKNOWN:
        remedy = phrases.describe_voter_list_remedy(problem.pods[0], snapshot.find_leader(ensemble))
        return Gate(name, GateStatus.BLOCKED, reason, at, remedy=remedy)

    if request.is_restart and result.voters.margin < result.voters.spare:
        # Nobody expects an eviction to follow minutes later, when another member happens to be back.
        result = replace(result, may_recover=False)
    remedy = phrases.describe_shortfall_remedy(result, tuple(missing), has_options=request.has_options)
    leftovers = find_leftover_voters(ensemble, members, result.voters.config)
    if leftovers and len(leftovers) == len(missing) and result.quorum.health is QuorumHealth.QUORUM:
        remedy, _ = describe_removal(ensemble, leftovers)
    status = GateStatus.WAITING if result.may_recover else GateStatus.BLOCKED
    flags = ("--spare", str(result.verdict.margin)) if result.verdict.ok else ()
    return Gate(name, status, reason + details, at, remedy=remedy, resume_flags=flags)


def _build_outage_gate(request: GateInput, pod: Pod, outage: quorum_rule.Outage, at: float) -> Gate:
    """Return the gate for a member whose eviction is an unavoidable outage, which the user must accept."""
    name = GateName.QUORUM
    reason = phrases.describe_outage(outage, pod, is_accepted=request.options.accept_outage)
    if request.options.accept_outage:
        return Gate(name, GateStatus.OK, reason, at)
    if not request.has_options:
        return Gate(name, GateStatus.BLOCKED, reason, at)
    action = Action(ActionKind.OVERRIDE, pod.name, f"evict {pod.name} and accept the outage")
    return Gate(
        name,
        GateStatus.BLOCKED,
        reason,
        at,
        remedy="--accept-outage",
        action=action,
        remedy_kind=RemedyKind.OPTION,
        resume_flags=("--accept-outage",),
        code=OUTAGE_CODE,
    )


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
    elif request.is_restart:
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


def evaluate_alone_gate(snapshot: ClusterSnapshot, request: GateInput, now: float) -> Gate:
    """Require a fresh read to show that this run holds every Lease, and that nobody else is disrupting members."""
    name = GateName.ALONE
    at = snapshot.at
    for namespace in sorted(snapshot.leases):
        observation = snapshot.leases[namespace]
        if not observation.is_fresh(now):
            return replace(_build_unknown_gate(name, observation, "Lease"), final=True)

        lease = observation.value
        own_lease = request.leases.get(namespace)
        if lease is not None and lease.holder and lease.holder != request.holder:
            return _build_lease_held_gate(lease, snapshot.timestamp, observation.at)
        if lease is None or own_lease is None or lease.holder != request.holder:
            evidence = f"Acquiring the Lease in {namespace}"
            return Gate(name, GateStatus.WAITING, evidence, observation.at, final=True)
        at = min(at, observation.at)

    found = find_foreign_disruptions(snapshot, request.ensemble, request.evicted, waived=request.waived_nodes)
    disruptions = [reason for reason in found if reason.subject not in request.accepted_disruptions]
    if disruptions:
        evidence = "; ".join(reason.text for reason in disruptions)
        return Gate(name, GateStatus.BLOCKED, evidence, at, remedy="Wait for the other disruption to end")
    return Gate(name, GateStatus.OK, "No other maintenance or disruption found", at)


def _build_lease_held_gate(lease: Lease, timestamp: float, at: float) -> Gate:
    ago = _describe_renewal_time(lease, timestamp)
    lease_name = f"{lease.namespace}/{lease.name}"
    if lease.is_expired(timestamp):
        reason = f"Taking over expired Lease {lease_name} from {lease.holder} (last renewed {ago})"
        return Gate(GateName.ALONE, GateStatus.WAITING, reason, at, final=True)
    reason = f"{lease.holder} holds Lease {lease_name} (renewed {ago})"
    return Gate(GateName.ALONE, GateStatus.BLOCKED, reason, at, remedy=f"Wait for {lease.holder} to finish", final=True)


def _describe_renewal_time(lease: Lease, timestamp: float) -> str:
    if lease.renewed_at is None:
        return "at an unknown time"
    return f"{format_duration(timestamp - lease.renewed_at)} ago"
