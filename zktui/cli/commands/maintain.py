"""`zktui maintain`: drain nodes, one member at a time."""

import argparse
from typing import Any

from zktui.cli.arguments import (
    YES_HELP,
    OptionContainer,
    Parser,
    add_global_flags,
    add_output_flag,
    add_verbose_flag,
    parse_duration,
    parse_exec,
    parse_hold,
    parse_node_check,
    parse_node_name,
    parse_non_negative_int,
    parse_until,
)
from zktui.util.errors import UsageError
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.maintain import MaintainRequest, run_maintain
lazy from zktui.config.settings import Settings
lazy from zktui.core.kube.labels import parse_selector
lazy from zktui.maintenance.model.options import ELECTIONS_CODE, OPTION_SPECS, OptionKind, Options, OptionSpec
lazy from zktui.safety.model.finding import NO_LANDING_CODE

HELP = "drain nodes one at a time without losing quorum"
MORE = "A member is evicted only when the pre-eviction checks pass, and must rejoin before the next eviction."
EXAMPLES = (
    "node-3 --plan  # Check whether a node is safe to drain",
    "node-3 node-4 --note 'kernel update'  # Drain two nodes, and record why",
    "--ensemble-nodes --yes --hold 10m  # Drain every ZooKeeper node for 10 minutes, without prompts",
    "--ensemble-nodes --exec 'ssh {node} sudo reboot'  # Reboot every ZooKeeper node",
)
HOLD_FIELDS = ("hold", "exec", "until", "hold_timeout", "no_wait_for")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    parser.add_argument(
        "nodes", nargs="*", type=parse_node_name, metavar="NODE", help="nodes to drain; zktui chooses the order"
    )
    parser.add_argument(
        "-l", "--selector", default="", metavar="SELECTOR", help="select nodes by label, in addition to any NODE"
    )
    ensemble_nodes_help = "select all ZooKeeper nodes, plus a spare if needed"
    parser.add_argument("--ensemble-nodes", action="store_true", help=ensemble_nodes_help)
    parser.add_argument(
        "--plan",
        action="store_true",
        help="show the plan without changing anything (exit code 0: OK to drain, 3: blocked)",
    )
    parser.add_argument(
        "--explain",
        action="store_true",
        help="with --plan, show every finding, check and step, and where each member can be scheduled",
    )
    parser.add_argument("-y", "--yes", action="store_true", help=YES_HELP)
    add_output_flag(parser, "json", "jsonl")
    add_verbose_flag(parser)
    parser.add_argument(
        "--note", default="", metavar="TEXT", help="reason for the maintenance, shown to anyone who views the run"
    )

    hold_group = parser.add_argument_group("options for drained nodes")
    drain_group = parser.add_argument_group("kubectl drain options")
    zktui_group = parser.add_argument_group("ZooKeeper options")
    for option in OPTION_SPECS:
        if option.field in HOLD_FIELDS:
            add_option(hold_group, option)
        elif option.from_kubectl:
            add_option(drain_group, option)
        else:
            add_option(zktui_group, option)

    drain_group.add_argument(
        "--dry-run",
        choices=("none", "server", "client"),
        default="none",
        help="server and client are the same as --plan",
    )
    # A pasted `kubectl drain` line may have these. The first has no effect, and the second is refused with a reason.
    drain_group.add_argument("--chunk-size", type=int, help=argparse.SUPPRESS)
    drain_group.add_argument("--disable-eviction", action="store_true", help=argparse.SUPPRESS)


def add_option(group: OptionContainer, option: OptionSpec) -> None:
    if option.kind is OptionKind.SWITCH:
        action = "store_false" if option.is_on_by_default else "store_true"
        group.add_argument(option.flag, dest=option.field, action=action, help=option.help)
        return
    if option.kind is OptionKind.OVERRIDE:
        group.add_argument(option.flag, dest=option.field, action=argparse.BooleanOptionalAction, help=option.help)
        return

    converters = {
        OptionKind.SECONDS: int,
        OptionKind.DURATION: parse_duration,
        OptionKind.VOTERS: parse_non_negative_int,
        OptionKind.HOLD: parse_hold,
        OptionKind.COMMAND: parse_exec,
        OptionKind.UNTIL: parse_until,
        OptionKind.CHECKS: parse_node_check,
    }
    default_overrides: dict[str, Any] = {"grace_period": -1, "hold": None, "acknowledged": [], "no_wait_for": []}
    default = default_overrides.get(option.field, getattr(Options(), option.field))
    group.add_argument(
        option.flag,
        dest=option.field,
        action="append" if option.kind in (OptionKind.CODES, OptionKind.CHECKS) else "store",
        type=converters.get(option.kind, str),
        default=default,
        metavar=option.metavar,
        help=option.help,
    )


def run(args: argparse.Namespace, settings: Settings) -> int:
    request = build_request(args)
    return run_with_session(settings, lambda session: run_maintain(session, request))


def build_request(args: argparse.Namespace) -> MaintainRequest:
    if not (args.nodes or args.selector or args.ensemble_nodes):
        raise UsageError("No nodes specified.", "Pass node names, --selector or --ensemble-nodes.")
    if args.disable_eviction:
        reason = "--disable-eviction is not supported, because it bypasses PDBs."
        raise UsageError(reason, "Nothing was changed. Remove the flag; --plan shows what blocks an eviction.")
    for option in ("selector", "pod_selector"):
        try:
            parse_selector(getattr(args, option))
        except ValueError as error:
            raise UsageError(
                f"--{option.replace('_', '-')}: {error}.", "List labels with kubectl get --show-labels."
            ) from error

    return MaintainRequest(
        nodes=tuple(dict.fromkeys(args.nodes)),
        selector=args.selector,
        ensemble_nodes=args.ensemble_nodes,
        options=_build_options(args),
        explain=args.explain,
        plan_only=args.plan or args.dry_run != "none",
        yes=args.yes,
        hold=args.hold,
        output=args.output,
        verbose=args.verbose,
        note=args.note,
    )


def _build_options(args: argparse.Namespace) -> Options:
    """Build the options from the flags, except for `hold`, whose default the handler chooses."""
    fields: dict[str, Any] = {
        option.field: getattr(args, option.field) for option in OPTION_SPECS if option.kind is not OptionKind.HOLD
    }
    codes = frozenset[str](args.acknowledged)
    if args.yes:  # There are no prompts, so what would pause the run is accepted in advance.
        codes |= {ELECTIONS_CODE, NO_LANDING_CODE}
    grace_period = None if args.grace_period < 0 else args.grace_period
    fields.update(grace_period=grace_period, acknowledged=codes, no_wait_for=frozenset(args.no_wait_for))
    return Options(**fields, yes=args.yes)
