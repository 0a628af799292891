"""The run screen's middle pane, which shows what the run waits for, the evidence, and the key that would help."""

from __future__ import annotations

from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.maintenance.model.run import Action, ActionKind, Gate, GateStatus, NodeRun, PodRun, PodStep, Run, RunStatus
from zktui.tui.maintenance.panels import node_health, work
from zktui.tui.support.format import OK_MARK, STOP_MARK, WAIT_MARK, format_key_hint, format_progress_bar
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_count, format_duration, join_names

UNCORDON_KEY = "u"
ACTION_KEYS = {ActionKind.UNCORDON: UNCORDON_KEY, ActionKind.OVERRIDE: "o", ActionKind.ABORT: "a"}
"""The actions that have a key of their own. All others use `REMEDIATE_KEY`."""
REMEDIATE_KEY = "f"
BLANK_ROW = build_row()
UNKNOWN_TIME_TEXT = "at a time not known"
EVIDENCE_INDENT = 12


def find_gated_pod(run: Run) -> PodRun | None:
    """Return the pod that `run.gates` applies to, if any."""
    pods = run.node.pods if run.node else ()
    return next((pod for pod in pods if pod.step in (PodStep.GATE, PodStep.TERMINATING) and pod.gates), None)


def find_overridable_gate(run: Run) -> Gate | None:
    """Return the closed gate that `o` would override, which is never a final one.

    A gate that offers an override comes first, then a blocked gate, then a waiting one.
    """
    closed = [gate for gate in run.gates if not gate.is_open and not gate.final]
    offered = [gate for gate in closed if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE]
    blocked = [gate for gate in closed if gate.status is GateStatus.BLOCKED]
    return next(iter((*offered, *blocked, *closed)), None)


def find_uncordon_action(run: Run) -> Action | None:
    """Return a blocked gate's offer to uncordon another node, which the user accepts with `u`."""
    actions = [gate.action for gate in run.blocked_gates if gate.action is not None]
    return next((action for action in actions if action.kind is ActionKind.UNCORDON), None)


def find_remediation(run: Run) -> Action | None:
    """Return an action that a blocked gate offers and zktui can take, which the user accepts with `f`."""
    actions = [gate.action for gate in run.blocked_gates if gate.action is not None]
    return next((action for action in actions if action.kind not in ACTION_KEYS), None)


def format_title(run: Run, now: float) -> str:
    pod = find_gated_pod(run)
    if pod is None:
        return "Now"
    if pod.step is PodStep.TERMINATING:
        return f"{pod.pod.name} does not leave"
    age = max((now - gate.at for gate in run.gates), default=0.0)
    subject = f"Why {pod.pod.name} may not go" if run.blocked_gates else f"Before {pod.pod.name} may go"
    return f"{subject} · evidence {_format_age(age)} old"


def build_gate_rows(run: Run, now: float) -> list[PageRow]:
    """Build the rows for the next pod's gates: the blocked ones first and in detail, then the others."""
    rows: list[PageRow] = []
    for gate in run.blocked_gates:
        rows += _build_blocked_gate_rows(gate, run, now)
    if run.blocked_gates:
        rows.append(build_row([Span(" The other gates", Tone.DIM)]))
    for gate in run.gates:
        if gate not in run.blocked_gates:
            rows += _build_gate_summary_rows(gate, now)
    return rows


def _build_blocked_gate_rows(gate: Gate, run: Run, now: float) -> list[PageRow]:
    rows = [build_row([Span(f" {STOP_MARK} {gate.name.value} ", Tone.BLOCKED)], [Span(gate.evidence, Tone.STRONG)])]
    if gate.closed_since is not None:
        rows.append(build_row("   ", [Span(f"closed for {format_duration(now - gate.closed_since)}", Tone.DIM)]))
    if gate.remedy and (gate.action is None or gate.action.text != gate.remedy):
        rows.append(build_row("   ", [Span("What would open it: "), Span(gate.remedy)]))
    if gate.final:
        rows.append(build_row("   ", [Span("No typed word opens this gate.", Tone.DIM)]))
    if gate.action is not None:
        rows += [BLANK_ROW, _build_action_row(gate.action, run)]
    rows.append(BLANK_ROW)
    return rows


def _build_action_row(action: Action, run: Run) -> PageRow:
    if action.kind is ActionKind.UNCORDON and run.status is RunStatus.PAUSED:
        return build_row(
            [Span("   resume, then"), *format_key_hint(UNCORDON_KEY, " ")], [Span(action.text, Tone.STRONG)]
        )
    return build_row(
        [Span("   press"), *format_key_hint(ACTION_KEYS.get(action.kind, REMEDIATE_KEY), " ")],
        [Span(action.text, Tone.STRONG)],
    )


def _build_gate_summary_rows(gate: Gate, now: float) -> list[PageRow]:
    age = max(0.0, now - gate.at)
    if gate.overridden:
        sign, tone = "!", Tone.WAITING
    elif gate.status is GateStatus.OK:
        sign, tone = OK_MARK, Tone.SAFE
    elif gate.status is GateStatus.WAITING:
        sign, tone = WAIT_MARK, Tone.WAITING
    else:
        sign, tone = STOP_MARK, Tone.BLOCKED
    head = [Span(f" {sign} ", tone), Span(f"{gate.name.value:<9}")]
    body = [Span(gate.evidence)]
    if age > EVIDENCE_MAX_AGE:
        body.append(Span(f" · {_format_age(age)} old", Tone.STALE))
    if gate.overridden:
        body.append(Span(" · overridden by you for this one step", Tone.WAITING))
    if gate.progress is None and gate.status is GateStatus.WAITING and gate.closed_since is not None:
        body.append(Span(f" · waiting for {format_duration(now - gate.closed_since)}", Tone.DIM))
    rows = [build_row(head, body)]
    if gate.status is GateStatus.WAITING and gate.remedy and not gate.overridden:
        rows.append(build_row(" " * EVIDENCE_INDENT, [Span(f"What would open it: {gate.remedy}", Tone.DIM)]))
    if gate.progress is not None:
        done, needed = gate.progress
        progress = [
            Span(f"{format_progress_bar(done, needed, 16)} ", Tone.WAITING),
            Span(f"{done:5.1f} of {needed:.0f} s", Tone.DIM),
        ]
        rows.append(build_row(" " * EVIDENCE_INDENT, progress))
    return rows


def _format_age(age: float) -> str:
    return f"{age:.1f} s" if age < 100 else f"{age / 60:.0f} min"


def build_move_rows(pod: PodRun, now: float) -> list[PageRow]:
    """Build the rows for the four stages of a member between its eviction and its rejoin."""
    stages = (
        ("evicted", pod.evicted_at, "the server granted it" if pod.evicted_at is not None else "asking the server"),
        ("gone", pod.deleted_at, "its grace period runs"),
        ("placed", None, f"a node for its successor{_format_successor_node(pod)}"),
        ("rejoined", pod.rejoined_at, "Ready, serving and caught up with its leader"),
    )
    stage_by_step = {
        PodStep.EVICT: 0,
        PodStep.TERMINATING: 1,
        PodStep.DELETED: 2,
        PodStep.SCHEDULED: 3,
        PodStep.REJOINED: 4,
    }
    current = stage_by_step.get(pod.step, 2)
    rows: list[PageRow] = []
    for index, (name, reached_at, description) in enumerate(stages):
        if index < current:
            # A run that was resumed on another machine does not have the times.
            sign, tone, text = OK_MARK, Tone.SAFE, _format_ago(reached_at, now) or UNKNOWN_TIME_TEXT
        elif index == current and pod.step is not PodStep.UNSCHEDULABLE:
            sign, tone, text = WAIT_MARK, Tone.WAITING, pod.note or description
        else:
            sign, tone, text = " ", Tone.DIM, description
        if name == "placed" and index < current and pod.successor_node:
            text = f"on {pod.successor_node}"
        head = [Span(f" {sign} ", tone), Span(f"{name:<10}")]
        rows.append(build_row(head, [Span(text, Tone.DIM if index > current else Tone.PLAIN)]))
    if pod.last_reply and pod.step is PodStep.EVICT:
        rows += [BLANK_ROW, build_row(" the server said  ", [Span(pod.last_reply, Tone.STRONG)])]
    if pod.attempts > 1:
        rows.append(build_row(" ", [Span(f"asked {pod.attempts} times", Tone.DIM)]))
    return rows


def _format_successor_node(pod: PodRun) -> str:
    return f": {pod.successor_node}" if pod.successor_node else ""


def _format_ago(at: float | None, now: float) -> str:
    return "" if at is None else f"{format_duration(now - at)} ago"


def build_hold_rows(run: Run, now: float) -> list[PageRow]:
    """Build the rows for the hold, during which the user works on the node."""
    node = run.node
    if node is None:
        return []
    hold = run.plan.options.hold
    rows = [
        build_row(" ", [Span(f"{node.name} is drained. ", Tone.STRONG), Span("Do your work on it now.")]),
        _build_release_row(run, node.name),
    ]
    if not run.note:
        hint = "to say who works on it, and until when"
        rows.append(build_row([Span(" press"), *format_key_hint("n", "")], [Span(hint, Tone.DIM)]))
    if hold.seconds and node.since is not None:
        elapsed = now - node.since
        remaining = max(0.0, hold.seconds - elapsed)
        bar = format_progress_bar(elapsed, hold.seconds)
        countdown = f"or wait: uncordoned automatically in {format_duration(remaining)}  {bar}"
        rows.append(build_row(" ", [Span(countdown, Tone.DIM)]))
    return [*rows, BLANK_ROW, *node_health.build_rows(node.health, now), *_build_drained_rows(run, node, now)]


def _build_release_row(run: Run, name: str) -> PageRow:
    if run.release_locked:
        text = "is ignored for a few seconds: the previous node was only just released"
        return build_row(format_key_hint(UNCORDON_KEY, ""), [Span(text, Tone.WAITING)])
    return build_row(
        [Span(" resume, then" if run.status is RunStatus.PAUSED else " press"), *format_key_hint(UNCORDON_KEY, "")],
        [Span(f"when you are done: uncordon {name} and go on", Tone.STRONG)],
    )


def _build_drained_rows(run: Run, node: NodeRun, now: float) -> list[PageRow]:
    """Build the rows for the members that have left the node, and for the engine's note on it."""
    rows: list[PageRow] = []
    for pod in (pod for pod in node.pods if pod.member and pod.step is PodStep.UNSCHEDULABLE):
        downtime = f", away for {format_duration(now - pod.evicted_at)}" if pod.evicted_at is not None else ""
        text = f"{pod.pod.name} has nowhere else to run and waits for the uncordon{downtime}."
        rows.append(build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], [Span(text)]))
    rows += build_rejoined_rows(run)
    if node.note:
        rows.append(build_row([Span(" ! ", Tone.WAITING)], [Span(node.note, Tone.DIM)]))
    return rows


def build_awaiting_node_rows(run: Run) -> list[PageRow]:
    """Build the rows that explain why the node is still cordoned after its hold, with the key to override."""
    return [
        build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], [Span(f"{run.awaiting_node}.", Tone.STRONG)]),
        build_row("   ", [Span("A running kubelet sends a heartbeat every 10 s.", Tone.DIM)]),
        BLANK_ROW,
        build_row(
            [Span(" press"), *format_key_hint(ACTION_KEYS[ActionKind.OVERRIDE], "")],
            [Span("to uncordon it without waiting")],
        ),
        BLANK_ROW,
    ]


def build_rejoined_rows(run: Run) -> list[PageRow]:
    """Build a row for each member of the current node that has rejoined."""
    rows: list[PageRow] = []
    for pod in run.node.pods if run.node else ():
        if pod.member and pod.step is PodStep.REJOINED:
            location = f" on {pod.successor_node}" if pod.successor_node else ""
            rows.append(
                build_row([Span(f" {OK_MARK} ", Tone.SAFE)], [Span(f"{pod.pod.name} is back{location} and serves.")])
            )
    return rows


def build_note_rows(note: str) -> list[PageRow]:
    """Build the rows for the user's note, which is shown above everything else."""
    return [build_row([Span(" note  ", Tone.DIM)], [Span(note, Tone.STRONG)]), BLANK_ROW] if note else []


def build_interruption_rows(run: Run) -> list[PageRow]:
    """Build the rows that explain a pause or an abort in progress. They go above the pane's other content."""
    if run.aborting:
        in_flight = (
            "waiting for the command to exit" if run.stopping_command else run.in_flight or "nothing is in flight"
        )
        return [
            build_row([Span(" ■ ", Tone.BLOCKED)], [Span(f"The run is being stopped: {in_flight}.", Tone.STRONG)]),
            BLANK_ROW,
        ]
    if run.pausing:
        in_flight = run.in_flight or "nothing is in flight"
        return [build_row([Span(" ‖ ", Tone.WAITING)], [Span(f"Pausing: {in_flight}.", Tone.STRONG)]), BLANK_ROW]
    if run.status is RunStatus.PAUSED:
        spans = [
            Span("Paused. ", Tone.STRONG),
            Span(f"{run.reason}. " if run.reason else ""),
            Span("Nothing is sent until you press"),
            *format_key_hint("space", "to resume."),
        ]
        cordoned = join_names(run.cordoned, "")
        cordon_rows = [build_row("   ", [Span(f"Cordoned meanwhile: {cordoned}.", Tone.DIM)])] if cordoned else []
        return [build_row([Span(" ‖ ", Tone.WAITING)], spans), *cordon_rows, BLANK_ROW]
    return []


def build_activity_rows(run: Run) -> list[PageRow]:
    """Build the rows for the time between gates: the engine's message and the change in flight."""
    node = run.node
    rows: list[PageRow] = []
    halted = run.pausing or run.aborting or run.status is RunStatus.PAUSED
    if run.message and not halted:  # otherwise it is shown above
        rows.append(build_row(" ", [Span(run.message, Tone.STRONG)]))
    if run.in_flight:
        rows.append(build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], [Span(run.in_flight)]))
    if node is not None and node.note:
        rows.append(build_row(" ", [Span(node.note, Tone.DIM)]))
    others = [pod for pod in node.pods if not pod.member] if node else []
    leaving = [pod for pod in others if pod.step in (PodStep.EVICT, PodStep.TERMINATING, PodStep.GATE)]
    for pod in leaving:
        status = pod.note or pod.last_reply or pod.step.value
        rows.append(
            build_row([Span(f" {WAIT_MARK} ", Tone.WAITING), Span(f"{pod.pod.name}  ")], [Span(status, Tone.DIM)])
        )
    return rows


def build_other_pods_rows(run: Run) -> list[PageRow]:
    """Summarize in one line the progress of the current node's pods that are not members."""
    node = run.node
    pods = [pod for pod in node.pods if not pod.member] if node else []
    if node is None or not pods:
        return []
    ignored = sum(pod.step is PodStep.IGNORED for pod in pods)
    deleted = sum(pod.step in (PodStep.DELETED, PodStep.SCHEDULED, PodStep.REJOINED) for pod in pods)
    phrases = [f"{deleted} of {format_count(len(pods) - ignored, 'pod')} gone"] if len(pods) > ignored else []
    if ignored:
        phrases.append(f"{format_count(ignored, 'pod')} {'stays' if ignored == 1 else 'stay'}")
    return [BLANK_ROW, build_row(" ", [Span(f"Others on {node.name}: "), Span(", ".join(phrases), Tone.DIM)])]


def build_pane(run: Run, now: float) -> tuple[str, list[PageRow]]:
    """Return the title and rows of the middle pane for a run that has not ended."""
    node = run.node
    head = [*build_note_rows(run.note), *build_interruption_rows(run)]
    if run.gates:
        return format_title(run, now), [*head, *build_gate_rows(run, now), *build_other_pods_rows(run)]
    if node is not None and node.active_work is not None:
        title = f"{node.name}: {describe_work(node.active_work, run.plan.options)}"
        return title, [*head, *work.build_rows(run, node, node.active_work, now), *_build_drained_rows(run, node, now)]
    if node is not None and node.is_held:
        return f"{node.name} is yours", [*head, *build_hold_rows(run, now)]
    if node is not None and run.awaiting_node:
        rows = [*build_awaiting_node_rows(run), *node_health.build_rows(node.health, now), *build_rejoined_rows(run)]
        return f"Waiting for {node.name}", [*head, *rows]
    moving = [pod for pod in (node.pods if node else ()) if pod.member and pod.step.is_possibly_down]
    rows = [*head, *build_activity_rows(run)]
    for pod in moving:
        rows += [BLANK_ROW, build_row([Span(f" {pod.pod.name}", Tone.STRONG)]), *build_move_rows(pod, now)]
    title = f"{moving[0].pod.name} is on its way" if moving else f"{node.name}: {node.step.value}" if node else "Now"
    return title, [*rows, *build_rejoined_rows(run), *build_other_pods_rows(run)]
