"""Reads a container's memory and CPU throttling from its cgroup, of version 1 or 2."""

from __future__ import annotations

import re
from typing import NamedTuple

from zktui.operations.checks.inventory.model import ContainerInspection

FIRST_READING = "cgroup"
SECOND_READING = "cgroup again"
_VERSION_2_FILES = ("memory.current", "memory.max", "memory.stat", "cpu.stat")
_VERSION_1_FILES = (
    "memory/memory.usage_in_bytes",
    "memory/memory.limit_in_bytes",
    "memory/memory.stat",
    "cpu/cpu.stat",
)
READ_COMMAND = (
    "grep",
    "-E",
    "^([0-9]+$|(total_)?inactive_file |nr_periods |nr_throttled )",
    *(f"/sys/fs/cgroup/{name}" for name in (*_VERSION_2_FILES, *_VERSION_1_FILES)),
)
"""It prints each line after its file's name. The files of the other version are missing, so it always fails."""

_LINE_PATTERN = re.compile(r"^\S+/(?P<file>[^/:\s]+):(?:(?P<key>\w+) )?(?P<value>\d{1,20})$", re.MULTILINE)
_NO_LIMIT = 1 << 60
"""Version 1 shows a limit above this if there is none."""


class CgroupReading(NamedTuple):
    memory: int | None
    """The working set in bytes, which leaves out the page cache that the kernel drops first."""
    memory_limit: int | None
    periods: int | None
    """The scheduler's periods in which the container has run. It counts none without a CPU limit."""
    throttled_periods: int | None
    is_version_1: bool


def get_reading(inspection: ContainerInspection, name: str) -> CgroupReading:
    lookup = inspection.commands.get(name)
    output = lookup.value.stdout if lookup is not None and lookup.value is not None else ""
    values = {match["key"] or match["file"]: int(match["value"]) for match in _LINE_PATTERN.finditer(output)}

    memory = values.get("memory.current", values.get("memory.usage_in_bytes"))
    if memory is not None:
        memory = max(0, memory - values.get("total_inactive_file", values.get("inactive_file", 0)))
    limit = values.get("memory.max", values.get("memory.limit_in_bytes", _NO_LIMIT))
    return CgroupReading(
        memory=memory,
        memory_limit=limit if limit < _NO_LIMIT else None,
        periods=values.get("nr_periods"),
        throttled_periods=values.get("nr_throttled"),
        is_version_1="memory.usage_in_bytes" in values,
    )
