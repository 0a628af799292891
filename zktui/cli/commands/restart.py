"""`zktui restart`: evict one member, and wait until it has rejoined."""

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
lazy from zktui.safety.model.finding import OUTAGE_CODE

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
    parser.add_argument(
        "--plan",
        action="store_true",
        help="show the review without changing anything (exit code 0: OK to restart, 3: blocked)",
    )
    parser.add_argument("-y", "--yes", action="store_true", help=YES_HELP)
    parser.add_argument(
        "--timeout",
        type=parse_duration,
        default=300.0,
        metavar="DURATION",
        help="how long to wait for the checks, and then for the member; 0 means no limit (default: 5m)",
    )
    for field in ("spare", "accept_outage", "acknowledged"):
        add_option(parser, OPTION_SPECS_BY_FIELD[field])
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    acknowledged = frozenset(args.acknowledged)
    if args.accept_outage:
        acknowledged |= {OUTAGE_CODE}
    request = RestartRequest(
        member=args.member, timeout=args.timeout or math.inf, spare=args.spare, acknowledged=acknowledged
    )
    options = ChangeOptions(yes=args.yes, output=args.output)
    return run_with_session(settings, lambda session: run_restart(session, request, options, plan_only=args.plan))
