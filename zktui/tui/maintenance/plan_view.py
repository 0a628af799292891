"""Renders a plan for review: the node order, the cost of each node, the client impact, and the findings."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.client_impact import PROBE_LIMITS
from zktui.maintenance.model.run import (
    Action,
    DrainAction,
    Finding,
    FindingLevel,
    HoldKind,
    NodePlan,
    Options,
    Plan,
    PlannedMember,
    PlanStep,
    PlanStepKind,
    RemedyKind,
)
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.maintenance.state.journal_metadata import format_option_flags, options_to_json
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.support.format import (
    OK_MARK,
    PENDING_MARK,
    STOP_MARK,
    CellContent,
    format_key_hint,
    format_role,
    format_table,
)
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count, format_duration, join_names

BLANK_ROW = build_row()
REMEDIATE_KEY = "f"
"""The key that accepts the action offered for a finding."""
LEVEL_MARKS = {
    FindingLevel.STOP: (f" {STOP_MARK} ", Tone.BLOCKED),
    FindingLevel.WARN: (" ! ", Tone.WAITING),
    FindingLevel.INFO: (" · ", Tone.DIM),
}


def build_plan_headline(plan: Plan) -> Headline:
    """Summarize whether the plan can start."""
    if not plan.can_start:
        blockers = [
            (subject, finding) for subject, finding in list_findings(plan) if finding.level is FindingLevel.STOP
        ]
        first = format_finding(*blockers[0]).rstrip(".")
        more = f" And {format_count(len(blockers) - 1, 'more reason')}." if len(blockers) > 1 else ""
        return Headline(Severity.BLOCKED, STOP_MARK, "STOP", f"{first}.{more}")
    if pending := plan.unacknowledged:
        first = format_finding("", pending[0]).rstrip(".")
        more = f" And {format_count(len(pending) - 1, 'more')}." if len(pending) > 1 else ""
        return Headline(Severity.WAITING, "!", "READ THIS", f"{first}.{more} Press k to continue anyway.")
    warnings = sum(finding.level is FindingLevel.WARN for _, finding in list_findings(plan))
    evictions, elections = format_count(plan.evictions, "member eviction"), format_count(plan.elections, "election")
    cost = f"{evictions} and {elections}.".capitalize()
    # A gate that only asks for a typed name is no obstacle here, because the wizard can ask.
    if (closed := plan.closed_gate) is not None and not closed.remedy_kind.is_user_choice:
        return Headline(Severity.WAITING, "…", "NOT NOW", f"{format_finding('', closed).rstrip('.')}.")
    if warnings:
        noun = "thing" if warnings == 1 else "things"
        return Headline(Severity.WAITING, "!", "READY", f"{cost} {warnings} {noun} you should know first.")
    return Headline(Severity.SAFE, "●", "READY", f"{cost} Nothing blocks it.")


def build_rows(plan: Plan, narrow: bool) -> list[PageRow]:
    """Build all sections of the review."""
    rows = [
        build_row([Span(" Order", Tone.STRONG)]),
        *_build_order_rows(plan, narrow),
        *_build_cordon_ahead_rows(plan),
        BLANK_ROW,
    ]
    if plan.order_reasons or plan.savings:
        rows.append(build_row([Span(" Why this order", Tone.STRONG)]))
        rows += [build_row(" · ", [Span(reason)]) for reason in plan.order_reasons]
        if plan.savings:
            savings = f"{plan.savings[:1].upper()}{plan.savings[1:]}"
            rows.append(build_row([Span(f" {OK_MARK} ", Tone.SAFE)], [Span(savings, Tone.SAFE)]))
        rows.append(BLANK_ROW)
    finding_rows = build_finding_rows(plan)
    if finding_rows:
        rows += [build_row([Span(" What to know", Tone.STRONG)]), *finding_rows, BLANK_ROW]
    unplaceable = [(n, m) for n in plan.nodes for m in n.members if m.placement.needs_uncordon]
    for node, member in unplaceable:
        rows.append(_build_unplaceable_row(node, member))
        rows += [
            build_row("     ", [Span(f"{name}: {reason}", Tone.DIM)]) for name, reason in member.placement.rejections
        ]
    if unplaceable:
        rows.append(BLANK_ROW)
    if other_pod_rows := build_other_pod_rows(plan.nodes):
        rows += [build_row([Span(" Other pods", Tone.STRONG)]), *other_pod_rows, BLANK_ROW]
    if impact_rows := build_client_impact_rows(plan):
        rows += [build_row([Span(" Client impact", Tone.STRONG)]), *impact_rows, BLANK_ROW]
    if plan.steps:
        rows += [
            build_row([Span(" Step by step, as simulated", Tone.STRONG)]),
            *build_simulation_rows(plan.steps, has_work=plan.options.has_work),
            BLANK_ROW,
        ]
    return [*rows, build_row([Span(" Options", Tone.STRONG)]), *build_option_rows(plan.options)]


def _build_order_rows(plan: Plan, narrow: bool) -> list[PageRow]:
    nodes = plan.nodes
    heading = ["   #", "NODE", "MEMBER", "ROLE", "LANDS ON", "BUDGET", "" if narrow else "OTHER PODS"]
    cells: list[list[CellContent]] = [[Span(name, Tone.DIM) for name in heading]]
    for number, node in enumerate(nodes, 1):
        first: list[CellContent] = [Span(f"{number:>4}", Tone.DIM), Span(node.name, Tone.STRONG)]
        others = "" if narrow else _summarize_other_pods(node)
        if not node.members:
            placeholder = Span("no member", Tone.DIM) if node.has_known_pods else Span("? not known", Tone.WAITING)
            cells.append([*first, placeholder, "", "", "", Span(others, Tone.DIM)])
        for index, member in enumerate(node.members):
            start: list[CellContent] = first if index == 0 else ["", ""]
            cells.append([*start, *_build_member_cells(member, plan), Span(others if index == 0 else "", Tone.DIM)])
    rows = [build_row(line) for line in format_table(cells, ("right",))]
    if narrow:
        rows += [
            build_row("     ", [Span(f"{node.name}: {pods}", Tone.DIM)])
            for node in nodes
            if (pods := _summarize_other_pods(node))
        ]
    return rows


def _build_member_cells(member: PlannedMember, plan: Plan) -> list[CellContent]:
    if not member.placement.is_known:
        destination = Span("? not known", Tone.WAITING)
    elif member.placement.needs_uncordon:
        destination = Span("waits for uncordon", Tone.WAITING)
    else:
        first, *more = member.placement.nodes
        destination = Span(f"{first} +{len(more)}" if more else first)
    return [member.pod.name, format_role(member.mode), destination, _format_budget_change(member, plan)]


def _format_budget_change(member: PlannedMember, plan: Plan) -> Span:
    allowed = member.allowed_before
    if allowed is None:
        return Span("none" if plan.has_known_budgets else "? not known", Tone.WAITING)
    return Span(f"{allowed} → {max(0, allowed - 1)}", Tone.SAFE if allowed else Tone.BLOCKED)


DRAIN_ACTION_LABELS = (
    (DrainAction.REFUSE, "refused", Tone.BLOCKED),
    (DrainAction.EVICT, "evicted", Tone.PLAIN),
    (DrainAction.SKIP, "stay", Tone.DIM),
)


def build_other_pod_rows(nodes: Sequence[NodePlan]) -> list[PageRow]:
    """List what happens to each pod that is not a member. The reasons are among the findings."""
    cells: list[list[CellContent]] = []
    for node in nodes:
        node_label = node.name
        for action, label, tone in DRAIN_ACTION_LABELS:
            names = [other.pod.name for other in node.others if other.action is action]
            if names:
                cells.append([Span(f"   {node_label}"), Span(label, tone), Span(", ".join(names), tone)])
                node_label = ""
    # The names wrap beside the columns before them.
    return [build_row(line[:-1], line[-1:]) for line in format_table(cells)]


def _summarize_other_pods(node: NodePlan) -> str:
    phrases: list[str] = []
    for action, label in ((DrainAction.EVICT, "evicted"), (DrainAction.SKIP, "stay"), (DrainAction.REFUSE, "refused")):
        pod_count = sum(other.action is action for other in node.others)
        if pod_count:
            phrases.append(f"{pod_count} {label}")
    return ", ".join(phrases)


def _build_cordon_ahead_rows(plan: Plan) -> list[PageRow]:
    """List the nodes that are cordoned before their turn, with the key that toggles the option."""
    rows = [
        build_row(
            [Span(f"   {PENDING_MARK} ", Tone.DIM)],
            [Span(f"{join_names(node.cordon_ahead)} cordoned ahead, right before {node.name}.")],
        )
        for node in plan.nodes
        if node.cordon_ahead
    ]
    toggle = format_key_hint(
        "c", "to leave that out" if plan.options.cordon_ahead else "to cordon ahead where there is room"
    )
    if rows or not plan.options.cordon_ahead:
        rows.append(build_row("     ", [Span("press", Tone.DIM), *toggle]))
    return rows


def build_client_impact_rows(plan: Plan) -> list[PageRow]:
    """List the clients of each member that moves, and whether a session could expire during the move."""
    cells: list[list[CellContent]] = []
    for member in (member for node in plan.nodes for member in node.members):
        metrics = (
            (member.connections, "connection", "connections"),
            (member.watches, "watch", "watches"),
            (member.ephemerals, "ephemeral znode", "ephemeral znodes"),
        )
        phrases = [format_count(number, singular, plural) for number, singular, plural in metrics if number is not None]
        cells.append([Span(f"   {member.pod.name}"), Span(", ".join(phrases) or "not reported", Tone.DIM)])
    rows = [build_row(line) for line in format_table(cells)]
    if (impact := plan.client_impact) is not None and plan.session_timeout is not None:
        # A measured gap is not an upper bound, so no session timeout is marked as safe.
        warning, note = Span(" ! ", Tone.WAITING), Span(" · ", Tone.DIM)
        timeout = f"Shortest known session timeout: {format_duration(plan.session_timeout)}."
        is_at_risk = plan.session_timeout <= impact.worst_gap
        risk = " Such sessions may expire and lose their ephemeral znodes." if is_at_risk else ""
        rows += [
            build_row([warning if impact.not_lingering else note], [Span(impact.describe())]),
            build_row([warning if is_at_risk else note], [Span(timeout + risk)]),
            build_row([note], [Span(PROBE_LIMITS, Tone.DIM)]),
        ]
    return rows


def build_simulation_rows(steps: Sequence[PlanStep], *, has_work: bool = False) -> list[PageRow]:
    """List the simulated steps. Other pods are counted, and their PDBs are shown only if they cause a wait."""
    cells: list[list[CellContent]] = [[Span(name, Tone.DIM) for name in ("   ", "", "BUDGET", "SERVING")]]
    for number, group in enumerate(_group_steps(steps), 1):
        step = group[-1]
        position = Span(f"{number:>4}", Tone.DIM)
        is_work = has_work and step.kind is PlanStepKind.HOLD
        description = Span(f"work on {step.node}") if is_work else _describe_step_group(group)
        cells.append([position, description, _format_step_budget(step), _format_step_quorum(step)])
    return [build_row(line) for line in format_table(cells, ("right",))]


def _group_steps(steps: Sequence[PlanStep]) -> list[list[PlanStep]]:
    """Group consecutive evictions of non-member pods on one node, except those that would wait for a PDB."""
    groups: list[list[PlanStep]] = []
    for step in steps:
        last = groups[-1][-1] if groups else None
        groupable = [
            item.kind is PlanStepKind.EVICT and not item.member and not item.waits_for_pdb
            for item in (last, step)
            if item
        ]
        if last is not None and all(groupable) and last.node == step.node:
            groups[-1].append(step)
        else:
            groups.append([step])
    return groups


def _describe_step_group(steps: Sequence[PlanStep]) -> Span:
    step = steps[-1]
    match step.kind:
        case PlanStepKind.CORDON_AHEAD:
            return Span(f"cordon {step.node} ahead")
        case PlanStepKind.CORDON:
            return Span(f"cordon {step.node}")
        case PlanStepKind.EVICT if step.member:
            return Span(f"evict {step.pod} from {step.node}", Tone.STRONG)
        case PlanStepKind.EVICT:
            pods = f"{format_count(len(steps), 'other pod')}" if len(steps) > 1 else step.pod
            return Span(f"evict {pods} from {step.node}")
        case PlanStepKind.REJOIN:
            return Span(f"{step.pod} is back on {step.node}")
        case PlanStepKind.HOLD:
            return Span(f"hold {step.node}: it is yours")
        case PlanStepKind.UNCORDON:
            return Span(f"uncordon {step.node}")


def _format_step_budget(step: PlanStep) -> Span:
    if step.allowed_before is None or (not step.member and not step.waits_for_pdb):
        return Span("")
    text = f"{step.allowed_before} → {step.allowed_after}" if step.allowed_after is not None else "…"
    if step.waits_for_pdb:
        return Span(f"{step.allowed_before}: waits", Tone.WAITING)
    return Span(text, Tone.SAFE if step.kind is not PlanStepKind.EVICT or step.allowed_before else Tone.BLOCKED)


def _format_step_quorum(step: PlanStep) -> Span:
    """Format the voters that are serving after the step, in a tone for the margin that remains."""
    if step.spare is None:
        return Span("")
    tone = Tone.BLOCKED if step.spare < 0 else Tone.WAITING if step.spare == 0 else Tone.SAFE
    return Span(step.quorum_summary, tone)


def _build_unplaceable_row(node: NodePlan, member: PlannedMember) -> PageRow:
    cause = ": its volume is tied to that node" if member.placement.pinned else ""
    text = (
        f"{member.pod.name} has nowhere to go while {node.name} is cordoned{cause}. It comes back after the uncordon."
    )
    return build_row([Span(" ! ", Tone.WAITING)], [Span(text)])


def list_findings(plan: Plan) -> list[tuple[str, Finding]]:
    """Return each distinct finding with the name of its subject, blocking findings first."""
    findings: list[tuple[str, Finding]] = [("", finding) for finding in plan.findings]
    for node in plan.nodes:
        findings += [(node.name, finding) for finding in node.findings]
        findings += [(member.pod.name, finding) for member in node.members for finding in member.findings]
        findings += [(other.pod.name, finding) for other in node.others for finding in other.findings]
    rank = {FindingLevel.STOP: 0, FindingLevel.WARN: 1, FindingLevel.INFO: 2}
    unique = {(subject, finding.text): (subject, finding) for subject, finding in findings}
    return sorted(unique.values(), key=lambda pair: rank[pair[1].level])


def format_finding(subject: str, finding: Finding) -> str:
    return f"{subject}: {finding.text}" if subject and subject not in finding.text else finding.text


def find_remediation(plan: Plan) -> Action | None:
    """Return the first action that zktui offers for a finding, which the user accepts with `f`."""
    return next((finding.action for _, finding in list_findings(plan) if finding.action is not None), None)


def find_finding_to_acknowledge(plan: Plan) -> Finding | None:
    """Return the finding that `k` acknowledges: a blocking one, or else any other if the plan can start."""
    blockers = [finding for finding in plan.unacknowledged if finding.level is FindingLevel.STOP]
    return next(iter(blockers or (plan.unacknowledged if plan.can_start else ())), None)


def build_finding_rows(plan: Plan) -> list[PageRow]:
    rows: list[PageRow] = []
    for subject, finding in list_findings(plan):
        sign, tone = LEVEL_MARKS[finding.level]
        rows.append(build_row([Span(sign, tone)], [Span(format_finding(subject, finding))]))
        if finding.needs_acknowledgment:
            acknowledged = finding.code in plan.options.acknowledged
            acknowledged_spans = [Span(f"{OK_MARK} acknowledged by you", Tone.SAFE)]
            confirmation = get_confirmation(finding.code)
            description = f"and type {confirmation} to evict it" if confirmation else "to continue anyway"
            status = acknowledged_spans if acknowledged else [Span("press"), *format_key_hint("k", description)]
            rows.append(build_row("   → ", status))
            if confirmation:
                continue
        if finding.action is not None and finding.action is find_remediation(plan):
            rows.append(
                build_row("   → ", [Span("press"), *format_key_hint(REMEDIATE_KEY, f"to {finding.action.text}")])
            )
        elif finding.remedy:
            remedy_tone = Tone.STRONG if finding.level is FindingLevel.STOP else Tone.DIM
            option = (
                [Span(" · press"), *format_key_hint("o", "for options")]
                if finding.remedy_kind is RemedyKind.OPTION
                else []
            )
            rows.append(build_row("   → ", [Span(finding.remedy, remedy_tone), *option]))
    return rows


NON_FLAG_OPTIONS = ("hold", "timeout", "grace_period", "acknowledged", "exec", "until", "hold_timeout")
"""The options that are described in words or beside their findings, rather than as flags."""


def build_option_rows(options: Options) -> list[PageRow]:
    """Describe the run's options, with the names of `kubectl drain` flags where those exist."""
    match options.hold.kind:
        case HoldKind.ASK:
            hold = "until you press u"
        case HoldKind.SECONDS:
            hold = f"for {format_duration(options.hold.seconds)}" if options.hold.seconds else "none"
        case HoldKind.LEAVE:
            hold = "left cordoned"
    flag_values = {name: value for name, value in options_to_json(options).items() if name not in NON_FLAG_OPTIONS}
    timeout = format_duration(options.timeout) if options.timeout else "none"
    grace = "each pod's own" if options.grace_period is None else format_duration(options.grace_period)
    summary = f"hold {hold} · timeout {timeout} · grace period {grace}"
    flags = "".join(f" · {flag}" for flag in format_option_flags(flag_values))
    return [build_row("   ", [Span(summary), Span(flags, Tone.WAITING)])]
