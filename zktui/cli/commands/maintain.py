"""`zktui maintain`: drain nodes, one member at a time."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

from zktui.cli.arguments import Parser, add_output, add_place, duration, hold, not_negative
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.maintain import Request
    from zktui.config.settings import Settings
    from zktui.maintenance.model.options import Options, OptionSpec

RANK = 70
HELP = "drain nodes one after another, and wait until each member is back"
EXAMPLES = ("node-3 --plan", "node-3 node-4 --note 'kernel update'", "--ensemble-nodes --yes --hold 10m")


def add_flags(target: Parser) -> None:
    from zktui.maintenance.model.options import OPTION_SPECS, OPTION_SPECS_BY_FIELD

    add_place(target)
    target.add_argument("nodes", nargs="*", metavar="NODE", help="nodes to drain; zktui chooses the order")
    target.add_argument("-l", "--selector", default="", metavar="SELECTOR", help="also the nodes with these labels")
    carrying = "also every node that hosts a member, plus any empty node that must host one"
    target.add_argument("--ensemble-nodes", action="store_true", help=carrying)
    target.add_argument(
        "--plan", action="store_true", help="print the review and change nothing (exit 0: go, 3: no-go)"
    )
    target.add_argument(
        "--explain",
        action="store_true",
        help="with --plan: show every finding, gate and step, and where each member can go",
    )
    target.add_argument("-y", "--yes", action="store_true", help="do not ask before beginning; no gate is skipped")
    add_output(target, "json", "jsonl")
    target.add_argument(
        "--note", default="", metavar="TEXT", help="the reason, shown to everyone who looks at this run"
    )
    _add(target, OPTION_SPECS_BY_FIELD["hold"])
    drain = target.add_argument_group("as in kubectl drain")
    ours = target.add_argument_group("only in zktui")
    for option in OPTION_SPECS[1:]:
        _add(drain if option.from_kubectl else ours, option)
    drain.add_argument(
        "--dry-run", choices=("none", "server", "client"), default="none", help="server and client: the same as --plan"
    )
    drain.add_argument(
        "--chunk-size", type=int, default=500, metavar="N", help="accepted for compatibility; always 500"
    )
    drain.add_argument(
        "--disable-eviction", action="store_true", help="refused: zktui deletes no pod against its budget"
    )


def _add(target: argparse._ActionsContainer, option: OptionSpec) -> None:  # pyright: ignore[reportPrivateUsage]
    from zktui.maintenance.model.options import OptionKind, Options

    if option.kind is OptionKind.SWITCH:
        action = "store_false" if option.is_on_by_default else "store_true"
        target.add_argument(option.flag, dest=option.field, action=action, help=option.help)
        return
    read = {
        OptionKind.SECONDS: int,
        OptionKind.DURATION: duration,
        OptionKind.VOTERS: not_negative,
        OptionKind.HOLD: hold,
    }
    special: dict[str, Any] = {"grace_period": -1, "hold": None, "acknowledged": []}
    default = special.get(option.field, getattr(Options(), option.field))
    target.add_argument(
        option.flag,
        dest=option.field,
        action="append" if option.kind is OptionKind.CODES else "store",
        type=read.get(option.kind, str),
        default=default,
        metavar=option.metavar,
        help=option.help,
    )


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.maintain import maintain

    request = request_of(given)
    return with_session(settings, lambda session: maintain(session, request))


def request_of(given: argparse.Namespace) -> Request:
    from zktui.cli.handlers.maintain import Request
    from zktui.core.kube.labels import parse_selector

    if not (given.nodes or given.selector or given.ensemble_nodes):
        raise UsageError("No node was named.", "Name nodes, or give --selector or --ensemble-nodes.")
    if given.disable_eviction:
        why = "--disable-eviction deletes pods past their budgets, which zktui never does: nothing was changed."
        raise UsageError(why, "Leave it out; a gate that stays closed says what would open it.")
    for option in ("selector", "pod_selector"):
        try:
            parse_selector(getattr(given, option))
        except ValueError as error:
            raise UsageError(f"--{option.replace('_', '-')}: {error}.", "See kubectl get --show-labels.") from error
    return Request(
        nodes=tuple(dict.fromkeys(given.nodes)),
        selector=given.selector,
        ensemble_nodes=given.ensemble_nodes,
        options=_options(given),
        explain=given.explain,
        plan_only=given.plan or given.dry_run != "none",
        yes=given.yes,
        hold=given.hold,
        output=given.output,
        note=given.note,
    )


def _options(given: argparse.Namespace) -> Options:
    """All but `hold`, which is asked for where it was not given."""
    from zktui.maintenance.model.options import OPTION_SPECS, OptionKind, Options

    told: dict[str, Any] = {
        option.field: getattr(given, option.field) for option in OPTION_SPECS if option.kind is not OptionKind.HOLD
    }
    # Anyone who answers no question accepts an election that was not in the plan.
    codes: frozenset[str] = frozenset((*given.acknowledged, *(["elections"] if given.yes else [])))
    grace = None if given.grace_period < 0 else given.grace_period
    told.update(grace_period=grace, acknowledged=codes)
    return Options(**told)
