"""The six gates for stopping one member, as a pure function from a fresh snapshot to each `Gate` with its evidence.

The gates need only `srvr`. Evidence older than 2 s counts as unknown, and a gate with unknown evidence waits.
`model.ways` says which rules apply to which way of stopping, and docs/maintenance.md has their reasons.
"""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import Pod
from zktui.safety.gates import phrases
from zktui.safety.gates.alone import evaluate_alone_gate
from zktui.safety.gates.budget import evaluate_budget_gate
from zktui.safety.gates.cases import build_stop
from zktui.safety.gates.down_ensembles import is_eviction_acknowledged
from zktui.safety.gates.no_rollout import iter_no_rollout_verdicts
from zktui.safety.gates.quorum import allow_for_silence, evaluate_quorum_gate
from zktui.safety.gates.request import GateInput, Verdict
from zktui.safety.gates.restart_checks import find_restart_gate
from zktui.safety.gates.return_in_place import iter_return_verdicts
from zktui.safety.gates.schedulable import evaluate_schedulable_gate
from zktui.safety.gates.settled import evaluate_settled_gate
from zktui.safety.gates.splits import find_split_gate
from zktui.safety.model.finding import OUTAGE_CODE, UPDATING_CODE
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.stop import Stop
from zktui.safety.model.ways import Case, Effect, Rule, Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace

_RULES_FOR_DOWN_ENSEMBLES = (Rule.BUDGET, Rule.NO_SPLIT, Rule.NODE_READY, Rule.ROOM, Rule.ALONE)
"""What remains to be checked when a drain evicts a crashed member of an ensemble that is acknowledged as down."""


def evaluate_gates(snapshot: ClusterSnapshot, request: GateInput, now: float) -> tuple[Gate, ...]:
    """Evaluate the gates that apply, and return them in display order."""
    gates = [verdict.gate for verdict in list_verdicts(snapshot, request, now)]
    if request.way is not Way.DRAIN:  # A drain has overrides instead.
        gates = [_accept_risk(gate, request.options) for gate in gates]

    by_name = ([gate for gate in gates if gate.name is name] for name in GateName)
    return tuple(_choose_gate(results) for results in by_name if results)


def _choose_gate(results: Sequence[Gate]) -> Gate:
    return next((gate for gate in results if not gate.is_open), results[0])


def _accept_risk(gate: Gate, options: StopOptions) -> Gate:
    if gate.is_open or gate.code is None or not options.accepts(gate.code):
        return gate
    return Gate(gate.name, GateStatus.OK, f"{gate.evidence} (acknowledged)", gate.at)


def list_verdicts(snapshot: ClusterSnapshot, request: GateInput, now: float) -> list[Verdict]:
    """Return the verdict of each rule that applies. A gate that has a `code` is closed even if that is acknowledged."""
    ensemble = request.ensemble
    pod = next((pod for pod in snapshot.get_member_pods(ensemble) if pod.uid == request.pod.uid), None)
    if pod is None:
        evidence = f"Pod {request.pod.name} not found"
        return [Verdict(None, Gate(name, GateStatus.WAITING, evidence, snapshot.at)) for name in GateName]

    stop = build_stop(snapshot, ensemble, request.way, (pod,), request.options)
    options = replace(request.options, acknowledged=request.options.acknowledged | stop.waived_codes)
    verdicts = list(_iter_verdicts(snapshot, replace(request, options=options), stop, pod, now))
    if request.way is Way.DRAIN and is_eviction_acknowledged(snapshot, ensemble, pod, options.acknowledged):
        verdicts = _waive_for_down_ensemble(verdicts, snapshot.at)

    applying = (verdict for verdict in verdicts if verdict.rule is None or stop.applies(verdict.rule))
    verdicts = [_apply_exemption(verdict, stop) for verdict in applying]
    if not snapshot.pods[ensemble.key].is_fresh(now):
        # Another verdict of each gate, because an acknowledgment opens the closed ones.
        verdicts = [verdict for verdict in verdicts if not verdict.gate.is_open] + _mark_stale(verdicts)
    return verdicts


def _iter_verdicts(
    snapshot: ClusterSnapshot, request: GateInput, stop: Stop, pod: Pod, now: float
) -> Iterator[Verdict]:
    if stop.applies(Rule.BUDGET):
        yield Verdict(Rule.BUDGET, evaluate_budget_gate(snapshot, request, pod, now))
    yield from _iter_quorum_verdicts(snapshot, request, stop, pod, now)
    yield from iter_no_rollout_verdicts(snapshot, request, stop, pod, now)

    if request.way is Way.DRAIN:
        gate = evaluate_schedulable_gate(
            snapshot,
            request.ensemble,
            pod,
            node=request.node,
            planned=request.planned,
            now=now,
            options=request.options,
            landing=request.landing,
        )
        yield Verdict(Rule.ROOM, gate)
    else:
        yield from iter_return_verdicts(snapshot, request, stop, pod, now)

    yield Verdict(Rule.SETTLED, evaluate_settled_gate(snapshot, request, pod, now))
    yield Verdict(Rule.ALONE, evaluate_alone_gate(snapshot, request, now))


def _iter_quorum_verdicts(
    snapshot: ClusterSnapshot, request: GateInput, stop: Stop, pod: Pod, now: float
) -> Iterator[Verdict]:
    """The count of the voters comes last, because only that can be overridden."""
    ensemble = request.ensemble
    restart = request.way.restart
    acknowledged = request.options.acknowledged
    if gate := find_split_gate(snapshot, ensemble, pod, restart, acknowledged):
        yield Verdict(Rule.NO_SPLIT, gate)
    if gate := find_restart_gate(snapshot, ensemble, pod, restart, acknowledged):
        yield Verdict(Rule.CAN_ELECT, gate)

    if stop.applies(Rule.OTHER_VOTERS):
        gate = evaluate_quorum_gate(snapshot, request, pod, now)
        if request.way is not Way.DRAIN:
            gate = allow_for_silence(snapshot, request, pod, gate)
        yield Verdict(Rule.NO_OUTAGE if gate.code == OUTAGE_CODE else Rule.OTHER_VOTERS, gate)
    elif Case.DOWN in stop.cases:
        evidence = f"{pod.name} is not serving, so no quorum depends on it"
        yield Verdict(None, Gate(GateName.QUORUM, GateStatus.OK, evidence, snapshot.at))


def _waive_for_down_ensemble(verdicts: Sequence[Verdict], at: float) -> list[Verdict]:
    waived = (GateName.QUORUM, GateName.NO_ROLLOUT, GateName.SETTLED)
    gates = (Gate(name, GateStatus.OK, "The ensemble is already down (acknowledged)", at) for name in waived)
    remaining = [verdict for verdict in verdicts if verdict.rule in _RULES_FOR_DOWN_ENSEMBLES]
    return [*remaining, *(Verdict(None, gate) for gate in gates)]


def _apply_exemption(verdict: Verdict, stop: Stop) -> Verdict:
    """Let the user accept the update that waits for this member. `evaluate_alone_gate` accepts disruptions itself."""
    rule, gate = verdict
    if rule is not Rule.NO_UPDATE or stop.get_effect(Rule.NO_UPDATE) is not Effect.ACKNOWLEDGE:
        return verdict
    return Verdict(rule, replace(gate, code=UPDATING_CODE))


def _mark_stale(verdicts: Sequence[Verdict]) -> list[Verdict]:
    """Return the verdicts as waiting ones, because the pod list is too old to decide on."""
    evidence = phrases.describe_stale("Pod")
    return [Verdict(rule, Gate(gate.name, GateStatus.WAITING, evidence, gate.at)) for rule, gate in verdicts]
