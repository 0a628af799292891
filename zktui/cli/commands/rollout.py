"""`zktui rollout`: update an ensemble's pods. Also defines the flags of every command that replaces pods."""

import argparse
import math

from zktui.cli.arguments import (
    Parser,
    add_command,
    add_global_flags,
    add_output_flag,
    add_verbose_flag,
    parse_duration,
)
from zktui.cli.commands.restart import add_stop_flags, build_stop_options
from zktui.util.errors import UsageError
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.rollout import RolloutRequest, run_rollout
lazy from zktui.cli.handlers.rollout_common import ChangeOptions
lazy from zktui.config.settings import Settings
lazy from zktui.operations.rollout.resources import InvalidQuantityError, ResourceRequirements, parse_resources

HELP = "manage rolling updates without losing quorum"
EXAMPLES = (
    "status  # Watch the current rollout",
    "restart --yes  # Restart all members, one at a time",
    "undo --to-revision 3  # Roll back to revision 3",
)
VERBS = {
    "status": (
        "show the status of the rollout, and wait until it finishes",
        "",
        "--watch=false -o json",
    ),
    "history": ("list the revisions and their changes", "", "--revision 3"),
    "undo": ("roll back to an earlier revision", "", "--to-revision 3"),
    "restart": ("restart all members, one at a time", "", "zk --yes"),
    "pause": ("pause the rollout by setting the StatefulSet's partition", ""),
    "resume": ("resume a paused rollout", "", "--dwell 30s"),
}


def add_flags(parser: Parser) -> None:
    subparsers = parser.add_subparsers(dest="verb", metavar="VERB", required=True)
    for verb, (summary, *examples) in VERBS.items():
        subparser = add_command(subparsers, verb, summary, *examples)
        add_global_flags(subparser)
        add_name_argument(subparser)
        if verb in ("undo", "restart", "resume"):
            add_change_flags(subparser)
        elif verb == "pause":
            add_stop_flags(subparser)  # The command that it prints for the resume repeats them.
            add_output_flag(subparser)
        else:
            add_output_flag(subparser)

        if verb == "status":
            _add_watch_flags(subparser)
        if verb == "undo":
            revision_help = "revision to roll back to (default: the previous revision)"
            subparser.add_argument("--to-revision", type=int, dest="revision", metavar="N", help=revision_help)
        if verb == "history":
            subparser.add_argument("--revision", type=int, metavar="N", help="show the details of this revision")


def _add_watch_flags(parser: Parser) -> None:
    watch_help = "wait until the rollout finishes (default: true)"
    parser.add_argument(
        "-w", "--watch", type=_parse_bool, nargs="?", const=True, default=True, metavar="BOOL", help=watch_help
    )
    timeout_help = "how long to wait (default: 10m)"
    parser.add_argument("--timeout", type=parse_duration, default=600.0, metavar="DURATION", help=timeout_help)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return run_verb(args, settings, args.verb)


def run_verb(args: argparse.Namespace, settings: Settings, verb: str) -> int:
    """Run a verb of `zktui rollout`, or `set-resources`."""
    request = build_request(args, verb)
    return run_with_session(settings, lambda session: run_rollout(session, request), poll=False)


def add_name_argument(parser: Parser) -> None:
    parser.add_argument(
        "statefulset",
        nargs="?",
        default="",
        metavar="STATEFULSET",
        help="name of the StatefulSet, if there are several",
    )


def add_change_flags(parser: Parser) -> None:
    add_stop_flags(parser)
    parser.add_argument(
        "--timeout",
        type=parse_duration,
        default=300.0,
        metavar="DURATION",
        help="how long to wait for each member; 0 means no limit (default: 5m)",
    )
    parser.add_argument(
        "--dwell",
        type=parse_duration,
        metavar="DURATION",
        help="stabilization period after a member rejoins (default: based on syncLimit)",
    )
    add_output_flag(parser)
    add_verbose_flag(parser)


def build_request(args: argparse.Namespace, verb: str) -> RolloutRequest:
    """Build the request from the flags. Raises UsageError for an invalid resource quantity."""
    flags = vars(args)
    try:
        resources = ResourceRequirements(
            parse_resources(flags.get("requests", "")), parse_resources(flags.get("limits", ""))
        )
    except InvalidQuantityError as error:
        raise UsageError(f"{error}.", "Nothing was changed.") from error
    return RolloutRequest(
        verb=verb,
        revision=flags.get("revision"),
        watch=flags.get("watch", True),
        resources=resources,
        container=flags.get("container", ""),
        options=build_change_options(args),
    )


def build_change_options(args: argparse.Namespace) -> ChangeOptions:
    flags = vars(args)
    timeout = flags.get("timeout", 300.0)
    if "plan" not in flags:  # The verb changes nothing.
        return ChangeOptions(timeout=timeout, output=args.output)
    return ChangeOptions(
        yes=args.yes,
        plan_only=args.plan,
        timeout=timeout or math.inf,
        output=args.output,
        verbose=flags.get("verbose", False),
        stop=build_stop_options(args),
    )


def _parse_bool(text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise argparse.ArgumentTypeError(f"{text!r} is not true or false")
    return text.lower() == "true"
