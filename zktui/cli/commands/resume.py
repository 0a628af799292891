"""`zktui resume`: continue an unfinished run."""

import argparse

from zktui.cli.arguments import (
    Parser,
    add_global_flags,
    add_output_flag,
    add_verbose_flag,
    parse_duration,
    parse_exec,
    parse_hold,
    parse_node_check,
    parse_non_negative_int,
    parse_until,
)
from zktui.cli.commands.maintain import add_option
from zktui.util.errors import UsageError
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.resume import ResumeRequest, run_resume
lazy from zktui.config.settings import Settings
lazy from zktui.maintenance.model.options import OPTION_SPECS_BY_FIELD, OptionChanges

HELP = "resume an unfinished run"
EXAMPLES = (
    "  # Continue from where the run stopped",
    "--hold leave  # Leave drained nodes cordoned",
    "--exec 'ssh {node} sudo reboot' --hold-timeout 1h  # Change the command and its timeout",
)
SHARED_FIELDS = (
    "accept_outage",
    "force",
    "delete_emptydir_data",
    "ignore_daemonsets",
    "skip_wait_for_delete_timeout",
)
"""The options of `zktui maintain` that a resume can add, to end a wait."""


def add_flags(parser: Parser) -> None:
    add_takeover_flags(parser)
    parser.add_argument("--hold", type=parse_hold, metavar="ask|leave|DURATION", help="override the run's --hold")
    exec_help = "command to run for each drained node (default: the original command, if stored on this machine)"
    parser.add_argument("--exec", type=parse_exec, metavar="COMMAND", help=exec_help)
    until_values = OPTION_SPECS_BY_FIELD["until"].metavar
    parser.add_argument("--until", type=parse_until, metavar=until_values, help="override the run's --until")
    parser.add_argument(
        "--hold-timeout", type=parse_duration, metavar="DURATION", help="override the run's --hold-timeout"
    )
    parser.add_argument("--timeout", type=parse_duration, metavar="DURATION", help="override the run's --timeout")
    parser.add_argument(
        "--no-wait-for",
        action="append",
        type=parse_node_check,
        default=[],
        metavar="CHECK",
        help="turn off a node check for the rest of the run (repeatable)",
    )
    parser.add_argument(
        "--keep-node", action=argparse.BooleanOptionalAction, help="override the run's protection from autoscalers"
    )
    add_option(parser, OPTION_SPECS_BY_FIELD["acknowledged"])

    group = parser.add_argument_group("options that end a wait")
    group.add_argument("--spare", type=parse_non_negative_int, metavar="VOTERS", help="override the run's --spare")
    for field in SHARED_FIELDS:
        add_option(group, OPTION_SPECS_BY_FIELD[field])
    parser.set_defaults(**dict.fromkeys(SHARED_FIELDS))


def add_takeover_flags(parser: Parser) -> None:
    """Add the flags that `zktui abort` shares."""
    add_global_flags(parser)
    parser.add_argument(
        "run",
        nargs="?",
        default="",
        metavar="RUN",
        help="run ID; required if several runs are unfinished, or if the run stopped with no node cordoned",
    )
    parser.add_argument("--take-over", default="", metavar="RUN", help="take over a run whose Lease has expired")
    parser.add_argument("-y", "--yes", action="store_true", help="skip the confirmation prompt")
    add_output_flag(parser, "jsonl")
    add_verbose_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    return resume_or_abort(args, settings, abort=False)


def resume_or_abort(args: argparse.Namespace, settings: Settings, *, abort: bool) -> int:
    """Resume an unfinished run or, with `abort`, end it."""
    if args.run and args.take_over not in ("", args.run):
        raise UsageError("RUN and --take-over refer to different runs.", "Specify only one.")

    if abort:
        changes = OptionChanges()
    else:
        changes = OptionChanges(
            hold=args.hold,
            exec=args.exec,
            until=args.until,
            hold_timeout=args.hold_timeout,
            timeout=args.timeout,
            no_wait_for=frozenset(args.no_wait_for),
            acknowledged=frozenset(args.acknowledged),
            spare=args.spare,
            keep_node=args.keep_node,
            **{field: getattr(args, field) for field in SHARED_FIELDS},
        )
    request = ResumeRequest(
        run=args.take_over or args.run,
        confirmation=args.take_over,
        abort=abort,
        yes=args.yes,
        changes=changes,
        output=args.output,
        verbose=args.verbose,
    )
    return run_with_session(settings, lambda session: run_resume(session, request))
