"""`zktui demo`: a rehearsal cluster on this machine."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import PLAIN, Parser, not_negative, positive
from zktui.util import terminal
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 130
HELP = "start a live rehearsal cluster on this machine, with real ZooKeeper servers"
EXAMPLES = ("", "--lessons", "--serve --write-kubeconfig demo.yaml", "--break list")


def add_flags(target: Parser) -> None:
    target.add_argument("--lessons", action="store_true", help="a guided tour: the tutorial, and four incidents")
    target.add_argument("--plain", action="store_true", default=argparse.SUPPRESS, help=PLAIN)
    target.add_argument("--nodes", type=positive, default=4, metavar="N", help="number of nodes (default: 4)")
    target.add_argument(
        "--members", type=not_negative, default=3, metavar="N", help="number of ZooKeeper servers (default: 3)"
    )
    target.add_argument("--sleeping", type=not_negative, default=0, metavar="N", help="add N simulated pods")
    target.add_argument(
        "--break",
        dest="breaking",
        metavar="WHAT[=TARGET]",
        help="break something in the demo that $KUBECONFIG or --write-kubeconfig leads to, such as kill-member=leader; "
        "`list` shows what can be broken, `nothing` repairs all of it",
    )
    target.add_argument(
        "--contain",
        choices=("auto", "namespaces", "emulation"),
        default="auto",
        help="what separates a pod's processes from yours: Linux namespaces, or emulated commands "
        "(default: namespaces where this machine allows them)",
    )
    target.add_argument(
        "--keep", metavar="FOLDER", help="keep the cluster's state in this folder, and start from what is there"
    )
    target.add_argument("--serve", action="store_true", help="run only the cluster, until Ctrl-C")
    target.add_argument("--write-kubeconfig", metavar="FILE", help="write a kubeconfig here; removed on exit")
    target.add_argument("--theme", metavar="NAME", default=argparse.SUPPRESS, help="colour theme")
    target.add_argument(
        "--read-only", action="store_true", default=argparse.SUPPRESS, help="change nothing, whatever is typed"
    )


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli import bootstrap

    if given.lessons and settings.read_only:
        raise UsageError(settings.read_only_reason, "The lessons make changes, so they were not started.")
    if given.lessons and (given.serve or settings.plain or not 3 <= given.members < given.nodes):
        why = "The lessons need the screen, three members and a spare node."
        raise UsageError(why, "Run zktui demo --lessons without other flags.")
    options = ["--nodes", str(given.nodes), "--members", str(given.members)]
    options += ["--sleeping", str(given.sleeping)]
    where = ["--write-kubeconfig", given.write_kubeconfig] if given.write_kubeconfig else []
    if given.breaking:
        return bootstrap.serve_demo(["--break", given.breaking, *where])
    options += ["--contain", given.contain, *where]
    if given.keep:
        options += ["--keep", given.keep]
    if given.serve:
        return bootstrap.serve_demo(["--serve", *options])
    terminal.require_terminal("For the cluster alone: zktui demo --serve")
    return bootstrap.run_demo(settings, options)
