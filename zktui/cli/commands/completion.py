"""`zktui completion`: a script for the shell."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser
from zktui.util import terminal
from zktui.util.errors import EXIT_OK

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 150
HELP = "print a script that completes commands, flags and contexts in your shell"
EXAMPLES = (
    "bash > ~/.local/share/bash-completion/completions/zktui",
    "zsh > ~/.zfunc/_zktui",
    "fish > ~/.config/fish/completions/zktui.fish",
)


def add_flags(target: Parser) -> None:
    target.add_argument("shell", choices=("bash", "zsh", "fish"), help="the shell that is to complete")


def run(given: argparse.Namespace, settings: Settings) -> int:  # noqa: ARG001  # as every command's
    from zktui.cli.completion import script

    terminal.write_stdout(script(given.shell))
    return EXIT_OK
