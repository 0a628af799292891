"""Judges the readings of a container's cgroup."""

from typing import NamedTuple

from zktui.core.health.investigation import Throttling

THROTTLED_SHARE = 0.5
MIN_THROTTLED_PER_SECOND = 3
"""A second has ten periods, but only those count in which the container runs. The reading itself can throttle one."""
MAX_MEMORY_SHARE = 0.9


class CgroupReading(NamedTuple):
    memory: int | None
    """The working set in bytes, which leaves out the page cache that the kernel drops first."""
    memory_limit: int | None
    periods: int | None
    """The scheduler's periods in which the container has run. It counts none without a CPU limit."""
    throttled_periods: int | None
    cpu_limit: int | None
    """In millicores."""
    is_version_1: bool
    cpu_seconds: float | None = None
    """The CPU time that the container has used."""
    uptime: float | None = None
    """The node's uptime in seconds, which dates the reading."""

    @property
    def memory_share(self) -> float | None:
        if self.memory is None or not self.memory_limit:
            return None
        return self.memory / self.memory_limit

    @property
    def throttled_share(self) -> float | None:
        """The share of the periods since the container's start in which it was throttled."""
        if not self.periods or self.throttled_periods is None:
            return None
        return self.throttled_periods / self.periods


class PeriodCount(NamedTuple):
    total: int
    throttled: int


class CgroupSample(NamedTuple):
    """Two readings of one container, at least `seconds` apart."""

    first: CgroupReading
    second: CgroupReading
    seconds: int


def count_periods(first: CgroupReading, second: CgroupReading) -> PeriodCount | None:
    """Return the periods between two readings, or None if there were none."""
    if first.periods is None or first.throttled_periods is None:
        return None
    if second.periods is None or second.throttled_periods is None or second.periods <= first.periods:
        return None
    return PeriodCount(second.periods - first.periods, second.throttled_periods - first.throttled_periods)


def measure_cpu(sample: CgroupSample) -> int | None:
    """Return the millicores used between the readings. Under throttling, they are further apart than was asked."""
    first = sample.first
    second = sample.second
    if first.cpu_seconds is None or second.cpu_seconds is None:
        return None

    elapsed = float(sample.seconds)
    if first.uptime is not None and second.uptime is not None:
        elapsed = max(elapsed, second.uptime - first.uptime)
    return round(1000 * (second.cpu_seconds - first.cpu_seconds) / elapsed)


def find_throttling(sample: CgroupSample) -> Throttling | None:
    periods = count_periods(sample.first, sample.second)
    if periods is None or periods.throttled < MIN_THROTTLED_PER_SECOND * sample.seconds:
        return None
    share = min(1.0, periods.throttled / periods.total)
    return Throttling(share, sample.second.cpu_limit) if share > THROTTLED_SHARE else None


def is_short_of_memory(reading: CgroupReading) -> bool:
    return (reading.memory_share or 0.0) > MAX_MEMORY_SHARE


def is_struggling(sample: CgroupSample) -> bool:
    """Return whether another exec could get the server killed, or take the CPU time that it lacks."""
    return is_short_of_memory(sample.second) or find_throttling(sample) is not None
