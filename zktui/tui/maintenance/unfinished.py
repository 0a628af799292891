"""The screen for unfinished runs, which shows each run's holder and progress, and what can be done about it."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical

from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Options
from zktui.maintenance.model.run import NodeRun, UnfinishedRun
from zktui.maintenance.planner.work_checks import EXEC_UNAVAILABLE_REASON
from zktui.maintenance.resume.document import (
    UnfinishedState,
    build_discard_confirmation,
    build_resume_confirmation,
    build_unfinished_document,
    get_owner,
    get_unfinished_state,
    seems_active,
    summarize_run,
)
from zktui.safety.model.errors import RunStartError
from zktui.session import Session
from zktui.tui.maintenance import work_dialogs, work_review
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.format import OK_MARK, STOP_MARK
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.table import Grid, TableCell, TableLayout
from zktui.util.document import Hint, Section
from zktui.util.short_names import COMPACT_WIDTH
from zktui.util.structs import replace
from zktui.util.text import format_age, format_count

SCAN_INTERVAL = 2.0
"""The seconds between two scans of the Leases. A Lease has expired once it was seen unchanged for its duration."""
BANNER_LABEL_WIDTH = 22
BLOCKED_STATES = (UnfinishedState.NOT_RESUMABLE, UnfinishedState.FAILED)
Takeover = Callable[[], Awaitable[Engine]]


class UnfinishedScreen(WizardScreen[None]):
    """Lets the user resume, discard or leave an unfinished run. It polls the Leases while it is open."""

    STAGE = None
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "resume", "Resume"),
        Binding("a", "abort", "Discard"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    UnfinishedScreen #runs { height: auto; max-height: 5; }
    """

    def __init__(self, session: Session, runs: Sequence[UnfinishedRun], resume_id: str = "") -> None:
        """`runs` are those already known, at least one. `resume_id` names the only one, and asks to resume it."""
        super().__init__(session)
        self._resume_id = resume_id
        self.runs = tuple(runs)
        self._takeover_error = ""
        """The reason why the last request to resume or abort failed, or ""."""
        self._busy = False

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield StatusBanner()
            grid = Grid(UNFINISHED_TABLE.columns, id="runs")
            grid.border_title = "Runs"
            yield grid
            page = Page(id="progress")
            page.set_title("Details")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.query_one("#runs" if len(self.runs) > 1 else "#progress").focus()
        self._paint()
        self.run_worker(self._poll_runs, name="wizard: unfinished", exclusive=True)
        if self._resume_id:
            self.call_after_refresh(self.run_action, "resume")

    async def _poll_runs(self) -> None:
        service = self.session.maintenance
        while True:
            await asyncio.sleep(SCAN_INTERVAL)
            with self.catch_errors("list unfinished runs"):
                if self._resume_id:
                    self.runs = await service.find_resumable(self._resume_id)
                else:
                    self.runs = await service.list_unfinished()
                self._paint()

    @property
    def selected_run(self) -> UnfinishedRun | None:
        """The run under the cursor. A session that cannot run commands neither resumes nor sees one."""
        uid = self.query_one(Grid).cursor_uid
        if not self.runs:
            return None
        run = next((run for run in self.runs if _get_row_uid(run) == uid), self.runs[0])
        if run.options.exec is None or self.session.maintenance.can_exec:
            return run

        reason = run.blocking_reason or f"{EXEC_UNAVAILABLE_REASON.rstrip('.')}. Resume the run in a terminal."
        return replace(run, options=replace(run.options, exec=None), blocking_reason=reason)

    def on_grid_cursor_moved(self) -> None:
        self._takeover_error = ""
        self._paint()

    def _paint(self) -> None:
        now = self.session.clock.timestamp()
        grid = self.query_one("#runs", Grid)
        grid.set_rows([UNFINISHED_TABLE.build_row(_get_row_uid(run), run, now) for run in self.runs])
        grid.display = len(self.runs) > 1

        read_errors = "" if self.runs else "; ".join(map(str, self.session.maintenance.read_failures))
        title = "Unfinished runs" if read_errors else self._format_run_count(now)
        self.set_title(Span(f" {title}", Tone.STRONG))
        run = self.selected_run
        self._paint_banner(run, read_errors)

        error = self._takeover_error or read_errors
        rows = [build_row(Span(f" {STOP_MARK} ", Tone.BLOCKED), error), build_row()] if error else []
        self.query_one("#progress", Page).show([*rows, *self._build_run_rows(run, now)])
        self.refresh_bindings()

    def _format_run_count(self, now: float) -> str:
        are_active = bool(self.runs) and all(seems_active(run, now) for run in self.runs)
        noun = "active run" if are_active else "unfinished run"
        return format_count(len(self.runs), noun).capitalize()

    def _paint_banner(self, run: UnfinishedRun | None, read_errors: str) -> None:
        if self._takeover_error:
            headline = Headline(Severity.BLOCKED, STOP_MARK, "ERROR", "Cannot take over the run.")
        elif read_errors:
            headline = Headline(Severity.WAITING, "?", "UNKNOWN", "Cannot check for unfinished runs.")
        else:
            headline = build_unfinished_headline(run)

        width = self.size.width - BANNER_LABEL_WIDTH
        (message,) = get_short_names(self).fit([headline.message], width, can_wrap=True)
        self.query_one(StatusBanner).show(replace(headline, message=message))

    def _build_run_rows(self, run: UnfinishedRun | None, now: float) -> list[PageRow]:
        if run is None:
            return []
        self.query_one("#progress", Page).add_names([node.name for node in run.nodes], run.members_down)
        view = self.session.store.get_view()
        _, *sections = build_unfinished_document(run, now, view)  # the banner shows the summary
        if self.session.maintenance.read_only:
            sections = [_remove_hints(section) for section in sections]
        return build_document_rows(tuple(sections))

    def on_resize(self) -> None:
        self._paint()

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        run = self.selected_run if self.is_mounted else None
        if action not in ("resume", "abort"):
            return super().check_action(action, parameters)

        # With None, the footer still shows the disabled key.
        if run is None or not run.free or self._busy or self.session.maintenance.read_only:
            return None
        if action == "resume" and run.blocking_reason:
            return None
        return True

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
            *build_document_rows(build_resume_confirmation(run), full_names=True),
            *work_review.build_dialog_rows(changes.apply(run.options), nodes),
        ]
        resume = partial(self.session.maintenance.resume, run, run.confirmation, changes=changes)
        self._confirm_takeover(run, title="Resume this run?", yes_label="resume", lines=lines, take_over=resume)

    def action_abort(self) -> None:
        if (run := self.selected_run) is not None:
            lines = build_document_rows(build_discard_confirmation(run), full_names=True)
            abandon = partial(self.session.maintenance.abandon, run, run.confirmation)
            self._confirm_takeover(run, title="Discard this run?", yes_label="discard", lines=lines, take_over=abandon)

    def _confirm_takeover(
        self, run: UnfinishedRun, title: str, yes_label: str, lines: list[PageRow], take_over: Takeover
    ) -> None:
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
            self.query_one("#progress", Page).scroll_home(animate=False)
            return
        except Exception:
            self._busy = False
            raise
        self.replace_with(RunScreen(self.session, engine))


def _get_row_uid(run: UnfinishedRun) -> str:
    return f"{run.namespace}/{run.run_id}"


def _remove_hints(section: Section) -> Section:
    return replace(section, blocks=tuple(block for block in section.blocks if not isinstance(block, Hint)))


def _is_command_due(node: NodeRun, options: Options) -> bool:
    """Return whether a resume would start the command for the node. It repeats only a command that failed."""
    work = node.work or NodeWork()
    if node.step.is_finished or node.step.is_releasing or work.outcome is not None:
        return False
    return work.is_start_due or work.has_failed(options)


def _build_state_cell(run: UnfinishedRun, _now: float) -> TableCell:
    state = get_unfinished_state(run)
    return table.build_cell(state.value.lower(), Tone.BLOCKED if state in BLOCKED_STATES else Tone.WAITING)


def _build_cordoned_cell(run: UnfinishedRun, _now: float) -> TableCell:
    if len(run.cordoned) == 1:
        return table.build_cell(run.cordoned[0], Tone.WAITING)
    return table.build_cell(format_count(len(run.cordoned), "node"), Tone.WAITING if run.cordoned else Tone.DIM)


def _build_age_cell(run: UnfinishedRun, now: float) -> TableCell:
    age = now - run.started
    return table.build_cell(format_age(age), sort_value=age) if run.started else table.build_cell("unknown")


UNFINISHED_TABLE = TableLayout[UnfinishedRun, float](
    (Column("RUN", min_width=10, max_width=24), lambda run, _: table.build_cell(run.run_id)),
    (Column("STATE", min_width=8, max_width=16), _build_state_cell),
    (Column("CORDONED", min_width=8, max_width=COMPACT_WIDTH), _build_cordoned_cell),
    (
        Column("OWNER", min_width=8, max_width=20, drop_priority=1),
        lambda run, _: table.build_cell(get_owner(run), Tone.STRONG),
    ),
    (Column("NAMESPACE", min_width=9, max_width=20, drop_priority=2), lambda run, _: table.build_cell(run.namespace)),
    (Column("AGE", min_width=3, max_width=7, align="right", drop_priority=3), _build_age_cell),
)


def build_unfinished_headline(run: UnfinishedRun | None) -> Headline:
    if run is None:
        return Headline(Severity.SAFE, OK_MARK, "DONE", "No unfinished runs. No nodes were left cordoned.")
    state = get_unfinished_state(run)
    if state in BLOCKED_STATES:
        return Headline(Severity.BLOCKED, STOP_MARK, state.value, summarize_run(run))
    return Headline(Severity.WAITING, "!" if run.free else "…", state.value, summarize_run(run))
