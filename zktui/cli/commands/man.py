"""`zktui man`: print the manual page."""

import argparse

from zktui.cli.arguments import Parser
from zktui.util import terminal
from zktui.util.errors import EXIT_OK
lazy from zktui.cli.man import build_man_page
lazy from zktui.config.settings import Settings

HELP = "print the manual page"
MORE = "Save it to a file, and read it with: man -l zktui.1"
EXAMPLES = ("> zktui.1",)


def add_flags(parser: Parser) -> None:
    """Add nothing, since this command has no flags."""


def run(args: argparse.Namespace, settings: Settings) -> int:  # noqa: ARG001  # implements Command
    terminal.write_stdout(build_man_page())
    return EXIT_OK
