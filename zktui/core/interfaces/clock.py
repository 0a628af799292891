"""The clock protocol."""

from typing import Protocol


class Clock(Protocol):
    """A time source. `now` is monotonic seconds for ages and deadlines, and `timestamp` is seconds since the epoch."""

    def now(self) -> float: ...
    def timestamp(self) -> float: ...
    async def sleep(self, seconds: float) -> None: ...
