"""Keeps track of the running credential plugins, so that none outlives zktui."""

import errno
import os
import signal
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress


class PluginProcesses:
    """A daemon thread does not reach its `finally` when the program exits, so `close` kills what is left."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._has_own_session: dict[subprocess.Popen[bytes], bool] = {}
        self._is_closed = False

    def start(self, spawn: Callable[[], subprocess.Popen[bytes]], *, has_own_session: bool) -> subprocess.Popen[bytes]:
        """Call `spawn` under the lock, so that `close` cannot miss a process that is just starting."""
        with self._lock:
            if self._is_closed:
                raise OSError(errno.ECANCELED, "zktui is exiting")
            process = spawn()
            self._has_own_session[process] = has_own_session
        return process

    def stop(self, process: subprocess.Popen[bytes]) -> None:
        """Kill the process if it still runs, and close its pipes."""
        with process, self._lock:
            self._kill(process)
            del self._has_own_session[process]

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            for process in self._has_own_session:
                self._kill(process)

    def _kill(self, process: subprocess.Popen[bytes]) -> None:
        if process.returncode is not None:
            return
        with suppress(ProcessLookupError):
            if self._has_own_session[process]:
                os.killpg(process.pid, signal.SIGKILL)
            else:
                process.kill()
