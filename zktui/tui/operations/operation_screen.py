"""The screen for one operation: its preview, confirmation and progress."""

from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.rules.activity import ROLLOUT_RUNNING
from zktui.core.zookeeper.types import EnsembleKey
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.operations.summary import OperationPreview, OperationResult, ProgressKind
from zktui.safety.model.unknown_servers import get_confirmation
from zktui.session import Session
from zktui.tui.ensemble.banner import Banner
from zktui.tui.operations.operation import Operation, OperationRun, OperationRunner
from zktui.tui.support.app_access import get_app
from zktui.tui.support.repaint import Painter
from zktui.tui.support.stop_questions import OPERATION_WAITS, ask_whether_to_stop
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone, apply_context_color
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_heading, build_row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.question import Question, QuestionScreen, Withdrawal
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.document import Paragraph, Styled, TextStyle, build_section
from zktui.util.text import format_time, to_sentence

REFRESH_INTERVAL = 0.2
"""Seconds between checks for new progress lines."""


class OperationScreen(TypeAheadGuardMixin, CancelOnRemoveMixin, Screen[None]):
    """Previews an operation and shows its progress. Closing the screen stops nothing, and reopening shows the run."""

    ERROR_SUBJECT = "The operation screen"
    ERROR_HINT = "Press r to reload. A running operation continues."
    has_own_top_line = True
    GUARDED_KEYS: ClassVar[frozenset[str]] = frozenset({"enter", "s", "x"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "start", "Start"),
        Binding("s", "start", "Start", show=False),
        Binding("x", "stop", "Stop"),
        Binding("r", "reload", "Refresh"),
        Binding("v", "toggle_verbose", "Verbose"),
        Binding("escape", "dismiss", "Back"),
    ]

    def __init__(
        self,
        session: Session,
        painter: Painter,
        diagnosis: LiveDiagnosis,
        runner: OperationRunner,
        operation: Operation | None,
        key: EnsembleKey | None = None,
    ) -> None:
        """Show the running operation if there is one, else `operation`.

        `operation` may be None only while one is running. `key` selects the banner's ensemble.
        """
        super().__init__()
        self._session = session
        self._painter = painter
        self._diagnosis = diagnosis
        self._key = key
        self._banner = Banner()
        apply_context_color(self._banner, session.config.resolve_context(session.context.name).banner)
        self._runner = runner

        self._run: OperationRun | None = runner.active_run
        shown = self._run.operation if self._run is not None else operation
        assert shown is not None, "the screen needs an operation or a run in progress"
        self._operation = shown

        self._preview: OperationPreview | None = None
        self._page = Page()
        self._pane = Pane(self._page)
        self._painted_state: tuple[int, str, bool] | None = None
        self._verbose = False

    def compose(self) -> ComposeResult:
        yield self._banner
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._paint_banner)))
        self._page.focus()
        self.set_interval(REFRESH_INTERVAL, self.guard_callback(self._repaint_if_changed))
        if self._run is None:
            self.action_reload()
        self._paint()

    def action_reload(self) -> None:
        """Reload the preview, and discard the result of a finished run."""
        if self._runner.active_run is None:
            self._run = None
            self._preview = None
            self.run_worker(self._prepare, name="operation: prepare", exclusive=True)

    async def _prepare(self) -> None:
        self._paint()
        self._preview = await self._operation.prepare()
        self._paint()
        self._page.scroll_home(animate=False)

    def _repaint_if_changed(self) -> None:
        if self._run is not None and self._painted_state != _identify_progress(self._run):
            self._paint()

    # -- painting

    def _paint_banner(self, view: ClusterView) -> None:
        """Show the current quorum, PDB status and problems in the banner."""
        ensemble = view.get_ensemble(self._key) or next(iter(view.ensembles), None)
        read_only = self._session.settings.read_only
        diagnosis = self._diagnosis.problems
        if ensemble is not None and self._runner.active_run is not None:
            diagnosis = _drop_running_rollout(diagnosis, ensemble.key)
        self._banner.paint(
            view,
            ensemble,
            self._session.context,
            activity=None,
            first_seen=self._diagnosis.first_seen,
            read_only=read_only,
            tabbed=False,
            diagnosis=diagnosis,
        )

    def _paint(self) -> None:
        run = self._run
        self.refresh_bindings()
        if run is not None:
            self._painted_state = _identify_progress(run)
            self._page.show(_build_progress_rows(run, verbose=self._verbose))
            # The result comes first, and the progress lines follow it.
            if run.result is None:
                self._page.scroll_end(animate=False)
            else:
                self._page.scroll_home(animate=False)
            self._pane.set_title_spans(f"{self._operation.title} ", _build_status_span(run.result))
        elif self._preview is None:
            self._page.show([build_row(" ", [Span("Running checks (dry run)…", Tone.DIM)])])
            self._pane.set_title_spans(f"{self._operation.title} ", Span("… loading", Tone.WAITING))
        else:
            self._page.show(build_document_rows(self._preview.document))
            note = " · nothing changed yet" if self._preview.can_start else ""
            self._pane.set_title_spans(self._operation.title, Span(note, Tone.DIM))

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "start":
            is_view_only = self._preview is not None and self._preview.is_view_only
            if self._run is not None or is_view_only:
                return False
            # With None, the footer still shows the disabled key.
            return True if self._preview is not None and self._preview.can_start else None

        if action == "stop":
            return self._run is not None and self._run.result is None and self._operation.can_stop
        if action == "reload":
            return self._runner.active_run is None
        if action == "toggle_verbose":
            return self._run is not None and any(line.kind is ProgressKind.DETAIL for line in self._run.lines)
        return True

    def action_toggle_verbose(self) -> None:
        self._verbose = not self._verbose
        self._paint()

    def action_start(self) -> None:
        preview = self._preview
        if preview is None or not preview.can_start or self._run is not None:
            return
        self._acknowledge(preview, preview.review.missing_codes)

    def _acknowledge(self, preview: OperationPreview, codes: Sequence[str]) -> None:
        """Ask for a typed confirmation of each code in turn, and then ask whether to start."""
        if not codes:
            self._confirm(preview)
            return

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._acknowledge(preview, codes[1:])

        stops = (stop for stop in preview.review.unacknowledged if stop.code == codes[0])
        rows = [build_row([Span("✗ ", Tone.BLOCKED)], to_sentence(stop.text)) for stop in stops]
        confirmation = get_confirmation(codes[0]) or codes[0]
        dialog = ConfirmScreen("Accept this risk?", rows, "accept the risk", confirmation=confirmation, danger=True)
        get_app(self).push_screen(dialog, on_answered)

    def _confirm(self, preview: OperationPreview) -> None:
        summary = build_section("", Paragraph(Styled(preview.summary, TextStyle.STRONG)))
        rows = build_document_rows((summary,), full_names=True, margin=0)
        confirmation = preview.confirmation
        title = f"{self._operation.title}?"
        dialog = ConfirmScreen(
            title,
            rows,
            self._operation.verb,
            confirmation=confirmation,
            danger=bool(preview.review.problems or confirmation),
        )

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._run = self._runner.start(self._operation, confirmation)
                self._page.focus()
                self._paint()

        get_app(self).push_screen(dialog, on_answered)

    def action_stop(self) -> None:
        rows = [
            build_row("", [Span("The current request finishes. No further changes are made.")]),
            build_row("", [Span(OPERATION_WAITS, Tone.DIM)]),
        ]
        question = Question("Stop this operation?", rows, "stop", "keep running", unguarded=True)

        def refresh() -> Question | Withdrawal:
            return question if self._runner.active_run is not None else Withdrawal("The operation has ended.")

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._operation.stop()

        ask_whether_to_stop(self, QuestionScreen(question, refresh), on_answered)


def _drop_running_rollout(diagnosis: Diagnosis, key: EnsembleKey) -> Diagnosis:
    """Leave out the line about the rollout whose progress the screen shows."""
    problems = tuple(problem for problem in diagnosis[key] if problem.code != ROLLOUT_RUNNING)
    return {**diagnosis, key: problems}


def _build_status_span(result: OperationResult | None) -> Span:
    if result is None:
        return Span("▸ running", Tone.WAITING)
    if result.is_unknown:
        return Span("? outcome unknown", Tone.WAITING)
    return Span("✓ done", Tone.SAFE) if result.succeeded else Span("✗ not completed", Tone.BLOCKED)


def _identify_progress(run: OperationRun) -> tuple[int, str, bool]:
    return len(run.lines), run.waiting_for, run.result is not None


def _build_progress_rows(run: OperationRun, *, verbose: bool) -> Sequence[PageRow]:
    lines = (line for line in run.lines if verbose or line.kind is not ProgressKind.DETAIL)
    rows = [build_row([Span(f" {format_time(line.timestamp)}  ", Tone.DIM)], line.text, shorten=True) for line in lines]
    if run.result is None:
        return [*rows, build_row([Span(" … ", Tone.WAITING)], run.waiting_for, shorten=True)]
    progress = [build_row(), build_heading("Progress"), *rows] if rows else []
    return [*build_document_rows(run.result.document), *progress]
