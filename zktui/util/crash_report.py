"""A fault of zktui's own: one line on the terminal that says what and where the rest is, never a traceback there.

What a bug report needs to know of this installation. It names no cluster, user or machine.
"""

from __future__ import annotations

import asyncio
import os
import platform
import sys
import threading
import traceback
from collections.abc import Callable, Hashable, Mapping
from datetime import UTC, datetime
from importlib import metadata
from pathlib import Path
from typing import Any

from zktui import __version__
from zktui.util import terminal as streams
from zktui.util.concurrency import CONTAINED
from zktui.util.redact import without_secrets
from zktui.util.text import printable

MOST = 200
"""Characters of an error's own words that stand in the line."""


def tell(error: BaseException, state: Path) -> None:
    """Keep the error with its traceback in a file of its own in the folder `state`, and say so on standard error.

    The file is the user's alone (0600), since an error may quote what a server said. It holds no values of variables,
    which may be credentials. A folder that can't be written is told in the same line.
    """
    streams.put_error(_line(error, _kept(error, state)))


def _line(error: BaseException, kept: str) -> str:
    words = printable(without_secrets(f"{type(error).__name__}: {error}"))
    if len(words) > MOST:
        words = words[:MOST] + "…"
    return f"zktui: a fault of zktui's own: {words.removesuffix(': ')}. {kept}\n"


def _kept(error: BaseException, state: Path) -> str:
    """Write it down; returns the sentence that says where."""
    now = datetime.now(UTC)
    head = f"zktui {__version__}, Python {sys.version}, {sys.platform}, {now.isoformat()}\n\n"
    path = state / f"fault-{now:%Y%m%dT%H%M%S.%f}Z-{os.getpid()}.txt"
    try:
        state.mkdir(parents=True, exist_ok=True, mode=0o700)
        handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(handle, "w", encoding="utf-8", errors="backslashreplace") as file:
            file.write(head + without_secrets("".join(traceback.format_exception(error))))
    except OSError as refused:
        return f"Its details could not be kept in {printable(str(state))}: {refused.strerror}."
    return f"Its details: {printable(str(path))}"


def _places(error: BaseException) -> Hashable:
    """What makes two errors one fault: their type, and the lines that they came through."""
    frames = traceback.walk_tb(error.__traceback__)
    return type(error), frozenset((frame.f_code.co_filename, line) for frame, line in frames)


class Faults:
    """The faults of one run of the program. Each is kept at once, and told once, in their order.

    What is painted ten times a second may fail as often: the same fault again is neither kept nor told again.
    """

    def __init__(self, state: Path) -> None:
        self._state = state
        self._known: dict[Hashable, str] = {}
        self._untold: list[str] = []

    @property
    def any(self) -> bool:
        """There was one: the program may not end as if all was well."""
        return bool(self._known)

    def add(self, error: BaseException) -> str:
        """Write it down. Returns the sentence that says where its details are."""
        places = _places(error)
        if places not in self._known:
            self._known[places] = _kept(error, self._state)
            self._untold.append(_line(error, self._known[places]))
        return self._known[places]

    def tell(self) -> None:
        """Say what has not been said yet. Not to be called while a screen stands on the terminal."""
        while self._untold:
            streams.put_error(self._untold.pop(0))

    def listen(self, then: Callable[[], object] | None = None) -> None:
        """From now on take what the running loop learns of failed callbacks, and of tasks that nobody awaits.

        What ended a thread is taken too: Python would print it over the screen.

        `then` is called after each, but for those that were contained (`contained`). What asyncio says of
        its transports is left to asyncio: a peer that went away is no fault.
        """

        def said(loop: asyncio.AbstractEventLoop, context: Mapping[str, Any]) -> None:
            error = context.get("exception")
            if not isinstance(error, Exception) or "transport" in context:
                loop.default_exception_handler(dict(context))
                return
            self.add(error)
            if then is not None and CONTAINED not in context:
                then()

        def died(thread: threading.ExceptHookArgs) -> None:
            if isinstance(thread.exc_value, Exception):
                self.add(thread.exc_value)

        asyncio.get_running_loop().set_exception_handler(said)
        threading.excepthook = died


LIBRARIES = ("textual", "rich", "kubernetes", "kazoo", "urllib3", "msgspec")


def versions() -> str:
    terminal = [f"{name}={os.environ[name]!a}" for name in ("TERM", "COLORTERM", "NO_COLOR") if name in os.environ]
    terminal += [words for name, words in (("TMUX", "in tmux"), ("SSH_TTY", "over ssh")) if name in os.environ]
    return (
        f"zktui {__version__}\n"
        f"Python {platform.python_version()} on {platform.system()} {platform.release()}, {platform.machine()}\n"
        f"{', '.join(map(_library, LIBRARIES))}\n"
        f"terminal: {', '.join([*terminal, sys.stdout.encoding])}\n"
    )


def _library(name: str) -> str:
    try:
        return f"{name} {metadata.version(name)}"
    except metadata.PackageNotFoundError:
        return f"no {name}"
