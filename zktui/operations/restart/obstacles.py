"""What ends a restart at its gates. The review and the run both ask here."""

from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.types import Member
from zktui.operations.summary import Obstacle, ObstacleCode
from zktui.safety.model.finding import OUTAGE_CODE, ActionKind, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import capitalize_first


def find_obstacles(
    snapshot: ClusterSnapshot, member: Member, gates: Sequence[Gate], *, has_stops: bool = False
) -> list[Obstacle]:
    """Return the reasons for which no wait would allow the eviction, starting with the quorum's.

    `has_stops` means that a finding is in the way too. The way around a PDB is shown only if nothing else is.
    """
    closed = [gate for gate in gates if not gate.is_open]
    if [gate.name for gate in closed] == [GateName.BUDGET] and _is_down_and_refused(snapshot, member):
        (gate,) = closed
        if has_stops:
            return [Obstacle(ObstacleCode.RESTART_BLOCKED, gate.evidence)]
        return [_build_budget_obstacle(member, gate)]

    blocked = [gate for gate in closed if gate.status is GateStatus.BLOCKED]
    blocked.sort(key=lambda gate: gate.name is not GateName.QUORUM)
    return [_build_gate_obstacle(gate) for gate in blocked]


def _is_down_and_refused(snapshot: ClusterSnapshot, member: Member) -> bool:
    budgets = snapshot.get_budgets(member.pod.namespace).value or ()
    allowance = predict_eviction(member.pod, budgets).allowance
    is_refused = allowance in (EvictionAllowance.NO, EvictionAllowance.MULTIPLE_BUDGETS)
    return is_refused and not member.report.has_serving_role


def _build_budget_obstacle(member: Member, gate: Gate) -> Obstacle:
    pod = member.pod
    return Obstacle(
        ObstacleCode.RESTART_BLOCKED,
        f"Only the PDB refuses the eviction of {pod.name}, which is down: {gate.evidence}",
        "zktui does not bypass a PDB. To delete the pod yourself:",
        command=command_hints.format_kubectl("delete", "pod", pod.name, namespace=pod.namespace),
    )


def _build_gate_obstacle(gate: Gate) -> Obstacle:
    code = ObstacleCode.FORBIDDEN if gate.remedy_kind is RemedyKind.PERMISSION else ObstacleCode.RESTART_BLOCKED
    return Obstacle(code, gate.evidence, describe_remedy(gate))


def describe_remedy(gate: Gate) -> str:
    """Return the sentences on what opens the gate. A restart has no override, and cannot be resumed."""
    sentences: list[str] = []
    is_override = gate.action is not None and gate.action.kind is ActionKind.OVERRIDE
    is_advice = gate.status is GateStatus.BLOCKED and not is_override and gate.remedy_kind is not RemedyKind.OPTION
    if gate.remedy and is_advice:
        sentences.append(capitalize_first(gate.remedy))
    if gate.code is not None:
        sentences.append(_describe_acceptance(gate.code))
    return ". ".join(sentences)  # It may end in a command, so it gets no final period.


def _describe_acceptance(code: str) -> str:
    if code == OUTAGE_CODE:
        return "To accept the outage, use --accept-outage"
    return f"To accept the risk, use --acknowledge {code}"
