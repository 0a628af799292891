"""The emphasis of a run's events and of its outcome, which the commands and the UI share."""

from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.document import TextStyle

_EVENT_STYLES = {
    JournalKind.FAILED: TextStyle.BAD,
    JournalKind.ABORT: TextStyle.BAD,
    JournalKind.OVERRIDE: TextStyle.WARNING,
    JournalKind.PAUSE: TextStyle.WARNING,
    JournalKind.REJOINED: TextStyle.GOOD,
    JournalKind.VERIFIED: TextStyle.GOOD,
    JournalKind.DONE: TextStyle.GOOD,
    JournalKind.GATE: TextStyle.MUTED,
    JournalKind.BUDGET: TextStyle.MUTED,
    JournalKind.CORDON: TextStyle.STRONG,
    JournalKind.EVICT: TextStyle.STRONG,
    JournalKind.EXEC: TextStyle.STRONG,
    JournalKind.UNCORDON: TextStyle.STRONG,
}
_STATUS_STYLES = {"done": TextStyle.GOOD, "failed": TextStyle.BAD}


def get_event_style(event: JournalEvent) -> TextStyle:
    return _EVENT_STYLES.get(event.kind, TextStyle.PLAIN)


def get_status_style(status: str, *, is_degraded: bool) -> TextStyle:
    """Return the style of a run that has ended or was left unattended."""
    return TextStyle.BAD if is_degraded else _STATUS_STYLES.get(status, TextStyle.WARNING)
