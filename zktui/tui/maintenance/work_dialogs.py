"""The dialogs about the work of --exec and --until: a confirmation for each choice, and the form for a command."""

from __future__ import annotations

from zktui.maintenance.engine.exec_steps import describe_result
from zktui.maintenance.model.node_work import SSH_DISCONNECT_CODE, ExecStatus, NodeWork, WorkChoice
from zktui.maintenance.model.options import ExecCommand, Options
from zktui.maintenance.model.run import NodeRun, Run
from zktui.tui.maintenance.panels.work import describe_wait
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.form import FormField, FormScreen, FormValues
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.redact import redact_secrets

COMMAND_EXAMPLE = "ssh {node} sudo reboot"


def _build_line(text: str, tone: Tone = Tone.PLAIN) -> PageRow:
    return build_row("", [Span(text, tone)])


def build_choice_dialog(choice: WorkChoice, run: Run, node: NodeRun, work: NodeWork) -> ConfirmScreen:
    """Confirm a choice about the node's work."""
    if choice is WorkChoice.RETRY:
        return _build_retry_dialog(node.name, work, run.plan.options)
    if choice is WorkChoice.CONTINUE:
        return _build_continue_dialog(node.name, work, run.plan.options)
    return _build_leave_dialog(node.name, work, run)


def _build_retry_dialog(name: str, work: NodeWork, options: Options) -> ConfirmScreen:
    lines = [_build_line(f"{describe_result(name, work.result)}.", Tone.STRONG)]
    if options.exec is not None:
        lines.append(build_row("  ", [Span(redact_secrets(options.exec.render(name)), Tone.KEY)]))
    was_cut_off = work.result.exit_code == SSH_DISCONNECT_CODE
    may_have_run = was_cut_off or work.result.status is ExecStatus.UNKNOWN
    if may_have_run:
        cause = f" ssh also exits with {SSH_DISCONNECT_CODE} when a reboot cuts it off." if was_cut_off else ""
        lines.append(_build_line(f"! The command may already have run, and a retry repeats it.{cause}", Tone.WAITING))
    return ConfirmScreen(f"Run the command for {name} again?", lines, "retry", danger=may_have_run)


def _build_continue_dialog(name: str, work: NodeWork, options: Options) -> ConfirmScreen:
    """Confirm going on. The node's name must be typed, unless --until still has to prove that the work was done."""
    state = _build_line(describe_wait(name, work), Tone.STRONG)
    if options.until is not None and work.problem == describe_result(name, work.result):
        text = f"zktui will not repeat the command, and will wait until {name} has been {options.until}."
        return ConfirmScreen(f"Continue with {name}?", [state, _build_line(text)], "continue")
    lines = [state, _build_unverified_warning(name), _build_line("Any hold and the heartbeat check still follow.")]
    return ConfirmScreen(f"Continue with {name} anyway?", lines, "continue", confirmation=name, danger=True)


def _build_unverified_warning(name: str) -> PageRow:
    text = f"! There is no proof that the work on {name} is complete. The node may still go down after its uncordon."
    return _build_line(text, Tone.WAITING)


def _build_leave_dialog(name: str, work: NodeWork, run: Run) -> ConfirmScreen:
    lines = [
        _build_line(describe_wait(name, work), Tone.STRONG),
        _build_line(f"! {name} stays cordoned until you uncordon it, and no member can move there.", Tone.WAITING),
        _build_line(_describe_next_node(run)),
    ]
    if any(node.members for node in run.plan.nodes[run.current + 1 :]):
        lines.append(
            _build_line("Without another spare node, each later member stays Pending until its own node is back.")
        )
    return ConfirmScreen(f"Leave {name} cordoned?", lines, "leave it cordoned")


def build_skip_dialog(run: Run, node: NodeRun) -> ConfirmScreen:
    """Confirm skipping a node during its work. Like continuing without proof, this needs the node's name."""
    lines = [
        _build_line(f"zktui stops waiting, and uncordons {node.name} after the heartbeat check.", Tone.STRONG),
        _build_unverified_warning(node.name),
        _build_line(_describe_next_node(run)),
    ]
    return ConfirmScreen(f"Skip {node.name}?", lines, f"skip {node.name}", confirmation=node.name, danger=True)


def _describe_next_node(run: Run) -> str:
    remaining = run.nodes[run.current + 1 :]
    return f"The run goes on with {remaining[0].name}." if remaining else "This is the last node, so the run ends."


def build_command_form() -> FormScreen[ExecCommand]:
    """Ask for the command of a run that was started on another machine."""

    def parse(values: FormValues) -> ExecCommand | str:
        return ExecCommand(values["exec"]) if values["exec"] else "Enter a command. {node} stands for the node's name."

    title = "This run's command is not stored on this machine"
    return FormScreen(title, [FormField("exec", "--exec", COMMAND_EXAMPLE)], "review", parse)
