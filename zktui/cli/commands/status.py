"""`zktui status`: show the current status of every ensemble."""

import argparse

from zktui.cli.arguments import Parser, add_global_flags, add_output_flag
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.status import run_status
lazy from zktui.config.settings import Settings

HELP = "show each ensemble's quorum, members, PDBs and problems"
MORE = (
    "It reports only what needs no wait. `zktui check` measures the rest, such as slow disks, slow requests, pauses "
    "and refused clients."
)
EXAMPLES = ("  # Show the ensembles in the current namespace", "-n zk -o json  # Print namespace zk as JSON")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    add_output_flag(parser)
    explain_help = "show why each workload was or was not detected as ZooKeeper, and what each member reported"
    parser.add_argument("--explain", action="store_true", help=explain_help)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return run_with_session(settings, lambda session: run_status(session, args.output, explain=args.explain))
