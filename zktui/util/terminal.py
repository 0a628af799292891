"""Access to the standard streams that tolerates a full disk and a closed stream.

`make` uses this module before it has installed any library, so it imports only the standard library.
"""

import io
import os
import signal
import sys
from collections.abc import Generator
from contextlib import contextmanager, suppress
from typing import TextIO, cast

from zktui.util.errors import UsageError

_PLAIN_TRANSLATION = str.maketrans(
    {
        **dict.fromkeys(map(chr, range(0x2500, 0x25A0)), " "),
        **dict.fromkeys("–—‐‑‒−·", "-"),
        **dict.fromkeys("“”„", '"'),
        **dict.fromkeys("‘’‚", "'"),
        **dict.fromkeys("▸▶›▹", ">"),
        **dict.fromkeys("●■•◆★", "*"),
        **dict.fromkeys("○◌□", "o"),
        **dict.fromkeys("✔✓", "ok"),
        **dict.fromkeys("✖✗✘", "x"),
        **dict.fromkeys("▼▾↓", "v"),
        **dict.fromkeys("▲↑", "^"),
        "▰": "#",
        "▱": ".",
        "‖": "|",
        "→": "->",
        "←": "<-",
        "…": "...",
        "⚠": "!",
        "⊘": "/",
        "↻": "@",
        "⏎": "Enter",
        "\u00a0": " ",
    }
)
"""Blanks lines and blocks, and turns symbols into ASCII. Letters are unchanged."""

STDIN, STDOUT, STDERR = range(3)

_ERASE_LINE = "\r\x1b[K"

_stdout_lost = False
_plain = False
_status: tuple[str, TextIO] | None = None
"""The updating line that is on the terminal now, and the stream that shows it."""


def init_streams() -> None:
    """Prepare the standard streams before anything is printed.

    A closed stream is opened on /dev/null, so that no other file takes its descriptor.
    """
    global _stdout_lost, _plain  # noqa: PLW0603  # there is one standard output
    _stdout_lost = False
    _plain = False

    for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
        if getattr(sys, name) is None:
            mode = "r" if descriptor == STDIN else "w"
            devnull = open(os.devnull, mode)  # noqa: PTH123, SIM115
            setattr(sys, name, devnull)
            setattr(sys, f"__{name}__", devnull)
            if devnull.fileno() == descriptor:
                os.set_inheritable(descriptor, True)

    for descriptor in (STDOUT, STDERR):
        # Another program may have left the terminal non-blocking, which would lose output that does not fit at once.
        with suppress(OSError):
            os.set_blocking(descriptor, True)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")


def enable_plain_mode() -> None:
    """Print linear text without color or drawing on a terminal. Output to pipes and files is unchanged."""
    global _plain  # noqa: PLW0603  # there is one standard output
    _plain = True
    os.environ["NO_COLOR"] = "1"


def is_plain() -> bool:
    """Return whether standard output is a terminal in plain mode."""
    return _plain and sys.stdout.isatty()


@contextmanager
def screen_mode() -> Generator[None]:
    """Prepare standard error for drawing a screen: a failed write raises SIGHUP.

    A terminal that closes sends SIGHUP only to its own session.
    """
    terminal = sys.__stderr__
    assert terminal is not None, "standard error must be open"
    sys.__stderr__ = cast("TextIO", _GuardedStderr(terminal))
    try:
        yield
    finally:
        sys.__stderr__ = terminal


class _GuardedStderr:
    """A standard error that never raises OSError. If the writer thread died, the TUI would wait for it forever."""

    def __init__(self, terminal: TextIO) -> None:
        self._terminal = terminal

    def __getattr__(self, name: str) -> object:
        return getattr(self._terminal, name)

    def write(self, text: str) -> int:
        try:
            return self._terminal.write(text)
        except OSError:
            self._hang_up()
            return len(text)

    def flush(self) -> None:
        try:
            self._terminal.flush()
        except OSError:
            self._hang_up()

    def _hang_up(self) -> None:
        _redirect_to_devnull(STDERR)  # so that the signal is sent only once
        os.kill(os.getpid(), signal.SIGHUP)


def write_stdout(text: str) -> None:
    """Write to standard output and flush. Never raises OSError, because a change in progress must continue.

    `is_stdout_lost` reports a failure, for commands that print indefinitely and for the exit code.
    """
    erase_status()
    try:
        _write(text, sys.stdout)
    except OSError as error:
        _on_stdout_error(error)


def _write(text: str, stream: TextIO) -> None:
    stream.write(text.translate(_PLAIN_TRANSLATION) if _plain and stream.isatty() else text)
    stream.flush()


def get_status_width(stream: TextIO) -> int:
    """Return the columns for an updating line, or 0 if the stream cannot redraw one."""
    if _plain or not stream.isatty() or os.environ.get("TERM", "") in ("", "dumb"):
        return 0
    with suppress(OSError):
        if os.tcgetpgrp(stream.fileno()) != os.getpgrp():  # A background job would overwrite the shell's prompt.
            return 0
    with suppress(OSError):
        return (os.get_terminal_size(stream.fileno()).columns or 80) - 1
    return 0


def show_status(line: str, stream: TextIO) -> None:
    """Show a line that fits `get_status_width` until the next write to either stream. An empty one only erases."""
    global _status  # noqa: PLW0603  # there is one terminal
    if (line, stream) != _status:
        write = write_stderr if stream is sys.stderr else write_stdout
        write(line)
        _status = (line, stream) if line else None


def erase_status() -> None:
    global _status  # noqa: PLW0603  # there is one terminal
    if status := _status:
        _status = None
        _, stream = status
        with suppress(OSError):
            _write(_ERASE_LINE, stream)


def write_stdout_bytes(data: bytes) -> None:
    """Write raw bytes like `write_stdout`."""
    erase_status()
    try:
        sys.stdout.flush()
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
    except OSError as error:
        _on_stdout_error(error)


def write_stderr(text: str) -> None:
    """Write to standard error after flushing standard output. A failure is ignored, because it cannot be reported."""
    write_stdout("")
    try:
        _write(text, sys.stderr)
    except OSError:
        _redirect_to_devnull(STDERR)


def require_terminal(hint: str) -> None:
    """Raise `UsageError` with `hint` if a full-screen program cannot run here."""
    if error := find_terminal_error():
        raise UsageError(error, hint)


def find_terminal_error() -> str:
    """Return one sentence on why a full-screen program cannot run here, or "" if it can."""
    for stream, name in ((sys.stdin, "input"), (sys.stdout, "output"), (sys.stderr, "error")):
        if not stream.isatty():
            return f"The UI needs a terminal, but standard {name} is not one."
    term = os.environ.get("TERM", "")
    if term in ("", "dumb") and not _plain:
        return f"The UI needs a full-screen terminal, but TERM is {term or 'not set'}."
    return ""


def is_stdout_lost() -> bool:
    """Return whether a write to standard output failed, because the reader exited or the disk is full."""
    return _stdout_lost


def _on_stdout_error(error: OSError) -> None:
    global _stdout_lost  # noqa: PLW0603  # there is one standard output
    _stdout_lost = True
    # The buffered output must not fail again at exit.
    _redirect_to_devnull(STDOUT)
    if not isinstance(error, BrokenPipeError):
        write_stderr(f"zktui: cannot write to standard output: {error.strerror}.\n")


def _redirect_to_devnull(descriptor: int) -> None:
    devnull = os.open(os.devnull, os.O_WRONLY)
    os.dup2(devnull, descriptor)
    os.close(devnull)
