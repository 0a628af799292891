"""Builds the journal events that a report is made from, and reads the report."""

from zktui.maintenance.report.document import build_report_document
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.util.document import Fields, to_raw_text

T0 = 1_800_000_000.0


def make_event(seq: int, kind: str, text: str = "", offset: float = 0.0, **data: JsonValue) -> JournalEvent:
    return JournalEvent(seq, T0 + offset, kind, text, data=data)


def make_quorum_event(
    seq: int,
    serving: int,
    leader: str,
    polled: tuple[float, float],
    previous_poll: tuple[float, float] | None,
    epoch: int = 1,
) -> JournalEvent:
    """Return the event for an observation of three voters that differs from the previous one."""
    health = "quorum" if leader and serving >= 2 else "no quorum"
    data: dict[str, JsonValue] = {"ensemble": "default/zk", "serving": serving, "voters": 3, "health": health}
    data |= {
        "leader": leader,
        "epoch": epoch,
        "enough": serving >= 2,
        "reading": [*polled],
        "before": [*previous_poll] if previous_poll else None,
    }
    return JournalEvent(seq, T0 + polled[1], "quorum", "", data=data)


def read_summary(report) -> dict[str, str]:
    """Return the values of all of the report's fields by label."""
    blocks = (block for section in build_report_document(report) for block in section.blocks)
    return {label: to_raw_text(value) for block in blocks if isinstance(block, Fields) for label, value in block.rows}
