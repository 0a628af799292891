"""Lists and loads the commands. Each module in `cli/commands` is one command."""

import argparse
from collections.abc import Callable, Sequence
from importlib import import_module
from itertools import chain
from typing import Protocol, cast

lazy from zktui.cli.arguments import Parser
lazy from zktui.config.settings import Settings

COMMAND_GROUPS = {
    "maintain nodes and members": ("maintain", "restart", "where", "resume", "abort", "runs"),
    "inspect an ensemble": ("status", "logs", "incident", "check", "znode", "probe"),
    "deploy and update an ensemble": ("deploy", "rollout", "set-resources", "drill"),
    "other commands": ("demo", "serve", "rbac", "completion", "man", "report-fault"),
}
"""All commands, under the headings and in the order of `zktui --help`."""


class Command(Protocol):
    """The interface of a command module. A module defers the imports that it needs to run until it runs."""

    HELP: str
    """The command's summary in the list of commands."""
    MORE: str
    """Optional extra text for the command's own help."""
    EXAMPLES: Sequence[str]
    """Example arguments that follow the command's name."""
    add_flags: Callable[[Parser], None]
    run: Callable[[argparse.Namespace, Settings], int]
    """Runs the command and returns its exit code. Raises ZktuiError."""


def list_commands() -> tuple[str, ...]:
    return tuple(chain.from_iterable(COMMAND_GROUPS.values()))


def load_command(name: str) -> Command:
    return cast("Command", import_module(f"zktui.cli.commands.{name.replace('-', '_')}"))
