"""The wizard's dialogs: a confirmation for each command to a run, with its consequences, and the note editor.

A note tells anyone who looks at the run why the node is held and who is working on it.
"""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.maintenance.model.run import Action, ActionKind, Gate, GateName, NodeStep, PodRun, Run
from zktui.maintenance.state.exec_process import KILL_DELAY
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import join_names


def _build_line(text: str, tone: Tone = Tone.PLAIN) -> PageRow:
    return build_row("", [Span(text, tone)])


def _to_sentence(text: str) -> str:
    return f"{text[:1].upper()}{text[1:]}."


def build_uncordon_dialog(action: Action, run: Run) -> ConfirmScreen:
    """Confirm uncordoning a node other than the current one. Unless it was cordoned ahead, its name must be typed."""
    lines = [_build_line(_to_sentence(action.text), Tone.STRONG)]
    title = f"Uncordon {action.target}?"
    if any(node.name == action.target and node.step is NodeStep.LEFT_CORDONED for node in run.nodes):
        warning = f"! {action.target} was left cordoned because its work is incomplete. It may still go down."
    elif action.target in run.cordoned:
        lines.append(_build_line("This run has cordoned it ahead. Members may land there, and be moved once more."))
        return ConfirmScreen(title, lines, "uncordon")
    else:
        warning = f"! {action.target} was not cordoned by this run: someone may be working on it."
    return ConfirmScreen(
        title, [*lines, _build_line(warning, Tone.WAITING)], "uncordon", confirmation=action.target, danger=True
    )


def build_forced_uncordon_dialog(node: str, run: Run) -> ConfirmScreen:
    """Confirm skipping the heartbeat check of the node that was held."""
    lines = [
        _build_line(f"{run.awaiting_node}.", Tone.STRONG),
        _build_line(f"! If {node} is down, the next member may be scheduled there and never start.", Tone.WAITING),
    ]
    return ConfirmScreen(f"Uncordon {node} anyway?", lines, "uncordon", confirmation=node, danger=True)


def build_abort_dialog(run: Run) -> ConfirmScreen:
    lines = [_build_line("No other change is sent. The request already sent will finish and be reported.")]
    if run.node is not None and run.has_running_command:
        stop = f"The command for {run.node.name} gets SIGTERM, and SIGKILL after {KILL_DELAY:.0f} s."
        lines.append(_build_line(f"! {stop} Remote work that it started may continue.", Tone.WAITING))
    if run.cordoned:
        verb, pronoun = ("stay", "them") if run.cordoned[1:] else ("stays", "it")
        names = join_names(run.cordoned)
        warning = f"{names} {verb} cordoned until you uncordon {pronoun}: nothing is uncordoned automatically."
        lines.append(_build_line(f"! {warning}", Tone.WAITING))
    return ConfirmScreen("Stop this run?", lines, "stop the run", "keep it running", danger=True, unguarded=True)


OVERRIDE_RISKS = {
    GateName.BUDGET: "The API server judges the budget itself, and may refuse.",
    GateName.QUORUM: "The ensemble may lose its quorum.",
    GateName.RECOVERY: "It may not come back, or not as it was.",
    GateName.PLACEMENT: "It may have nowhere to run until the node is uncordoned, or come back without its data.",
    GateName.SETTLED: "The member moved before may not serve yet: the ensemble may lose its quorum.",
    GateName.ALONE: "Someone else may take another member down at the same time.",
}
"""The possible consequence of overriding each gate."""


def build_override_dialog(gate: Gate, pod: PodRun) -> ConfirmScreen:
    """Confirm overriding one gate for one step. The pod's name must be typed."""
    lines = [
        _build_line(f"{gate.name.value}: {gate.evidence}", Tone.STRONG),
        _build_line("This gate alone, for this one step. It is written to the journal."),
        _build_line(f"! {OVERRIDE_RISKS[gate.name]}", Tone.WAITING),
    ]
    name = pod.pod.name
    return ConfirmScreen(f"Evict {name} anyway?", lines, "override", confirmation=name, danger=True)


def build_skip_dialog(run: Run) -> ConfirmScreen:
    """Confirm skipping the rest of the current node."""
    node = run.node
    name = node.name if node is not None else ""
    lines: list[PageRow] = []
    if node is not None and (node.cordoned_by_us or node.step is NodeStep.CORDON):
        lines.append(_build_line(f"Nothing more is evicted from {name}, and it is uncordoned.", Tone.STRONG))
        if any(pod.member and pod.evicted_at is not None and pod.rejoined_at is None for pod in node.pods):
            lines.append(_build_line("Members that are on their way are awaited first."))
    else:
        lines.append(_build_line(f"{name} stays as it is.", Tone.STRONG))
    remaining = run.nodes[run.current + 1 :]
    lines.append(
        _build_line(f"Then {remaining[0].name} is next." if remaining else "It is the last node: the run ends then.")
    )
    return ConfirmScreen(f"Skip {name}?", lines, f"skip {name}", "continue", unguarded=True)


ACTION_RISKS = {
    ActionKind.OUT_OF_SERVICE: "Volumes are detached by force: data is damaged if that machine still runs.",
    ActionKind.DISCARD_MEMBER: "The member's data on that node is lost. It is copied from the other members.",
}


def build_action_dialog(action: Action) -> ConfirmScreen:
    """Confirm an action that zktui can take to open a gate. Its confirmation word, if any, must be typed."""
    lines = [_build_line(_to_sentence(action.text), Tone.STRONG)]
    if risk := ACTION_RISKS.get(action.kind):
        lines.append(_build_line(f"! {risk}", Tone.WAITING))
    return ConfirmScreen(
        "Shall zktui do it?", lines, "do it", confirmation=action.confirmation, danger=bool(action.confirmation)
    )


MAX_NOTE_LENGTH = 200
"""In characters. The note is stored in the ensemble's Lease, and shown on one line of `zktui where`."""


class NoteScreen(ErrorBoundaryMixin, ModalScreen[str | None]):
    """Edits a run's note. It returns the text, "" to remove the note, or None if the user cancels."""

    ERROR_SUBJECT = "This question"
    ERROR_HINT = "esc leaves it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "cancel", "leave it", show=False)]
    DEFAULT_CSS = """
    NoteScreen { align: center middle; background: $background 60%; }
    NoteScreen > Vertical {
        width: 74; max-width: 95%; height: auto;
        background: $surface; border: round $primary; border-title-style: bold; padding: 1 2;
    }
    NoteScreen Input { margin: 1 0; padding: 0 1; background: $panel; }
    """

    def __init__(self, note: str) -> None:
        super().__init__()
        self._note = note

    def compose(self) -> ComposeResult:
        with Vertical() as box:
            box.border_title = "Note"
            yield Static("Shown in the journal, the report, and wherever this run is listed.", markup=False)
            placeholder = "swapping the disk, ann, back at 15:00"
            yield Input(
                self._note, placeholder=placeholder, max_length=MAX_NOTE_LENGTH, select_on_focus=False, compact=True
            )
            keys = (("enter ", "keep it   "), ("esc ", "leave it as it was"))
            hints = [span for key, description in keys for span in (Span(key, Tone.KEY), Span(description))]
            yield Static(to_content(*hints))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        self.dismiss(event.value.strip())

    def action_cancel(self) -> None:
        self.dismiss(None)
