"""`zktui znode`: read, search, compare and change an ensemble's data from the command line."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from typing import TYPE_CHECKING

from zktui.cli.arguments import (
    Parser,
    add_command,
    add_global_flags,
    add_output_flag,
    parse_duration,
    parse_non_negative_int,
    parse_positive_int,
)
from zktui.cli.commands.znode import write_flags
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.cli.handlers.znode.context import ZnodeHandler
    from zktui.config.settings import Settings

RANK = 25
HELP = "read, search, compare and change znodes"
MORE = "Through a port-forward of its own, or to --connect HOST:PORT,…/chroot."
EXAMPLES = ("ls /", "get /config", "find / --name orders", "rm -r /old --plan", "export / --file all.jsonl.gz")

AddOperation = Callable[..., Parser]


def add_flags(parser: Parser) -> None:
    subparsers = parser.add_subparsers(dest="operation", metavar="OPERATION", required=True, parser_class=Parser)

    def add_operation(name: str, summary: str, *examples: str, details: str = "", path_metavar: str = "PATH") -> Parser:
        operation_parser = add_command(subparsers, name, summary, *examples, details=details)
        if path_metavar:
            operation_parser.add_argument(
                "path", metavar=path_metavar, help="absolute, below the chroot if there is one"
            )
        return operation_parser

    _add_read_operations(add_operation)
    _add_transfer_operations(add_operation)
    write_flags.add_operations(add_operation)
    for subparser in subparsers.choices.values():
        _add_connection_flags(subparser)


def _add_read_operations(add: AddOperation) -> None:
    ls = add("ls", "list a znode's children", "/", "-l /brokers/ids")
    ls.add_argument("-l", "--long", action="store_true", help="with children, size, version and time of change")
    tree = add("tree", "show everything below a znode", "/ --depth 2")
    tree.add_argument("-L", "--depth", type=parse_positive_int, metavar="LEVELS", help="go no deeper than this")
    add("get", "print a znode's data", "/zookeeper/config", details="As it is; escaped on a terminal alone.")
    add("stat", "show a znode's stat and ACL", "/brokers")
    find = add("find", "list the znodes below a path that fit", "/ --name orders", "/ --ephemeral --newer 10m")
    find.add_argument(
        "--name", default="", metavar="PATTERN", help="*, ? and [] as in the shell; with a /: whole paths"
    )
    find.add_argument("--value", default="", metavar="TEXT", help="with this in their data")
    find.add_argument("--ephemeral", action="store_true", help="owned by a session")
    find.add_argument("--session", default="", metavar="0xID", help="owned by this session")
    find.add_argument("--larger", type=parse_non_negative_int, metavar="BYTES", help="with at least as much data")
    find.add_argument("--newer", type=parse_duration, metavar="DURATION", help="changed within this time")
    find.add_argument("--older", type=parse_duration, metavar="DURATION", help="not changed for this time")
    grep = add("grep", "print the lines of values that match", "host /brokers", "-il zk-0 /", path_metavar="")
    grep.add_argument("pattern", metavar="PATTERN", help="a regular expression of Python's")
    grep.add_argument("path", metavar="PATH", nargs="?", default="/", help="search below it (default: /)")
    grep.add_argument("-i", "--ignore-case", action="store_true", help="capitals do not matter")
    grep.add_argument("-l", "--names", action="store_true", help="print only the paths")
    grep.add_argument("-F", "--fixed", action="store_true", help="the pattern is plain text")
    du = add("du", "show which subtrees are heaviest", "/", "/brokers --depth 2")
    du.add_argument(
        "--depth", type=parse_positive_int, default=1, metavar="LEVELS", help="levels to tell apart (default: 1)"
    )
    du.add_argument("--top", type=parse_positive_int, default=20, metavar="N", help="show the N heaviest (default: 20)")
    add(
        "whoami",
        "show by which ids ACLs judge you",
        "",
        "--auth digest:ann",
        path_metavar="",
        details="Needs ZooKeeper 3.7 or later.",
    )
    add("watch", "print what happens at and below a znode", "/brokers/ids", details="Needs ZooKeeper 3.6 or later.")


def _add_transfer_operations(add: AddOperation) -> None:
    export = add("export", "write a subtree to a file, with its ACLs", "/ > all.jsonl", "/app --file app.jsonl.gz")
    export.add_argument("--file", default="", metavar="FILE", help="instead of standard output; .gz is compressed")
    export.add_argument("--no-acl", action="store_true", help="leave the ACLs out, which is faster")
    export.add_argument("--without", action="append", default=[], metavar="PATH", help="leave this subtree out")
    import_ = add("import", "create what an export has", "/app app.jsonl.gz --plan", "/copy all.jsonl --only /copy/a")
    import_.add_argument("file", metavar="FILE", help="an export; - is standard input")
    import_.add_argument(
        "--only", action="append", default=[], metavar="PATH", help="only this path and what is below it"
    )
    import_.add_argument("--overwrite", action="store_true", help="also write over what is there with other data")
    import_.add_argument("--delete", action="store_true", help="also delete what the export does not have")
    import_.add_argument("-p", "--parents", action="store_true", help="create what is missing above PATH")
    write_flags.add_acl_flag(import_)
    write_flags.add_confirmation_flags(import_)
    details = "Exits with 1 where they differ. Each side is a path, MEMBER:/path, or an export."
    diff = add(
        "diff",
        "compare two subtrees, members or files",
        "/a /b",
        "zk-0:/ zk-2:/",
        "/ all.gz",
        details=details,
        path_metavar="",
    )
    diff.add_argument("left", metavar="LEFT", help="/path, MEMBER:/path, or a file (file:/name if it is absolute)")
    diff.add_argument("right", metavar="RIGHT", help="likewise")
    diff.add_argument("-u", "--unified", action="store_true", help="show the lines that differ")
    diff.add_argument("--no-acl", action="store_true", help="compare the data alone, which is faster")


def _add_connection_flags(parser: Parser) -> None:
    add_global_flags(parser)
    group = parser.add_argument_group("the way to the ensemble")
    group.add_argument("--connect", default="", metavar="HOSTS", help="HOST:PORT,…/chroot, without Kubernetes")
    group.add_argument("--member", default="", metavar="NAME", help="talk to this member (a pod, or HOST:PORT)")
    group.add_argument(
        "--port", type=parse_positive_int, metavar="PORT", help="the pods' client port, if it is not the usual one"
    )
    group.add_argument("--auth", default="", metavar="SCHEME:USER", help="log in: digest:USER or sasl:USER")
    help_text = "the password's file (else ZKTUI_PASSWORD, else a prompt)"
    group.add_argument("--password-file", default="", metavar="FILE", help=help_text)
    group.add_argument("--tls", action="store_true", help="clients are served by TLS")
    group.add_argument("--tls-ca", default="", metavar="FILE", help="who signs the servers' certificates (PEM)")
    group.add_argument("--tls-cert", default="", metavar="FILE", help="your certificate (PEM)")
    help_text = "its key (PEM), if elsewhere; its password in ZKTUI_KEY_PASSWORD"
    group.add_argument("--tls-key", default="", metavar="FILE", help=help_text)
    group.add_argument(
        "--rate", type=parse_positive_int, metavar="N", help="at most so many znodes a second (default: 50000)"
    )
    add_output_flag(parser)


def run(args: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli import bootstrap
    from zktui.cli.handlers.znode.auth import build_credentials
    from zktui.cli.handlers.znode.context import ZnodeRequest, run_in_thread, run_offline, run_on_cluster
    from zktui.core.interfaces.znodes import ClientCredentials

    handler = build_handler(args, settings)
    rate = float(args.rate) if args.rate else None
    if args.connect and args.port:
        raise UsageError("--port applies to pods, not to --connect.", "Give the port as --connect HOST:PORT.")
    credentials = ClientCredentials()
    is_offline = args.operation == "undo" and args.list
    if not is_offline:
        credentials = build_credentials(
            args.auth, args.password_file, args.tls, args.tls_ca, args.tls_cert, args.tls_key, args.port
        )
    is_json = args.output == "json"
    request = ZnodeRequest(
        settings.state_dir,
        args.member,
        is_json,
        rate,
        settings.read_only_reason,
        _build_connection_flags(args),
        credentials,
    )
    if is_offline:
        return run_offline(request, handler)
    if args.connect:
        return bootstrap.run_with_servers(
            settings, args.connect, lambda open_client: run_in_thread(open_client, request, handler)
        )
    return bootstrap.run_with_session(settings, lambda session: run_on_cluster(session, request, handler), poll=False)


def _build_connection_flags(args: argparse.Namespace) -> tuple[str, ...]:
    """Return the flags that select this ensemble, except those that `command_hints` adds. They hold no password."""
    flags: list[str] = []
    for name in ("namespace", "ensemble", "connect", "port", "auth", "password_file", "tls_ca", "tls_cert", "tls_key"):
        if value := getattr(args, name, None):
            flags += ("-n" if name == "namespace" else f"--{name.replace('_', '-')}", str(value))
    return (*flags, *(["--tls"] if args.tls else []))


def build_handler(args: argparse.Namespace, settings: Settings) -> ZnodeHandler:
    """Validate the flags and return the operation's handler. Raises UsageError before any prompt or request."""
    from zktui.znodes.paths import find_path_error

    for name in ("path", "target"):
        path = getattr(args, name, None)
        if path is not None and (error := find_path_error(path, sequential=getattr(args, "sequential", False))):
            raise UsageError(f"{path or 'Nothing'} is no path of a znode: {error}.")
    for flag in ("only", "without"):
        for path in getattr(args, flag, ()):
            if reason := find_path_error(path):
                raise UsageError(f"--{flag} {path} is not a valid path: {reason}.")
    if not write_flags.is_change(args):
        return _READ_HANDLER_BUILDERS[args.operation](args)
    if settings.read_only and not args.plan:
        raise UsageError(settings.read_only_reason, "Nothing was changed. --plan shows what this command would do.")
    return write_flags.build_handler(args)


def _build_ls(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import read

    return lambda ctx: read.run_ls(ctx, args.path, long=args.long)


def _build_tree(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import read

    return lambda ctx: read.run_tree(ctx, args.path, depth=args.depth)


def _build_path_handler(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import read

    run_operation = {"get": read.run_get, "stat": read.run_stat, "watch": read.run_watch}[args.operation]
    return lambda ctx: run_operation(ctx, args.path)


def _build_whoami(_: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode.read import run_whoami

    return run_whoami


def _build_find(args: argparse.Namespace) -> ZnodeHandler:
    import time

    from zktui.cli.handlers.znode import read
    from zktui.znodes.search import ZnodeFilter
    from zktui.znodes.stat import ZnodeKind

    try:
        owner = f"0x{int(args.session, 16):x}" if args.session else ""
    except ValueError:
        raise UsageError(f"{args.session} is no session's id.", "It looks like 0x100000a1b2c0001.") from None
    now = time.time()
    query = ZnodeFilter(
        name=args.name,
        value=args.value.encode("utf-8", "surrogateescape"),
        kind=ZnodeKind.EPHEMERAL if args.ephemeral else None,
        owner=owner,
        min_size=args.larger,
        modified_since=None if args.newer is None else now - args.newer,
        modified_before=None if args.older is None else now - args.older,
    )
    return lambda ctx: read.run_find(ctx, args.path, query)


def _build_grep(args: argparse.Namespace) -> ZnodeHandler:
    import re

    from zktui.cli.handlers.znode import read
    from zktui.znodes.search import SearchPattern

    text: bytes = args.pattern.encode("utf-8", "surrogateescape")
    pattern = SearchPattern(re.escape(text) if args.fixed else text, ignore_case=args.ignore_case)
    return lambda ctx: read.run_grep(ctx, args.path, pattern, names_only=args.names)


def _build_du(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import read

    return lambda ctx: read.run_du(ctx, args.path, depth=args.depth, top=args.top)


def _build_export(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import transfer

    without = tuple(args.without)
    return lambda ctx: transfer.run_export(ctx, args.path, args.file, acls=not args.no_acl, without=without)


def _build_diff(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import transfer

    return lambda ctx: transfer.run_diff(ctx, args.left, args.right, acls=not args.no_acl, unified=args.unified)


def _build_acl(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import read

    return lambda ctx: read.show_acl(ctx, args.path, recursive=args.recursive)


def _build_undo_list(args: argparse.Namespace) -> ZnodeHandler:
    from zktui.cli.handlers.znode import edit

    return lambda ctx: edit.list_changes(ctx, args.change)


_READ_HANDLER_BUILDERS: dict[str, Callable[[argparse.Namespace], ZnodeHandler]] = {
    "ls": _build_ls,
    "tree": _build_tree,
    "get": _build_path_handler,
    "stat": _build_path_handler,
    "watch": _build_path_handler,
    "whoami": _build_whoami,
    "find": _build_find,
    "grep": _build_grep,
    "du": _build_du,
    "export": _build_export,
    "diff": _build_diff,
    "acl": _build_acl,
    "undo": _build_undo_list,
}
