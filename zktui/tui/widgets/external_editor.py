"""Text in the user's own editor, while everything behind the screen goes on."""

from __future__ import annotations

import asyncio
import os
import shlex
import shutil
import signal
import tempfile
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from textual.app import App

from zktui.config.settings import is_served
from zktui.tui.support.textual_internals import discard_output


def command() -> list[str]:
    """$VISUAL or $EDITOR; empty where neither names a program that exists, and in a browser."""
    if is_served():
        return []
    try:
        words = shlex.split(os.environ.get("VISUAL") or os.environ.get("EDITOR") or "")
    except ValueError:
        return []
    return words if words and shutil.which(words[0]) else []


def keeps(text: str) -> bool:
    """The editor gives this text back as it is. The one within the screen can't show control characters."""
    return "\0" not in text if command() else text.replace("\n", "").replace("\t", "").isprintable()


async def in_editor(app: App[object], text: str, name: str) -> str:
    """The text as it was left in the editor; as it was given where that failed. For a worker."""
    if not command():
        from zktui.tui.widgets.builtin_editor import TextBox  # noqa: PLC0415  # for those alone who need it

        return await app.push_screen_wait(TextBox(text, name))
    with tempfile.TemporaryDirectory(prefix="zktui-") as folder:
        file = Path(folder) / (name.lstrip(".")[-100:] or "value")
        await asyncio.to_thread(file.write_text, text, "utf-8", "surrogateescape", newline="")
        with _release_terminal(app):
            process = await asyncio.create_subprocess_exec(*command(), str(file))
            await process.wait()
        data = await asyncio.to_thread(file.read_bytes)
    return text if process.returncode else data.decode("utf-8", "surrogateescape")


@contextmanager
def _release_terminal(app: App[object]) -> Generator[None]:
    """Hand the terminal to another program. The app and its runs continue, but its output is dropped."""
    previous_handler = signal.getsignal(signal.SIGINT)
    with app.suspend(), discard_output(app):
        signal.signal(signal.SIGINT, lambda _number, _frame: None)  # unlike SIG_IGN, the editor does not inherit this
        try:
            yield
        finally:
            signal.signal(signal.SIGINT, previous_handler or signal.SIG_DFL)
