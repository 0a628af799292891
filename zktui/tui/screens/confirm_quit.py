"""The dialog that asks what to do with a maintenance run when the user quits."""

from __future__ import annotations

from typing import ClassVar, Literal

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.core import command_hints
from zktui.maintenance.model.run import Run
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin

QuitChoice = Literal["detach", "unattended", "abort"]


class LeaveScreen(ErrorBoundaryMixin, ModalScreen[QuitChoice | None]):
    """A dialog that returns what to do with the run on exit, or None to stay.

    With `detach` the run continues in the terminal. With `unattended` it stops and can be resumed. With `abort` it
    ends. There is no daemon, so the user must choose one of the three.
    """

    ERROR_SUBJECT = "This question"
    ERROR_HINT = "esc leaves it; the run goes on."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,n", "dismiss(None)", "Stay"),
        Binding("l", "dismiss('detach')", "Leave"),
        Binding("w", "dismiss('unattended')", "Leave unattended"),
        Binding("a", "dismiss('abort')", "Abort and leave"),
    ]
    DEFAULT_CSS = """
    LeaveScreen { align: center middle; }
    LeaveScreen > Vertical {
        width: 74; max-width: 96%; height: auto; border: solid $warning; padding: 1 2; background: $surface;
    }
    LeaveScreen Static { height: auto; }
    """

    def __init__(self, run: Run) -> None:
        super().__init__()
        self._run = run

    def compose(self) -> ComposeResult:
        run = self._run
        lines = [
            to_content(Span(f"A maintenance is under way: {_describe_position(run)}.", Tone.WAITING)),
            *(to_content(line) for line in _describe_leftovers(run)),
            Content(""),
            _format_choice("l", "leave the screen; the run continues in this terminal, as text"),
            _format_choice("w", "leave it unattended: the request already sent will finish, then"),
            _format_choice(
                "", "nothing more is done. To resume it:", Span(f" {command_hints.format_zktui('resume')}", Tone.KEY)
            ),
            _format_choice("a", "abort the run and leave; the request already sent will finish"),
            _format_choice("esc", "stay"),
        ]
        with Vertical():
            yield Static(Content("\n").join(lines))


def _format_choice(key: str, *description: Span | str) -> Content:
    return to_content(Span(f"{key:<5}", Tone.KEY), *description)


def _describe_position(run: Run) -> str:
    position = f"node {min(run.current + 1, len(run.nodes))} of {len(run.nodes)}"
    node = run.node
    if node is None:
        return position
    if node.active_work is not None:
        return f"{position}, {node.name}, {describe_work(node.active_work, run.plan.options)}"
    return f"{position}, {node.name}, {'yours' if node.is_held else node.step.value}"


def _describe_leftovers(run: Run) -> list[str]:
    """Describe the cordoned nodes, running command and missing members that remain if the run is left unattended."""
    lines = [f"Cordoned by it: {', '.join(run.cordoned)}." if run.cordoned else "It has cordoned nothing."]
    if run.node is not None and run.has_running_command and not run.stopping_command:
        lines.append(f"The command for {run.node.name} keeps running after zktui exits.")
        lines.append("Only an abort stops it (SIGTERM), and remote work may continue.")
    missing = [pod.pod.name for node in run.nodes for pod in node.pods if pod.member and pod.step.is_possibly_down]
    return [*lines, f"Not back yet: {', '.join(missing)}."] if missing else lines
