"""Answers on one snapshot whether members may be stopped now, in a given way, and whether they will come back.

A drain's planner calls the same findings and gates, for one node after another.
"""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.cases import build_stop
from zktui.safety.gates.evaluate import evaluate_gates, list_verdicts
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.request import GateInput, Verdict
from zktui.safety.gates.restart_checks import RESTART_CODES, check_restart_facts
from zktui.safety.gates.return_in_place import iter_data_losses
from zktui.safety.gates.splits import find_final_stop
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.acknowledgment import to_warning
from zktui.safety.model.finding import DISRUPTION_CODE, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import DEFAULT_OPTIONS
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Rule, Way, find_rule
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.clients import assess_client_impact, check_sessions
from zktui.safety.review.ensemble import check_data_size, check_ensemble
from zktui.safety.review.forecast import assume_recovered
from zktui.safety.review.gate_findings import build_gate_stop, find_budget_refusal
from zktui.safety.review.request import StopRequest
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.next_revision import assume_template
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.structs import replace

_BUDGET_FORECASTS = ("budget-closed", "budgets-unknown")
"""What the PDB gate knows better for a single member: one that is not Ready may be evicted all the same."""


def judge_stop(
    monitor: MemberMonitor,
    request: StopRequest,
    pods: Sequence[Pod],
    facts: RestartFacts,
    locks: Sequence[LeaseLock] = (),
) -> Review:
    """Judge the stop of these pods, in this order, on the monitor's latest poll. It must come from `poll_for_stop`.

    Without `locks`, the operation is assumed to hold the Leases.
    """
    ensemble = monitor.ensemble
    snapshot = assume_template(monitor.snapshot, ensemble, request.replacement.template)
    if not locks:
        snapshot = replace(snapshot, leases={})

    findings = _list_findings(snapshot, ensemble, request, pods, facts)
    if split := find_final_stop(findings):
        return Review(request.options, (split,))  # The other findings would offer ways on that do not exist.

    disruptions = frozenset(reason.subject for reason in find_foreign_disruptions(snapshot, ensemble, frozenset()))
    review = Review(request.options, findings, disruptions=disruptions)
    if not pods:
        return review

    inputs = [monitor.build_gate_input(pod, request.way, request.options, locks) for pod in pods]
    first = replace(inputs[0], accepted_disruptions=review.accepted_disruptions)
    review = replace(review, gates=evaluate_gates(snapshot, first, monitor.now()))
    return _add_closed_gates(review, snapshot, inputs, monitor.now())


def _list_findings(
    snapshot: ClusterSnapshot, ensemble: Ensemble, request: StopRequest, pods: Sequence[Pod], facts: RestartFacts
) -> tuple[Finding, ...]:
    """Return the findings as if none were acknowledged, so that the review also shows what the user has accepted."""
    way = request.way
    stop = build_stop(snapshot, ensemble, way, pods, request.options)
    findings = (
        *check_ensemble(snapshot, ensemble, way, pods, request.options),
        *stop.adapt(iter_member_findings(snapshot, ensemble, way, pods, facts)),
    )
    kept = (finding for finding in findings if way.can_wait or finding.code not in _BUDGET_FORECASTS)
    repairs = request.replacement.repairs
    return tuple(dict.fromkeys(to_warning(finding) if finding.code in repairs else finding for finding in kept))


def iter_member_findings(
    snapshot: ClusterSnapshot, ensemble: Ensemble, way: Way, pods: Sequence[Pod], facts: RestartFacts
) -> Iterator[Finding]:
    """Yield the findings that concern the members themselves, before any exemption."""
    if not pods:
        return
    for pod in pods:
        yield from iter_data_losses(snapshot, ensemble, pod, way)
    yield from check_restart_facts(snapshot, ensemble, facts, pods, way.restart)
    yield from check_data_size(snapshot, ensemble, pods[0])

    up = {member.pod.uid for member in snapshot.list_members(ensemble) if member.report.has_serving_role}
    if serving := [pod for pod in pods if pod.uid in up]:
        yield from check_sessions(snapshot, ensemble, assess_client_impact(serving, DEFAULT_OPTIONS))


def _add_closed_gates(review: Review, snapshot: ClusterSnapshot, inputs: Sequence[GateInput], now: float) -> Review:
    """Add each closed gate that no finding stands for: as a stop, or as a gate that the operation would wait for."""
    first = inputs[0]
    codes = {finding.code for finding in review.findings if finding.needs_acknowledgment}
    blocked_rules = {find_rule(finding.code) for finding in review.blockers} - {None}

    stops: list[Finding] = []
    closed: list[Verdict] = []
    for verdict in _iter_closed_verdicts(review, snapshot, inputs, now):
        rule, gate = verdict
        if gate.code in codes or rule in blocked_rules:
            continue
        if gate.code is not None and gate.status is GateStatus.BLOCKED:
            stops.append(build_gate_stop(gate))
        elif gate.code is None or not review.options.accepts(gate.code):
            closed.append(verdict)
    review = review.add(dict.fromkeys(stops))

    member = next(member for member in snapshot.list_members(first.ensemble) if member.pod.uid == first.pod.uid)
    if first.way is Way.EVICTION:
        gates = [verdict.gate for verdict in closed]
        if refusal := find_budget_refusal(snapshot, member, gates, has_stops=bool(review.problems)):
            review = review.add((refusal,))
            closed = []

    closed.sort(key=lambda verdict: verdict.gate.name is not GateName.QUORUM)
    blocking = [verdict for verdict in closed if verdict.gate.status is GateStatus.BLOCKED and not first.way.can_wait]
    review = review.add(dict.fromkeys(build_gate_stop(gate, rule) for rule, gate in blocking))
    review = replace(review, waiting_gates=_keep_first_of_each([v.gate for v in closed if v not in blocking]))

    explains_health = any(rule is Rule.OTHER_VOTERS for rule, _ in blocking) or not is_possibly_serving(member)
    return _drop_health_warning(review) if explains_health else review


def _iter_closed_verdicts(
    review: Review, snapshot: ClusterSnapshot, inputs: Sequence[GateInput], now: float
) -> Iterator[Verdict]:
    """Yield the closed gates of each member, once the findings are acknowledged and the earlier members are back."""
    codes = RESTART_CODES.union(finding.code for finding in review.findings if finding.needs_acknowledgment)
    options = review.options.acknowledge(codes)
    disruptions = review.disruptions if DISRUPTION_CODE in codes else frozenset[str]()
    ensemble = inputs[0].ensemble
    has_leader = snapshot.find_leader(ensemble) is not None

    for index, request in enumerate(inputs):
        expected = snapshot
        if index and request.way.is_rollout:
            earlier = {other.pod.uid for other in inputs[:index]}
            expected = assume_recovered(snapshot, (ensemble,), earlier, keeps_nodes=True)
        assumed = replace(request, options=options, accepted_disruptions=disruptions)
        for verdict in list_verdicts(expected, assumed, now):
            if not verdict.gate.is_open and (not index or _is_foreseeable(verdict, has_leader=has_leader)):
                yield verdict


def _is_foreseeable(verdict: Verdict, *, has_leader: bool) -> bool:
    """Return whether a closed gate of a later member will still be closed at that member's turn."""
    if verdict.rule is Rule.OTHER_VOTERS:
        return has_leader
    return verdict.gate.status is GateStatus.BLOCKED


def _keep_first_of_each(gates: Sequence[Gate]) -> tuple[Gate, ...]:
    by_name: dict[GateName, Gate] = {}
    for gate in gates:
        by_name.setdefault(gate.name, gate)
    return tuple(by_name.values())


def _drop_health_warning(review: Review) -> Review:
    """Drop the warning that members are down, which the rest of the review already says."""
    kept = (
        finding
        for finding in review.findings
        if finding.code != HealthFault.DEGRADED or finding.level is FindingLevel.STOP
    )
    return replace(review, findings=tuple(kept))
