"""`zktui demo`: run a demo cluster on this machine."""

import argparse

from zktui.cli.arguments import PLAIN_HELP, Parser, parse_non_negative_int, parse_positive_int
from zktui.util import terminal
from zktui.util.errors import UsageError
lazy from zktui.cli import bootstrap
lazy from zktui.config.settings import Settings
lazy from zktui.demo.requirements import find_platform_error

HELP = "start a demo cluster on this machine, with real ZooKeeper servers"
EXAMPLES = (
    "",
    "--lessons",
    "--names gke",
    "--serve --write-kubeconfig demo.yaml",
    "--break list",
    "--break reboot-node=node-1",
)


def add_flags(parser: Parser) -> None:
    parser.add_argument(
        "--lessons", action="store_true", help="start a guided tour: the tutorial, four incidents, and a reboot"
    )
    parser.add_argument("--plain", action="store_true", default=argparse.SUPPRESS, help=PLAIN_HELP)
    parser.add_argument("--nodes", type=parse_positive_int, default=4, metavar="N", help="number of nodes (default: 4)")
    parser.add_argument(
        "--members",
        type=parse_non_negative_int,
        default=3,
        metavar="N",
        help="number of ZooKeeper servers (default: 3)",
    )
    parser.add_argument(
        "--names", choices=("eks", "gke"), help="use long node, member and context names, as on EKS or GKE"
    )
    parser.add_argument(
        "--clients",
        action=argparse.BooleanOptionalAction,
        help="add sample znodes, and client pods that use them (default: yes, except with --serve or --members 0)",
    )
    parser.add_argument("--sleeping", type=parse_non_negative_int, default=0, metavar="N", help="add N simulated pods")
    parser.add_argument(
        "--break",
        dest="fault",
        metavar="WHAT[=TARGET]",
        help="inject a fault into the running demo of $KUBECONFIG or --write-kubeconfig, such as kill-member=leader, "
        "reboot-node=NODE or replace-node=NODE; `list` lists the faults, and `nothing` clears them",
    )
    parser.add_argument(
        "--contain",
        choices=("auto", "namespaces", "emulation"),
        default="auto",
        help="how pods are isolated from this machine: Linux namespaces, or emulated commands "
        "(default: namespaces if available)",
    )
    parser.add_argument(
        "--keep", metavar="FOLDER", help="keep the volumes in this directory, and reuse them on the next start"
    )
    parser.add_argument("--serve", action="store_true", help="run only the cluster, until Ctrl-C")
    parser.add_argument("--write-kubeconfig", metavar="FILE", help="write a kubeconfig, which is removed on exit")
    parser.add_argument("--theme", metavar="NAME", default=argparse.SUPPRESS, help="color theme")
    parser.add_argument("--read-only", action="store_true", default=argparse.SUPPRESS, help="refuse every change")


def run(args: argparse.Namespace, settings: Settings) -> int:
    if platform_error := find_platform_error():
        raise UsageError(platform_error)
    if args.lessons:
        _check_lessons(args, settings)

    kubeconfig_flags = ["--write-kubeconfig", args.write_kubeconfig] if args.write_kubeconfig else []
    if args.fault:
        return bootstrap.serve_demo(["--break", args.fault, *kubeconfig_flags])

    options = [*_build_cluster_options(args), *kubeconfig_flags]
    if args.serve:
        return bootstrap.serve_demo(["--serve", *options])
    terminal.require_terminal("To run only the cluster: zktui demo --serve")
    return bootstrap.run_demo(settings, options)


def _check_lessons(args: argparse.Namespace, settings: Settings) -> None:
    if settings.read_only:
        raise UsageError(settings.read_only_reason, "The lessons make changes, so they were not started.")
    if args.serve or args.names or settings.plain or not 3 <= args.members < args.nodes:
        reason = "The lessons need the full-screen interface, the default names, three members and a spare node."
        raise UsageError(reason, "Run zktui demo --lessons without other flags.")


def _build_cluster_options(args: argparse.Namespace) -> list[str]:
    options = ["--nodes", str(args.nodes), "--members", str(args.members)]
    options += ["--sleeping", str(args.sleeping), "--contain", args.contain]
    if args.names:
        options += ["--names", args.names]
    if args.keep:
        options += ["--keep", args.keep]
    if _has_clients(args):
        options.append("--clients")
    return options


def _has_clients(args: argparse.Namespace) -> bool:
    if args.clients is not None:
        return args.clients
    # Scripts rely on an empty cluster with either option.
    return not args.serve and args.members > 0
