"""The parser class, shared flags and argument types of all zktui commands."""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NoReturn

from zktui.util.errors import EXIT_USAGE

if TYPE_CHECKING:
    from zktui.maintenance.model.options import ExecCommand, Hold, Until

Subparsers = argparse._SubParsersAction  # pyright: ignore[reportPrivateUsage]  # argparse has no public name for it

PLAIN_HELP = "linear text without drawing, colour or animation, for screen readers and bad lines"
OUTPUT_HELP = "format of what is printed (default: text)"


class Parser(argparse.ArgumentParser):
    """An argument parser that reports a usage error in one sentence, points to --help, and exits with 2.

    Subcommands use it too. Each of `examples` holds the arguments that follow the command's name.
    """

    def __init__(self, *, examples: Sequence[str] = (), epilog: str = "", **options: Any) -> None:
        self.examples = examples
        example_text = (
            "\n".join(["examples:", *(f"  %(prog)s {example}".rstrip() for example in examples)]) if examples else ""
        )
        full_epilog = "\n\n".join(filter(None, (example_text, epilog)))
        super().__init__(epilog=full_epilog, formatter_class=_HelpFormatter, **options)
        self.allow_abbrev = False
        """Abbreviations are off: `--acc` would accept an outage, and could match another flag in a later release."""

    def error(self, message: str) -> NoReturn:
        self.exit(EXIT_USAGE, f"{self.prog}: {message}. Try: {self.prog} --help\n")


class _HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """A help formatter that wraps paragraphs, but leaves text with its own line breaks unchanged."""

    def _fill_text(self, text: str, width: int, indent: str) -> str:
        if "\n" in text:
            return super()._fill_text(text, width, indent)
        return argparse.HelpFormatter._fill_text(self, text, width, indent)


def add_command(subparsers: Subparsers[Any], name: str, summary: str, *examples: str, details: str = "") -> Parser:
    """Add a subcommand. `summary` appears in the command list; followed by `details`, it is the description."""
    description = f"{summary[0].upper()}{summary[1:]}. {details}".rstrip()
    return subparsers.add_parser(name, help=summary, description=description, examples=examples)


def get_subcommands(parser: argparse.ArgumentParser) -> dict[str, Parser]:
    """Return the subcommand parsers by name, in display order."""
    for action in parser._actions:  # pyright: ignore[reportPrivateUsage]  # argparse has no public accessor
        if isinstance(action, Subparsers):
            return dict(action.choices)  # pyright: ignore[reportUnknownArgumentType, reportUnknownMemberType]
    return {}


def add_global_flags(parser: argparse.ArgumentParser, *, top_level: bool = False) -> None:
    """Add the flags that select the cluster and ensemble, and the other global flags.

    On a subcommand they have no defaults, so that they do not reset values given before the command name.
    """

    def add_flag(*names: str, **options: object) -> None:
        if not top_level:
            options["default"] = argparse.SUPPRESS
        parser.add_argument(*names, **options)  # pyright: ignore[reportArgumentType]  # argparse's keyword options

    add_flag("--kubeconfig", metavar="FILE", help="kubeconfig to use instead of KUBECONFIG or ~/.kube/config")
    add_flag("--context", metavar="NAME", help="kubeconfig context")
    add_flag("-n", "--namespace", metavar="NAME", help="namespace to look in (default: the context's)")
    add_flag("-A", "--all-namespaces", action="store_true", help="look in every namespace")
    add_flag("--ensemble", metavar="[NAMESPACE/]NAME", help="show this ensemble only")
    add_flag("--read-only", action="store_true", help="change nothing, whatever is typed")
    add_flag("--plain", action="store_true", help=PLAIN_HELP)
    if top_level:
        add_flag("--theme", metavar="NAME", help="colour theme of the interactive program")


def add_output_flag(parser: argparse.ArgumentParser, *formats: str) -> None:
    """Add `-o`, which accepts text or one of `formats` (json if none is given)."""
    parser.add_argument("-o", "--output", choices=("text", *(formats or ("json",))), default="text", help=OUTPUT_HELP)


def parse_positive_int(text: str) -> int:
    number = parse_non_negative_int(text)
    if number < 1:
        raise argparse.ArgumentTypeError("must be 1 or more")
    return number


def parse_non_negative_int(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number")
    return int(text)


_DURATION_PATTERN = re.compile(r"(?P<value>\d+(\.\d+)?)(?P<unit>ms|s|m|h)")
_SECONDS_PER_UNIT = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


def parse_duration(text: str) -> float:
    """Return the seconds in a Go duration as kubectl accepts it (`90s`, `5m`, `1h30m`), or in a bare number."""
    if re.fullmatch(r"\d+(\.\d+)?", text):
        return float(text)
    parts = list(_DURATION_PATTERN.finditer(text))
    if not parts or "".join(part.group() for part in parts) != text:
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration such as 90s, 5m or 1h30m")
    return sum(float(part["value"]) * _SECONDS_PER_UNIT[part["unit"]] for part in parts)


def parse_exec(text: str) -> ExecCommand:
    from zktui.maintenance.model.options import ExecCommand  # noqa: PLC0415  # only maintain needs it

    if not text.strip():
        raise argparse.ArgumentTypeError("the command is empty")
    return ExecCommand(text)


def parse_until(text: str) -> Until:
    from zktui.maintenance.model.options import Until  # noqa: PLC0415  # only maintain needs it

    try:
        return Until(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not one of {', '.join(Until)}") from None


def parse_hold(text: str) -> Hold:
    from zktui.maintenance.model.run import Hold, HoldKind  # noqa: PLC0415  # only maintain needs it

    if text in (HoldKind.ASK.value, HoldKind.LEAVE.value):
        return Hold(HoldKind(text))
    return Hold(HoldKind.SECONDS, parse_duration(text))
