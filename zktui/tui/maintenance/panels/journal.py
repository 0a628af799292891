"""The run screen's journal pane, with the lines that a run prints on the command line."""

from collections.abc import Sequence

from zktui.maintenance.model.styles import get_event_style
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.document import STYLE_TONES
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_time

_SHOWN_ELSEWHERE = (JournalKind.HOLD, JournalKind.TOTALS)


def build_rows(events: Sequence[JournalEvent], *, verbose: bool) -> list[PageRow]:
    """Build a row for each event. Other panes have the hold, the outcome and the probe's totals."""
    return [_build_event_row(event) for event in events if _is_listed(event, verbose=verbose)]


def _is_listed(event: JournalEvent, *, verbose: bool) -> bool:
    if not event.is_shown(verbose=verbose):
        return False
    is_in_other_pane = event.is_outcome or event.kind in _SHOWN_ELSEWHERE
    return verbose or not is_in_other_pane


def _build_event_row(event: JournalEvent) -> PageRow:
    time = Span(f" {format_time(event.timestamp)} ", Tone.DIM)
    return build_row([time], [Span(event.text, STYLE_TONES[get_event_style(event)])], shorten=True)
