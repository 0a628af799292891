"""`zktui probe`: measure the interruptions that clients see."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag, parse_duration
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.probe import ProbeRequest, run_probe
lazy from zktui.config.settings import Settings

HELP = "measure client interruptions, using one session per member"
MORE = "Exits with 3 if any operation failed, or if none completed."
EXAMPLES = ("  # Measure reads until Ctrl-C", "--for 5m --writes  # Measure reads and writes for five minutes")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    parser.add_argument(
        "--for",
        type=parse_duration,
        dest="seconds",
        metavar="DURATION",
        help="how long to measure (default: until Ctrl-C)",
    )
    parser.add_argument(
        "--writes",
        action="store_true",
        help="also measure writes; each session creates one ephemeral znode under /",
    )
    add_output_flag(parser, "jsonl")


def run(args: argparse.Namespace, settings: Settings) -> int:
    request = ProbeRequest(seconds=args.seconds, writes=args.writes, output=args.output)
    return run_with_session(settings, lambda session: run_probe(session, request), poll=False)
