"""Reads a container's memory, CPU time and throttling from its cgroup, of version 1 or 2."""

import re
import shlex
from collections.abc import Mapping

from zktui.core.health.cgroup import CgroupReading, CgroupSample
from zktui.core.interfaces import PodExecutor, Reply, Success
from zktui.core.kube.objects import PodKey

_VERSION_2_FILES = ("memory.current", "memory.max", "memory.stat", "cpu.stat", "cpu.max")
_VERSION_1_FILES = (
    "memory/memory.usage_in_bytes",
    "memory/memory.limit_in_bytes",
    "memory/memory.stat",
    "cpu/cpu.stat",
    "cpu/cpu.cfs_quota_us",
    "cpu/cpu.cfs_period_us",
    "cpuacct/cpuacct.usage",
)
READ_COMMAND = (
    "grep",
    "-E",
    "^([0-9.]+( [0-9.]+)?$|(total_)?inactive_file |nr_periods |nr_throttled |usage_usec )",
    *(f"/sys/fs/cgroup/{name}" for name in (*_VERSION_2_FILES, *_VERSION_1_FILES)),
    "/proc/uptime",
)
"""It prints each line after its file's name. The files of the other version are missing, so it always fails."""

_LINE_PATTERN = re.compile(r"^\S+/(?P<file>[^/:\s]+):(?:(?P<key>[a-z]\w*) )?(?P<value>\d{1,20})$", re.MULTILINE)
_CPU_MAX_PATTERN = re.compile(r"/cpu\.max:(?P<quota>\d{1,20}) (?P<period>\d{1,20})$", re.MULTILINE)
_UPTIME_PATTERN = re.compile(r"/uptime:(?P<seconds>\d{1,20}\.\d{1,9}) ")
_NO_LIMIT = 1 << 60
"""Version 1 shows a limit above this if there is none."""
_SEPARATOR = "again"


def parse_reading(output: str) -> CgroupReading:
    """Parse the output of `READ_COMMAND`. What it lacks is None."""
    values = {match["key"] or match["file"]: int(match["value"]) for match in _LINE_PATTERN.finditer(output)}

    memory = values.get("memory.current", values.get("memory.usage_in_bytes"))
    if memory is not None:
        memory = max(0, memory - values.get("total_inactive_file", values.get("inactive_file", 0)))
    limit = values.get("memory.max", values.get("memory.limit_in_bytes", _NO_LIMIT))

    quota = values.get("cpu.cfs_quota_us")
    period = values.get("cpu.cfs_period_us")
    if match := _CPU_MAX_PATTERN.search(output):
        quota = int(match["quota"])
        period = int(match["period"])

    uptime = _UPTIME_PATTERN.search(output)
    return CgroupReading(
        memory=memory,
        memory_limit=limit if limit < _NO_LIMIT else None,
        periods=values.get("nr_periods"),
        throttled_periods=values.get("nr_throttled"),
        cpu_limit=round(1000 * quota / period) if quota and period else None,
        is_version_1="memory.usage_in_bytes" in values,
        cpu_seconds=_find_cpu_seconds(values),
        uptime=float(uptime["seconds"]) if uptime is not None else None,
    )


def _find_cpu_seconds(values: Mapping[str, int]) -> float | None:
    if "usage_usec" in values:
        return values["usage_usec"] / 1e6
    if "cpuacct.usage" in values:
        return values["cpuacct.usage"] / 1e9
    return None


async def sample_cgroup(
    executor: PodExecutor, pod: PodKey, container: str, *, seconds: int, timeout: float
) -> Reply[CgroupSample]:
    """Take two readings with one exec. The start of a second exec would itself be throttled between them."""
    read = shlex.join(READ_COMMAND)
    script = f"{read}; sleep {seconds}; echo {_SEPARATOR}; {read}"
    reply = await executor.run(pod, container, ("sh", "-c", script), timeout=timeout)
    if not isinstance(reply, Success):
        return reply
    first, _, second = reply.value.stdout.partition(f"{_SEPARATOR}\n")
    return Success(CgroupSample(parse_reading(first), parse_reading(second), seconds), reply.at)
