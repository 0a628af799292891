"""`zktui set-resources`: change the members' CPU and memory."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags
from zktui.cli.commands.rollout import add_change_flags, add_name_argument, run_verb
lazy from zktui.config.settings import Settings

HELP = "update CPU and memory requests and limits, one member at a time"
EXAMPLES = ("--requests cpu=500m,memory=1Gi --limits memory=1Gi",)


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    add_name_argument(parser)
    parser.add_argument("--requests", default="", metavar="cpu=…,memory=…", help="resource requests of each member")
    parser.add_argument("--limits", default="", metavar="cpu=…,memory=…", help="resource limits of each member")
    parser.add_argument(
        "-c", "--container", default="", metavar="NAME", help="container to update (default: the ZooKeeper container)"
    )
    add_change_flags(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return run_verb(args, settings, "set-resources")
