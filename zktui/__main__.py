"""The entry point of `python -m zktui` and of the `zktui` command."""

import _thread
import atexit
import importlib
import os
import signal
import sys
from contextlib import suppress

from zktui.util import gc_tuning
lazy from zktui.cli import main as cli


def main() -> int:
    """Run the command line, and return its exit code. Ctrl-C prints one line, even during imports."""
    code: int | None = None
    try:
        atexit.register(lambda: code is None or _exit_immediately(code))  # registered first, so it runs last
        sys.unraisablehook = _repeat_interrupt
        gc_tuning.defer_collection()
        # If Ctrl-C interrupts msgspec's own import of datetime, msgspec ignores the error and later segfaults.
        importlib.import_module("datetime")
        code = cli.main()
        # All output is written, so Ctrl-C may end the process silently from here on.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    except KeyboardInterrupt:
        sys.stderr.write("zktui: interrupted.\n")
        code = 130
    return code


def _repeat_interrupt(unraisable: sys.UnraisableHookArgs) -> None:
    """Deliver a Ctrl-C again that arrived in a callback whose errors Python drops, as during every import."""
    if unraisable.exc_type is KeyboardInterrupt:
        _thread.start_new_thread(_thread.interrupt_main, ())
    else:
        sys.__unraisablehook__(unraisable)


def _exit_immediately(code: int) -> None:
    """Exit without the C libraries' exit handlers. OpenSSL's frees memory that a daemon thread may still use."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(OSError, ValueError, AttributeError):
            stream.flush()
    os._exit(code)


if __name__ == "__main__":
    sys.exit(main())
