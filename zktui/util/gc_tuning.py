"""The collector and the allocator, set for a program that starts in a hurry and may run all night."""

from __future__ import annotations

import gc
import sys
from contextlib import suppress

STARTING, RUNNING = 300_000, 3_000
"""New objects between two collections. Python's 700 searches what imports create a hundred times and finds nothing."""
_M_ARENA_MAX = -8


def start() -> None:
    """Before anything is imported: the first collection comes late, the others as usual."""

    def collected(phase: str, _info: object) -> None:
        if phase == "stop":
            gc.set_threshold(RUNNING, 3, 3)  # a full one is cheap once the modules are frozen
            gc.callbacks.remove(collected)

    gc.set_threshold(STARTING)
    gc.callbacks.append(collected)


def started() -> None:
    """What is loaded stays, so no collection need search it. Does nothing without `start`, or a second time."""
    if gc.get_threshold()[0] == STARTING:
        gc.freeze()
        gc.collect(0)


def use_one_heap() -> None:
    """Before threads start. glibc gives threads heaps of their own, and each keeps the most that it ever held.

    With a new thread for each connection, resident memory grows for hours while the memory in use does not.
    """
    if sys.platform == "linux":
        with suppress(ImportError, OSError, AttributeError):  # another C library, or a Python without ctypes
            import ctypes  # noqa: PLC0415  # short commands do not need it

            ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
