"""`zktui check`: the tutorial's chapters, checked member by member."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 20
HELP = "check the ensemble against the tutorial's 11 chapters (exit 1: failed, 3: unknown)"
EXAMPLES = ("", "storage logging", "sanity --ensemble zk/zk")


def add_flags(target: Parser) -> None:
    add_place(target)
    target.add_argument("chapters", nargs="*", metavar="CHAPTER", help="number or beginning of the name (default: all)")
    target.add_argument(
        "--writes",
        action="store_true",
        help="also write, as naming the chapter sanity does: create an ephemeral znode through each member, read it "
        "through the others, and delete it",
    )
    add_output(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.check import check

    return with_session(settings, lambda session: check(session, given.chapters, given.output, writes=given.writes))
