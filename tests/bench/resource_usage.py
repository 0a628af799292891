"""What programs use of this machine, as Linux counts it."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

TICKS = os.sysconf("SC_CLK_TCK")


class Cost(NamedTuple):
    """Of a whole command, from its start to its end."""

    wall: float
    processor: float
    megabytes: float
    """The largest resident set."""


def command(words: Sequence[str], environment: Mapping[str, str], expected: Sequence[int] = (0,)) -> Cost:
    """Run it, with nobody reading what it prints. Fails unless it ends with an expected exit code."""
    begun = time.monotonic()
    process = subprocess.Popen(
        words, env=dict(environment), stdout=subprocess.DEVNULL, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE
    )
    most = 0.0
    # Looked up while it runs, the last word taken: what came before its exec was the size of this process.
    while (ended := os.wait4(process.pid, os.WNOHANG))[0] == 0:
        most = memory(process.pid) or most
        time.sleep(0.005)
    wall = time.monotonic() - begun
    _, status, used = ended
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.stderr is not None
    with process.stderr:
        assert process.returncode in expected, f"{words}: {process.returncode}: {process.stderr.read().decode()}"
    return Cost(wall, used.ru_utime + used.ru_stime, most)


def memory(pid: int) -> float:
    """The largest resident set so far, in MB; 0 once it has ended."""
    with suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                return int(line.split()[1]) / 1024
    return 0.0


def processor(pid: int, *, ended_children: bool = False) -> float:
    """Seconds of processor time that a process has used; 0 once it has ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    except OSError:
        return 0.0
    return sum(map(int, fields[11 : 15 if ended_children else 13])) / TICKS


def children(pid: int) -> list[int]:
    with suppress(OSError):
        return [int(child) for task in Path(f"/proc/{pid}/task").iterdir() for child in _listed(task / "children")]
    return []


def _listed(path: Path) -> list[str]:
    with suppress(OSError):
        return path.read_text().split()
    return []


def family(pid: int) -> float:
    """Seconds that a process and all that it has started have used."""
    return processor(pid, ended_children=True) + sum(map(family, children(pid)))


def everybody() -> float:
    """Seconds that all programs on this machine have used, on all its processors."""
    fields = Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:]
    user, nice, system, _idle, _waiting, *interrupts = map(int, fields[:8])
    return (user + nice + system + sum(interrupts)) / TICKS


class Others:
    """How much of this machine's processors programs take that the benchmark has not started."""

    def __init__(self) -> None:
        self._begun = (time.monotonic(), everybody(), family(os.getpid()))

    def share(self) -> float:
        """Since this was made: 0 to 1."""
        at, everybody_then, family_then = self._begun
        spent = everybody() - everybody_then - (family(os.getpid()) - family_then)
        return max(0.0, spent / (time.monotonic() - at) / (os.cpu_count() or 1))
