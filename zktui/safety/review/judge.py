"""Answers on one snapshot whether members may be stopped now, in a given way, and whether they will come back.

A drain's planner calls the same findings and gates, for one node after another.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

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
from zktui.safety.model.acknowledgment import require_acknowledgment, to_warning
from zktui.safety.model.finding import DISRUPTION_CODE, LATER_GATE_CLOSED_CODE, Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import DEFAULT_OPTIONS
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Rule, Way, find_rule
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.review.clients import assess_client_impact, check_sessions
from zktui.safety.review.ensemble import check_data_size, check_ensemble
from zktui.safety.review.forecast import assume_replaced
from zktui.safety.review.gate_findings import build_gate_stop, describe_remedy, find_budget_refusal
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
    return _add_closed_gates(review, request, snapshot, inputs, monitor.now())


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


class _ClosedGate(NamedTuple):
    rule: Rule | None
    gate: Gate
    is_first: bool
    """Whether it holds back the first member, so that nothing would be stopped."""


def _add_closed_gates(
    review: Review, request: StopRequest, snapshot: ClusterSnapshot, inputs: Sequence[GateInput], now: float
) -> Review:
    """Add each closed gate that no finding stands for: as a stop, or as a gate that the operation would wait for."""
    codes = {finding.code for finding in review.findings if finding.needs_acknowledgment}
    blocked_rules = {find_rule(finding.code) for finding in review.blockers} - {None}

    risks: list[Finding] = []
    closed: list[_ClosedGate] = []
    for item in _iter_closed_gates(review, snapshot, inputs, now):
        gate = item.gate
        if gate.code in codes or item.rule in blocked_rules:
            continue
        if gate.code is not None and gate.status is GateStatus.BLOCKED:
            risks.append(build_gate_stop(gate))
        elif gate.code is None or not review.options.accepts(gate.code):
            closed.append(item)
    review = review.add(dict.fromkeys(risks))

    first = inputs[0]
    member = next(member for member in snapshot.list_members(first.ensemble) if member.pod.uid == first.pod.uid)
    if request.way is Way.EVICTION:
        gates = [item.gate for item in closed]
        if refusal := find_budget_refusal(snapshot, member, gates, has_stops=bool(review.problems)):
            return _drop_health_warning(review.add((refusal,)))

    closed.sort(key=lambda item: item.gate.name is not GateName.QUORUM)
    stops = [(item, _build_stop(item, request, review)) for item in _keep_first_of_each_rule(closed)]
    review = review.add(stop for _, stop in stops if stop is not None)
    review = replace(review, waiting_gates=_keep_first_of_each([item.gate for item, stop in stops if stop is None]))

    lacks_voters = any(item.rule is Rule.OTHER_VOTERS and stop is not None for item, stop in stops)
    return _drop_health_warning(review) if lacks_voters or not is_possibly_serving(member) else review


def _build_stop(item: _ClosedGate, request: StopRequest, review: Review) -> Finding | None:
    """Return the stop for a closed gate that has no code, or None if the operation starts and waits for it."""
    # A rollback is worth its change of the template alone, and the other objects of a deploy may open the gate.
    if (
        item.gate.status is not GateStatus.BLOCKED
        or request.way is Way.ROLLBACK
        or request.replacement.changes_other_objects
    ):
        return None
    if not request.way.is_rollout:
        return build_gate_stop(item.gate, item.rule)
    if item.is_first:
        # Members that are down may need the new template, so it must be applied although no member can be stopped yet.
        may_repair = any(find_rule(finding.code) in (Rule.ALL_UP, Rule.HAS_QUORUM) for finding in review.findings)
        return None if may_repair else build_gate_stop(item.gate, item.rule)

    text = f"The rollout would replace a member, and then get stuck: {item.gate.evidence}"
    stop = Finding.to_block(LATER_GATE_CLOSED_CODE, text, describe_remedy(item.gate))
    return require_acknowledgment(stop, acknowledged=())


def _iter_closed_gates(
    review: Review, snapshot: ClusterSnapshot, inputs: Sequence[GateInput], now: float
) -> Iterator[_ClosedGate]:
    """Yield the closed gates of each member, once the findings are acknowledged and the earlier members are back."""
    codes = RESTART_CODES.union(finding.code for finding in review.findings if finding.needs_acknowledgment)
    options = review.options.acknowledge(codes)
    disruptions = review.disruptions if DISRUPTION_CODE in codes else frozenset[str]()
    ensemble = inputs[0].ensemble
    has_leader = snapshot.find_leader(ensemble) is not None
    pods = {pod.uid: pod for pod in snapshot.get_member_pods(ensemble)}

    for request in inputs:
        is_first = request is inputs[0]
        assumed = replace(request, options=options, accepted_disruptions=disruptions)
        for verdict in list_verdicts(snapshot, assumed, now):
            if not verdict.gate.is_open and (is_first or _is_foreseeable(verdict, has_leader=has_leader)):
                yield _ClosedGate(verdict.rule, verdict.gate, is_first)
        if request.way.is_rollout:
            snapshot = assume_replaced(snapshot, ensemble, pods[request.pod.uid])


def _is_foreseeable(verdict: Verdict, *, has_leader: bool) -> bool:
    """Return whether a closed gate of a later member will still be closed at that member's turn."""
    if verdict.rule is Rule.OTHER_VOTERS:
        return has_leader
    return verdict.gate.status is GateStatus.BLOCKED


def _keep_first_of_each_rule(closed: Sequence[_ClosedGate]) -> list[_ClosedGate]:
    """One cause, such as a member that is down, closes the same gate for every member."""
    by_rule: dict[tuple[GateName, Rule | None, GateStatus], _ClosedGate] = {}
    for item in closed:
        by_rule.setdefault((item.gate.name, item.rule, item.gate.status), item)
    return list(by_rule.values())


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
