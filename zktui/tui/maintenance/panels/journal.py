"""The Journal pane: one row an event, as the engine wrote them."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.run import JournalEvent
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.text import format_time

TONES = {
    "failed": Tone.BLOCKED,
    "abort": Tone.BLOCKED,
    "override": Tone.WAITING,
    "pause": Tone.WAITING,
    "rejoined": Tone.SAFE,
    "verified": Tone.SAFE,
    "done": Tone.SAFE,
    "gate": Tone.DIM,
    "budget": Tone.DIM,
    "cordon": Tone.STRONG,
    "evict": Tone.STRONG,
    "uncordon": Tone.STRONG,
}


QUIET = ("renew", "poll")
"""Kinds that say nothing new to a person."""


def rows(events: Sequence[JournalEvent]) -> list[Row]:
    return [
        row(
            [Piece(f" {format_time(event.timestamp)}  ", Tone.DIM), Piece(f"{event.kind:<9} ", Tone.DIM)],
            [Piece(event.text, TONES.get(event.kind, Tone.PLAIN))],
        )
        for event in events
        if event.kind not in QUIET
    ]
