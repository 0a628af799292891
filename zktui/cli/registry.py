"""Finds and loads the commands. Each module in `cli/commands` is one command."""

from __future__ import annotations

import argparse
import pkgutil
from collections.abc import Callable, Sequence
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Protocol, cast

if TYPE_CHECKING:
    from zktui.cli.arguments import Parser
    from zktui.config.settings import Settings

_COMMANDS_DIRECTORY = str(Path(__file__).with_name("commands"))


class Command(Protocol):
    """The interface of a command module. A module defers the imports that it needs to run until it runs."""

    HELP: str
    """The command's summary in the list of commands."""
    MORE: str
    """Optional extra text for the command's own help."""
    EXAMPLES: Sequence[str]
    """Example arguments that follow the command's name."""
    RANK: int
    """The command's sort position in the list of commands."""
    add_flags: Callable[[Parser], None]
    run: Callable[[argparse.Namespace, Settings], int]
    """Runs the command and returns its exit code. Raises ZktuiError."""


def list_commands() -> tuple[str, ...]:
    return tuple(module.name.replace("_", "-") for module in pkgutil.iter_modules([_COMMANDS_DIRECTORY]))


def load_command(name: str) -> Command:
    return cast("Command", import_module(f"zktui.cli.commands.{name.replace('-', '_')}"))
