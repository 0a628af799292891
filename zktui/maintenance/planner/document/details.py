"""The details that `--explain` adds to a plan: each simulated step, each member's move, and the other pods."""

from collections.abc import Iterator, Sequence

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.plan import DrainAction, NodePlan, Plan, PlanStep, PlanStepKind
from zktui.maintenance.planner.document.findings import PlanFinding
from zktui.safety.model.client_impact import PROBE_LIMITS
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import GateStatus
from zktui.safety.model.placement import PlannedMember
from zktui.util.document import (
    BULLET,
    FAILED,
    PASSED,
    Block,
    Document,
    Fields,
    Paragraph,
    Section,
    Styled,
    Table,
    TableColumn,
    Text,
    TextStyle,
    build_section,
)
from zktui.util.text import format_count, summarize_names

UNKNOWN_CELL = Styled("unknown", TextStyle.WARNING)
MAX_REASONS = 6
"""The most reasons for rejected nodes that are listed. Each full node can have its own, with its free capacity."""
_GATE_MARKS = {GateStatus.OK: PASSED, GateStatus.WAITING: Styled("…", TextStyle.WARNING), GateStatus.BLOCKED: FAILED}
_STEP_LABELS = {
    PlanStepKind.CORDON: "cordon",
    PlanStepKind.EVICT: "evict",
    PlanStepKind.REJOIN: "rejoin",
    PlanStepKind.HOLD: "hold",
    PlanStepKind.UNCORDON: "uncordon",
}
_STEP_COLUMNS = (
    TableColumn("#", align_right=True, drop_priority=1),
    TableColumn("Step"),
    TableColumn("Pod"),
    TableColumn("Node"),
    TableColumn("PDB"),
    TableColumn("Quorum after this step"),
)


def build_details(plan: Plan) -> Document:
    """Build the sections that the review folds away. Long lists of nodes are summarized: the JSON has them all."""
    steps = tuple(_build_step_row(number, group, plan) for number, group in enumerate(_group_steps(plan.steps), 1))
    sections = [build_section("Simulation", Table(_STEP_COLUMNS, steps))]
    for node in plan.nodes:
        for member in node.members:
            sections.append(build_section(f"Eviction of {plan.name_pod(member.pod)}", _describe_member(node, member)))
    sections.append(build_section("Other pods", *map(_describe_other_pods, plan.nodes)))
    sections.append(build_section("Probe", Paragraph(PROBE_LIMITS) if plan.client_impact is not None else None))
    return tuple(sections)


def format_missing_budget(plan: Plan) -> Styled:
    """Return the cell for a member without a PDB: either there is none, or the PDBs could not be read."""
    return Styled("none", TextStyle.WARNING) if plan.has_known_budgets else UNKNOWN_CELL


def _group_steps(steps: Sequence[PlanStep]) -> list[list[PlanStep]]:
    """Group consecutive evictions of other pods from one node, except those that would wait for a PDB."""

    def is_routine(step: PlanStep) -> bool:
        return step.kind is PlanStepKind.EVICT and not step.member and not step.waits_for_pdb

    groups: list[list[PlanStep]] = []
    for step in steps:
        if groups and is_routine(step) and is_routine(groups[-1][0]) and groups[-1][0].node == step.node:
            groups[-1].append(step)
        else:
            groups.append([step])
    return groups


def _build_step_row(number: int, group: Sequence[PlanStep], plan: Plan) -> tuple[Text, ...]:
    step = group[0]
    label = _STEP_LABELS[step.kind]
    if step.kind is PlanStepKind.HOLD and plan.options.has_work:
        label = "run command" if plan.options.exec is not None else "wait for node"

    if len(group) > 1:
        pod = format_count(len(group), "other pod")
    elif step.member:
        pod = plan.name_pod(PodKey(step.namespace, step.pod, uid=""))
    else:
        pod = step.pod

    style = TextStyle.STRONG if step.member else TextStyle.PLAIN
    return (
        Styled(str(number), TextStyle.MUTED),
        Styled(label, style),
        Styled(pod, style),
        step.node or "a new node",
        _format_step_budget(step, plan),
        Styled(step.quorum_summary, _choose_spare_style(step.spare)),
    )


def _choose_spare_style(spare: int | None) -> TextStyle:
    if not spare:
        return TextStyle.WARNING
    return TextStyle.GOOD if spare > 0 else TextStyle.BAD


def _format_step_budget(step: PlanStep, plan: Plan) -> Text:
    if step.waits_for_pdb:
        return Styled("waits", TextStyle.WARNING)
    if not step.member:
        return ""
    if step.allowed_before is None:
        return format_missing_budget(plan)
    return f"{step.allowed_before} → {step.allowed_after}"


def _describe_member(node: NodePlan, member: PlannedMember) -> Iterator[Block]:
    placement = member.placement
    fallback = "no other node" if placement.is_known else "unknown"
    rows: list[tuple[str, Text]] = [
        ("Role", member.mode.label if member.voter else f"{member.mode.label}, not a voter"),
        ("Clients", _describe_clients(member)),
        ("From", node.name),
        ("Fits on", summarize_names(placement.destinations) if placement.nodes else fallback),
    ]
    for index, text in enumerate(_describe_rejections(node, member)):
        label = "Not on" if index == 0 else ""
        rows.append((label, text))
    yield Fields(tuple(rows))

    if member.gates:
        yield Paragraph(Styled("Pre-eviction checks, as of now:", TextStyle.MUTED))
    for gate in member.gates:
        yield Paragraph(gate.summary, _GATE_MARKS[gate.status], indent=1)
        if gate.remedy and not gate.is_open:
            yield Paragraph(gate.remedy, "→", indent=2)


def _describe_rejections(node: NodePlan, member: PlannedMember) -> list[str]:
    """Return a line for each reason why other nodes cannot take the member."""
    names_by_reason: dict[str, list[str]] = {}
    for name, reason in member.placement.rejections:
        if name != node.name:
            names_by_reason.setdefault(reason, []).append(name)

    groups = list(names_by_reason.items())
    lines = [f"{summarize_names(names, limit=2)}: {reason}" for reason, names in groups[:MAX_REASONS]]
    if hidden := sum(len(names) for _, names in groups[MAX_REASONS:]):
        lines.append(f"{format_count(hidden, 'more node')}, for other reasons")
    return lines


def _describe_clients(member: PlannedMember) -> str:
    counts = (
        (member.connections, "connection", "connections"),
        (member.watches, "watch", "watches"),
        (member.ephemerals, "ephemeral znode", "ephemeral znodes"),
    )
    known = (format_count(count, singular, plural) for count, singular, plural in counts if count is not None)
    own = ", ".join(known) or "not reported"
    if member.mode is ServerMode.LEADER:
        return f"the election disconnects those of all members; its own: {own}"
    return own


def _describe_other_pods(node: NodePlan) -> Iterator[Block]:
    """Name the pods that are evicted or refused, and say why each of the others stays."""
    if not node.others:
        return
    yield Paragraph(Styled(node.name, TextStyle.STRONG))
    for action, label in ((DrainAction.REFUSE, "Refused"), (DrainAction.EVICT, "Evicted")):
        if names := [f"{other.pod.namespace}/{other.pod.name}" for other in node.others if other.action is action]:
            yield Paragraph(f"{label}: {', '.join(names)}", BULLET)

    for other in node.others:
        name = f"{other.pod.namespace}/{other.pod.name}"
        notes = [
            PlanFinding(finding, name).sentence for finding in other.findings if finding.level is FindingLevel.INFO
        ]
        if other.action is DrainAction.SKIP and not notes:
            notes = [f"Pod {name} stays on the node."]
        yield from (Paragraph(note, BULLET) for note in notes)


def build_evicted_pods_section(plan: Plan, limit: int) -> Section:
    """Name up to `limit` of the pods that each node's drain evicts besides the members."""
    rows: list[tuple[str, Text]] = []
    for node in plan.nodes:
        evicted = [other.pod for other in node.others if other.action is DrainAction.EVICT]
        if evicted:
            rows.append((node.name, summarize_names((f"{pod.namespace}/{pod.name}" for pod in evicted), limit)))
    return build_section("Other pods to evict", Fields(tuple(rows)) if rows else None)
