"""Keeps key presses that were meant for the previous screen from acting on this one."""

import asyncio
import math

OPENING_DELAY = 0.5
"""The seconds after a screen comes to the front in which the user cannot have read it."""
REPEAT_GAP = 0.2
"""Presses that are closer together than this many seconds come from a held key or from one burst of typing."""


class KeyGuard:
    """Rejects presses until its screen has been in front for a moment, and for as long as such presses keep coming."""

    def __init__(self) -> None:
        self._opens_at = math.inf

    def on_screen_shown(self) -> None:
        self._opens_at = asyncio.get_running_loop().time() + OPENING_DELAY

    def on_screen_hidden(self) -> None:
        self._opens_at = math.inf

    @property
    def is_open(self) -> bool:
        return asyncio.get_running_loop().time() >= self._opens_at

    def admit_press(self) -> bool:
        """Return whether a press may act now."""
        if self.is_open:
            return True
        self._opens_at = max(self._opens_at, asyncio.get_running_loop().time() + REPEAT_GAP)
        return False
