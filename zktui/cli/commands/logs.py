"""`zktui logs`: the members' logs in one stream."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, not_negative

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


def add_flags(target: Parser) -> None:
    add_place(target)
    add = target.add_argument
    add("-f", "--follow", action="store_true", help="go on with what is logged from now on, until Ctrl-C")
    add("--since", default="", metavar="TIME", help="from then on: 10m, 14:05 or 2026-09-21T14:05:00Z")
    add("--tail", type=not_negative, metavar="N", help="the last N lines of each member (default: all)")
    add("-p", "--previous", action="store_true", help="of each member's container before its last restart")
    member = "this member only, by name or number; may be repeated"
    add("--member", action="append", default=[], metavar="POD", help=member)
    worse = f"events at least this bad: {', '.join(LEVELS)}"
    add("--level", type=str.lower, choices=LEVELS, metavar="LEVEL", help=worse)
    add("--grep", default="", metavar="REGEX", help="events in which this regular expression is found")
    add("-C", "--around", type=not_negative, default=0, metavar="N", help="N lines before and after each of them too")
    add("--health-checks", action="store_true", help="also lines about health checks")
    add("--utc", action="store_true", help="times in UTC (default: local time)")
    maintenance = "the time of this maintenance, with its steps among the lines: an id as zktui runs has it, or last"
    add("--run", default="", metavar="RUN", help=maintenance)
    add_output(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.logs import LogsRequest, logs
    from zktui.logs.parser import LogLevel

    request = LogsRequest(
        follow=given.follow,
        since=given.since,
        tail=given.tail,
        previous=given.previous,
        members=tuple(given.member),
        level=LogLevel((given.level or "").upper()),
        grep=given.grep,
        around=given.around,
        polls=given.health_checks,
        utc=given.utc,
        run=given.run,
        output=given.output,
    )
    return with_session(settings, lambda session: logs(session, request), poll=False)
