"""The run screen's journal pane, with one row for each event that the engine recorded."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.run import JournalEvent
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_time

EVENT_TONES = {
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
    "exec": Tone.STRONG,
    "uncordon": Tone.STRONG,
}


HIDDEN_KINDS = ("renew", "poll")
"""The kinds of routine events, which are of no interest to the user."""


def build_rows(events: Sequence[JournalEvent]) -> list[PageRow]:
    return [
        build_row(
            [Span(f" {format_time(event.timestamp)} ", Tone.DIM)],
            [Span(event.text, EVENT_TONES.get(event.kind, Tone.PLAIN))],
            shorten=True,
        )
        for event in events
        if event.kind not in HIDDEN_KINDS
    ]
