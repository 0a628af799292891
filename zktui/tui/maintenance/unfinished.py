"""The screen for unfinished runs, which shows each run's holder and progress, and what can be done about it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import ClassVar

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical

from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Options
from zktui.maintenance.model.run import NodeRun, NodeStep, RunStatus, UnfinishedRun
from zktui.maintenance.planner.work_checks import EXEC_UNAVAILABLE_REASON
from zktui.maintenance.state.lease import parse_holder
from zktui.session import Session
from zktui.tui.maintenance import work_dialogs, work_review
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.support.app_access import get_app
from zktui.tui.support.format import CURRENT_MARK, OK_MARK, PENDING_MARK, STOP_MARK, WAIT_MARK, format_key_hint
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.table import Grid, TableCell, TableLayout
from zktui.util.redact import redact_secrets
from zktui.util.text import format_count, format_duration, format_time, join_names

SCAN_INTERVAL = 2.0
"""The seconds between two scans of the Leases. A Lease has expired once it was seen unchanged for its duration."""
BLANK_ROW = build_row()
Takeover = Callable[[], Awaitable[Engine]]


class UnfinishedScreen(WizardScreen[None]):
    """Lets the user resume, abort or leave an unfinished run. It polls the Leases while it is open."""

    STAGE = None
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "resume", "Resume"),
        Binding("a", "abort", "Abort"),
        Binding("escape", "back", "Leave it"),
    ]
    DEFAULT_CSS = """
    UnfinishedScreen #runs { height: auto; max-height: 6; }
    """

    def __init__(self, session: Session, runs: Sequence[UnfinishedRun]) -> None:
        """`runs` holds the unfinished runs that are already known, of which there must be at least one."""
        super().__init__(session)
        self.runs = tuple(runs)
        self._takeover_error = ""
        """The reason why the last request to resume or abort failed, or ""."""
        self._busy = False

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield StatusBanner()
            grid = Grid(
                UNFINISHED_TABLE.columns, empty_message="Every run is over, and nothing is left cordoned.", id="runs"
            )
            grid.border_title = "Unfinished"
            yield grid
            page = Page(id="progress")
            page.set_title("Progress")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.query_one("#runs" if len(self.runs) > 1 else "#progress").focus()
        self._paint()
        self.run_worker(self._poll_runs, name="wizard: unfinished", exclusive=True)

    async def _poll_runs(self) -> None:
        while True:
            await asyncio.sleep(SCAN_INTERVAL)
            with self.catch_errors("list unfinished runs"):
                self.runs = await self.session.maintenance.list_unfinished()
                self._paint()

    @property
    def selected_run(self) -> UnfinishedRun | None:
        """The run under the cursor. A session that cannot run commands neither resumes nor sees one."""
        uid = self.query_one(Grid).cursor_uid
        run = next((run for run in self.runs if _get_row_uid(run) == uid), next(iter(self.runs), None))
        if run is None or run.options.exec is None or self.session.maintenance.can_exec:
            return run
        reason = run.blocking_reason or f"{EXEC_UNAVAILABLE_REASON}. Resume the run in a terminal."
        return replace(run, options=replace(run.options, exec=None), blocking_reason=reason)

    def on_grid_cursor_moved(self) -> None:
        self._takeover_error = ""
        self._paint()

    def _paint(self) -> None:
        now = self.session.clock.timestamp()
        self.query_one("#runs", Grid).set_rows(
            [UNFINISHED_TABLE.build_row(_get_row_uid(run), run, now) for run in self.runs]
        )
        self.query_one("#runs").display = len(self.runs) > 1
        run_count = len(self.runs)
        read_errors = "" if run_count else "; ".join(map(str, self.session.maintenance.read_failures))
        empty_title = " Not known" if read_errors else " Every run is over"
        self.set_title(Span(f" {format_count(run_count, 'unfinished run')}" if run_count else empty_title, Tone.STRONG))
        run = self.selected_run
        banner = self.query_one(StatusBanner)
        if self._takeover_error:
            banner.show(Headline(Severity.BLOCKED, STOP_MARK, "NOT DONE", self._takeover_error))
        elif read_errors:
            message = f"Whether a run is unfinished can't be seen: {read_errors}"
            banner.show(Headline(Severity.WAITING, "?", "NOT KNOWN", message))
        else:
            banner.show(build_unfinished_headline(run, now))
        self.query_one("#progress", Page).show(build_rows(run, now) if run is not None else [])
        self.refresh_bindings()

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        run = self.selected_run if self.is_mounted else None
        if action in ("resume", "abort"):
            possible = run is not None and run.free and not self._busy and not self.session.maintenance.read_only
            return True if possible and (action == "abort" or _is_resumable(run)) else None
        return super().check_action(action, parameters)

    def action_resume(self) -> None:
        """Confirm the resume. First ask for the run's command if it is needed and this machine does not have it."""
        if (run := self.selected_run) is None:
            return

        def on_command(command: ExecCommand | None) -> None:
            if command is not None:
                self._confirm_resume(run, OptionChanges(exec=command))

        if run.needs_command and (run.options.exec is None or not run.options.exec.template):
            get_app(self).push_screen(work_dialogs.build_command_form(), on_command)
        else:
            self._confirm_resume(run, OptionChanges())

    def _confirm_resume(self, run: UnfinishedRun, changes: OptionChanges) -> None:
        nodes = [node.name for node in run.nodes if _is_command_due(node, run.options)]
        lines = [
            build_row("", [Span(run.next_step, Tone.STRONG)]),
            *work_review.build_dialog_rows(changes.apply(run.options), nodes),
            build_row("", [Span("What was evicted already is not evicted again.", Tone.DIM)]),
        ]
        resume = partial(self.session.maintenance.resume, run, run.confirmation, changes=changes)
        self._confirm_takeover(run, "Resume this run?", "resume it", lines, resume)

    def action_abort(self) -> None:
        if (run := self.selected_run) is not None:
            lines = [
                build_row("", [Span("No other change is made: this marks the run aborted and releases its lease.")])
            ]
            if run.cordoned:
                warning = f"{_describe_cordoned(run)}: nothing is uncordoned automatically."
                lines.append(build_row("", [Span(f"! {warning}", Tone.WAITING)]))
            abandon = partial(self.session.maintenance.abandon, run, run.confirmation)
            self._confirm_takeover(run, "End this run?", "end it", lines, abandon)

    def _confirm_takeover(
        self, run: UnfinishedRun, title: str, yes_label: str, lines: list[PageRow], take_over: Takeover
    ) -> None:
        if run.confirmation:
            warning = f"! {parse_holder(run.holder).identity or 'Somebody'} may still be working on it. If so, "
            lines.append(build_row("", [Span(f"{warning}their run stops before its next change.", Tone.WAITING)]))

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self.run_worker(partial(self._take_over, take_over), name="wizard: take over", group="takeover")

        get_app(self).push_screen(
            ConfirmScreen(title, lines, yes_label, confirmation=run.confirmation, danger=bool(run.confirmation)),
            on_answered,
        )

    async def _take_over(self, take_over: Takeover) -> None:
        self._busy = True
        self._takeover_error = ""
        self.refresh_bindings()
        try:
            engine = await take_over()
        except RunStartError as error:
            self._takeover_error = f"{error.message} {error.hint}".strip()
            self._busy = False
            self._paint()
            return
        except Exception:
            self._busy = False
            raise
        self.replace_with(RunScreen(self.session, engine))


def _get_row_uid(run: UnfinishedRun) -> str:
    return f"{run.namespace}/{run.run_id}"


def _is_resumable(run: UnfinishedRun | None) -> bool:
    return run is not None and not run.blocking_reason


def _is_command_due(node: NodeRun, options: Options) -> bool:
    """Return whether a resume would start the command for the node. It repeats only a command that failed."""
    work = node.work or NodeWork()
    if node.step.is_finished or node.step.is_releasing or work.outcome is not None:
        return False
    return work.is_start_due or work.has_failed(options)


def _describe_cordoned(run: UnfinishedRun) -> str:
    return f"{join_names(run.cordoned)} {'stay' if run.cordoned[1:] else 'stays'} cordoned"


def _describe_holder(run: UnfinishedRun) -> str:
    return parse_holder(run.holder).identity or ("none; started on this machine" if run.has_local_journal else "none")


def _build_state_cell(run: UnfinishedRun, _now: float) -> TableCell:
    return table.build_cell(run.status.value, Tone.BLOCKED if run.status is RunStatus.FAILED else Tone.WAITING)


UNFINISHED_TABLE = TableLayout[UnfinishedRun, float](
    (Column("BEGUN", 8, 16), lambda run, now: table.build_cell(_format_start(run.started, now))),
    (Column("WHOSE", 8, 32), lambda run, _: table.build_cell(_describe_holder(run), Tone.STRONG)),
    (Column("STATE", 8, 16), _build_state_cell),
    (Column("CORDONED", 8, 30), lambda run, _: table.build_cell(join_names(run.cordoned), Tone.WAITING)),
    (Column("NAMESPACE", 9, 20, drop_priority=1), lambda run, _: table.build_cell(run.namespace)),
    (Column("RUN", 10, 24, drop_priority=2), lambda run, _: table.build_cell(run.run_id, Tone.DIM)),
)


def _format_start(timestamp: float, now: float) -> str:
    if not timestamp:
        return "not known"
    return f"{format_duration(now - timestamp)} ago" if now - timestamp < 36_000 else format_time(timestamp)


def build_unfinished_headline(run: UnfinishedRun | None, now: float) -> Headline:
    """Summarize the state of an unfinished run, and what the user can do about it."""
    if run is None:
        return Headline(Severity.SAFE, OK_MARK, "ALL OVER", "Every run is over, and nothing is left cordoned.")
    if run.blocking_reason:
        return Headline(Severity.BLOCKED, STOP_MARK, "BY HAND", f"It can't be resumed. {run.blocking_reason}")
    if not run.free:
        expiry = (
            f"Its lease expires in {format_duration(run.wait)} unless it is renewed."
            if run.wait is not None
            else "It is active."
        )
        message = f"{run.holder or 'Somebody'} holds it, renewed {format_duration(now - run.renewed)} ago. {expiry}"
        return Headline(Severity.WAITING, "…", "HELD", message)
    if run.status.has_ended:
        message = f"It {run.status.value}, and {_describe_cordoned(run)}."
        return Headline(Severity.WAITING, "!", "LEFT BEHIND", message)
    return Headline(Severity.WAITING, "!", "UNATTENDED", f"This run is not active. {run.next_step}")


def build_rows(run: UnfinishedRun, now: float) -> list[PageRow]:
    """Build the run's details: its holder, its progress, the next step, and the commands to finish it manually."""
    started = f"{format_time(run.started)}, {format_duration(now - run.started)} ago" if run.started else "not known"
    rows = [
        _build_field("run", [Span(run.run_id, Tone.STRONG), Span(f" in {run.namespace}", Tone.DIM)]),
        _build_field("whose", [Span(_describe_holder(run), Tone.STRONG), Span(_describe_renewal(run, now), Tone.DIM)]),
        _build_field("begun", [Span(started)]),
        _build_field("state", [Span(run.status.value, Tone.WAITING), Span(f": {run.message}" if run.message else "")]),
    ]
    if run.note:
        rows.append(_build_field("note", [Span(run.note, Tone.STRONG)]))
    rows += _build_work_fields(run.options)
    cordoned = Span(join_names(run.cordoned, "nothing"), Tone.WAITING if run.cordoned else Tone.SAFE)
    rows.append(_build_field("cordoned", [cordoned]))
    if run.members_down:
        rows.append(_build_field("not back", [Span(join_names(run.members_down), Tone.BLOCKED)]))
    rows += [BLANK_ROW, *_build_choice_rows(run)]
    if run.manual_commands:
        rows += [BLANK_ROW, build_row([Span(" To finish by hand", Tone.STRONG)])]
        rows += [
            build_row("   ", [Span(line, Tone.DIM if line.startswith("#") else Tone.KEY)])
            for line in run.manual_commands
        ]
    return [*rows, BLANK_ROW, build_row([Span(" Nodes", Tone.STRONG)]), *_build_node_rows(run)]


def _build_work_fields(options: Options) -> list[PageRow]:
    rows: list[PageRow] = []
    if options.exec is not None:
        command = redact_secrets(options.exec.template)
        text = Span(command, Tone.KEY) if command else Span("not stored on this machine", Tone.WAITING)
        rows.append(_build_field("command", [text]))
    if options.until is not None:
        rows.append(_build_field("until", [Span(options.until.value)]))
    return rows


def _build_choice_rows(run: UnfinishedRun) -> list[PageRow]:
    """List the available actions with their keys."""
    leave = build_row(format_key_hint("esc", ""), [Span("leave it: ", Tone.STRONG), Span("nothing is changed.")])
    if not run.free:
        return [
            build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], "It can be taken over once its lease has expired."),
            leave,
        ]
    abort = build_row(
        format_key_hint("a", "  "), [Span("abort: ", Tone.STRONG), Span("it is over; what is cordoned stays so.")]
    )
    if not _is_resumable(run):
        explanation = [Span(f"It can't be resumed. {run.blocking_reason}")]
        return [build_row([Span(f" {STOP_MARK} ", Tone.BLOCKED)], explanation), abort, leave]
    return [build_row(format_key_hint("r", "  "), [Span("resume: ", Tone.STRONG), Span(run.next_step)]), abort, leave]


def _build_field(name: str, body: list[Span]) -> PageRow:
    return build_row([Span(f" {name:<10}", Tone.DIM)], body)


def _describe_renewal(run: UnfinishedRun, now: float) -> str:
    if not run.holder:
        return ""
    renewed = f", renewed {format_duration(now - run.renewed)} ago" if run.renewed else ""
    return renewed + (", from this machine" if run.has_local_journal else "")


def _build_node_rows(run: UnfinishedRun) -> list[PageRow]:
    rows: list[PageRow] = []
    for node in run.nodes:
        match node.step:
            case NodeStep.VERIFIED:
                sign, tone = OK_MARK, Tone.SAFE
            case NodeStep.PENDING | NodeStep.SKIPPED:
                sign, tone = PENDING_MARK, Tone.DIM
            case NodeStep.STOPPED:
                sign, tone = STOP_MARK, Tone.BLOCKED
            case NodeStep.LEFT_CORDONED:
                sign, tone = WAIT_MARK, Tone.WAITING
            case _:
                sign, tone = CURRENT_MARK, Tone.STRONG
        step = "not begun" if node.step is NodeStep.PENDING else node.step.value
        moved = [f"{pod.pod.name} {pod.step.value}" for pod in node.pods if pod.member]
        detail = f"  {step}" + (f": {', '.join(moved)}" if moved and node.step is not NodeStep.VERIFIED else "")
        rows.append(build_row([Span(f"   {sign} ", tone)], [Span(node.name, tone), Span(detail, Tone.DIM)]))
    return rows
