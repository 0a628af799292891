"""The screen for one operation: its preview, obstacles, confirmation and progress."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.run import Finding
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.session import Session
from zktui.tui.ensemble.banner import Banner
from zktui.tui.operations.operation import (
    Operation,
    OperationPreview,
    OperationResult,
    OperationRun,
    OperationRunner,
    list_stop_codes,
)
from zktui.tui.support.app_access import get_app
from zktui.tui.support.member_problems import FirstSeenTracker
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import Pane
from zktui.util.text import format_time

REFRESH_INTERVAL = 0.2
"""Seconds between checks for new progress lines."""
BLANK_ROW = build_row()


class OperationScreen(CancelOnRemoveMixin, Screen[None]):
    """Previews an operation and shows its progress. Closing the screen stops nothing, and reopening shows the run."""

    ERROR_SUBJECT = "This screen"
    ERROR_HINT = "r reloads; work in progress continues."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("s", "start", "Start"),
        Binding("x", "stop", "Stop"),
        Binding("r", "reload", "Read again"),
        Binding("escape", "dismiss", "Back"),
    ]

    def __init__(
        self,
        session: Session,
        painter: Painter,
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
        self._key = key
        self._banner = Banner()
        self._runner = runner
        self._run: OperationRun | None = (
            runner.active_run if operation is None or runner.active_run is not None else None
        )
        shown = self._run.operation if self._run is not None else operation
        assert shown is not None, "there is nothing to show"
        self._operation = shown
        self._first_seen = FirstSeenTracker()
        self._preview: OperationPreview | None = None
        self._page = Page(follow=self._run is not None)
        self._pane = Pane(self._page)
        self._painted_state = (-1, False)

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
            self.run_worker(self._prepare, name="operation: prepare", exclusive=True)

    async def _prepare(self) -> None:
        self._preview = None
        self._paint()
        self._preview = await self._operation.prepare()
        self._paint()
        self._page.scroll_home(animate=False)

    def _repaint_if_changed(self) -> None:
        if self._run is not None and self._painted_state != (len(self._run.lines), self._run.result is not None):
            self._paint()

    # -- painting

    def _paint_banner(self, view: ClusterView) -> None:
        """Show the current quorum and PDB status in the banner."""
        ensemble = view.get_ensemble(self._key) or next(iter(view.ensembles), None)
        read_only = self._session.settings.read_only
        self._first_seen.update(view)
        self._banner.paint(
            view, ensemble, self._session.context, None, self._first_seen, read_only=read_only, tabbed=False
        )

    def _paint(self) -> None:
        run = self._run
        self.refresh_bindings()
        if run is not None:
            self._painted_state = (len(run.lines), run.result is not None)
            self._page.show(_build_progress_rows(run))
            self._page.scroll_end(animate=False)
            self._pane.set_title_spans(f"{self._operation.title} ", _build_status_span(run.result))
        elif self._preview is None:
            self._page.show([build_row(" ", [Span("Reading. Nothing is changed.", Tone.DIM)])])
            self._pane.set_title_spans(f"{self._operation.title} ", Span("… reading", Tone.WAITING))
        else:
            self._page.show(_build_preview_rows(self._preview))
            ready = self._preview.can_start
            status = Span("✓ s starts it", Tone.SAFE) if ready else Span("✗ nothing to start", Tone.BLOCKED)
            if self._preview.view_only:
                status = Span("· read-only", Tone.DIM)
            elif ready and (self._preview.obstacles or list_stop_codes(self._preview.findings)):
                status = Span("! blocked: see below", Tone.WAITING)
            self._pane.set_title_spans(f"{self._operation.title} ", status)

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "start" and self._preview is not None and self._preview.view_only:
            return False
        if action == "start":
            return True if self._run is None and self._preview is not None and self._preview.can_start else None
        if action == "stop":
            return self._run is not None and self._run.result is None and self._operation.can_stop
        if action == "reload":
            return self._runner.active_run is None
        return True

    def action_start(self) -> None:
        preview = self._preview
        if preview is None or not preview.can_start or self._run is not None:
            return
        self._acknowledge(preview, [finding for finding in preview.findings if finding.needs_acknowledgment])

    def _acknowledge(self, preview: OperationPreview, stops: Sequence[Finding]) -> None:
        """Ask for a typed confirmation of each stop in turn, and then ask whether to start."""
        if not stops:
            self._confirm(preview)
            return

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._acknowledge(preview, stops[1:])

        rows = [build_row("", [Span(stops[0].text, Tone.BLOCKED)])]
        confirmation = get_confirmation(stops[0].code) or stops[0].code
        dialog = ConfirmScreen("Accept this risk?", rows, "accept it", confirmation=confirmation, danger=True)
        get_app(self).push_screen(dialog, on_answered)

    def _confirm(self, preview: OperationPreview) -> None:
        rows = [build_row("", [Span(f"! {obstacle}", Tone.WAITING)]) for obstacle in preview.obstacles]
        rows = rows or [build_row("", [Span("Nothing blocks it now.", Tone.SAFE)])]
        confirmation, title = preview.confirmation, f"{self._operation.title}?"
        dialog = ConfirmScreen(
            title, rows, self._operation.verb, confirmation=confirmation, danger=bool(preview.obstacles or confirmation)
        )

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._run = self._runner.start(self._operation, confirmation)
                self._page.focus()
                self._paint()

        get_app(self).push_screen(dialog, on_answered)

    def action_stop(self) -> None:
        rows = [build_row("", [Span("The request already sent will finish; nothing else is started.")])]

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._operation.stop()

        get_app(self).push_screen(
            ConfirmScreen("Stop it?", rows, "stop it", "keep it running", unguarded=True), on_answered
        )


def _build_status_span(result: OperationResult | None) -> Span:
    if result is None:
        return Span("▸ under way", Tone.WAITING)
    return Span("✓ done", Tone.SAFE) if result.succeeded else Span("✗ not done", Tone.BLOCKED)


def _build_preview_rows(preview: OperationPreview) -> Sequence[PageRow]:
    if preview.view_only:
        return preview.rows
    rows = [build_row(Span(" ! ", Tone.WAITING), [Span(obstacle, Tone.WAITING)]) for obstacle in preview.obstacles]
    if not rows and not list_stop_codes(preview.findings):
        rows = [build_row(Span(" ✓ ", Tone.SAFE), [Span("nothing blocks it now", Tone.SAFE)])]
    for finding in preview.findings:
        mark, tone = (" ✗ ", Tone.BLOCKED) if finding.needs_acknowledgment else (" ! ", Tone.WAITING)
        rows.append(build_row(Span(mark, tone), [Span(finding.text, tone)]))
    return [*rows, BLANK_ROW, *preview.rows]


def _build_progress_rows(run: OperationRun) -> Sequence[PageRow]:
    rows = [build_row([Span(f" {format_time(timestamp)}  ", Tone.DIM)], text) for timestamp, text in run.lines]
    if run.result is None:
        return [*rows, build_row(" ", [Span("…", Tone.WAITING)])]
    mark, tone = ("✓", Tone.SAFE) if run.result.succeeded else ("✗", Tone.BLOCKED)
    return [*rows, BLANK_ROW, build_row(Span(f" {mark} ", tone), [Span(run.result.text, tone)])]
