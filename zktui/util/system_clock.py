"""The clock of this machine."""

import asyncio
import time


class SystemClock:
    """The `Clock` of this machine.

    `now` keeps advancing while the machine is suspended. Python's monotonic clock (CLOCK_MONOTONIC) stops during a
    suspend on Linux. After a resume, old observations and a Lease that others have since acquired would then seem only
    seconds old.
    """

    _clock_id = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
    """On macOS and the BSDs, CLOCK_MONOTONIC advances during a suspend, and `time.monotonic` does not."""

    def now(self) -> float:
        return time.clock_gettime(self._clock_id)

    def timestamp(self) -> float:
        return time.time()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(max(0.0, seconds))
