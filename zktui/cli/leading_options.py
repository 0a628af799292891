"""Lets a command's options precede its name, as in kubectl. argparse knows them only after it."""

import argparse
from collections.abc import Iterator, Mapping, Sequence

from zktui.cli.arguments import Parser, get_options, get_subcommands


def move_leading_options(parser: Parser, argv: Sequence[str]) -> list[str]:
    """Move the options that `parser` does not have behind the command, and behind the command's own subcommand."""
    commands = get_subcommands(parser)
    if not commands:
        return list(argv)

    own_options = get_options(parser)
    kept: list[str] = []
    moved: list[Sequence[str]] = []
    rest = argv
    while rest and _is_option(rest[0]):
        length = _measure_own_option(rest[0], own_options)
        if length is not None:
            kept += rest[:length]
        else:
            length = 2 if _is_followed_by_value(rest, commands) else 1
            moved.append(rest[:length])
        rest = rest[length:]

    if not rest:  # argparse rejects these options by name, but would take their values for a command.
        return [*(option[0] for option in moved), *kept]
    command, *arguments = rest
    arguments = [*(word for option in moved for word in option), *arguments]
    if command in commands:
        arguments = move_leading_options(commands[command], arguments)
    return [*kept, command, *arguments]


def _is_option(word: str) -> bool:
    return word.startswith("-") and word not in ("-", "--")


def _measure_own_option(word: str, options: Mapping[str, argparse.Action]) -> int | None:
    """Return the number of words that the option takes up with its value, or None if it is not among `options`."""
    if word in options:
        return 1 if options[word].nargs == 0 else 2
    if word.startswith("--"):
        return 1 if word.partition("=")[0] in options else None

    first = options.get(word[:2])
    if first is None:
        return None
    if first.nargs == 0:  # as in -An
        return _measure_own_option(f"-{word[2:]}", options)
    return 1


def _is_followed_by_value(words: Sequence[str], commands: Mapping[str, Parser]) -> bool:
    """Return whether the second word is the value of the option that is the first. It may be named like a command."""
    option, *following = words
    if not following or _is_option(following[0]) or "=" in option:
        return False
    candidate, *later = following
    if candidate not in commands:
        return True

    if actions := list(_iter_actions(commands[candidate], option)):
        return all(action.nargs is None for action in actions)
    has_attached_letters = not option.startswith("--") and len(option) > 2
    return not has_attached_letters and any(word in commands for word in later)


def _iter_actions(parser: Parser, option: str) -> Iterator[argparse.Action]:
    """Yield what the option means to the command and to each of its subcommands."""
    if action := get_options(parser).get(option):
        yield action
    for subparser in get_subcommands(parser).values():
        yield from _iter_actions(subparser, option)
