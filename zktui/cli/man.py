"""Generates the manual page from the help of each command."""

import argparse
import re
from collections.abc import Iterator

import msgspec

from zktui import __version__
from zktui.cli.arguments import Parser, get_actions, get_global_actions, get_subcommands
from zktui.cli.parser import DESCRIPTION, EXIT_CODES, build_parser


class Option(msgspec.Struct, frozen=True):
    invocation: str
    """The option as it is typed, such as `-n, --namespace NAME`."""
    description: str


def list_options(parser: Parser) -> list[Option]:
    """Return what the parser's help lists. `--help` and the global options are listed only at the top level."""
    is_top_level = " " not in parser.prog
    actions = [action for action in get_actions(parser) if action.help != argparse.SUPPRESS]
    if not is_top_level:
        actions = [action for action in actions if action.dest != "help" and action not in get_global_actions(parser)]
    return [Option(_format_invocation(action), _unwrap_help(action.help)) for action in actions if action.help]


def _unwrap_help(text: str) -> str:
    """Return an option's help as argparse reads it: as one paragraph, and with `%%` for a percent sign."""
    return " ".join(text.split()).replace("%%", "%")


def _format_invocation(action: argparse.Action) -> str:
    value = action.metavar or ("|".join(map(str, action.choices)) if action.choices else action.dest.upper())
    if not action.option_strings:
        return str(value)
    return ", ".join(action.option_strings) + ("" if action.nargs == 0 else f" {value}")


def build_man_page() -> str:
    """Return the manual page in roff, for man(1)."""
    parser = build_parser()
    lines = [
        f'.TH ZKTUI 1 "" "zktui {__version__}" "User Commands"',
        ".SH NAME",
        rf"zktui \- {_escape_roff(DESCRIPTION[0].lower() + DESCRIPTION[1:].rstrip('.'))}",
        ".SH SYNOPSIS",
        r".B zktui",
        r"[\fIOPTION\fR]... [\fICOMMAND\fR [\fIARGUMENT\fR]...]",
        ".SH DESCRIPTION",
        "Without a command, zktui opens its terminal UI.",
        ".SH OPTIONS",
        *_format_options(parser),
        ".SH COMMANDS",
        *(line for subparser in get_subcommands(parser).values() for line in _format_command(subparser)),
        ".SH EXIT STATUS",
        *_format_terms(*((str(code), meaning) for code, meaning in EXIT_CODES.items())),
        ".SH EXAMPLES",
        *_format_examples(parser),
        ".SH SEE ALSO",
        ".BR kubectl (1)",
    ]
    return "\n".join(lines) + "\n"


def _format_command(parser: Parser) -> Iterator[str]:
    yield f".SS {_escape_roff(parser.prog.partition(' ')[2])}"
    yield _escape_roff(parser.description or "")
    yield from _format_options(parser)
    yield from _format_examples(parser)
    for subparser in get_subcommands(parser).values():
        yield from _format_command(subparser)


def _format_options(parser: Parser) -> Iterator[str]:
    yield from _format_terms(*((option.invocation, option.description) for option in list_options(parser)))


def _format_terms(*terms: tuple[str, str]) -> Iterator[str]:
    for term, definition in terms:
        yield from (".TP", rf"\fB{_escape_roff(term)}\fR", _escape_roff(definition))


def _format_examples(parser: Parser) -> Iterator[str]:
    if parser.examples:
        yield from (".PP", ".nf", ".RS 4")
        yield from map(_escape_roff, parser.format_examples(parser.prog))
        yield from (".RE", ".fi")


def _escape_roff(text: str) -> str:
    """Escape backslashes and a leading dot or quote, which roff would interpret. `-` becomes an ASCII minus."""
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("\n", " ")
    text = "".join(char if char.isascii() else rf"\[u{ord(char):04X}]" for char in text)
    return re.sub(r"^([.'])", r"\\&\1", text)
