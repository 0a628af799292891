"""`zktui set-resources`: CPU and memory of the members."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_place
from zktui.cli.commands.rollout import add_changing, add_name, roll

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 50
HELP = "change the members' CPU and memory, one member after another"
EXAMPLES = ("--requests cpu=500m,memory=1Gi --limits memory=1Gi",)


def add_flags(target: Parser) -> None:
    add_place(target)
    add_name(target)
    target.add_argument("--requests", default="", metavar="cpu=…,memory=…", help="what the scheduler reserves")
    target.add_argument("--limits", default="", metavar="cpu=…,memory=…", help="what a member may not exceed")
    target.add_argument("-c", "--container", default="", metavar="NAME", help="default: ZooKeeper's")
    add_changing(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    return roll(given, settings, "set-resources")
