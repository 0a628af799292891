"""Copies text with the desktop's own program, because some terminals ignore OSC 52."""

import os
import shutil
import subprocess
import sys
from contextlib import suppress

COPY_TIMEOUT = 2.0


def find_copy_command() -> list[str] | None:
    """Return the command that fills this desktop's clipboard. Over ssh, that clipboard is not the user's."""
    if os.environ.get("SSH_CONNECTION") or os.environ.get("SSH_TTY"):
        return None
    if sys.platform == "darwin":
        return ["pbcopy"]
    if os.environ.get("WAYLAND_DISPLAY") and shutil.which("wl-copy"):
        return ["wl-copy", "--type", "text/plain"]
    if os.environ.get("DISPLAY") and shutil.which("xclip"):
        return ["xclip", "-selection", "clipboard"]
    return None


def copy_to_desktop(text: str) -> None:
    """Copy the text if there is a local desktop. This blocks. A failure is ignored, since OSC 52 may have worked."""
    command = find_copy_command()
    if command is None:
        return

    # wl-copy and xclip leave a process behind that serves the text. It must not hold a pipe or the terminal.
    with suppress(OSError, subprocess.TimeoutExpired):
        subprocess.run(  # noqa: S603  # the text is input, not an argument
            command,
            input=text.encode(errors="replace"),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            timeout=COPY_TIMEOUT,
            check=False,
        )
