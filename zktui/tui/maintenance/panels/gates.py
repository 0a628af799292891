"""The rows for a pod's pre-eviction checks: what fails, why, and the key that would help."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.maintenance.model.plan import Action, ActionKind, Gate, GateStatus
from zktui.maintenance.model.run import PodRun, PodStep, RunStatus
from zktui.tui.maintenance.panels.offers import ACTION_KEYS, REMEDIATE_KEY
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.safety import find_gated_pod
from zktui.tui.maintenance.panels.wording import WAIT_MARK, capitalize_action, format_elapsed
from zktui.tui.support.format import OK_MARK, STOP_MARK, format_progress_bar
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.structs import replace

INDENT = "   "


def build_note_row(note: str) -> PageRow:
    return build_row([Span(" Note: ", Tone.DIM)], [Span(note, Tone.STRONG)])


def build_key_row(key: str, text: str, indent: str = " ") -> PageRow:
    return build_row([Span(f"{indent}{key}  ", Tone.KEY)], [Span(text, Tone.STRONG)], shorten=True)


def build_gate_rows(view: RunView, *, compact: bool) -> list[PageRow]:
    """Build the rows for the next pod's checks, failing ones first. With `compact`, those that pass share one row."""
    gates, pod = view.run.gates, find_gated_pod(view.run)
    if pod is None:
        return []
    # A gate for any other pod only borrows the name of a check.
    is_checklist = pod.member and pod.step is PodStep.GATE
    failing = sorted((g for g in gates if g.status is not GateStatus.OK), key=lambda g: (g.overridden, _is_waiting(g)))
    passing = [gate for gate in gates if gate.status is GateStatus.OK]
    rows = [_build_heading(pod, max(view.now - gate.at for gate in gates))] if is_checklist else []
    label_width = 0 if compact else max(len(gate.name.label) for gate in gates)
    for index, gate in enumerate(failing):
        label = f"{gate.name.label:<{label_width}}  " if is_checklist and not (compact and gate.names_itself) else ""
        later_actions = (other.action for other in failing[index + 1 :] if other in view.run.blocked_gates)
        is_shared = gate.action and gate.action.kind is not ActionKind.OVERRIDE and gate.action in later_actions
        shown = replace(gate, action=None, remedy="") if is_shared else gate
        rows += _iter_failing_rows(shown, label, view, " " * (3 + len(label)) if not compact else INDENT)
    if compact and passing:
        labels = ", ".join(gate.name.label for gate in passing)
        return [*rows, build_row([Span(f" {OK_MARK} ", Tone.SAFE)], [Span(labels, Tone.DIM)])]
    for gate in passing:
        head = [Span(f" {OK_MARK} ", Tone.SAFE), Span(f"{gate.name.label:<{label_width}}  ")]
        rows.append(build_row(head, [Span(gate.evidence, Tone.DIM)], shorten=True))
    return rows


def _is_waiting(gate: Gate) -> bool:
    return gate.status is GateStatus.WAITING


def _build_heading(pod: PodRun, age: float) -> PageRow:
    suffix = [Span(f" ({format_elapsed(age)} ago)", Tone.STALE)] if age > EVIDENCE_MAX_AGE else []
    return build_row(" ", [Span(f"Pre-eviction checks for {pod.pod.name}", Tone.DIM), *suffix], shorten=True)


def _iter_failing_rows(gate: Gate, label: str, view: RunView, indent: str) -> Iterator[PageRow]:
    if gate.overridden:
        body = [Span("Overridden. ", Tone.WAITING), Span(gate.evidence, Tone.DIM)]
        yield build_row([Span(" ! ", Tone.WAITING), Span(label)], body, shorten=True)
        return
    mark, tone = (WAIT_MARK, Tone.WAITING) if _is_waiting(gate) else (STOP_MARK, Tone.BLOCKED)
    body = [Span(gate.evidence, Tone.STRONG)]
    if gate.progress is None and gate.closed_since is not None and (waited := view.now - gate.closed_since) >= 1:
        body.append(Span(f" ({format_elapsed(waited)})", Tone.DIM))
    if len(indent) > len(INDENT):
        yield build_row([Span(f" {mark} {label}", tone)], body, shorten=True)
    else:
        yield build_row([Span(f" {mark} ", tone)], [Span(label, tone), *body], shorten=True)
    if gate.progress is not None:
        yield build_row(indent, [Span(format_progress_bar(*gate.progress, 16), Tone.WAITING)])
    elif gate.remedy and (gate.action is None or gate.action.text != gate.remedy):
        yield build_row(indent, gate.remedy, shorten=not gate.command)
    if gate.final:
        yield build_row(indent, [Span("This check cannot be overridden.", Tone.DIM)])
    if gate.action is not None and not _is_waiting(gate):
        yield from _iter_action_rows(gate, gate.action, view, indent)


def _iter_action_rows(gate: Gate, action: Action, view: RunView, indent: str) -> Iterator[PageRow]:
    """Show the action's key only if pressing it would carry out this very action."""
    offers, text = view.offers, capitalize_action(action)
    is_offered = {
        ActionKind.UNCORDON: action == offers.uncordon,
        ActionKind.OVERRIDE: gate == offers.gate,
        ActionKind.ABORT: "abort" in offers.actions,
    }.get(action.kind, action == offers.remediation)
    if is_offered:
        is_deferred = action.kind is ActionKind.UNCORDON and view.run.status is RunStatus.PAUSED
        key = ACTION_KEYS.get(action.kind, REMEDIATE_KEY)
        yield build_key_row(f"space, then {key}" if is_deferred else key, text, indent)
