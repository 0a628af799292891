"""`python -m scripts.progress LABEL COMMAND...` runs the command, and shows one line of progress while it is silent."""

import subprocess
import sys
import threading
from collections.abc import Sequence

from zktui.util.errors import EXIT_INTERRUPTED
from zktui.util.progress_line import ProgressLine

LAST_OUTPUT_TIMEOUT = 5.0
"""Seconds to wait for the end of the output, which a child of the command may hold open."""


def run_with_progress(label: str, command: Sequence[str], timeout: float | None = None) -> int:
    """Run the command without input, pass on its output and its errors, and return its exit code."""
    process = subprocess.Popen(  # noqa: S603  # a command of the Makefile or of the demo
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    )
    with ProgressLine(label) as progress:
        relay = threading.Thread(target=_relay_output, args=(process, progress), daemon=True)
        relay.start()
        try:
            return process.wait(timeout)
        finally:
            process.kill()
            process.wait()
            relay.join(LAST_OUTPUT_TIMEOUT)


def _relay_output(process: subprocess.Popen[str], progress: ProgressLine) -> None:
    assert process.stdout is not None
    with process.stdout as lines:
        for line in lines:
            progress.write(line)


if __name__ == "__main__":
    try:
        sys.exit(run_with_progress(sys.argv[1], sys.argv[2:]))
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
