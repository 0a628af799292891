"""`zktui deploy`: an ensemble made or changed."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_place
from zktui.cli.commands.rollout import add_changing, changing_of
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.deploy import Request
    from zktui.config.settings import Settings

RANK = 30
HELP = "create an ensemble or change one: show the difference, apply it, and wait for quorum"
EXAMPLES = ("--diff", "--members 5 --size 20Gi")


def add_flags(target: Parser) -> None:
    add_place(target)
    target.add_argument(
        "--name", default="zk", help="name of the ensemble, and prefix of its objects' names (default: zk)"
    )
    target.add_argument("--members", type=_members, metavar="N", help="number of members, odd (default: 3)")
    target.add_argument(
        "--storage-class", default="", metavar="NAME", help="storage class of the volumes (default: the cluster's)"
    )
    target.add_argument("--size", default="", metavar="10Gi", help="size of each member's volume")
    target.add_argument("--image", default="", help="image to run (default: ZooKeeper 3.9's official one)")
    target.add_argument("--cpu", default="", metavar="500m", help="CPU request of each member")
    target.add_argument("--memory", default="", metavar="1Gi", help="memory request of each member")
    target.add_argument("--heap", default="", metavar="512M", help="heap of the JVM")
    target.add_argument("--tutorial", action="store_true", help="use the tutorial's own manifest, for ZooKeeper 3.4")
    target.add_argument("--diff", action="store_true", help="show all that would change, and change nothing")
    target.add_argument("--force", action="store_true", help="take over fields that other managers own")
    add_changing(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.deploy import deploy

    request = request_of(given)
    return with_session(settings, lambda session: deploy(session, request), poll=False)


def request_of(given: argparse.Namespace) -> Request:
    """Raises UsageError for what can't be deployed."""
    from zktui.cli.handlers.deploy import Request
    from zktui.core.kube.quantity import parse_quantity
    from zktui.core.zookeeper.jvm_heap import parse_heap_size
    from zktui.operations.rollout.manifest import DeploySpec, find_spec_error

    for flag in ("size", "cpu", "memory"):
        value = getattr(given, flag)
        if value and ((found := parse_quantity(value)) is None or found <= 0):
            raise UsageError(f"--{flag} {value!r} is not an amount such as 500m or 10Gi.")
    if given.heap and not parse_heap_size(given.heap):
        raise UsageError(f"--heap {given.heap!r} is not a size such as 512M or 2G.")
    wanted = DeploySpec(
        namespace="",
        name=given.name,
        members=given.members,
        storage_class=given.storage_class,
        volume_size=given.size,
        image=given.image,
        cpu=given.cpu,
        memory=given.memory,
        heap=given.heap,
        tutorial=given.tutorial,
    )
    if problem := find_spec_error(wanted):
        raise UsageError(f"That can't be deployed: {problem}.", "Nothing was changed.")
    return Request(wanted, given.diff, given.force, changing_of(given))


def _members(text: str) -> int:
    if not text.isdecimal() or int(text) < 1 or int(text) % 2 == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not an odd number: an even one adds a member and no tolerance")
    return int(text)
