"""A shell command that a test holds and releases, and that records each of its starts and ends in files."""

import contextlib
import os
import shlex
import sys
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE


class GatedCommand:
    """Builds commands for --exec. Call `release` when done, so that none is left waiting."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._gate = folder / "gate"

    def build(self, then: str = "true", *, gated: bool = True) -> str:
        """Return a command that records its start, waits for `release` if it is gated, and runs `then`."""
        gate, starts, ends = (shlex.quote(str(self._folder / name)) for name in ("gate", "starts", "ends"))
        limit = int(CLUSTER_DEADLINE * 20)
        wait = f"until [ -e {gate} ]; do [ $((n += 1)) -lt {limit} ] || exit 99; sleep 0.05; done; " if gated else ""
        return f"echo {{node}} $PPID >>{starts}; {wait}echo {{node}} >>{ends}; {then}"

    def release(self) -> None:
        self._gate.touch()

    @property
    def started(self) -> list[str]:
        """The node of each start so far."""
        return [line.split()[0] for line in self._read_lines("starts")]

    @property
    def passed(self) -> list[str]:
        """The node of each start that got past the gate."""
        return self._read_lines("ends")

    def get_group(self) -> int:
        """Return the process group of the latest start. Its leader is the supervisor, which started the shell."""
        return int(self._read_lines("starts")[-1].split()[1])

    def _read_lines(self, name: str) -> list[str]:
        path = self._folder / name
        return path.read_text().split("\n")[:-1] if path.exists() else []


def is_group_alive(group: int) -> bool:
    """Return whether the process group has a process other than a zombie."""
    try:
        os.killpg(group, 0)
    except ProcessLookupError, PermissionError:  # macOS denies signals to zombies
        return False
    states = []
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            state, _, pgid = (path / "stat").read_bytes().rpartition(b")")[2].split()[:3]
            states += [state] if int(pgid) == group else []
    return any(state != b"Z" for state in states) or sys.platform != "linux"
