"""`zktui incident`: explain what happened to an ensemble, and why."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag, add_verbose_flag, parse_non_negative_int
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.incident import IncidentRequest, run_incident
lazy from zktui.config.settings import Settings

HELP = "show an incident timeline from logs, Events and maintenance runs"
MORE = "Lists leader changes, member failures and what preceded them, with the supporting log lines."
EXAMPLES = (
    "  # Show the last hour",
    "--since 14:05  # Start at a local time",
    "--since 1d -o json  # Export the last day as JSON",
)


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    since_help = "start time, such as 10m, 14:05 or 2026-09-21T14:05:00Z (default: 1h)"
    parser.add_argument("--since", default="1h", metavar="TIME", help=since_help)
    lines_help = "number of log lines to show for each problem, or with --verbose for each event (default: 2)"
    parser.add_argument("--lines", type=parse_non_negative_int, default=2, metavar="N", help=lines_help)
    parser.add_argument("--utc", action="store_true", help="show times in UTC (default: local time)")
    add_verbose_flag(parser, "list every event, also the steps of each start and maintenance")
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    request = IncidentRequest(
        since=args.since, lines=args.lines, utc=args.utc, verbose=args.verbose, output=args.output
    )
    return run_with_session(settings, lambda session: run_incident(session, request))
