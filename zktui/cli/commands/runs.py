"""`zktui runs`: past runs and their reports, which take no cluster."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 120
HELP = "list the past runs of this machine, or show the report of one"
EXAMPLES = ("", "last -o json")


def add_flags(target: Parser) -> None:
    target.add_argument("run", nargs="?", default="", metavar="RUN", help="id of the run or its beginning, or: last")
    add_output(target, "json", "jsonl")


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.handlers.runs import RunsRequest, runs

    return runs(settings.state_dir, RunsRequest(given.run, given.output))
