"""How every command of zktui is parsed and explained: a description, examples, and one sentence for what is wrong."""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NoReturn

from zktui.util.errors import EXIT_USAGE

if TYPE_CHECKING:
    from zktui.maintenance.model.run import Hold

Commands = argparse._SubParsersAction  # pyright: ignore[reportPrivateUsage]  # what add_subparsers gives has no other name

PLAIN = "linear text without drawing, colour or animation, for screen readers and bad lines"
OUTPUT = "format of what is printed (default: text)"


class Parser(argparse.ArgumentParser):
    """Says what is wrong in one sentence and how to get help, and exits with 2. Subcommands are parsed by it too.

    `examples` are what may stand behind the command's own name.
    """

    def __init__(self, *, examples: Sequence[str] = (), epilog: str = "", **options: Any) -> None:
        self.examples = examples
        lines = "\n".join(["examples:", *(f"  %(prog)s {each}".rstrip() for each in examples)]) if examples else ""
        together = "\n\n".join(filter(None, (lines, epilog)))
        super().__init__(epilog=together, formatter_class=_Formatter, **options)
        self.allow_abbrev = False
        """What `--acc` abbreviates accepts an outage, and may be another flag in a later release."""

    def error(self, message: str) -> NoReturn:
        self.exit(EXIT_USAGE, f"{self.prog}: {message}. Try: {self.prog} --help\n")


class _Formatter(argparse.RawDescriptionHelpFormatter):
    """Wraps paragraphs, and leaves what has lines of its own."""

    def _fill_text(self, text: str, width: int, indent: str) -> str:
        if "\n" in text:
            return super()._fill_text(text, width, indent)
        return argparse.HelpFormatter._fill_text(self, text, width, indent)


def command(commands: Commands[Any], name: str, words: str, *examples: str, more: str = "") -> Parser:
    """Add one. `words` stand in the list of commands; with `more` behind them they are its description."""
    description = f"{words[0].upper()}{words[1:]}. {more}".rstrip()
    return commands.add_parser(name, help=words, description=description, examples=examples)


def subcommands(parser: argparse.ArgumentParser) -> dict[str, Parser]:
    """By name, in the order in which they are shown."""
    for action in parser._actions:  # pyright: ignore[reportPrivateUsage]  # argparse tells of them in no other way
        if isinstance(action, Commands):
            return dict(action.choices)  # pyright: ignore[reportUnknownArgumentType, reportUnknownMemberType]
    return {}


def add_place(target: argparse.ArgumentParser, *, first: bool = False) -> None:
    """Flags that choose cluster and ensemble. A subcommand's own must not reset what stood before the command."""

    def flag(*names: str, **options: object) -> None:
        if not first:
            options["default"] = argparse.SUPPRESS
        target.add_argument(*names, **options)  # pyright: ignore[reportArgumentType]  # argparse's options by name

    flag("--kubeconfig", metavar="FILE", help="kubeconfig to use instead of KUBECONFIG or ~/.kube/config")
    flag("--context", metavar="NAME", help="kubeconfig context")
    flag("-n", "--namespace", metavar="NAME", help="namespace to look in (default: the context's)")
    flag("-A", "--all-namespaces", action="store_true", help="look in every namespace")
    flag("--ensemble", metavar="[NAMESPACE/]NAME", help="show this ensemble only")
    flag("--read-only", action="store_true", help="change nothing, whatever is typed")
    flag("--plain", action="store_true", help=PLAIN)
    if first:
        flag("--theme", metavar="NAME", help="colour theme of the interactive program")


def add_output(target: argparse.ArgumentParser, *formats: str) -> None:
    """`-o`: text, or one of the `formats`, which are json where none is given."""
    target.add_argument("-o", "--output", choices=("text", *(formats or ("json",))), default="text", help=OUTPUT)


def positive(text: str) -> int:
    number = not_negative(text)
    if number < 1:
        raise argparse.ArgumentTypeError("must be 1 or more")
    return number


def not_negative(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number")
    return int(text)


_DURATION = re.compile(r"(?P<value>\d+(\.\d+)?)(?P<unit>ms|s|m|h)")
_UNITS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


def duration(text: str) -> float:
    """Seconds of a Go duration as kubectl takes it (`90s`, `5m`, `1h30m`), or of a bare number."""
    if re.fullmatch(r"\d+(\.\d+)?", text):
        return float(text)
    parts = list(_DURATION.finditer(text))
    if not parts or "".join(part.group() for part in parts) != text:
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration such as 90s, 5m or 1h30m")
    return sum(float(part["value"]) * _UNITS[part["unit"]] for part in parts)


def hold(text: str) -> Hold:
    from zktui.maintenance.model.run import Hold, HoldKind  # noqa: PLC0415  # only maintain needs it

    if text in (HoldKind.ASK.value, HoldKind.LEAVE.value):
        return Hold(HoldKind(text))
    return Hold(HoldKind.SECONDS, duration(text))
