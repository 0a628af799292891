"""Formats rates and latencies, and the line with the ensemble's load."""

import math
from collections.abc import Callable, Sequence

from zktui.core.load.model import SLOW_MILLISECONDS, EnsembleLoad
from zktui.readers.load.monitor import SAMPLE_INTERVAL
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import StatusPart, chain_parts

NO_VALUE = "–"
STALLED = Span("stalled", Tone.BLOCKED)
VERY_SLOW_MILLISECONDS = 1000
MIN_SCALE = 10.0
"""The lowest top of a chart's scale, so that noise does not look like a peak."""
SPARKLINE_WIDTHS = (30, 20, 12, 9, 6, 4)
"""The widths that are tried, in cells of `SAMPLE_INTERVAL` seconds."""
_BARS = "▁▂▃▄▅▆▇█"


def format_rate(rate: float | None) -> str:
    if rate is None:
        return NO_VALUE
    if 0 < rate < 1:
        return "<1"
    return f"{rate:.0f}"


def format_milliseconds(mean: float | None) -> str:
    """Format a mean of the server's samples, which are whole milliseconds."""
    if mean is None:
        return NO_VALUE
    if mean < 1:
        return "<1"
    return f"{mean:.1f}" if round(mean, 1) < 10 else f"{mean:.0f}"


def build_latency_span(mean: float | None, unit: str = "") -> Span:
    if mean is None:
        return Span(NO_VALUE)
    text = format_milliseconds(mean) + unit
    if round(mean) >= VERY_SLOW_MILLISECONDS:
        return Span(text, Tone.BLOCKED)
    return Span(text, Tone.WAITING if round(mean) >= SLOW_MILLISECONDS else Tone.PLAIN)


def compute_peaks(
    samples: Sequence[EnsembleLoad], get_value: Callable[[EnsembleLoad], float | None], *, count: int, step: float
) -> list[float | None]:
    """Return the maximum of each of the last `count` steps, so that spikes stay visible.

    A sample stands for the time since the one before it, unless zktui was suspended in between.
    """
    peaks: list[float | None] = [None] * count
    last_step = int(samples[-1].at // step) if samples else 0
    for index in reversed(range(len(samples))):
        sample = samples[index]
        end = count - 1 - (last_step - int(sample.at // step))
        if end < 0:
            break
        value = get_value(sample)
        if value is None:
            continue

        since = max(samples[max(0, index - 1)].at, sample.at - 3 * SAMPLE_INTERVAL)
        steps = max(1, int(sample.at // step - since // step))
        for position in range(max(0, end - steps + 1), end + 1):
            peaks[position] = max(value, peaks[position] or 0)
    return peaks


def render_sparkline(values: Sequence[float | None]) -> str:
    """Render the values on a scale from zero. An unknown value leaves a gap, and an infinite one fills its cell."""
    finite = [value for value in values if value is not None and math.isfinite(value)]
    top = max([MIN_SCALE, *finite])
    return "".join(_choose_bar(value, top) for value in values)


def _choose_bar(value: float | None, top: float) -> str:
    if value is None:
        return " "
    fraction = min(1, value / top)
    return _BARS[round(fraction * (len(_BARS) - 1))]


def _get_latency(sample: EnsembleLoad) -> float | None:
    return math.inf if sample.is_stalled else sample.latency


def build_load_part(samples: Sequence[EnsembleLoad]) -> StatusPart:
    """Build the ensemble's writes per second and its latency, with sparklines as long as the line has room for."""
    load = samples[-1]
    latency = STALLED if load.is_stalled else build_latency_span(load.latency, " ms")
    longest = SPARKLINE_WIDTHS[0]
    write_rates = compute_peaks(samples, lambda sample: sample.write_rate, count=longest, step=SAMPLE_INTERVAL)
    latencies = compute_peaks(samples, _get_latency, count=longest, step=SAMPLE_INTERVAL)

    def build_sparkline(values: Sequence[float | None], width: int) -> Span:
        # It grows from the label until it is full, so that a short history does not float in empty space.
        return Span(render_sparkline(values[-width:]).lstrip().ljust(width), Tone.KEY)

    def build_part(width: int) -> StatusPart:
        spans = (
            Span("writes/s ", Tone.DIM),
            Span(f"{format_rate(load.write_rate):<4} "),
            build_sparkline(write_rates, width),
            Span("  latency ", Tone.DIM),
            Span(f"{latency.text:<7} ", latency.tone),
            build_sparkline(latencies, width),
        )
        return StatusPart(spans, drop_priority=1)

    figures = (Span("writes/s ", Tone.DIM), Span(format_rate(load.write_rate)), Span("  latency ", Tone.DIM), latency)
    return chain_parts(*map(build_part, SPARKLINE_WIDTHS), StatusPart(figures, drop_priority=1))
