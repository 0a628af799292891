"""One thing that happened, with what tells of it."""

from __future__ import annotations

from msgspec import Struct

from zktui.core.log_buffer import LogLine

EVIDENCE = 50
"""Lines kept behind one entry; `count` says of how many."""


class Happening(Struct, frozen=True):
    wall: float
    """When it began, in seconds since the epoch."""
    until: float
    """When it was told of last."""
    kind: str
    """One word, the same in every release: leads, fsync, expired, …"""
    member: str
    """Name of a pod; empty for what is about no single member."""
    text: str
    """In one sentence, without its end."""
    grave: bool = False
    """Clients may have noticed it, or somebody has to do something."""
    count: int = 1
    """How often it was told."""
    lines: tuple[LogLine, ...] = ()
    """The log lines behind it, the first and the last."""
    source: str = "log"
    """log, event or maintenance."""
