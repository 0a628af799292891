"""The manual page, made of the help of each command."""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterator

from zktui import __version__
from zktui.cli.arguments import Parser, subcommands
from zktui.cli.parser import DESCRIPTION, parser


def page() -> str:
    """In roff, for man(1)."""
    whole = parser()
    lines = [
        f'.TH ZKTUI 1 "" "zktui {__version__}" "User Commands"',
        ".SH NAME",
        rf"zktui \- {_plain(DESCRIPTION[0].lower() + DESCRIPTION[1:].rstrip('.'))}",
        ".SH SYNOPSIS",
        r".B zktui",
        r"[\fIOPTION\fR]... [\fICOMMAND\fR [\fIARGUMENT\fR]...]",
        ".SH DESCRIPTION",
        "Without a command it is an interactive program, and needs a terminal.",
        ".SH OPTIONS",
        *_options(whole),
        ".SH COMMANDS",
        *(line for each in subcommands(whole).values() for line in _command(each)),
        ".SH EXIT STATUS",
        *_terms(
            ("0", "Done."),
            ("1", "Failed."),
            ("2", "Wrong flags or configuration."),
            ("3", "Blocked, unsafe or unknown."),
            ("4", "Not permitted."),
            ("130", "Interrupted."),
        ),
        ".SH EXAMPLES",
        *_examples(whole),
        ".SH SEE ALSO",
        ".BR kubectl (1)",
    ]
    return "\n".join(lines) + "\n"


def _command(target: Parser) -> Iterator[str]:
    yield f".SS {_plain(target.prog.partition(' ')[2])}"
    yield _plain(target.description or "")
    yield from _options(target)
    yield from _examples(target)
    for each in subcommands(target).values():
        yield from _command(each)


def _options(target: Parser) -> Iterator[str]:
    for action in target._actions:  # pyright: ignore[reportPrivateUsage]  # argparse tells of them in no other way
        # Where a command has them too, the top tells of them.
        if action.help and action.dest not in _told(target):
            yield from _terms((_invocation(action), action.help.replace("%%", "%")))


def _told(target: Parser) -> frozenset[str]:
    top = " " not in target.prog
    always = ("kubeconfig", "context", "namespace", "all_namespaces", "ensemble", "read_only", "theme", "help")
    return frozenset() if top else frozenset(always)


def _invocation(action: argparse.Action) -> str:
    value = action.metavar or ("|".join(map(str, action.choices)) if action.choices else action.dest.upper())
    if not action.option_strings:
        return str(value)
    return ", ".join(action.option_strings) + ("" if action.nargs == 0 else f" {value}")


def _terms(*terms: tuple[str, str]) -> Iterator[str]:
    for term, words in terms:
        yield from (".TP", rf"\fB{_plain(term)}\fR", _plain(words))


def _examples(target: Parser) -> Iterator[str]:
    if target.examples:
        yield from (".PP", ".nf", ".RS 4")
        yield from (_plain(f"{target.prog} {each}".rstrip()) for each in target.examples)
        yield from (".RE", ".fi")


def _plain(text: str) -> str:
    r"""Nothing in it is a request of roff: neither a backslash nor a line that begins with a dot. `-` is a real one."""
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("\n", " ")
    text = "".join(char if char.isascii() else rf"\[u{ord(char):04X}]" for char in text)
    return re.sub(r"^([.'])", r"\\&\1", text)
