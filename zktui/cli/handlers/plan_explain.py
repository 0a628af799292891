"""The details that `--explain` adds to a plan: placements and rejected nodes, current gates, and each step."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.cli.handlers.output import TextColumn, format_table
from zktui.cli.handlers.plan_format import describe_missing_budget
from zktui.maintenance.model.run import (
    Gate,
    GateStatus,
    NodePlan,
    Plan,
    PlannedMember,
    PlanStep,
    PlanStepKind,
    PodDrainVerdict,
)
from zktui.util.text import format_count, sanitize

MARKS = {GateStatus.OK: "✓", GateStatus.WAITING: "…", GateStatus.BLOCKED: "✗"}
STEP_LABELS = {
    PlanStepKind.CORDON_AHEAD: "cordon ahead",
    PlanStepKind.CORDON: "cordon",
    PlanStepKind.EVICT: "evict",
    PlanStepKind.REJOIN: "serves again",
    PlanStepKind.HOLD: "hold",
    PlanStepKind.UNCORDON: "uncordon",
}


def format_explanation(plan: Plan) -> str:
    """Format each node's members and other pods in full, followed by the steps."""
    lines: list[str] = []
    for node in plan.nodes:
        lines += _format_node(node)
    if plan.steps:
        lines += ["", "Step by step, as simulated:", _format_steps(plan.steps, describe_missing_budget(plan))]
    return "\n".join(lines)


def _format_node(node: NodePlan) -> Iterator[str]:
    yield f"\n{sanitize(node.name)}"
    if not node.members and not node.others:
        pods_known = node.has_known_pods
        yield f"  {'nothing runs here that a drain is about' if pods_known else 'what runs here is not known'}"
    for member in node.members:
        yield from _format_member(member)
    for other in node.others:
        yield _format_other_pod(other)


def _format_member(member: PlannedMember) -> Iterator[str]:
    yield f"  {sanitize(member.pod.name)}, {member.mode}{'' if member.voter else ', no voter'}"
    if impact := _format_client_impact(member):
        yield f"    client impact: {impact}"
    placement = member.placement
    fallback = "nowhere before the uncordon" if placement.is_known else "not known"
    destinations = ", ".join(placement.nodes) or fallback
    yield f"    lands on: {sanitize(destinations)}"
    for name, reason in placement.rejections:
        yield f"      not on {sanitize(name)}: {sanitize(reason)}"
    yield "    gates as of now:"
    for gate in member.gates:
        yield f"      {MARKS[gate.status]} {gate.name}: {sanitize(gate.evidence)}{_format_remedy(gate)}"


def _format_remedy(gate: Gate) -> str:
    return f" → {sanitize(gate.remedy)}" if gate.remedy and not gate.is_open else ""


def _format_client_impact(member: PlannedMember) -> str:
    """Format the known counts of the member's connections, watches and ephemeral znodes."""
    counts = (
        (member.connections, "connection", "connections"),
        (member.watches, "watch", "watches"),
        (member.ephemerals, "ephemeral znode", "ephemeral znodes"),
    )
    return ", ".join(format_count(count, singular, plural) for count, singular, plural in counts if count is not None)


def _format_other_pod(other: PodDrainVerdict) -> str:
    reason = f": {sanitize('; '.join(finding.text for finding in other.findings))}" if other.findings else ""
    return f"  {sanitize(f'{other.pod.namespace}/{other.pod.name}')}, {other.action}{reason}"


def _format_steps(steps: tuple[PlanStep, ...], no_budget_text: str) -> str:
    return format_table(
        range(len(steps)),
        TextColumn("#", lambda index: str(index + 1), align_right=True),
        TextColumn("NODE", lambda index: steps[index].node),
        TextColumn("STEP", lambda index: STEP_LABELS[steps[index].kind]),
        TextColumn("POD", lambda index: steps[index].pod),
        TextColumn("BUDGET ALLOWS", lambda index: _format_allowed_disruptions(steps[index], no_budget_text)),
        TextColumn("VOTERS THAT SERVE", lambda index: steps[index].quorum_summary),
    )


def _format_allowed_disruptions(step: PlanStep, no_budget_text: str) -> str:
    if step.allowed_before is None or step.allowed_after is None:
        return no_budget_text if step.kind is PlanStepKind.EVICT else ""
    waits = ", waits until it allows one" if step.waits_for_pdb else ""
    return f"{step.allowed_before} → {step.allowed_after}{waits}"
