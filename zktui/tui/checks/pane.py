"""The checks pane, which runs the checks and shows their list beside the details of the selected one."""

from collections.abc import Callable, Collection
from functools import partial
from typing import ClassVar, Self

from msgspec import Struct
from textual import events, on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.message import Message

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.operations.checks.document import build_chapter_document, build_check_document, build_skipped_document
from zktui.operations.checks.model import Chapter, Check, CheckResult, SkippedCheck
from zktui.session import Session
from zktui.tui.checks import rows
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.page import Page, build_row
from zktui.tui.widgets.pane import GridPane, Pane
from zktui.tui.widgets.status_line import StatusBar, StatusLine, StatusPart
from zktui.tui.widgets.table import Grid
from zktui.util.text import format_age
lazy from zktui.tui.widgets.confirm import ConfirmScreen

SIDE_BY_SIDE_MIN_WIDTH = 110
"""The width in columns from which the list and the details are side by side instead of stacked."""
UNASKED_CHAPTERS = tuple(chapter for chapter in Chapter if chapter is not Chapter.MAINTENANCE)
"""The chapters that run when the pane first opens. The review of a maintenance reaches into other ensembles."""


class ActiveCheckRun(Struct, frozen=True):
    """The run of checks that is in progress."""

    key: EnsembleKey
    chapters: tuple[Chapter, ...]
    """The chapters being checked. Empty means all."""
    started_at: float
    is_unasked: bool

    @property
    def scope(self) -> str:
        if self.is_unasked:
            return f"chapters {int(self.chapters[0])} to {int(self.chapters[-1])}"
        return f"chapter {int(self.chapters[0])}" if len(self.chapters) == 1 else "all chapters"


class ChecksPane(CancelOnRemoveMixin, Horizontal):
    """Runs checks in a background worker, and keeps the results for each ensemble.

    The first time that it shows an ensemble, it runs the read-only checks unasked, as soon as no run is in progress.
    """

    ERROR_SUBJECT = "The checks pane"
    ERROR_HINT = "Press r to run the checks again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "run", "Run all"),
        Binding("c", "run_chapter", "Chapter"),
        Binding("p", "toggle_passed", "Passed"),
        Binding("y", "copy", "Copy"),
        Binding("enter", "toggle_zoom", "Open"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    ChecksPane {
        & > #check-list { width: 1fr; }
        & > #check-detail { width: 1fr; }
        & StatusBar { background: $surface; }
        &.-narrow {
            layout: vertical;
            & > #check-list { width: 1fr; height: 1fr; }
            & > #check-detail { width: 1fr; height: 1fr; }
        }
        &.-zoomed > #check-list { display: none; }
    }
    """

    class CloseRequested(Message):
        """The user wants to return to the previous view."""

    def __init__(self, session: Session, *, id: str | None = None) -> None:  # noqa: A002  # Textual's parameter name
        super().__init__(id=id)
        self._session = session
        self._clock = session.clock
        self._read_only = session.settings.read_only
        self._view: EnsembleView | None = None
        self._results: dict[EnsembleKey, rows.ChapterResults] = {}
        self._has_run: bool | None = None
        self._started_keys: set[EnsembleKey] = set()
        """The ensembles whose checks were started or asked for, whatever came of it."""
        self._active_run: ActiveCheckRun | None = None
        self._next_request: Callable[[], None] | None = None
        """Starts what the user has asked for while the unasked checks were running."""
        self._show_passed = True
        self._grid = ChecksGrid(rows.TABLE.columns, empty_message="No problems found. Press p to show all checks.")
        self._page = Page()
        self._status_bar = StatusBar(id="check-state")
        self._list_pane = CheckListPane(self._grid, self._status_bar)
        self._detail_pane = Pane(self._page, id="check-detail")

    def compose(self) -> ComposeResult:
        yield self._list_pane
        yield self._detail_pane

    def on_mount(self) -> None:
        self._paint()

    def focus(self, scroll_visible: bool = True) -> Self:
        self.screen.set_focus(self._focus_target, scroll_visible)  # at once, for the keys that follow
        self.call_later(self._start_unasked_checks)  # Later, because the palette goes on to ask for its own.
        self._paint()
        return self

    @property
    def _focus_target(self) -> Page | Grid:
        return self._page if self.has_class("-zoomed") else self._grid

    def on_resize(self, event: events.Resize) -> None:
        self.set_class(event.size.width < SIDE_BY_SIDE_MIN_WIDTH, "-narrow")
        self._paint()

    # -- display

    @property
    def results(self) -> rows.ChapterResults:
        """The results for the displayed ensemble."""
        return self._results.get(self._view.key, {}) if self._view is not None else {}

    def show(self, view: EnsembleView | None, *, has_run: bool | None) -> None:
        """Display this ensemble, or none for None. Each call also refreshes the ages of the results.

        `has_run` is whether a maintenance or an operation is in progress, or None if that is not known yet.
        """
        self._view = view
        self._has_run = has_run
        if self.display:
            self._start_unasked_checks()
            self._paint()

    @property
    def _running_chapters(self) -> Collection[Chapter]:
        """The chapters that are being checked for the displayed ensemble."""
        active_run = self._active_run
        if active_run is None or self._view is None or active_run.key != self._view.key:
            return ()
        return active_run.chapters or tuple(Chapter)

    def _paint(self) -> None:
        if not self.is_mounted:
            return
        now = self._clock.now()
        results = self.results
        list_rows = rows.build_list_rows(results, now, running=self._running_chapters, show_passed=self._show_passed)
        self._grid.set_rows(list_rows)

        title = [Span("4 ", Tone.KEY), "Checks"]
        is_wide = not self.has_class("-narrow")
        if counts := rows.format_result_counts(rows.list_all_checks(results), with_labels=is_wide):
            title += [Span("  "), *counts]
        self._list_pane.set_title_spans(*title)

        self._status_bar.show(self._build_status_line(now))
        self._paint_detail(now)

    def _build_status_line(self, now: float) -> StatusLine:
        """Describe the run in progress, or else the age of the oldest result."""
        active_run = self._active_run
        results = self.results
        if active_run is not None:
            scope = active_run.scope
            if not self._running_chapters:
                scope += f" of {active_run.key.name}"
            return _to_status_line(f"Checking {scope}… {format_age(now - active_run.started_at)}", Tone.WAITING)

        reason = rows.all_unknown_reason(results)
        if reason:
            return _to_status_line(f"? All results unknown: {reason}", Tone.BLOCKED)
        if not results and self._has_run:
            return _to_status_line("A run is in progress. Press r to check anyway.", Tone.WAITING)
        if not results:
            return _to_status_line("Not run yet. Press r to run all checks (read-only).", Tone.DIM)
        oldest_age = now - min(outcome.at for outcome in results.values())
        hidden = "" if self._show_passed else "; showing only problems"
        return _to_status_line(f"Checked {rows.format_ago(oldest_age)}{hidden}", Tone.DIM)

    def _paint_detail(self, now: float) -> None:
        chapter = self._selected_chapter
        check = self.selected_check
        skipped = self._selected_skipped
        outcome = self.results.get(chapter) if chapter is not None else None

        is_awaited = outcome is None and chapter in self._running_chapters
        if chapter is None or self._view is None or is_awaited:
            document = ()
        elif check is not None:
            document = build_check_document(check)
        elif skipped is not None:
            document = build_skipped_document(skipped)
        elif outcome is None:
            document = build_chapter_document(self._view.key, chapter, None, ())
        else:
            document = build_chapter_document(self._view.key, chapter, outcome.checks, outcome.skipped)

        # Evidence and advice can contain commands, whose names must not be shortened.
        self._page.show(build_document_rows(document, full_names=True))
        age = [Span(f"  checked {rows.format_ago(now - outcome.at)}", Tone.DIM)] if outcome is not None else []
        self._detail_pane.set_title_spans("Details", *age)

    @property
    def selected_check(self) -> Check | None:
        """The check under the cursor, or None on a chapter's heading."""
        uid = self._grid.cursor_uid
        return next((check for check in rows.list_all_checks(self.results) if check.code == uid), None)

    @property
    def _selected_skipped(self) -> SkippedCheck | None:
        uid = self._grid.cursor_uid
        for outcome in self.results.values():
            for skipped in outcome.skipped:
                if skipped.code == uid:
                    return skipped
        return None

    @property
    def _selected_chapter(self) -> Chapter | None:
        """The chapter that contains the cursor."""
        selected = self.selected_check or self._selected_skipped
        if selected is not None:
            return selected.chapter
        return next((chapter for chapter in Chapter if rows.get_heading_uid(chapter) == self._grid.cursor_uid), None)

    @on(Grid.CursorMoved)
    def _show_selected_row(self, event: Grid.CursorMoved) -> None:
        event.stop()
        self._paint_detail(self._clock.now())
        self._page.scroll_home(animate=False)
        self.refresh_bindings()

    # -- running checks

    def run_checks(self, chapters: Collection[Chapter] = ()) -> None:
        """Run the checks of these chapters, or of all if none is given.

        Ask for confirmation first if the checks would write.
        """
        if self._view is None:
            return
        self._started_keys.add(self._view.key)
        request = partial(self._request_checks, self._view, chapters)
        if Chapter.SANITY not in chapters or self._read_only:
            request()
            return
        message = "Creates one ephemeral znode through each member, reads it through the others, then deletes it."
        dialog = ConfirmScreen("Run the write check?", [build_row("", [Span(message, Tone.STRONG)])], "run it")
        get_app(self).push_screen(dialog, lambda confirmed: request() if confirmed else None)

    def _request_checks(self, view: EnsembleView, chapters: Collection[Chapter]) -> None:
        """Start the checks, now or after the unasked ones. Do nothing while an earlier request is running."""
        if self._active_run is None:
            self._start_worker(view, chapters, is_unasked=False)
        elif self._active_run.is_unasked:
            self._next_request = partial(self._request_checks, view, chapters)

    def _start_unasked_checks(self) -> None:
        view = self._view
        if view is None or view.key in self._started_keys:
            return
        is_open = self.display and self.screen.is_active
        if is_open and self._has_run is False and self._active_run is None:
            self._started_keys.add(view.key)
            self._start_worker(view, UNASKED_CHAPTERS, is_unasked=True)

    def _start_worker(self, view: EnsembleView, chapters: Collection[Chapter], *, is_unasked: bool) -> None:
        self._active_run = ActiveCheckRun(view.key, tuple(chapters), self._clock.now(), is_unasked)
        self._next_request = None
        self.run_worker(partial(self._inspect, view, self._active_run), name="checks")
        if len(chapters) == 1:
            self._show_passed = True  # Otherwise the chapter may not be listed at all.
        self._paint()
        if len(chapters) == 1:
            self._select_chapter(*chapters)
        self.refresh_bindings()

    async def _inspect(self, view: EnsembleView, active_run: ActiveCheckRun) -> None:
        try:
            report = await self._session.inspector.inspect(
                view.ensemble, active_run.chapters, may_write=not active_run.is_unasked
            )
            previous = self._results.get(active_run.key, {})
            self._results[active_run.key] = rows.merge_report(previous, report, active_run.chapters, self._clock.now())
        finally:
            self._active_run = None

        is_first_full_run = len(previous) < len(UNASKED_CHAPTERS) <= len(active_run.chapters or Chapter)
        if is_first_full_run:
            self._open_on_problems()
        self._paint()
        self.refresh_bindings()
        if self._next_request is not None:
            self._next_request()

    def _open_on_problems(self) -> None:
        """After the first run of all checks, hide those that pass, and select the worst of the others."""
        problems = [check for check in rows.list_all_checks(self.results) if check.result is not CheckResult.PASS]
        if problems:
            self._show_passed = False
            self._paint()
            self._grid.scroll_home(animate=False, immediate=True)
            self._grid.move_to(max(problems, key=lambda check: check.result.severity).code)

    def _select_chapter(self, chapter: Chapter) -> None:
        """Move the cursor to the chapter's heading, unless it is already in that chapter."""
        if self._selected_chapter is chapter:
            return
        uid = rows.get_heading_uid(chapter)
        if self._grid.move_to(uid):
            # Put the heading at the top, so that its checks appear below it.
            line = [row.uid for row in self._grid.rows].index(uid)
            self.call_after_refresh(self._grid.scroll_to, y=line, animate=False, force=True)

    # -- keys

    # `run` stays enabled, as a no-op, during a run. Otherwise Textual would pass its key on to the screen.
    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "copy":
            return self.selected_check is not None and bool(rows.format_for_clipboard(self.selected_check))
        if action == "toggle_passed":
            return bool(self.results)
        return True

    def action_run(self) -> None:
        self.run_checks()

    def action_run_chapter(self) -> None:
        chapter = self._selected_chapter
        if chapter is not None:
            self.run_checks((chapter,))

    def action_toggle_passed(self) -> None:
        """Hide or show the checks that pass."""
        self._show_passed = not self._show_passed
        self._paint()

    def action_copy(self) -> None:
        check = self.selected_check
        if check is None:
            return
        if text := rows.format_for_clipboard(check):
            get_app(self).copy_to_clipboard(text)
            subject = "fix" if check.fix_commands else "tutorial command"
            self.notify(f"Copied the {subject}", markup=False, timeout=2)

    def action_toggle_zoom(self) -> None:
        """Toggle whether the details fill the whole pane."""
        self.toggle_class("-zoomed")
        self._focus_target.focus()

    def action_back(self) -> None:
        if self.has_class("-zoomed"):
            self.action_toggle_zoom()
        else:
            self.post_message(self.CloseRequested())


def _to_status_line(text: str, tone: Tone) -> StatusLine:
    return StatusLine((StatusPart((Span(text, tone),)),))


class CheckListPane(GridPane):
    """The list of checks, with a status bar below it."""

    def __init__(self, grid: Grid, status_bar: StatusBar) -> None:
        super().__init__(grid, id="check-list")
        self._status_bar = status_bar

    def compose_below(self) -> ComposeResult:
        yield self._status_bar


class ChecksGrid(Grid):
    """A grid that always keeps chapter order, because sorting would separate the headings from their checks."""

    DEFAULT_CSS = """
    ChecksGrid { height: 1fr; scrollbar-gutter: stable; }
    """

    def sort(self, column: int | None, reverse: bool = False) -> None:
        pass

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action not in ("sort", "reverse_sort") and super().check_action(action, parameters)
