"""What is asked before a command is sent to a run: one question for each, with what follows from a yes.

A note on the run, for anyone who looks at it: why the node is held, who is at work on it.
"""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from zktui.maintenance.model.run import Action, ActionKind, Gate, GateName, NodeStep, PodRun, Run
from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import Confirm
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.page import Row, row
from zktui.util.text import join_names


def _line(text: str, tone: Tone = Tone.PLAIN) -> Row:
    return row("", [Piece(text, tone)])


def _sentence(text: str) -> str:
    return f"{text[:1].upper()}{text[1:]}."


def uncordon(offer: Action, run: Run) -> Confirm:
    """Another node than the one at work. One that is not this run's takes its typed name."""
    lines = [_line(_sentence(offer.text), Tone.STRONG)]
    title = f"Uncordon {offer.target}?"
    if offer.target in run.cordoned:
        lines.append(_line("This run has cordoned it ahead. Members may land there, and be moved once more."))
        return Confirm(title, lines, "uncordon")
    whose = f"! {offer.target} was not cordoned by this run: someone may be working on it."
    return Confirm(title, [*lines, _line(whose, Tone.WAITING)], "uncordon", word=offer.target, danger=True)


def uncordon_anyway(node: str, run: Run) -> Confirm:
    """Ask before skipping the heartbeat check of the node that was held."""
    lines = [
        _line(f"{run.awaiting_node}.", Tone.STRONG),
        _line(f"! If {node} is down, the next member may be scheduled there and never start.", Tone.WAITING),
    ]
    return Confirm(f"Uncordon {node} anyway?", lines, "uncordon", word=node, danger=True)


def abort(run: Run) -> Confirm:
    lines = [_line("No other change is sent. The request already sent will finish and be reported.")]
    if run.cordoned:
        stay, them = ("stay", "them") if run.cordoned[1:] else ("stays", "it")
        left = f"{join_names(run.cordoned)} {stay} cordoned until you uncordon {them}: nothing is uncordoned automatically."
        lines.append(_line(f"! {left}", Tone.WAITING))
    return Confirm("Stop this run?", lines, "stop the run", "keep it running", danger=True, stops=True)


RISKS = {
    GateName.BUDGET: "The API server judges the budget itself, and may refuse.",
    GateName.QUORUM: "The ensemble may lose its quorum.",
    GateName.RECOVERY: "It may not come back, or not as it was.",
    GateName.PLACEMENT: "It may have nowhere to run until the node is uncordoned, or come back without its data.",
    GateName.SETTLED: "The member moved before may not serve yet: the ensemble may lose its quorum.",
    GateName.ALONE: "Someone else may take another member down at the same time.",
}
"""What may follow when a gate is passed all the same."""


def override(gate: Gate, pod: PodRun) -> Confirm:
    """One gate, one step, by the pod's typed name."""
    lines = [
        _line(f"{gate.name.value}: {gate.evidence}", Tone.STRONG),
        _line("This gate alone, for this one step. It is written to the journal."),
        _line(f"! {RISKS[gate.name]}", Tone.WAITING),
    ]
    name = pod.pod.name
    return Confirm(f"Evict {name} anyway?", lines, "override", word=name, danger=True)


def skip(run: Run) -> Confirm:
    """Leave the node at work as it is now."""
    node = run.node
    name = node.name if node is not None else ""
    lines: list[Row] = []
    if node is not None and (node.cordoned_by_us or node.step is NodeStep.CORDON):
        lines.append(_line(f"Nothing more is evicted from {name}, and it is uncordoned.", Tone.STRONG))
        if any(pod.member and pod.evicted_at is not None and pod.rejoined_at is None for pod in node.pods):
            lines.append(_line("Members that are on their way are awaited first."))
    else:
        lines.append(_line(f"{name} stays as it is.", Tone.STRONG))
    following = run.nodes[run.current + 1 :]
    lines.append(
        _line(f"Then {following[0].name} is next." if following else "It is the last node: the run ends then.")
    )
    return Confirm(f"Skip {name}?", lines, f"skip {name}", "continue", stops=True)


DANGERS = {
    ActionKind.OUT_OF_SERVICE: "Volumes are detached by force: data is damaged if that machine still runs.",
    ActionKind.DISCARD_MEMBER: "The member's data on that node is lost. It is copied from the other members.",
}


def act(action: Action) -> Confirm:
    """What zktui can do itself to open a gate; with the action's own word, where it has one."""
    lines = [_line(_sentence(action.text), Tone.STRONG)]
    if danger := DANGERS.get(action.kind):
        lines.append(_line(f"! {danger}", Tone.WAITING))
    return Confirm("Shall zktui do it?", lines, "do it", word=action.confirmation, danger=bool(action.confirmation))


LONGEST = 200
"""Characters: it stands in the Lease beside the ensemble, and on one line of `zktui where`."""


class NoteScreen(Contained, ModalScreen[str | None]):
    """Answers the note, empty to take it away; None when it was left as it was."""

    SUBJECT = "This question"
    REMEDY = "esc leaves it."
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "leave", "leave it", show=False)]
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
            hint = "swapping the disk, ann, back at 15:00"
            yield Input(self._note, placeholder=hint, max_length=LONGEST, select_on_focus=False, compact=True)
            keys = (("enter ", "keep it   "), ("esc ", "leave it as it was"))
            yield Static(content(*(piece for name, does in keys for piece in (Piece(name, Tone.KEY), Piece(does)))))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        self.dismiss(event.value.strip())

    def action_leave(self) -> None:
        self.dismiss(None)
