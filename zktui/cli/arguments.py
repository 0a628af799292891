"""The parser class, shared flags and argument types of all zktui commands.

Only this module uses argparse's private names, for what argparse has no public way to do.
"""

# pyright: reportPrivateUsage=false

import argparse
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NoReturn
lazy from difflib import get_close_matches

from zktui.util.errors import EXIT_USAGE
lazy from zktui.maintenance.model.options import ExecCommand, Hold, HoldKind, NodeCheck, Until
lazy from zktui.util.redact import redact_command

Subparsers = argparse._SubParsersAction
OptionContainer = argparse._ActionsContainer
"""A parser, or a group of its options."""

PLAIN_HELP = "print plain lines without color or animation, for screen readers and slow connections"
OUTPUT_HELP = "output format (default: text)"
YES_HELP = "skip the confirmation prompt; safety checks still apply"
COMMAND_SYNONYMS = {"drain": "maintain", "cordon": "maintain", "ls": "znode ls"}
"""The command to suggest for each word of kubectl or zkCli.sh."""


class Parser(argparse.ArgumentParser):
    """An argument parser that reports a usage error in one sentence, points to --help, and exits with 2.

    Subcommands use it too. Each of `examples` holds the arguments that follow the command's name, and may end with
    two spaces and a `# comment`.
    """

    def __init__(self, *, examples: Sequence[str] = (), epilog: str = "", **options: Any) -> None:
        self.examples = examples
        lines = [f"  {line}".rstrip() for line in self.format_examples("%(prog)s")]
        examples_text = "\n".join(["examples:", *lines]) if lines else ""
        full_epilog = "\n\n".join(filter(None, (examples_text, epilog)))
        super().__init__(epilog=full_epilog, formatter_class=_HelpFormatter, **options)
        self.color = False
        """Help is plain text. Colors would also slow the start of every command, because they need further imports."""
        self.allow_abbrev = False
        """Abbreviations are off: `--acc` would accept an outage, and could match another flag in a later release."""
        self.global_options = self.add_argument_group("global options")

    def format_examples(self, prog: str) -> list[str]:
        """Return the lines of the examples. As in kubectl, a comment goes above its command."""
        lines: list[str] = []
        for example in self.examples:
            arguments, _, comment = example.partition("  # ")
            if comment:
                if lines:
                    lines.append("")
                lines.append(f"# {comment}")
            lines.append(f"{prog} {arguments}".rstrip())
        return lines

    def group_commands(self, subparsers: Subparsers[Any], groups: Mapping[str, Sequence[str]]) -> None:
        """List the commands under headings, at the top of the help."""
        entries = subparsers._choices_actions
        for heading, names in groups.items():
            group = self.add_argument_group(heading)
            group._group_actions.extend(entry for entry in entries if entry.dest in names)
        self._action_groups.remove(self._positionals)
        self._action_groups.sort(key=lambda group: group.title not in groups)

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        self._action_groups.sort(key=lambda group: group is self.global_options)  # after the command's own options
        return super().format_help(formatter)

    def _check_value(self, action: argparse.Action, value: str) -> None:
        """Suggest the nearest command for an unknown one. argparse would list them all, and has no public hook."""
        commands = get_subcommands(self)
        if action.nargs == argparse.PARSER and value not in commands:
            self.error(_describe_unknown_command(value, commands))
        super()._check_value(action, value)

    def error(self, message: str) -> NoReturn:
        message = redact_command(message)  # It can quote an unknown option, such as a password.
        sentence = message if message.endswith("?") else f"{message}."
        self.exit(EXIT_USAGE, f"{self.prog}: {sentence} See '{self.prog} --help'.\n")


def _describe_unknown_command(name: str, commands: Collection[str]) -> str:
    meanings = {command: command for command in commands}
    meanings |= {word: command for word, command in COMMAND_SYNONYMS.items() if command.split()[0] in commands}
    nearest = get_close_matches(name.lower(), meanings, n=1)
    suggestion = f". Did you mean '{meanings[nearest[0]]}'?" if nearest else ""
    return f"unknown command {name!r}{suggestion}"


class _HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Shortens the usage line. It wraps paragraphs, but not text with its own line breaks."""

    def add_usage(
        self, usage: str | None, actions: Iterable[argparse.Action], groups: Iterable[Any], prefix: str | None = None
    ) -> None:
        """Summarize the optional flags as `[options]`, since the list below describes each of them."""
        actions = list(actions)
        required = [action for action in actions if action.required or not action.option_strings]
        if usage is None and len(required) < len(actions):
            usage = " ".join(("%(prog)s", *map(self._format_usage_item, required), "[options]"))
        super().add_usage(usage, actions, groups, prefix)

    def _format_usage_item(self, action: argparse.Action) -> str:
        if action.option_strings:
            return self._format_action_invocation(action)
        if action.nargs == argparse.PARSER:
            return str(action.metavar) if action.required else f"[{action.metavar}]"
        return self._format_args(action, action.dest)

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
    for action in parser._actions:
        if isinstance(action, Subparsers):
            return dict(action.choices)  # pyright: ignore[reportUnknownArgumentType, reportUnknownMemberType]
    return {}


def get_actions(parser: argparse.ArgumentParser) -> Sequence[argparse.Action]:
    """Return the parser's own arguments and options, including those that its help omits."""
    return parser._actions


def get_global_actions(parser: Parser) -> Sequence[argparse.Action]:
    return parser.global_options._group_actions


def get_options(parser: argparse.ArgumentParser) -> Mapping[str, argparse.Action]:
    """Return the parser's own options, under each of their names."""
    return parser._option_string_actions


def add_global_flags(parser: Parser, *, top_level: bool = False) -> None:
    """Add the flags that select the cluster and ensemble, and the other global flags.

    On a subcommand they have no defaults, so that they do not reset values given before the command name.
    """

    def add_flag(*names: str, **options: object) -> None:
        if not top_level:
            options["default"] = argparse.SUPPRESS
        parser.global_options.add_argument(*names, **options)  # pyright: ignore[reportArgumentType]  # argparse's keyword options

    add_flag(
        "--kubeconfig", metavar="FILE", help="path to the kubeconfig file (default: $KUBECONFIG or ~/.kube/config)"
    )
    add_flag("--context", metavar="NAME", help="kubeconfig context to use (default: the current context)")
    add_flag("-n", "--namespace", metavar="NAME", help="namespace to use (default: the context's namespace)")
    add_flag("-A", "--all-namespaces", action="store_true", help="search all namespaces")
    add_flag("--ensemble", metavar="[NAMESPACE/]NAME", help="use only this ensemble")
    add_flag("--read-only", action="store_true", help="disable all changes to the cluster and to znodes")
    add_flag("--plain", action="store_true", help=PLAIN_HELP)
    if top_level:
        add_flag("--theme", metavar="NAME", help="color theme of the UI")


def add_debug_log_flag(parser: Parser) -> None:
    """Add `--debug-log` to a parser and to all of its subcommands."""
    description = "append requests, timings and decisions to FILE for a bug report; secrets are never logged"
    parser.global_options.add_argument("--debug-log", metavar="FILE", default=argparse.SUPPRESS, help=description)
    for subparser in dict.fromkeys(get_subcommands(parser).values()):  # an alias repeats its parser
        add_debug_log_flag(subparser)


def add_output_flag(parser: argparse.ArgumentParser, *formats: str) -> None:
    """Add `-o`, which accepts text or one of `formats` (json if none is given)."""
    parser.add_argument("-o", "--output", choices=("text", *(formats or ("json",))), default="text", help=OUTPUT_HELP)


def add_verbose_flag(parser: Parser, description: str = "print every step, not only the results and problems") -> None:
    parser.add_argument("-v", "--verbose", action="store_true", help=description)


def parse_node_name(text: str) -> str:
    """Accept a name as `kubectl get nodes -o name` prints it, and from a file with Windows line ends."""
    name = re.sub(r"^(?:nodes?|no)/", "", text.removeprefix("\ufeff").strip(), flags=re.IGNORECASE)
    if "," in name:
        raise argparse.ArgumentTypeError(f"{text!r} is not a node name; separate nodes with spaces, not commas")
    if not name:
        raise argparse.ArgumentTypeError("the name is empty")
    return name


def parse_positive_int(text: str) -> int:
    number = parse_non_negative_int(text)
    if number < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return number


def parse_non_negative_int(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a non-negative integer")
    return int(text)


_DURATION_PATTERN = re.compile(r"(?P<value>\d+(\.\d+)?)(?P<unit>ms|s|m|h)")
_SECONDS_PER_UNIT = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


def parse_duration(text: str) -> float:
    """Return the seconds in a Go duration as kubectl accepts it (`90s`, `5m`, `1h30m`), or in a bare number."""
    if re.fullmatch(r"\d+(\.\d+)?", text):
        return float(text)
    parts = list(_DURATION_PATTERN.finditer(text))
    if not parts or "".join(part.group() for part in parts) != text:
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid duration (examples: 90s, 5m, 1h30m)")
    return sum(float(part["value"]) * _SECONDS_PER_UNIT[part["unit"]] for part in parts)


def parse_exec(text: str) -> ExecCommand:
    if not text.strip():
        raise argparse.ArgumentTypeError("the command is empty")
    return ExecCommand(text)


def parse_until(text: str) -> Until:
    try:
        return Until(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not one of {', '.join(Until)}") from None


def parse_node_check(text: str) -> NodeCheck:
    try:
        return NodeCheck(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not one of {', '.join(NodeCheck)}") from None


def parse_hold(text: str) -> Hold:
    if text in (HoldKind.ASK.value, HoldKind.LEAVE.value):
        return Hold(HoldKind(text))
    return Hold(HoldKind.SECONDS, parse_duration(text))
