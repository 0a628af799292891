"""The dashboard's charts, each with the members' current values in its title."""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct
from textual import events, on
from textual.content import Content
from textual.geometry import Region, Size
from textual.message import Message
from textual.strip import Strip
from textual.widgets import Static

from zktui.core.load.history import LoadHistory
from zktui.core.load.model import EnsembleLoad, MemberLoad
from zktui.tui.dashboard.plot import ChartData, ChartShape, compute_shape, draw_chart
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


class Drawing(NamedTuple):
    shape: ChartShape
    lines: Sequence[Strip]


class ChartJob(Struct, frozen=True):
    """The work on one chart that is done in a thread."""

    metric: Metric
    data: ChartData
    size: Size
    missing_source: str | None
    previous: Drawing | None

    def run(self) -> Drawing | None:
        """Return None if the metric has no source, and the previous drawing if the chart looks the same."""
        if self.missing_source is not None:
            return None
        shape = compute_shape(self.data, self.metric.get_value, self.size)
        if self.previous is not None and self.previous.shape == shape:
            return self.previous
        return Drawing(shape, draw_chart(shape))


class Canvas(Static):
    """Shows either an advice or the lines of a drawing, of which it repaints only those that have changed."""

    def __init__(self) -> None:
        super().__init__(markup=False)
        self._lines: Sequence[Strip] = ()

    def show_advice(self, text: str) -> None:
        self._lines = ()
        self.add_class("-advice")
        self.update(to_content(Span(text, Tone.WAITING)), layout=False)

    def show_lines(self, lines: Sequence[Strip]) -> None:
        previous = self._lines
        self._lines = lines
        self.remove_class("-advice")
        if len(lines) != len(previous):
            self.refresh()
            return
        for y, (old, new) in enumerate(zip(previous, lines, strict=True)):
            if old != new:
                self.refresh(Region(0, y, self.size.width, 1))

    def render_line(self, y: int) -> Strip:
        if self.has_class("-advice"):
            return super().render_line(y)
        style = self.visual_style.rich_style
        line = self._lines[y] if y < len(self._lines) else Strip([])
        return line.apply_style(style).adjust_cell_length(self.size.width, style)


class Chart(Pane):
    """One metric of all members. It is drawn in a thread, because textual-plotext's widget would block the keys."""

    ERROR_SUBJECT = "This chart"
    DEFAULT_CSS = """
    Chart { border-title-color: $foreground; }
    Chart > Static { height: 1fr; color: $foreground-muted; }
    Chart > Static.-advice { content-align: center middle; }
    """

    class Resized(Message):
        """The chart has appeared or has a new size, and has to be drawn."""

    def __init__(self, metric: Metric) -> None:
        self._canvas = Canvas()
        super().__init__(self._canvas)
        self._metric = metric
        self._planned_state: tuple[object, ...] = ()
        self._drawing: Drawing | None = None

    @on(events.Resize)
    @on(events.Show)
    def _ask_for_drawing(self) -> None:
        self.post_message(self.Resized())

    def plan(self, data: ChartData, history: LoadHistory) -> ChartJob | None:
        """Return what to draw, if the chart is visible and has a new sample, size or color."""
        size = self._canvas.size
        missing_source = _find_missing_source(self._metric, history)
        state = (data.samples[-1], data.colors, missing_source, size)
        if not size.area or state == self._planned_state:
            return None
        self._planned_state = state
        return ChartJob(self._metric, data, size, missing_source, previous=self._drawing)

    def show(self, job: ChartJob, drawing: Drawing | None) -> None:
        """Show the result of `job.run`."""
        self._drawing = drawing
        if job.missing_source is not None:
            self._canvas.show_advice(job.missing_source)
        elif drawing is not None:
            self._canvas.show_lines(drawing.lines)
        self.set_title(self._build_title(job.data.samples[-1], job.data.colors))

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
