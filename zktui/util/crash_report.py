"""Crash reports for bugs in zktui, and the version information for a bug report.

A crash prints one line with the error and the path of its report, never a traceback. The version information names no
cluster, user or machine.
"""

import asyncio
import os
import platform
import sys
import threading
import traceback
from collections.abc import Callable, Hashable, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
lazy from importlib import metadata

from zktui import __version__
from zktui.util import terminal
from zktui.util.concurrency import HANDLED_KEY
from zktui.util.debug_log import log_crash
from zktui.util.errors import unwrap_group
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize

MAX_MESSAGE_CHARS = 200
"""The message of an unexpected error is truncated to this length."""


def report_crash(error: BaseException, state_dir: Path) -> None:
    """Write the error's traceback to a new file in `state_dir`, and print one line about it on standard error.

    The file has mode 0600, because an error may quote a server's reply. It contains no variable values, which may be
    credentials. If the directory is not writable, the printed line says so.
    """
    terminal.write_stderr(_format_summary(error, _write_report(error, state_dir)))


def format_internal_error(error: BaseException) -> str:
    """Return the type and the text of an unexpected error, shortened and without secrets."""
    cause = unwrap_group(error)
    message = sanitize(redact_secrets(f"{type(cause).__name__}: {cause}"))
    if len(message) > MAX_MESSAGE_CHARS:
        message = message[:MAX_MESSAGE_CHARS] + "…"
    return message.removesuffix(": ")


def _format_summary(error: BaseException, location: str) -> str:
    return f"zktui: internal error: {format_internal_error(error)}. {location}\n"


def _write_report(error: BaseException, state_dir: Path) -> str:
    """Write the crash report, and return a sentence that gives its path or explains why it was not written."""
    now = datetime.now(UTC)
    header = f"zktui {__version__}, Python {sys.version}, {sys.platform}, {now.isoformat()}\n\n"
    path = state_dir / f"fault-{now:%Y%m%dT%H%M%S.%f}Z-{os.getpid()}.txt"
    try:
        state_dir.mkdir(parents=True, exist_ok=True, mode=0o700)
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(fd, "w", errors="backslashreplace") as file:
            file.write(header + redact_secrets("".join(traceback.format_exception(error))))
    except OSError as exc:
        return f"Cannot save the crash report in {sanitize(str(state_dir))}: {exc.strerror}."
    return f"Crash report: {sanitize(str(path))}"


def _compute_fingerprint(error: BaseException) -> Hashable:
    """Return the key that identifies duplicate errors: the type and the source lines in the traceback."""
    frames = traceback.walk_tb(error.__traceback__)
    return type(error), frozenset((frame.f_code.co_filename, line) for frame, line in frames)


class CrashReporter:
    """Collects the crashes of one process. Each is written at once, and printed once, in order.

    Duplicates are neither written nor printed again, because a repaint can fail ten times a second.
    """

    def __init__(self, state_dir: Path) -> None:
        self._state_dir = state_dir
        self._locations: dict[Hashable, str] = {}
        self._pending: list[str] = []

    @property
    def has_crashes(self) -> bool:
        """Whether any crash was recorded. If so, the program must not exit as if it had succeeded."""
        return bool(self._locations)

    def add(self, error: BaseException) -> str:
        """Write a crash report unless the error is a duplicate, and return a sentence that gives its path."""
        fingerprint = _compute_fingerprint(unwrap_group(error))
        if fingerprint not in self._locations:
            log_crash(error)
            self._locations[fingerprint] = _write_report(error, self._state_dir)
            self._pending.append(_format_summary(error, self._locations[fingerprint]))
        return self._locations[fingerprint]

    def print_pending(self) -> None:
        """Print the crashes that have not been printed yet. Do not call this while the TUI occupies the terminal."""
        while self._pending:
            terminal.write_stderr(self._pending.pop(0))

    def install_hooks(self, on_crash: Callable[[], object] | None = None) -> None:
        """Record the errors of failed callbacks and unawaited tasks on the running loop, and of threads.

        Python would otherwise print a thread's error over the screen. `on_crash` is called after each error on the
        loop, except those from `report_handled_error`. Transport errors are left to asyncio, because a peer that
        disconnects is not a bug.
        """

        def on_loop_exception(loop: asyncio.AbstractEventLoop, context: Mapping[str, Any]) -> None:
            error = context.get("exception")
            if not isinstance(error, Exception) or "transport" in context:
                loop.default_exception_handler(dict(context))
                return
            self.add(error)
            if on_crash is not None and HANDLED_KEY not in context:
                on_crash()

        def on_thread_exception(args: threading.ExceptHookArgs) -> None:
            if isinstance(args.exc_value, Exception):
                self.add(args.exc_value)

        asyncio.get_running_loop().set_exception_handler(on_loop_exception)
        threading.excepthook = on_thread_exception


LIBRARIES = ("textual", "rich", "kubernetes", "kazoo", "urllib3", "msgspec")


def format_versions() -> str:
    terminal_info = [f"{name}={os.environ[name]!a}" for name in ("TERM", "COLORTERM", "NO_COLOR") if name in os.environ]
    terminal_info += [label for name, label in (("TMUX", "in tmux"), ("SSH_TTY", "over ssh")) if name in os.environ]
    terminal_info.append(sys.stdout.encoding)
    libraries = ", ".join(map(_format_library_version, LIBRARIES))
    return (
        f"zktui {__version__}\n"
        f"Python {platform.python_version()} on {platform.system()} {platform.release()}, {platform.machine()}\n"
        f"{libraries}\n"
        f"terminal: {', '.join(terminal_info)}\n"
    )


def _format_library_version(name: str) -> str:
    try:
        return f"{name} {metadata.version(name)}"
    except metadata.PackageNotFoundError:
        return f"{name} not installed"
