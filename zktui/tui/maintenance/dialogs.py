"""The wizard's dialogs: a confirmation for each command to a run, with its consequences, and the note editor.

A note tells anyone who looks at the run why the node is held and who is working on it.
"""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, Run
from zktui.maintenance.state.exec_process import KILL_DELAY
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.tui.maintenance.panels.wording import WAIT_MARK, capitalize_action, end_sentence
from zktui.tui.support.format import STOP_MARK
from zktui.tui.support.stop_questions import RUN_WAITS
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.page import PageRow, build_row
from zktui.tui.widgets.question import Question
from zktui.util.text import format_count, summarize_names


def build_line(text: str, tone: Tone = Tone.PLAIN) -> PageRow:
    return build_row("", [Span(text, tone)])


def build_warning(text: str) -> PageRow:
    return build_row([Span("! ", Tone.WAITING)], [Span(text, Tone.WAITING)])


def describe_next_node(run: Run) -> str:
    remaining = run.nodes[run.current + 1 :]
    return f"The run continues with {remaining[0].name}." if remaining else "This is the last node, so the run ends."


def build_uncordon_question(action: Action, run: Run) -> Question:
    """Confirm uncordoning a node other than the current one. Unless it was cordoned ahead, its name must be typed."""
    lines = [build_line(end_sentence(capitalize_action(action)), Tone.STRONG)]
    title = "Uncordon this node?"
    if any(node.name == action.target and node.step is NodeStep.LEFT_CORDONED for node in run.nodes):
        warning = "The node was left cordoned because its maintenance is incomplete. It may still go down."
    elif action.target in run.cordoned:
        lines.append(build_line("This run cordoned the node early. A member that is scheduled there must move twice."))
        return Question(title, lines, "uncordon")
    else:
        warning = "This run did not cordon the node. Someone may be working on it."
    lines.append(build_warning(warning))
    return Question(title, lines, "uncordon", confirmation=action.target, danger=True)


def build_forced_uncordon_question(node: str, run: Run) -> Question:
    """Confirm skipping the heartbeat check of the node that was held."""
    lines = [
        build_line(f"Uncordon {node} without waiting for it.", Tone.STRONG),
        build_line(end_sentence(run.awaiting_node)),
        build_warning("If the node is down, the next member may be scheduled there and never start."),
        build_line("Its DaemonSet and static pods are not checked either."),
    ]
    return Question("Uncordon anyway?", lines, "uncordon", confirmation=node, danger=True)


def build_abort_question(run: Run) -> Question:
    lines = [build_line("No further changes are made. A request that was already sent still finishes.", Tone.STRONG)]
    if run.node is not None and run.has_running_command:
        stop = f"The command for {run.node.name} gets SIGTERM, and SIGKILL after {KILL_DELAY:.0f}s."
        lines.append(build_warning(f"{stop} Remote work that it started may continue."))
    if run.cordoned:
        verb = "stay" if len(run.cordoned) > 1 else "stays"
        lines.append(build_warning(f"{summarize_names(run.cordoned)} {verb} cordoned."))
        lines.append(build_line("Press u after the abort to uncordon."))
    lines.append(build_line(RUN_WAITS, Tone.DIM))
    return Question("Abort this run?", lines, "abort", danger=True, unguarded=True)


OVERRIDE_RISKS = {
    GateName.BUDGET: "The API server enforces the PDB too, and may reject the eviction.",
    GateName.QUORUM: "The ensemble may lose quorum.",
    GateName.NO_ROLLOUT: "The pod may not be recreated, or may restart with a different spec.",
    GateName.SCHEDULABLE: "The pod may stay Pending until the node is uncordoned, or restart without its data.",
    GateName.SETTLED: "The previous member may not be in sync. The ensemble may lose quorum.",
    GateName.ALONE: "Other maintenance may take a second member down at the same time.",
}
"""The possible consequence of overriding each gate."""


def build_override_question(gate: Gate, pod: PodRun) -> Question:
    """Confirm overriding one gate for one step, and list every gate that is failing. The pod's name must be typed."""
    name = pod.key.name
    others = [other for other in pod.gates if other.name is not gate.name and other.status is not GateStatus.OK]
    lines = [
        build_line(f"Override the {gate.name.label} check for {name}.", Tone.STRONG),
        _build_gate_line(gate),
        build_warning(OVERRIDE_RISKS[gate.name]),
        build_line("Skips only this check, once. The override is recorded in the journal."),
    ]

    if others:
        is_last = all(other.overridden for other in others)
        lines += [build_line(""), build_line("Also failing:" if is_last else "Also failing, and still enforced:")]
        lines += map(_build_gate_line, sorted(others, key=lambda other: other.overridden))

    count = format_count(1 + len(others), "check")
    return Question(f"{count} failing. Override?", lines, "override", confirmation=name, danger=True)


def _build_gate_line(gate: Gate) -> PageRow:
    if gate.overridden:
        suffix = " (already overridden)"
    elif gate.final:
        suffix = " (cannot be overridden)"
    else:
        suffix = ""

    is_blocked = gate.status is GateStatus.BLOCKED
    mark, tone = (STOP_MARK, Tone.BLOCKED) if is_blocked else (WAIT_MARK, Tone.WAITING)
    return build_row([Span(f"{mark} ", tone)], [Span(gate.summary), Span(suffix, tone)])


def build_skip_question(run: Run, node: NodeRun) -> Question:
    """Confirm skipping the rest of the current node."""
    if node.cordoned_by_us or node.step is NodeStep.CORDON:
        lines = [build_line(f"Stop draining {node.name} and uncordon it.", Tone.STRONG)]
        if any(pod.member and pod.step.is_possibly_down for pod in node.pods):
            lines.append(build_line("The run still waits for evicted members to rejoin."))
    else:
        lines = [build_line(f"Leave {node.name} unchanged.", Tone.STRONG)]
    if run.plan.options.exec is not None:
        lines.append(build_line("Its command is not run."))
    lines.append(build_line(describe_next_node(run)))
    lines.append(build_line(RUN_WAITS, Tone.DIM))
    return Question("Skip this node?", lines, "skip", unguarded=True)


ACTION_RISKS = {
    ActionKind.OUT_OF_SERVICE: "Volumes are force-detached. If the machine is still running, data can be corrupted.",
    ActionKind.DISCARD_MEMBER: "The member's data on that node is lost. The member syncs it again from the leader.",
}


def build_action_question(action: Action) -> Question:
    """Confirm an action that zktui can take to open a gate. Its confirmation word, if any, must be typed."""
    lines = [build_line(end_sentence(capitalize_action(action)), Tone.STRONG)]
    if risk := ACTION_RISKS.get(action.kind):
        lines.append(build_warning(risk))
    return Question(
        "Apply this fix?", lines, "apply", confirmation=action.confirmation, danger=bool(action.confirmation)
    )


MAX_NOTE_LENGTH = 200
"""In characters. The note is stored in the ensemble's Lease, and shown on one line of `zktui where`."""


class NoteScreen(ErrorBoundaryMixin, ModalScreen[str | None]):
    """Edits a run's note. It returns the text, "" to remove the note, or None if the user cancels."""

    ERROR_SUBJECT = "This dialog"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "cancel", "Cancel", show=False)]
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
            yield Static("Shown in the journal and the report, and to anyone who lists this run.", markup=False)
            placeholder = "Disk replacement until 15:00 (Ann)"
            yield Input(
                self._note, placeholder=placeholder, max_length=MAX_NOTE_LENGTH, select_on_focus=False, compact=True
            )
            yield Static(to_content(Span("enter ", Tone.KEY), "save   ", Span("esc ", Tone.KEY), "cancel"))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        self.dismiss(event.value.strip())

    def action_cancel(self) -> None:
        self.dismiss(None)
