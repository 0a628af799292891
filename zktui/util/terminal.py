"""Access to the standard streams that tolerates a limited encoding, a full disk and a closed stream.

Symbols that the encoding lacks are replaced. ASCII and Latin-1 have no arrows, check marks or box-drawing characters.
"""

import codecs
import io
import os
import signal
import sys
import unicodedata
from collections.abc import Generator
from contextlib import contextmanager, suppress
from typing import TextIO, cast

from zktui.util.errors import UsageError

TEXT_FALLBACK = "zktui-text"
"""The codec error handler that replaces a symbol with readable text."""
SCREEN_FALLBACK = "zktui-screen"
"""The codec error handler that replaces a symbol with text of the same width."""

_SYMBOL_FALLBACKS = {
    **dict.fromkeys("–—─━‐‑‒−╸╺╴╶", ("-", "-")),
    **dict.fromkeys("│┃‖╎╏╹╻", ("|", "|")),
    **dict.fromkeys("“”„", ('"', '"')),
    **dict.fromkeys("‘’‚", ("'", "'")),
    **dict.fromkeys("▸▶›▹", (">", ">")),
    **dict.fromkeys("●■•◆★", ("*", "*")),
    **dict.fromkeys("○◌□", ("o", "o")),
    **dict.fromkeys("✔✓", ("ok", "+")),
    **dict.fromkeys("✖✗✘╳", ("x", "x")),
    **dict.fromkeys("▼▾↓", ("v", "v")),
    **dict.fromkeys("▲↑", ("^", "^")),
    **dict.fromkeys("█▰▀▄▌▐▓", ("#", "#")),
    **dict.fromkeys("▱░▒", (".", ".")),
    "→": ("->", ">"),
    "←": ("<-", "<"),
    "…": ("...", "~"),
    "·": ("-", "."),
    "⚠": ("!", "!"),
    "⊘": ("/", "/"),
    "↻": ("@", "@"),
    "⏎": ("Enter", "<"),
    "\u00a0": (" ", " "),
}
"""Each symbol's replacement as readable text, and as a single cell."""

PLAIN_TRANSLATION = {
    **dict.fromkeys(range(0x2500, 0x25A0), " "),
    **{ord(symbol): text for symbol, (text, _) in _SYMBOL_FALLBACKS.items() if not 0x2500 <= ord(symbol) < 0x25A0},
}
"""A `str.translate` table that blanks lines and blocks, and turns symbols into ASCII. Letters are unchanged."""


def _replace_for_text(error: UnicodeError) -> tuple[str, int]:
    return _replace_unencodable(error, keep_width=False)


def _replace_for_screen(error: UnicodeError) -> tuple[str, int]:
    return _replace_unencodable(error, keep_width=True)


def _replace_unencodable(error: UnicodeError, *, keep_width: bool) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    replacements: list[str] = []
    for char in error.object[error.start : error.end]:
        if char in _SYMBOL_FALLBACKS:
            text, cell = _SYMBOL_FALLBACKS[char]
            replacements.append(cell if keep_width else text)
        elif keep_width:
            replacements.append(_approximate_char(char))
        else:
            replacements.append(_escape_char(char))
    return "".join(replacements), error.end


def _escape_char(char: str) -> str:
    """Escape a character losslessly, because a path without its umlaut is a different path."""
    code = ord(char)
    if 0x2400 <= code < 0x2420:  # a control picture from `sanitize`
        return f"^{chr(code - 0x2400 + 0x40)}"
    if 0xDC80 <= code < 0xDD00:  # an undecodable byte in a file name
        return f"\\x{code - 0xDC00:02x}"
    return char.encode("ascii", "backslashreplace").decode()


def _approximate_char(char: str) -> str:
    if 0x2500 <= ord(char) < 0x2580:
        return "+"  # box-drawing corners and crossings
    if 0x2580 <= ord(char) < 0x25A0:
        return " "  # block elements: the background color remains
    plain = unicodedata.normalize("NFKD", char)[0]
    width = count_cells(char)
    return (plain if plain.isascii() and plain.isprintable() else "?") * width


codecs.register_error(TEXT_FALLBACK, _replace_for_text)
codecs.register_error(SCREEN_FALLBACK, _replace_for_screen)


STDIN, STDOUT, STDERR = range(3)

_ERASE_LINE = "\r\x1b[K"

_stdout_lost = False
_plain = False
_status = ""
"""The updating line that is on the terminal now."""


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
            devnull = open(os.devnull, mode, encoding="utf-8")  # noqa: PTH123, SIM115
            setattr(sys, name, devnull)
            setattr(sys, f"__{name}__", devnull)
            if devnull.fileno() == descriptor:
                os.set_inheritable(descriptor, True)

    for descriptor in (STDOUT, STDERR):
        # Another program may have left the terminal non-blocking, which would lose output that does not fit at once.
        with suppress(OSError):
            os.set_blocking(descriptor, True)
    for stream in (sys.stdout, sys.stderr):
        _set_error_handler(stream, TEXT_FALLBACK)


def enable_plain_mode() -> None:
    """Print linear text without color or drawing on a terminal. Output to pipes and files is unchanged."""
    global _plain  # noqa: PLW0603  # there is one standard output
    _plain = sys.stdout.isatty()
    os.environ["NO_COLOR"] = "1"


def is_plain() -> bool:
    return _plain


@contextmanager
def screen_mode() -> Generator[None]:
    """Prepare standard error for drawing a screen: symbols keep their width, and a failed write raises SIGHUP.

    A terminal that closes sends SIGHUP only to its own session.
    """
    terminal = sys.__stderr__
    assert terminal is not None, "standard error must be open"
    _set_error_handler(terminal, SCREEN_FALLBACK)
    sys.__stderr__ = cast("TextIO", _GuardedStderr(terminal))
    try:
        yield
    finally:
        sys.__stderr__ = terminal
        _set_error_handler(terminal, TEXT_FALLBACK)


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


def _set_error_handler(stream: object, errors: str) -> None:
    if isinstance(stream, io.TextIOWrapper):
        stream.reconfigure(errors=errors)


def write_stdout(text: str) -> None:
    """Write to standard output and flush. Never raises OSError, because a change in progress must continue.

    `is_stdout_lost` reports a failure, for commands that print indefinitely and for the exit code.
    """
    global _status  # noqa: PLW0603  # there is one standard output
    if _status:
        text = _ERASE_LINE + text
        _status = ""
    try:
        sys.stdout.write(text.translate(PLAIN_TRANSLATION) if _plain else text)
        sys.stdout.flush()
    except OSError as error:
        _on_stdout_error(error)


def get_status_width() -> int:
    """Return the columns for an updating line, or 0 if standard output cannot redraw one."""
    if _plain or not sys.stdout.isatty() or os.environ.get("TERM", "") in ("", "dumb"):
        return 0
    with suppress(OSError):
        if os.tcgetpgrp(STDOUT) != os.getpgrp():  # A background job would overwrite the shell's prompt.
            return 0
    with suppress(OSError):
        return (os.get_terminal_size(STDOUT).columns or 80) - 1
    return 0


def show_status(line: str) -> None:
    """Show a line that fits `get_status_width` until the next write to either stream. An empty one only erases."""
    global _status  # noqa: PLW0603  # there is one standard output
    if line != _status:
        write_stdout(line)
        _status = line


def write_stdout_bytes(data: bytes) -> None:
    """Write raw bytes like `write_stdout`."""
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
        sys.stderr.write(text)
        sys.stderr.flush()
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


def display_width(text: str) -> int:
    """Return the number of columns that the text occupies on standard output."""
    return len(text) if text.isascii() else count_cells(_apply_fallbacks(text))


def count_cells(text: str) -> int:
    """Return the number of columns that the text occupies in a terminal that can show all of its characters."""
    if text.isascii():
        return len(text)
    cells = 0
    for char in text:
        if not unicodedata.combining(char):
            cells += 2 if unicodedata.east_asian_width(char) in "WF" else 1
    return cells


def _apply_fallbacks(text: str) -> str:
    if supports_unicode():
        return text
    encoding = sys.stdout.encoding or "utf-8"
    return text.encode(encoding, TEXT_FALLBACK).decode(encoding, "replace")


def supports_unicode() -> bool:
    return codecs.lookup(sys.stdout.encoding or "utf-8").name == "utf-8"
