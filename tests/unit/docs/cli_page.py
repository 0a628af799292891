"""The generator of docs/reference/cli.md. `make docs` runs it."""

import sys
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence

from zktui.cli.arguments import Parser, get_subcommands
from zktui.cli.man import Option, list_options
from zktui.cli.parser import EXIT_CODES, build_parser

MIN_SHARING = 3
"""The number of commands or subcommands from which an option is described only once."""
INTRODUCTION = """\
# CLI reference

This page lists every command, option and exit code. `make docs` generates it from the argument parser, and
`zktui COMMAND --help` and `zktui man` show the same text.

Without a command, `zktui` opens the UI. If zktui is on the `PATH`, `kubectl zktui` works too. Options cannot be
abbreviated. A DURATION is written as in kubectl, such as `90s`, `5m` or `1h30m`, and a bare number means seconds.
[JSON output](json.md) describes `-o json` and `-o jsonl`.
"""


def render_page() -> str:
    parser = build_parser()
    commands = get_subcommands(parser)
    without_cluster = [f"`{name}`" for name, command in commands.items() if not _selects_cluster(command)]
    counts = Counter(option for command in commands.values() for option in _collect_flags(command))
    shared = [option for option, count in counts.items() if count >= MIN_SHARING]
    blocks = [
        INTRODUCTION.rstrip(),
        _format_table(("Command", "Description"), [_summarize(command) for command in commands.values()]),
        "## Global options",
        _wrap(
            "Global options go before or after the command, but `--theme` and `--version` only before it. These "
            f"commands take only `--debug-log` and their own options after their name: {', '.join(without_cluster)}."
        ),
        _format_options(list_options(parser)),
        "## Shared options",
        "Several commands accept these options. The section of each command names the ones that it takes.",
        _format_options(shared),
        "## Exit codes",
        _format_table(("Code", "Meaning"), [(str(code), meaning) for code, meaning in EXIT_CODES.items()]),
        *(block for command in commands.values() for block in _describe_command(command, shared)),
    ]
    return "\n\n".join(blocks) + "\n"


def _selects_cluster(command: Parser) -> bool:
    return any(map(_selects_cluster, get_subcommands(command).values())) or "--context" in command.format_help()


def _collect_flags(command: Parser) -> list[Option]:
    """Return the flags of the command and of its subcommands, each once."""
    flags = [option for option in list_options(command) if _is_flag(option)]
    for subcommand in get_subcommands(command).values():
        flags += _collect_flags(subcommand)
    return list(dict.fromkeys(flags))


def _summarize(command: Parser) -> tuple[str, str]:
    summary = (command.description or "").partition(". ")[0].rstrip(".")
    return f"[`{command.prog}`](#{command.prog.replace(' ', '-')})", _escape(summary)


def _describe_command(
    command: Parser,
    shared_by_commands: Sequence[Option],
    shared_by_all: Sequence[Option] = (),
    shared_by_some: Sequence[Option] = (),
) -> Iterator[str]:
    """Yield the command's section. Options that several of its subcommands share are described once, in it."""
    subcommands = get_subcommands(command).values()
    yield f"{'#' * len(command.prog.split())} {command.prog}"
    yield _wrap(_escape(command.description or ""))
    usage = " ".join(command.format_usage().removeprefix("usage:").split())
    if usage != f"{command.prog} [options]":
        yield f"```text\n{usage}\n```"
    options = [option for option in list_options(command) if option not in shared_by_all]
    yield from _describe_options([option for option in options if option not in shared_by_some], shared_by_commands)
    if names := [f"`{_get_name(option)}`" for option in options if option in shared_by_some and _is_flag(option)]:
        parent = command.prog.rpartition(" ")[0]
        yield f"[Options of `{parent}`](#{parent.replace(' ', '-')}): {', '.join(names)}."

    counts = Counter(option for subcommand in subcommands for option in list_options(subcommand))
    of_all = [option for option, count in counts.items() if count == len(subcommands)]
    of_some = [option for option, count in counts.items() if MIN_SHARING <= count < len(subcommands)]
    of_some = [option for option in of_some if option not in shared_by_commands]
    for title, shared in (("All subcommands accept:", of_all), ("Several subcommands accept:", of_some)):
        if shared:
            yield title
            yield from _describe_options(shared, shared_by_commands)
    if command.examples and not subcommands:
        yield "\n".join(("```sh", *command.format_examples(command.prog), "```"))
    for subcommand in subcommands:
        yield from _describe_command(subcommand, shared_by_commands, of_all, of_some)


def _describe_options(options: Sequence[Option], shared_by_commands: Sequence[Option]) -> Iterator[str]:
    if own := [option for option in options if option not in shared_by_commands]:
        yield _format_options(own)
    if names := [_format_shared_name(option) for option in options if option in shared_by_commands]:
        yield _wrap(f"[Shared options](#shared-options): {', '.join(names)}.")


def _format_shared_name(option: Option) -> str:
    """Return the flag, with its choices if it has any, because they differ between commands."""
    name = option.invocation.rpartition(", ")[2] if "|" in option.invocation else _get_name(option)
    return f"`{name}`"


def _is_flag(option: Option) -> bool:
    return option.invocation.startswith("-")


def _get_name(option: Option) -> str:
    return option.invocation.rpartition(", ")[2].split()[0]


def _format_options(options: Sequence[Option]) -> str:
    rows = [(f"`{option.invocation}`", _escape(option.description)) for option in options]
    return _format_table(("Option", "Description"), rows)


def _format_table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = (header, ["---"] * len(header), *rows)
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)


def _escape(text: str) -> str:
    """Escape the characters of a help text that Markdown would interpret."""
    return text.replace("<", r"\<").replace("*", r"\*").replace("$", r"\$")


def _wrap(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False)


if __name__ == "__main__":
    sys.stdout.write(render_page())
