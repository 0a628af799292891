"""The last hour of an ensemble on one page: uptime, restarts, elections, and sparklines of its figures.

What the members reported over the last hour, as far as zktui has run, and how that is drawn in one line.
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
from zktui.logs.incident.collect import IncidentSources, collect_evidence
from zktui.session import Session
from zktui.tui.ensemble.members import role_piece
from zktui.tui.support import timezone
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, Row, row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.text import format_age, format_count, format_time

EVERY, HOUR = 5.0, 3600.0
BARS, GAP = "▁▂▃▄▅▆▇█", "·"
FIGURES = ("latency ms", "outstanding", "connections")


class Sample(NamedTuple):
    at: float
    figures: tuple[float | None, ...]
    """As FIGURES names them."""


class Trends:
    """By member's name, so that a line goes on through a new pod. A member that does not serve leaves a gap."""

    def __init__(self) -> None:
        self._samples: dict[tuple[EnsembleKey, str], deque[Sample]] = {}

    def see(self, view: ClusterView) -> None:
        for ensemble in view.ensembles:
            for member in ensemble.members:
                report, key = member.report, (ensemble.key, member.pod.name)
                known = self._samples.get(key)
                if report.is_serving(view.at) and not (known and known[-1].at // EVERY == view.at // EVERY):
                    figures = (report.latency[1] if report.latency else None, report.outstanding, report.connections)
                    self._samples.setdefault(key, deque(maxlen=int(HOUR / EVERY))).append(Sample(view.at, figures))
        for key in [key for key, known in self._samples.items() if view.at - known[-1].at > HOUR]:
            del self._samples[key]

    def of(self, ensemble: EnsembleKey, member: str) -> Sequence[Sample]:
        return self._samples.get((ensemble, member), ())


def peaks(samples: Sequence[Sample], figure: int, now: float, cells: int, step: float) -> list[float | None]:
    """The highest value in each of the last `cells` spans of `step` seconds: a short spike is not averaged away."""
    found: list[float | None] = [None] * cells
    for sample in samples:
        ago, value = int(now // step - sample.at // step), sample.figures[figure]
        if 0 <= ago < cells and value is not None:
            found[-1 - ago] = max(value, found[-1 - ago] or 0)
    return found


def sparkline(values: Sequence[float | None], top: float) -> str:
    """From zero to `top`."""
    return "".join(GAP if one is None else BARS[round(one / top * (len(BARS) - 1)) if top else 0] for one in values)


KINDS = ("leads", "leader-lost", "stepped-down", "started", "reborn", "memory")
"""Of what `zktui incident` finds."""
BESIDE = 36
"""Cells of a line that are not its sparkline."""


class HistoryScreen(Fed, Screen[None]):
    SUBJECT = "The history"
    REMEDY = "r reads it again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "again", "Read again"),
        Binding("escape,H", "dismiss", "Back", key_display="esc"),
    ]

    def __init__(self, session: Session, painter: Painter, ensemble: EnsembleView, trends: Trends) -> None:
        super().__init__()
        self._session, self._painter, self._ensemble, self._trends = session, painter, ensemble, trends
        self._past = [row("  ", Piece("reading the logs …", Tone.DIM))]
        self._page = Page()

    def compose(self) -> ComposeResult:
        pane = Pane(self._page)
        pane.titled(f"History of {self._ensemble.ensemble.name}")
        yield from (pane, KeyBar())

    def on_mount(self) -> None:
        self._page.focus()
        self.until_removed(self._painter.watch(self.guarded(self._paint)))
        self.action_again()

    def action_again(self) -> None:
        self.run_worker(self._load, name="history", exclusive=True)

    async def _load(self) -> None:
        session, now = self._session, self._session.clock.timestamp()
        sources = IncidentSources(session.logs, session.objects, session.settings.state_dir, session.context.server)
        found = await collect_evidence(sources, self._ensemble, now - HOUR, now)
        told = [each for each in reversed(found.timeline) if each.kind in KINDS]
        rows = [
            row(Piece(f"  {format_time(each.timestamp)}  ", Tone.DIM), f"{each.member} {each.text}") for each in told
        ]
        rows += [row("  ", Piece(f"⚠ not read: {why}", Tone.BLOCKED)) for why in found.missing]
        self._past = rows or [row("  ", "none in the logs that are kept")]
        self._paint(self._painter.view)

    def _paint(self, view: ClusterView) -> None:
        before, self._ensemble = self._ensemble, view.get_ensemble(self._ensemble.key) or self._ensemble
        if self._ensemble.quorum.leader not in ("", before.quorum.leader):
            self.action_again()
        heading = row(Piece(f"Elections and starts of the last hour ({timezone.label(view.timestamp)})", Tone.STRONG))
        self._page.show([*self._members(view), row(), heading, *self._past])

    def _members(self, view: ClusterView) -> Iterator[Row]:
        """All members on one scale for each figure, so that they can be compared."""
        members, cells = self._ensemble.members, max(10, self.size.width - BESIDE)
        samples = [self._trends.of(self._ensemble.key, member.pod.name) for member in members]
        watched = min(HOUR, view.at - min((known[0].at for known in samples if known), default=view.at))
        step = EVERY * max(1, math.ceil(watched / EVERY / cells))
        lines = [[peaks(known, n, view.at, cells, step) for known in samples] for n in range(len(FIGURES))]
        tops = [max((value or 0 for line in figure for value in line), default=0) for figure in lines]
        for number, member in enumerate(members):
            pod = member.pod
            started = pod.get_start_time(self._ensemble.ensemble.get_owner_group(pod).container)
            up = f"up {format_age(view.timestamp - started)}, " if started is not None else ""
            name = Piece(f"{pod.name}  ", Tone.STRONG)
            yield row([name, role_piece(member, view.at)], f"  {up}{format_count(pod.restarts, 'restart')}")
            for title, figure, top in zip(FIGURES, lines, tops, strict=True):
                line = figure[number]
                known = [value for value in line if value is not None]
                last = "–" if line[-1] is None else f"{round(line[-1], 1):g}"
                figures = f" {last:>5}, max {round(max(known), 1):g}" if known else ""
                bars = sparkline(line, top).lstrip(GAP)
                yield row(
                    [Piece(f"  {title:<12}{GAP * (cells - len(bars))}", Tone.DIM), Piece(bars, Tone.KEY), figures]
                )
        legend = f"{format_age(step)} a cell; {GAP} not seen serving. Latency is the server's average since its start."
        yield row("  ", Piece(legend, Tone.DIM))
