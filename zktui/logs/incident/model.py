"""An event of the incident timeline, with its evidence."""

from __future__ import annotations

from msgspec import Struct

from zktui.core.log_buffer import LogLine

MAX_EVIDENCE_LINES = 50
"""The number of log lines that are kept for one event. `IncidentEvent.count` has the total."""


class IncidentEvent(Struct, frozen=True):
    timestamp: float
    """When the event started, in seconds since the epoch."""
    until: float
    """When the event was last reported."""
    kind: str
    """A one-word identifier that is stable across releases, such as leads, fsync or expired."""
    member: str
    """The pod name, or "" if the event concerns no single member."""
    text: str
    """One sentence, without a final period."""
    severe: bool = False
    """Whether clients may have noticed the event, or it needs action."""
    count: int = 1
    """How often the event was reported."""
    lines: tuple[LogLine, ...] = ()
    """The first log lines of the event, and the last one."""
    source: str = "log"
    """The source: log, event, pod or maintenance."""
