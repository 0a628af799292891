"""The dialog that asks what to do with a maintenance run when the user quits."""

from __future__ import annotations

from typing import ClassVar, Literal

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.core.advice import command_hints
from zktui.maintenance.model.run import Run
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.text import summarize_names

QuitChoice = Literal["detach", "unattended", "abort"]


class LeaveScreen(TypeAheadGuardMixin, ErrorBoundaryMixin, ModalScreen[QuitChoice | None]):
    """A dialog that returns what to do with the run on exit, or None to stay.

    With `detach` the run continues in the terminal. With `unattended` it stops and can be resumed. With `abort` it
    ends. There is no daemon, so the user must choose one of the three.
    """

    GUARDED_KEYS = frozenset("lwa")
    ERROR_SUBJECT = "This dialog"
    ERROR_HINT = "The run continues. Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,n", "dismiss(None)", "Cancel"),
        Binding("l", "dismiss('detach')", "Detach"),
        Binding("w", "dismiss('unattended')", "Suspend and quit"),
        Binding("a", "dismiss('abort')", "Abort and quit"),
    ]
    DEFAULT_CSS = """
    LeaveScreen { align: center middle; }
    LeaveScreen > Vertical {
        width: 76; max-width: 100%; height: auto; max-height: 100%; padding: 0 2;
        border: round $warning; border-title-style: bold; background: $surface;
    }
    LeaveScreen #choices { dock: bottom; padding-top: 1; }
    LeaveScreen Static { height: auto; }
    """

    def __init__(self, run: Run) -> None:
        super().__init__()
        self._run = run

    def compose(self) -> ComposeResult:
        run = self._run
        state = [
            to_content(Span(f"Maintenance in progress: {_describe_position(run)}.", Tone.WAITING)),
            *(to_content(line) for line in _describe_leftovers(run)),
        ]
        choices = [
            _format_choice("l", "Detach. The run continues as text in this terminal."),
            _format_choice("w", "Suspend the run after the current request. Resume with:"),
            _format_choice("", Span(command_hints.format_zktui("resume"), Tone.STRONG)),
            _format_choice("a", "Abort the run after the current request."),
            _format_choice("esc", "Cancel."),
        ]
        with Vertical() as box:
            box.border_title = "Quit?"
            yield Static(Content("\n").join(state))
            yield Static(Content("\n").join(choices), id="choices")


def _format_choice(key: str, *description: Span | str) -> Content:
    return to_content(Span(f"{key:<5}", Tone.KEY), *description)


def _describe_position(run: Run) -> str:
    position = f"node {min(run.current + 1, len(run.nodes))} of {len(run.nodes)}"
    node = run.node
    if node is None:
        return position
    if node.active_work is not None:
        return f"{position}, {node.name}, {describe_work(node.active_work, run.plan.options)}"
    state = "drained and on hold" if node.is_held else node.step.value
    return f"{position}, {node.name}, {state}"


def _describe_leftovers(run: Run) -> list[str]:
    """Describe the cordoned nodes, running command and missing members that remain if the run is left unattended."""
    cordoned = summarize_names(run.cordoned, 2) if run.cordoned else "none"
    lines = [f"Cordoned by this run: {cordoned}."]
    if run.node is not None and run.has_running_command and not run.stopping_command:
        lines.append(f"The command for {run.node.name} keeps running after zktui exits.")
        lines.append("Only an abort stops it (SIGTERM), and remote work may continue.")

    missing: list[str] = []
    for node in run.nodes:
        missing += [pod.key.name for pod in node.pods if pod.member and pod.step.is_possibly_down]
    if missing:
        lines.append(f"Not rejoined yet: {summarize_names(missing)}.")
    return lines
