"""An on-disk record of started processes, so that another process can stop exactly those, even after a crash."""

import fcntl
import json
import os
import signal
import subprocess
import time
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

STOP_TIMEOUT = 10.0
"""Seconds between SIGTERM and SIGKILL."""
GO_GC_ENV = {"GOGC": "400"}
"""Trades memory for a fifth less CPU use in an idle cluster's Go programs.

Memory is plentiful, but several clusters share two cores.
"""


@dataclass(frozen=True)
class ProcessRecord:
    """A process, identified by its pid and its start time so that pid reuse is detected.

    `since` is the start time in clock ticks since boot.
    """

    name: str
    pid: int
    since: int

    @classmethod
    def from_pid(cls, name: str, pid: int) -> ProcessRecord:
        """Return the record of the process that currently has this pid."""
        return cls(name, pid, _read_start_time(pid) or 0)

    def is_alive(self) -> bool:
        return _read_start_time(self.pid) == self.since


class ProcessRegistry:
    """The persistent record of one cluster: its processes in start order, and the other state that `down` must undo."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._file = folder / "ledger.json"
        self.processes: list[ProcessRecord] = []
        self.metadata: dict[str, Any] = {}
        self.reload()

    def reload(self) -> None:
        """Read the record again, because another process may have restarted a node or stopped the cluster."""
        try:
            document: dict[str, Any] = json.loads(self._file.read_text())
        except FileNotFoundError:
            document = {"processes": [], "facts": {}}
        previous, self.processes = self.processes, [ProcessRecord(**entry) for entry in document["processes"]]
        self.metadata = document["facts"]
        for record in set(previous) - set(self.processes):
            if not record.is_alive():  # this also reaps a child that the other process stopped
                _children.pop(record.pid, None)

    @contextmanager
    def lock(self) -> Generator[None]:
        """Reload the record, and keep out other processes that lock it until the block exits.

        A node that is rebooting is therefore either recorded before `down` reads the record, or never started.
        """
        try:
            descriptor = os.open(self.folder, os.O_RDONLY)
        except FileNotFoundError:
            descriptor = None
        try:
            if descriptor is not None:
                fcntl.flock(descriptor, fcntl.LOCK_EX)
            self.reload()
            yield
        finally:
            if descriptor is not None:
                os.close(descriptor)

    def update_metadata(self, **metadata: Any) -> None:
        """Record a change that must be undone. Call this before making the change, so that a crash leaves a trace."""
        self.metadata |= metadata
        self._save()

    def start(
        self, name: str, command: Sequence[str | Path], environment: Mapping[str, str] | None = None
    ) -> ProcessRecord:
        """Start a process that outlives the caller. Its output goes to ``log/NAME.log``."""
        log_dir = self.folder / "log"
        log_dir.mkdir(exist_ok=True)
        with (log_dir / f"{name}.log").open("ab") as output:
            process = subprocess.Popen(
                [str(arg) for arg in command],
                env=GO_GC_ENV | dict(os.environ) | dict(environment or {}),
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        _children[process.pid] = process
        record = ProcessRecord.from_pid(name, process.pid)
        self.processes.append(record)
        self._save()
        return record

    def adopt(self, name: str, pid: int) -> ProcessRecord:
        """Register a child of a registered process, so that it is stopped before its parent."""
        record = ProcessRecord.from_pid(name, pid)
        self.processes.append(record)
        self._save()
        return record

    def stop(self, record: ProcessRecord) -> None:
        """Stop one process with SIGTERM and then SIGKILL, and wait until it has exited."""
        for signum, timeout in ((signal.SIGTERM, STOP_TIMEOUT), (signal.SIGKILL, STOP_TIMEOUT)):
            if not record.is_alive():
                break
            os.kill(record.pid, signum)
            _wait_for_exit(record, timeout)
        if record.is_alive():
            raise RuntimeError(f"{record.name} (pid {record.pid}) did not exit after SIGKILL")
        if child := _children.pop(record.pid, None):
            child.wait(STOP_TIMEOUT)
        self.processes.remove(record)
        self._save()

    def stop_all(self) -> list[str]:
        """Stop every process, newest first, and return the names of those that were running.

        If some do not exit, the others are still stopped, and a RuntimeError then lists the failures.
        """
        stopped: list[str] = []
        stuck: list[str] = []
        for record in reversed(list(self.processes)):
            if record.is_alive():
                stopped.append(record.name)
            try:
                self.stop(record)
            except RuntimeError as error:
                stuck.append(str(error))
        if stuck:
            raise RuntimeError("; ".join(stuck))
        return stopped

    def read_log_tail(self, name: str, lines: int = 15) -> str:
        """Return the last lines of a process's log, or "" if it has none."""
        path = self.folder / "log" / f"{name}.log"
        return "\n".join(path.read_text(errors="replace").splitlines()[-lines:]) if path.exists() else ""

    def _save(self) -> None:
        temp_path = self._file.with_suffix(".new")
        temp_path.write_text(
            json.dumps({"processes": [asdict(record) for record in self.processes], "facts": self.metadata}, indent=1)
        )
        temp_path.replace(self._file)


_children: dict[int, subprocess.Popen[bytes]] = {}
"""The direct children of this process, which it must reap."""


def _read_start_time(pid: int) -> int | None:
    """Return the process's start time in clock ticks since boot, or None if it does not exist or is a zombie."""
    if child := _children.get(pid):
        child.poll()
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except FileNotFoundError, ProcessLookupError:
        return None
    return None if fields[0] in "ZX" else int(fields[19])


def _wait_for_exit(record: ProcessRecord, timeout: float) -> None:
    deadline = time.monotonic() + timeout
    while record.is_alive() and time.monotonic() < deadline:
        time.sleep(0.05)
