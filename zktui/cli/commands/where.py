"""`zktui where`: list unfinished runs, and the commands that finish them."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.where import run_where
lazy from zktui.config.settings import Settings

HELP = "list unfinished runs and cordoned nodes (exit code 3 if any)"
EXAMPLES = ("", "-o json")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return run_with_session(settings, lambda session: run_where(session, args.output))
