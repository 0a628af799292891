"""Cleanup that also runs when the test process is killed, which skips `finally` blocks and fixture teardown."""

import subprocess
from pathlib import Path

from tests.deadline import DEADLINE

WATCHDOG_SCRIPT = 'read -r _ || exec "$@"'
"""Runs its arguments if stdin ends without a line. Stdin is a pipe that closes when the watched process exits."""


class CleanupGuard:
    """Runs a command as soon as this process exits for any reason, unless the guard was dismissed first."""

    def __init__(self, *command: str | Path, cwd: Path | None = None) -> None:
        self._process = subprocess.Popen(
            ["sh", "-c", WATCHDOG_SCRIPT, "sh", *map(str, command)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=cwd,
            start_new_session=True,
        )

    def dismiss(self) -> None:
        """Cancel the command, because the cleanup is done. Safe to call again."""
        if self._process.returncode is None:
            self._process.communicate(b"done\n", timeout=DEADLINE)
