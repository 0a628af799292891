"""What `--explain` adds to a plan: each landing with why not, each gate as of now, and the run step by step."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.cli.handlers.output import TextColumn, table
from zktui.cli.handlers.plan import no_budget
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
ACTS = {
    PlanStepKind.CORDON_AHEAD: "cordon ahead",
    PlanStepKind.CORDON: "cordon",
    PlanStepKind.EVICT: "evict",
    PlanStepKind.REJOIN: "serves again",
    PlanStepKind.HOLD: "hold",
    PlanStepKind.UNCORDON: "uncordon",
}


def text(plan: Plan) -> str:
    """Every node's members and pods in full, then the steps."""
    lines: list[str] = []
    for node in plan.nodes:
        lines += _node(node)
    if plan.steps:
        lines += ["", "Step by step, as simulated:", _steps(plan.steps, no_budget(plan))]
    return "\n".join(lines)


def _node(node: NodePlan) -> Iterator[str]:
    yield f"\n{sanitize(node.name)}"
    if not node.members and not node.others:
        known = node.has_known_pods
        yield f"  {'nothing runs here that a drain is about' if known else 'what runs here is not known'}"
    for member in node.members:
        yield from _member(member)
    for other in node.others:
        yield _other(other)


def _member(member: PlannedMember) -> Iterator[str]:
    yield f"  {sanitize(member.pod.name)}, {member.mode}{'' if member.voter else ', no voter'}"
    if felt := _felt(member):
        yield f"    client impact: {felt}"
    landing = member.placement
    where = ", ".join(landing.nodes) or ("nowhere before the uncordon" if member.placement.is_known else "not known")
    yield f"    lands on: {sanitize(where)}"
    for name, why in landing.rejections:
        yield f"      not on {sanitize(name)}: {sanitize(why)}"
    yield "    gates as of now:"
    for gate in member.gates:
        yield f"      {MARKS[gate.status]} {gate.name}: {sanitize(gate.evidence)}{_unblock(gate)}"


def _unblock(gate: Gate) -> str:
    return f" → {sanitize(gate.remedy)}" if gate.remedy and not gate.is_open else ""


def _felt(member: PlannedMember) -> str:
    """What is known of this very member's clients."""
    figures = (
        (member.connections, "connection", "connections"),
        (member.watches, "watch", "watches"),
        (member.ephemerals, "ephemeral znode", "ephemeral znodes"),
    )
    return ", ".join(format_count(number, one, many) for number, one, many in figures if number is not None)


def _other(other: PodDrainVerdict) -> str:
    why = f": {sanitize('; '.join(finding.text for finding in other.findings))}" if other.findings else ""
    return f"  {sanitize(f'{other.pod.namespace}/{other.pod.name}')}, {other.action}{why}"


def _steps(steps: tuple[PlanStep, ...], budgetless: str) -> str:
    return table(
        range(len(steps)),
        TextColumn("#", lambda index: str(index + 1), align_right=True),
        TextColumn("NODE", lambda index: steps[index].node),
        TextColumn("STEP", lambda index: ACTS[steps[index].kind]),
        TextColumn("POD", lambda index: steps[index].pod),
        TextColumn("BUDGET ALLOWS", lambda index: _allowed(steps[index], budgetless)),
        TextColumn("VOTERS THAT SERVE", lambda index: steps[index].quorum_summary),
    )


def _allowed(step: PlanStep, budgetless: str) -> str:
    if step.allowed_before is None or step.allowed_after is None:
        return budgetless if step.kind is PlanStepKind.EVICT else ""
    waits = ", waits until it allows one" if step.waits_for_pdb else ""
    return f"{step.allowed_before} → {step.allowed_after}{waits}"
