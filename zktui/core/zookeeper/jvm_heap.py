"""Reads a server's maximum JVM heap size from its command line and environment."""

import re
from collections.abc import Mapping, Sequence
from decimal import Decimal

_XMX_PATTERN = re.compile(r"-Xmx(?P<size>\d+[kKmMgGtT]?)(?!\w)")
_RAM_PERCENTAGE_PATTERN = re.compile(r"-XX:MaxRAMPercentage=(?P<percent>\d+(?:\.\d+)?)")
_HEAP_FLAG_PATTERN = re.compile(r"--heap=(?P<size>\S+)")
_HEAP_SIZE_PATTERN = re.compile(r"(?P<number>\d+)(?P<unit>[kKmMgGtT]?)")
_HEAP_UNITS = {"": 1, "k": 2**10, "m": 2**20, "g": 2**30, "t": 2**40}


def parse_heap_size(text: str) -> int | None:
    """Return the bytes in a JVM size such as `512m` or `2G` (powers of 1024), or None if it is malformed."""
    match = _HEAP_SIZE_PATTERN.fullmatch(text)
    return int(match["number"]) * _HEAP_UNITS[match["unit"].lower()] if match else None


def find_max_heap(command: Sequence[str], env: Mapping[str, str]) -> int | None:
    """Return the heap size in bytes that a container's command and environment set, or None if they set none.

    The order of precedence is the last -Xmx, the tutorial's --heap, and ZK_SERVER_HEAP (in MiB, read by zkEnv.sh).
    """
    command_line = " ".join(command)
    if sizes := _XMX_PATTERN.findall(f"{_join_jvm_flags(env)} {command_line}"):
        return parse_heap_size(sizes[-1])
    if match := _HEAP_FLAG_PATTERN.search(command_line):
        return parse_heap_size(match["size"])
    mebibytes = env.get("ZK_SERVER_HEAP", "")
    return int(mebibytes) << 20 if mebibytes.isdecimal() else None


def find_max_ram_percentage(command: Sequence[str], env: Mapping[str, str]) -> Decimal | None:
    """Return the last value of -XX:MaxRAMPercentage, or None if it is not set.

    It is a percentage of the container's memory limit, or else of the node's memory. It applies only without -Xmx.
    """
    flags = f"{_join_jvm_flags(env)} {' '.join(command)}"
    percentages = [m["percent"] for m in _RAM_PERCENTAGE_PATTERN.finditer(flags)]
    return Decimal(percentages[-1]) if percentages else None


def _join_jvm_flags(env: Mapping[str, str]) -> str:
    return " ".join(env.get(name, "") for name in ("SERVER_JVMFLAGS", "JVMFLAGS", "JAVA_TOOL_OPTIONS"))
