"""The main screen: banner, ensemble and nodes, logs, znodes; checks in their place; keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, ClassVar

from textual import events
from textual.app import ComposeResult, SystemCommand
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Static

from zktui.core import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import FaultInjector
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.maintenance.model.run import UnfinishedRun
from zktui.operations.checks.model import Chapter
from zktui.session import Session
from zktui.tui.checks.pane import ChecksPane
from zktui.tui.ensemble.alerts import Helpers, old_logs, old_znodes, silences
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.empty_state import Situation, situation
from zktui.tui.ensemble.history import Trends
from zktui.tui.ensemble.members import EnsemblePane
from zktui.tui.ensemble.nodes import NodesPane
from zktui.tui.logs.backfill_export import RunWanted
from zktui.tui.logs.pane import LogPane
from zktui.tui.operations.palette import work_commands
from zktui.tui.operations.task import Works
from zktui.tui.screens.pane_tabs import TabLine
from zktui.tui.support import timezone
from zktui.tui.support.app_access import app_of
from zktui.tui.support.member_problems import Onsets
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import flag
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.widgets.table import Grid
from zktui.tui.znodes.pane import ZnodePane

WIDE = (100, 30)
"""Columns and lines from which all panes are shown at once; below, they are tabs."""
TALL = 50
"""Lines from which the logs get twice as many as the znodes."""
PANES = Binding.Group("Panes")
TABS = (("ensemble", "1 Ensemble"), ("logs", "2 Logs"), ("znodes", "3 Znodes"), ("checks", "4 Checks"))


if TYPE_CHECKING:
    from zktui.maintenance.report.archive import PastRun
    from zktui.tui.tour.panel import LessonPanel


class MainScreen(Fed, Screen[None]):
    """Shows the chosen ensemble of the newest view; panes keep cursor, filter and scroll to themselves."""

    SUBJECT = "The main screen"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("greater_than_sign", "lesson('next')", "Next lesson", key_display=">"),
        Binding("less_than_sign", "lesson('back')", "Back", key_display="<"),
        Binding("ctrl+t", "lesson('hide')", "Hide lesson"),
        Binding("ctrl+y", "lesson('copy')", "Copy kubectl's line", show=False),
        Binding("exclamation_mark", "lesson('cause')", "Cause the incident", show=False),
        Binding("m", "maintain", "Maintain"),
        Binding("u", "unfinished", "Unfinished run"),
        Binding("enter", "details", "Details", show=False),
        Binding("z", "zoom", "Zoom"),
        Binding("e", "ensembles", "Ensembles"),
        Binding("1", "focus_pane('ensemble')", "Ensemble", group=PANES),
        Binding("2", "focus_pane('logs')", "Logs", group=PANES),
        Binding("3", "focus_pane('znodes')", "Znodes", group=PANES),
        Binding("4", "focus_pane('checks')", "Checks", group=PANES),
        Binding("5", "runs", "Runs", group=PANES),
        Binding("r", "runs", "Runs", show=False),
        Binding("n", "focus_pane('nodes')", "Nodes", group=PANES),
        Binding("H", "history", "History", show=False),
        Binding("B", "budget", "Budget", show=False),
        Binding("K", "app.contexts", "Context, namespace", show=False),
        Binding("Z", "zone", "Local time or UTC", show=False),
        Binding("tab", "app.focus_next", "Next pane", show=False),
        Binding("shift+tab", "app.focus_previous", "Previous pane", show=False),
    ]
    DEFAULT_CSS = """
    MainScreen {
        layout: vertical;
        #top { height: 9; }
        #nodes { border-left: solid $border-blurred; }
        #nodes:focus-within { border-left: solid $primary; }
        #ensemble { width: 41fr; }
        #nodes { width: 19fr; }
        #panes { height: 1fr; }
        &.-tall #logs { height: 2fr; }
        #situation { height: 1fr; padding: 2 4; display: none; }
        #tabs, #checks { display: none; }
        &.-checking { #top, #logs, #znodes { display: none; } #checks { display: block; } }
        &.-nothing { #situation { display: block; } #panes, #tabs { display: none; } }
        &.-zoomed, &.-tabbed {
            #top, #logs, #znodes { display: none; }
            #top.-shown { display: block; height: 1fr; }
            #logs.-shown, #znodes.-shown { display: block; }
        }
        &.-zoomed #top > * { display: none; }
        &.-zoomed #top > .-shown { display: block; width: 1fr; border-left: none; }
        &.-tabbed {
            #tabs { display: block; }
            #top { layout: vertical; }
            #ensemble, #nodes { width: 1fr; border-left: none; }
        }
        &.-tabbed.-nothing #tabs { display: none; }
    }
    """

    def __init__(self, session: Session, painter: Painter, works: Works, breaker: FaultInjector | None = None) -> None:
        super().__init__()
        self._session = session
        self._works = works
        self._painter = painter
        self._chosen: EnsembleKey | None = None
        self._situation: Situation | None = None
        self._tab = self._before_checks = "ensemble"
        self._unfinished: tuple[UnfinishedRun, ...] = ()
        self._stands = False
        """The first frame was drawn."""
        self._looked = False
        """Somebody was asked for unfinished runs."""
        self._shown = False
        """What the first answer told of them was shown."""
        self._onsets = Onsets()
        self._trends = Trends()
        self._banner = Banner(id="banner")
        flag(self._banner, session.config.resolve_context(session.context.context).banner)
        self._tabs = TabLine(TABS, id="tabs")
        self._words = Static(id="situation", markup=False)
        self._top = Horizontal(id="top", classes="-shown")
        self._ensemble_pane = EnsemblePane(session.config.screen.columns)
        self._nodes_pane = NodesPane()
        self._log_pane = LogPane(session, id="logs")
        self._znode_pane = ZnodePane(session, id="znodes")
        self._checks_pane = ChecksPane(session, id="checks")
        self._lessons: LessonPanel | None = None
        if session.settings.lessons and breaker is not None:
            from zktui.tui.tour import panel  # noqa: PLC0415  # for a learner alone

            self._lessons = panel.LessonPanel(session, breaker)

    def compose(self) -> ComposeResult:
        yield self._banner
        yield self._tabs
        yield self._words
        with Vertical(id="panes"):
            with self._top:
                yield self._ensemble_pane
                yield self._nodes_pane
            yield self._log_pane
            yield self._znode_pane
            yield self._checks_pane
        if self._lessons is not None:
            yield self._lessons
        yield KeyBar()

    def on_mount(self) -> None:
        self.until_removed(self._painter.watch(self._paint))
        self._ensemble_pane.grid.focus()
        for words in self._ensemble_pane.warnings[:1]:
            self.notify(words, severity="warning", timeout=20, markup=False)
        if warnings := self._session.config.warnings:
            more = f"\n{len(warnings) - 1} more: zktui status names them." if warnings[1:] else ""
            self.notify(f"{warnings[0]}{more}", severity="warning", timeout=20, markup=False)
        if reason := self._session.config.guard_error_reason(self._session.context.context):
            self.notify(reason, severity="error", timeout=20, markup=False)
        self.call_after_refresh(self.guarded(self._fill))

    def _fill(self) -> None:
        """The members stand. Logs, znodes and unfinished runs each load code, and would have held them up."""
        self._stands = True
        self._paint(self._painter.view)
        self._tell_of_drills()

    # -- which ensemble

    @property
    def ensemble(self) -> EnsembleView | None:
        """The ensemble that is shown."""
        return self._pick(self._painter.view)

    def switch(self, key: EnsembleKey) -> None:
        """Show this ensemble from now on."""
        self._chosen = key
        self._paint(self._painter.view)

    def _pick(self, view: ClusterView) -> EnsembleView | None:
        """The chosen one; the same name when it was deleted and recreated; else the first."""
        found = view.get_ensemble(self._chosen)
        if found is None and self._chosen is not None:
            name = self._chosen[:2]
            found = next((e for e in view.ensembles if e.key[:2] == name), None)
        return found or next(iter(view.ensembles), None)

    # -- painting

    def _paint(self, view: ClusterView) -> None:
        ensemble = self._pick(view)
        if ensemble is not None and ensemble.key != self._chosen:
            self._chosen = ensemble.key
            self.refresh_bindings()
        session = self._session
        with self.containing("paint the banner"):
            self._paint_banner(view, ensemble)
        # What drives runs is loaded for it: the members come first.
        if self._stands and not self._looked and view.ensembles and all(map(_asked, view.ensembles)):
            self._looked = True
            self._look_soon()
        self._say(situation(view, session.context, session.settings))
        # Each by itself: where one fails the others still tell of the ensemble.
        with self._ensemble_pane.containing("show"):
            self._ensemble_pane.show(view, ensemble, figures=not self.has_class("-tabbed"))
        with self._nodes_pane.containing("show"):
            self._nodes_pane.show(view, ensemble)
        self._fit_top(view)
        if not self._stands:
            return
        with self._log_pane.containing("show"):
            old = old_logs(view, self._onsets)
            self._log_pane.show(ensemble, old, silences(view, ensemble, self._onsets))
        with self._znode_pane.containing("show"):
            self._znode_pane.show(ensemble, old_znodes(view, ensemble, self._onsets) if ensemble else "")
        with self._checks_pane.containing("show"):
            self._checks_pane.show(ensemble)
        self._teach()

    def on_screen_suspend(self) -> None:
        self._teach()

    def _teach(self) -> None:
        if self._lessons is not None and (ensemble := self.ensemble) is not None:
            with self._lessons.containing("check the step"):
                top = type(app_of(self).screen).__name__
                checked = {chapter: looked.at for chapter, looked in self._checks_pane.findings.items()}
                self._lessons.see(self._painter.view, ensemble, top, checked, self._znode_pane.value)

    def _paint_banner(self, view: ClusterView, ensemble: EnsembleView | None) -> None:
        session = self._session
        engine = session.engine
        self._onsets.see(view)
        self._trends.see(view)
        self._banner.paint(
            view,
            ensemble,
            session.context,
            Helpers(
                engine.run if engine is not None else None,
                frozenset(name for run in self._unfinished for name in run.members_down),
            ),
            self._onsets,
            read_only=session.settings.read_only,
            tabbed=self.has_class("-tabbed"),
            unfinished=len(self._unfinished),
        )

    def _say(self, now: Situation | None) -> None:
        if now == self._situation:
            return
        self._situation = now
        self.set_class(now is not None, "-nothing")
        if now is not None:
            self.set_focus(None)
            words: list[Content] = [content(Piece(now.headline, now.tone)), Content("")]
            words += [content(line) for line in now.lines]
            self._words.update(Content("\n").join(words))
        elif self.focused is None:
            self._ensemble_pane.grid.focus()

    def _fit_top(self, view: ClusterView) -> None:
        """The upper panes take what their rows need, within a third of the screen."""
        rows = max(self._ensemble_pane.lines_needed, len(view.nodes) + 2)
        height = max(8, min(rows, max(9, self.size.height // 3)))
        top = self._top
        wanted = None if self.has_class("-tabbed") or self.has_class("-zoomed") else height
        if wanted is None:
            top.styles.clear_rule("height")
        else:
            top.styles.height = wanted

    # -- runs that nobody drives

    def _look_soon(self) -> None:
        self.run_worker(self._look, name="main: unfinished runs", exclusive=True, group="unfinished")

    async def _look(self) -> None:
        """Find out which runs are not over. What is found first is shown, unless another screen is open by then."""
        found = await self._session.maintenance.list_unfinished()
        show, self._shown = not self._shown, True
        if found != self._unfinished:
            self._unfinished = found
            self.refresh_bindings()
            self._paint(self._painter.view)
        if show and found and self.is_current:
            self.action_unfinished()

    def _tell_of_drills(self) -> None:
        """Once, at the start: a StatefulSet may be missing for no other reason than such a drill."""
        from zktui.operations.drills.storage_recovery import list_unfinished_drills  # noqa: PLC0415  # the first paint does not pay for it

        for which in list_unfinished_drills(self._session.settings.state_dir, self._session.context):
            if not which.is_running:
                words = f"A storage drill of {which.namespace}/{which.name} was cut off. : offers its end."
                self.notify(words, severity="warning", timeout=20, markup=False)

    def on_screen_resume(self, event: events.ScreenResume) -> None:
        """Something was closed: a run may have been resumed, or left."""
        if not self._stands:
            event.refresh_styles = False  # they were applied a moment ago
        if self._looked:
            self._look_soon()

    # -- layout

    def on_resize(self, event: events.Resize) -> None:
        tabbed = event.size.width < WIDE[0] or event.size.height < WIDE[1]
        self.set_class(tabbed, "-tabbed")
        self.set_class(event.size.height >= TALL, "-tall")
        self._reveal()
        self._paint(self._painter.view)

    def on_descendant_focus(self) -> None:
        pane = self._pane_of_focus()
        if pane:
            self._tab = pane
            self._reveal()

    def _pane_of_focus(self) -> str:
        names = ("ensemble", "nodes", "logs", "znodes", "checks")
        chain = self.focused.ancestors_with_self if self.focused is not None else ()
        return next((node.id for node in chain if node.id in names), "")

    def _reveal(self) -> None:
        """In tabs or zoomed, only the pane with the focus is shown; the checks always take the place of all others."""
        if self._tab != "checks":
            self._before_checks = self._tab
        self.set_class(self._tab == "checks", "-checking")
        top = self._tab in ("ensemble", "nodes")
        shown = {"top": top, "logs": self._tab == "logs", "znodes": self._tab == "znodes"}
        shown |= {"ensemble": self._tab == "ensemble", "nodes": self._tab == "nodes"}
        for name, on in shown.items():
            self.query_one(f"#{name}").set_class(on, "-shown")
        self._tabs.choose("ensemble" if top else self._tab)

    def on_tab_line_chosen(self, event: TabLine.Chosen) -> None:
        self.action_focus_pane(event.name)

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "unfinished":
            return bool(self._unfinished)
        if action == "ensembles":
            return len(self._painter.view.ensembles) > 1
        if action == "zoom" and self._tab == "checks":
            return False
        if action == "lesson":
            return self._lessons is not None
        if action == "budget":
            return self.ensemble is not None and bool(self.ensemble.budgets)
        if action == "details":
            return self._subject() is not None
        if action in ("focus_pane", "zoom", "maintain", "history"):
            return self._situation is None
        return True

    def action_focus_pane(self, name: str) -> None:
        self._tab = name
        self._reveal()
        match name:
            case "ensemble":
                self._ensemble_pane.grid.focus()
            case "nodes":
                self._nodes_pane.grid.focus()
            case "logs":
                self._log_pane.focus()
            case "checks":
                self._checks_pane.focus()
            case _:
                self._znode_pane.focus()

    def on_checks_pane_left(self, event: ChecksPane.Left) -> None:
        event.stop()
        self.action_focus_pane(self._before_checks)

    def commands(self) -> Iterable[SystemCommand]:
        """What the command palette offers here beside the keys."""
        if self._situation is not None:  # where there is no ensemble yet, one can be made
            yield from work_commands(app_of(self), self._session, self._painter, self._works, None)
            return
        yield SystemCommand("Run all checks", "the tutorial's chapters, member by member", self._checking())
        for chapter in Chapter:
            name = f"Run checks: {int(chapter)} {chapter.title}"
            yield SystemCommand(name, command_hints.format_zktui("check", str(int(chapter))), self._checking(chapter))

        yield from work_commands(app_of(self), self._session, self._painter, self._works, self.ensemble)

    def _checking(self, *chapters: Chapter) -> Callable[[], None]:
        def check() -> None:
            self.action_focus_pane("checks")
            self._checks_pane.run(chapters)

        return check

    def action_zoom(self) -> None:
        self.toggle_class("-zoomed")
        self._fit_top(self._painter.view)

    def action_maintain(self) -> None:
        ensemble = self.ensemble
        if ensemble is None:
            return
        # Imported at first use: the first paint does not pay for the wizard.
        from zktui.tui.maintenance import open_wizard  # noqa: PLC0415

        open_wizard(app_of(self), self._session, ensemble.key)

    def action_unfinished(self) -> None:
        from zktui.tui.maintenance.unfinished import UnfinishedScreen  # noqa: PLC0415  # likewise

        app_of(self).push_screen(UnfinishedScreen(self._session, self._unfinished))

    def action_runs(self, run: str = "") -> None:
        from zktui.tui.reports.screen import RunsScreen  # noqa: PLC0415  # likewise

        app_of(self).push_screen(RunsScreen(self._session, chosen=run), self._show_logs_of)

    def on_run_wanted(self, event: RunWanted) -> None:
        event.stop()
        self.action_runs(event.run)

    def _show_logs_of(self, run: PastRun | None) -> None:
        """What the members logged while a past run was under way."""
        if run is not None and self._situation is None:
            self.action_focus_pane("logs")
            self._log_pane.show_run(run.id, run.started_at, run.paths)

    def action_ensembles(self) -> None:
        from zktui.tui.ensemble.picker import EnsemblesScreen  # noqa: PLC0415  # likewise

        def chosen(key: EnsembleKey | None) -> None:
            if key is not None:
                self.switch(key)

        app_of(self).push_screen(EnsemblesScreen(self._painter, self._chosen), chosen)

    def on_grid_chosen(self, event: Grid.Chosen) -> None:
        event.stop()
        self.action_details()

    def _subject(self) -> Pod | Node | None:
        """The member's pod, or the node, under the cursor."""
        view = self._painter.view
        for grid, known in ((self._ensemble_pane.grid, view.pods), (self._nodes_pane.grid, view.nodes)):
            if self.focused is grid:
                return next((one for one in known if one.uid == grid.cursor_uid), None)
        return None

    def action_details(self) -> None:
        if (subject := self._subject()) is not None:
            self._open(subject)

    def action_budget(self) -> None:
        """Where there are several, closing one shows the next."""
        for budget in reversed(self.ensemble.budgets if self.ensemble is not None else ()):
            self._open(budget)

    def _open(self, subject: Pod | Node | DisruptionBudget) -> None:
        from zktui.tui.ensemble.details import DetailsScreen  # noqa: PLC0415  # likewise

        app_of(self).push_screen(DetailsScreen(self._session, self._painter, subject))

    def action_history(self) -> None:
        from zktui.tui.ensemble.history import HistoryScreen  # noqa: PLC0415  # likewise

        if self.ensemble is not None:
            app_of(self).push_screen(HistoryScreen(self._session, self._painter, self.ensemble, self._trends))

    def action_lesson(self, what: str) -> None:
        if self._lessons is not None:
            self._lessons.obey(what)

    def action_zone(self) -> None:
        wall, own = self._painter.view.timestamp, self._session.config.screen.time_zone
        timezone.use(timezone.UTC if timezone.label(wall) != timezone.UTC else "" if own == timezone.UTC else own)
        self._log_pane.lines.repaint()
        self._paint(self._painter.view)
        self.notify(f"Times are in {timezone.label(wall)}.", timeout=2, markup=False)


def _asked(ensemble: EnsembleView) -> bool:
    """Each member that runs has answered, or it is known why not."""
    return not any(
        m.pod.phase == "Running" and m.report.mode is ServerMode.UNKNOWN and not m.report.error
        for m in ensemble.members
    )
