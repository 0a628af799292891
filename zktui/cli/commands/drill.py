"""`zktui drill`: break one thing on purpose."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, command
from zktui.cli.commands.rollout import add_acknowledge

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 60
HELP = "break one thing on purpose, and follow the recovery"
EXAMPLES = ("process zk-0", "storage")
PROCESS = "end one member's ZooKeeper server, after a quorum gate, and follow its restart, election and rejoin"
STORAGE = "delete the StatefulSet, apply it again as it was, and verify that the data is still there"
CASCADE = """\
orphan: the pods stay and clients notice nothing (default); background: the pods are deleted too, as by kubectl
delete, and there is no ensemble until they are back: that needs --accept-outage"""


def add_flags(target: Parser) -> None:
    drills = target.add_subparsers(dest="drill", metavar="DRILL", required=True)
    process = command(drills, "process", PROCESS, "zk-0")
    add_place(process)
    process.add_argument("member", metavar="MEMBER", help="name of the member's pod")
    storage = command(drills, "storage", STORAGE, "", "--finish")
    add_place(storage)
    storage.add_argument(
        "name", nargs="?", default="", metavar="NAME", help="name of the StatefulSet, if there are several"
    )
    storage.add_argument("--cascade", choices=("orphan", "background"), default="orphan", help=CASCADE)
    storage.add_argument(
        "--accept-outage",
        action="store_true",
        help="accept that there is no quorum meanwhile: needed for --cascade background",
    )
    storage.add_argument("--finish", action="store_true", help="finish a drill that was interrupted")
    for each in (process, storage):
        each.add_argument("-y", "--yes", action="store_true", help="do not ask for the name; no gate is skipped")
        add_acknowledge(each)
        add_output(each, "jsonl")


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session

    if given.drill == "process":
        from zktui.cli.handlers.drill import ProcessRequest, drill_process

        process = ProcessRequest(given.member, given.yes, given.output, frozenset(given.acknowledged))
        return with_session(settings, lambda session: drill_process(session, process))
    from zktui.cli.handlers.drill import StorageRequest, drill_storage

    storage = StorageRequest(
        name=given.name,
        orphan=given.cascade == "orphan",
        accept_outage=given.accept_outage,
        finish=given.finish,
        yes=given.yes,
        output=given.output,
        acknowledged=frozenset(given.acknowledged),
    )
    return with_session(settings, lambda session: drill_storage(session, storage))
