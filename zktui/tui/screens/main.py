"""The main screen, with the banner and the panes for members, nodes, logs, znodes and checks."""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cached_property, partial
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.geometry import Size
from textual.screen import Screen
from textual.widgets import Static

from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import FaultInjector
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.operations.checks.model import Chapter
from zktui.readers.other_namespaces import find_other_ensembles
from zktui.session import Session
from zktui.tui.ensemble.alerts import (
    describe_logs_stale_since,
    describe_unresponsive_since,
    describe_znodes_stale_since,
)
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.empty_state import EmptyReason, EmptyState, find_empty_state
from zktui.tui.ensemble.members import EnsemblePane
from zktui.tui.ensemble.nodes import NodesPane
from zktui.tui.operations.operation import OperationRunner
from zktui.tui.operations.palette import iter_operation_commands
from zktui.tui.screens.pane_tabs import PaneTabs
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_app
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.textual_internals import render_only_changed_lines
from zktui.tui.support.theme import Tone, apply_context_color
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.command_palette import Command, ViewCommand
from zktui.tui.widgets.footer import SECONDARY, KeyBar
from zktui.tui.widgets.table import Grid
lazy from zktui.maintenance.report.archive import PastRun
lazy from zktui.operations.drills.storage_recovery import list_unfinished_drills
lazy from zktui.tui.checks.pane import ChecksPane
lazy from zktui.tui.dashboard.screen import DashboardScreen
lazy from zktui.tui.ensemble.details import DetailsScreen
lazy from zktui.tui.ensemble.picker import EnsemblesScreen
lazy from zktui.tui.ensemble.problems import ProblemsScreen
lazy from zktui.tui.ensemble.shell import open_shell
lazy from zktui.tui.logs.backfill_export import RunRequested
lazy from zktui.tui.logs.pane import LogPane
lazy from zktui.tui.maintenance import open_wizard
lazy from zktui.tui.maintenance.unfinished import UnfinishedScreen
lazy from zktui.tui.operations.operation_screen import OperationScreen
lazy from zktui.tui.operations.restart import RestartOperation
lazy from zktui.tui.reports.screen import RunsScreen
lazy from zktui.tui.tour import panel
lazy from zktui.tui.tour.panel import LessonPanel
lazy from zktui.tui.znodes.pane import ZnodePane

MIN_SPLIT_SIZE = (100, 30)
"""The columns and lines needed to show all panes at once. A smaller terminal shows them as tabs."""
TALL_HEIGHT = 50
"""The height from which the log pane gets twice as many lines as a znode pane that is in use."""
WIDE_WIDTH = 160
"""The width from which the members' table has its main columns, and leaves more room for the names of the nodes."""
START_TIMEOUT = 5.0
"""The longest time in seconds that a key waits for the lower panes."""
PANE_KEYS = Binding.Group("Panes")
TABS = (("ensemble", "1 Ensemble"), ("logs", "2 Logs"), ("znodes", "3 Znodes"), ("checks", "4 Checks"))
MAIN_VIEWS = {
    "Problems": "problems",
    "Incident": "incident",
    "Dashboard": "dashboard",
    **{name.capitalize(): f"focus_pane('{name}')" for name in ("logs", "znodes", "ensemble", "nodes")},
    "PDB details": "budget",
    "Context, namespace": "app.contexts",
}
"""The actions that the palette offers on every screen, by their titles."""
CHANGING_KEYS = ("m", "exclamation_mark")
MEMBER_ACTIONS = ("restart", "shell")
"""The actions that the palette lists with the member's name, and not by their keys."""


class MainScreen(CancelOnRemoveMixin, Screen[None]):
    """Shows the selected ensemble from the newest view. Each pane keeps its own cursor, filter and scroll position.

    It updates the live diagnosis for all screens, also while one of them covers it.
    """

    AUTO_FOCUS = ""
    ERROR_SUBJECT = "The main screen"
    has_own_top_line = True
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("greater_than_sign", "lesson('next')", "Next lesson"),
        Binding("less_than_sign", "lesson('back')", "Previous lesson"),
        Binding("ctrl+t", "lesson('hide')", "Hide lesson"),
        Binding("ctrl+y", "lesson('copy')", "Copy kubectl command", show=False),
        Binding("exclamation_mark", "lesson('trigger')", "Trigger incident", show=False),
        Binding("K", "look_elsewhere", "Context, namespace"),
        Binding("u", "unfinished", "Unfinished run"),
        Binding("u", "other_run", "Show run", show=False),
        Binding("V", "problems", "Problems"),
        Binding("i", "incident", "Incident"),
        Binding("m", "maintain", "Maintain"),
        Binding("enter", "details", "Details"),
        Binding("d", "details", "Details", show=False),
        Binding("H", "dashboard", "Dashboard"),
        Binding("e", "ensembles", "Ensembles"),
        Binding("1", "focus_pane('ensemble')", "Ensemble", group=PANE_KEYS),
        Binding("2", "focus_pane('logs')", "Logs", group=PANE_KEYS),
        Binding("3", "focus_pane('znodes')", "Znodes", group=PANE_KEYS),
        Binding("4", "focus_pane('checks')", "Checks", group=PANE_KEYS),
        Binding("5", "runs", "Runs", group=PANE_KEYS),
        Binding("r", "runs", "Runs", show=False),
        Binding("n", "focus_pane('nodes')", "Nodes", group=PANE_KEYS),
        Binding("R", "restart", "Restart"),
        Binding("t", "shell", "Shell"),
        Binding("l", "member_logs", "Member's logs", group=SECONDARY),
        Binding("z", "zoom", "Zoom", group=SECONDARY),
        Binding("B", "budget", "PDB details", show=False),
        Binding("K", "app.contexts", "Context, namespace", show=False),
        Binding("Z", "toggle_time_zone", "Local time or UTC", show=False),
        Binding("tab", "app.focus_next", "Next pane", show=False),
        Binding("shift+tab", "app.focus_previous", "Previous pane", show=False),
    ]
    DEFAULT_CSS = """
    MainScreen {
        layout: vertical;
        #top { height: 9; }
        #ensemble { width: 13fr; }
        #nodes { width: 7fr; }
        &.-wide #ensemble { width: 12.8fr; }
        #panes { height: 1fr; }
        #logs { height: 3fr; }
        #znodes { min-height: 6; }
        &.-browsing #znodes { height: 3fr; }
        &.-browsing.-tall #logs { height: 6fr; }
        #empty-state { height: 1fr; padding: 2 4; display: none; }
        #tabs, #checks { display: none; }
        &.-checking { #top, #logs, #znodes { display: none; } #checks { display: block; } }
        &.-empty { #empty-state { display: block; } #panes, #tabs { display: none; } }
        &.-zoomed, &.-tabbed {
            #top, #logs, #znodes { display: none; }
            #top.-shown { display: block; height: 1fr; }
            #logs.-shown, #znodes.-shown { display: block; }
        }
        &.-zoomed #top > * { display: none; }
        &.-zoomed #top > .-shown { display: block; width: 1fr; }
        &.-tabbed {
            #tabs { display: block; }
            #top { layout: vertical; }
            #ensemble, #nodes { width: 1fr; }
        }
        &.-tabbed #ensemble { max-height: 45%; &:focus-within { max-height: 70%; } }
        &.-tabbed.-zoomed #ensemble, &.-tabbed.-zoomed #ensemble:focus-within { max-height: 100%; }
        &.-tabbed.-empty #tabs { display: none; }
    }
    """

    def __init__(
        self,
        session: Session,
        painter: Painter,
        diagnosis: LiveDiagnosis,
        runner: OperationRunner,
        injector: FaultInjector | None = None,
    ) -> None:
        super().__init__()
        render_only_changed_lines(self)
        self._session = session
        self._operation_runner = runner
        self._painter = painter
        self._diagnosis = diagnosis
        self._run_scanner = diagnosis.run_scanner
        self._selected_key: EnsembleKey | None = None
        self._empty_state: EmptyState | None = None
        self._other_ensembles: tuple[EnsembleKey, ...] = ()
        self._active_pane = "ensemble"
        self._pane_before_checks = "ensemble"
        self._started = asyncio.Event()
        self._may_scan = False
        self._first_scan_done = False
        """Whether the first scan has finished. Only its result opens the screen of unfinished runs."""

        self._banner = Banner(id="banner")
        apply_context_color(self._banner, session.config.resolve_context(session.context.name).banner)
        self._tabs = PaneTabs(TABS, id="tabs")
        self._empty_state_text = Static(id="empty-state", markup=False)
        self._top_row = Horizontal(id="top", classes="-shown")
        self._ensemble_pane = EnsemblePane(session.config.screen.columns)
        self._nodes_pane = NodesPane()

        self._lessons: LessonPanel | None = None
        if session.settings.lessons and injector is not None:
            self._lessons = panel.LessonPanel(session, injector)

    def compose(self) -> ComposeResult:
        yield self._banner
        yield self._tabs
        yield self._empty_state_text
        with Vertical(id="panes"), self._top_row:
            yield self._ensemble_pane
            yield self._nodes_pane
        if self._lessons is not None:
            yield self._lessons
        yield KeyBar()

    def on_mount(self) -> None:
        self._set_size_classes(get_app(self).size)  # the first frame can be painted before the first resize
        self.add_cleanup(self._painter.subscribe(self._paint))
        if self._empty_state is None:
            self.set_focus(self._ensemble_pane.grid)  # Widget.focus would wait behind keys that were typed ahead
        self._notify_config_problems()
        self.call_after_refresh(self._finish_startup)

    def _notify_config_problems(self) -> None:
        if self._ensemble_pane.warnings:
            self.notify(self._ensemble_pane.warnings[0], severity="warning", timeout=20, markup=False)
        if warnings := self._session.config.warnings:
            message = warnings[0]
            if len(warnings) > 1:
                message += f"\n{len(warnings) - 1} more. Run zktui status to list them."
            self.notify(message, severity="warning", timeout=20, markup=False)
        if reason := self._session.config.guard_error_reason(self._session.context.name):
            self.notify(reason, severity="error", timeout=20, markup=False)

    async def on_unmount(self) -> None:
        await self._diagnosis.close()

    # -- the lower panes, whose imports and styles would delay the first frame

    async def _finish_startup(self) -> None:
        """Add the lower panes, and start the scan for unfinished runs, after the first frame."""
        if self.is_being_removed or not self.is_attached:  # A signal may have ended the app meanwhile.
            self._started.set()
            return
        try:
            await self.mount(self._log_pane, self._znode_pane, self._checks_pane, after=self._top_row)
        finally:
            self._started.set()
        with self.catch_errors("finish the start"):
            self._paint(self._painter.view)
            self._warn_of_unfinished_drills()

    async def wait_until_started(self) -> None:
        """Wait until all panes exist. The app holds back input until then, because a key may need any of them."""
        if not self._started.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(self._started.wait(), START_TIMEOUT)

    @cached_property
    def _log_pane(self) -> LogPane:
        return LogPane(self._session, id="logs", title_key="2", logs=self._session.log_tap)

    @cached_property
    def _znode_pane(self) -> ZnodePane:
        return ZnodePane(self._session, id="znodes")

    @cached_property
    def _checks_pane(self) -> ChecksPane:
        return ChecksPane(self._session, id="checks")

    # -- ensemble selection

    @property
    def ensemble(self) -> EnsembleView | None:
        """The ensemble that is displayed."""
        return self._resolve_ensemble(self._painter.view)

    def select_ensemble(self, key: EnsembleKey) -> None:
        self._selected_key = key
        self._paint(self._painter.view)

    def _resolve_ensemble(self, view: ClusterView) -> EnsembleView | None:
        """Return the selected ensemble, or one that was recreated under the same name, or else the first."""
        key = self._selected_key
        if selected := view.get_ensemble(key):
            return selected
        if key is not None:
            for ensemble in view.ensembles:
                if ensemble.key.namespace == key.namespace and ensemble.key.name == key.name:
                    return ensemble
        return next(iter(view.ensembles), None)

    # -- painting

    def _paint(self, view: ClusterView) -> None:
        ensemble = self._resolve_ensemble(view)
        if ensemble is not None and ensemble.key != self._selected_key:
            self._selected_key = ensemble.key
            self.refresh_bindings()

        session = self._session
        with self.catch_errors("paint the banner"):
            self._diagnosis.update(view, self._selected_key, self._operation_runner.restarting)
            self._paint_banner(view, ensemble)
        self._start_due_scan(view)
        self._show_empty_state(find_empty_state(view, session.context, session.settings, self._other_ensembles))

        # Each pane has its own boundary, so that the others keep updating if one fails.
        with self._ensemble_pane.catch_errors("show"):
            history = self._diagnosis.load.get_history(self._selected_key)
            self._ensemble_pane.pod_events = self._diagnosis.pod_events
            self._ensemble_pane.show(view, ensemble, history, tabbed=self.has_class("-tabbed"))
        with self._nodes_pane.catch_errors("show"):
            self._nodes_pane.show(view, ensemble)
        self._fit_top_row(view)

        if not self._started.is_set():
            return
        first_seen = self._diagnosis.first_seen
        with self._log_pane.catch_errors("show"):
            stale_since = describe_logs_stale_since(view, first_seen)
            self._log_pane.problems = self._diagnosis.problems.get(ensemble.key, ()) if ensemble is not None else ()
            self._log_pane.show(ensemble, stale_since, describe_unresponsive_since(view, ensemble, first_seen))
        with self._znode_pane.catch_errors("show"):
            stale_since = describe_znodes_stale_since(view, ensemble, first_seen) if ensemble else ""
            self._znode_pane.show(ensemble, stale_since)
        with self._checks_pane.catch_errors("show"):
            self._checks_pane.show(ensemble, has_run=self._has_run(ensemble))
        self._update_lesson()

    def _has_run(self, ensemble: EnsembleView | None) -> bool | None:
        """Return whether any process is changing the cluster, or None if that is not known yet."""
        if ensemble is None or not self._first_scan_done:
            return None
        has_operation = self._operation_runner.active_run is not None
        return has_operation or self._diagnosis.activity.is_changing(ensemble.key.namespace)

    def on_screen_suspend(self) -> None:
        self._update_lesson()

    def _update_lesson(self) -> None:
        if self._lessons is not None and (ensemble := self.ensemble) is not None:
            with self._lessons.catch_errors("check the step"):
                screen_name = type(get_app(self).screen).__name__
                checked = {chapter: result.at for chapter, result in self._checks_pane.results.items()}
                self._lessons.update_progress(
                    self._painter.view, ensemble, screen_name=screen_name, checked=checked, znode=self._znode_pane.value
                )

    def _paint_banner(self, view: ClusterView, ensemble: EnsembleView | None) -> None:
        session = self._session
        self._banner.paint(
            view,
            ensemble,
            session.context,
            activity=self._diagnosis.activity,
            first_seen=self._diagnosis.first_seen,
            read_only=session.settings.read_only,
            tabbed=self.has_class("-tabbed"),
            diagnosis=self._diagnosis.problems,
        )

    def _show_empty_state(self, state: EmptyState | None) -> None:
        if state == self._empty_state:
            return
        if _is_not_found(state) and not _is_not_found(self._empty_state) and not self._session.settings.all_namespaces:
            self.run_worker(self._find_other_ensembles, name="main: other namespaces", group="others", exclusive=True)
        self._empty_state = state
        self.set_class(state is not None, "-empty")
        self.refresh_bindings()

        if state is not None:
            self.set_focus(None)
            lines: list[Content] = [to_content(Span(state.headline, state.tone)), Content("")]
            lines += [to_content(line) for line in state.lines]
            if not self._session.settings.served:
                lines += [Content(""), to_content("Press ", Span("K", Tone.KEY), " to switch context or namespace.")]
            self._empty_state_text.update(Content("\n").join(lines))
        elif self.focused is None:
            self._ensemble_pane.grid.focus()

    async def _find_other_ensembles(self) -> None:
        self._other_ensembles = await find_other_ensembles(self._session.cluster, self._session.context.namespace)
        self._paint(self._painter.view)

    def _fit_top_row(self, view: ClusterView) -> None:
        """Size the upper panes to their rows, up to a third of the screen. As a tab, the nodes get the spare lines."""
        top = self._top_row
        members = self._ensemble_pane
        is_tabbed = self.has_class("-tabbed")
        is_zoomed = self.has_class("-zoomed")

        if is_tabbed or is_zoomed:
            top.styles.clear_rule("height")
        else:
            node_lines = len(view.nodes) + 3 + self._nodes_pane.full_name_height
            needed = max(members.lines_needed, node_lines)
            limit = max(11, self.size.height // 3)
            top.styles.height = max(9, min(needed, limit))

        if is_tabbed and not is_zoomed:
            members.styles.height = members.lines_needed
        else:
            members.styles.clear_rule("height")

    # -- the runs of other processes

    def _start_due_scan(self, view: ClusterView) -> None:
        # The scan imports the maintenance code, so the first one waits until the members have been polled.
        if not self._may_scan:
            self._may_scan = self._started.is_set() and bool(view.ensembles) and all(map(_is_polled, view.ensembles))
        if self._may_scan and self._run_scanner.claim_scan(view):
            self.run_worker(self._scan_unfinished_runs, name="main: unfinished runs", group="unfinished")

    async def _scan_unfinished_runs(self) -> None:
        """Show the unfinished runs that the first scan finds, unless another screen is open by then."""
        await self._run_scanner.scan()
        if not self._first_scan_done and self._run_scanner.activity.unfinished_runs and self.is_current:
            self.action_unfinished()
        self._first_scan_done = True
        self.refresh_bindings()
        self._paint(self._painter.view)

    def _warn_of_unfinished_drills(self) -> None:
        """Warn once, at startup, of interrupted storage drills, which may be why a StatefulSet is missing."""
        for drill in list_unfinished_drills(self._session.settings.state_dir, self._session.context):
            if not drill.is_running:
                message = f"A storage drill of {drill.namespace}/{drill.name} was interrupted. Press : to finish it."
                self.notify(message, severity="warning", timeout=20, markup=False)

    def on_screen_resume(self, event: events.ScreenResume) -> None:
        """Scan again after another screen closes, because a run may have been resumed or left there."""
        if not self._started.is_set():
            event.refresh_styles = False  # the styles have just been applied
        self._run_scanner.request_scan()
        self._start_due_scan(self._painter.view)

    # -- layout

    def _set_size_classes(self, size: Size) -> None:
        min_width, min_height = MIN_SPLIT_SIZE
        self.set_class(size.width < min_width or size.height < min_height, "-tabbed")
        self.set_class(size.width >= WIDE_WIDTH, "-wide")
        self.set_class(size.height >= TALL_HEIGHT, "-tall")

    def on_resize(self, event: events.Resize) -> None:
        self._set_size_classes(event.size)
        self._update_pane_visibility()
        self._paint(self._painter.view)

    def on_descendant_focus(self) -> None:
        pane = self._get_focused_pane_id()
        if pane:
            self._active_pane = pane
            self._update_pane_visibility()

    def _get_focused_pane_id(self) -> str:
        names = ("ensemble", "nodes", "logs", "znodes", "checks")
        chain = self.focused.ancestors_with_self if self.focused is not None else ()
        return next((node.id for node in chain if node.id in names), "")

    def _update_pane_visibility(self) -> None:
        """Show only the active pane when tabbed or zoomed. The checks pane always replaces all the others."""
        if self._active_pane != "checks":
            self._pane_before_checks = self._active_pane
        self.set_class(self._active_pane == "checks", "-checking")
        if self._active_pane == "znodes":
            self.add_class("-browsing")  # stays, so that the panes do not move with each change of focus

        in_top_row = self._active_pane in ("ensemble", "nodes")
        self.query_one("#top").set_class(in_top_row, "-shown")
        for name in ("logs", "znodes", "ensemble", "nodes"):
            self.query(f"#{name}").set_class(name == self._active_pane, "-shown")
        self._tabs.set_active("ensemble" if in_top_row else self._active_pane)

    def on_pane_tabs_selected(self, event: PaneTabs.Selected) -> None:
        self.action_focus_pane(event.name)

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "look_elsewhere":  # shows K in the footer, which otherwise has no room for it
            return self._empty_state is not None and not self._session.settings.served
        if action == "unfinished":
            return bool(self._run_scanner.activity.unfinished_runs)
        if action == "other_run":
            return bool(self._run_scanner.activity.active_runs)
        if action == "ensembles":
            return len(self._painter.view.ensembles) > 1

        if action == "zoom" and self._active_pane == "checks":
            return False
        if action == "lesson":
            return self._lessons is not None
        if action == "budget":
            return self.ensemble is not None and bool(self.ensemble.budgets)

        if action == "details":
            return self.focused in (self._ensemble_pane.grid, self._nodes_pane.grid)
        if action == "member_logs":
            return self.focused is self._ensemble_pane.grid
        if action == "shell":
            return self.focused is self._ensemble_pane.grid and self._session.settings.allows_shell
        if action == "restart":
            return self.focused is self._ensemble_pane.grid and self._can_restart
        if action in ("focus_pane", "zoom", "maintain", "dashboard", "incident", "problems"):
            return self._empty_state is None
        return True

    def action_focus_pane(self, name: str) -> None:
        self._active_pane = name
        self._update_pane_visibility()
        match name:
            case "ensemble":  # Widget.focus is deferred, so a quick Enter or m would act on the other table
                self.set_focus(self._ensemble_pane.grid)
            case "nodes":
                self.set_focus(self._nodes_pane.grid)
            case "logs":
                self._log_pane.focus()
            case "checks":
                self._checks_pane.focus()
            case _:
                self._znode_pane.focus()

    def on_checks_pane_close_requested(self, event: ChecksPane.CloseRequested) -> None:
        event.stop()
        self.action_focus_pane(self._pane_before_checks)

    def get_palette_commands(self) -> Iterable[Command]:
        """Yield this screen's palette commands that need no key binding."""
        if self._empty_state is not None:  # without an ensemble, offer to deploy one
            yield from self._iter_operation_commands(ensemble=None)
            return

        if (pod := self._selected_member) is not None:
            yield from self._iter_member_commands(pod)
        node = self._painter.view.get_node(self.selected_node)
        if node is not None and not self._session.settings.read_only:
            cordon = partial(self._open_details, node, asks_cordon=True)
            yield Command(f"Cordon {node.name}", "The selected node. Its pods keep running", cordon)
        yield from self._iter_check_commands()
        yield from self._iter_operation_commands(self.ensemble)

    def _iter_member_commands(self, pod: Pod) -> Iterable[Command]:
        """Yield the commands of `MEMBER_ACTIONS`. Unlike their keys, they work whichever pane has the focus."""
        if self._can_restart:
            restart = partial(self._review_restart, pod)
            line = command_hints.format_restart(pod.namespace, pod.name)
            yield Command(f"Restart {pod.name}", "Restart the selected member (R)", restart, command_line=line)
        if self._session.settings.allows_shell:
            shell = partial(self._open_shell, pod)
            yield Command(f"Shell in {pod.name}", "Open a shell in its container (t)", shell)

    def _iter_check_commands(self) -> Iterable[Command]:
        key = self.ensemble.key if self.ensemble is not None else None
        flags = ("--ensemble", key.name) if key is not None else ()
        line = command_hints.format_zktui("check", *flags, namespace=key.namespace if key is not None else "")
        yield ViewCommand(
            "Run all checks", "Look for risks in the setup", self._make_check_command(), command_line=line
        )
        for chapter in Chapter:
            title = f"Run checks: {int(chapter)} {chapter.title}"
            run_chapter = self._make_check_command(chapter)
            yield ViewCommand(title, "", run_chapter, command_line=f"{line} {int(chapter)}", is_minor=True)

    def _iter_operation_commands(self, ensemble: EnsembleView | None) -> Iterable[Command]:
        return iter_operation_commands(
            get_app(self),
            self._session,
            self._painter,
            self._diagnosis,
            runner=self._operation_runner,
            ensemble_view=ensemble,
        )

    def _make_check_command(self, *chapters: Chapter) -> Callable[[], None]:
        def run_checks() -> None:
            self.action_focus_pane("checks")
            self._checks_pane.run_checks(chapters)

        return run_checks

    async def action_look_elsewhere(self) -> None:
        await get_app(self).run_action("contexts")

    def action_zoom(self) -> None:
        self.toggle_class("-zoomed")
        self._fit_top_row(self._painter.view)

    def action_maintain(self) -> None:
        ensemble = self.ensemble
        if ensemble is None:
            return
        open_wizard(get_app(self), self._session, ensemble.key, cursor_node=self.selected_node)

    def action_unfinished(self) -> None:
        get_app(self).push_screen(UnfinishedScreen(self._session, self._run_scanner.runs))

    def action_other_run(self) -> None:
        self.action_unfinished()

    def action_runs(self, run_id: str = "") -> None:
        get_app(self).push_screen(RunsScreen(self._session, initial_run_id=run_id), self._show_run_logs)

    def on_run_requested(self, event: RunRequested) -> None:
        event.stop()
        self.action_runs(event.run_id)

    def _show_run_logs(self, run: PastRun | None) -> None:
        """Show what the members logged during a past run."""
        if run is not None and self._empty_state is None:
            self.action_focus_pane("logs")
            self._log_pane.show_run(run.id, run.started_at, run.paths)

    def action_ensembles(self) -> None:
        def on_chosen(key: EnsembleKey | None) -> None:
            if key is not None:
                self.select_ensemble(key)

        get_app(self).push_screen(
            EnsemblesScreen(self._painter, self._selected_key, lambda: self._diagnosis.problems), on_chosen
        )

    def action_problems(self) -> None:
        get_app(self).push_screen(ProblemsScreen(self._painter, self._selected_key, lambda: self._diagnosis.problems))

    def on_grid_row_chosen(self, event: Grid.RowChosen) -> None:
        event.stop()
        self.action_details()

    def _get_object_under_cursor(self) -> Pod | Node | None:
        """Return the member's pod or the node under the cursor."""
        view = self._painter.view
        for grid, objects in ((self._ensemble_pane.grid, view.pods), (self._nodes_pane.grid, view.nodes)):
            if self.focused is grid:
                return next((obj for obj in objects if obj.uid == grid.cursor_uid), None)
        return None

    @property
    def selected_node(self) -> str:
        """The node under the cursor if the nodes are focused, and otherwise the node of the selected member, or ""."""
        if self._active_pane == "nodes":
            return self._nodes_pane.grid.cursor_name
        pod = self._selected_member
        return pod.node if pod is not None else ""

    @property
    def _selected_member(self) -> Pod | None:
        uid = self._ensemble_pane.grid.cursor_uid
        return next((pod for pod in self._painter.view.pods if pod.uid == uid), None)

    def action_details(self) -> None:
        if (subject := self._get_object_under_cursor()) is not None:
            self._open_details(subject)

    def action_member_logs(self) -> None:
        if (pod := self._get_object_under_cursor()) is not None:
            self._log_pane.show_member(pod.name)
            self.action_focus_pane("logs")

    def action_shell(self) -> None:
        if isinstance(pod := self._get_object_under_cursor(), Pod):
            self._open_shell(pod)

    def _open_shell(self, pod: Pod) -> None:
        if self.ensemble is not None:
            open_shell(get_app(self), self._session, self.ensemble.ensemble, pod)

    @property
    def _can_restart(self) -> bool:
        return self._session.objects is not None and not self._session.settings.read_only

    def action_restart(self) -> None:
        if isinstance(pod := self._get_object_under_cursor(), Pod):
            self._review_restart(pod)

    def _review_restart(self, pod: Pod) -> None:
        session = self._session
        view = self.ensemble
        if view is None or session.restarts is None:
            return
        operation = RestartOperation(session.restarts, view.ensemble, pod.name)
        screen = OperationScreen(session, self._painter, self._diagnosis, self._operation_runner, operation, view.key)
        get_app(self).push_screen(screen)

    def action_budget(self) -> None:
        """Show the details of the ensemble's PDBs. If there are several, closing one reveals the next."""
        ensemble = self.ensemble
        if ensemble is None:
            return
        for budget in reversed(ensemble.budgets):
            self._open_details(budget)

    def _open_details(self, subject: Pod | Node | DisruptionBudget, *, asks_cordon: bool = False) -> None:
        on_restart = partial(self._review_restart, subject) if isinstance(subject, Pod) and self._can_restart else None
        screen = DetailsScreen(
            self._session, self._painter, subject, self._diagnosis, asks_cordon=asks_cordon, on_restart=on_restart
        )
        get_app(self).push_screen(screen)

    def action_dashboard(self) -> None:
        load = self._diagnosis.load
        if (history := load.get_history(self._selected_key)) is not None:
            get_app(self).push_screen(DashboardScreen(self._session, self._painter, load, history))

    def action_incident(self) -> None:
        self._log_pane.open_incident(show_pane=lambda: self.action_focus_pane("logs"))

    def action_lesson(self, command: str) -> None:
        if self._lessons is not None:
            self._lessons.run_command(command)

    def action_toggle_time_zone(self) -> None:
        timestamp = self._painter.view.timestamp
        configured = self._session.config.screen.time_zone
        if timezone.get_zone_abbreviation(timestamp) != timezone.UTC:
            timezone.set_zone(timezone.UTC)
        else:
            timezone.set_zone("" if configured == timezone.UTC else configured)
        self._log_pane.log_view.repaint()
        self._paint(self._painter.view)
        self.notify(f"Time zone: {timezone.get_zone_abbreviation(timestamp)}", timeout=2, markup=False)


def _is_polled(ensemble: EnsembleView) -> bool:
    """Return whether every running member has responded or has a known error."""
    reports = (member.report for member in ensemble.members if member.pod.phase == "Running")
    return all(report.mode is not ServerMode.UNKNOWN or report.error for report in reports)


def _is_not_found(state: EmptyState | None) -> bool:
    return state is not None and state.reason is EmptyReason.NOT_FOUND
