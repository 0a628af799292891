"""A plan in words and in JSON: what `zktui maintain --plan` prints."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zktui.cli.handlers.output import TextColumn, table
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import (
    DrainAction,
    Finding,
    FindingLevel,
    Gate,
    JsonValue,
    NodePlan,
    Plan,
    PlannedMember,
    PlanStep,
    PodDrainVerdict,
)
from zktui.util.text import format_count, sanitize

MARKS = {FindingLevel.INFO: "·", FindingLevel.WARN: "!", FindingLevel.STOP: "✗"}
Document = dict[str, JsonValue]


def text(plan: Plan) -> str:
    """The whole review: order, members, landings, findings, and go or no-go."""
    lines = [_headline(plan)]
    lines += [f"  · {sanitize(reason)}" for reason in plan.order_reasons]
    lines += [f"  · {sanitize(told)}" for told in (plan.savings, _gap(plan)) if told]
    for number, node in enumerate(plan.nodes, 1):
        lines += ["", *_node(number, node, no_budget(plan), _namer(plan))]
    if plan.findings:
        lines += ["", *(_finding(finding, "") for finding in plan.findings)]
    return "\n".join([*lines, "", verdict(plan)])


def verdict(plan: Plan) -> str:
    """Go or no-go, in one line."""
    if not plan.can_start:
        return f"no-go: {format_count(len(plan.stops), 'stop')}"
    if plan.unacknowledged:
        codes = " ".join(f"--acknowledge {finding.code}" for finding in plan.unacknowledged)
        return f"no-go until this is accepted: {codes}"
    if plan.closed_gate is not None:
        return "no-go now: a run would wait before its first eviction"
    return "go: nothing in the review says stop"


def _headline(plan: Plan) -> str:
    evictions = format_count(plan.evictions, "eviction of a member", "evictions of members")
    return f"{format_count(len(plan.nodes), 'node')} in this order, {evictions}, {format_count(plan.elections, 'election')}"


def _gap(plan: Plan) -> str:
    if plan.session_timeout is None:
        return ""
    return (
        f"a client of a moved member is away for about {plan.expected_gap:g} s; "
        f"the shortest session timeout known is {plan.session_timeout:g} s"
    )


def no_budget(plan: Plan) -> str:
    """What the absence of a budget means in this plan: there is none, or it could not be read."""
    return "no budget" if plan.has_known_budgets else "not known"


def _namer(plan: Plan) -> Callable[[PodKey], str]:
    """Pods of several namespaces are often called alike."""
    several = len({member.pod.namespace for node in plan.nodes for member in node.members}) > 1
    return lambda pod: f"{pod.namespace}/{pod.name}" if several else pod.name


def _node(number: int, node: NodePlan, budgetless: str, name: Callable[[PodKey], str]) -> list[str]:
    cordoned = "   cordoned by someone else: it stays so" if node.was_cordoned else ""
    lines = [f"{number}. {sanitize(node.name)}{cordoned}"]
    if node.members:
        lines += ["   " + line for line in _format_members(node.members, budgetless, name).splitlines()]
    else:
        none = "no member of the ensemble runs here"
        lines.append(f"   {none if node.has_known_pods else 'whether a member runs here is not known'}")
    going = [other for other in node.others if other.action is DrainAction.EVICT]
    staying = [other for other in node.others if other.action is DrainAction.SKIP]
    if going or staying:
        lines.append(f"   others: {len(going)} to evict, {len(staying)} stay")
    lines += [_finding(finding, "   ") for finding in node.findings]
    for member in node.members:
        whose = f"{name(member.pod)}: " if len(node.members) > 1 else ""
        lines += [_finding(finding, "   ", whose) for finding in member.findings]
    for other in node.others:
        lines += [_finding(f, "   ", f"{other.pod.namespace}/{other.pod.name}: ") for f in other.findings]
    return lines


def _format_members(members: Sequence[PlannedMember], budgetless: str, name: Callable[[PodKey], str]) -> str:
    return table(
        members,
        TextColumn("MEMBER", lambda member: name(member.pod)),
        TextColumn("ROLE", lambda member: member.mode.value),
        TextColumn("BUDGET ALLOWS", lambda member: _format_count(member.allowed_before, budgetless), align_right=True),
        TextColumn("CLIENTS", lambda member: _format_count(member.connections, "?"), align_right=True),
        TextColumn("LANDS ON", _format_placement),
    )


def _format_count(number: int | None, missing: str) -> str:
    return missing if number is None else str(number)


def _format_placement(member: PlannedMember) -> str:
    if member.placement.needs_uncordon:
        return "nowhere: it waits for the uncordon" if member.placement.is_known else "not known"
    return ", ".join(member.placement.nodes)


def _finding(finding: Finding, indent: str, subject: str = "") -> str:
    unblock = f" → {finding.remedy}" if finding.remedy else ""
    return f"{indent}{MARKS[finding.level]} {sanitize(subject + finding.text + unblock)}"


def document(plan: Plan) -> Document:
    """The JSON document of `zktui maintain --plan -o json`."""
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
        "steps": [_step_document(step) for step in plan.steps],
        "findings": [_finding_document(f) for f in plan.findings],
        "nodes": [_node_document(node) for node in plan.nodes],
    }


def _node_document(node: NodePlan) -> Document:
    return {
        "name": node.name,
        "uid": node.uid,
        "unschedulable": node.was_cordoned,
        "cordonsAhead": list(node.cordon_ahead),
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
                "notOn": [{"node": name, "message": why} for name, why in member.placement.rejections],
                "connections": member.connections,
                "watches": member.watches,
                "ephemerals": member.ephemerals,
                "gates": [_gate_document(gate) for gate in member.gates],
                "findings": [_finding_document(f) for f in member.findings],
            }
            for member in node.members
        ],
        "others": [_verdict_document(other) for other in node.others],
        "findings": [_finding_document(f) for f in node.findings],
    }


def _step_document(step: PlanStep) -> Document:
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


def _gate_document(gate: Gate) -> Document:
    return {
        "name": gate.name.value,
        "standing": gate.status.value,
        "evidence": gate.evidence,
        "unblock": gate.remedy or None,
    }


def _verdict_document(other: PodDrainVerdict) -> Document:
    return {
        "namespace": other.pod.namespace,
        "pod": other.pod.name,
        "uid": other.pod.uid,
        "verdict": other.action.value,
        "findings": [_finding_document(f) for f in other.findings],
    }


def _finding_document(finding: Finding) -> Document:
    return {
        "level": finding.level.value,
        "code": finding.code or None,
        "message": finding.text,
        "unblock": finding.remedy or None,
        "acknowledge": finding.needs_acknowledgment,
    }
