"""The dashboard's screen: its layout, its keys, and when its parts are drawn."""

import asyncio
import math
from collections.abc import Mapping
from itertools import cycle
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Static

from zktui.core.cache.view import ClusterView
from zktui.core.load.history import LoadHistory, Mark
from zktui.core.load.model import EnsembleLoad
from zktui.readers.load.monitor import LoadMonitor
from zktui.session import Session
from zktui.tui.dashboard.charts import METRICS, Chart, ChartJob
from zktui.tui.dashboard.clients import ClientsPane
from zktui.tui.dashboard.legend import build_legend
from zktui.tui.dashboard.lists import EventsPane, PathsPane
from zktui.tui.dashboard.plot import ChartData
from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.repaint import Painter
from zktui.tui.support.textual_internals import render_only_changed_lines
from zktui.tui.support.theme import DARK_MEMBER_COLORS, LIGHT_MEMBER_COLORS
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.util.natsort import sort_naturally

GRID_WIDTH = 118
GRID_HEIGHT = 34
"""The size from which the charts are in two rows."""
LOG_DELAY = 5.0
"""Seconds after an election or a container's start by which the logs should show it."""
WIDE_WIDTH = 160
"""The width from which the three lists are side by side, and a row has four charts."""


class DashboardScreen(CancelOnRemoveMixin, Screen[None]):
    ERROR_SUBJECT = "The dashboard"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("right,l", "turn_page(1)", "More charts", key_display="→", priority=True),
        Binding("left,h", "turn_page(-1)", "Previous charts", show=False, priority=True),
        Binding("left_square_bracket", "cycle_member(-1)", "One member", key_display="[ ]"),
        Binding("right_square_bracket", "cycle_member(1)", "Next member", show=False),
        Binding("escape,H", "dismiss", "Back", key_display="esc"),
        Binding("s", "sort_clients", "Sort clients"),
        Binding("r", "reload", "Refresh"),
        Binding("tab", "app.focus_next", "Next list"),
        Binding("z", "zoom", "Zoom"),
    ]
    DEFAULT_CSS = """
    DashboardScreen {
        #legend { height: 1; padding: 0 1; text-wrap: nowrap; }
        #charts, #lists { layout: grid; }
        #charts { height: 3fr; grid-size: 3 2; }
        #lists { height: 2fr; grid-size: 2 2; grid-columns: 4fr 3fr; grid-rows: 2fr 1fr; }
        #events { column-span: 2; }
        &.-wide #charts { grid-size: 4 2; }
        &.-small #charts { height: 2fr; grid-size: 2 1; }
        &.-wide #lists { height: 1.3fr; grid-size: 3 1; grid-columns: 5fr 3fr 5fr; }
        &.-wide #events { column-span: 1; }
        &.-zoomed #charts, &.-zoomed #legend { display: none; }
    }
    """

    def __init__(self, session: Session, painter: Painter, monitor: LoadMonitor, history: LoadHistory) -> None:
        super().__init__()
        render_only_changed_lines(self)
        self._painter = painter
        self._monitor = monitor
        self._load_history = history
        self._legend = Static(id="legend")
        self._charts = [Chart(metric) for metric in METRICS]
        self._clients = ClientsPane(session, history)
        self._paths = PathsPane()
        self._event_list = EventsPane(session, history)
        self._page_number = 0
        self._member_names: set[str] = set()
        """Every member that was seen, so that the colors stay while a pod is missing."""
        self._shown_alone: str | None = None
        """The only member in the charts, or None for all."""
        self._shown_legend = Content()
        self._shown_sample: EnsembleLoad | None = None
        self._listed_mark = self._find_logged_mark(painter.view.at)
        self._charts_due = asyncio.Event()

    def compose(self) -> ComposeResult:
        yield self._legend
        yield Container(*self._charts, id="charts")
        yield Container(self._clients, self._paths, self._event_list, id="lists")
        yield KeyBar()

    def on_mount(self) -> None:
        self._monitor.watchers.add(self)
        self.add_cleanup(lambda: self._monitor.watchers.discard(self))
        self._clients.page.focus()
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._paint)))
        self.run_worker(self._draw_charts, name="charts")

    # -- painting

    def _paint(self, view: ClusterView) -> None:
        history = self._load_history
        if self._monitor.get_history(history.ensemble.key) is not history:
            if self.is_active:
                self.notify(f"The ensemble {history.ensemble.key.name} is gone.", severity="warning", markup=False)
                self.dismiss()
            return

        self._member_names |= {member.pod.name for member in history.ensemble.members}
        self._paint_legend(view)
        self._clients.update()
        if history.samples[-1] is not self._shown_sample:
            self._shown_sample = history.samples[-1]
            self._paths.show(history, view.at)
        if (mark := self._find_logged_mark(view.at)) != self._listed_mark:
            self._listed_mark = mark
            self._event_list.reload()
        self._charts_due.set()

    def _paint_legend(self, view: ClusterView) -> None:
        legend = build_legend(
            view,
            self._load_history.ensemble,
            colors=self._assign_colors(),
            is_alone=self._shown_alone is not None,
            names=get_short_names(self),
            width=self.size.width - 2,
        )
        if not legend.is_same(self._shown_legend):
            self._shown_legend = legend
            self._legend.update(legend, layout=False)

    def _find_logged_mark(self, now: float) -> Mark | None:
        return next((mark for mark in reversed(self._load_history.marks) if now - mark.at >= LOG_DELAY), None)

    def _assign_colors(self) -> dict[str, str]:
        """Return the color of each member that the charts show. A member keeps its color when it is shown alone."""
        palette = DARK_MEMBER_COLORS if get_app(self).current_theme.dark else LIGHT_MEMBER_COLORS
        colors = dict(zip(sort_naturally(self._member_names), cycle(palette)))
        return colors if self._shown_alone is None else {self._shown_alone: colors[self._shown_alone]}

    async def _draw_charts(self) -> None:
        history = self._load_history
        while True:
            await self._charts_due.wait()
            self._charts_due.clear()
            data = ChartData(samples=tuple(history.samples), marks=tuple(history.marks), colors=self._assign_colors())
            jobs = {chart: job for chart in self._charts if (job := chart.plan(data, history)) is not None}
            if jobs:
                await self._run_jobs(jobs)

    async def _run_jobs(self, jobs: Mapping[Chart, ChartJob]) -> None:
        """Show all charts at once. Those in a row share their lines, which each of them would render again."""
        drawings = await asyncio.to_thread(lambda: [job.run() for job in jobs.values()])
        for (chart, job), drawing in zip(jobs.items(), drawings, strict=True):
            chart.show(job, drawing)

    # -- layout and keys

    def on_resize(self, event: events.Resize) -> None:
        self.set_class(event.size.width < GRID_WIDTH or event.size.height < GRID_HEIGHT, "-small")
        self.set_class(event.size.width >= WIDE_WIDTH, "-wide")
        self._show_page()
        self._paint(self._painter.view)

    def on_chart_resized(self) -> None:
        self._charts_due.set()

    @property
    def _page_size(self) -> int:
        if self.has_class("-small"):
            return 2
        return 8 if self.has_class("-wide") else 6

    def _show_page(self) -> None:
        self._page_number %= math.ceil(len(self._charts) / self._page_size)
        # The last page is filled with the charts before its own.
        first = min(self._page_number * self._page_size, len(self._charts) - self._page_size)
        for index, chart in enumerate(self._charts):
            chart.display = first <= index < first + self._page_size
        self.refresh_bindings()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "turn_page":
            return self._page_size < len(self._charts) and not self.has_class("-zoomed")
        if action == "cycle_member":
            return len(self._member_names) > 1 and not self.has_class("-zoomed")
        return True

    def action_turn_page(self, step: int) -> None:
        self._page_number += step
        self._show_page()

    def action_cycle_member(self, step: int) -> None:
        """Cycle through all members, and then each member alone."""
        choices = [None, *sort_naturally(self._member_names)]
        self._shown_alone = choices[(choices.index(self._shown_alone) + step) % len(choices)]
        self._paint(self._painter.view)

    def action_sort_clients(self) -> None:
        self._clients.switch_order()

    def action_zoom(self) -> None:
        """Give the lists the whole screen, or bring the charts back."""
        self.toggle_class("-zoomed")
        self.refresh_bindings()

    def action_reload(self) -> None:
        self._clients.reload()
        self._event_list.reload()
