"""The run screen's steps pane, which shows the progress node by node, and how long each step took."""

from __future__ import annotations

from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.run import NodePlan, NodeRun, NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.tui.maintenance.panels.work import is_unverified
from zktui.tui.support.format import CURRENT_MARK, LEADER_MARK, OK_MARK, PENDING_MARK, STOP_MARK, WAIT_MARK, pad_cell
from zktui.tui.support.text import Span, fit_to_width, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count, format_duration

STEP_ORDER = (
    NodeStep.ACQUIRE,
    NodeStep.CORDON,
    NodeStep.DRAIN,
    NodeStep.DRAINED,
    NodeStep.HOLD,
    NodeStep.UNCORDON,
    NodeStep.REJOIN,
)
STEP_LABELS = {
    NodeStep.ACQUIRE: "claim",
    NodeStep.CORDON: "cordon",
    NodeStep.DRAIN: "drain",
    NodeStep.DRAINED: "verify",
    NodeStep.HOLD: "hold",
    NodeStep.UNCORDON: "uncordon",
    NodeStep.REJOIN: "rejoin",
}
WORK_LABEL = "work"
POD_STEP_LABELS = {
    PodStep.PENDING: "",
    PodStep.GATE: "gates",
    PodStep.EVICT: "evicting",
    PodStep.TERMINATING: "leaving",
    PodStep.DELETED: "gone",
    PodStep.SCHEDULED: "starting",
    PodStep.REJOINED: "back",
    PodStep.UNSCHEDULABLE: "waits",
    PodStep.SKIPPED: "skipped",
    PodStep.IGNORED: "stays",
}
LABEL_WIDTH = 15
TIME_WIDTH = 11
MAX_OTHER_PODS = 8
"""The number of non-member pods that are listed under the current node. Any more are only counted."""


def build_rows(run: Run, now: float) -> list[PageRow]:
    """Build a row for each node of the plan, and expand the current node into its steps and pods."""
    rows: list[PageRow] = []
    plans = {node.name: node for node in run.plan.nodes}
    nodes = run.nodes or tuple(NodeRun(node.name, node.uid) for node in run.plan.nodes)
    for index, node in enumerate(nodes):
        is_current = index == run.current and run.started_at is not None and node.step is not NodeStep.PENDING
        plan = plans.get(node.name)
        rows.append(_build_node_row(node, plan, is_current and not run.status.has_ended))
        if is_current and run.status is not RunStatus.DONE:
            rows += _build_step_rows(run, node, now)
    return rows


def _build_node_row(node: NodeRun, plan: NodePlan | None, is_current: bool) -> PageRow:
    body = [Span(node.name, Tone.STRONG if is_current else Tone.PLAIN)]
    body.append(Span(f"  {_describe_node_pods(node, plan)}", Tone.DIM))
    if plan is not None and plan.has_leader:
        body.append(Span(f" {LEADER_MARK}", Tone.LEADER))
    match node.step:
        case NodeStep.VERIFIED:
            sign = Span(f" {OK_MARK} ", Tone.SAFE)
        case NodeStep.LEFT_CORDONED:
            sign = Span(f" {OK_MARK} ", Tone.SAFE)
            body.append(Span("  left cordoned", Tone.WAITING))
        case NodeStep.STOPPED:
            sign = Span(f" {STOP_MARK} ", Tone.BLOCKED)
            body.append(Span("  stopped", Tone.BLOCKED))
        case NodeStep.SKIPPED:
            sign = Span(" – ", Tone.DIM)
            body.append(Span("  skipped", Tone.DIM))
        case _:
            sign = Span(f" {CURRENT_MARK} ", Tone.STRONG) if is_current else Span("   ")
    if is_unverified(node) and node.step in (NodeStep.VERIFIED, NodeStep.LEFT_CORDONED):
        sign = Span(" ! ", Tone.WAITING)
    total = sum(seconds for _, seconds in node.durations)
    if total and node.step in (NodeStep.VERIFIED, NodeStep.LEFT_CORDONED):
        body.append(Span(f"  {format_duration(total)}", Tone.DIM))
    return build_row([sign], body)


def _describe_node_pods(node: NodeRun, plan: NodePlan | None) -> str:
    """Name the node's members, or count its other pods. A resumed run keeps only the members of finished nodes."""
    planned = [member.pod.name for member in plan.members] if plan else []
    members = planned or [pod.pod.name for pod in node.pods if pod.member]
    others = len(plan.others) if plan else 0
    return ", ".join(members) or (format_count(others, "pod") if others else "no member")


def _build_step_rows(run: Run, node: NodeRun, now: float) -> list[PageRow]:
    labels = [STEP_LABELS[step] for step in STEP_ORDER]
    if run.plan.options.has_work:
        labels.insert(STEP_ORDER.index(NodeStep.HOLD), WORK_LABEL)
    current = WORK_LABEL if node.active_work is not None else STEP_LABELS.get(node.step)
    durations = _sum_durations(node)
    rows: list[PageRow] = []
    for label in labels:
        is_current, elapsed, finished = label == current, durations.get(label), label in durations
        if label == WORK_LABEL:
            finished = node.work is not None and node.work.outcome is WorkOutcome.COMPLETED
        if is_current and node.since is not None:
            elapsed = (elapsed or 0.0) + (run.ended_at if run.ended_at is not None else now) - node.since
        rows.append(_build_step_row(label, is_current and not run.status.has_ended, elapsed, finished))
        if node.step is NodeStep.DRAIN and is_current:
            rows += _build_pod_rows(node)
    return rows


def _sum_durations(node: NodeRun) -> dict[str, float]:
    """Return the seconds spent in each completed step, by label. The work is part of HOLD, and precedes the hold."""
    holds = [index for index, (step, _) in enumerate(node.durations) if step is NodeStep.HOLD]
    is_past_hold = node.work is not None and node.work.outcome is not None and node.step is not NodeStep.HOLD
    work = holds[:-1] if is_past_hold else holds if node.work is not None else []
    durations: dict[str, float] = {}
    for index, (step, seconds) in enumerate(node.durations):
        label = WORK_LABEL if index in work else STEP_LABELS.get(step, step.value)
        durations[label] = durations.get(label, 0.0) + seconds
    return durations


def _build_step_row(label: str, is_current: bool, elapsed: float | None, finished: bool) -> PageRow:
    if is_current:
        sign, tone = CURRENT_MARK, Tone.STRONG
    elif finished:
        sign, tone = OK_MARK, Tone.PLAIN
    else:
        sign, tone = " ", Tone.DIM
    time = "" if elapsed is None else format_duration(elapsed)
    mark = Span(f"   {sign} ", Tone.SAFE if finished and not is_current else tone)
    return build_row(
        [
            mark,
            *pad_cell(Span(label, tone), LABEL_WIDTH),
            *pad_cell(Span(time, Tone.DIM), TIME_WIDTH, "right"),
        ],
        focus=is_current,
    )


def _build_pod_rows(node: NodeRun) -> list[PageRow]:
    """Build rows for the current node's pods. Members are always listed, and other pods are counted if many."""
    others = [pod for pod in node.pods if not pod.member]
    members = [pod for pod in node.pods if pod.member]
    shown = (
        others if len(others) <= MAX_OTHER_PODS else [pod for pod in others if _is_in_progress(pod)][:MAX_OTHER_PODS]
    )
    rows = [_build_pod_row(pod) for pod in shown]
    if hidden := len(others) - len(shown):
        settled = sum(
            pod.step in (PodStep.DELETED, PodStep.REJOINED, PodStep.IGNORED, PodStep.SKIPPED) for pod in others
        )
        summary = f"      {settled} of {format_count(len(others), 'other pod')} settled, {hidden} not shown"
        rows.append(build_row([Span(summary, Tone.DIM)]))
    return rows + [_build_pod_row(pod) for pod in members]


def _is_in_progress(pod: PodRun) -> bool:
    return pod.step in (PodStep.GATE, PodStep.EVICT, PodStep.TERMINATING)


def _build_pod_row(pod: PodRun) -> PageRow:
    match pod.step:
        case PodStep.REJOINED:
            sign, tone = OK_MARK, Tone.SAFE
        case PodStep.DELETED | PodStep.SCHEDULED if pod.member:
            sign, tone = WAIT_MARK, Tone.WAITING
        case PodStep.DELETED:
            sign, tone = OK_MARK, Tone.SAFE
        case PodStep.UNSCHEDULABLE | PodStep.TERMINATING | PodStep.EVICT:
            sign, tone = WAIT_MARK, Tone.WAITING
        case PodStep.GATE:
            sign, tone = CURRENT_MARK, Tone.STRONG
        case PodStep.IGNORED | PodStep.SKIPPED:
            sign, tone = PENDING_MARK, Tone.DIM
        case _:
            sign, tone = " ", Tone.DIM
    name = Span(fit_to_width(sanitize(pod.pod.name), LABEL_WIDTH - 2), Tone.PLAIN if pod.member else Tone.DIM)
    return build_row(
        [
            Span(f"     {sign} ", tone),
            name,
            *pad_cell(Span(POD_STEP_LABELS[pod.step], Tone.DIM), TIME_WIDTH, "right"),
        ]
    )
