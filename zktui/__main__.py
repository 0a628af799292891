"""`python -m zktui`, and the `zktui` of the PATH."""

from __future__ import annotations

import atexit
import os
import signal
import sys
from contextlib import suppress

from zktui.util import gc_tuning


def main() -> int:
    """Run the command line; returns its exit code. Ctrl-C is told in one line, during imports too."""
    code: int | None = None
    try:
        atexit.register(lambda: code is None or _leave(code))  # the first to be registered is the last to run
        gc_tuning.start()
        from zktui.cli import main as cli  # noqa: PLC0415  # here a Ctrl-C is heard meanwhile

        code = cli.main()
        # All is said: from here on a Ctrl-C ends the process without a word.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    except KeyboardInterrupt:
        sys.stderr.write("zktui: interrupted.\n")
        code = 130
    return code


def _leave(code: int) -> None:
    """Skip the C libraries' exit handlers: OpenSSL's frees what a daemon thread may still use, which crashes."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(OSError, ValueError, AttributeError):
            stream.flush()
    os._exit(code)


if __name__ == "__main__":
    sys.exit(main())
