"""`zktui znode`: the ensemble's data, read, searched, compared and changed without a screen."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place, command, duration, not_negative, positive
from zktui.cli.commands.znode import write_flags
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.znode.common import Work
    from zktui.config.settings import Settings

RANK = 25
HELP = "read, search, compare and change znodes"
MORE = "Through a port-forward of its own, or to --connect HOST:PORT,…/chroot."
EXAMPLES = ("ls /", "get /config", "find / --name orders", "rm -r /old --plan", "export / --file all.jsonl.gz")

Adder = Callable[..., Parser]


def add_flags(target: Parser) -> None:
    subparsers = target.add_subparsers(dest="operation", metavar="OPERATION", required=True, parser_class=Parser)

    def one(name: str, words: str, *examples: str, more: str = "", path: str = "PATH") -> Parser:
        each = command(subparsers, name, words, *examples, more=more)
        if path:
            each.add_argument("path", metavar=path, help="absolute, below the chroot if there is one")
        return each

    _add_reading(one)
    _add_carrying(one)
    write_flags.add_operations(one)
    for each in subparsers.choices.values():
        _add_way(each)


def _add_reading(one: Adder) -> None:
    ls = one("ls", "list a znode's children", "/", "-l /brokers/ids")
    ls.add_argument("-l", "--long", action="store_true", help="with children, size, version and time of change")
    tree = one("tree", "show everything below a znode", "/ --depth 2")
    tree.add_argument("-L", "--depth", type=positive, metavar="LEVELS", help="go no deeper than this")
    one("get", "print a znode's data", "/zookeeper/config", more="As it is; escaped on a terminal alone.")
    one("stat", "show a znode's stat and ACL", "/brokers")
    find = one("find", "list the znodes below a path that fit", "/ --name orders", "/ --ephemeral --newer 10m")
    find.add_argument(
        "--name", default="", metavar="PATTERN", help="*, ? and [] as in the shell; with a /: whole paths"
    )
    find.add_argument("--value", default="", metavar="TEXT", help="with this in their data")
    find.add_argument("--ephemeral", action="store_true", help="owned by a session")
    find.add_argument("--session", default="", metavar="0xID", help="owned by this session")
    find.add_argument("--larger", type=not_negative, metavar="BYTES", help="with at least as much data")
    find.add_argument("--newer", type=duration, metavar="DURATION", help="changed within this time")
    find.add_argument("--older", type=duration, metavar="DURATION", help="not changed for this time")
    grep = one("grep", "print the lines of values that match", "host /brokers", "-il zk-0 /", path="")
    grep.add_argument("pattern", metavar="PATTERN", help="a regular expression of Python's")
    grep.add_argument("path", metavar="PATH", nargs="?", default="/", help="search below it (default: /)")
    grep.add_argument("-i", "--ignore-case", action="store_true", help="capitals do not matter")
    grep.add_argument("-l", "--names", action="store_true", help="print only the paths")
    grep.add_argument("-F", "--fixed", action="store_true", help="the pattern is plain text")
    du = one("du", "show which subtrees are heaviest", "/", "/brokers --depth 2")
    du.add_argument("--depth", type=positive, default=1, metavar="LEVELS", help="levels to tell apart (default: 1)")
    du.add_argument("--top", type=positive, default=20, metavar="N", help="show the N heaviest (default: 20)")
    one(
        "whoami",
        "show by which ids ACLs judge you",
        "",
        "--auth digest:ann",
        path="",
        more="Needs ZooKeeper 3.7 or later.",
    )
    one("watch", "print what happens at and below a znode", "/brokers/ids", more="Needs ZooKeeper 3.6 or later.")


def _add_carrying(one: Adder) -> None:
    export = one("export", "write a subtree to a file, with its ACLs", "/ > all.jsonl", "/app --file app.jsonl.gz")
    export.add_argument("--file", default="", metavar="FILE", help="instead of standard output; .gz is compressed")
    export.add_argument("--no-acl", action="store_true", help="leave the ACLs out, which is faster")
    export.add_argument("--without", action="append", default=[], metavar="PATH", help="leave this subtree out")
    load = one("import", "create what an export has", "/app app.jsonl.gz --plan", "/copy all.jsonl --only /copy/a")
    load.add_argument("file", metavar="FILE", help="an export; - is standard input")
    load.add_argument("--only", action="append", default=[], metavar="PATH", help="only this path and what is below it")
    load.add_argument("--overwrite", action="store_true", help="also write over what is there with other data")
    load.add_argument("--delete", action="store_true", help="also delete what the export does not have")
    load.add_argument("-p", "--parents", action="store_true", help="create what is missing above PATH")
    write_flags.add_acl_choice(load)
    write_flags.add_confirmation(load)
    more = "Exits with 1 where they differ. Each side is a path, MEMBER:/path, or an export."
    diff = one(
        "diff", "compare two subtrees, members or files", "/a /b", "zk-0:/ zk-2:/", "/ all.gz", more=more, path=""
    )
    diff.add_argument("left", metavar="LEFT", help="/path, MEMBER:/path, or a file (file:/name if it is absolute)")
    diff.add_argument("right", metavar="RIGHT", help="likewise")
    diff.add_argument("-u", "--unified", action="store_true", help="show the lines that differ")
    diff.add_argument("--no-acl", action="store_true", help="compare the data alone, which is faster")


def _add_way(target: Parser) -> None:
    add_place(target)
    way = target.add_argument_group("the way to the ensemble")
    way.add_argument("--connect", default="", metavar="HOSTS", help="HOST:PORT,…/chroot, without Kubernetes")
    way.add_argument("--member", default="", metavar="NAME", help="talk to this member (a pod, or HOST:PORT)")
    way.add_argument("--port", type=positive, metavar="PORT", help="the pods' client port, if it is not the usual one")
    way.add_argument("--auth", default="", metavar="SCHEME:USER", help="log in: digest:USER or sasl:USER")
    words = "the password's file (else ZKTUI_PASSWORD, else a prompt)"
    way.add_argument("--password-file", default="", metavar="FILE", help=words)
    way.add_argument("--tls", action="store_true", help="clients are served by TLS")
    way.add_argument("--tls-ca", default="", metavar="FILE", help="who signs the servers' certificates (PEM)")
    way.add_argument("--tls-cert", default="", metavar="FILE", help="your certificate (PEM)")
    words = "its key (PEM), if elsewhere; its password in ZKTUI_KEY_PASSWORD"
    way.add_argument("--tls-key", default="", metavar="FILE", help=words)
    way.add_argument("--rate", type=positive, metavar="N", help="at most so many znodes a second (default: 50000)")
    add_output(target)


def run(args: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli import bootstrap
    from zktui.cli.handlers.znode.auth import access_of
    from zktui.cli.handlers.znode.common import Request, attend, offline, through
    from zktui.core.interfaces.znodes import ClientCredentials

    work = work_of(args, settings)
    rate = float(args.rate) if args.rate else None
    if args.connect and args.port:
        raise UsageError("--port applies to pods, not to --connect.", "Give the port as --connect HOST:PORT.")
    access = ClientCredentials()
    is_offline = args.operation == "undo" and args.list
    if not is_offline:
        access = access_of(args.auth, args.password_file, args.tls, args.tls_ca, args.tls_cert, args.tls_key, args.port)
    is_json = args.output == "json"
    request = Request(settings.state_dir, args.member, is_json, rate, settings.read_only_reason, _way(args), access)
    if is_offline:
        return offline(request, work)
    if args.connect:
        return bootstrap.with_servers(settings, args.connect, lambda way: attend(way, request, work))
    return bootstrap.with_session(settings, lambda session: through(session, request, work), poll=False)


def _way(args: argparse.Namespace) -> tuple[str, ...]:
    """The flags that lead to this ensemble, but for those that `command_hints` adds. No password is among them."""
    said: list[str] = []
    for name in ("namespace", "ensemble", "connect", "port", "auth", "password_file", "tls_ca", "tls_cert", "tls_key"):
        if value := getattr(args, name, None):
            said += ("-n" if name == "namespace" else f"--{name.replace('_', '-')}", str(value))
    return (*said, *(["--tls"] if args.tls else []))


def work_of(args: argparse.Namespace, settings: Settings) -> Work:
    """What is to be done, with everything wrong in the flags found before anybody is asked."""
    from zktui.znodes.paths import find_path_error

    for name in ("path", "target"):
        path = getattr(args, name, None)
        if path is not None and (why := find_path_error(path, sequential=getattr(args, "sequential", False))):
            raise UsageError(f"{path or 'Nothing'} is no path of a znode: {why}.")
    for flag in ("only", "without"):
        for path in getattr(args, flag, ()):
            if reason := find_path_error(path):
                raise UsageError(f"--{flag} {path} is not a valid path: {reason}.")
    if not write_flags.is_change(args):
        return _READING[args.operation](args)
    if settings.read_only and not args.plan:
        raise UsageError(settings.read_only_reason, "Nothing was changed. --plan shows what this command would do.")
    return write_flags.build_work(args)


def _ls(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import read

    return lambda desk: read.ls(desk, args.path, long=args.long)


def _tree(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import read

    return lambda desk: read.tree(desk, args.path, depth=args.depth)


def _one(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import read

    what = {"get": read.get, "stat": read.stat, "watch": read.watch}[args.operation]
    return lambda desk: what(desk, args.path)


def _whoami(_: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode.read import whoami

    return whoami


def _find(args: argparse.Namespace) -> Work:
    import time

    from zktui.cli.handlers.znode import read
    from zktui.znodes.search import ZnodeFilter
    from zktui.znodes.stat import ZnodeKind

    try:
        owner = f"0x{int(args.session, 16):x}" if args.session else ""
    except ValueError:
        raise UsageError(f"{args.session} is no session's id.", "It looks like 0x100000a1b2c0001.") from None
    now = time.time()
    wanted = ZnodeFilter(
        name=args.name,
        value=args.value.encode("utf-8", "surrogateescape"),
        kind=ZnodeKind.EPHEMERAL if args.ephemeral else None,
        owner=owner,
        min_size=args.larger,
        modified_since=None if args.newer is None else now - args.newer,
        modified_before=None if args.older is None else now - args.older,
    )
    return lambda desk: read.search(desk, args.path, wanted)


def _grep(args: argparse.Namespace) -> Work:
    import re

    from zktui.cli.handlers.znode import read
    from zktui.znodes.search import SearchPattern

    text: bytes = args.pattern.encode("utf-8", "surrogateescape")
    pattern = SearchPattern(re.escape(text) if args.fixed else text, ignore_case=args.ignore_case)
    return lambda desk: read.match(desk, args.path, pattern, names=args.names)


def _du(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import read

    return lambda desk: read.du(desk, args.path, depth=args.depth, top=args.top)


def _export(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import transfer

    without = tuple(args.without)
    return lambda desk: transfer.export_tree(desk, args.path, args.file, acls=not args.no_acl, without=without)


def _diff(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import transfer

    return lambda desk: transfer.diff(desk, args.left, args.right, acls=not args.no_acl, unified=args.unified)


def _acl(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import read

    return lambda desk: read.show_acl(desk, args.path, recursive=args.recursive)


def _undo_list(args: argparse.Namespace) -> Work:
    from zktui.cli.handlers.znode import edit

    return lambda desk: edit.list_changes(desk, args.change)


_READING: dict[str, Callable[[argparse.Namespace], Work]] = {
    "ls": _ls,
    "tree": _tree,
    "get": _one,
    "stat": _one,
    "watch": _one,
    "whoami": _whoami,
    "find": _find,
    "grep": _grep,
    "du": _du,
    "export": _export,
    "diff": _diff,
    "acl": _acl,
    "undo": _undo_list,
}
