"""`zktui completion`: print a shell completion script."""

import argparse

from zktui.cli.arguments import Parser
from zktui.util import terminal
from zktui.util.errors import EXIT_OK
lazy from zktui.cli.completion import build_script
lazy from zktui.config.settings import Settings

HELP = "print a shell completion script"
MORE = "The script completes commands, flags, contexts and namespaces."
EXAMPLES = (
    "bash > ~/.local/share/bash-completion/completions/zktui",
    "zsh > ~/.zfunc/_zktui",
    "fish > ~/.config/fish/completions/zktui.fish",
)


def add_flags(parser: Parser) -> None:
    parser.add_argument("shell", choices=("bash", "zsh", "fish"), help="shell to generate the script for")


def run(args: argparse.Namespace, settings: Settings) -> int:  # noqa: ARG001  # implements Command
    terminal.write_stdout(build_script(args.shell))
    return EXIT_OK
