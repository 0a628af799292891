"""Lists a command's arguments and options, for the manual page and the CLI reference."""

from __future__ import annotations

import argparse

import msgspec

from zktui.cli.arguments import Parser


class Option(msgspec.Struct, frozen=True):
    invocation: str
    """The option as it is typed, such as `-n, --namespace NAME`."""
    description: str


def list_options(parser: Parser) -> list[Option]:
    """Return the parser's arguments and options. `--help` and the global options are listed only at the top level."""
    is_top_level = " " not in parser.prog
    # argparse has no public accessor for the actions of a parser or a group.
    actions, global_actions = parser._actions, parser.global_options._group_actions  # pyright: ignore[reportPrivateUsage]
    return [
        Option(_format_invocation(action), action.help.replace("%%", "%"))
        for action in actions
        if action.help and (is_top_level or (action.dest != "help" and action not in global_actions))
    ]


def _format_invocation(action: argparse.Action) -> str:
    value = action.metavar or ("|".join(map(str, action.choices)) if action.choices else action.dest.upper())
    if not action.option_strings:
        return str(value)
    return ", ".join(action.option_strings) + ("" if action.nargs == 0 else f" {value}")
