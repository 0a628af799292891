"""Editing text in the user's own editor while the app keeps running in the background."""

import asyncio
import os
import re
import shlex
import shutil
import tempfile
from pathlib import Path

from textual.app import App

from zktui.config.settings import is_served
from zktui.tui.widgets.external_program import run_in_terminal
from zktui.util.bounded_read import read_regular_file
lazy from zktui.tui.widgets.builtin_editor import EditorScreen

MAX_EDITED_BYTES = 64 << 20
"""Above the limit for a value, because the text may be decompressed or indented."""
_MAX_BUILTIN_LINES = 10_000
_MAX_BUILTIN_CHARS = 500_000
_MAX_FILE_NAME_BYTES = 200


def get_editor_command() -> list[str]:
    """Return the argv of $VISUAL or $EDITOR, or [] if that program does not exist or the app runs in a browser."""
    if is_served():
        return []
    try:
        argv = shlex.split(os.environ.get("VISUAL") or os.environ.get("EDITOR") or "")
    except ValueError:
        return []
    return argv if argv and shutil.which(argv[0]) else []


def can_edit(text: str) -> bool:
    """Return whether the editor preserves this text. The built-in editor cannot show control characters."""
    if get_editor_command():
        return "\0" not in text
    return text.replace("\n", "").replace("\t", "").isprintable()


def opens_quickly(text: str) -> bool:
    """Return False if the text would freeze the UI. The built-in editor lays out all lines on the event loop."""
    is_short = len(text) <= _MAX_BUILTIN_CHARS and text.count("\n") < _MAX_BUILTIN_LINES
    return is_short or bool(get_editor_command())


def _build_file_name(path: str) -> str:
    """Keep the end of a long path, because editors choose their syntax by the extension."""
    name = re.sub(r"[^\w.-]+", "_", path)
    tail = name.encode()[-_MAX_FILE_NAME_BYTES:].decode(errors="ignore")
    return tail.lstrip("._") or "value"


async def edit_text(app: App[object], text: str, path: str) -> str:
    """Open the text in an editor and return the result, or the original text on failure. Call this from a worker.

    The znode's `path` is the title of the built-in editor. Another editor shows it in the name of its file.
    """
    if not get_editor_command():
        return await app.push_screen_wait(EditorScreen(text, path))

    with tempfile.TemporaryDirectory(prefix="zktui-") as folder:
        file = Path(folder) / _build_file_name(path)
        await asyncio.to_thread(file.write_text, text, "utf-8", "surrogateescape", newline="")
        ending = await run_in_terminal(app, [*get_editor_command(), str(file)])
        if ending.code:
            return text
        try:
            data = await asyncio.to_thread(read_regular_file, file, MAX_EDITED_BYTES)
        except OSError as error:
            message = f"Cannot read the edited file: {error.strerror}. The edit was discarded."
            app.notify(message, severity="warning", markup=False)
            return text
    return data.decode("utf-8", "surrogateescape")
