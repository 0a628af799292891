"""The last hour of an ensemble on one page: uptime, restarts, elections, and sparklines of its figures."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.text import clock, count, format_age
from zktui.core.view import EnsembleView, View
from zktui.incident.reading import Sources, gather
from zktui.session import Session
from zktui.ui.ensemble.members import role_piece
from zktui.ui.ensemble.trends import EVERY, FIGURES, GAP, HOUR, Trends, peaks, sparkline
from zktui.ui.kit import zone
from zktui.ui.kit.fed import Fed
from zktui.ui.kit.keybar import KeyBar
from zktui.ui.kit.page import Page, Row, row
from zktui.ui.kit.painting import Painter
from zktui.ui.kit.pane import Pane
from zktui.ui.kit.text import Piece
from zktui.ui.kit.theme import Tone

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
        session, now = self._session, self._session.clock.wall()
        sources = Sources(session.logs, session.objects, session.settings.state, session.place.server)
        found = await gather(sources, self._ensemble, now - HOUR, now)
        told = [each for each in reversed(found.told) if each.kind in KINDS]
        rows = [row(Piece(f"  {clock(each.wall)}  ", Tone.DIM), f"{each.member} {each.text}") for each in told]
        rows += [row("  ", Piece(f"⚠ not read: {why}", Tone.BLOCKED)) for why in found.missing]
        self._past = rows or [row("  ", "none in the logs that are kept")]
        self._paint(self._painter.view)

    def _paint(self, view: View) -> None:
        before, self._ensemble = self._ensemble, view.ensemble(self._ensemble.key) or self._ensemble
        if self._ensemble.quorum.leader not in ("", before.quorum.leader):
            self.action_again()
        heading = row(Piece(f"Elections and starts of the last hour ({zone.label(view.wall)})", Tone.STRONG))
        self._page.show([*self._members(view), row(), heading, *self._past])

    def _members(self, view: View) -> Iterator[Row]:
        """All members on one scale for each figure, so that they can be compared."""
        members, cells = self._ensemble.members, max(10, self.size.width - BESIDE)
        samples = [self._trends.of(self._ensemble.key, member.pod.name) for member in members]
        watched = min(HOUR, view.at - min((known[0].at for known in samples if known), default=view.at))
        step = EVERY * max(1, math.ceil(watched / EVERY / cells))
        lines = [[peaks(known, n, view.at, cells, step) for known in samples] for n in range(len(FIGURES))]
        tops = [max((value or 0 for line in figure for value in line), default=0) for figure in lines]
        for number, member in enumerate(members):
            pod = member.pod
            started = pod.started(self._ensemble.ensemble.crew_of(pod).container)
            up = f"up {format_age(view.wall - started)}, " if started is not None else ""
            name = Piece(f"{pod.name}  ", Tone.STRONG)
            yield row([name, role_piece(member, view.at)], f"  {up}{count(pod.restarts, 'restart')}")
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
