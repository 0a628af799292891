"""The command line as a whole: its own flags, and those of the commands that it is about."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterable, Sequence

from zktui import __version__
from zktui.cli import registry
from zktui.cli.arguments import Parser, add_place, command
from zktui.util import terminal

DESCRIPTION = "Take a node down under a ZooKeeper ensemble on Kubernetes without losing quorum, and prove it."
EPILOG = """\
exit codes: 0 done, 1 failed, 2 usage or configuration, 3 blocked, unsafe or unknown, 4 not permitted,
130 interrupted. No cluster at hand? zktui demo starts a live one on this machine."""


_BOOLEANS = re.compile(r"(--(?:delete-emptydir-data|disable-eviction|force|ignore-daemonsets))=(.*)", re.DOTALL)
_TRUE, _FALSE = ("1", "t", "T", "TRUE", "true", "True"), ("0", "f", "F", "FALSE", "false", "False")


class _Version(argparse.Action):
    """One line for a script; on a terminal, all that a bug report needs."""

    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        if sys.stdout.isatty():
            from zktui.util.crash_report import format_versions  # noqa: PLC0415  # no other command pays for it

            terminal.write_stdout(format_versions())
        else:
            terminal.write_stdout(f"zktui {__version__}\n")
        parser.exit()


def as_kubectl(words: Iterable[str]) -> list[str]:
    """Kubectl takes a flag with its value as well (`--force=true`), in the words of Go's ParseBool. Others stay."""
    known: list[str] = []
    for word in words:
        given = _BOOLEANS.fullmatch(word)
        if given is None or given[2] not in (*_TRUE, *_FALSE):
            known.append(word)
        elif given[2] in _TRUE:
            known.append(given[1])
    return known


def parser(prog: str = "zktui", only: Sequence[str] | None = None, *, bare: bool = False) -> Parser:
    """The whole command line, or `only` these of its commands. Flags that say where may stand before them too.

    `bare`: the commands without their own flags, as a list of them needs.
    """
    examples = ("", "status --all-namespaces", "maintain node-3 --plan", "maintain node-3 node-4")
    top = Parser(prog=prog, description=DESCRIPTION, epilog=EPILOG, examples=examples)
    top.add_argument("--version", action=_Version, nargs=0, default=argparse.SUPPRESS, help="print versions and exit")
    add_place(top, first=True)
    subparsers = top.add_subparsers(dest="command", metavar="COMMAND", parser_class=Parser)
    loaded = {name: registry.load(name) for name in (registry.names() if only is None else only)}
    for name, each in sorted(loaded.items(), key=lambda item: item[1].RANK):
        made = command(subparsers, name, each.HELP, *each.EXAMPLES, more=getattr(each, "MORE", ""))
        if not bare:
            each.add_flags(made)
    return top


def meant(words: Sequence[str]) -> Sequence[str]:
    """The commands that these words may be about; all of them for help, and where an unknown one is to be refused."""
    names = registry.names()
    first = next((word for word in words if word in names or word in ("-h", "--help")), None)
    if first in names:
        return [name for name in names if name in words]
    return names if words else ()
