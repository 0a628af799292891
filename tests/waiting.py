"""Waits for a condition that another task, thread or process makes true."""

import asyncio
import time
from collections.abc import Callable

from tests.deadline import DEADLINE

POLL_INTERVAL = 0.005
"""Seconds between two checks of a condition."""


async def wait_until(condition: Callable[[], object], description: str = "the condition") -> None:
    """Let the event loop run until `condition` is true, and fail after `DEADLINE` seconds."""
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, f"timed out after {DEADLINE} s waiting for {description}"
        await asyncio.sleep(POLL_INTERVAL)


def block_until(condition: Callable[[], object], details: object = "") -> None:
    """Block this thread until `condition` is true. After `DEADLINE` seconds, fail and show `details`."""
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, f"timed out after {DEADLINE} s {details}"
        time.sleep(POLL_INTERVAL)
