"""Protects a screen from keys that were meant for the screen before it."""

import math
from typing import ClassVar

from textual import events, on
from textual.message import Message
from textual.message_pump import MessagePump
from textual.screen import Screen

REPEAT_INTERVAL = 0.7
"""The longest time in seconds between two presses that count as one held key. X11 starts to repeat after 0.66 s."""


class TypeAheadGuardMixin(MessagePump):
    """A mixin for a screen with keys that change the cluster. List it before Textual's class in the bases.

    `OrderedKeysApp` drops a guarded key that was pressed before the screen was painted, or that repeats a key which was
    first pressed before then. The same applies each time a dialog above the screen closes.
    """

    GUARDED_KEYS: ClassVar[frozenset[str]] = frozenset()
    painted_at = math.inf
    """When the screen was first painted on top, on the clock of `Message.time`. Infinite while it is not shown."""

    def is_guarded_key(self, key: str) -> bool:
        return key in self.GUARDED_KEYS

    @on(events.ScreenResume)
    def _wait_for_paint(self) -> None:
        """Lift the guard even if a batch drops the full frame. This runs several frames after the screen appears."""
        self.call_after_refresh(self.record_paint)

    @on(events.ScreenSuspend)
    def _forget_paint(self) -> None:
        self.painted_at = math.inf

    def record_paint(self) -> None:
        """Accept the keys that are pressed from now on. The app calls this after each full frame."""
        if isinstance(self, Screen) and self.is_active:
            self.painted_at = min(self.painted_at, Message().time)


class KeyRepeatTracker:
    """Finds the first press of a key that is held down or pressed again at once. A terminal reports no releases."""

    def __init__(self) -> None:
        self._key = ""
        self._first_at = -math.inf
        self._last_at = -math.inf

    def record(self, key: str, at: float) -> float:
        """Record a press, and return the time of the first press in its series."""
        if key != self._key or not 0 <= at - self._last_at <= REPEAT_INTERVAL:
            self._key = key
            self._first_at = at
        self._last_at = at
        return self._first_at
