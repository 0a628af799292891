"""Which theme the screen begins with, and how a choice is kept for the next start."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from zktui.session import Session
from zktui.tui.support.theme import DARK
from zktui.util.errors import UsageError

FILE = "theme"
"""In the state folder: the chosen theme, and in a second line what the configuration file said at that time."""


def first_theme(session: Session, known: Collection[str]) -> str:
    """`--theme`, else the newer of the last choice and the configuration file's. Raises UsageError for the flag."""
    wanted, configured = session.settings.theme, session.config.screen.theme
    if wanted and wanted not in known:
        raise UsageError(f"There is no theme {wanted}.", f"Choose one of: {', '.join(sorted(known))}.")
    with suppress(OSError, ValueError):
        chosen, then = (session.settings.state_dir / FILE).read_text("utf-8").split("\n")
        wanted = wanted or (chosen if then == configured else "")
    return next(name for name in (wanted, configured, DARK.name) if name and name in known)


def remember_theme(session: Session, name: str) -> None:
    with suppress(OSError):
        session.settings.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        (session.settings.state_dir / FILE).write_text(f"{name}\n{session.config.screen.theme}", "utf-8")
