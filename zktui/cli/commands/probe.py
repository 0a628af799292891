"""`zktui probe`: what clients notice, measured."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, duration

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 110
HELP = "measure client interruptions, with one session per member"
EXAMPLES = ("", "--for 5m --writes")


def add_flags(target: Parser) -> None:
    add_place(target)
    target.add_argument(
        "--for", type=duration, dest="seconds", metavar="DURATION", help="how long to measure (default: until Ctrl-C)"
    )
    target.add_argument(
        "--writes",
        action="store_true",
        help="measure writes too: each session writes to an ephemeral znode of its own in the root",
    )
    add_output(target, "jsonl")


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.probe import ProbeRequest, probe

    request = ProbeRequest(given.seconds, given.writes, given.output)
    return with_session(settings, lambda session: probe(session, request), poll=False)
