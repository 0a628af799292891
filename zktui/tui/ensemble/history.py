"""The history screen, with the last hour of an ensemble: uptime, restarts, elections and sparklines of metrics.

The metrics are sampled from the members' reports, so they cover only the time that zktui has been running.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterator, Sequence
from typing import ClassVar, NamedTuple

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.ensemble.members import build_role_span
from zktui.tui.support import timezone
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import Pane
from zktui.util.text import format_age, format_count, format_time

SAMPLE_INTERVAL, HISTORY_SECONDS = 5.0, 3600.0
BAR_CHARS, GAP_CHAR = "▁▂▃▄▅▆▇█", "·"
METRIC_NAMES = ("latency ms", "outstanding", "connections")


class MetricSample(NamedTuple):
    at: float
    values: tuple[float | None, ...]
    """The values, in the order of `METRIC_NAMES`."""


class MetricHistory:
    """The recent samples of each member, keyed by name so that a series continues when the pod is replaced.

    A member that is not serving leaves a gap.
    """

    def __init__(self) -> None:
        self._samples: dict[tuple[EnsembleKey, str], deque[MetricSample]] = {}

    def update(self, view: ClusterView) -> None:
        for ensemble in view.ensembles:
            for member in ensemble.members:
                report, key = member.report, (ensemble.key, member.pod.name)
                samples = self._samples.get(key)
                if report.is_serving(view.at) and not (
                    samples and samples[-1].at // SAMPLE_INTERVAL == view.at // SAMPLE_INTERVAL
                ):
                    values = (report.latency[1] if report.latency else None, report.outstanding, report.connections)
                    self._samples.setdefault(key, deque(maxlen=int(HISTORY_SECONDS / SAMPLE_INTERVAL))).append(
                        MetricSample(view.at, values)
                    )
        for key in [key for key, samples in self._samples.items() if view.at - samples[-1].at > HISTORY_SECONDS]:
            del self._samples[key]

    def get_samples(self, ensemble: EnsembleKey, member: str) -> Sequence[MetricSample]:
        return self._samples.get((ensemble, member), ())


def compute_peaks(
    samples: Sequence[MetricSample], metric_index: int, now: float, cell_count: int, step: float
) -> list[float | None]:
    """Return the maximum of each of the last `cell_count` intervals of `step` seconds, so that spikes stay visible."""
    peaks: list[float | None] = [None] * cell_count
    for sample in samples:
        cells_ago, value = int(now // step - sample.at // step), sample.values[metric_index]
        if 0 <= cells_ago < cell_count and value is not None:
            peaks[-1 - cells_ago] = max(value, peaks[-1 - cells_ago] or 0)
    return peaks


def render_sparkline(values: Sequence[float | None], maximum: float) -> str:
    """Render the values on a scale from zero to `maximum`."""
    return "".join(
        GAP_CHAR if value is None else BAR_CHARS[round(value / maximum * (len(BAR_CHARS) - 1)) if maximum else 0]
        for value in values
    )


INCIDENT_KINDS = ("leads", "leader-lost", "stepped-down", "started", "reborn", "memory")
"""The kinds of `zktui incident` events that the screen lists."""
RESERVED_WIDTH = 39
"""The cells of a line that are not part of its sparkline."""


class HistoryScreen(CancelOnRemoveMixin, Screen[None]):
    ERROR_SUBJECT = "The history"
    ERROR_HINT = "Press r to refresh."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "reload", "Refresh"),
        Binding("escape,H", "dismiss", "Back", key_display="esc"),
    ]
    DEFAULT_CSS = "HistoryScreen Page { padding-left: 1; }"

    def __init__(self, session: Session, painter: Painter, ensemble: EnsembleView, metrics: MetricHistory) -> None:
        super().__init__()
        self._session, self._painter, self._ensemble, self._metrics = session, painter, ensemble, metrics
        self._event_rows = [build_row("  ", Span("Reading logs…", Tone.DIM))]
        self._page = Page()

    def compose(self) -> ComposeResult:
        pane = Pane(self._page)
        pane.set_title_spans(f"History of {self._ensemble.ensemble.name}")
        yield from (pane, KeyBar())

    def on_mount(self) -> None:
        self._page.focus()
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._paint)))
        self.action_reload()

    def action_reload(self) -> None:
        self.run_worker(self._load, name="history", exclusive=True)

    async def _load(self) -> None:
        from zktui.logs.incident.collect import collect_evidence  # noqa: PLC0415  # slow to import

        now = self._session.clock.timestamp()
        incident = await collect_evidence(self._session.incident_sources, self._ensemble, now - HISTORY_SECONDS, now)
        events = [event for event in reversed(incident.timeline) if event.kind in INCIDENT_KINDS]
        rows = [
            build_row(
                Span(f"  {format_time(event.timestamp)}  ", Tone.DIM), f"{event.member}: {event.text}", shorten=True
            )
            for event in events
        ]
        gaps = [build_row("  ", Span(f"⚠ Cannot read {error}", Tone.BLOCKED)) for error in incident.missing]
        notes = [build_row("  ", Span(note, Tone.WAITING)) for note in incident.notes]
        self._event_rows = [*gaps, *(rows or [build_row("  ", "None in the available logs.")]), *notes]
        self._paint(self._painter.view)

    def _paint(self, view: ClusterView) -> None:
        previous, self._ensemble = self._ensemble, view.get_ensemble(self._ensemble.key) or self._ensemble
        if self._ensemble.quorum.leader not in ("", previous.quorum.leader):
            self.action_reload()
        zone = timezone.get_zone_abbreviation(view.timestamp)
        heading = build_row(Span(f"Elections and restarts in the last hour ({zone})", Tone.STRONG))
        self._page.show([*self._iter_member_rows(view), build_row(), heading, *self._event_rows])

    def _iter_member_rows(self, view: ClusterView) -> Iterator[PageRow]:
        """Yield each member's rows. All members share one scale for each metric, so that they can be compared."""
        members, cell_count = self._ensemble.members, max(10, self.size.width - RESERVED_WIDTH)
        samples = [self._metrics.get_samples(self._ensemble.key, member.pod.name) for member in members]
        duration = min(HISTORY_SECONDS, view.at - min((series[0].at for series in samples if series), default=view.at))
        step = SAMPLE_INTERVAL * max(1, math.ceil(duration / SAMPLE_INTERVAL / cell_count))
        peaks = [
            [compute_peaks(series, i, view.at, cell_count, step) for series in samples]
            for i in range(len(METRIC_NAMES))
        ]
        maxima = [max((value or 0 for line in metric_peaks for value in line), default=0) for metric_peaks in peaks]
        for index, member in enumerate(members):
            pod = member.pod
            started = pod.get_start_time(self._ensemble.ensemble.get_owner_group(pod).container)
            uptime = f"up {format_age(view.timestamp - started)}, " if started is not None else ""
            name = Span(f"{pod.name}  ", Tone.STRONG)
            yield build_row(
                [name, build_role_span(member, view.at)], f"  {uptime}{format_count(pod.restarts, 'restart')}"
            )
            for title, metric_peaks, maximum in zip(METRIC_NAMES, peaks, maxima, strict=True):
                line = metric_peaks[index]
                values = [value for value in line if value is not None]
                last = "–" if line[-1] is None else f"{round(line[-1], 1):g}"
                summary = f" {last:>5}, max {round(max(values), 1):g}" if values else ""
                bars = render_sparkline(line, maximum).lstrip(GAP_CHAR)
                label = Span(f"  {title:<12}{GAP_CHAR * (cell_count - len(bars))}", Tone.DIM)
                yield build_row([label, Span(bars, Tone.KEY), summary])
        legend = f"{format_age(step)} per cell; {GAP_CHAR} means no data. Latency is the average since server start."
        yield build_row("  ", Span(legend, Tone.DIM))
