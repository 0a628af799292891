"""How the gates differ for `zktui restart`, which evicts one member and drains no node.

A restart has no overrides. Each risk that a user may take has an `--acknowledge` code instead, in `Gate.code`.
"""

from collections.abc import Collection

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Member
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.util.structs import replace

SILENT_MEMBER_CODE = "silent-member"


def format_silent_code(pod: Pod) -> str:
    return f"{SILENT_MEMBER_CODE}:{pod.namespace}/{pod.name}"


def needs_quorum(member: Member, acknowledged: Collection[str]) -> bool:
    """Return whether the member may be restarted only while the others have a quorum."""
    if member.report.has_serving_role:
        return True
    return is_possibly_serving(member) and format_silent_code(member.pod) not in acknowledged


def adapt_quorum_gate(gate: Gate, member: Member, acknowledged: Collection[str]) -> Gate:
    """Return the quorum gate of a restart. A final gate protects data, and applies to every member."""
    name = member.pod.name
    if gate.final or member.report.has_serving_role:
        return gate
    if not is_possibly_serving(member):
        return Gate(GateName.QUORUM, GateStatus.OK, f"{name} is not serving, so no quorum depends on it", gate.at)
    if gate.is_open:
        return gate

    silence = f"{name} is Ready and does not respond, so it may be serving"
    if not needs_quorum(member, acknowledged):
        return Gate(GateName.QUORUM, GateStatus.OK, f"{silence} (acknowledged)", gate.at)
    if gate.code is not None:
        return gate

    # Only a quorum or the member itself can report the voter list, so waiting for it is in vain.
    status = GateStatus.BLOCKED if gate.is_unread else gate.status
    return replace(gate, status=status, evidence=f"{silence}. {gate.evidence}", code=format_silent_code(member.pod))


def accept_risk(gate: Gate, acknowledged: Collection[str]) -> Gate:
    """Open a gate that a maintenance could override, if its code is acknowledged."""
    if gate.is_open or gate.final or gate.code not in acknowledged:
        return gate
    return Gate(gate.name, GateStatus.OK, f"{gate.evidence} (acknowledged)", gate.at)
