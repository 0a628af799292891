"""Turns closed gates into findings, for the operations that have no override."""

from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.types import Member
from zktui.safety.model.finding import (
    GATE_CLOSED_CODE,
    PERMISSION_CODE,
    ActionKind,
    Finding,
    FindingLevel,
    RemedyKind,
    format_acknowledgment,
)
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.ways import Rule
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import capitalize_first


def build_gate_stop(gate: Gate, rule: Rule | None = None) -> Finding:
    """Return the stop for a blocked gate. It can be acknowledged if the gate has a code."""
    remedy = describe_remedy(gate)
    if gate.code is not None:
        stop = Finding.to_acknowledge(FindingLevel.STOP, gate.evidence, remedy, gate.code)
        return replace(stop, remedy_kind=gate.remedy_kind) if gate.remedy_kind is RemedyKind.PERMISSION else stop

    code = rule.spec.codes[0] if rule is not None else GATE_CLOSED_CODE
    if gate.remedy_kind is RemedyKind.PERMISSION:
        code = PERMISSION_CODE
    return Finding(FindingLevel.STOP, gate.evidence, remedy, code, command=gate.command if remedy else "")


def describe_remedy(gate: Gate) -> str:
    """Return the sentences on what opens the gate, without the override and the options of a drain."""
    sentences: list[str] = []
    is_override = gate.action is not None and gate.action.kind is ActionKind.OVERRIDE
    if gate.remedy and not is_override and gate.remedy_kind is not RemedyKind.OPTION:
        sentences.append(gate.remedy if gate.remedy == gate.command else capitalize_first(gate.remedy))
    if gate.code is not None:
        sentences.append(f"To accept the risk, use {' '.join(format_acknowledgment(gate.code))}")
    return ". ".join(sentences)  # It may end in a command, so it gets no final period.


def find_budget_refusal(
    snapshot: ClusterSnapshot, member: Member, closed: Sequence[Gate], *, has_stops: bool = False
) -> Finding | None:
    """Return the stop for a member that is down, if its PDB is the only closed gate. No wait would open that one.

    `has_stops` means that a finding is in the way too. The way around a PDB is shown only if nothing else is.
    """
    pod = member.pod
    allowance = predict_eviction(pod, snapshot.get_budgets(pod.namespace).value or ()).allowance
    is_refused = allowance in (EvictionAllowance.NO, EvictionAllowance.MULTIPLE_BUDGETS)
    if [gate.name for gate in closed] != [GateName.BUDGET] or not is_refused or member.report.has_serving_role:
        return None

    (gate,) = closed
    code = Rule.BUDGET.spec.codes[0]
    if has_stops:
        return Finding.to_block(code, gate.evidence)
    return Finding.to_block(
        code,
        f"Only the PDB refuses the eviction of {pod.name}, which is down: {gate.evidence}",
        "zktui does not bypass a PDB. To delete the pod yourself:",
        command_hints.format_kubectl("delete", "pod", pod.name, namespace=pod.namespace),
    )


def find_first_blocker(snapshot: ClusterSnapshot, member: Member, gates: Sequence[Gate]) -> Finding | None:
    """Return a reason for which no wait would allow the member's eviction. The quorum's comes first."""
    closed = [gate for gate in gates if not gate.is_open]
    if refusal := find_budget_refusal(snapshot, member, closed):
        return refusal
    blocked = (gate for gate in closed if gate.status is GateStatus.BLOCKED)
    gate = min(blocked, key=lambda gate: gate.name is not GateName.QUORUM, default=None)
    return build_gate_stop(gate) if gate is not None else None
