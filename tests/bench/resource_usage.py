"""Measures the CPU time and memory of processes, as Linux accounts for them."""

import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


class Cost(NamedTuple):
    """The wall time, CPU time and memory of one command, from its start to its exit."""

    wall: float
    cpu: float
    megabytes: float
    """The peak resident set size."""


def measure_command(argv: Sequence[str], environment: Mapping[str, str], expected_codes: Sequence[int] = (0,)) -> Cost:
    """Run a command with its output discarded, and return its cost. Fail if the exit code is not expected."""
    start = time.monotonic()
    process = subprocess.Popen(
        argv, env=dict(environment), stdout=subprocess.DEVNULL, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE
    )
    peak_memory = 0.0
    # Poll while the command runs and keep the last value. Before its exec, the peak is that of this process.
    while (wait_result := os.wait4(process.pid, os.WNOHANG))[0] == 0:
        peak_memory = read_peak_memory(process.pid) or peak_memory
        time.sleep(0.005)
    wall = time.monotonic() - start
    _, status, usage = wait_result
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.stderr is not None
    with process.stderr:
        assert process.returncode in expected_codes, f"{argv}: {process.returncode}: {process.stderr.read().decode()}"
    return Cost(wall, usage.ru_utime + usage.ru_stime, peak_memory)


def read_peak_memory(pid: int) -> float:
    """Return the peak resident set size so far in MB, or 0 if the process has exited."""
    with suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                return int(line.split()[1]) / 1024
    return 0.0


def read_cpu_time(pid: int, *, include_exited_children: bool = False) -> float:
    """Return the CPU seconds that a process has used, or 0 if it has exited."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    except OSError:
        return 0.0
    return sum(map(int, fields[11 : 15 if include_exited_children else 13])) / TICKS_PER_SECOND


def list_children(pid: int) -> list[int]:
    with suppress(OSError):
        return [int(child) for task in Path(f"/proc/{pid}/task").iterdir() for child in _read_pids(task / "children")]
    return []


def _read_pids(path: Path) -> list[str]:
    with suppress(OSError):
        return path.read_text().split()
    return []


def read_tree_cpu_time(pid: int) -> float:
    """Return the CPU seconds that a process and all its descendants have used."""
    return read_cpu_time(pid, include_exited_children=True) + sum(map(read_tree_cpu_time, list_children(pid)))


def read_system_cpu_time() -> float:
    """Return the CPU seconds that all processes have used, summed over all CPUs."""
    fields = Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:]
    user, nice, system, _idle, _iowait, *interrupts = map(int, fields[:8])
    return (user + nice + system + sum(interrupts)) / TICKS_PER_SECOND


class BackgroundLoadMeter:
    """Measures the share of the machine's CPUs used by programs that the benchmark did not start."""

    def __init__(self) -> None:
        self._baseline = (time.monotonic(), read_system_cpu_time(), read_tree_cpu_time(os.getpid()))

    def read_share(self) -> float:
        """Return the share since the meter was created, from 0 to 1."""
        start, system_before, own_before = self._baseline
        background_seconds = read_system_cpu_time() - system_before - (read_tree_cpu_time(os.getpid()) - own_before)
        return max(0.0, background_seconds / (time.monotonic() - start) / (os.cpu_count() or 1))
