"""Selects the theme at startup, and saves the user's choice for the next start."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from zktui.session import Session
from zktui.tui.support.theme import DARK_THEME
from zktui.util.errors import UsageError

THEME_FILE = "theme"
"""A file in the state directory, with the chosen theme and, on a second line, the theme configured at the time."""


def resolve_initial_theme(session: Session, available: Collection[str]) -> str:
    """Return the theme from `--theme`, or else the last choice or the configured theme, whichever is newer.

    Raise UsageError if the flag names an unknown theme.
    """
    preferred, configured = session.settings.theme, session.config.screen.theme
    if preferred and preferred not in available:
        raise UsageError(f"Unknown theme {preferred}.", f"Choose one of: {', '.join(sorted(available))}.")
    with suppress(OSError, ValueError):
        chosen, configured_then = (session.settings.state_dir / THEME_FILE).read_text("utf-8").split("\n")
        preferred = preferred or (chosen if configured_then == configured else "")
    return next(name for name in (preferred, configured, DARK_THEME.name) if name and name in available)


def save_theme(session: Session, name: str) -> None:
    with suppress(OSError):
        session.settings.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        (session.settings.state_dir / THEME_FILE).write_text(f"{name}\n{session.config.screen.theme}", "utf-8")
