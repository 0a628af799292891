"""A server's own reply to a four-letter word, for display."""

import enum

from msgspec import Struct


class ReplyWord(enum.StrEnum):
    """The words whose replies can be displayed. None of them changes a server."""

    MNTR = "mntr"
    CONF = "conf"
    ENVI = "envi"
    CONS = "cons"


class ServerReply(Struct, frozen=True):
    lines: tuple[str, ...]
    """Printable, and without secrets."""
    admin_command: str | None = None
    """The command of the AdminServer, if that replied in place of the word."""
