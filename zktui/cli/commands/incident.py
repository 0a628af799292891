"""`zktui incident`: what happened, and why."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, not_negative

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 16
HELP = "explain what happened to an ensemble, from logs, Events and maintenances"
MORE = "Who led, who left and what came before it, with the log lines behind each entry."
EXAMPLES = ("", "--since 14:05", "--since 1d -o json")


def add_flags(target: Parser) -> None:
    add_place(target)
    since = "from then on: 10m, 14:05 or 2026-09-21T14:05:00Z (default: 1h)"
    target.add_argument("--since", default="1h", metavar="TIME", help=since)
    lines = "log lines to show behind each entry (default: 2)"
    target.add_argument("--lines", type=not_negative, default=2, metavar="N", help=lines)
    target.add_argument("--utc", action="store_true", help="times in UTC (default: local time)")
    add_output(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.incident import IncidentRequest, incident

    request = IncidentRequest(given.since, given.lines, given.utc, given.output)
    return with_session(settings, lambda session: incident(session, request), poll=False)
