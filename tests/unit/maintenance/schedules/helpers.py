"""Helpers shared by the tests that run random schedules."""

import os
from collections.abc import Callable
from typing import Any

SCHEDULE_MULTIPLIER = float(os.environ.get("SCHEDULES", "1"))


def make_stub(result: Any) -> Callable[..., Any]:
    """Return a function that accepts any arguments and returns `result`."""
    return lambda *_, **__: result
