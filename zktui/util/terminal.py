"""Standard input, output and error, whatever they lead to: a terminal that lacks signs, a full disk, or nothing.

What stands for a sign that an encoding lacks: ASCII and Latin-1 have no arrows, ticks and lines.
"""

from __future__ import annotations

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

TEXT, SCREEN = "zktui-text", "zktui-screen"
"""How an encoding does without a sign: by words, or in as many columns as the sign itself takes."""

_SIGNS = {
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
    "⏎": ("Enter", "<"),
    "\u00a0": (" ", " "),
}

PLAIN = {
    **dict.fromkeys(range(0x2500, 0x25A0), " "),
    **{ord(sign): words for sign, (words, _) in _SIGNS.items() if not 0x2500 <= ord(sign) < 0x25A0},
}
"""For str.translate: no lines or blocks, and ASCII for marks. Letters stay."""


def _by_words(error: UnicodeError) -> tuple[str, int]:
    return _instead(error, 0)


def _by_columns(error: UnicodeError) -> tuple[str, int]:
    return _instead(error, 1)


def _instead(error: UnicodeError, way: int) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    lacking = error.object[error.start : error.end]
    return "".join(_SIGNS[c][way] if c in _SIGNS else (_exact, _narrow)[way](c) for c in lacking), error.end


def _exact(char: str) -> str:
    """Letters of names stay what they are, since a path without its umlaut is another one."""
    code = ord(char)
    if 0x2400 <= code < 0x2420:  # how `printable` shows a control character
        return f"^{chr(code - 0x2400 + 0x40)}"
    if 0xDC80 <= code < 0xDD00:  # a byte of a file name that is no text
        return f"\\x{code - 0xDC00:02x}"
    return char.encode("ascii", "backslashreplace").decode()


def _narrow(char: str) -> str:
    if 0x2500 <= ord(char) < 0x2580:
        return "+"  # corners and crossings of lines
    if 0x2580 <= ord(char) < 0x25A0:
        return " "  # parts of a block: the colours behind them stay
    plain = unicodedata.normalize("NFKD", char)[0]
    return (plain if plain.isascii() and plain.isprintable() else "?") * (
        2 if unicodedata.east_asian_width(char) in "WF" else 0 if unicodedata.combining(char) else 1
    )


codecs.register_error(TEXT, _by_words)
codecs.register_error(SCREEN, _by_columns)


STDIN, STDOUT, STDERR = range(3)

_lost = _plain = False


def set_up() -> None:
    """Before anything is printed. A stream that was closed leads nowhere, and no file takes its place."""
    global _lost, _plain  # noqa: PLW0603  # as below
    _lost = _plain = False
    for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
        if getattr(sys, name) is None:
            nowhere = open(os.devnull, "w" if descriptor else "r", encoding="utf-8")  # noqa: PTH123, SIM115
            setattr(sys, name, nowhere)
            setattr(sys, f"__{name}__", nowhere)
            if nowhere.fileno() == descriptor:
                os.set_inheritable(descriptor, True)
    for descriptor in (STDOUT, STDERR):
        # Another program of this terminal may have left it so; what does not fit at once would be lost.
        with suppress(OSError):
            os.set_blocking(descriptor, True)
    for stream in (sys.stdout, sys.stderr):
        _encode(stream, TEXT)


def be_plain() -> None:
    """From now on a terminal gets linear text without colour or drawing. Pipes and files get what they always do."""
    global _plain  # noqa: PLW0603  # there is one standard output
    _plain = sys.stdout.isatty()
    os.environ["NO_COLOR"] = "1"


def is_plain() -> bool:
    return _plain


@contextmanager
def screen() -> Generator[None]:
    """While a screen is drawn on standard error every sign keeps its width, and SIGHUP tells that the terminal is gone.

    By itself a terminal tells that to its own session alone.
    """
    terminal = sys.__stderr__
    assert terminal is not None, "there is a screen"
    _encode(terminal, SCREEN)
    sys.__stderr__ = cast("TextIO", _Screen(terminal))
    try:
        yield
    finally:
        sys.__stderr__ = terminal
        _encode(terminal, TEXT)


class _Screen:
    """Standard error for a thread that must not die of it: who draws would wait for that thread for ever."""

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
        _lead_nowhere(STDERR)  # so that it is said once
        os.kill(os.getpid(), signal.SIGHUP)


def _encode(stream: object, errors: str) -> None:
    if isinstance(stream, io.TextIOWrapper):
        stream.reconfigure(errors=errors)


def put(text: str) -> None:
    """To standard output, at once. Raises nothing where it can't be written: a change that is on its way must go on.

    `is_lost` tells of that, for what would print for ever and for the exit code.
    """
    try:
        sys.stdout.write(text.translate(PLAIN) if _plain else text)
        sys.stdout.flush()
    except OSError as error:
        _lose(error)


def put_raw(data: bytes) -> None:
    """As `put`, whatever the bytes are."""
    try:
        sys.stdout.flush()
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
    except OSError as error:
        _lose(error)


def put_error(text: str) -> None:
    """To standard error, behind what was printed before. Where that can't be written there is nobody to tell."""
    put("")
    try:
        sys.stderr.write(text)
        sys.stderr.flush()
    except OSError:
        _lead_nowhere(STDERR)


def need_screen(instead: str) -> None:
    """Raises UsageError where no program of whole screens can run, with what to do `instead`."""
    if why := no_screen():
        raise UsageError(why, instead)


def no_screen() -> str:
    """Why no program of whole screens can run here, in one sentence; empty where one can."""
    for stream, name in ((sys.stdin, "input"), (sys.stdout, "output"), (sys.stderr, "error")):
        if not stream.isatty():
            return f"Standard {name} is no terminal, and the interactive program needs one."
    term = os.environ.get("TERM", "")
    if term in ("", "dumb") and not _plain:
        return f"The interactive program needs a terminal that it can draw on, and TERM is {term or 'not set'}."
    return ""


def is_lost() -> bool:
    """Something that was to be printed could not be: who read it has gone, or the disk is full."""
    return _lost


def _lose(error: OSError) -> None:
    global _lost  # noqa: PLW0603  # there is one standard output
    _lost = True
    # What is in the buffer must not fail once more at the very end.
    _lead_nowhere(STDOUT)
    if not isinstance(error, BrokenPipeError):
        put_error(f"zktui: standard output can't be written: {error.strerror}.\n")


def _lead_nowhere(descriptor: int) -> None:
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, descriptor)
    os.close(nowhere)


def width(text: str) -> int:
    """Columns that the text takes on standard output."""
    if text.isascii():
        return len(text)
    text = _as_written(text)
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text)


def _as_written(text: str) -> str:
    encoding = sys.stdout.encoding or "utf-8"
    return text.encode(encoding, TEXT).decode(encoding, "replace") if not speaks_unicode() else text


def speaks_unicode() -> bool:
    return codecs.lookup(sys.stdout.encoding or "utf-8").name == "utf-8"
