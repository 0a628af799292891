"""`zktui status`: every ensemble, once."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 10
HELP = "show every ensemble once: quorum, members and budgets"
EXAMPLES = ("", "-n zk -o json")


def add_flags(target: Parser) -> None:
    add_place(target)
    add_output(target)
    explain = "show why each workload is taken for ZooKeeper or left out, and what each member reported"
    target.add_argument("--explain", action="store_true", help=explain)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.status import status

    return with_session(settings, lambda session: status(session, given.output, explain=given.explain))
