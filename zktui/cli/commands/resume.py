"""`zktui resume`: go on with an unfinished run."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, hold
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 90
HELP = "continue an unfinished run from where it stopped"
EXAMPLES = ("", "--hold leave")


def add_flags(target: Parser) -> None:
    """Those of `zktui abort` too."""
    add_place(target)
    target.add_argument("run", nargs="?", default="", metavar="RUN", help="id of the run, if there are several")
    target.add_argument("--take-over", default="", metavar="RUN", help="take over a run whose lease has expired")
    target.add_argument("-y", "--yes", action="store_true", help="do not ask before beginning")
    target.add_argument("--hold", type=hold, metavar="ask|leave|SECONDS", help="override the run's setting")
    add_output(target, "jsonl")


def run(given: argparse.Namespace, settings: Settings) -> int:
    return take_up(given, settings, ending=False)


def take_up(given: argparse.Namespace, settings: Settings, *, ending: bool) -> int:
    """Go on with a run, or with its end."""
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.resume import Taking, take_up

    if given.run and given.take_over not in ("", given.run):
        raise UsageError("RUN and --take-over name different runs.", "Give one of them.")
    taking = Taking(
        run=given.take_over or given.run,
        typed=given.take_over,
        ending=ending,
        yes=given.yes,
        hold=given.hold,
        output=given.output,
    )
    return with_session(settings, lambda session: take_up(session, taking))
