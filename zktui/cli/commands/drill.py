"""`zktui drill`: cause one failure on purpose, and follow the recovery."""

import argparse

from zktui.cli.arguments import Parser, add_command, add_global_flags, add_output_flag
from zktui.cli.commands.restart import add_stop_flags, build_stop_options
lazy from zktui.cli.bootstrap import run_with_session
lazy from zktui.cli.handlers.drill import ProcessDrillRequest, StorageDrillRequest, run_process_drill, run_storage_drill
lazy from zktui.config.settings import Settings

HELP = "inject a failure and verify the recovery"
EXAMPLES = (
    "process zk-0  # Kill the ZooKeeper process in zk-0",
    "storage  # Recreate the StatefulSet and verify its data",
)
PROCESS_HELP = "kill one member's ZooKeeper process if quorum allows, and wait for it to rejoin"
STORAGE_HELP = "delete and recreate the StatefulSet, and verify that the data survived"
CASCADE_HELP = """\
orphan keeps the pods running (default); background also deletes the pods, which causes an outage and requires
--accept-outage"""


def add_flags(parser: Parser) -> None:
    subparsers = parser.add_subparsers(dest="drill", metavar="DRILL", required=True)
    process = add_command(subparsers, "process", PROCESS_HELP, "zk-0")
    add_global_flags(process)
    process.add_argument("member", metavar="MEMBER", help="name of the member's pod")

    storage = add_command(subparsers, "storage", STORAGE_HELP, "", "--finish")
    add_global_flags(storage)
    storage.add_argument(
        "statefulset", nargs="?", default="", metavar="NAME", help="name of the StatefulSet, if there are several"
    )
    storage.add_argument("--cascade", choices=("orphan", "background"), default="orphan", help=CASCADE_HELP)
    storage.add_argument("--finish", action="store_true", help="finish an interrupted drill")

    for subparser in (process, storage):
        add_stop_flags(subparser)
        add_output_flag(subparser, "jsonl")


def run(args: argparse.Namespace, settings: Settings) -> int:
    if args.drill == "process":
        process_request = ProcessDrillRequest(
            member=args.member, yes=args.yes, output=args.output, plan_only=args.plan, options=build_stop_options(args)
        )
        return run_with_session(settings, lambda session: run_process_drill(session, process_request))
    storage_request = StorageDrillRequest(
        orphan=args.cascade == "orphan",
        finish=args.finish,
        yes=args.yes,
        output=args.output,
        plan_only=args.plan,
        options=build_stop_options(args),
    )
    return run_with_session(settings, lambda session: run_storage_drill(session, storage_request))
