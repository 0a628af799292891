"""`zktui logs`: print the members' logs as one stream."""

import argparse
import re

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag, parse_non_negative_int
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.logs import LogsRequest, run_logs
lazy from zktui.config.settings import Settings
lazy from zktui.core.logs.parser import LogLevel

HELP = "print the members' logs, merged by time"
MORE = "Stack traces stay with their message. Lines caused by health checks are hidden by default."
EXAMPLES = (
    "-f  # Stream the logs of all members",
    "zk-0  # Show the log of one member",
    "--since 1h --level warn  # Show warnings and errors from the last hour",
    "--grep 'took \\d{4,}ms' -C 3  # Search, with three lines of context",
    "--run last  # Show the logs of the last maintenance run",
)
LEVELS = ("trace", "debug", "info", "warn", "error", "fatal")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    add = parser.add_argument
    add("pods", nargs="*", metavar="POD", help="show only these members, as with --member")
    add("-f", "--follow", action="store_true", help="stream new lines until Ctrl-C")
    add("--since", default="", metavar="TIME", help="start time, such as 10m, 14:05 or 2026-09-21T14:05:00Z")
    add(
        "--tail",
        type=parse_non_negative_int,
        metavar="N",
        help="show only the last N lines of each member (default: all)",
    )
    add("-p", "--previous", action="store_true", help="show the logs of each member's previous container")
    member_help = "show only this member, by name or ordinal; can be repeated"
    add("--member", action="append", default=[], metavar="POD", help=member_help)
    level_help = f"minimum level: {', '.join(LEVELS)}"
    add("--level", type=str.lower, choices=LEVELS, metavar="LEVEL", help=level_help)
    add("--grep", default="", metavar="REGEX", help="show only entries that match this regular expression")
    add(
        "-C",
        "--around",
        type=parse_non_negative_int,
        default=0,
        metavar="N",
        help="show N lines of context around each match",
    )
    add("--health-checks", action="store_true", help="include lines caused by health checks")
    add("--utc", action="store_true", help="show times in UTC (default: local time)")
    run_help = "show the logs and steps of a maintenance run: an ID from 'zktui runs', or 'last'"
    add("--run", default="", metavar="RUN", help=run_help)
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    request = LogsRequest(
        follow=args.follow,
        since=args.since,
        tail=args.tail,
        previous=args.previous,
        members=tuple(re.sub(r"^(?:pods?|po)/", "", name) for name in (*args.pods, *args.member)),
        level=LogLevel((args.level or "").upper()),
        grep=args.grep,
        around=args.around,
        health_checks=args.health_checks,
        utc=args.utc,
        run=args.run,
        output=args.output,
    )
    return run_with_session(settings, lambda session: run_logs(session, request), poll=False)
