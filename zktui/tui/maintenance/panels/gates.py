"""The rows for a pod's pre-eviction checks: what fails, why, and the key that would help."""

from collections.abc import Iterator, Sequence

from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import Gate, GateStatus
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
    gates = view.run.gates
    pod = find_gated_pod(view.run)
    if pod is None:
        return []

    # A gate for any other pod only borrows the name of a check.
    is_checklist = pod.member and pod.step is PodStep.GATE
    rows: list[PageRow] = []
    if is_checklist:
        rows.append(_build_heading(pod, age=max(view.now - gate.at for gate in gates)))
    label_width = 0 if compact else max(len(gate.name.label) for gate in gates)

    failing = [gate for gate in gates if gate.status is not GateStatus.OK]
    failing.sort(key=lambda gate: (gate.overridden, _is_waiting(gate)))
    for index, gate in enumerate(failing):
        has_label = is_checklist and not (compact and gate.names_itself)
        label = f"{gate.name.label:<{label_width}}  " if has_label else ""
        indent = INDENT if compact else INDENT + " " * len(label)
        shown = _drop_repeated_action(gate, failing[index + 1 :], view)
        rows += _iter_failing_rows(shown, label, view, indent)

    passing = [gate for gate in gates if gate.status is GateStatus.OK]
    rows += _iter_passing_rows(passing, label_width, compact=compact)
    return rows


def _drop_repeated_action(gate: Gate, later_gates: Sequence[Gate], view: RunView) -> Gate:
    """Return the gate without its action and remedy, if a blocked gate further down offers the same action."""
    if gate.action is None or gate.action.kind is ActionKind.OVERRIDE:
        return gate
    later_actions = [other.action for other in later_gates if other in view.run.blocked_gates]
    return replace(gate, action=None, remedy="") if gate.action in later_actions else gate


def _iter_passing_rows(gates: Sequence[Gate], label_width: int, *, compact: bool) -> Iterator[PageRow]:
    mark = Span(f" {OK_MARK} ", Tone.SAFE)
    if compact and gates:
        labels = ", ".join(gate.name.label for gate in gates)
        yield build_row([mark], [Span(labels, Tone.DIM)])
        return

    for gate in gates:
        head = [mark, Span(f"{gate.name.label:<{label_width}}  ")]
        yield build_row(head, [Span(gate.evidence, Tone.DIM)], shorten=True)


def _is_waiting(gate: Gate) -> bool:
    return gate.status is GateStatus.WAITING


def _build_heading(pod: PodRun, age: float) -> PageRow:
    suffix = [Span(f" ({format_elapsed(age)} ago)", Tone.STALE)] if age > EVIDENCE_MAX_AGE else []
    return build_row(" ", [Span(f"Pre-eviction checks for {pod.key.name}", Tone.DIM), *suffix], shorten=True)


def _iter_failing_rows(gate: Gate, label: str, view: RunView, indent: str) -> Iterator[PageRow]:
    if gate.overridden:
        body = [Span("Overridden. ", Tone.WAITING), Span(gate.evidence, Tone.DIM)]
        yield build_row([Span(" ! ", Tone.WAITING), Span(label)], body, shorten=True)
        return

    mark, tone = (WAIT_MARK, Tone.WAITING) if _is_waiting(gate) else (STOP_MARK, Tone.BLOCKED)
    body = [Span(gate.evidence, Tone.STRONG)]
    if gate.progress is None and gate.closed_since is not None:
        waited = view.now - gate.closed_since
        if waited >= 1:
            body.append(Span(f" ({format_elapsed(waited)})", Tone.DIM))

    has_label_column = len(indent) > len(INDENT)
    if has_label_column:
        yield build_row([Span(f" {mark} {label}", tone)], body, shorten=True)
    else:
        yield build_row([Span(f" {mark} ", tone)], [Span(label, tone), *body], shorten=True)

    yield from _iter_remedy_rows(gate, view, indent)


def _iter_remedy_rows(gate: Gate, view: RunView, indent: str) -> Iterator[PageRow]:
    """Yield the progress of a failing gate or what would open it, and the key for its action."""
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
    offers = view.offers
    match action.kind:
        case ActionKind.UNCORDON:
            is_offered = action == offers.uncordon
        case ActionKind.OVERRIDE:
            is_offered = gate == offers.gate
        case ActionKind.ABORT:
            is_offered = "abort" in offers.actions
        case _:
            is_offered = action == offers.remediation
    if not is_offered:
        return

    key = ACTION_KEYS.get(action.kind, REMEDIATE_KEY)
    if action.kind is ActionKind.UNCORDON and view.run.status is RunStatus.PAUSED:
        key = f"space, then {key}"
    yield build_key_row(key, capitalize_action(action), indent)
