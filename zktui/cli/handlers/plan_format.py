"""Formats a maintenance plan as text or JSON, for `zktui maintain --plan`."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zktui.cli.handlers.output import TextColumn, format_table
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import (
    DrainAction,
    Finding,
    FindingLevel,
    Gate,
    JsonValue,
    NodePlan,
    Options,
    Plan,
    PlannedMember,
    PlanStep,
    PodDrainVerdict,
)
from zktui.util.redact import redact_secrets
from zktui.util.text import format_count, sanitize

MARKS = {FindingLevel.INFO: "·", FindingLevel.WARN: "!", FindingLevel.STOP: "✗"}
Document = dict[str, JsonValue]


def format_plan(plan: Plan) -> str:
    """Format the whole review: the node order, members, placements, findings and verdict."""
    lines = [_format_headline(plan)]
    lines += [f"  · {sanitize(reason)}" for reason in plan.order_reasons]
    lines += [f"  · {sanitize(note)}" for note in (plan.savings, _describe_client_gap(plan)) if note]
    for number, node in enumerate(plan.nodes, 1):
        lines += ["", *_format_node(number, node, describe_missing_budget(plan), _build_name_formatter(plan))]
        lines += _format_work(node, plan.options)
    if plan.findings:
        lines += ["", *(_format_finding(finding, "") for finding in plan.findings)]
    return "\n".join([*lines, "", format_verdict(plan)])


def format_verdict(plan: Plan) -> str:
    """Return one line that states whether the plan can start."""
    if not plan.can_start:
        return f"no-go: {format_count(len(plan.stops), 'stop')}"
    if plan.unacknowledged:
        codes = " ".join(f"--acknowledge {finding.code}" for finding in plan.unacknowledged)
        return f"no-go until this is accepted: {codes}"
    if plan.closed_gate is not None:
        return "no-go now: a run would wait before its first eviction"
    return "go: nothing in the review says stop"


def _format_headline(plan: Plan) -> str:
    nodes = format_count(len(plan.nodes), "node")
    evictions = format_count(plan.evictions, "eviction of a member", "evictions of members")
    return f"{nodes} in this order, {evictions}, {format_count(plan.elections, 'election')}"


def _describe_client_gap(plan: Plan) -> str:
    if plan.session_timeout is None:
        return ""
    return (
        f"a client of a moved member is away for about {plan.expected_gap:g} s; "
        f"the shortest session timeout known is {plan.session_timeout:g} s"
    )


def describe_missing_budget(plan: Plan) -> str:
    """Return the text for a member without a PDB: either there is none, or the PDBs could not be read."""
    return "no budget" if plan.has_known_budgets else "not known"


def _build_name_formatter(plan: Plan) -> Callable[[PodKey], str]:
    """Return a pod name formatter. It adds the namespace if the plan spans several, where names often repeat."""
    multi_namespace = len({member.pod.namespace for node in plan.nodes for member in node.members}) > 1
    return lambda pod: f"{pod.namespace}/{pod.name}" if multi_namespace else pod.name


def _format_node(number: int, node: NodePlan, no_budget_text: str, format_name: Callable[[PodKey], str]) -> list[str]:
    cordoned = "   cordoned by someone else: it stays so" if node.was_cordoned else ""
    lines = [f"{number}. {sanitize(node.name)}{cordoned}"]
    if node.members:
        lines += ["   " + line for line in _format_members(node.members, no_budget_text, format_name).splitlines()]
    else:
        no_members_text = "no member of the ensemble runs here"
        lines.append(f"   {no_members_text if node.has_known_pods else 'whether a member runs here is not known'}")
    evicted = [other for other in node.others if other.action is DrainAction.EVICT]
    skipped = [other for other in node.others if other.action is DrainAction.SKIP]
    if evicted or skipped:
        lines.append(f"   others: {len(evicted)} to evict, {len(skipped)} stay")
    lines += [_format_finding(finding, "   ") for finding in node.findings]
    for member in node.members:
        prefix = f"{format_name(member.pod)}: " if len(node.members) > 1 else ""
        lines += [_format_finding(finding, "   ", prefix) for finding in member.findings]
    for other in node.others:
        lines += [_format_finding(f, "   ", f"{other.pod.namespace}/{other.pod.name}: ") for f in other.findings]
    return lines


def _format_work(node: NodePlan, options: Options) -> list[str]:
    lines = [f"   exec: {sanitize(command)}"] if (command := _describe_command(node, options)) else []
    return lines if options.until is None else [*lines, f"   until: {options.until}"]


def _describe_command(node: NodePlan, options: Options) -> str | None:
    return redact_secrets(options.exec.render(node.name)) if options.exec is not None else None


def _format_members(members: Sequence[PlannedMember], no_budget_text: str, format_name: Callable[[PodKey], str]) -> str:
    return format_table(
        members,
        TextColumn("MEMBER", lambda member: format_name(member.pod)),
        TextColumn("ROLE", lambda member: member.mode.value),
        TextColumn("BUDGET ALLOWS", lambda m: _format_number(m.allowed_before, no_budget_text), align_right=True),
        TextColumn("CLIENTS", lambda member: _format_number(member.connections, "?"), align_right=True),
        TextColumn("LANDS ON", _format_placement),
    )


def _format_number(number: int | None, missing: str) -> str:
    return missing if number is None else str(number)


def _format_placement(member: PlannedMember) -> str:
    if member.placement.needs_uncordon:
        return "nowhere: it waits for the uncordon" if member.placement.is_known else "not known"
    return ", ".join(member.placement.nodes)


def _format_finding(finding: Finding, indent: str, subject: str = "") -> str:
    remedy = f" → {finding.remedy}" if finding.remedy else ""
    return f"{indent}{MARKS[finding.level]} {sanitize(subject + finding.text + remedy)}"


def build_plan_document(plan: Plan) -> Document:
    """Return the JSON document of `zktui maintain --plan -o json`."""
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
        "cordonedAhead": list(plan.cordon_ahead),
        "unacknowledged": [finding.code for finding in plan.unacknowledged],
        "steps": [_build_step_document(step) for step in plan.steps],
        "findings": [_build_finding_document(f) for f in plan.findings],
        "until": plan.options.until and plan.options.until.value,
        "holdTimeoutSeconds": plan.options.hold_timeout if plan.options.has_work else None,
        "nodes": [_build_node_document(node, plan.options) for node in plan.nodes],
    }


def _build_node_document(node: NodePlan, options: Options) -> Document:
    return {
        "name": node.name,
        "uid": node.uid,
        "unschedulable": node.was_cordoned,
        "cordonsAhead": list(node.cordon_ahead),
        "exec": _describe_command(node, options),
        "members": None
        if not node.members and not node.has_known_pods
        else [
            {
                "namespace": member.pod.namespace,
                "pod": member.pod.name,
                "uid": member.pod.uid,
                "role": member.mode.value,
                "voter": member.voter,
                "disruptionsAllowed": member.allowed_before,
                "landing": list(member.placement.nodes) if member.placement.is_known else None,
                "waitsForUncordon": member.placement.needs_uncordon if member.placement.is_known else None,
                "notOn": [{"node": name, "message": reason} for name, reason in member.placement.rejections],
                "connections": member.connections,
                "watches": member.watches,
                "ephemerals": member.ephemerals,
                "gates": [_build_gate_document(gate) for gate in member.gates],
                "findings": [_build_finding_document(f) for f in member.findings],
            }
            for member in node.members
        ],
        "others": [_build_verdict_document(other) for other in node.others],
        "findings": [_build_finding_document(f) for f in node.findings],
    }


def _build_step_document(step: PlanStep) -> Document:
    return {
        "action": step.kind.value,
        "node": step.node,
        "namespace": step.namespace or None,
        "pod": step.pod or None,
        "member": step.member,
        "allowedBefore": step.allowed_before,
        "allowedAfter": step.allowed_after,
        "servingVoters": step.serving,
        "majority": step.majority,
        "waits": step.waits_for_pdb,
    }


def _build_gate_document(gate: Gate) -> Document:
    return {
        "name": gate.name.value,
        "standing": gate.status.value,
        "evidence": gate.evidence,
        "unblock": gate.remedy or None,
    }


def _build_verdict_document(other: PodDrainVerdict) -> Document:
    return {
        "namespace": other.pod.namespace,
        "pod": other.pod.name,
        "uid": other.pod.uid,
        "verdict": other.action.value,
        "findings": [_build_finding_document(f) for f in other.findings],
    }


def _build_finding_document(finding: Finding) -> Document:
    return {
        "level": finding.level.value,
        "code": finding.code or None,
        "message": finding.text,
        "unblock": finding.remedy or None,
        "acknowledge": finding.needs_acknowledgment,
    }
