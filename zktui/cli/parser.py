"""Builds the top-level argument parser, with the global flags and the commands that an invocation needs."""

import argparse
import re
import sys
from collections.abc import Iterable, Sequence

from zktui import __version__
from zktui.cli import registry
from zktui.cli.arguments import Parser, add_command, add_debug_log_flag, add_global_flags
from zktui.util import terminal
lazy from zktui.util.crash_report import format_versions

DESCRIPTION = "Monitor ZooKeeper on Kubernetes, and drain its nodes without losing quorum."
EXIT_CODES = {
    0: "success",
    1: "failure",
    2: "invalid usage or configuration",
    3: "blocked, unsafe or unknown",
    4: "authentication failed or permission denied",
    130: "interrupted",
}
EXAMPLES = (
    "  # Open the terminal UI",
    "demo  # Try zktui on a local demo cluster",
    "status --all-namespaces  # Show the quorum of every ensemble",
    "maintain node-3 --plan  # Check whether a node is safe to drain",
    "maintain node-3 node-4  # Drain two nodes, one at a time",
)
EPILOG = "exit codes:\n" + "\n".join(f"  {code:<4} {meaning}" for code, meaning in EXIT_CODES.items())


_BOOL_FLAG_PATTERN = re.compile(
    r"(--(?:delete-emptydir-data|disable-eviction|force|ignore-daemonsets))=(.*)", re.DOTALL
)
_TRUE_VALUES = ("1", "t", "T", "TRUE", "true", "True")
_FALSE_VALUES = ("0", "f", "F", "FALSE", "false", "False")


class _VersionAction(argparse.Action):
    """Prints the version: one line for scripts, or on a terminal everything that a bug report needs."""

    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        if sys.stdout.isatty():
            terminal.write_stdout(format_versions())
        else:
            terminal.write_stdout(f"zktui {__version__}\n")
        parser.exit()


def normalize_bool_flags(argv: Iterable[str]) -> list[str]:
    """Rewrite kubectl-style boolean flags (`--force=true`) for argparse, accepting the values of Go's ParseBool.

    Other arguments are unchanged.
    """
    normalized: list[str] = []
    for arg in argv:
        match = _BOOL_FLAG_PATTERN.fullmatch(arg)
        if match is None or match[2] not in (*_TRUE_VALUES, *_FALSE_VALUES):
            normalized.append(arg)
        elif match[2] in _TRUE_VALUES:
            normalized.append(match[1])
    return normalized


def normalize_help_commands(argv: Sequence[str], prog: str = "zktui") -> Sequence[str]:
    """Rewrite the commands `help [COMMAND]` and `version`, which kubectl has, to their flags."""
    if "help" not in argv and "version" not in argv:
        return argv

    # Either word can also be the value of a global flag.
    parser = Parser(prog=prog, add_help=False)
    add_global_flags(parser, top_level=True)
    add_debug_log_flag(parser)
    parser.add_argument("words", nargs=argparse.REMAINDER)
    flags, _ = parser.parse_known_args(argv)
    match flags.words:
        case ["version", *_]:
            return ["--version"]
        case ["help"] | ["help", "help" | "version", *_]:
            return ["--help"]
        case ["help", *topic]:
            return [*topic, "--help"]
        case _:
            return argv


def build_parser(prog: str = "zktui", only: Sequence[str] | None = None, *, bare: bool = False) -> Parser:
    """Build the parser for all commands, or `only` these. The global flags may also precede the command.

    With `bare`, the commands' own flags are left out, which is enough to list the commands.
    """
    parser = Parser(prog=prog, description=DESCRIPTION, epilog=EPILOG, examples=EXAMPLES)
    parser.add_argument(
        "--version",
        action=_VersionAction,
        nargs=0,
        default=argparse.SUPPRESS,
        help="print version information and exit",
    )
    add_global_flags(parser, top_level=True)

    subparsers = parser.add_subparsers(dest="command", metavar="COMMAND", parser_class=Parser)
    names = registry.list_commands() if only is None else only
    for name in names:
        command = registry.load_command(name)
        subparser = add_command(subparsers, name, command.HELP, *command.EXAMPLES, details=getattr(command, "MORE", ""))
        if not bare:
            command.add_flags(subparser)
    parser.group_commands(subparsers, registry.COMMAND_GROUPS)

    add_debug_log_flag(parser)
    return parser


def find_candidate_commands(argv: Sequence[str]) -> Sequence[str]:
    """Return the commands that `argv` may refer to. Help and unknown commands need all of them."""
    names = registry.list_commands()
    first = next((arg for arg in argv if arg in names or arg in ("-h", "--help")), None)
    if first in names:
        return [name for name in names if name in argv]
    return names if argv else ()
