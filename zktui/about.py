"""What a bug report needs to know of this installation. It names no cluster, user or machine."""

from __future__ import annotations

import os
import platform
import sys
from importlib import metadata

from zktui import __version__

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
