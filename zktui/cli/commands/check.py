"""`zktui check`: check each member against the chapters of the tutorial."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag, add_verbose_flag
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.check import run_check
lazy from zktui.config.settings import Settings

HELP = "check the ensemble's health and configuration (exit 1: failed, 3: unknown)"
EXAMPLES = ("", "--verbose", "storage logging", "sanity --ensemble zk/zk")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    parser.add_argument(
        "chapters",
        nargs="*",
        metavar="CHAPTER",
        help="chapter to check, by number, name or name prefix (default: all 11)",
    )
    parser.add_argument(
        "--writes",
        action="store_true",
        help="also test writes: create an ephemeral znode through each member, read it through the others and delete "
        "it (implied by the chapter sanity)",
    )
    add_verbose_flag(parser, "show every check, not only the problems")
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return run_with_session(
        settings,
        lambda session: run_check(session, args.chapters, args.output, writes=args.writes, verbose=args.verbose),
    )
