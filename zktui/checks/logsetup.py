"""What a server's logging is set to, whatever framework reads it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from msgspec import Struct

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")
"""From the one that prints everything to the one that prints nothing."""

_VARIABLE = re.compile(r"\$\{(?:sys:|env:)?(?P<key>[\w.]+)(?::-(?P<default>[^}]*))?\}")


class Setup(Struct, frozen=True):
    """What one member's logging is set to."""

    framework: str
    """Empty where its log alone tells."""
    level: str
    """The root logger's, in capitals; empty when it is not named."""
    appenders: tuple[str, ...]
    """Classes of the root logger's appenders, without their package."""
    loggers: Mapping[str, str]
    """Others to their own level."""
    kept: tuple[str, ...] = ()
    """Of each appender, where it writes and what bounds that, in words; empty for one that writes no file."""

    thresholds: tuple[str, ...] = ()
    """Of each appender, the level below which it drops what the loggers let through; empty where it has none."""

    @property
    def printed(self) -> str:
        """The finest level that an appender of the root logger writes; empty where none is known."""
        known = [t if rank(t) > rank(self.level) else self.level for t in self.thresholds or ("",)]
        return min(known, key=rank)

    @property
    def console(self) -> bool:
        return any("Console" in name for name in self.appenders)

    @property
    def growing(self) -> bool:
        """It writes a file that nothing turns."""
        return any("File" in name and "Rolling" not in name for name in self.appenders)


def rank(level: str) -> int:
    return LEVELS.index(level) if level in LEVELS else 0


def bounds(settings: Mapping[str, str], keys: Iterable[str]) -> str:
    """The file that an appender writes, with what bounds it, as its configuration spells that."""
    file = settings.get("file", "") or settings.get("File", "")
    return ", ".join([file, *(f"{key} {settings[key]}" for key in keys if settings.get(key))]) if file else ""


def filled(value: str, values: Mapping[str, str]) -> str:
    """With its variables replaced, and theirs."""
    for _ in range(5):
        value = _VARIABLE.sub(lambda m: values.get(m["key"], m["default"] or ""), value)
    return value.strip()


def short(name: str) -> str:
    return name.rpartition(".")[2]
