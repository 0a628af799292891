"""The dashboard's charts, each with the members' current values in its title."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping

from msgspec import Struct
from textual import events, on
from textual.content import Content
from textual.message import Message
from textual.widgets import Static

from zktui.core.load.history import LoadHistory
from zktui.core.load.model import EnsembleLoad, MemberLoad
from zktui.tui.dashboard.plot import ChartData, draw_chart
from zktui.tui.ensemble.load_format import STALLED, format_milliseconds, format_rate
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.pane import Pane

TITLE_MARGIN = 4
"""The cells of a frame's top edge that its title cannot use."""


class Metric(Struct, frozen=True):
    title: str
    get_value: Callable[[MemberLoad], float | None]
    is_time: bool = False
    """Whether the metric is a mean in milliseconds, which needs the server's counters."""
    needs_mntr: bool = False


WRITE_LATENCY = Metric("Write latency ms", lambda load: load.writes.mean, is_time=True)
METRICS = (
    Metric("Requests/s", lambda load: load.request_rate),
    WRITE_LATENCY,
    Metric("Read latency ms", lambda load: load.reads.mean, is_time=True),
    Metric("Fsync time ms", lambda load: load.fsyncs.mean, is_time=True),
    Metric("Outstanding requests", lambda load: load.outstanding),
    Metric("Connections", lambda load: load.connections),
    Metric("Znodes", lambda load: load.znodes),
    Metric("Watches", lambda load: load.watches, needs_mntr=True),
)


def _find_missing_source(metric: Metric, history: LoadHistory) -> str | None:
    """Return what to enable if no member can report the metric."""
    meters = [meter for _, meter in history.list_serving()]
    if not meters:
        return None
    if metric.is_time and all(meter.missing_source for meter in meters):
        return meters[0].missing_source
    if metric.needs_mntr and not any(meter.can_report_metrics for meter in meters):
        return "Needs mntr or the AdminServer."
    return None


class Chart(Pane):
    """One metric of all members. It is drawn in a thread, because textual-plotext's widget would block the keys."""

    ERROR_SUBJECT = "This chart"
    DEFAULT_CSS = """
    Chart { border-title-color: $foreground; }
    Chart > Static { height: 1fr; color: $foreground-muted; text-wrap: nowrap; text-overflow: clip; }
    Chart > Static.-advice { content-align: center middle; text-wrap: wrap; }
    """

    class Resized(Message):
        """The chart has appeared or has a new size, and has to be drawn."""

    def __init__(self, metric: Metric) -> None:
        self._canvas = Static(markup=False)
        super().__init__(self._canvas)
        self._metric = metric
        self._drawn_state: tuple[object, ...] = ()

    @on(events.Resize)
    @on(events.Show)
    def _ask_for_drawing(self) -> None:
        self.post_message(self.Resized())

    async def draw(self, data: ChartData, history: LoadHistory) -> None:
        """Draw the chart, if it is visible and has a new sample, size or color."""
        size = self._canvas.size
        missing_source = _find_missing_source(self._metric, history)
        state = (data.samples[-1], data.colors, missing_source, size)
        if not size.area or state == self._drawn_state:
            return

        if missing_source is not None:
            self._canvas.update(to_content(Span(missing_source, Tone.WAITING)), layout=False)
        else:
            drawing = await asyncio.to_thread(draw_chart, data, self._metric.get_value, size)
            self._canvas.update(drawing, layout=False)
        self._canvas.set_class(missing_source is not None, "-advice")
        self.set_title(self._build_title(data.samples[-1], data.colors))
        self._drawn_state = state

    def _build_title(self, sample: EnsembleLoad, colors: Mapping[str, str]) -> Content:
        metric = self._metric
        if metric is WRITE_LATENCY and sample.is_stalled:
            return to_content(f"{metric.title} ", STALLED)

        format_value = format_milliseconds if metric.is_time else format_rate
        values = {name: metric.get_value(sample.get_member(name)) for name in colors}
        for gap in ("  ", " "):
            parts = [(gap + format_value(values[name]), f"bold {color}") for name, color in colors.items()]
            title = Content.assemble(metric.title, *parts)
            if title.cell_length <= self.size.width - TITLE_MARGIN:
                return title

        # A title that is cut would show the first digits of a number as if they were all.
        highest = max(values, key=lambda name: values[name] or 0, default="")
        return Content.assemble(f"{metric.title}  max ", (format_value(values.get(highest)), colors.get(highest, "")))
