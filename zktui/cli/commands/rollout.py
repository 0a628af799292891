"""`zktui rollout`: updates of an ensemble's pods, and the flags of all that replaces them."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, command, duration, not_negative
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.rollout import Request
    from zktui.cli.handlers.rollout_common import Changing
    from zktui.config.settings import Settings

RANK = 40
HELP = "update the members' pods one by one, while quorum holds"
EXAMPLES = ("status", "restart --yes", "undo --to-revision 3")
VERBS = {
    "status": (
        "show the progress of the update, and wait for its end unless --watch=false",
        "",
        "--watch=false -o json",
    ),
    "history": ("list the revisions, and what changed from each to the next", "", "--revision 3"),
    "undo": ("go back to the revision before, or to --to-revision", "", "--to-revision 3"),
    "restart": ("replace every member's pod, one after another", "", "zk --yes"),
    "pause": ("hold the update where it is, by the partition", ""),
    "resume": ("continue an update that is held, member by member", "", "--dwell 30s"),
}


def add_flags(target: Parser) -> None:
    verbs = target.add_subparsers(dest="verb", metavar="VERB", required=True)
    for verb, (words, *examples) in VERBS.items():
        each = command(verbs, verb, words, *examples)
        add_place(each)
        add_name(each)
        if verb in ("undo", "restart", "resume"):
            add_changing(each)
        else:
            add_output(each)
        if verb == "status":
            wait = "wait for the end of the update (default: true)"
            each.add_argument(
                "-w", "--watch", type=_boolean, nargs="?", const=True, default=True, metavar="BOOL", help=wait
            )
            longest = "how long to wait (default: 10m)"
            each.add_argument("--timeout", type=duration, default=600.0, metavar="DURATION", help=longest)
        if verb == "undo":
            before = "the revision to go back to (default: the one before)"
            each.add_argument("--to-revision", type=int, dest="revision", metavar="N", help=before)
        if verb == "history":
            each.add_argument("--revision", type=int, metavar="N", help="show this revision in full")


def run(given: argparse.Namespace, settings: Settings) -> int:
    return roll(given, settings, given.verb)


def roll(given: argparse.Namespace, settings: Settings, verb: str) -> int:
    """Carry out a verb of `zktui rollout`, or `set-resources`."""
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.rollout import rollout

    request = request_of(given, verb)
    return with_session(settings, lambda session: rollout(session, request), poll=False)


def add_name(target: Parser) -> None:
    target.add_argument(
        "name", nargs="?", default="", metavar="STATEFULSET", help="name of the StatefulSet, if there are several"
    )


def add_changing(target: Parser) -> None:
    from zktui.maintenance.model.options import OPTION_SPECS_BY_FIELD

    target.add_argument("-y", "--yes", action="store_true", help="do not ask before beginning; no gate is skipped")
    target.add_argument(
        "--override", default="", metavar="NAME", help="name of the StatefulSet: begin although a gate is closed"
    )
    target.add_argument(
        "--timeout", type=duration, default=300.0, metavar="DURATION", help="time to wait for each member (default: 5m)"
    )
    target.add_argument(
        "--dwell",
        type=duration,
        metavar="DURATION",
        help="how long a member must be back before the next (default: syncLimit)",
    )
    spare = OPTION_SPECS_BY_FIELD["spare"]
    target.add_argument(spare.flag, type=not_negative, metavar=spare.metavar, help=spare.help)
    add_acknowledge(target)
    add_output(target)


def add_acknowledge(target: Parser) -> None:
    from zktui.maintenance.model.options import OPTION_SPECS_BY_FIELD

    option = OPTION_SPECS_BY_FIELD["acknowledged"]
    target.add_argument(
        option.flag, dest=option.field, action="append", default=[], metavar=option.metavar, help=option.help
    )


def request_of(given: argparse.Namespace, verb: str) -> Request:
    """Raises UsageError for amounts that are none."""
    from zktui.cli.handlers.rollout import Request
    from zktui.operations.rollout.resources import InvalidQuantityError, ResourceRequirements, parse_resources

    told = vars(given)
    try:
        wish = ResourceRequirements(parse_resources(told.get("requests", "")), parse_resources(told.get("limits", "")))
    except InvalidQuantityError as error:
        raise UsageError(f"{error}.", "Nothing was changed.") from error
    return Request(
        verb=verb,
        name=given.name,
        revision=told.get("revision"),
        watch=told.get("watch", True),
        wish=wish,
        container=told.get("container", ""),
        changing=changing_of(given),
    )


def changing_of(given: argparse.Namespace) -> Changing:
    from zktui.cli.handlers.rollout_common import Changing
    from zktui.operations.rollout.preconditions import Waivers

    told = vars(given)
    return Changing(
        yes=told.get("yes", False),
        override=told.get("override", ""),
        timeout=told.get("timeout", 300.0),
        dwell=told.get("dwell"),
        output=given.output,
        waivers=Waivers(told.get("spare"), frozenset(told.get("acknowledged", ()))),
    )


def _boolean(text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise argparse.ArgumentTypeError(f"{text!r} is neither true nor false")
    return text.lower() == "true"
