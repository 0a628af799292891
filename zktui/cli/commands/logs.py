"""`zktui logs`: print the members' logs as one stream."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag, parse_non_negative_int

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 15
HELP = "print the members' logs, merged by time"
MORE = (
    "Stack traces stay with the message that they belong to. As on the screen, lines about health checks alone "
    "are left out."
)
EXAMPLES = ("-f", "--since 1h --level warn", "--grep 'took \\d{4,}ms' -C 3", "--run last")
LEVELS = ("trace", "debug", "info", "warn", "error", "fatal")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    add = parser.add_argument
    add("-f", "--follow", action="store_true", help="go on with what is logged from now on, until Ctrl-C")
    add("--since", default="", metavar="TIME", help="from then on: 10m, 14:05 or 2026-09-21T14:05:00Z")
    add("--tail", type=parse_non_negative_int, metavar="N", help="the last N lines of each member (default: all)")
    add("-p", "--previous", action="store_true", help="of each member's container before its last restart")
    member_help = "this member only, by name or number; may be repeated"
    add("--member", action="append", default=[], metavar="POD", help=member_help)
    level_help = f"events at least this bad: {', '.join(LEVELS)}"
    add("--level", type=str.lower, choices=LEVELS, metavar="LEVEL", help=level_help)
    add("--grep", default="", metavar="REGEX", help="events in which this regular expression is found")
    add(
        "-C",
        "--around",
        type=parse_non_negative_int,
        default=0,
        metavar="N",
        help="N lines before and after each of them too",
    )
    add("--health-checks", action="store_true", help="also lines about health checks")
    add("--utc", action="store_true", help="times in UTC (default: local time)")
    run_help = "the time of this maintenance, with its steps among the lines: an id as zktui runs has it, or last"
    add("--run", default="", metavar="RUN", help=run_help)
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import run_with_session
    from zktui.cli.handlers.logs import LogsRequest, run_logs
    from zktui.logs.parser import LogLevel

    request = LogsRequest(
        follow=args.follow,
        since=args.since,
        tail=args.tail,
        previous=args.previous,
        members=tuple(args.member),
        level=LogLevel((args.level or "").upper()),
        grep=args.grep,
        around=args.around,
        health_checks=args.health_checks,
        utc=args.utc,
        run=args.run,
        output=args.output,
    )
    return run_with_session(settings, lambda session: run_logs(session, request), poll=False)
