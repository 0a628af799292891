"""Tracks the ZooKeeper sessions that zktui opened, so that they are not mistaken for client sessions."""

from __future__ import annotations

_SESSIONS: set[int] = set()
_HEX_IDS: dict[int, set[str]] = {}
"""The session ids in hexadecimal, grouped by their number of digits."""
_UINT64_MASK = 2**64 - 1


def register_session(session: int) -> None:
    """Record a session id that a server assigned to zktui. Safe to call from any thread."""
    _SESSIONS.add(session & _UINT64_MASK)
    digits = f"{session & _UINT64_MASK:x}"
    _HEX_IDS.setdefault(len(digits), set()).add(digits)


def is_own_session(session: int) -> bool:
    return session & _UINT64_MASK in _SESSIONS


def starts_with_own_session(text: str) -> bool:
    """Return whether `text` starts with the hexadecimal id of one of zktui's sessions."""
    for length in tuple(_HEX_IDS):  # noqa: SIM110  # a generator would take longer than the rest
        if text[:length] in _HEX_IDS[length]:
            return True
    return False
