"""Encodes a maintenance plan as JSON. Unlike the text, it lists every node and finding."""

from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import NodePlan, Plan, PlanStep, PodDrainVerdict
from zktui.maintenance.state.journal_metadata import client_impact_to_json
from zktui.safety.journal.event import JsonValue
from zktui.safety.model.client_impact import PROBE_LIMITS
from zktui.safety.model.finding import Finding
from zktui.safety.model.gate import Gate
from zktui.safety.model.placement import PlannedMember
from zktui.util.redact import redact_command

JsonObject = dict[str, JsonValue]


def plan_to_json(plan: Plan) -> JsonObject:
    """Return the output of `zktui maintain --plan -o json`."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Plan",
        "go": plan.can_start and plan.closed_gate is None and not plan.unacknowledged,
        "evictions": plan.evictions,
        "elections": plan.elections,
        "reasons": list(plan.order_reasons),
        "saves": plan.savings or None,
        "clientGapSeconds": plan.expected_gap,
        "shortestSessionTimeoutSeconds": plan.session_timeout,
        "clients": client_impact_to_json(plan.client_impact),
        "probeLimits": PROBE_LIMITS,
        "unacknowledged": [finding.code for finding in plan.unacknowledged],
        "steps": [_step_to_json(step) for step in plan.steps],
        "findings": [finding_to_json(finding) for finding in plan.findings],
        "until": plan.options.until and plan.options.until.value,
        "holdTimeoutSeconds": plan.options.hold_timeout if plan.options.has_work else None,
        "nodeChecks": [check.value for check in plan.node_checks],
        "nodes": [_node_to_json(node, plan.options) for node in plan.nodes],
    }


def _node_to_json(node: NodePlan, options: Options) -> JsonObject:
    are_members_known = bool(node.members) or node.has_known_pods
    return {
        "name": node.name,
        "uid": node.uid,
        "unschedulable": node.was_cordoned,
        "exec": redact_command(options.exec.render(node.name)) if options.exec is not None else None,
        "members": [_member_to_json(member) for member in node.members] if are_members_known else None,
        "others": [_verdict_to_json(other) for other in node.others],
        "findings": [finding_to_json(finding) for finding in node.findings],
    }


def _member_to_json(member: PlannedMember) -> JsonObject:
    placement = member.placement
    return {
        "namespace": member.pod.namespace,
        "pod": member.pod.name,
        "uid": member.pod.uid,
        "role": member.mode.value,
        "voter": member.voter,
        "disruptionsAllowed": member.allowed_before,
        "landing": list(placement.nodes) if placement.is_known else None,
        "waitsForUncordon": placement.needs_uncordon if placement.is_known else None,
        "pendingUntil": member.pending_until and member.pending_until.value,
        "notOn": [{"node": name, "message": reason} for name, reason in placement.rejections],
        "connections": member.connections,
        "watches": member.watches,
        "ephemerals": member.ephemerals,
        "gates": [gate_to_json(gate) for gate in member.gates],
        "findings": [finding_to_json(finding) for finding in member.findings],
    }


def _step_to_json(step: PlanStep) -> JsonObject:
    return {
        "action": step.kind.value,
        "node": step.node or None,
        "namespace": step.namespace or None,
        "pod": step.pod or None,
        "member": step.member,
        "allowedBefore": step.allowed_before,
        "allowedAfter": step.allowed_after,
        "servingVoters": step.serving,
        "majority": step.majority,
        "waits": step.waits_for_pdb,
    }


def gate_to_json(gate: Gate) -> JsonObject:
    return {
        "name": gate.name.value,
        "standing": gate.status.value,
        "evidence": gate.evidence,
        "unblock": gate.remedy or None,
    }


def _verdict_to_json(other: PodDrainVerdict) -> JsonObject:
    return {
        "namespace": other.pod.namespace,
        "pod": other.pod.name,
        "uid": other.pod.uid,
        "verdict": other.action.value,
        "findings": [finding_to_json(finding) for finding in other.findings],
    }


def finding_to_json(finding: Finding) -> JsonObject:
    return {
        "level": finding.level.value,
        "code": finding.code or None,
        "message": finding.text,
        "unblock": finding.remedy or None,
        "acknowledge": finding.needs_acknowledgment,
    }
