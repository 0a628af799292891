"""Clocks for unit tests: a fake one, and real ones for tests that wait on sockets."""

import asyncio
import time


class FakeClock:
    """A clock that advances only when the test sets `time` or calls `sleep`."""

    def __init__(self, now: float = 1000.0) -> None:
        self.time = now

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return 1_700_000_000.0 + self.time

    async def sleep(self, seconds: float) -> None:
        self.time += seconds


class RealClock:
    def now(self) -> float:
        return time.monotonic()

    def timestamp(self) -> float:
        return time.time()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


class OffsetClock(RealClock):
    """A real clock whose monotonic time has an offset that tests advance."""

    offset = 0.0

    def now(self) -> float:
        return super().now() + self.offset
