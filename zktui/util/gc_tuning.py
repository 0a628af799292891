"""Tunes the garbage collector and the allocator for a fast start and for long runs."""

import gc
import sys
from contextlib import suppress
lazy import ctypes

# The allocations between collections. At Python's default, imports trigger many that free nothing.
STARTUP_THRESHOLD = 300_000
FIRST_FRAME_THRESHOLD = 30_000
RUNNING_THRESHOLD = 3_000

_M_ARENA_MAX = -8


def defer_collection() -> None:
    """Delay the first garbage collection, and run later ones normally. Call this before the other imports."""

    def on_collection(phase: str, _info: object) -> None:
        if phase == "stop":
            gc.set_threshold(RUNNING_THRESHOLD, 3, 3)  # a full collection is cheap once modules are frozen
            gc.callbacks.remove(on_collection)

    gc.set_threshold(STARTUP_THRESHOLD)
    gc.callbacks.append(on_collection)


def freeze_startup_objects() -> None:
    """Exclude everything loaded so far from collections, and begin those once a first frame has had time to appear.

    Does nothing without `defer_collection`, or if repeated.
    """
    if gc.get_threshold()[0] == STARTUP_THRESHOLD:
        gc.freeze()
        gc.set_threshold(FIRST_FRAME_THRESHOLD)


def use_single_malloc_arena() -> None:
    """Limit glibc to one malloc arena. Call this before any thread starts.

    glibc gives threads separate arenas, and each keeps its peak size. With a new thread for each connection, resident
    memory grows for hours although the memory in use does not.
    """
    if sys.platform == "linux":
        with suppress(ImportError, OSError, AttributeError):  # another C library, or a Python without ctypes
            ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
