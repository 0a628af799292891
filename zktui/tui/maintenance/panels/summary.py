"""The summary of an ended run: what was done, how long it took, and how to uncordon any remaining nodes."""

from __future__ import annotations

from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.maintenance.state.node_annotations import format_uncordon_commands
from zktui.tui.maintenance.panels.node_health import format_version_change
from zktui.tui.maintenance.panels.safety import list_members_down
from zktui.tui.maintenance.panels.work import format_outcome, is_unverified
from zktui.tui.support.format import OK_MARK, STOP_MARK, WAIT_MARK, CellContent, format_table
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count, format_duration

BLANK_ROW = build_row()
NODE_OUTCOMES = {
    NodeStep.VERIFIED: (OK_MARK, Tone.SAFE, "done"),
    NodeStep.LEFT_CORDONED: (OK_MARK, Tone.WAITING, "left cordoned"),
    NodeStep.SKIPPED: ("–", Tone.DIM, "skipped"),
    NodeStep.PENDING: ("–", Tone.DIM, "not begun"),
}


def format_title(run: Run) -> str:
    match run.status:
        case RunStatus.DONE:
            return "Done"
        case RunStatus.ABORTED:
            return "Stopped by you"
        case _:
            return "Failed"


def build_rows(run: Run) -> list[PageRow]:
    """Build rows for every node and member with their durations, and then for what remains to be done."""
    rows: list[PageRow] = []
    if run.message:
        tone = Tone.BLOCKED if run.status is RunStatus.FAILED else Tone.STRONG
        rows += [build_row(" ", [Span(run.message, tone)]), BLANK_ROW]
    if run.note:
        rows += [build_row([Span(" note  ", Tone.DIM)], [Span(run.note, Tone.STRONG)]), BLANK_ROW]
    rows += [build_row(line) for line in format_table([_build_node_cells(node) for node in run.nodes])]
    rows += [BLANK_ROW, *_build_work_rows(run), *_build_member_rows(run), *_build_total_rows(run)]
    return [*rows, *_build_cordoned_rows(run), *_build_missing_member_rows(run)]


def _build_node_cells(node: NodeRun) -> list[CellContent]:
    sign, tone, label = NODE_OUTCOMES.get(node.step, (STOP_MARK, Tone.BLOCKED, f"stopped in {node.step.value}"))
    if node.step is NodeStep.STOPPED:
        label = "stopped"
    if is_unverified(node) and sign == OK_MARK:
        sign, tone = "!", Tone.WAITING
    duration = sum(seconds for _, seconds in node.durations)
    note = f"  {node.note}" if node.note else ""
    time = f"{format_duration(duration) if duration else '':>12}"
    return [[Span(f" {sign} ", tone), Span(node.name)], Span(label, tone), Span(f"{time}{note}", Tone.DIM)]


def _build_work_rows(run: Run) -> list[PageRow]:
    """Build a row for each node with --exec or --until: how its work ended, and the versions that changed."""
    cells: list[list[CellContent]] = []
    for node in run.nodes:
        if (outcome := format_outcome(node, run.plan.options)) is None:
            continue
        spans = [outcome]
        if node.health is not None and not node.health.gone:
            before, after = node.health.before, node.health.after
            versions = (
                ("kernel", before.kernel_version, after.kernel_version),
                ("kubelet", before.kubelet_version, after.kubelet_version),
            )
            for name, old, new in versions:
                spans += [Span(f" · {name} ", Tone.DIM), *format_version_change(old, new)] if old != new else []
        cells.append([Span(f"   {node.name}"), spans])
    # The first three spans are the padded name, beside which the rest wraps.
    return [*(build_row(line[:3], line[3:]) for line in format_table(cells)), BLANK_ROW] if cells else []


def _build_member_rows(run: Run) -> list[PageRow]:
    table_rows: list[list[Span]] = []
    for node in run.nodes:
        for pod in node.pods:
            if not pod.member or not _was_evicted(pod):
                continue
            rejoined = pod.step is PodStep.REJOINED
            route = f"{node.name} → {pod.successor_node}" if pod.successor_node else node.name
            outcome = "back" if rejoined else "not back"
            if pod.evicted_at is not None and pod.rejoined_at is not None:
                outcome = f"away for {format_duration(pod.rejoined_at - pod.evicted_at)}"
            table_rows.append(
                [
                    Span("   "),
                    Span(pod.pod.name),
                    Span(route, Tone.DIM),
                    Span(outcome, Tone.PLAIN if rejoined else Tone.BLOCKED),
                ]
            )
    return [build_row(line) for line in format_table(table_rows)]


def _was_evicted(pod: PodRun) -> bool:
    """Return whether this run evicted the pod. An eviction made on another machine has no recorded time."""
    return pod.evicted_at is not None or (pod.attempts > 0 and pod.step.is_deleted)


def _build_total_rows(run: Run) -> list[PageRow]:
    evicted = [pod for node in run.nodes for pod in node.pods if _was_evicted(pod)]
    members = sum(pod.member for pod in evicted)
    others = len(evicted) - members
    text = (
        format_count(members, "member") + (f" and {format_count(others, 'other pod')}" if others else "") + " evicted"
    )
    if run.started_at is not None and run.ended_at is not None:
        text += f" in {format_duration(run.ended_at - run.started_at)}"
    return [BLANK_ROW, build_row(" ", [Span(f"{text[:1].upper()}{text[1:]}.")])]


def _build_cordoned_rows(run: Run) -> list[PageRow]:
    if not run.cordoned:
        return [build_row(" ", [Span("No node is left cordoned by this run.", Tone.SAFE)])]
    commands = format_uncordon_commands(run.cordoned, keep_node=run.plan.options.keep_node)
    rows = [
        build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], [Span("Still cordoned. To finish by hand:", Tone.STRONG)])
    ]
    return [*rows, *(build_row("     ", [Span(line, Tone.KEY)]) for line in commands)]


def _build_missing_member_rows(run: Run) -> list[PageRow]:
    return [
        build_row(
            [Span(f" {STOP_MARK} ", Tone.BLOCKED)],
            [Span(f"{pod.pod.name} was not back when the run ended: {pod.note or pod.step.value}.")],
        )
        for pod in list_members_down(run)
    ]
