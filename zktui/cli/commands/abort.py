"""`zktui abort`: end an unfinished run."""

import argparse

from zktui.cli.arguments import Parser
from zktui.cli.commands import resume
lazy from zktui.config.settings import Settings

HELP = "discard an unfinished run; its nodes stay cordoned"
EXAMPLES = ("  # Discard the unfinished run, and list the nodes that are still cordoned", "--yes  # Do not prompt")


def add_flags(parser: Parser) -> None:
    resume.add_takeover_flags(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return resume.resume_or_abort(args, settings, abort=True)
