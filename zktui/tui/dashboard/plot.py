"""Draws one chart with plotext. That takes tens of milliseconds, so call it from a worker thread."""

import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache, partial
from itertools import groupby
from typing import NamedTuple

from msgspec import Struct
from rich.ansi import AnsiDecoder
from rich.segment import Segment
from rich.style import Style
from textual.color import Color
from textual.geometry import Size
from textual.strip import Strip
from textual_plotext import Plot

from zktui.core.load.history import HISTORY_SECONDS, Mark, MarkKind
from zktui.core.load.model import EnsembleLoad, MemberLoad
from zktui.tui.ensemble.load_format import MIN_SCALE, compute_peaks

MARK_SIGNS = {MarkKind.ELECTION: "★", MarkKind.RESTART: "↻"}
WINDOWS = (30, 60, 120, 180, 240, 360, 480, 600, 840, 1200, 1800, 2400, HISTORY_SECONDS)
"""The seconds that a chart can show. It takes the shortest that holds all samples."""
_LABEL_WIDTH = 4
_AXIS_HEIGHT = 2
_SCALE_STEPS = (1, 2, 3, 4, 6, 8, 10)
_RUN_PATTERN = re.compile(r"((?:\x1b\[[\d;]*m)*)([^\x1b]*)")
"""Matches a text with the color codes before it. plotext resets the style after each such text."""


class ChartData(Struct, frozen=True, kw_only=True):
    """A copy of an ensemble's history, which does not change while a thread draws it."""

    samples: Sequence[EnsembleLoad]
    marks: Sequence[Mark]
    colors: Mapping[str, str]
    """The color of each member that is shown, by name."""


class ChartLine(NamedTuple):
    color: str
    peaks: Sequence[float | None]
    """One for each column."""


class ChartShape(Struct, frozen=True, kw_only=True):
    """All that decides how a chart looks, so that an equal one need not be drawn again."""

    size: Size
    window: float
    lines: Sequence[ChartLine]
    marks: Sequence[tuple[int, MarkKind]]
    """Each with its column."""


def compute_shape(data: ChartData, get_value: Callable[[MemberLoad], float | None], size: Size) -> ChartShape:
    now = data.samples[-1].at
    window = next((seconds for seconds in WINDOWS if seconds >= now - data.samples[0].at), HISTORY_SECONDS)
    last_column = _get_last_column(size)
    step = window / last_column

    def get_member_value(name: str, sample: EnsembleLoad) -> float | None:
        return get_value(sample.get_member(name))

    lines = [
        ChartLine(color, compute_peaks(data.samples, partial(get_member_value, name), count=last_column + 1, step=step))
        for name, color in data.colors.items()
    ]
    marks = [(last_column - int(now // step - mark.at // step), mark.kind) for mark in data.marks]
    visible_marks = [(column, kind) for column, kind in marks if 0 <= column <= last_column]
    return ChartShape(size=size, window=window, lines=lines, marks=visible_marks)


def _get_last_column(size: Size) -> int:
    return max(1, size.width - _LABEL_WIDTH - 2)


def draw_chart(shape: ChartShape) -> list[Strip]:
    size = shape.size
    plot = Plot()
    plot.plotsize(size.width, size.height)
    plot.theme("clear")
    plot.scatter([0], [0], marker=" ")  # plotext labels no axis that has nothing on it.

    highest = 0.0
    for color, peaks in shape.lines:
        for columns, values in _iter_segments(peaks):
            plot.plot(columns, values, marker="braille", color=Color.parse(color).rgb)
            highest = max(highest, *values)

    top = _round_up(highest)
    for column, kind in shape.marks:
        plot.vertical_line(column, color="default")
        # A restart often causes an election, so their signs are on different lines.
        plot.text(MARK_SIGNS[kind], column, top if kind is MarkKind.ELECTION else 0.7 * top)

    _draw_time_axis(plot, _get_last_column(size), shape.window)
    _draw_value_axis(plot, top, size.height - _AXIS_HEIGHT)
    return [_parse_line(line) for line in plot.build().splitlines()]


def _parse_line(line: str) -> Strip:
    """Convert plotext's output. Going through `Text.from_ansi` and a `Static` costs as much as the plot itself."""
    return Strip([Segment(text, _parse_style(codes)) for codes, text in _RUN_PATTERN.findall(line) if text])


@lru_cache(maxsize=256)
def _parse_style(codes: str) -> Style:
    decoder = AnsiDecoder()
    decoder.decode_line(codes)
    return decoder.style


def _iter_segments(peaks: Sequence[float | None]) -> Iterator[tuple[list[float], list[float]]]:
    """Yield the columns and the values of each unbroken part, so that no line crosses a gap."""
    for is_gap, group in groupby(enumerate(peaks), key=lambda point: point[1] is None):
        if not is_gap:
            points = _drop_level_points([(column, value or 0.0) for column, value in group])
            yield [column for column, _ in points], [value for _, value in points]


def _drop_level_points(points: Sequence[tuple[int, float]]) -> list[tuple[int, float]]:
    """Keep only the ends of each level stretch, because plotext takes time for every point."""
    kept: list[tuple[int, float]] = []
    for _, group in groupby(points, key=lambda point: point[1]):
        first, *rest = group
        kept += [first, *rest[-1:]]
    return kept


def _round_up(value: float) -> float:
    value = max(MIN_SCALE, value)
    power = 10 ** math.floor(math.log10(value))
    return next(factor * power for factor in _SCALE_STEPS if factor * power >= value)


def _draw_time_axis(plot: Plot, last_column: int, window: float) -> None:
    plot.xaxes(lower=True, upper=False)
    plot.xlim(0, last_column)
    plot.xticks([0, last_column / 2, last_column], [_format_offset(window), _format_offset(window / 2), "now"])


def _draw_value_axis(plot: Plot, top: float, lines: int) -> None:
    ticks = [0, top / 2, top] if lines >= 5 else [0, top]
    plot.yaxes(left=True, right=False)
    plot.ylim(0, top)
    plot.yticks(ticks, [_format_tick(tick).rjust(_LABEL_WIDTH) for tick in ticks])


def _format_offset(seconds: float) -> str:
    return f"-{seconds / 60:g}m" if seconds % 60 == 0 else f"-{seconds:g}s"


def _format_tick(value: float) -> str:
    if value >= 1e6:
        return f"{value / 1e6:g}M"
    return f"{value / 1e3:g}k" if value >= 1e4 else f"{value:g}"
