"""`zktui restart`: evict one member, and wait until it has rejoined.

Also defines the flags that every command shares which stops members outside a maintenance.
"""

import argparse
import math

from zktui.cli.arguments import YES_HELP, Parser, add_global_flags, add_output_flag, parse_duration
from zktui.cli.commands.maintain import add_option
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.restart import run_restart
lazy from zktui.cli.handlers.rollout_common import ChangeOptions
lazy from zktui.config.settings import Settings
lazy from zktui.maintenance.model.options import OPTION_SPECS_BY_FIELD
lazy from zktui.operations.restart.model import RestartRequest
lazy from zktui.safety.model.options import StopOptions

HELP = "restart one member without losing quorum"
MORE = "The pod is evicted when the pre-eviction checks pass. No node is cordoned."
EXAMPLES = (
    "zk-1  # Restart one member",
    "leader  # Restart the leader, so that another member is elected",
    "zk-1 --plan  # Check whether the restart is safe",
)


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    parser.add_argument("member", metavar="MEMBER", help='name of the member\'s pod, or "leader"')
    add_stop_flags(parser)
    parser.add_argument(
        "--timeout",
        type=parse_duration,
        default=300.0,
        metavar="DURATION",
        help="how long to wait for the checks, and then for the member; 0 means no limit (default: 5m)",
    )
    add_output_flag(parser)


def add_stop_flags(parser: Parser) -> None:
    plan_help = "show the review without changing anything (exit code 0: OK to start, 3: blocked)"
    parser.add_argument("--plan", action="store_true", help=plan_help)
    parser.add_argument("-y", "--yes", action="store_true", help=YES_HELP)
    for field in ("accept_outage", "spare", "acknowledged"):
        add_option(parser, OPTION_SPECS_BY_FIELD[field])


def build_stop_options(args: argparse.Namespace) -> StopOptions:
    options = StopOptions(accept_outage=args.accept_outage, spare=args.spare, dwell=vars(args).get("dwell"))
    return options.acknowledge(args.acknowledged)


def run(args: argparse.Namespace, settings: Settings) -> int:
    request = RestartRequest(member=args.member, timeout=args.timeout or math.inf, options=build_stop_options(args))
    options = ChangeOptions(yes=args.yes, plan_only=args.plan, output=args.output)
    return run_with_session(settings, lambda session: run_restart(session, request, options))
