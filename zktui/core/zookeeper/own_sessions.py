"""Sessions that this program has opened itself: what servers tell of them says nothing of any client."""

from __future__ import annotations

_SESSIONS: set[int] = set()
_WRITTEN: dict[int, set[str]] = {}
"""In hexadecimal digits, by their count."""
_UNSIGNED = 2**64 - 1


def opened(session: int) -> None:
    """To be called from any thread, with the id that the server gave."""
    _SESSIONS.add(session & _UNSIGNED)
    digits = f"{session & _UNSIGNED:x}"
    _WRITTEN.setdefault(len(digits), set()).add(digits)


def is_ours(session: int) -> bool:
    return session & _UNSIGNED in _SESSIONS


def may_be_ours(text: str) -> bool:
    """It begins with the hexadecimal digits of such an id."""
    for length in tuple(_WRITTEN):  # noqa: SIM110  # a generator would take longer than the rest
        if text[:length] in _WRITTEN[length]:
            return True
    return False
