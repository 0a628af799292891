"""The dialogs that ask what to do with a maintenance run or an operation when the user quits."""

from collections.abc import Callable
from typing import ClassVar, Literal

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.core.advice import command_hints
from zktui.maintenance.model.run import Run
from zktui.tui.operations.operation import OperationRun
from zktui.tui.support.run_attention import describe_work
from zktui.tui.support.stop_questions import OPERATION_WAITS, RUN_WAITS
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.page import build_row
from zktui.tui.widgets.question import REFRESH_INTERVAL, Question
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.text import summarize_names
lazy from zktui.tui.maintenance.panels.node_state import PHASES

QuitChoice = Literal["detach", "unattended", "abort", "quit"]


class LeaveScreen(TypeAheadGuardMixin, ErrorBoundaryMixin, ModalScreen[QuitChoice | None]):
    """A dialog that returns what to do with the run on exit, or None to stay.

    With `detach` the run continues in the terminal. With `unattended` it stops and can be resumed. With `abort` it
    ends. There is no daemon, so the user must choose one of the three. `quit` is offered once the run has ended.
    """

    GUARDED_KEYS = frozenset("lwa")
    ERROR_SUBJECT = "This dialog"
    ERROR_HINT = "The run continues. Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,n", "dismiss(None)", "Cancel"),
        Binding("l", "dismiss('detach')", "Detach"),
        Binding("w", "dismiss('unattended')", "Suspend and quit"),
        Binding("a", "dismiss('abort')", "Abort and quit"),
        Binding("q", "dismiss('quit')", "Quit"),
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

    def __init__(self, get_run: Callable[[], Run]) -> None:
        super().__init__()
        self._get_run = get_run
        self._shown_run = get_run()
        self._state = Static(_build_state(self._shown_run))
        self._choices = Static(_build_choices(self._shown_run), id="choices")

    def compose(self) -> ComposeResult:
        with Vertical() as box:
            box.border_title = "Quit?"
            yield self._state
            yield self._choices

    def on_mount(self) -> None:
        self.set_interval(REFRESH_INTERVAL, self.guard_callback(self._update_text))

    def _update_text(self) -> None:
        run = self._get_run()
        if run is not self._shown_run:
            self._shown_run = run
            self._state.update(_build_state(run))
            self._choices.update(_build_choices(run))

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "dismiss" and parameters == ("quit",):
            return self._shown_run.status.has_ended
        return True


def build_operation_question(run: OperationRun) -> Question:
    title = run.operation.title
    if run.result is not None:
        return Question("Quit?", [build_row("", f"{title}: {run.result.text}")], "quit", unguarded=True)

    lines = [build_row("", [Span(f"{title} is in progress.", Tone.WAITING)])]
    if run.operation.can_stop:
        lines.append(build_row("", "zktui waits for the current request, starts no further step, and exits."))
        lines.append(build_row("", [Span(OPERATION_WAITS, Tone.DIM)]))
    else:
        lines.append(build_row("", "It cannot be stopped midway, so zktui exits once it has finished."))
    return Question("Stop and quit?", lines, "stop and quit", "keep running", unguarded=True)


def _build_state(run: Run) -> Content:
    if run.status.has_ended:
        lines = [to_content(Span("The run has ended.", Tone.WAITING))]
    else:
        lines = [to_content(Span(f"Maintenance in progress: {_describe_position(run)}.", Tone.WAITING))]
    lines += map(to_content, _describe_leftovers(run))
    if not run.status.has_ended:
        lines.append(to_content(Span(RUN_WAITS, Tone.DIM)))
    return Content("\n").join(lines)


def _build_choices(run: Run) -> Content:
    if run.status.has_ended:
        choices = [_format_choice("q", "Quit.")]
    else:
        choices = [
            _format_choice("l", "Detach. The run continues as text in this terminal."),
            _format_choice("w", "Suspend the run after the current request. Resume with:"),
            _format_choice("", Span(command_hints.format_zktui("resume"), Tone.STRONG)),
            _format_choice("a", "Abort the run after the current request."),
        ]
    return Content("\n").join([*choices, _format_choice("esc", "Cancel.")])


def _format_choice(key: str, *description: Span | str) -> Content:
    return to_content(Span(f"{key:<5}", Tone.KEY), *description)


def _describe_position(run: Run) -> str:
    position = f"node {min(run.current + 1, len(run.nodes))} of {len(run.nodes)}"
    node = run.node
    if node is None:
        return position
    if node.active_work is not None:
        return f"{position}, {node.name}, {describe_work(node.active_work, run.plan.options)}"
    state = "drained and on hold" if node.is_held else PHASES.get(node.step, node.step.value)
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
