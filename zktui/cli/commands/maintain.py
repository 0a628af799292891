"""`zktui maintain`: drain nodes, one member at a time."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

from zktui.cli.arguments import (
    Parser,
    add_global_flags,
    add_output_flag,
    parse_duration,
    parse_exec,
    parse_hold,
    parse_non_negative_int,
    parse_until,
)
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.maintain import MaintainRequest
    from zktui.config.settings import Settings
    from zktui.maintenance.model.options import Options, OptionSpec

RANK = 70
HELP = "drain nodes one after another, and wait until each member is back"
EXAMPLES = (
    "node-3 --plan",
    "node-3 node-4 --note 'kernel update'",
    "--ensemble-nodes --yes --hold 10m",
    "--ensemble-nodes --exec 'ssh {node} sudo reboot' --until rebooted",
)
HOLD_FIELDS = ("hold", "exec", "until", "hold_timeout")


def add_flags(parser: Parser) -> None:
    from zktui.maintenance.model.options import OPTION_SPECS

    add_global_flags(parser)
    parser.add_argument("nodes", nargs="*", metavar="NODE", help="nodes to drain; zktui chooses the order")
    parser.add_argument("-l", "--selector", default="", metavar="SELECTOR", help="also the nodes with these labels")
    ensemble_nodes_help = "also every node that hosts a member, plus any empty node that must host one"
    parser.add_argument("--ensemble-nodes", action="store_true", help=ensemble_nodes_help)
    parser.add_argument(
        "--plan", action="store_true", help="print the review and change nothing (exit 0: go, 3: no-go)"
    )
    parser.add_argument(
        "--explain",
        action="store_true",
        help="with --plan: show every finding, gate and step, and where each member can go",
    )
    parser.add_argument("-y", "--yes", action="store_true", help="do not ask before beginning; no gate is skipped")
    add_output_flag(parser, "json", "jsonl")
    parser.add_argument(
        "--note", default="", metavar="TEXT", help="the reason, shown to everyone who looks at this run"
    )
    hold_group = parser.add_argument_group("while a node is drained")
    drain_group = parser.add_argument_group("as in kubectl drain")
    zktui_group = parser.add_argument_group("only in zktui")
    for option in OPTION_SPECS:
        other_group = drain_group if option.from_kubectl else zktui_group
        _add_option(hold_group if option.field in HOLD_FIELDS else other_group, option)
    drain_group.add_argument(
        "--dry-run", choices=("none", "server", "client"), default="none", help="server and client: the same as --plan"
    )
    drain_group.add_argument(
        "--chunk-size", type=int, default=500, metavar="N", help="accepted for compatibility; always 500"
    )
    drain_group.add_argument(
        "--disable-eviction", action="store_true", help="refused: zktui deletes no pod against its budget"
    )


def _add_option(group: argparse._ActionsContainer, option: OptionSpec) -> None:  # pyright: ignore[reportPrivateUsage]
    from zktui.maintenance.model.options import OptionKind, Options

    if option.kind is OptionKind.SWITCH:
        action = "store_false" if option.is_on_by_default else "store_true"
        group.add_argument(option.flag, dest=option.field, action=action, help=option.help)
        return
    converters = {
        OptionKind.SECONDS: int,
        OptionKind.DURATION: parse_duration,
        OptionKind.VOTERS: parse_non_negative_int,
        OptionKind.HOLD: parse_hold,
        OptionKind.COMMAND: parse_exec,
        OptionKind.UNTIL: parse_until,
    }
    default_overrides: dict[str, Any] = {"grace_period": -1, "hold": None, "acknowledged": []}
    default = default_overrides.get(option.field, getattr(Options(), option.field))
    group.add_argument(
        option.flag,
        dest=option.field,
        action="append" if option.kind is OptionKind.CODES else "store",
        type=converters.get(option.kind, str),
        default=default,
        metavar=option.metavar,
        help=option.help,
    )


def run(args: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import run_with_session
    from zktui.cli.handlers.maintain import run_maintain

    request = build_request(args)
    return run_with_session(settings, lambda session: run_maintain(session, request))


def build_request(args: argparse.Namespace) -> MaintainRequest:
    from zktui.cli.handlers.maintain import MaintainRequest
    from zktui.core.kube.labels import parse_selector

    if not (args.nodes or args.selector or args.ensemble_nodes):
        raise UsageError("No node was named.", "Name nodes, or give --selector or --ensemble-nodes.")
    if args.disable_eviction:
        reason = "--disable-eviction deletes pods past their budgets, which zktui never does: nothing was changed."
        raise UsageError(reason, "Leave it out; a gate that stays closed says what would open it.")
    for option in ("selector", "pod_selector"):
        try:
            parse_selector(getattr(args, option))
        except ValueError as error:
            raise UsageError(f"--{option.replace('_', '-')}: {error}.", "See kubectl get --show-labels.") from error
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
        note=args.note,
    )


def _build_options(args: argparse.Namespace) -> Options:
    """Build the options from the flags, except for `hold`, whose default the handler chooses."""
    from zktui.maintenance.model.options import OPTION_SPECS, OptionKind, Options

    fields: dict[str, Any] = {
        option.field: getattr(args, option.field) for option in OPTION_SPECS if option.kind is not OptionKind.HOLD
    }
    # With --yes there are no prompts, so an unplanned election is accepted in advance.
    codes: frozenset[str] = frozenset((*args.acknowledged, *(["elections"] if args.yes else [])))
    grace_period = None if args.grace_period < 0 else args.grace_period
    fields.update(grace_period=grace_period, acknowledged=codes)
    return Options(**fields)
