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

_DIRECTORY = str(Path(__file__).with_name("commands"))


class Command(Protocol):
    """What each command module has. Whatever a command needs to run is imported when it runs."""

    HELP: str
    """What it does, as the list of commands says it."""
    MORE: str
    """What its own help says besides; may be left out."""
    EXAMPLES: Sequence[str]
    """What may stand behind its name."""
    RANK: int
    """Its place in the list of commands."""
    add_flags: Callable[[Parser], None]
    run: Callable[[argparse.Namespace, Settings], int]
    """Returns the exit code; raises ZktuiError."""


def names() -> tuple[str, ...]:
    return tuple(module.name.replace("_", "-") for module in pkgutil.iter_modules([_DIRECTORY]))


def load(name: str) -> Command:
    return cast("Command", import_module(f"zktui.cli.commands.{name.replace('-', '_')}"))
