"""Shows a plan's verdict in the review's banner, and asks for the confirmations that lead to its start."""

from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.document.findings import PlanFinding, get_remedy
from zktui.maintenance.planner.document.verdict import VerdictKind, build_verdict, count_problems, describe_cost
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.unknown_servers import get_confirmation
from zktui.tui.maintenance import work_review
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.support.format import STOP_MARK, WAIT_MARK
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count, format_duration, join_names

MAX_LISTED_NODES = 4
_BADGES = {
    VerdictKind.READY: (Severity.SAFE, "●", "READY"),
    VerdictKind.READY_WITH_WARNINGS: (Severity.WAITING, "!", "READY"),
    VerdictKind.WOULD_WAIT: (Severity.WAITING, WAIT_MARK, "NOT NOW"),
    VerdictKind.UNACKNOWLEDGED: (Severity.WAITING, "!", "ACKNOWLEDGE"),
    VerdictKind.BLOCKED: (Severity.BLOCKED, STOP_MARK, "BLOCKED"),
}


def build_plan_headline(plan: Plan) -> Headline:
    """State whether the plan can start, and what it costs."""
    verdict = build_verdict(plan, can_confirm=True)
    return Headline(*_BADGES[verdict.kind], f"{verdict.summary}. {describe_cost(plan)}.")


def build_acknowledge_dialog(item: PlanFinding) -> ConfirmScreen:
    """Confirm that the user accepts a finding. To accept the eviction of a pod, its name must be typed."""
    name = get_confirmation(item.finding.code)
    lines = [build_row("", Span(item.sentence, Tone.STRONG))]
    if remedy := get_remedy(item.finding):
        lines.append(build_row("", Span(f"Instead: {remedy}", Tone.DIM)))

    if name:
        return ConfirmScreen(f"Evict {name}?", lines, "evict it", confirmation=name, danger=True)
    return ConfirmScreen("Continue anyway?", lines, "continue anyway", danger=True)


def build_start_dialog(plan: Plan, note: str) -> ConfirmScreen:
    """Confirm the start of the run. If an option causes an irreversible loss, a name must be typed."""
    options = plan.options
    names = [node.name for node in plan.nodes]
    losses = _list_losses(plan)
    cautions = list(losses)
    if warning_count := count_problems(plan, FindingLevel.WARN):
        cautions.append(f"The review has {format_count(warning_count, 'warning')}.")

    lines = [
        build_row("", Span(f"Drain {describe_cost(plan)}.", Tone.STRONG)),
        *(build_row(Span("! ", Tone.WAITING), Span(text, Tone.WAITING)) for text in cautions),
        *_build_node_rows(plan),
        *work_review.build_dialog_rows(options, names),
    ]
    if note:
        lines.append(build_row(Span("Note: ", Tone.DIM), note))
    if options.timeout:
        timeout = f"The run fails if one eviction or check takes over {format_duration(options.timeout)}."
        lines.append(build_row("", Span(timeout, Tone.DIM)))

    pace = "One node at a time. " if len(names) > 1 else ""
    lines.append(build_row("", Span(f"{pace}You can pause or abort the run at any time.", Tone.DIM)))

    confirmation = ""
    if losses:
        confirmation = plan.ensembles[0].name if plan.ensembles else names[0]
    return ConfirmScreen("Start maintenance?", lines, "start", confirmation=confirmation, danger=bool(losses))


def _list_losses(plan: Plan) -> list[str]:
    """Describe the irreversible losses that the plan's options allow."""
    losses: list[str] = []
    if plan.options.accept_outage:
        losses.append("The ensemble may lose quorum while a member is down.")
    if plan.options.delete_emptydir_data:
        losses.append("Data in emptyDir volumes is deleted.")
    if plan.options.force:
        losses.append("Pods without a controller are not recreated.")
    return losses


def _build_node_rows(plan: Plan) -> list[PageRow]:
    """List a few nodes with their position in the order, and count the rest. Nodes with members are preferred."""
    names = [node.name for node in plan.nodes]
    line = join_names(names)
    if len(line) <= work_review.DIALOG_LINE_WIDTH:
        return [build_row("  ", line)]

    limit = MAX_LISTED_NODES if len(names) <= MAX_LISTED_NODES else MAX_LISTED_NODES - 1
    by_preference = sorted(range(len(names)), key=lambda index: not plan.nodes[index].members)
    listed = sorted(by_preference[:limit])
    rows = [build_row(Span(f"{index + 1:>3}. ", Tone.DIM), names[index]) for index in listed]

    if hidden := [node for index, node in enumerate(plan.nodes) if index not in listed]:
        suffix = "" if any(node.members for node in hidden) else " without members"
        rows.append(build_row("     ", Span(f"and {format_count(len(hidden), 'more node')}{suffix}", Tone.DIM)))
    return rows
